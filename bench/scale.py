"""What more nodes, hosts and containers cost. See scripts/bench.sh."""

import filecmp
import os
import re
import shlex
import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

import plot
import queries
import tpch
from cluster import Cluster, measured
from figure import in_turns

SCRIPTS = Path(__file__).resolve().parent.parent / "scripts"
MEASURES = "idle work quota quota_sql quota_streams containers parquet groups sort"
IDLE_SECONDS = 30
STREAMS, EVENTS = 12, 30_000
HOSTS = (3, 6, 12)
# Three nodes of this budget spill.
MEMORY_MIB = 64
TABLE = "name = 'spill'\n[tables.x]\nfiles = 'x.csv'\ncolumns = { k = 'text', n = 'int' }\n"
QUERY = "[[queries]]\noutput = 'sorted.csv'\nfrom = 'x'\norder_by = ['k']\n"

# What was measured, its unit, and the medians of the baseline and of the case.
Row = tuple[str, str, float, float]


def cpu_seconds(cluster: Cluster) -> float:
    """The CPU time of the nodes' threads. Clock ticks are too coarse for an idle node."""
    threads = (file for pid in cluster.pids() for file in Path(f"/proc/{pid}/task").glob("*/schedstat"))
    return sum(int(file.read_text().split()[0]) for file in threads) / 1e9


def peak_mib(pid: int) -> float:
    """The most memory that a process has had."""
    return int(Path(f"/proc/{pid}/status").read_text().partition("VmHWM:")[2].split()[0]) / 1024


class Scale:
    def __init__(self, cortado: Path, work: Path, data: Path, runs: int) -> None:
        self.cortado, self.folder, self.runs = cortado, work.resolve(), runs
        self.job = [str(cortado), "run", "coffee", "--data", str(data), "--out", str(self.folder / "out-scale")]
        # By the kind of work, its speed on each number of hosts.
        self.speeds: dict[str, list[float]] = {}

    def run(self) -> None:
        print("| what | unit | baseline | case | ratio |")
        print("|---|---|---|---|---|")
        for measure in os.environ.get("BENCH_MEASURES", MEASURES).split():
            what, unit, baseline, case = getattr(self, measure)()
            print(f"| {what} | {unit} | {baseline:.2f} | {case:.2f} | {case / baseline:.2f} |", flush=True)
        if self.speeds:
            plot.speedups(HOSTS, self.speeds, self.folder / "scale.svg")
            print(f"\nThe plot of speed against hosts is {self.folder / 'scale.svg'}.")

    def cluster(self, nodes: int) -> Cluster:
        return Cluster(self.cortado, self.folder / f"cluster-{nodes}", nodes, ("--timing", "shared"))

    def seconds(self, profile: Path) -> float:
        return float(measured([*self.job, "--cluster", str(profile)])[0].seconds)

    def idle(self) -> Row:
        with self.cluster(3) as few, self.cluster(24) as many:
            time.sleep(15)  # until the news of the start has spread
            before = [cpu_seconds(few), cpu_seconds(many)]
            time.sleep(IDLE_SECONDS)
            used = [(cpu_seconds(few) - before[0]) / 3, (cpu_seconds(many) - before[1]) / 24]
        baseline, case = (100 * seconds / IDLE_SECONDS for seconds in used)
        return "an idle node among 3, and among 24", "% of a core", baseline, case

    def work(self) -> Row:
        def used(cluster: Cluster) -> float:
            before = cluster.cpu()
            self.seconds(cluster.folder)
            return float(cluster.cpu() - before)

        with self.cluster(3) as few, self.cluster(24) as many:
            baseline, case = in_turns(self.runs, lambda: used(few), lambda: used(many))
        return "the nodes' work for the coffee job, 3 nodes and 24", "CPU seconds", baseline, case

    def with_quota(self, unit: str, timed: str, setup: str = ":") -> Row:
        """How often a minute few hosts and many run a command of the shell, after an untimed one."""

        def speed(hosts: int) -> float:
            script = f"set -e; TIMEFORMAT=%R; ({setup}) &>/dev/null; {{ time {{ ({timed}) &>/dev/null; }}; }} 2>&1"
            variables = os.environ | {"BIN": str(self.cortado.parent), "CPU_PERCENT": "5", "LC_ALL": "C"}
            command = [str(SCRIPTS / "hosts.sh"), str(hosts), "bash", "-c", script]
            return 60 / float(subprocess.run(command, env=variables, check=True, stdout=subprocess.PIPE).stdout)

        few, some, many = self.speeds[unit] = in_turns(min(self.runs, 3), *(partial(speed, hosts) for hosts in HOSTS))
        return f"hosts with 5 % of a core each, 3 and 12 (6 reach {some:.2f})", f"{unit} a minute", few, many

    def shell(self, *arguments: object) -> str:
        return shlex.join(map(str, [self.cortado, *arguments]))

    def quota(self) -> Row:
        return self.with_quota("coffee jobs", shlex.join(self.job))

    def quota_sql(self) -> Row:
        setup = self.shell("sql", queries.LOAD, "--data", queries.dataset(self.folder, "1"))
        script = "".join(f"\n{file.read_text()}" for file in sorted(queries.PLANS.glob("tpch/*.sql")))
        return self.with_quota("runs of TPC-H", self.shell("sql", script), setup)

    def quota_streams(self) -> Row:
        file = self.folder / "events-scale.ndjson"
        line = '{"id": "e%d", "time": "2025-10-07T09:15:00Z", "customer": "c%d", "tokens": 1}\n'
        file.write_text("".join(line % (n, n % 1000) for n in range(EVENTS)))
        setup, timed = "", ""
        for n in range(STREAMS):
            setup += f"""
                CREATE STREAM s{n} (id text, time timestamp, customer text, tokens bigint, PRIMARY KEY (id))
                  WITH (time = 'time');
                CREATE MATERIALIZED VIEW v{n} AS SELECT customer, sum(tokens) AS tokens FROM s{n} GROUP BY ALL;"""
            publish = self.shell("events", "publish", "--stream", f"s{n}", "--from", file)
            total = self.shell("sql", f"SELECT sum(tokens) FROM v{n}", "--timeout", 300)
            timed += f"({publish}; {total} | grep -x {EVENTS}) & all+=($!); "
        timed += 'for one in "${all[@]}"; do wait "$one"; done'
        return self.with_quota(f"loads of {STREAMS} streams", timed, self.shell("sql", setup))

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
