"""What an application gets that asks on every request, beside PostgreSQL and Redis. results/serve.md has the method."""

import itertools
import json
import os
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from copy import copy
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path
from statistics import median
from threading import Event

from figure import in_turns
from launch import parser_of, unwind_on_sigterm
from meter.nodes import Meter, start_meter
from meter.usage import Usage, check
from queries import PLANS, TABLES, dataset
from scaling.processor import await_quiet
from serving import gateway
from serving.gateway import NOW, PGBENCH_KEY, POST, TOTAL
from serving.postgres import port_of, start_postgres
from serving.transactions import Transactions
from serving.wrk import Load, Request, send
from tables import print_table

TRANSACTIONS: dict[str, Callable[[Transactions], None]] = {
    "spending": lambda both: both.spending(10_000),
    "hot": lambda both: both.spending(1),
    "transfers": Transactions.transfers,
    "tables": lambda both: both.tables(5_000),
    "aging": Transactions.aging,
}
MEASURES = ["gateway", "rates", "derived", "beside", *TRANSACTIONS]
MEASURES += ["against"] if "BENCH_AGAINST" in os.environ else []
CLIENTS = 32
ROWS = 100_000
DERIVED_TOKENS = 1_000
NAMES = itertools.count()
ROW = Request("sql", '{"sql": "SELECT name, budget FROM accounts WHERE id = $1", "parameters": [{key}]}', ROWS)
ACCOUNTS = "CREATE TABLE accounts (id bigint PRIMARY KEY, name text, budget bigint)"
POSTGRES_ACCOUNTS = f"""{ACCOUNTS};
INSERT INTO accounts SELECT n, 'customer-' || n, n % 1000 FROM generate_series(0, {ROWS - 1}) n;"""
POSTGRES_ROW = f"\\set key random(0, {ROWS - 1})\nSELECT name, budget FROM accounts WHERE id = :key;"


