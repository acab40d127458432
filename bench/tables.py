"""What changes of tables cost on three nodes, over HTTP. results/tables.md has the method."""

import http.client
import json
import os
import random
import signal
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from itertools import pairwise
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Any

from events import percentile
from launch import parser_of, unwind_on_sigterm
from meter.nodes import NODES, PATIENCE_SECONDS, Meter, start_meter
from meter.usage import OCTOBER, Rows, check, event

MEASURES = ["insert", "growth", "update", "failover"]
PLAN = Path(__file__).with_suffix(".sql")
STEPS = 10
SUBJECTS = 100
# Requests of one kind in a row, so that the work which they leave behind delays mostly their own kind.
TURN = 20


class Connection:
    """A connection to one node that stays open. It repeats nothing, so any error ends the run."""

    def __init__(self, meter: Meter, address: str) -> None:
        self.headers = meter.headers
        self.http = http.client.HTTPConnection(address, timeout=PATIENCE_SECONDS)

    def request(self, path: str, body: str) -> Any:
        self.http.request("POST", f"/api/v1/{path}", body.encode(), self.headers)
        response = self.http.getresponse()
        result = json.load(response)
        if response.status != http.HTTPStatus.OK:
            raise SystemExit(f"{body}: {response.status} {result}")
        return result

    def expect(self, sql: str, rows: Rows) -> None:
        check(sql, self.request("sql", sql)["rows"], rows)

    def insert(self, table: str, number: int) -> None:
        row = f"{number}, 'customer-{number % SUBJECTS}', {number % 1000}"
        self.expect(f"INSERT INTO {table} VALUES ({row})", [["inserted", table, 1]])

    def post(self, number: int) -> None:
        line = event(number, OCTOBER, f"customer-{number % SUBJECTS}", number % 1000)
        check("dead letters", self.request("streams/usage/events", line)["dead"], [])


def millis(act: Callable[[], object]) -> float:
    began = time.perf_counter()
    act()
    return 1000 * (time.perf_counter() - began)


def totals(rows: int) -> Rows:
    """What `summary` finds in the rows with the first numbers."""
    return [[rows, sum(range(rows)), sum(number % 1000 for number in range(rows)), min(rows, SUBJECTS)]]


def summary(table: str) -> str:
    return f"SELECT count(*), sum(id::bigint), sum(tokens), count(DISTINCT subject) FROM {table}"


def print_table(*columns: str) -> None:
    print(f"| {' | '.join(columns)} |\n{'|---' * len(columns)}|")


def print_ratios(title: str, times: dict[str, list[float]]) -> None:
    """Compares each kind of request with the first one."""
    print(f"\n## {title}")
    print_table("request", "p50, ms", "p95, ms", "p50 ÷ the first")
    baseline = median(next(iter(times.values())))
    for what, own in times.items():
        print(f"| {what} | {median(own):.2f} | {percentile(own, 0.95):.2f} | {median(own) / baseline:.2f} |")


