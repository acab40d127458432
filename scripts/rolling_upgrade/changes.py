"""Statements that change stored rows and views, and the checks of answers against a model of them."""

from programs import Programs, expect, wait_for

COLUMNS = "(id bigint, time timestamp, writer text, amount bigint, PRIMARY KEY (writer, id))"
LEDGERS = f"""
    CREATE STREAM ledger {COLUMNS} WITH (time = 'time');
    CREATE MATERIALIZED VIEW ledger_sums AS SELECT writer, id, sum(amount) AS amount FROM ledger GROUP BY ALL;
    CREATE TABLE ledger_table {COLUMNS}
"""
# The relations that show the rows of each ledger.
SHOWN_BY = {"ledger": ["ledger", "ledger_sums"], "ledger_table": ["ledger_table"]}


def amounts_after(statements: int) -> dict[int, int]:
    """The model of an editor: each round inserts three rows, updates the second, and deletes the third."""
    amounts: dict[int, int] = {}
    for number in range(statements):
        if number % 3 == 0:
            amounts |= dict.fromkeys(range(number, number + 3), 1)
        elif number % 3 == 1:
            amounts[number] = 10
        else:
            del amounts[number]
    return amounts


class Editor:
    """Changes its own rows of a ledger. Each statement is safe to repeat, so it is sent until it is acknowledged."""

    def __init__(self, programs: Programs, ledger: str) -> None:
        self.programs, self.ledger = programs, ledger
        self.sent = self.acknowledged = 0

    def write(self) -> None:
        number, writer = self.sent, self.programs.name
        rows = ", ".join(f"({number + offset}, '2025-10-01', '{writer}', 1)" for offset in range(3))
        own_row = f"writer = '{writer}' AND id = {number}"
        statements = [
            f"INSERT INTO {self.ledger} VALUES {rows} ON CONFLICT DO NOTHING",
            f"UPDATE {self.ledger} SET amount = 10 WHERE {own_row}",
            f"DELETE FROM {self.ledger} WHERE {own_row}",
        ]
        self.sent += 1
        self.programs.run("sql", statements[number % 3])
        self.acknowledged = self.sent


def check_ledgers(reader: Programs, editors: list[Editor]) -> None:
    """Each answer shows all statements that were acknowledged before its query, and each of them whole."""
    for ledger, relations in SHOWN_BY.items():
        for relation in relations:
            before = {editor: editor.acknowledged for editor in editors if editor.ledger == ledger}
            rows = reader.rows(f"SELECT writer, id, amount FROM {relation}")
            for editor, least in before.items():
                name = editor.programs.name
                found = sorted((int(key), int(amount)) for writer, key, amount in rows if writer == name)
                expect(
                    any(found == sorted(amounts_after(count).items()) for count in range(least, editor.sent + 1)),
                    f"the {name} client has made {least} to {editor.sent} changes, but the {reader.name} client "
                    f"gets {found} from {relation}",
                )


def define_history(programs: Programs, replacer: Programs, name: str) -> None:
    """Writes a view with a retired day that is replaced, refreshed and renamed, a plain view of it, and a snapshot."""
    days = "date_trunc('day', time)::date AS day, sum(amount * price) AS cost"
    events = f"FROM {name}, {name}_price GROUP BY ALL"
    programs.once(
        "sql",
        f"""CREATE STREAM {name} {COLUMNS} WITH (time = 'time', retention = '2d', horizon = '1h');
            CREATE TABLE {name}_price AS SELECT 2 AS price;
            CREATE MATERIALIZED VIEW {name}_draft WITH (retention = '400d') AS SELECT {days} {events}""",
    )
    lines = "".join(f'{{"id":{n},"time":"2025-10-{n}T12:00:00Z","writer":"w","amount":{n}}}\n' for n in (10, 20))
    programs.once("events", "publish", "--stream", name, "--from", "-", stdin=lines)
    status = ["events", "status", "--stream", name]
    wait_for("a retired day", lambda: (programs.json(*status)["retired_before"] or "") > "2025-10-12")
    replacer.once(
        "sql",
        f"""CREATE OR REPLACE MATERIALIZED VIEW {name}_draft AS SELECT {days}, count(*) AS calls {events};
            UPDATE {name}_price SET price = 3;
            REFRESH MATERIALIZED VIEW {name}_draft""",
    )
    programs.once(
        "sql",
        f"""ALTER MATERIALIZED VIEW {name}_draft RENAME TO {name}_days;
            CREATE VIEW {name}_bill AS SELECT * FROM {name}_days;
            CREATE SNAPSHOT {name}""",
    )


def check_history(reader: Programs, name: str) -> None:
    for relation in [f"{name}_bill", f"{name}_days AT (SNAPSHOT => '{name}')"]:
        found = reader.rows(f"SELECT * FROM {relation}")
        expect(
            found == [["2025-10-10", "20", ""], ["2025-10-20", "60", "1"]],
            f"the {reader.name} client gets {found} from {relation}",
        )
