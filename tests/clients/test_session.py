"""System relations, temporary tables and RETURNING, for several sessions and roles."""

from collections.abc import Iterator

import psycopg
import pytest
from conftest import Alike, Cluster

NAMES = "SELECT table_name FROM information_schema.tables WHERE table_name LIKE '%ledger' ORDER BY 1"


def test_returning_and_temporary_tables(alike: Alike, postgres: str) -> None:
    def use(url: str) -> Iterator[object]:
        with psycopg.connect(url, prepare_threshold=0) as connection:
            connection.execute("CREATE TABLE t (n bigint PRIMARY KEY, s text DEFAULT 'new')")
            connection.execute("CREATE TEMP TABLE t (n bigint)")
            for name, rows in [("t", "1\n2\n"), ("public.t (n)", "9\n")]:
                with connection.cursor().copy(f"COPY {name} FROM STDIN") as copy:
                    copy.write(rows)
            for statement in [
                "INSERT INTO public.t (n) SELECT n + %s FROM t RETURNING *",
                "UPDATE t SET n = -n WHERE n = %s RETURNING n, abs(n)",
                "DELETE FROM public.t WHERE n > %s RETURNING t.s AS gone",
                "DELETE FROM public.t WHERE n > %s RETURNING t.s AS gone",
            ]:
                cursor = connection.execute(statement, [2])
                yield cursor.fetchall(), cursor.statusmessage, [of[:2] for of in cursor.description or []]
            yield connection.execute("DISCARD TEMP").statusmessage

    alike(use)
    # PostgreSQL keeps these schemas, and other tests list its schemas.
    with psycopg.connect(postgres) as connection:
        for (schema,) in connection.execute("SELECT nspname FROM pg_namespace WHERE nspname ~ '_temp_'").fetchall():
            connection.execute(f"DROP SCHEMA {schema} CASCADE")


def test_each_sees_what_it_may_read(cluster: Cluster) -> None:
    urls = [cluster.login(role)[0] for role in ["client", "client", "reader"]]
    with (
        psycopg.connect(urls[0]) as owner,
        psycopg.connect(urls[0], autocommit=True) as twin,
        psycopg.connect(urls[1], autocommit=True) as other,
        psycopg.connect(urls[2], autocommit=True) as reader,
    ):

        def seen() -> list[list[str]]:
            return [[name for (name,) in of.execute(NAMES)] for of in [owner, twin, other, reader]]

        owner.execute("CREATE TABLE ledger (n bigint); CREATE TEMP TABLE own_ledger (n bigint)")
        assert seen() == [["ledger", "own_ledger"], [], [], []]
        owner.commit()
        assert seen() == [["ledger", "own_ledger"], ["ledger"], [], ["ledger"]]
        assert other.execute("SELECT usename FROM pg_user").fetchall() == [(other.info.user,)]
        other.execute("CREATE TABLE ledger (n bigint)")
        assert seen()[3] == sorted(f"{of.info.user}:ledger" for of in [owner, other])
        other.execute("CREATE TABLE pg_am AS SELECT 'own' AS amname")
        assert [of.execute("SELECT min(amname) FROM pg_am").fetchone()[0] for of in [other, reader]] == ["own", "btree"]


