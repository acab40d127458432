"""Unchanged clients get from Cortado what they get from PostgreSQL."""

import asyncio
import contextlib
import io
import subprocess
from datetime import UTC, date, datetime, time
from decimal import Decimal
from pathlib import Path
from uuid import UUID

import asyncpg
import psycopg
import psycopg2
import pytest
from conftest import outcomes

TYPES = ["bigint", "text", "numeric", "float8", "bool", "date", "time", "timestamp", "timestamptz", "uuid"]
CREATE = f"CREATE TABLE t ({', '.join(f'{name} {kind}' for name, kind in zip('nsmfbdhlzu', TYPES, strict=True))})"
THEN = datetime(1999, 12, 31, 23, 59, 58, 120_000)
TIMES = (date(2024, 2, 29), time(1, 2, 3, 40), THEN, THEN.replace(tzinfo=UTC), UUID(int=2**127 + 5))
ROWS = [
    (-(2**63), "é'\"\\N,\t\r\n", Decimal("-12345678901234567890123456789012345678901.00001"), 1e-7, True, *TIMES),
    (2, "", Decimal(70000), -0.1, False, *TIMES),
    (3, *[None] * 9),
]
ALL = "SELECT * FROM t ORDER BY n"


def outcome(connection, statement, *values):
    """The tag and the rows, or the SQLSTATE, and then the state of the transaction."""
    try:
        cursor = connection.execute(statement, *values)
        result = cursor.statusmessage, cursor.description and cursor.fetchall()
    except psycopg.Error as error:
        result = error.sqlstate
    return statement, result, connection.info.transaction_status


@pytest.mark.parametrize("zone", ["UTC", "Europe/Berlin", "America/St_Johns"])
def test_psql_and_the_dialect(alike, zone):
    script = f"""SET TIME ZONE '{zone}';
        CREATE TABLE t (n bigint, z timestamptz, l timestamp, d date, zone varchar(20));
        INSERT INTO t VALUES (1, '2025-03-29 23:30:07.25Z', '2025-03-30 02:30:01.5', '2025-03-30', 'Asia/Kolkata');
        INSERT INTO t (n) VALUES (NULL);
        \\copy t FROM STDIN CSV\n4,2025-10-26 02:30,2025-10-26 02:30,2025-10-26,America/Chicago\n\\.
        {Path(__file__).with_name("dialect.sql").read_text()}"""

    def use(url):
        command = ["psql", "-X", "-v", "VERBOSITY=sqlstate", "--csv", url]
        done = subprocess.run(command, input=script, capture_output=True, text=True, check=True)
        return (done.stdout + done.stderr).splitlines()

    alike(use)


@pytest.mark.parametrize("mark", ["%t", "%b"])
def test_psycopg_with_every_type(alike, mark):
    def use(url):
        with psycopg.connect(url, options="-c TimeZone=Asia/Kolkata") as connection:
            cursor = connection.cursor(binary=mark == "%b")
            cursor.execute(CREATE).executemany(f"INSERT INTO t VALUES ({', '.join([mark] * 10)})", ROWS)
            yield cursor.rowcount, cursor.execute(ALL).fetchall(), [of.type_code for of in cursor.description]
            for name, value in zip("nsmfbdhlzu", ROWS[0], strict=True):
                yield cursor.execute(f"SELECT count(*) FROM t WHERE {name} = {mark}", [value], prepare=True).fetchall()
            query = f"SELECT {mark} / 2, {mark} / 2, ntile({mark}) OVER (), date_trunc(%s, l) FROM t WHERE n = 2"
            yield cursor.execute(query, [7, Decimal(7), 2, "day"]).fetchall()
            connection.rollback()
            yield outcome(connection, ALL)

    alike(use)


@pytest.mark.parametrize("options", ["", "CSV HEADER", "(FORMAT binary)", "(FORMAT csv, DELIMITER ';', NULL 'x')"])
def test_copy_out_and_in(alike, options):
    def use(url):
        with psycopg.connect(url, autocommit=True) as connection, connection.cursor() as cursor:
            with cursor.execute(CREATE).copy("COPY t FROM STDIN") as copy:
                for row in ROWS * 700:
                    copy.write_row(row)
            with cursor.copy(f"COPY ({ALL}) TO STDOUT {options}") as copy:
                data = b"".join(copy)
            with cursor.copy(f"COPY t FROM STDIN {options}") as copy:
                copy.write(data)
            yield data[:300], data[-300:], len(data), cursor.rowcount
            for wrong in ["1\n1.5\n", "1\t2\n", b"\xff\n"]:
                with pytest.raises(psycopg.DataError) as caught, cursor.copy("COPY t (n) FROM STDIN") as copy:
                    copy.write(wrong)
                yield caught.value.sqlstate
            yield cursor.execute("SELECT DISTINCT *, count(*) OVER () FROM t ORDER BY n").fetchall()

    alike(use)


