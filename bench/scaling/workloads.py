"""The same work for clusters of any size.

Each run starts a new cluster. Streams, tables and jobs get random ids, so each run has another placement.
"""

import json
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

import queries
from cluster import Cluster, measured
from meter.nodes import NODES, PATIENCE_SECONDS, PLAN, Meter
from meter.usage import OCTOBER, Usage, check, event
from serving.gateway import NOW, POST, TOTAL, TOTAL_SQL

from .processor import await_quiet, spent_on

# The methods of `Workloads`, and their titles.
TITLES = {
    "meter": "one meter",
    "grown": "one meter, made on three nodes",
    "posts": "single posts",
    "few_clients": "single posts of few clients",
    "lookups": "look-ups",
    "coffee": "the coffee job",
    "tpch": "TPC-H",
}
EVENTS = 1_000_000
CUSTOMERS = 20_000
REQUESTS = 48_000
# Connections to each node. At the same latency, more requests a second mean more requests under way.
CLIENTS = 16


@dataclass(frozen=True)
class Run:
    """The processor time by the node's name, and the coordinator if the work has a stream."""

    seconds: dict[str, float]
    coordinator: str | None = None


def send_to_all(meter: Meter, path: str, bodies: list[str], clients_each: int = CLIENTS) -> list[Any]:
    """Deals requests out to the nodes. Unlike wrk, it sends no more of them to a node that answers sooner."""
    clients = list(meter.addresses().values()) * clients_each
    responses: list[Any] = [None] * len(bodies)

    def send(client: int) -> None:
        with closing(HTTPConnection(clients[client], timeout=PATIENCE_SECONDS)) as connection:
            for number in range(client, len(bodies), len(clients)):
                responses[number] = meter.request_on(connection, path, bodies[number].encode())

    with ThreadPoolExecutor(len(clients)) as pool:
        list(pool.map(send, range(len(clients))))
    return responses


def await_publication(meter: Meter) -> None:
    """Asks seldom, because each status is work for the coordinator."""
    polls = meter.polls("hourly")
    while not next(polls):
        await_quiet(meter.cluster)


def into_view(meter: Meter, send: Callable[[], object]) -> Run:
    def work() -> None:
        send()
        await_publication(meter)

    return Run(spent_on(meter.cluster, work), meter.status()["coordinator"])


@dataclass
class Workloads:
    cortado: Path
    folder: Path
    coffee_data: Callable[[float], Path]
    # Multiplies the numbers of events, requests and rows.
    size: float
    first_results: dict[str, object] = field(default_factory=dict)

    def scaled(self, count: int) -> int:
        return max(100, round(count * self.size))

    def cluster(self, nodes: int) -> Cluster:
        return Cluster(self.cortado, self.folder / "cluster-gain", nodes, ("--timing", "shared", "--reviver", "none"))

    @contextmanager
    def hourly(self, nodes: int, added: int = 0) -> Iterator[Meter]:
        """A stream with only its hourly view. The added nodes join after it is made."""
        with self.cluster(nodes) as cluster:
            measured(cluster.command("sql", f"\n{PLAN.read_text()}DROP MATERIALIZED VIEW monthly"), cluster.log)
            if added:
                cluster.local("add", "--count", str(added))
            yield Meter(cluster)

    def check_same(self, what: str, result: object) -> None:
        if self.first_results.setdefault(what, result) != result:
            raise SystemExit(f"{what}: the result differs from that of the first run")

    def meter(self, nodes: int, added: int = 0) -> Run:
        usage = Usage(self.scaled(EVENTS), customers=CUSTOMERS)
        [file] = usage.files(self.folder)
        with self.hourly(nodes, added) as meter:
            run = into_view(meter, lambda: meter.publish(file))
            check("the totals", meter.totals("hourly"), usage.totals())
        return run

    def grown(self, nodes: int) -> Run:
        return self.meter(NODES, nodes - NODES)

    def posts(self, nodes: int, clients_each: int = CLIENTS) -> Run:
        events = [event(n, NOW, f"customer-{n % CUSTOMERS}", 7) for n in range(self.scaled(REQUESTS))]
        with self.hourly(nodes) as meter:
            run = into_view(meter, lambda: send_to_all(meter, POST.path, events, clients_each))
            check("the totals", meter.totals("hourly"), [[7 * len(events), len(events)]])
        return run

    def few_clients(self, nodes: int) -> Run:
        """All nodes together have the connections of three, so that fewer posts share a batch."""
        return self.posts(nodes, max(1, CLIENTS * NODES // nodes))

    def lookups(self, nodes: int) -> Run:
        asked = [n % CUSTOMERS for n in range(self.scaled(REQUESTS))]
        bodies = [json.dumps({"sql": TOTAL_SQL, "parameters": [f"customer-{n}"]}) for n in asked]

        def ask(meter: Meter) -> None:
            for n, response in zip(asked, send_to_all(meter, TOTAL.path, bodies), strict=True):
                check(f"the total of customer-{n}", response["rows"], [[n]])

        with self.hourly(nodes) as meter:
            for first in range(0, CUSTOMERS, 1_000):
                meter.post("".join(event(n, OCTOBER, f"customer-{n}", n) for n in range(first, first + 1_000)))
            await_publication(meter)
            return Run(spent_on(meter.cluster, lambda: ask(meter)), meter.status()["coordinator"])

    def coffee(self, nodes: int) -> Run:
        data, out = self.coffee_data(self.size), self.folder / "out-gain"
        with self.cluster(nodes) as cluster:
            # The first job also pays for the nodes' buffers.
            cluster.job(data, out)
            run = Run(spent_on(cluster, lambda: cluster.job(data, out)))
        self.check_same("the coffee job", {file.name: file.read_bytes() for file in out.glob("q*.csv")})
        return run

    def tpch(self, nodes: int) -> Run:
        data = queries.dataset(self.folder, f"{self.size:g}")
        script = "".join(f"\n{file.read_text()}" for file in sorted(queries.PLANS.glob("tpch/*.sql")))
        with self.cluster(nodes) as cluster:
            measured(cluster.command("sql", queries.LOAD, "--data", str(data)), cluster.log)
            command = cluster.command("sql", script)
            return Run(spent_on(cluster, lambda: self.check_same("TPC-H", measured(command, cluster.log)[1])))
