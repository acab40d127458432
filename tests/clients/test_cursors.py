"""Cursors that go forward."""

import asyncio
import contextlib
from collections.abc import Iterator

import asyncpg
import psycopg
import psycopg2
import pytest
from conftest import Alike, outcomes
from test_alike import outcome
from test_psql import psql

ALL = "SELECT * FROM calls ORDER BY id"


def test_statements(shop: Alike) -> None:
    declare = f"DECLARE c NO SCROLL CURSOR FOR {ALL}"
    statements = f"""{declare}|BEGIN|{declare}|DELETE FROM calls|FETCH C|MOVE 1 IN c|FETCH ALL FROM "c"|FETCH NEXT c
        |MOVE ALL c|CLOSE c|{declare}|{declare}|FETCH c|ROLLBACK|FETCH c|CLOSE c
        |BEGIN READ ONLY|{declare}|FETCH FORWARD 9 c|COMMIT|FETCH c|{declare}; FETCH c"""

    def use(url: str) -> Iterator[object]:
        with psycopg.connect(url, autocommit=True, prepare_threshold=None) as connection:
            yield from (outcome(connection, statement) for statement in statements.split("|"))

    shop(use)


def test_clients(shop: Alike) -> None:
    async def skipping(url: str) -> object:
        async with asyncpg.create_pool(url, min_size=1) as pool, pool.acquire() as connection, connection.transaction():
            cursor = await connection.cursor(f"{ALL} LIMIT $1", 3)
            return await cursor.forward(2), await cursor.fetch(5)

    def use(url: str) -> Iterator[object]:
        for driver, options in [(psycopg, {}), (psycopg, {"binary": True}), (psycopg2, {})]:
            with contextlib.closing(driver.connect(url)) as connection, connection.cursor("A b", **options) as cursor:
                cursor.itersize = 2
                cursor.execute("SELECT *, '' AS empty FROM calls WHERE id >= %s ORDER BY id", ["1"])
                yield cursor.fetchone(), list(cursor), [of.name for of in cursor.description]
        yield psql(url, r"\set FETCH_COUNT 3", ALL)
        yield asyncio.run(skipping(url))

    shop(use)


def test_other_cursors_and_too_many_are_refused(url: str) -> None:
    with psycopg.connect(url, autocommit=True) as connection:
        for statement in ["DECLARE c SCROLL CURSOR FOR SELECT 1", "FETCH PRIOR c", "FETCH 0 c", "MOVE -1 c"]:
            assert outcome(connection, statement)[1] == "0A000"
        with pytest.raises(psycopg.Error, match="at most 16 cursors"):
            connection.execute("; ".join(f"DECLARE c{n} CURSOR FOR SELECT 1" for n in range(17)))


def test_a_held_cursor_outlasts_a_commit_and_no_rollback(alike):
    held, listed = "DECLARE {} CURSOR WITH HOLD FOR VALUES (1), (2), (3)", "SELECT name, is_holdable FROM pg_cursors"
    script = [held.format("alone"), "BEGIN", held.format("kept"), "DECLARE brief CURSOR FOR VALUES (1)", "FETCH kept"]
    script += [listed, "COMMIT", "BEGIN", held.format("lost"), "FETCH kept", "ROLLBACK"]
    script += ["FETCH ALL kept", "FETCH lost", "CLOSE alone"]
    alike(lambda url: [outcome for outcome in outcomes(url, [*script, listed]) if not outcome[0].startswith("DECLARE")])
