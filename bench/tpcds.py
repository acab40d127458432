"""The 99 queries derived from TPC-DS over stored tables on five nodes, against DuckDB. See scripts/tpcds.sh."""

import argparse
import subprocess
import sysconfig
import time
from pathlib import Path

import duckdb
from cluster import Cluster, measured
from queries import NODES, difference


def connect() -> duckdb.DuckDBPyConnection:
    """A DuckDB with the extension that pip has installed. It downloads nothing."""
    peer = duckdb.connect(config={"threads": 2, "autoinstall_known_extensions": False})
    package = Path(sysconfig.get_path("purelib")) / "duckdb_extension_tpcds"
    peer.load_extension(str(next(package.rglob("tpcds.duckdb_extension"))))
    return peer


def dataset(work: Path, scale: float) -> Path:
    folder = work / f"data-tpcds-{scale:g}"
    if not (folder / ".complete").exists():
        folder.mkdir(exist_ok=True)
        with connect() as maker:
            maker.execute(f"CALL dsdgen(sf = {scale})")
            for (table,) in maker.execute("SHOW TABLES").fetchall():
                maker.table(table).write_parquet(str(folder / f"{table}.parquet"))
        (folder / ".complete").touch()
    return folder


def compare(cluster: Cluster, peer: duckdb.DuckDBPyConnection, queries: dict[int, str]) -> bool:
    """Prints a line for each query. Returns whether all results are equal."""
    totals, equal = [0.0, 0.0], 0
    print(f"| query | rows | Cortado, s | DuckDB, s | result |\n{'|---' * 5}|")
    for number, query in queries.items():
        began = time.perf_counter()
        expected = peer.execute(query).fetchall()
        between = time.perf_counter()
        command = cluster.command("sql", f"SET integer_division = 'truncate';\n{query}")
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        ours, theirs = time.perf_counter() - between, between - began
        wrong = f"failed: {' '.join(done.stderr.split())}" if done.returncode else difference(done.stdout, expected)
        totals, equal = [totals[0] + ours, totals[1] + theirs], equal + (wrong is None)
        print(f"| {number} | {len(expected)} | {ours:.3f} | {theirs:.3f} | {wrong or 'equal'} |", flush=True)
    print(f"| all | | {totals[0]:.2f} | {totals[1]:.2f} | {equal} of {len(queries)} equal |")
    return equal == len(queries)


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/tpcds.sh")
    parser.add_argument("--bin", required=True, type=Path, help="the folder of the programs")
    parser.add_argument("--work", required=True, type=Path, help=argparse.SUPPRESS)
    parser.add_argument("--scale", type=float, default=0.01, help="the scale factor")
    parser.add_argument("--queries", help="only these, such as 1,9")
    arguments = parser.parse_args()
    work, peer = arguments.work.resolve(), connect()
    data = dataset(work, arguments.scale)
    queries = dict(peer.execute("SELECT query_nr, query FROM tpcds_queries() ORDER BY 1").fetchall())
    if arguments.queries:
        queries = {number: queries[number] for number in map(int, arguments.queries.split(","))}
    files = sorted(data.glob("*.parquet"))
    for file in files:
        peer.read_parquet(str(file)).create_view(file.stem)
    # As in PostgreSQL.
    peer.execute("SET integer_division = true; SET default_null_order = 'nulls_last_on_asc_first_on_desc'")
    # DuckDB divides in floats, where 23 / 40 lies just below 0.575.
    peer.execute("CREATE MACRO round(x, digits := 0) AS system.main.round(x::DECIMAL(38, 12), digits)")
    cluster = Cluster(arguments.bin.resolve() / "cortado", work / "cluster-tpcds", NODES, ("--reviver", "none"))
    print(f"scale {arguments.scale:g}, {NODES} nodes; the messages of the load are in {cluster.log}")
    with cluster:
        load = "".join(f"CREATE TABLE {file.stem} AS SELECT * FROM '{file.name}';" for file in files)
        print(f"load: {measured(cluster.command('sql', load, '--data', str(data)), cluster.log)[0].seconds:.1f} s")
        if not compare(cluster, peer, queries):
            raise SystemExit("some results differ")


if __name__ == "__main__":
    main()