@dataclass
class Bench:
    meter: Meter
    work: Path
    scale: float
    runs: int
    seconds: int

    def __post_init__(self) -> None:
        self.meter.query(ACCOUNTS)
        rows = ", ".join(f"({n}, 'customer-{n}', {n % 1000})" for n in range(ROWS))
        self.meter.request("sql", f"INSERT INTO accounts VALUES {rows}".encode())
        gateway.fill(self.meter)

    def rates(self) -> None:
        """Each request of a gateway by itself."""
        kinds = {
            "one customer's total": (TOTAL, PGBENCH_KEY + gateway.PGBENCH_TOTAL),
            "one row by key": (ROW, POSTGRES_ROW),
            "single posts": (POST, PGBENCH_KEY + gateway.POSTGRES_POST),
        }
        print_table("a second", "Cortado", "p99, ms", "PostgreSQL", "ratio")
        with start_postgres() as postgres:
            postgres.sql(POSTGRES_ACCOUNTS + gateway.POSTGRES_TABLES)
            for what, (request, script) in kinds.items():
                load = (CLIENTS, self.seconds)
                turns = [
                    (send(self.meter, request, *load), postgres.per_second(script, *load)) for _ in range(self.runs)
                ]
                figures = [(ours.per_second, ours.p99_ms, theirs, ours.per_second / theirs) for ours, theirs in turns]
                rate, p99, other, ratio = map(median, zip(*figures, strict=True))
                print(f"| {what} | {rate:,.0f} | {p99:.1f} | {other:,.0f} | {ratio:.2f} |", flush=True)
        # wrk does not count the requests that are under way at its end.
        [[_, calls]] = self.meter.totals("hourly")
        uncounted = calls - gateway.CUSTOMERS * gateway.DAYS - sum(ours.requests for ours, _ in turns)
        check("every post counts", 0 <= uncounted <= CLIENTS * self.runs, True)
        gateway.check_counts(self.meter)
        check("a row", self.meter.query("SELECT name, budget FROM accounts WHERE id = 4321"), [["customer-4321", 321]])

    def derived(self) -> None:
        """Look-ups by derived tokens, by turns with the owner's own."""
        row = "SELECT name, budget FROM accounts WHERE id = token_subject()::bigint"
        total = gateway.TOTAL_SQL.replace("$1", "token_subject()")
        kinds = {
            "one customer's total": (TOTAL, total, "customer-", [[gateway.TOKENS * gateway.DAYS]]),
            "one row by key": (ROW, row, "", [["customer-0", 0]]),
        }
        self.meter.query("CREATE SCHEMA billing; GRANT USAGE ON SCHEMA billing TO portal")
        parent = self.meter.run("init", "token", "portal", "--role", "member").strip()

        def holder(token: str) -> Meter:
            meter = copy(self.meter)
            meter.headers = {"Authorization": f"Bearer {token}"}
            return meter

        def rate(request: Request) -> float:
            return send(self.meter, request, CLIENTS, self.seconds).per_second

        print_table("a second", "derived tokens", "the owner", "cost")
        for what, (request, view, prefix, first) in kinds.items():
            self.meter.query(f"CREATE OR REPLACE VIEW billing.mine AS {view}; GRANT SELECT ON billing.mine TO portal")
            bodies = (json.dumps({"subject": f"{prefix}{n}"}).encode() for n in range(DERIVED_TOKENS))
            tokens = tuple(holder(parent).request("tokens", body)["token"] for body in bodies)
            mine = Request("sql", "SELECT * FROM billing.mine", 1, tokens)
            check(what, holder(tokens[0]).query(mine.body), first)
            same = replace(request, keys=DERIVED_TOKENS)
            derived, own = in_turns(self.runs, partial(rate, mine), partial(rate, same))
            print(f"| {what} | {derived:,.0f} | {own:,.0f} | {own / derived:.2f} |", flush=True)

    def against(self) -> None:
        """Single posts and spendings, by turns with the programs in BENCH_AGAINST."""
        program = Path(os.environ["BENCH_AGAINST"]).resolve() / "cortado"

        def rate(meter: Meter) -> float:
            return send(meter, POST, CLIENTS, self.seconds).per_second

        print_table("a second", "these programs", "the others", "ratio")
        with start_meter(program, self.work / "cluster-against") as other:
            meters = [self.meter, replace(self, meter=other).meter]
            ours, theirs = in_turns(self.runs, *(partial(rate, meter) for meter in meters))
            print(f"| single events | {ours:,.0f} | {theirs:,.0f} | {ours / theirs:.2f} |", flush=True)
            for meter in meters:
                meter.settle()
            ports = (port_of(self.meter), port_of(other))
            both = Transactions(*ports, CLIENTS, self.runs, self.seconds, self.meter, self.scale)
            both.compare("spendings", both.begin_spending(10_000, are_both_meters=True))
            both.check_balances()

    def during(self, work: Callable[[int], object], request: Request) -> Load:
        """Sends one request at a time, while some numbered work is done again and again."""
        is_over = Event()

        def repeat() -> None:
            number = 0
            while not is_over.is_set():
                work(number)
                number += 1

        with ThreadPoolExecutor(1) as pool:
            working = pool.submit(repeat)
            try:
                return send(self.meter, request, 1, self.runs * self.seconds)
            finally:
                is_over.set()
                working.result()

    def beside(self) -> None:
        data = dataset(self.work, f"{self.scale:g}")
        for table in TABLES:
            self.meter.run("sql", "--data", str(data), f"CREATE TABLE {table} AS FROM '{table}.parquet'")
        queries = sorted((PLANS / "tpch").glob("*.sql"))
        last_month = datetime(NOW.year, NOW.month, 1) - timedelta(days=30)
        files = Usage(round(10_000_000 * self.scale), last_month).files(self.work, 4)

        def publish(number: int) -> None:
            file, name = str(files[number % len(files)]), f"bulk-{next(NAMES)}"
            self.meter.run("events", "publish", "--stream", "usage", "--publisher", name, "--from", file)

        others: dict[str, Callable[[int], object]] = {
            "TPC-H": lambda number: self.meter.run("sql", "-f", str(queries[number % len(queries)])),
            "a bulk publish": publish,
        }
        requests = {"a total": TOTAL, "a row": ROW, "a post": POST}
        # The merges of a bulk publish outlast it, so all idle figures come first.
        await_quiet(self.meter.cluster)
        idles = {what: send(self.meter, request, 1, self.runs * self.seconds) for what, request in requests.items()}
        print_table("request", "beside", "p50, ms", "p99, ms", "idle p99, ms", "ratio")
        for other, work in others.items():
            for what, request in requests.items():
                self.meter.catch_up()
                idle, busy = idles[what], self.during(work, request)
                figures = f"{busy.p50_ms:.1f} | {busy.p99_ms:.1f} | {idle.p99_ms:.1f} | {busy.p99_ms / idle.p99_ms:.1f}"
                print(f"| {what} | {other} | {figures} |", flush=True)


def main() -> None:
    parser = parser_of("--serve")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the large data and the millions")
    parser.add_argument("--runs", type=int, default=3, help="turns of each kind of request")
    parser.add_argument("--seconds", type=int, default=5, help="length of a turn")
    arguments = parser.parse_args()
    if min(arguments.scale, arguments.runs, arguments.seconds) <= 0:
        parser.error("--scale, --runs and --seconds must be above 0")
    chosen = os.environ.get("BENCH_MEASURES", "").split() or MEASURES
    if unknown := set(chosen) - set(MEASURES):
        parser.error(f"BENCH_MEASURES has {', '.join(sorted(unknown))}; choose from {', '.join(MEASURES)}")
    unwind_on_sigterm()
    for measure in chosen:
        print(f"\n## {measure}")
        with start_meter(arguments.bin / "cortado", arguments.work / "cluster-serve") as meter:
            turns = (arguments.runs, arguments.seconds)
            if measure == "gateway":
                gateway.check_then_post(meter, *turns)
            elif measure in TRANSACTIONS:
                with start_postgres() as postgres:
                    both = Transactions(port_of(meter), postgres, CLIENTS, *turns, meter, arguments.scale)
                    TRANSACTIONS[measure](both)
            else:
                getattr(Bench(meter, arguments.work, arguments.scale, *turns), measure)()


if __name__ == "__main__":
    main()