@dataclass
class Bench:
    meter: Meter
    scale: float
    writers: int
    has_key: bool

    def __post_init__(self) -> None:
        self.addresses = {node["id"]: node["http_addr"] for node in self.meter.cluster.json("nodes")["members"]}
        self.nodes = sorted(self.addresses)

    def scaled(self, count: int, least: int) -> int:
        return max(least, round(count * self.scale))

    def connect(self, node: int) -> Connection:
        return Connection(self.meter, self.addresses[self.nodes[node % NODES]])

    def create(self, table: str, has_key: bool) -> None:
        key = " PRIMARY KEY" if has_key else ""
        self.meter.query(f"CREATE TABLE {table} (id bigint{key}, subject text, tokens bigint)")

    def leader(self) -> int:
        return self.nodes.index(self.meter.cluster.json("nodes")["catalog"]["leader"])

    def by_turns(self, turns: int, kinds: dict[str, Callable[[Connection, int], None]]) -> dict[str, list[float]]:
        """Times numbered requests of each kind, one at a time. The turns go round the nodes."""
        times: dict[str, list[float]] = {what: [] for what in kinds}
        for turn in range(turns):
            to = self.connect(turn)
            for what, send in kinds.items():
                times[what] += (millis(partial(send, to, turn * TURN + at)) for at in range(TURN))
        return times

    def insert(self) -> None:
        self.create("plain", has_key=False)
        self.create("keyed", has_key=True)
        turns = NODES * self.scaled(30, 6)
        times = self.by_turns(
            turns,
            {
                "a post of one event": Connection.post,
                "an insert of one row": lambda to, number: to.insert("plain", number),
                "the same with a primary key": lambda to, number: to.insert("keyed", number),
            },
        )
        for name in ["usage", "plain", "keyed"]:
            self.connect(0).expect(summary(name), totals(turns * TURN))
        print_ratios("One insert", times)

    def growth(self) -> None:
        def write(numbers: range, writer: int) -> list[float]:
            to = self.connect(writer)
            return [millis(partial(to.insert, "grown", number)) for number in numbers[writer :: self.writers]]

        self.create("grown", self.has_key)
        rows, restarted = self.scaled(200_000, STEPS * self.writers), (self.leader() + 1) % NODES
        print(f"\n## {rows:,} inserts from {self.writers} writers{', with a primary key' if self.has_key else ''}")
        print_table("inserts", "per s", "p50, ms", "p99, ms", "memory, MB", "disk, MB", "restart, ms")
        for first, end in pairwise(rows * step // STEPS for step in range(STEPS + 1)):
            began = time.perf_counter()
            with ThreadPoolExecutor(self.writers) as pool:
                times = [ms for own in pool.map(partial(write, range(first, end)), range(self.writers)) for ms in own]
            speed = f"{len(times) / (time.perf_counter() - began):.0f} | {median(times):.1f}"
            others = [of for node, of in enumerate(self.meter.footprints()) if node != restarted]
            used = f"{max(of.resident for of in others) / 1e6:.0f} | {max(of.disk for of in others) / 1e6:.0f}"
            self.meter.cluster.local("kill", self.nodes[restarted])
            restart = millis(partial(self.start, restarted))
            self.connect(restarted).expect(summary("grown"), totals(end))
            print(f"| {end:,} | {speed} | {percentile(times, 0.99):.1f} | {used} | {restart:.0f} |", flush=True)
        self.read(rows)

    def start(self, node: int) -> None:
        """Returns once the node answers from the catalog."""
        self.meter.cluster.local("start", self.nodes[node])
        self.connect(node).request("sql", "SHOW TABLES")
        self.meter.pids = self.meter.cluster.pids()

    def read(self, rows: int) -> None:
        self.meter.query("CREATE TABLE copied AS FROM grown")
        expected = totals(rows)
        times = self.by_turns(
            NODES,
            {
                "sums over a copy that one statement has made": lambda to, _: to.expect(summary("copied"), expected),
                "sums over the table": lambda to, _: to.expect(summary("grown"), expected),
            },
        )
        print_ratios("Reading that table", times)

    def update(self) -> None:
        def add_one(table: str, to: Connection, number: int) -> None:
            key = keys[table][number]
            to.expect(f"UPDATE {table} SET tokens = tokens + 1 WHERE id = {key}", [["updated", table, 1]])

        sizes, turns = {"small": 1_000, "large": self.scaled(10_000_000, 2_000)}, 5 * NODES
        keys = {table: random.Random(1).sample(range(rows), turns * TURN) for table, rows in sizes.items()}
        for table, rows in sizes.items():
            self.load(table, rows)
        kinds = {f"an update in {rows:,} rows": partial(add_one, table) for table, rows in sizes.items()}
        times = self.by_turns(turns, {**kinds})
        for table, rows in sizes.items():
            changed = f"SELECT id, tokens - id % 1000 FROM {table} WHERE tokens <> id % 1000 ORDER BY id"
            self.connect(0).expect(changed, [[key, 1] for key in sorted(keys[table])])
            self.connect(0).expect(f"SELECT count(*) FROM {table}", [[rows]])
        print_ratios("One update by key", times)

    def load(self, table: str, rows: int) -> None:
        self.create(table, has_key=True)
        with TemporaryDirectory(dir=self.meter.cluster.folder) as folder:
            with (Path(folder) / "ids.csv").open("w") as file:
                file.write("id\n")
                file.writelines(f"{number}\n" for number in range(rows))
            query = f"SELECT id, 'customer-' || (id % {SUBJECTS})::text, id % 1000 FROM 'ids.csv'"
            self.meter.run("sql", f"INSERT INTO {table} {query}", "--data", folder)

    def failover(self) -> None:
        self.create("steady", has_key=False)
        pauses, rows = [], 0
        for _ in range(self.scaled(9, 3)):
            leader = self.leader()
            to, times = self.connect(leader + 1), []
            for at in range(10 * TURN):
                if at == 5 * TURN:
                    os.kill(self.meter.pids[leader], signal.SIGKILL)
                times.append(millis(partial(to.insert, "steady", rows + at)))
            rows += len(times)
            pauses.append(max(times) / 1000)
            self.start(leader)
            self.connect(leader).expect(summary("steady"), totals(rows))
        print("\n## The catalog's leader is killed")
        print_table("kills", "median pause of writes, s", "longest, s")
        print(f"| {len(pauses)} | {median(pauses):.2f} | {max(pauses):.2f} |")


def main() -> None:
    parser = parser_of("--tables")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the numbers of inserts, rows and kills")
    parser.add_argument("--writers", type=int, default=12, help="connections of the measure `growth`")
    parser.add_argument("--key", action="store_true", help="gives the table of `growth` a primary key")
    arguments = parser.parse_args()
    if min(arguments.scale, arguments.writers) <= 0:
        parser.error("--scale and --writers must be above 0")
    chosen = os.environ.get("BENCH_MEASURES", "").split() or MEASURES
    if unknown := set(chosen) - set(MEASURES):
        parser.error(f"BENCH_MEASURES has {', '.join(sorted(unknown))}; choose from {', '.join(MEASURES)}")
    unwind_on_sigterm()
    for measure in chosen:
        with start_meter(arguments.bin / "cortado", arguments.work / "cluster-tables", PLAN) as meter:
            getattr(Bench(meter, arguments.scale, arguments.writers, arguments.key), measure)()
        sys.stdout.flush()


if __name__ == "__main__":
    main()
