"""Each export reads back equal in PostgreSQL and DuckDB, whose sessions are in another zone."""

import os
import subprocess
import tempfile
from pathlib import Path

import duckdb
import psycopg

QUERY = """SELECT * FROM (VALUES
    (1, E'a,"b"\\n c ', 1.10 / 3, 0.1::float8, 9007199254740993, date '2025-01-31',
        timestamptz '2025-03-30 01:30:00.123456+02', timestamp '2025-03-30 02:30', true),
    (2, '', -12345678901234567.25, 1e300::float8, -1, date '0001-01-01',
        timestamptz '1969-12-31 23:59:59+00', timestamp '9999-12-31 23:59:59.999999', false),
    (3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL)) AS v (id, t, n, f, big, d, instant, clock, b)"""
TABLE = """CREATE TEMPORARY TABLE back (id bigint, t text, n decimal(38, 20), f float8, big bigint, d date,
    instant timestamptz, clock timestamp, b boolean); SET TimeZone = 'Asia/Tokyo'"""
ROWS = "SELECT id, t, n, f, big, d, instant AT TIME ZONE 'UTC', clock, b FROM back ORDER BY id"
READERS = {
    "csv": "read_csv(?, all_varchar = true, allow_quoted_nulls = false)",
    "ndjson": "read_ndjson(?)",
    "parquet": "read_parquet(?)",
}


def in_postgres(url, load):
    with psycopg.connect(url) as connection, connection.cursor() as cursor:
        cursor.execute(TABLE)
        load(cursor)
        return cursor.execute(ROWS).fetchall()


def misread(cortado, url):
    """Prints each reading that differs from PostgreSQL's own rows, and returns their number."""
    with tempfile.TemporaryDirectory() as home:
        script = "; ".join(f"COPY ({QUERY}) TO 'rows.{form}'" for form in READERS)
        command = [os.path.abspath(cortado), "sql", script]
        subprocess.run(command, cwd=home, env={"HOME": home}, check=True, capture_output=True)

        def copy(cursor):
            with cursor.copy("COPY back FROM STDIN (FORMAT csv, HEADER)") as rows:
                rows.write(Path(home, "rows.csv").read_bytes())

        def populate(cursor):
            lines = [[line] for line in Path(home, "rows.ndjson").read_text().splitlines()]
            cursor.executemany("INSERT INTO back SELECT * FROM json_populate_record(NULL::back, %s::json)", lines)

        found = {"csv in PostgreSQL": in_postgres(url, copy), "ndjson in PostgreSQL": in_postgres(url, populate)}
        for form, reader in READERS.items():
            duck = duckdb.connect(config={"autoinstall_known_extensions": False}).execute(TABLE)
            duck.execute(f"INSERT INTO back FROM {reader}", [f"{home}/rows.{form}"])
            found[f"{form} in DuckDB"] = duck.execute(ROWS).fetchall()
    expected = in_postgres(url, lambda cursor: cursor.execute(f"INSERT INTO back {QUERY}"))
    wrong = {name: rows for name, rows in found.items() if rows != expected}
    for name, rows in wrong.items():
        print(f"{name}: {rows} instead of {expected}")
    return len(wrong)
