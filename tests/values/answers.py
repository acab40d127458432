"""Answers the generated queries of crates/engine/tests/duckdb/queries.rs: a line of JSON in, another one out.

With the folder of PostgreSQL's programs as its argument it starts a server, and otherwise it asks DuckDB.

in:  a list of statements
out: {"Ok": [[VALUE as text or null]]} with the rows of the last statement, or {"Err": TEXT}
"""

import json
import sys

import duckdb
import engines
import psycopg


def text(value: object) -> str | None:
    if value is None:
        return None
    return str(value).lower() if isinstance(value, bool) else str(value)


def serve(connection: duckdb.DuckDBPyConnection | psycopg.Connection) -> None:
    for line in sys.stdin:
        answer: dict[str, object]
        try:
            *_, last = [connection.execute(statement) for statement in json.loads(line)]
            rows = last.fetchall() if last.description else []
            answer = {"Ok": [[text(value) for value in row] for row in rows]}
        except (duckdb.Error, psycopg.Error) as error:
            answer = {"Err": str(error)}
        print(json.dumps(answer), flush=True)


if len(sys.argv) == 1:
    serve(duckdb.connect(config={"threads": 1}))
else:
    with (
        engines.postgres_server(sys.argv[1]) as url,
        psycopg.connect(url, autocommit=True, prepare_threshold=None, options="-c jit=off") as postgres,
    ):
        serve(postgres)