def test_transactions_and_savepoints(alike):
    statements = f"""CREATE TABLE t (n bigint PRIMARY KEY)|INSERT INTO t VALUES (1); SELECT 1 / 0|{ALL}|SAVEPOINT a
        |BEGIN|INSERT INTO t VALUES (1)|SAVEPOINT a|UPDATE t SET n = 2|SET LOCAL TimeZone = 'Asia/Tokyo'|SHOW TimeZone
        |INSERT INTO t VALUES (2)|{ALL}|ROLLBACK TO b|ROLLBACK TO a|SHOW TimeZone|DROP TABLE t|ROLLBACK TO SAVEPOINT a
        |RELEASE a|INSERT INTO t VALUES (5)|COMMIT|{ALL}|BEGIN|DELETE FROM t|SELEC|COMMIT|{ALL}
        |DELETE FROM t; BEGIN|ROLLBACK|{ALL}|BEGIN READ ONLY|TRUNCATE t|END|-- ping|DISCARD ALL"""

    def use(url):
        with psycopg.connect(url, autocommit=True, prepare_threshold=None) as connection:
            yield from (outcome(connection, statement) for statement in statements.split("|"))
            with pytest.raises(psycopg.IntegrityError):
                connection.cursor().executemany("INSERT INTO t VALUES (%s)", [[7], [8], [7]])
            yield outcome(connection, ALL)

    alike(use)


def test_psycopg2(alike):
    def use(url):
        with contextlib.closing(psycopg2.connect(url)) as connection, connection, connection.cursor() as cursor:
            cursor.execute(CREATE)
            cursor.executemany(f"INSERT INTO t VALUES ({'%s, ' * 9}NULL)", [row[:9] for row in ROWS])
            cursor.copy_from(io.StringIO("9|\\x41\\101\n"), "t", sep="|", columns=["n", "s"])
            cursor.execute(ALL)
            yield cursor.fetchall()

    alike(use)


def test_asyncpg_with_its_pool(alike):
    statements = [
        "SELECT $1 AS x, m * $2 FROM t WHERE z >= $3 AND d IN ($4, $5) AND $6 AND s LIKE $7 LIMIT $8",
        "SELECT coalesce(f, $1), $2::uuid, z AT TIME ZONE $3 FROM t WHERE l BETWEEN $4 AND $5",
        "UPDATE t SET m = $1, n = n + $2 WHERE u = $3",
        "SELECT round($1, 2), coalesce($2, 0, 0.5), $3 IN (1, 2.5)",
        "DELETE FROM t WHERE h = $1",
        "INSERT INTO t (n, d) VALUES ($1, $2), ($3, $4) ON CONFLICT (n) DO UPDATE SET f = $5",
    ]

    async def use(url):
        async with asyncpg.create_pool(url, min_size=2, max_size=2) as pool:
            await pool.execute(CREATE.replace("bigint", "bigint PRIMARY KEY"))
            await pool.executemany("INSERT INTO t VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10)", ROWS)
            await pool.copy_records_to_table("t", records=[(n, *row[1:]) for n, row in enumerate(ROWS, 10)])
            async with pool.acquire() as connection, connection.transaction():
                prepared = [await connection.prepare(statement) for statement in statements]
                rows = [tuple(row) async for row in connection.cursor(ALL, prefetch=2)]
                return rows + [(of.get_parameters(), of.get_attributes()) for of in prepared]

    alike(lambda url: asyncio.run(use(url)))


def test_what_the_revised_dialect_corrects(alike, url):
    lines = Path(__file__).with_name("revised.sql").read_text().splitlines()[1:]
    alike(lambda url: outcomes(url, lines, list))
    outer = "SELECT (SELECT max((SELECT i.n FROM t AS i WHERE i.id = o.id))) FROM t AS o"
    assert outcomes(url, [outer]) == [(outer, "0A000")]


def test_intervals_in_the_style_of_iso_8601(alike):
    values = "'0', '1 year 2 months -3 days 04:05:06.5', '-0.25 seconds', '100 hours'"

    def use(url):
        with psycopg.connect(url) as connection:
            connection.execute("SET intervalstyle = iso_8601")
            result = connection.execute(f"SELECT ARRAY[{values}]::interval[], interval '-1 month'").pgresult
            yield from (result.get_value(0, column) for column in range(2))

    alike(use)


def test_a_result_describes_declared_digits(shop):
    def use(url):
        with psycopg.connect(url) as connection:
            by_key = "SELECT price FROM offered WHERE model = %s", ["large"]
            for query, values in [("SELECT price, -price FROM prices", None), by_key]:
                yield [(column.precision, column.scale) for column in connection.execute(query, values).description]

    shop(use)
