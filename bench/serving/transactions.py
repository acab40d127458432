"""Small transactions, which pgbench sends unchanged to the PostgreSQL port and to PostgreSQL."""

from dataclasses import dataclass

from figure import in_turns
from meter.nodes import Meter
from meter.usage import check
from tables import print_table

from .postgres import Postgres

COLUMNS = ("a second", "Cortado", "PostgreSQL", "ratio")
CREDIT = 1_000_000_000
CHARGES = (
    "charges (id text PRIMARY KEY, time timestamptz, subject text NOT NULL, cost numeric NOT NULL CHECK (cost >= 0))"
)
CREDITS = "CREATE TABLE credits (subject text PRIMARY KEY, balance numeric NOT NULL CHECK (balance >= 0))"
SPENDING = """\\set id random(1, 4000000000000000000)
\\set subject random(1, {customers})
WITH fresh AS (INSERT INTO charges VALUES (:id, now(), :subject, 7) ON CONFLICT DO NOTHING RETURNING subject, cost),
  paid AS (UPDATE credits SET balance = balance - cost FROM fresh WHERE credits.subject = fresh.subject
    RETURNING credits.subject, balance)
SELECT balance FROM fresh LEFT JOIN paid USING (subject);
"""
# The lower account comes first, since PostgreSQL takes a second to find a deadlock.
TRANSFER = """\\set a random(1, 1000)
\\set b 1 + (:a + random(0, 998)) % 1000
\\set low least(:a, :b)
\\set high greatest(:a, :b)
BEGIN ISOLATION LEVEL SERIALIZABLE;
UPDATE credits SET balance = balance - 7 WHERE subject = :low;
UPDATE credits SET balance = balance + 7 WHERE subject = :high;
COMMIT;
"""
ONE_ROW = "\\set subject random(1, 1000)\nUPDATE credits SET balance = balance - 7 WHERE subject = :subject;"


@dataclass
class Transactions:
    ours: Postgres
    theirs: Postgres
    clients: int
    runs: int
    seconds: int
    meter: Meter
    scale: float

    def on_both(self, statements: str) -> list[str]:
        return [server.sql(statements) for server in [self.ours, self.theirs]]

    def begin(self, customers: int) -> None:
        rows = f"SELECT n::text, {CREDIT} FROM generate_series(1, {customers}) AS numbers (n)"
        self.on_both(f"{CREDITS}; INSERT INTO credits {rows}; ANALYZE credits;")

    def compare(self, what: str, script: str) -> tuple[float, float]:
        load = (script, self.clients, self.seconds)
        ours, theirs = in_turns(self.runs, lambda: self.ours.per_second(*load), lambda: self.theirs.per_second(*load))
        print(f"| {what} | {ours:,.0f} | {theirs:,.0f} | {ours / theirs:.2f} |", flush=True)
        return ours, theirs

    def begin_spending(self, customers: int, are_both_meters: bool = False) -> str:
        stream = f"CREATE STREAM {CHARGES} WITH (time = 'time')"
        self.ours.sql(stream)
        self.theirs.sql(stream if are_both_meters else f"CREATE TABLE {CHARGES}")
        self.begin(customers)
        return SPENDING.format(customers=customers)

    def spending(self, customers: int) -> None:
        script = self.begin_spending(customers)
        print_table(*COLUMNS)
        self.compare(f"spendings, customers: {customers:,}", script)
        self.check_balances()

    def aging(self) -> None:
        script, spent = self.begin_spending(10_000), 0.0
        print_table("spendings", "memory, MB", *COLUMNS[1:])
        for step in range(1, 6):
            while spent < 1_000_000 * self.scale * step / 5:
                spent += self.ours.per_second(script, self.clients, self.seconds) * self.seconds
            memory = max(node.resident for node in self.meter.footprints())
            spent += self.compare(f"{spent:,.0f} | {memory / 1e6:.0f}", script)[0] * self.runs * self.seconds
        self.check_balances()

    def check_balances(self) -> None:
        spent = "(SELECT subject, sum(cost) AS cost FROM charges GROUP BY subject) AS spent"
        wrong = f"FROM credits LEFT JOIN {spent} USING (subject) WHERE balance + coalesce(cost, 0) <> {CREDIT}"
        check("each balance is its credit less its events", self.on_both(f"SELECT count(*) {wrong}"), ["0", "0"])

    def transfers(self) -> None:
        self.begin(1_000)
        print_table(*COLUMNS)
        self.compare("transfers", TRANSFER)
        check("the sum stays", self.on_both(f"SELECT sum(balance - {CREDIT}) = 0 FROM credits"), ["t", "t"])

    def tables(self, count: int) -> None:
        self.begin(1_000)
        print_table(*COLUMNS)
        few = self.compare("one-row commits, one table", ONE_ROW)
        others = [f"CREATE TABLE other_{n} (id bigint PRIMARY KEY, name text);" for n in range(1, count)]
        for first in range(0, len(others), 100):
            self.on_both("\n".join(["BEGIN;", *others[first : first + 100], "COMMIT;"]))
        many = self.compare(f"the same, {count:,} tables", ONE_ROW)
        print(f"| many ÷ one | {many[0] / few[0]:.2f} | {many[1] / few[1]:.2f} | |", flush=True)
