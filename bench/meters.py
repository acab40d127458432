"""What the views of plans/meter.sql cost, beside ClickHouse and an older release. results/meters.md has the method."""

import os
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from itertools import cycle
from pathlib import Path
from statistics import mean, median

from cluster import Cluster
from events import Events, percentile
from figure import Figure, in_turns
from launch import parser_of, unwind_on_sigterm
from meter.age import (
    CUSTOMER,
    GROUPING,
    TOTALS,
    after_restart,
    failover_millis,
    month_of,
    parquet,
    post_singly,
    query_millis,
    resident,
)
from meter.clickhouse import start_clickhouse
from meter.ids import Filled
from meter.nodes import MEMORY_MIB, NODES, Meter, start_meter
from meter.pause import pause_millis
from meter.soak import soak
from meter.usage import CUSTOMERS, OCTOBER, Rows, Usage, check, event

MEASURES = ["throughput", "month", "late", "ids", "scans", "posts", "publishers", "age", "pause"]
VIEWS = ["hourly", "monthly"]
# The load under which queries are timed: events a second, events in a request, and requests in a turn.
LOAD_RATE = 10_000
LOAD_BATCH = 1_000
LOAD_REQUESTS = 30


def under_load(send: Callable[[Path], None], load: list[Path], ask: Callable[[str], Rows], sums: Rows) -> list[float]:
    """The milliseconds of queries for one customer after another, while a thread sends the load."""

    def send_load() -> None:
        began = time.monotonic()
        for number, file in enumerate(load, 1):
            send(file)
            time.sleep(max(0, began + number * LOAD_BATCH / LOAD_RATE - time.monotonic()))

    millis = []
    with ThreadPoolExecutor(1) as pool:
        sending, customers = pool.submit(send_load), cycle(sums)
        while not sending.done():
            subject, *expected = next(customers)
            began = time.perf_counter()
            check(f"the month of {subject}", ask(subject), [expected])
            millis.append(1000 * (time.perf_counter() - began))
            # Without a pause, most queries would find no new events, and the median would hide their cost.
            time.sleep(0.7 * LOAD_BATCH / LOAD_RATE)
        sending.result()
    return millis


