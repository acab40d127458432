"""The 22 queries derived from TPC-H over stored tables on five nodes, against DuckDB. See scripts/bench.sh."""

import argparse
import csv
import math
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from decimal import Decimal
from functools import partial
from pathlib import Path

import duckdb
from cluster import Cluster, Watched, measured
from parameters import substituted
from tpch import GENERATOR

PLANS = Path(__file__).parent.parent / "plans"
TABLES = ["region", "nation", "supplier", "customer", "part", "partsupp", "orders", "lineitem"]
LOAD = "".join(f"CREATE TABLE IF NOT EXISTS {name} AS SELECT * FROM '{name}.parquet';" for name in TABLES)
NODES = 5
Row = tuple[object, ...]


def dataset(work: Path, scale: str) -> Path:
    folder = work / f"data-tpch-{scale}"
    if not (folder / ".complete").exists():
        generator = Path(sys.executable).with_name("tpchgen-cli")
        if not generator.exists():
            subprocess.run([sys.executable, "-m", "pip", "install", "-q", GENERATOR], check=True)
        shutil.rmtree(folder, ignore_errors=True)
        subprocess.run([generator, f"-s{scale}", "-fparquet", "-o", folder], check=True)
        (folder / ".complete").touch()
    return folder


def is_equal(ours: str, theirs: object) -> bool:
    """DuckDB's quotients are floats, and ours are decimals with at least six digits. All else is exact."""
    if theirs is None or not ours:
        return not ours and theirs in (None, "")
    if isinstance(theirs, float):
        return math.isclose(float(ours), theirs, rel_tol=1e-12, abs_tol=1e-6)
    if isinstance(theirs, int | Decimal):
        return Decimal(ours) == theirs
    return ours == str(theirs)


def difference(text: str, expected: list[Row]) -> str | None:
    rows = [row or [""] for row in csv.reader(text.splitlines()[1:])]
    if len(rows) != len(expected):
        return f"{len(rows)} rows instead of {len(expected)}"
    # Rows that ORDER BY does not tell apart may come in any order, so a row may match a later one.
    left = expected[::-1]
    for row in rows:
        for at in reversed(range(len(left))):
            if len(row) == len(left[at]) and all(map(is_equal, row, left[at])):
                del left[at]
                break
        else:
            return f"{row} instead of {left[-1]}"
    return None


def with_kill(cluster: Cluster, command: list[str], node: str, after: float) -> tuple[float, str]:
    """Kills a node while a command runs, and starts it again afterwards."""
    client = Watched(command, cluster.log)
    time.sleep(after)
    cluster.local("kill", node)
    cost, text = client.wait()
    cluster.local("start", node)
    return cost.seconds, text


def compare(cluster: Cluster, data: Path, arguments: argparse.Namespace) -> bool:
    """Prints a line for each query. Returns whether all results are equal."""
    peer = duckdb.connect(config={"threads": 2})
    for table in TABLES:
        rows = peer.read_parquet(str(data / f"{table}.parquet"))
        if arguments.duckdb_tables:
            rows.create(table)
        else:
            rows.create_view(table)
    files = {int(path.stem.lstrip("q")): path for path in (PLANS / "tpch").glob("*.sql")}
    chosen = [int(number) for number in arguments.queries.split(",")] if arguments.queries else sorted(files)
    totals, equal = [0.0, 0.0], 0
    print(f"| query | Cortado, s | DuckDB, s | ratio | result |\n{'|---' * 5}|")
    for number in chosen:
        # The share of query 11 depends on the scale.
        query = files[number].read_text().replace("0.0001", f"{Decimal('0.0001') / Decimal(arguments.scale):.10f}")
        if arguments.seed:
            query = substituted(number, query, arguments.seed, peer)
        command = cluster.command("sql", f"\n{query}")
        ours, theirs, wrong, killed = [], [], None, ""
        for _ in range(arguments.runs):
            began = time.perf_counter()
            expected = peer.execute(query).fetchall()
            theirs.append(time.perf_counter() - began)
            cost, text = measured(command, cluster.log)
            ours.append(cost.seconds)
            wrong = wrong or difference(text, expected)
        one, other = statistics.median(ours), statistics.median(theirs)
        if arguments.kill:
            took, text = with_kill(cluster, command, f"node-{number % NODES + 1}", one / 3)
            wrong, killed = wrong or difference(text, expected), f"; {took:.2f} s with a node killed"
        totals, equal = [totals[0] + one, totals[1] + other], equal + (wrong is None)
        print(f"| {number} | {one:.3f} | {other:.3f} | {one / other:.1f} | {wrong or 'equal'}{killed} |", flush=True)
    print(f"| all | {totals[0]:.2f} | {totals[1]:.2f} | {totals[0] / totals[1]:.2f} | {equal} of {len(chosen)} equal |")
    return equal == len(chosen)


