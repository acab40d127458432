"""SQLAlchemy, pandas and Polars."""

from collections.abc import Iterator
from datetime import UTC, datetime

import pandas
import polars
import pytest
import sqlalchemy
from conftest import Alike, first_host

DRIVERS = ["psycopg", "psycopg2"]
COLUMNS = {
    "n": [1, 2, 2**40],
    "Full name": ["é'", "", None],
    "share": [0.5, None, -1e-7],
    "paid": [True, False, True],
    "local": [datetime(2024, 2, 29, 1, 2, 3, 4), None, datetime(1999, 1, 1)],
    "at": [datetime(2025, 10, 7, hour, tzinfo=UTC) for hour in range(3)],
}


def engine_of(url: str, driver: str) -> sqlalchemy.Engine:
    return sqlalchemy.create_engine(first_host(url).replace(":", f"+{driver}:", 1), poolclass=sqlalchemy.NullPool)


@pytest.mark.parametrize("driver", DRIVERS)
def test_sqlalchemy_reflects(shop: Alike, driver: str) -> None:
    def use(url: str) -> Iterator[object]:
        with engine_of(url, driver).connect() as connection:
            inspector, found = sqlalchemy.inspect(connection), sqlalchemy.MetaData()
            yield inspector.default_schema_name, inspector.get_schema_names(), inspector.has_table("missing")
            yield sorted(inspector.get_table_names()), inspector.get_view_names()
            found.reflect(connection, views=True)
            for name, table in sorted(found.tables.items()):
                yield name, str(sqlalchemy.schema.CreateTable(table).compile(connection)), table.indexes
                yield connection.execute(table.select().order_by(table.c[0]).limit(3)).all()

    shop(use)


@pytest.mark.parametrize("driver", DRIVERS)
def test_pandas_writes_and_reads(alike: Alike, driver: str) -> None:
    def use(url: str) -> Iterator[object]:
        engine = engine_of(url, driver)
        for if_exists in ["fail", "replace", "append"]:
            yield pandas.DataFrame(COLUMNS).to_sql("frame", engine, if_exists=if_exists)
        for source in ["frame", "SELECT n, sum(share) AS share, max(at) AS at FROM frame GROUP BY n"]:
            frame = pandas.read_sql(source, engine).sort_values("n")
            yield frame.dtypes.to_dict(), frame.to_csv(index=False)

    alike(use)


@pytest.mark.parametrize("engine", ["adbc", "connectorx"])
def test_polars_reads(shop: Alike, engine: str) -> None:
    def use(url: str) -> Iterator[object]:
        query = "SELECT * FROM calls LEFT JOIN prices USING (model) ORDER BY id"
        frame = polars.read_database_uri(query, first_host(url), engine=engine)
        yield frame.schema, frame.rows()

    shop(use)


def test_polars_writes_through_adbc(alike: Alike) -> None:
    def use(url: str) -> Iterator[object]:
        for mode in ["fail", "replace", "append"]:
            yield polars.DataFrame(COLUMNS).write_database("frame", url, engine="adbc", if_table_exists=mode)
        frame = polars.read_database_uri("SELECT * FROM frame ORDER BY n", url, engine="adbc")
        yield frame.schema, frame.rows()

    alike(use)
