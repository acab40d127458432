"""Alembic migrates an empty database to the classes of SQLAlchemy's ORM. libpq's variables name the server."""

from decimal import Decimal

import sqlalchemy as sa
from alembic.autogenerate import compare_metadata
from alembic.migration import MigrationContext
from alembic.operations import Operations
from sqlalchemy import orm


class Base(orm.DeclarativeBase):
    pass


class Customer(Base):
    __tablename__ = "customers"
    id: orm.Mapped[int] = orm.mapped_column(sa.BigInteger, primary_key=True)
    email: orm.Mapped[str] = orm.mapped_column(sa.String(50), unique=True, comment="the login")
    orders: orm.Mapped[list["Order"]] = orm.relationship(passive_deletes=True)


class Order(Base):
    __tablename__ = "orders"
    id: orm.Mapped[int] = orm.mapped_column(sa.BigInteger, primary_key=True)
    customer: orm.Mapped[int] = orm.mapped_column(sa.ForeignKey("customers.id", ondelete="CASCADE"), index=True)
    total: orm.Mapped[Decimal] = orm.mapped_column(sa.Numeric(10, 2))


engine = sa.create_engine("postgresql+psycopg://")
with engine.begin() as connection:
    context = MigrationContext.configure(connection)
    op = Operations(context)
    op.create_table("customers", sa.Column("id", sa.BigInteger, primary_key=True), sa.Column("email", sa.Text))
    op.create_table("orders", sa.Column("id", sa.BigInteger, primary_key=True), sa.Column("total", sa.Text))
    print(len(compare_metadata(context, Base.metadata)))
    op.alter_column("customers", "email", type_=sa.String(50), nullable=False, comment="the login")
    op.create_unique_constraint(None, "customers", ["email"])
    op.alter_column("orders", "total", type_=sa.Numeric(10, 2), nullable=False, postgresql_using="total::numeric")
    op.add_column("orders", sa.Column("customer", sa.BigInteger, nullable=False))
    op.create_foreign_key(None, "orders", "customers", ["customer"], ["id"], ondelete="CASCADE")
    op.create_index("ix_orders_customer", "orders", ["customer"])
    print(compare_metadata(context, Base.metadata))
with orm.Session(engine) as session:
    session.add_all(Customer(email=email, orders=[Order(total=n) for n in (3, 1, 2)]) for email in "cba")
    session.commit()
    print(session.execute(sa.select(Customer.email, Order.id, Order.total).join(Order).order_by(Order.id)).all())
    try:
        with session.begin_nested():
            session.add(Customer(email="a"))
    except sa.exc.IntegrityError as error:
        print(error.orig.sqlstate)
    session.delete(session.scalars(sa.select(Customer).filter_by(email="b").with_for_update()).one())
    session.commit()
    print(session.scalar(sa.select(sa.func.count(Order.id))))
    many = [Order(customer=1, total=n * 7 % 1000) for n in range(2500)]
    session.add_all(many)
    session.flush()
    stored = dict(session.execute(sa.select(Order.id, Order.total).where(Order.id >= many[0].id)).all())
    print(stored == {order.id: n * 7 % 1000 for n, order in enumerate(many)})
Base.metadata.drop_all(engine)
Base.metadata.create_all(engine)
print(sorted(sa.inspect(engine).get_table_names()))
