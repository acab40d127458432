"""What a stream costs once its batches are parts: scans beside DuckDB, single posts, publishers and restarts."""

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import median

import duckdb

from .nodes import Meter
from .usage import Rows, Usage, check

GROUPING = "SELECT source, model, sum(tokens), count(*) FROM usage GROUP BY ALL ORDER BY 1, 2"
CUSTOMER = "SELECT sum(tokens), count(*) FROM usage WHERE subject = 'customer-7'"
TOTALS = "SELECT count(*), max(total) FROM (SELECT subject, sum(tokens) AS total FROM {} GROUP BY 1) AS totals"
# The requests that are under way at the same time.
POSTERS = 16


def query_millis(what: str, runs: int, *queries: Callable[[], Rows]) -> list[float]:
    """The median milliseconds of queries that must agree."""
    millis: list[list[float]] = [[] for _ in queries]
    for _ in range(runs):
        answers = []
        for own, query in zip(millis, queries, strict=True):
            began = time.perf_counter()
            answers.append(query())
            own.append(1000 * (time.perf_counter() - began))
        check(what, answers, answers[:1] * len(answers))
    return [median(own) for own in millis]


def parquet(usage: Usage, work: Path) -> Callable[[str], Rows]:
    """Writes the events that count as Parquet. Returns a function that queries them as `usage`."""
    path, connection = work / "data-usage" / "usage.parquet", duckdb.connect()
    lines = usage.relation(range(usage.events))
    events = f"SELECT * EXCLUDE (is_retry, customer, tier) FROM {lines} WHERE NOT is_retry"
    connection.execute(f"COPY ({events}) TO ?", [str(path)])
    connection.read_parquet(str(path)).create_view("usage")
    return lambda sql: [list(row) for row in connection.execute(sql).fetchall()]


def post_singly(meter: Meter, file: Path) -> None:
    with ThreadPoolExecutor(POSTERS) as pool:
        list(pool.map(meter.post, file.read_text().splitlines()))


def resident(meter: Meter) -> float:
    """The mean memory of the nodes, once they have nothing left to do."""
    meter.settle()
    nodes = meter.footprints()
    return sum(node.resident for node in nodes) / len(nodes)


def month_of(meter: Meter) -> Rows:
    """A look-up of a customer whose events both clusters have."""
    return meter.month("hourly", "customer-5-probe")


def after_restart(meter: Meter) -> Rows:
    meter.cluster.local("down")
    meter.cluster.up()
    return month_of(meter)


def failover_millis(meter: Meter) -> float:
    """The time from the death of the stream's coordinator until a look-up is answered."""
    expected, coordinator = month_of(meter), meter.status()["coordinator"]
    meter.cluster.local("kill", coordinator)
    began = time.perf_counter()
    check("the look-up after a failover", month_of(meter), expected)
    millis = 1000 * (time.perf_counter() - began)
    meter.cluster.local("start", coordinator)
    while meter.status()["coordinator"] != coordinator:
        time.sleep(0.2)
    return millis
