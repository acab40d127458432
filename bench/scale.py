"""What more nodes gain and cost, and what containers cost. See scripts/bench.sh."""

import filecmp
import os
import re
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from statistics import mean

import tpch
from cluster import Cluster, measured
from figure import in_turns
from launch import unwind_on_sigterm
from scaling import gain
from scaling.processor import Stopwatch
from scaling.workloads import TITLES, Workloads

SCRIPTS = Path(__file__).resolve().parent.parent / "scripts"
COSTS = ["idle", "work", "containers", "parquet", "groups", "sort"]
IDLE_SECONDS = 30
# Three nodes of this budget spill.
MEMORY_MIB = 64
TABLE = "name = 'spill'\n[tables.x]\nfiles = 'x.csv'\ncolumns = { k = 'text', n = 'int' }\n"
QUERY = "[[queries]]\noutput = 'sorted.csv'\nfrom = 'x'\norder_by = ['k']\n"

# What was measured, its unit, and the medians of the baseline and of the case.
Row = tuple[str, str, float, float]


def node_counts() -> list[int]:
    counts = os.environ.get("BENCH_NODES", "3 6 12").split()
    if not counts or not all(count.isdecimal() and int(count) >= 3 for count in counts):
        raise SystemExit("BENCH_NODES must list numbers of 3 or more, such as '3 12'")
    return sorted(map(int, counts))


def work_size() -> float:
    size = os.environ.get("BENCH_SIZE", "1")
    if not re.fullmatch(r"\d*\.?\d+", size) or float(size) == 0:
        raise SystemExit("BENCH_SIZE must be a number above 0, such as 0.1")
    return float(size)


def peak_mib(pid: int) -> float:
    """The most memory that a process has had."""
    return int(Path(f"/proc/{pid}/status").read_text().partition("VmHWM:")[2].split()[0]) / 1024


