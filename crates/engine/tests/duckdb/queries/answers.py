"""Answers queries with DuckDB for the test beside it: a line of JSON in, another one out.

in:  a list of statements
out: {"Ok": [[VALUE as text or null]]} with the rows of the last statement, or {"Err": TEXT}
"""
import json
import sys

import duckdb


def text(value: object) -> str | None:
    if value is None:
        return None
    return str(value).lower() if isinstance(value, bool) else str(value)


db = duckdb.connect(config={"threads": 1})
for line in sys.stdin:
    answer: dict[str, object]
    try:
        for statement in json.loads(line):
            db.execute(statement)
        answer = {"Ok": [[text(value) for value in row] for row in db.fetchall()]}
    except duckdb.Error as error:
        answer = {"Err": str(error)}
    print(json.dumps(answer), flush=True)
