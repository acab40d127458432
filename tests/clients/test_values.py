"""Arrays, jsonb and intervals travel as in PostgreSQL."""

import asyncio
from collections.abc import Iterator
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from uuid import UUID

import asyncpg
import psycopg
import pytest
from conftest import Alike
from psycopg.types.json import Jsonb

LITERALS = {
    "jsonb": ['{"bb": [1.50, null, true], "a": "é\\n", "c": {}}', "12345678901234567890.123", "null"],
    "interval": ["1 year 2 mons 3 days 04:05:06.5", "-1 days +02:00:00", "100 hours", "0 seconds"],
    "bigint[]": ["{1,NULL,-9223372036854775808}", "{}"],
    "text[]": [r'{a,"b c","","NULL",NULL,"\"\\,{}"}'],
    "numeric[]": ["{1.5,-20000.25}"],
    "float8[]": ["{1.5,1e-07}"],
    "boolean[]": ["{t,f}"],
    "date[]": ["{2024-02-29}"],
    "timestamptz[]": ['{"2024-02-29 10:00:00.5+01"}'],
}
ARRAYS = {
    "bigint": [1, None, 2**40],
    "text": ["a", "", "NULL", None, '"\\,{}'],
    "numeric": [Decimal("1.5")],
    "date": [date(2024, 2, 29)],
    "timestamptz": [datetime(2024, 2, 29, 1, 2, 3, 4, UTC)],
    "uuid": [UUID(int=7)],
}
SPAN = timedelta(days=-3, seconds=5, microseconds=7)


@pytest.mark.parametrize("binary", [False, True])
@pytest.mark.parametrize("kind", LITERALS)
def test_the_bytes_of_results_and_parameters(alike: Alike, kind: str, binary: bool) -> None:
    def use(url: str) -> Iterator[object]:
        with psycopg.connect(url, options="-c TimeZone=Asia/Kolkata") as connection:
            for literal in LITERALS[kind]:
                result = connection.execute(f"SELECT '{literal}'::{kind}", binary=binary).pgresult
                oid, value = result.ftype(0), result.get_value(0, 0)
                echo = connection.pgconn.exec_params(b"SELECT $1", [value], [oid], [binary])
                yield oid, value, echo.error_message or echo.get_value(0, 0)

    alike(use)


@pytest.mark.parametrize("form", ["text", "binary"])
def test_psycopg_stores_and_copies_them(alike: Alike, form: str) -> None:
    def use(url: str) -> Iterator[object]:
        mark = f"%{form[0]}"
        with psycopg.connect(url) as connection, connection.cursor(binary=form == "binary") as cursor:
            cursor.execute("CREATE TABLE t (j jsonb, i interval, n bigint[], s text[])")
            row = [Jsonb({"a": [1, "é"]}), SPAN, [1, None, 3], ARRAYS["text"]]
            cursor.execute(f"INSERT INTO t VALUES ({mark}, {mark}, {mark}, {mark})", row)
            with cursor.copy(f"COPY t TO STDOUT (FORMAT {form})") as copy:
                data = b"".join(copy)
            with cursor.copy(f"COPY t FROM STDIN (FORMAT {form})") as copy:
                copy.write(data)
            yield data, cursor.execute(f"SELECT * FROM t WHERE n[1] = ANY({mark})", [[1, 2]]).fetchall()

    alike(use)


def test_asyncpg_infers_them_in_its_pool(shop: Alike) -> None:
    async def use(url: str) -> list[object]:
        async with asyncpg.create_pool(url, min_size=2, max_size=2) as pool:
            queries = [
                ("SELECT id FROM calls WHERE id = ANY($1) ORDER BY id", [1, 3, 9]),
                ("SELECT id FROM calls WHERE id = ANY($1::int[])", []),
                ("SELECT id FROM calls WHERE model <> ALL($1)", ["large"]),
                ("SELECT n FROM unnest($1::bigint[]) AS n ORDER BY n", [5, 4]),
                ("SELECT at + $1::interval, at - at FROM calls ORDER BY id", SPAN),
                ("SELECT $1::jsonb -> 'a'", '{"a": [1,2]}'),
                *((f"SELECT $1::{kind}[]", items) for kind, items in ARRAYS.items()),
            ]
            return await asyncio.gather(*(pool.fetch(*query) for query in queries))

    shop(lambda url: asyncio.run(use(url)))