def by_turns(title: str, runs: int, one: Callable[[], float], other: Callable[[], float]) -> None:
    pairs = [(one(), other()) for _ in range(runs)]
    first, second = (statistics.median(times) for times in zip(*pairs, strict=True))
    print(f"{title}: {first:.3f} s / {second:.3f} s = {first / second:.2f}")


def seconds(cluster: Cluster, *arguments: str | Path) -> float:
    return measured(cluster.command(*map(str, arguments)), cluster.log)[0].seconds


def check_reports(expected: Path, found: Path) -> None:
    for report in expected.glob("*.csv"):
        if report.read_bytes() != (found / report.name).read_bytes():
            raise SystemExit(f"{report.name} differs")


def against_plans(cluster: Cluster, work: Path, runs: int) -> None:
    def job(plan: str, data: str) -> float:
        return seconds(cluster, "run", PLANS / plan, "--data", work / data, "--out", work / f"out-{plan}")

    for name, sales, users in [("smallest", "20", "20"), ("coffee", "620000", "1000000")]:
        if not (data := work / f"data-{name}").exists():
            seconds(cluster, "gen", "coffee", "--out", data, "--transactions-per-month", sales, "--users", users)
    small = partial(seconds, cluster, "sql", "SELECT n_regionkey, count(*) FROM nation GROUP BY 1")
    by_turns("small query / smallest job", 5 * runs, small, partial(job, "coffee.toml", "data-smallest"))
    sql, toml = (partial(job, plan, "data-coffee") for plan in ["coffee.sql", "coffee.toml"])
    by_turns("coffee.sql / coffee.toml", runs, sql, toml)
    check_reports(work / "out-coffee.toml", work / "out-coffee.sql")


def against_release(cluster: Cluster, programs: Path, data: Path, runs: int) -> None:
    """Times the queries and the coffee job by turns with other programs, and compares the job's reports."""
    work, queries = cluster.folder.parent, sorted((PLANS / "tpch").glob("*.sql"))

    def tpch(own: Cluster) -> float:
        return sum(seconds(own, "sql", "-f", query) for query in queries)

    def job(own: Cluster) -> float:
        return seconds(own, "run", "coffee", "--data", work / "data-coffee", "--out", work / f"out-{own.folder.name}")

    with Cluster(programs / "cortado", work / "other", NODES, ("--reviver", "none")) as other:
        seconds(other, "sql", LOAD, "--data", data)
        by_turns("TPC-H / other programs", runs, partial(tpch, cluster), partial(tpch, other))
        by_turns("coffee / other programs", 3 * runs, partial(job, cluster), partial(job, other))
    check_reports(work / "out-other", work / f"out-{cluster.folder.name}")


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/bench.sh --tpch")
    parser.add_argument("--bin", required=True, type=Path, help=argparse.SUPPRESS)
    parser.add_argument("--work", required=True, type=Path, help=argparse.SUPPRESS)
    parser.add_argument("--tpch", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--scale", default="1", help="the scale factor")
    parser.add_argument("--runs", type=int, default=3, help="alternating runs of which the median counts")
    parser.add_argument("--queries", help="only these, such as 1,9")
    parser.add_argument("--seed", type=int, help="draws other legal parameters for the queries")
    parser.add_argument("--memory-mib", type=int, help="memory_mib of each node")
    parser.add_argument("--duckdb-tables", action="store_true", help="load the data into DuckDB's own tables first")
    parser.add_argument("--kill", action="store_true", help="run each query once more, and kill a node meanwhile")
    parser.add_argument("--keep", action="store_true", help="leave the cluster running, and use it again next time")
    parser.add_argument("--against", type=Path, help="at scale 1, also by turns with the programs in this folder")
    arguments = parser.parse_args()
    work = arguments.work.resolve()
    data = dataset(work, arguments.scale)
    folder = work / f"cluster-tpch-{arguments.scale}"
    cluster = Cluster(arguments.bin.resolve() / "cortado", folder, NODES, ("--reviver", "none"))
    print(f"scale {arguments.scale}, {NODES} nodes; the clients' messages are in {cluster.log}")
    if not arguments.keep:
        cluster.remove()
    try:
        cluster.up()
        if arguments.memory_mib:
            cluster.restart_with_memory(arguments.memory_mib)
        print(f"load: {seconds(cluster, 'sql', LOAD, '--data', data):.1f} s")
        if not compare(cluster, data, arguments):
            raise SystemExit("some results differ")
        if arguments.scale == "1" and not (arguments.queries or arguments.seed or arguments.kill):
            against_plans(cluster, work, arguments.runs)
            if arguments.against:
                against_release(cluster, arguments.against.resolve(), data, arguments.runs)
    finally:
        if arguments.keep:
            print(f"stop the cluster with: cortado local down --wipe --dir {cluster.folder}")
        else:
            cluster.remove()


if __name__ == "__main__":
    main()
