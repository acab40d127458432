"""Writers that know what was acknowledged, and the checks of answers against them."""

import json
import subprocess
import uuid
from collections.abc import Callable
from datetime import datetime, timedelta
from decimal import Decimal
from pathlib import Path

from programs import GIVE_UP_SECONDS, Programs, Unavailable, expect, wait_for

BATCH = 20
BEGINNING = datetime(2025, 10, 1)
PRICE = Decimal("0.000125")
COLUMNS = "(id uuid, time timestamp, writer text, amount decimal(18, 6), PRIMARY KEY (id))"
METER = f"""
    CREATE STREAM usage {COLUMNS} WITH (time = 'time', retention = '90d');
    CREATE MATERIALIZED VIEW hourly AS
    SELECT date_trunc('hour', time) AS hour, writer, count(*) AS events, sum(amount) AS amount FROM usage GROUP BY ALL
"""
TOTALS = [
    "SELECT writer, sum(events), sum(amount) FROM hourly GROUP BY ALL",
    "SELECT writer, count(*), sum(amount) FROM usage GROUP BY ALL",
]


def events(writer: str, numbers: range) -> str:
    """The event with the number n has the amount n * PRICE."""

    def event(number: int) -> dict[str, str]:
        key, time = uuid.uuid5(uuid.NAMESPACE_OID, f"{writer}/{number}"), BEGINNING + timedelta(seconds=10 * number)
        return {"id": str(key), "time": f"{time.isoformat()}Z", "writer": writer, "amount": str(number * PRICE)}

    return "".join(f"{json.dumps(event(number))}\n" for number in numbers)


def amount_of(count: int) -> Decimal:
    return sum(range(count)) * PRICE


class Sender:
    """Sends numbered events. Each batch repeats the batch before it, so retries cross every step of the upgrade."""

    def __init__(self, name: str, deliver: Callable[[str], object]) -> None:
        self.name, self.deliver = name, deliver
        self.sent = self.acknowledged = 0

    def send(self) -> None:
        self.sent += BATCH
        self.deliver(events(self.name, range(max(0, self.sent - 2 * BATCH), self.sent)))

    def write(self) -> None:
        self.send()
        self.acknowledged = self.sent


class Pipe(Sender):
    """One publisher that runs through the whole upgrade. Only its end acknowledges the events."""

    def __init__(self, programs: Programs, logs: Path) -> None:
        super().__init__(f"{programs.name}-pipe", self.feed)
        publish = ["events", "publish", "--stream", "usage", "--publisher", self.name, "--from", "-"]
        with (logs / f"{self.name}.log").open("w") as log:
            command = [str(programs.client), *publish, "--timeout", str(GIVE_UP_SECONDS)]
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=log, stderr=log, text=True)

    def feed(self, lines: str) -> None:
        print(lines, end="", file=self.process.stdin, flush=True)

    def write(self) -> None:
        self.send()

    def close(self) -> None:
        self.process.communicate(timeout=GIVE_UP_SECONDS)
        expect(self.process.returncode == 0, f"{self.name} has exit code {self.process.returncode}")
        self.acknowledged = self.sent


def publisher(programs: Programs) -> Sender:
    """Starts `events publish` for each batch."""
    publish = ["events", "publish", "--stream", "usage", "--from", "-"]
    return Sender(f"{programs.name}-publish", lambda lines: programs.run(*publish, stdin=lines))


class Inserter:
    """Inserts numbers into its own table. It never repeats an INSERT, because both attempts might be stored."""

    def __init__(self, programs: Programs) -> None:
        self.programs, self.table = programs, f"{programs.name}_numbers"
        self.sent = 0
        self.acknowledged: set[int] = set()
        programs.once("sql", f"CREATE TABLE {self.table} (n bigint)")

    def write(self) -> None:
        self.sent += 1
        try:
            self.programs.once("sql", f"INSERT INTO {self.table} VALUES ({self.sent})")
            self.acknowledged.add(self.sent)
        except Unavailable as error:
            print(f"  not acknowledged: {error}".rstrip())


def check(reader: Programs, senders: list[Sender], inserters: list[Inserter]) -> None:
    """Each answer holds all that was acknowledged before its query, and nothing twice."""
    for query in TOTALS:
        before = [sender.acknowledged for sender in senders]
        totals = {writer: (int(count), Decimal(amount)) for writer, count, amount in reader.rows(query)}
        for sender, least in zip(senders, before, strict=True):
            count, amount = totals.get(sender.name, (0, Decimal(0)))
            expect(
                least <= count <= sender.sent and amount_of(least) <= amount <= amount_of(sender.sent),
                f"{sender.name} has {least} to {sender.sent} events, but the {reader.name} client "
                f"gets {count} with the amount {amount} from {query}",
            )
    for inserter in inserters:
        acknowledged = inserter.acknowledged.copy()
        found = [int(number) for (number,) in reader.rows(f"SELECT n FROM {inserter.table}")]
        expect(
            len(found) == len(set(found)) and acknowledged <= set(found) <= set(range(1, inserter.sent + 1)),
            f"{inserter.table} has acknowledged {sorted(acknowledged)}, but the {reader.name} client gets {found}",
        )


def define_meter(programs: Programs, name: str) -> None:
    """Writes the rarer records: definitions, a backfill, a replay, a tombstone, and the end of a stream."""
    narrow = COLUMNS.replace("decimal(18, 6)", "decimal(18, 3)")
    programs.once("sql", f"CREATE STREAM {name} {narrow} WITH (time = 'time')")
    programs.once("events", "publish", "--stream", name, "--backfill", "--from", "-", stdin=events(name, range(BATCH)))
    letters = ["events", "dead", "--stream", name, "--json"]
    too_fine = sum(1 for number in range(BATCH) if number * PRICE % Decimal("0.001"))
    wait_for("the dead letters", lambda: len(programs.run(*letters).splitlines()) == too_fine)
    programs.once(
        "sql",
        f"""ALTER STREAM {name} ALTER COLUMN amount TYPE decimal(24, 6);
            CREATE MATERIALIZED VIEW {name}_total AS SELECT sum(amount) AS amount FROM {name};
            CREATE TABLE passing AS SELECT 1 AS n; DROP TABLE passing""",
    )
    programs.once("events", "dead", "replay", "--stream", name)
    programs.once("events", "stop", "--wait", "--stream", name)


def check_meter(reader: Programs, name: str) -> None:
    found = reader.rows(f"SELECT amount FROM {name}_total")
    expect(found == [[str(amount_of(BATCH))]], f"the {reader.name} client gets {found} from {name}_total")
