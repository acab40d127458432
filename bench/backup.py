"""What backups and snapshots cost, with a meter and the tables of TPC-H. results/backup.md has the method."""

import json
import os
import shutil
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import Any
from uuid import uuid4

from cluster import Cluster
from figure import Figure, in_turns
from launch import parser_of, unwind_on_sigterm
from meter.nodes import MEMORY_MIB, NODES, Meter, start_meter
from meter.usage import OCTOBER, Rows, Usage, check, event
from queries import dataset

LAST_DAY = OCTOBER + timedelta(days=30)
POSTERS = 8


def seconds(act: Callable[[], object]) -> float:
    began = time.perf_counter()
    act()
    return time.perf_counter() - began


def answers(meter: Meter) -> list[Rows]:
    queries = ["SELECT sum(tokens), count(*) FROM usage", "SELECT sum(l_extendedprice) FROM lineitem"]
    return [meter.totals("hourly"), *map(meter.fresh, queries)]


def posts_a_second(meter: Meter, during: Callable[[], object]) -> float:
    is_over = threading.Event()

    def post() -> int:
        posts = 0
        while not is_over.is_set():
            meter.post(event(uuid4(), LAST_DAY, "customer-1", 1))
            posts += 1
        return posts

    with ThreadPoolExecutor(POSTERS) as pool:
        posters = [pool.submit(post) for _ in range(POSTERS)]
        try:
            taken = seconds(during)
        finally:
            is_over.set()
        return sum(poster.result() for poster in posters) / taken


@dataclass
class Bench:
    cortado: Path
    work: Path
    runs: int
    scale: float

    @property
    def target(self) -> Path:
        return self.work / "out-backup"

    def clear(self) -> None:
        shutil.rmtree(self.target, ignore_errors=True)
        os.sync()

    def back_up(self, meter: Meter) -> Any:
        return json.loads(meter.run("backup", "create", str(self.target), "--json"))

    def copy_folder(self, meter: Meter) -> None:
        subprocess.run(["cp", "-r", "--reflink=never", meter.cluster.folder / "node-1/data", self.target], check=True)
        os.sync()

    def load(self, meter: Meter, usage: Usage) -> float:
        [file], tables = usage.files(self.work), dataset(self.work, f"{self.scale:g}")
        loads = [f"CREATE TABLE {table.stem} AS FROM '{table.name}'" for table in tables.glob("*.parquet")]
        taken = seconds(lambda: meter.run("sql", ";".join(loads), "--data", str(tables)))
        taken += meter.seconds_into_views(file)
        check("the totals", meter.totals("hourly"), usage.totals())
        meter.await_free_space()
        return taken

    def compare(self, what: str, measured: Callable[[], float], baseline: Callable[[], float]) -> Figure:
        def afresh(side: Callable[[], float]) -> float:
            self.clear()
            return side()

        theirs, ours = in_turns(self.runs, partial(afresh, baseline), partial(afresh, measured))
        return Figure(what, ours, theirs)

    def run(self) -> Iterator[Figure]:
        usage = Usage(max(1_000, round(10_000_000 * self.scale)))
        with start_meter(self.cortado, self.work / "cluster-meter") as meter:
            loaded, back_up = self.load(meter, usage), partial(self.back_up, meter)
            yield self.compare(
                "seconds of a backup ÷ a copy of a node's folder",
                lambda: seconds(back_up),
                lambda: seconds(lambda: self.copy_folder(meter)),
            )
            meter.publish(*Usage(usage.events // 100, LAST_DAY, usage.span / 100).files(self.work))
            meter.settle()
            again = back_up()
            yield Figure("MB written after 1 % of new events ÷ all", again["written_bytes"] / 1e6, again["bytes"] / 1e6)
            yield self.compare(
                "posts a second beside a backup ÷ alone",
                lambda: posts_a_second(meter, back_up),
                lambda: posts_a_second(meter, lambda: time.sleep(5)),
            )
            expected, size = answers(meter), back_up()["bytes"]
            taken = seconds(lambda: meter.run("sql", "CREATE SNAPSHOT s"))
            yield Figure("seconds of a snapshot ÷ the load", taken, loaded)
            [(*_, own_bytes)] = meter.fresh("SHOW SNAPSHOTS")
            yield Figure("MB that only the snapshot holds ÷ a backup", own_bytes / 1e6, size / 1e6)
        with Cluster(self.cortado, self.work / "cluster-meter", NODES, ("--reviver", "none")) as cluster:
            cluster.restart_with_memory(MEMORY_MIB)
            began = time.perf_counter()
            cluster.json("backup", "restore", str(self.target))
            (meter := Meter(cluster)).catch_up()
            yield Figure("seconds of a restore ÷ the load", time.perf_counter() - began, loaded)
            check("the restored answers", answers(meter), expected)
        self.clear()


def main() -> None:
    parser = parser_of("--backup")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the numbers of events and rows")
    parser.add_argument("--runs", type=int, default=3, help="alternating runs of which the median counts")
    arguments = parser.parse_args()
    if min(arguments.scale, arguments.runs) <= 0:
        parser.error("--scale and --runs must be above 0")
    unwind_on_sigterm()
    print("| what | measured | compared with | ratio |\n|---|---|---|---|")
    for figure in Bench(arguments.bin / "cortado", arguments.work, arguments.runs, arguments.scale).run():
        print(figure, flush=True)


if __name__ == "__main__":
    main()