@dataclass
class Bench:
    cortado: Path
    work: Path
    runs: int
    scale: float

    def meter(self, name: str = "meter") -> AbstractContextManager[Meter]:
        return start_meter(self.cortado, self.work / f"cluster-{name}")

    def scaled(self, events: int) -> int:
        return max(1_000, round(events * self.scale))

    def built_in_rate(self, cortado: Path, count: int) -> float:
        events = Events(self)
        file = events.file(count)
        with Cluster(cortado, self.work / "cluster-built-in", NODES) as cluster:
            cluster.json("events", "start")
            return count / events.timed(cluster, "events", file, count)[1]

    def throughput(self) -> Iterator[Figure]:
        usage = Usage(self.scaled(1_000_000))
        [file], totals = usage.files(self.work), usage.totals()
        [[last, *sums]] = usage.query(
            "SELECT subject, sum(tokens), count(*) FROM billed GROUP BY 1 ORDER BY max(time) DESC LIMIT 1"
        )
        acknowledged, in_views, cpu, peer, built_in, older = [], [], [], [], [], []
        for _ in range(self.runs):
            with self.meter() as meter:
                before, began = meter.cluster.cpu(), time.perf_counter()
                meter.publish(file)
                acknowledged.append(usage.events / (time.perf_counter() - began))
                for view in VIEWS:
                    check(f"{view} of {last}", meter.month(view, last), [sums])
                in_views.append(usage.events / (time.perf_counter() - began))
                meter.settle()
                cpu.append(1e6 * (meter.cluster.cpu() - before) / usage.events)
                for view in VIEWS:
                    check(view, meter.totals(view), totals)
            with start_clickhouse(self.work) as clickhouse:
                began = time.perf_counter()
                clickhouse.insert(file)
                check(f"ClickHouse's month of {last}", clickhouse.month(last), [sums])
                peer.append(usage.events / (time.perf_counter() - began))
                check("ClickHouse's totals", clickhouse.totals(), totals)
            built_in.append(self.built_in_rate(self.cortado, usage.events))
            if against := os.environ.get("BENCH_AGAINST"):
                older.append(self.built_in_rate(Path(against).resolve() / "cortado", usage.events))
        rate = median(in_views)
        yield Figure(f"{usage.events:,} events, per s: in the views ÷ acknowledged", rate, median(acknowledged))
        yield Figure("in the views ÷ in ClickHouse", rate, median(peer))
        yield Figure("in the views ÷ the built-in stream", rate, median(built_in))
        if older:
            yield Figure("in the views ÷ the older built-in stream", rate, median(older))
            yield Figure("the built-in stream ÷ the older one", median(built_in), median(older))
        yield Figure("CPU time of the nodes until all rows are published, µs an event", median(cpu))

    def month(self) -> Iterator[Figure]:
        usage = Usage(self.scaled(10_000_000))
        [file] = usage.files(self.work)
        # The load has only half of the customers, so the correct sums of the others do not change.
        requests, half = LOAD_REQUESTS * len(VIEWS) * self.runs, CUSTOMERS // 2
        load = Usage(requests * LOAD_BATCH, OCTOBER + usage.span, timedelta(minutes=1), half).files(self.work, requests)
        sums = usage.query(f"""SELECT subject, sum(tokens), count(*) FROM billed WHERE customer >= {half}
                               GROUP BY 1 ORDER BY hash(subject)""")
        millis: dict[str, list[float]] = {view: [] for view in VIEWS}
        peer = []
        with self.meter() as meter, start_clickhouse(self.work) as clickhouse:
            yield Figure(f"{usage.events:,} events, per s: in the views", usage.events / meter.seconds_into_views(file))
            meter.await_free_space()
            clickhouse.insert(file)
            clickhouse.settle()
            nodes, sent = meter.footprints(), file.stat().st_size / 1e6
            yield Figure("disk, MB: a node's data folder ÷ sent", mean(node.disk for node in nodes) / 1e6, sent)
            yield Figure("a node's scratch files ÷ sent", mean(node.scratch for node in nodes) / 1e6, sent)
            yield Figure("ClickHouse's active parts ÷ sent", clickhouse.disk() / 1e6, sent)
            turns = VIEWS * self.runs
            for turn, view in enumerate(turns):
                files, asked = load[turn * LOAD_REQUESTS :][:LOAD_REQUESTS], sums[turn :: len(turns)]
                ask = partial(meter.month, view)
                millis[view] += under_load(lambda file: meter.post(file.read_text()), files, ask, asked)
                meter.settle()
                peer += under_load(clickhouse.insert, files, clickhouse.month, asked)
                clickhouse.settle()
            yield peak_memory(meter)
            check("the totals, against ClickHouse's", meter.totals("monthly"), clickhouse.totals())
        for view, own in millis.items():
            yield Figure(f"one customer's month under load, ms: `{view}` ÷ ClickHouse, p50", median(own), median(peer))
            yield Figure("the same, p95", percentile(own, 0.95), percentile(peer, 0.95))

    def late(self) -> Iterator[Figure]:
        hour = timedelta(hours=1)
        sizes = [self.scaled(1_000_000), 1_000]
        with self.meter("large") as large, self.meter("small") as small:
            millis: dict[Meter, list[float]] = {large: [], small: []}
            for meter, size in zip(millis, sizes, strict=True):
                meter.publish(*Usage(size, span=hour).files(self.work))
                meter.post(event("closes-the-window", OCTOBER + 3 * hour, "punctual", 1))
                meter.settle()
            for count in range(1, 10 * self.runs + 1):
                for meter, own in millis.items():
                    began = time.perf_counter()
                    meter.post(event(f"late-{count}", OCTOBER + hour / 2, "customer-5-late", 7))
                    check("the late events", meter.month("hourly", "customer-5-late"), [[7 * count, count]])
                    own.append(1000 * (time.perf_counter() - began))
                    time.sleep(0.1)
        what = f"a late event until a query has it, ms: in a window of {sizes[0]:,} ÷ of {sizes[1]:,}"
        yield Figure(what, median(millis[large]), median(millis[small]))

    def ids(self) -> Iterator[Figure]:
        many, few = self.scaled(100_000_000), self.scaled(1_000_000)
        with self.meter("large") as large, self.meter("small") as small:
            both = [Filled(large, self.work, many), Filled(small, self.work, few)]
            for filled in both:
                filled.fill()
            what = f"with {many:,} kept ids ÷ with {few:,}"
            yield Figure(f"single posts a second, {what}", *in_turns(self.runs, *(of.post_rate for of in both)))
            rates = in_turns(self.runs, *(partial(of.bulk_rate, few) for of in both))
            yield Figure(f"bulk events a second, {what}", *rates)
            yield Figure("all nodes' scratch files, bytes an id", sum(of.scratch for of in large.footprints()) / many)
            peak, pauses = peak_memory(large), in_turns(self.runs, *(of.failover_millis for of in both))
            yield Figure(f"ms until a total has new events after the coordinator is killed, {what}", *pauses)
            yield max(peak, peak_memory(large))

    def scans(self) -> Iterator[Figure]:
        usage = Usage(self.scaled(10_000_000))
        [file], peer = usage.files(self.work), parquet(usage, self.work)
        prompts = TOTALS.format("usage WHERE type = 'prompt'")
        with self.meter() as meter:
            yield Figure(f"{usage.events:,} events, per s: in the views", usage.events / meter.seconds_into_views(file))
            meter.await_free_space()
            disk = mean(node.disk for node in meter.footprints())
            yield Figure("disk, MB: a node's data folder ÷ sent", disk / 1e6, file.stat().st_size / 1e6)
            for what, own, other in [
                ("a grouping of all events", GROUPING, GROUPING),
                ("one customer's events", CUSTOMER, CUSTOMER),
                ("all customers' totals from `hourly`", TOTALS.format("hourly"), prompts),
            ]:
                millis = query_millis(what, self.runs, partial(meter.fresh, own), partial(peer, other))
                yield Figure(f"{what}, ms ÷ DuckDB", *millis)

    def posts(self) -> Iterator[Figure]:
        usage = Usage(self.scaled(2_000_000))
        files, memory = usage.files(self.work, 4), []
        with self.meter("single") as single, self.meter("bulk") as bulk:
            for file in files:
                post_singly(single, file)
                memory.append(resident(single))
                bulk.publish(file)
            bulk.settle()
            scans = [partial(of.fresh, GROUPING) for of in (single, bulk)]
            millis = query_millis("the scans", self.runs, *scans)
            yield Figure(f"a scan of {usage.events:,} single posts, ms ÷ of the same events in bulk", *millis)
            single.await_free_space()
            yield Figure("the same once they are compacted", *query_millis("the scans", self.runs, *scans))
        yield Figure("growth of a node's memory, bytes a post", (memory[-1] - memory[1]) / (usage.events / 2))

    def publishers(self) -> Iterator[Figure]:
        runs, file, memory = self.scaled(30_000), self.work / "one.ndjson", []
        with self.meter() as meter:
            for run in range(1, runs + 1):
                file.write_text(event(run, OCTOBER + timedelta(minutes=run), "customer-1", 1))
                meter.publish(file)
                if run in (runs // 3, runs):
                    memory.append(resident(meter) / 1e6)
            check("the totals", meter.totals("monthly"), [[runs, runs]])
        yield Figure(f"a node's memory, MB: after {runs:,} runs of a publisher ÷ after a third", memory[1], memory[0])

    def age(self) -> Iterator[Figure]:
        sizes = [self.scaled(100_000_000), self.scaled(10_000_000)]
        with self.meter("large") as large, self.meter("small") as small:
            meters = [large, small]
            for meter, size in zip(meters, sizes, strict=True):
                meter.publish(*Usage(size).files(self.work))
                meter.post(event("probe", OCTOBER, "customer-5-probe", 7))
                meter.await_free_space()
            what = f"ms at {sizes[0]:,} events ÷ at {sizes[1]:,}"
            for name, runs, step in [("look-up", 30 * self.runs, month_of), ("restart", self.runs, after_restart)]:
                yield Figure(f"a {name}, {what}", *query_millis(name, runs, *(partial(step, of) for of in meters)))
            yield Figure(f"a failover, {what}", *in_turns(self.runs, *(partial(failover_millis, of) for of in meters)))

    def pause(self) -> Iterator[Figure]:
        usage = Usage(self.scaled(1_000_000))
        sums = usage.query("SELECT subject, sum(tokens), count(*) FROM billed GROUP BY 1 ORDER BY hash(subject)")
        with self.meter() as meter:
            meter.publish(*usage.files(self.work))
            nodes, coordinator = list(meter.addresses()), meter.status()["coordinator"]
            pauses = in_turns(self.runs, *(partial(pause_millis, meter, node, sums) for node in nodes))
        yield Figure("queries pause after any one node is killed, ms", max(pauses))
        for node, millis in zip(nodes, pauses, strict=True):
            yield Figure(f"after {node}{', the coordinator' if node == coordinator else ''}", millis)

    def against(self) -> Iterator[Figure]:
        """The rate of a meter, by turns with the programs in BENCH_AGAINST."""
        usage = Usage(self.scaled(3_000_000))
        [file], totals = usage.files(self.work), usage.totals()
        programs = [self.cortado, Path(os.environ["BENCH_AGAINST"]).resolve() / "cortado"]

        def rate(program: Path) -> float:
            with start_meter(program, self.work / "cluster-meter") as meter:
                seconds = meter.seconds_into_views(file)
                check("the totals", meter.totals("monthly"), totals)
            return usage.events / seconds

        rates = in_turns(self.runs, *(partial(rate, program) for program in programs))
        yield Figure(f"{usage.events:,} events, per s: in the views ÷ with the other programs", *rates)


def peak_memory(meter: Meter) -> Figure:
    peak = max(node.peak for node in meter.footprints())
    return Figure("highest peak of a node's memory ÷ `memory_mib`", peak >> 20, MEMORY_MIB)


def main() -> None:
    parser = parser_of("--meters")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the numbers of events")
    parser.add_argument("--runs", type=int, default=3, help="alternating runs of which the median counts")
    parser.add_argument("--minutes", type=int, default=60, help="length of the measure `soak`")
    arguments = parser.parse_args()
    if min(arguments.scale, arguments.runs, arguments.minutes) <= 0:
        parser.error("--scale, --runs and --minutes must be above 0")
    known = [*MEASURES, "against"] if "BENCH_AGAINST" in os.environ else MEASURES
    chosen = os.environ.get("BENCH_MEASURES", "").split() or known
    if unknown := set(chosen) - {*known, "soak"}:
        parser.error(f"BENCH_MEASURES has {', '.join(sorted(unknown))}; choose from {', '.join(known)} and soak")
    unwind_on_sigterm()
    bench = Bench(arguments.bin / "cortado", arguments.work, arguments.runs, arguments.scale)
    if measures := [measure for measure in chosen if measure != "soak"]:
        print("| what | measured | compared with | ratio |\n|---|---|---|---|")
        for measure in measures:
            for figure in getattr(bench, measure)():
                print(figure, flush=True)
        print()
    if "soak" in chosen:
        soak(bench.cortado, bench.work, arguments.minutes)


if __name__ == "__main__":
    main()