def test_a_temporary_table_may_exceed_its_memory(url: str) -> None:
    with psycopg.connect(url, autocommit=True) as connection:
        numbers = ", ".join(f"sqrt(n::float8 + 0.{digit}) AS x{digit}" for digit in range(8))
        connection.execute(f"CREATE TEMP TABLE t AS SELECT n, {numbers} FROM generate_series(1, 100000) AS s (n)")
        assert [row[4] > 4 << 20 for row in connection.execute("SHOW TABLES") if row[0] == "pg_temp.t"] == [True]
        connection.execute("DELETE FROM t WHERE n > 50000")
        assert connection.execute("SELECT sum(n) FROM t").fetchall() == [(50_000 * 50_001 // 2,)]


def test_a_transaction_that_runs_again_changes_a_temporary_table_once(url: str) -> None:
    with psycopg.connect(url) as first, psycopg.connect(url, autocommit=True) as second:
        first.execute("CREATE TABLE total AS SELECT 0 AS n; CREATE TEMP TABLE own AS SELECT 0 AS n")
        first.commit()
        first.execute("UPDATE own SET n = n + 1; UPDATE total SET n = n + 1")
        second.execute("UPDATE total SET n = n + 10")
        first.commit()
        assert first.execute("SELECT own.n AS a, total.n FROM own, total").fetchall() == [(1, 11)]
        assert first.execute("UPDATE total SET n = n + 1 RETURNING n").fetchall() == [(12,)]
        second.execute("UPDATE total SET n = n + 10")
        with pytest.raises(psycopg.errors.SerializationFailure):
            first.commit()


def test_more_definitions_than_one_list_has(url: str) -> None:
    columns = ", ".join(f"c{number} bigint" for number in range(200))
    count = "SELECT count(*) FROM information_schema.columns WHERE table_schema = 'public'"
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute("; ".join(f"CREATE TABLE wide{number} ({columns})" for number in range(40)))
        assert connection.execute(count).fetchall() == [(8_000,)]
        connection.execute("ALTER TABLE wide7 DROP COLUMN c1")
        assert connection.execute(count).fetchall() == [(7_999,)]


def test_copy_rounds_and_reads_zones_like_a_cast(alike: Alike) -> None:
    def use(url: str) -> Iterator[object]:
        with psycopg.connect(url) as connection:
            connection.execute("CREATE TABLE t (a numeric(5, 2), b timestamptz, c timestamp(0), d float8, e boolean)")
            connection.execute("SET TIME ZONE 'Europe/Berlin'")
            with connection.cursor().copy("COPY t (b, A, c, d, e) FROM STDIN CSV") as copy:
                copy.write("2025-10-26 02:30,1.005,2025-01-01 10:00:00.5+05,.5,t\n2025-1-5 9:00Z,-1e2,,1e-7,\n")
            yield connection.execute("SELECT a, b::text, c, d, e FROM t ORDER BY a").fetchall()
            for value in ["1000", "1e50"]:
                with (
                    pytest.raises(psycopg.errors.NumericValueOutOfRange),
                    connection.transaction(),
                    connection.cursor().copy("COPY t (a) FROM STDIN") as copy,
                ):
                    copy.write_row([value])

    alike(use)


def test_copy_stores_nothing_in_a_column_that_is_replaced_meanwhile(url: str) -> None:
    with psycopg.connect(url, autocommit=True) as first, psycopg.connect(url, autocommit=True) as second:
        first.execute("CREATE TABLE t (a numeric(5, 1))")
        with pytest.raises(psycopg.errors.SerializationFailure), first.cursor().copy("COPY t FROM STDIN") as copy:
            copy.write_row(["1.25"])
            second.execute("CREATE OR REPLACE TABLE t (a numeric(5, 2))")
        assert first.execute("SELECT count(*) FROM t").fetchall() == [(0,)]


def test_one_session_at_a_time_has_an_advisory_lock(alike):
    def use(url):
        hosts = url.split("@")[1].split("/")[0]
        last = url.replace(hosts, hosts.split(",")[-1])
        with psycopg.connect(url, autocommit=True) as one, psycopg.connect(last, autocommit=True) as other:
            calls = [(one, "try_advisory_lock"), (one, "advisory_lock"), (other, "try_advisory_lock")]
            calls += [(other, "advisory_unlock"), (one, "advisory_unlock"), (other, "try_advisory_lock")]
            calls += [(one, "advisory_unlock"), (other, "try_advisory_lock"), (one, "try_advisory_lock")]
            yield from (session.execute(f"SELECT pg_{name}(%s)", [7]).fetchone() for session, name in calls)
            other.close()
            yield one.execute("SELECT pg_advisory_lock(7), pg_try_advisory_lock(7, 8)").fetchone()

    alike(use)
