"""Answers queries with DuckDB for the test beside it: a JSON document in, another one out.

in:  {"csv": PATH, "columns": [[NAME, TYPE]], "queries": [SQL over the table t]}
out: {"version": TEXT, "answers": [{"types": [TYPE], "rows": [[VALUE as text or null]]} or {"error": TEXT}]}
"""
import json
import sys

import duckdb

task = json.load(sys.stdin)
db = duckdb.connect(config={"threads": 2})
columns = ", ".join(f"'{name}': '{kind}'" for name, kind in task["columns"])
db.execute(
    f"create table t as select * from read_csv('{task['csv']}', header = true, quote = '\"', escape = '\"', "
    f"nullstr = '\\N', auto_detect = false, delim = ',', columns = {{{columns}}})"
)
answers = []
for query in task["queries"]:
    try:
        described = db.execute(f"describe {query}").fetchall()
        names = ", ".join(f'cast("{column[0]}" as varchar)' for column in described)
        rows = db.execute(f"select {names} from ({query}) as answer").fetchall()
        answers.append({"types": [column[1] for column in described], "rows": rows})
    except duckdb.Error as error:
        answers.append({"error": str(error)})
json.dump({"version": duckdb.__version__, "answers": answers}, sys.stdout)