class Scale:
    def __init__(self, cortado: Path, work: Path, coffee_data: Callable[[float], Path], runs: int) -> None:
        self.cortado, self.folder, self.runs = cortado, work.resolve(), runs
        self.coffee_data = cache(coffee_data)

    def run(self) -> None:
        known = [*TITLES, *COSTS]
        chosen = os.environ.get("BENCH_MEASURES", "").split() or known
        if unknown := set(chosen) - set(known):
            raise SystemExit(f"BENCH_MEASURES has {', '.join(sorted(unknown))}; choose from {', '.join(known)}")
        if self.runs <= 0:
            raise SystemExit("--runs must be above 0")
        unwind_on_sigterm()
        if gains := [measure for measure in chosen if measure in TITLES]:
            workloads = Workloads(self.cortado, self.folder, self.coffee_data, work_size())
            gain.report(workloads, gains, node_counts(), self.runs)
        if costs := [measure for measure in chosen if measure in COSTS]:
            print("| what | unit | baseline | case | ratio |\n|---|---|---|---|---|")
            for measure in costs:
                what, unit, baseline, case = getattr(self, measure)()
                print(f"| {what} | {unit} | {baseline:.2f} | {case:.2f} | {case / baseline:.2f} |", flush=True)

    def cluster(self, nodes: int) -> Cluster:
        return Cluster(self.cortado, self.folder / f"cluster-{nodes}", nodes, ("--timing", "shared"))

    def seconds(self, profile: Path) -> float:
        job = ["run", "coffee", "--data", str(self.coffee_data(1)), "--out", str(self.folder / "out-scale")]
        return float(measured([str(self.cortado), *job, "--cluster", str(profile)])[0].seconds)

    def idle(self) -> Row:
        with self.cluster(3) as few, self.cluster(24) as many:
            time.sleep(15)  # until the news of the start has spread
            watches = [Stopwatch(few.pids()), Stopwatch(many.pids())]
            time.sleep(IDLE_SECONDS)
            baseline, case = (100 * mean(watch.shares()) for watch in watches)
        return "an idle node among 3, and among 24", "% of a core", baseline, case

    def work(self) -> Row:
        def used(cluster: Cluster) -> float:
            before = cluster.cpu()
            self.seconds(cluster.folder)
            return float(cluster.cpu() - before)

        self.coffee_data(1)  # so that no turn waits for it
        with self.cluster(3) as few, self.cluster(24) as many:
            baseline, case = in_turns(self.runs, lambda: used(few), lambda: used(many))
        return "the nodes' work for the coffee job, 3 nodes and 24", "CPU seconds", baseline, case

    def containers(self) -> Row:
        with self.cluster(5) as local, self.compose() as profile:
            baseline, case = in_turns(self.runs, lambda: self.seconds(local.folder), lambda: self.seconds(profile))
        return "the coffee job on five local nodes, and in five containers", "seconds", baseline, case

    def parquet(self) -> Row:
        data = self.folder / "tpch"
        tpch.make(data)
        with self.cluster(5) as cluster:
            job = (data, data / "out", tpch.PLAN)
            baseline, case = in_turns(self.runs, lambda: tpch.answer(data), lambda: cluster.job(*job).seconds)
        tpch.compare(data / "out" / "q1.csv", data / "duckdb.csv")
        return "query 1 of TPC-H from Parquet at scale 1, DuckDB and five nodes", "seconds", baseline, case

    def groups(self) -> Row:
        query = QUERY + "group_by = ['k']\naggregates = { n = 'sum(n)' }\n"
        return self.spill("4 million sorted groups", query, keys=4_000_000, width=12, copies=2)

    def sort(self) -> Row:
        keys = 10 * 3 * (MEMORY_MIB << 20) // 100
        return self.spill("a sort of ten times all budgets", QUERY, keys=keys, width=95, copies=1)

    def spill(self, what: str, query: str, keys: int, width: int, copies: int) -> Row:
        """Runs a query over rows in a scattered order, and checks its result. Each key has so many copies."""
        data = self.folder / "spill"
        shutil.rmtree(data, ignore_errors=True)
        data.mkdir()
        scatter = 1_000_003  # a prime that does not divide the number of keys
        with (data / "x.csv").open("w") as rows, (data / "expected").open("w") as expected:
            rows.write("k,n\n")
            scattered = (row * scatter % keys for row in range(copies * keys))
            rows.writelines(f"{key:0{width}},{key % 1000}\n" for key in scattered)
            expected.write("k,n\n")
            expected.writelines(f"{key:0{width}},{key % 1000 * copies}\n" for key in range(keys))
        (data / "plan.toml").write_text(TABLE + query)
        with self.cluster(3) as cluster:
            cluster.local("down")
            for file in cluster.folder.glob("node-*/node.toml"):
                settings = re.sub(r"(?m)^memory_mib = .*\n", "", file.read_text())
                file.write_text(f"memory_mib = {MEMORY_MIB}\n{settings}")
            cluster.local("up")
            seconds = cluster.job(data, data / "out", data / "plan.toml").seconds
            peak = max(map(peak_mib, cluster.pids()))
        if not filecmp.cmp(data / "expected", data / "out" / "sorted.csv", shallow=False):
            raise SystemExit(f"{what}: the result is wrong")
        shutil.rmtree(data)
        return f"{what}, in {seconds:.0f} s: a node's budget, and the highest peak", "MiB", MEMORY_MIB, peak

    @contextmanager
    def compose(self) -> Iterator[Path]:
        """Five containers; yields their profile."""
        name, profile = f"cortado-bench-{os.getpid()}", self.folder / "compose"
        variables = os.environ | {
            "PROGRAM": str(self.cortado.with_name("cortado-node")),
            "IMAGE": name,
            "CLUSTER_NAME": name,
            "COMPOSE_PROJECT_NAME": name,
            "COMPOSE_DIR": str(profile),
            "COMPOSE_FILE": str(self.folder / "docker-compose.yml"),
            "REVIVER": "none",
        }

        def call(*command: str) -> None:
            done = subprocess.run(command, env=variables, check=False, capture_output=True, text=True)
            if done.returncode != 0:
                raise SystemExit(f"{' '.join(command)}: {done.stderr}")

        compose = ["docker-compose"] if shutil.which("docker-compose") else ["docker", "compose"]
        shutil.rmtree(profile, ignore_errors=True)
        profile.mkdir()
        call(str(SCRIPTS / "image.sh"), name)
        call(str(SCRIPTS / "compose.sh"), "5")
        try:
            call(*compose, "up", "--detach")
            self.seconds(profile)  # waits until the nodes have met
            yield profile
        finally:
            call(*compose, "down", "--volumes", "--timeout", "1")
            call("docker", "image", "rm", name)
