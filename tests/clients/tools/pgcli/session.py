"""Prints what pgcli completes, and what its commands show. libpq's variables name the server."""

import os

from pgcli.completion_refresher import CompletionRefresher
from pgcli.pgcompleter import PGCompleter
from pgcli.pgexecute import PGExecute
from pgspecial import PGSpecial
from prompt_toolkit.document import Document

server, special = PGExecute(os.environ["PGDATABASE"]), PGSpecial()
list(server.run("CREATE TABLE refunds (id bigserial PRIMARY KEY, model text UNIQUE REFERENCES prices)"))
completer = PGCompleter(smart_completion=True, pgspecial=special)
for refresh in CompletionRefresher.refreshers.values():
    refresh(completer, server)
for text in ["SELECT * FROM offer", "SELECT * FROM prices p WHERE p.", "SELECT * FROM refunds JOIN prices ON "]:
    print([found.text for found in completer.get_completions(Document(text), None) if "(" not in found.text][:3])
for command in [r"\dt", r"\dv", r"\di", r"\ds", r"\df", r"\dT", r"\d prices", r"\d refunds", "SELECT * FROM offered"]:
    for _, rows, headers, status, _, has_worked, _ in server.run(command, special):
        shown = [[cell for cell in row if cell != os.environ["PGUSER"]] for row in rows or []]
        print(has_worked, headers, shown, status)
