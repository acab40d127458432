"""What a stream of events takes: events per second, and how long until they count. See scripts/bench.sh."""

import datetime
import http.client
import json
import os
import random
import statistics
import subprocess
import sys
import threading
import time
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from itertools import islice
from pathlib import Path

from broker import Broker, chain
from cluster import Cluster, Watched, measured

EVENTS = 1_000_000
# Events in a second of event time: a file has as many windows of 5 s as this makes.
DENSITY = 20_000
NODES = 3
# Events that go through a broker, by events in a message.
BROKER = {1: 20_000, 500: 200_000}
# Events that are posted over HTTP, or spread over many windows; and requests at the same time.
SOME = 200_000
POSTERS = 4
# Counts by customer, in a window and in a roll-up.
USAGE = """name = "usage"
[stream]
id = "id"
time = "time"
[[windows]]
output = "w"
every = "1h"
group_by = ["subject"]
[[rollups]]
output = "r"
every = "1d"
per = ["subject"]
by = "type"
"""

Rows = Iterator[tuple[str, str]]


def percentile(values: list[float], share: float) -> float:
    ordered = sorted(values)
    return ordered[min(len(ordered) - 1, int(share * len(ordered)))]


class Events:
    def __init__(self, bench):
        self.bench = bench

    def run(self):
        print("| what | measured |")
        print("|---|---|")
        measures = "sustained against arrays windows memory latency audit broker"
        for measure in os.environ.get("BENCH_MEASURES", measures).split():
            for what, value in getattr(self, measure)():
                print(f"| {what} | {value} |", flush=True)

    def file(self, count: int = EVENTS) -> Path:
        """Events of about 400 bytes, in order of time."""
        path = self.bench.work / f"events-{count}.ndjson"
        if path.exists():
            return path
        make = random.Random(1)
        start = datetime.datetime(2026, 1, 1)
        made = path.with_suffix(".new")
        with made.open("w") as lines:
            for number in range(count):
                at = start + datetime.timedelta(seconds=number / DENSITY)
                lines.write(json.dumps({
                    "event_id": str(uuid.UUID(int=make.getrandbits(128), version=4)),
                    "timestamp": at.isoformat(timespec="milliseconds") + "Z",
                    "region": make.choice(["norte", "sur", "centro", "este", "oeste"]),
                    "source": "security.incident",
                    "schema_version": "1.0",
                    "correlation_id": f"c-{make.getrandbits(256):064x}",
                    "payload": {
                        "crime_type": make.choice(["theft", "robbery", "assault", "fraud"]),
                        "severity": make.choice(["low", "medium", "high"]),
                        "location": {"latitude": make.uniform(-90, 90), "longitude": make.uniform(-180, 180)},
                        "reported_by": "citizen",
                    },
                }) + "\n")
        made.rename(path)
        return path

    def settled(self, cluster: Cluster, stream: str):
        """Waits until all windows are closed; returns the counts of events."""
        while True:
            status = cluster.json("events", "status", "--stream", stream)
            if status["events"]["open"] == 0:
                return status["events"]
            time.sleep(0.05)

    def sustained(self):
        """A file as fast as it goes: client start to the last acknowledgement, and to the last window."""
        path = self.file()
        size = path.stat().st_size / EVENTS
        acknowledged, counted, cpu = [], [], []
        with self.bench.cluster(NODES) as cluster:
            for run in range(self.bench.runs):
                stream = f"run-{run}"
                cluster.json("events", "start", "--stream", stream)
                before, began = cluster.cpu(), time.perf_counter()
                cost, _ = measured(cluster.command("events", "publish", "--stream", stream, "--publisher", "p",
                                                   "--from", str(path)), cluster.log)
                counts = self.settled(cluster, stream)
                seconds = time.perf_counter() - began
                if counts["received"] != EVENTS or counts["counted"] != EVENTS:
                    raise SystemExit(f"not every event counts: {counts}")
                acknowledged.append(EVENTS / cost.seconds)
                counted.append(EVENTS / seconds)
                cpu.append(1e6 * (cost.cpu + cluster.cpu() - before) / EVENTS)
                # A stream that has ended gives its disk back.
                cluster.json("events", "stop", "--stream", stream)
        median = statistics.median
        yield f"{EVENTS:,} events of {size:.0f} bytes acknowledged, events/s", f"{median(acknowledged):,.0f}"
        yield "the same, until all windows are published, events/s", f"{median(counted):,.0f}"
        yield "processor time of nodes and publisher, µs an event", f"{median(cpu):.1f}"

    def timed(self, cluster: Cluster, stream: str, path: Path, events: int) -> tuple[float, float]:
        """Seconds until the events of a file are acknowledged, and until they are published."""
        began = time.perf_counter()
        cost, _ = measured(cluster.command("events", "publish", "--stream", stream, "--from", str(path)), cluster.log)
        while (counts := self.settled(cluster, stream))["received"] < events:
            pass
        if counts["counted"] + counts["dead"] != events:
            raise SystemExit(f"of {events} events there are {counts}")
        return cost.seconds, time.perf_counter() - began

    def against(self) -> Rows:
        """The file of `sustained`, by turns with the programs in BENCH_AGAINST."""
        if "BENCH_AGAINST" not in os.environ:
            return
        programs = [self.bench.cortado, Path(os.environ["BENCH_AGAINST"]) / "cortado"]
        runs: list[list[tuple[float, float]]] = [[], []]
        for _ in range(self.bench.runs):
            for program, of_program in zip(programs, runs):
                with Cluster(program, self.bench.work / "cluster-against", NODES) as cluster:
                    cluster.json("events", "start")
                    of_program.append(self.timed(cluster, "events", self.file(), EVENTS))
        ours, theirs = ([statistics.median(times) for times in zip(*of_program)] for of_program in runs)
        for what, own, other in zip(["acknowledged", "published"], ours, theirs):
            yield (f"the file {what}, events/s: these programs, the others, ratio",
                   f"{EVENTS / own:,.0f}, {EVENTS / other:,.0f}, {other / own:.2f}")

    def arrays(self) -> Rows:
        """The start of the file as JSON arrays over HTTP, by turns with `events publish`."""
        with self.file().open("rb") as file:
            lines = list(islice(file, SOME))
        path = self.bench.work / "some.ndjson"
        path.write_bytes(b"".join(lines))
        bodies = [b"[" + b",".join(lines[at:at + 1_000]) + b"]" for at in range(0, SOME, 1_000)]
        posted, published = [], []
        with self.bench.cluster(NODES) as cluster:
            token = measured(cluster.command("init", "token", "bench", "--role", "admin"))[1].strip()
            headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
            addresses = [node["http_addr"] for node in cluster.json("nodes")["members"]]

            def post(stream: str, poster: int) -> None:
                connection = http.client.HTTPConnection(addresses[poster % NODES])
                for body in bodies[poster::POSTERS]:
                    connection.request("POST", f"/api/v1/streams/{stream}/events", body, headers)
                    answer = json.load(connection.getresponse())
                    if answer.get("accepted") != 1_000:
                        raise SystemExit(f"not every event is accepted: {answer}")

            for run in range(self.bench.runs):
                for stream in [f"posted-{run}", f"published-{run}"]:
                    cluster.json("events", "start", "--stream", stream)
                began = time.perf_counter()
                with ThreadPoolExecutor(POSTERS) as pool:
                    list(pool.map(post, [f"posted-{run}"] * POSTERS, range(POSTERS)))
                posted.append(SOME / (time.perf_counter() - began))
                cluster.json("events", "stop", "--stream", f"posted-{run}")
                published.append(SOME / self.timed(cluster, f"published-{run}", path, SOME)[0])
        over_http, of_command = statistics.median(posted), statistics.median(published)
        yield (f"{SOME:,} events acknowledged, events/s: in arrays of 1,000 over HTTP, by `events publish`, ratio",
               f"{over_http:,.0f}, {of_command:,.0f}, {over_http / of_command:.2f}")

    def windows(self) -> Rows:
        """The start of the file, spread over 500 windows, as fast as they go."""
        path = self.bench.work / "windows.ndjson"
        start = datetime.datetime(2026, 1, 1)
        with self.file().open() as file, path.open("w") as spread:
            for number, line in enumerate(islice(file, SOME)):
                at = start + datetime.timedelta(seconds=number * 500 * 5 / SOME)
                spread.write(json.dumps({**json.loads(line), "timestamp": at.isoformat() + "Z"}) + "\n")
        # A new coordinator publishes nothing in its first second.
        ages = {"a stream that runs": 1.0, "a new stream": 0.0}
        runs: dict[str, list[tuple[float, float]]] = {what: [] for what in ages}
        with self.bench.cluster(NODES) as cluster:
            for run in range(self.bench.runs):
                for number, (what, age) in enumerate(ages.items()):
                    cluster.json("events", "start", "--stream", f"run-{run}-{number}")
                    time.sleep(age)
                    runs[what].append(self.timed(cluster, f"run-{run}-{number}", path, SOME))
        for what, of_stream in runs.items():
            acknowledged, published = (statistics.median(times) for times in zip(*of_stream))
            yield (f"{SOME:,} events in 500 windows of {what}, s: until acknowledged, until published, ratio",
                   f"{acknowledged:.2f}, {published:.2f}, {published / acknowledged:.2f}")

    def memory(self) -> Rows:
        """Rounds of hundreds of MB: the most resident memory of any node."""
        def event(number: int, subject: int, kind: str) -> str:
            fields = {"id": f"e{number}", "time": "2026-01-01T10:00:00Z", "subject": f"cus_{subject:07}"}
            return json.dumps({**fields, "type": kind}) + "\n"

        cases = {
            "1,000,000 customers in one window and a roll-up": [event(n, n, "call") for n in range(1_000_000)],
            "480,000 events that are sent again with a field changed":
                [event(n, 0, kind) for kind in ["call", "changed"] for n in range(480_000)],
        }
        plan, path = self.bench.work / "usage.toml", self.bench.work / "usage.ndjson"
        plan.write_text(USAGE)
        for what, lines in cases.items():
            path.write_text("".join(lines))
            with self.bench.cluster(NODES) as cluster:
                cluster.json("events", "start", str(plan))
                seconds = self.timed(cluster, "events", path, len(lines))[1]
                status = [Path(f"/proc/{pid}/status").read_text() for pid in cluster.pids()]
                most = max(int(text.split("VmHWM:")[1].split()[0]) for text in status) >> 10
            yield f"{what}: until published, s; most memory of a node, MiB", f"{seconds:.1f}; {most:,}"

    def latency(self):
        """Synthetic events at a fixed rate."""
        for rate, seconds in [(1_000, 30), (20_000, 30), (150_000, 60)]:
            with self.bench.cluster(NODES) as cluster:
                cluster.json("events", "start")
                waits = []
                tail = subprocess.Popen(cluster.command("events", "tail", "analytics.window"),
                                        stdout=subprocess.PIPE, text=True)

                def read(lines=tail.stdout, waits=waits):
                    for line in lines:
                        row = json.loads(line)
                        end = datetime.datetime.fromisoformat(row["window_end"].replace("Z", "+00:00"))
                        waits.append(time.time() - end.timestamp())

                reader = threading.Thread(target=read)
                reader.start()
                publish = cluster.command("events", "publish", "--json", "--rate", str(rate), "--for", f"{seconds}s")
                cost, text = measured(publish, cluster.log)
                cluster.json("events", "stop")
                reader.join()
                tail.wait()
                took = json.loads(text)["acknowledged_ms"]
                # The last ones are closed by the end of the publisher.
                closed = waits[:-2]
                what = f"at {rate:,} events/s"
                yield f"acknowledged in {seconds} s {what}, events/s", f"{rate * seconds / cost.seconds:,.0f}"
                yield f"batch sent to acknowledged {what}, ms (p50, p99)", f"{took['p50']:.1f}, {took['p99']:.1f}"
                yield (f"end of a window to its row {what}, with 2 s of lateness, s (median, most)",
                       f"{statistics.median(closed):.2f}, {max(closed):.2f}")

    def audit(self, rate: int = 80_000, seconds: int = 30):
        """Synthetic events at a fixed rate, and an audit file that follows them."""
        with self.bench.cluster(NODES) as cluster:
            cluster.json("events", "start")
            file = self.bench.work / "audit.db"
            file.unlink(missing_ok=True)
            audit = Watched(cluster.command("events", "audit", "--json", "--follow", "--out", str(file)), cluster.log)
            sent, _ = measured(cluster.command("events", "publish", "--rate", str(rate), "--for", f"{seconds}s"),
                               cluster.log)
            cluster.json("events", "stop")
            cost, text = audit.wait()
            file.unlink()
        if json.loads(text)["counted"] != rate * seconds:
            raise SystemExit(f"not every event is in the audit file: {text}")
        yield (f"{seconds} s at {rate:,} events/s with an audit file: until acknowledged, until in the file, s",
               f"{sent.seconds:.1f}, {cost.seconds:.1f}")

    def broker(self):
        """The same file through RabbitMQ and a chain of Python processes."""
        missing = Broker.missing()
        if missing:
            print(f"not compared with a broker: {missing}", file=sys.stderr)
            return
        path = self.file()
        for batch, events in BROKER.items():
            runs = [chain(self.bench.work / "broker", path, events, batch) for _ in range(self.bench.runs)]
            published, through = (statistics.median(values) for values in zip(*runs))
            what = f"the first {events:,} events through RabbitMQ and Python, {batch} in a message"
            yield f"{what}: published and confirmed, events/s", f"{published:,.0f}"
            yield f"{what}: validated, counted and audited, events/s", f"{through:,.0f}"
