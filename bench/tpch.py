"""Query 1 of TPC-H over a Parquet file at scale 1: the table, and DuckDB's answer. See scale.py."""

import csv
import math
import subprocess
import sys
import time
from pathlib import Path

import duckdb

PLAN = Path(__file__).with_suffix(".toml")
GENERATOR = "tpchgen-cli==2.0.2"
QUERY = """
    SELECT l_returnflag, l_linestatus, sum(l_quantity), sum(l_extendedprice),
           sum(l_extendedprice * (1 - l_discount)), sum(l_extendedprice * (1 - l_discount) * (1 + l_tax)),
           avg(l_quantity), avg(l_extendedprice), avg(l_discount), count(*)
    FROM read_parquet($1) WHERE l_shipdate <= DATE '1998-09-02' GROUP BY ALL ORDER BY 1, 2
"""


def make(folder: Path) -> None:
    if not (folder / "lineitem.parquet").exists():
        subprocess.run([sys.executable, "-m", "pip", "install", "-q", GENERATOR], check=True)
        generator = Path(sys.executable).with_name("tpchgen-cli")
        subprocess.run([generator, "-s1", "-Tlineitem", "-fparquet", "-o", folder], check=True)


def answer(folder: Path) -> float:
    """Writes duckdb.csv with two threads, and returns the seconds."""
    began = time.perf_counter()
    with duckdb.connect(config={"threads": 2}) as db, (folder / "duckdb.csv").open("w", newline="") as out:
        csv.writer(out).writerows(db.execute(QUERY, [str(folder / "lineitem.parquet")]).fetchall())
    return time.perf_counter() - began


def compare(ours: Path, theirs: Path) -> None:
    """Means have fewer digits on our side; all else is equal."""
    rows = list(csv.reader(ours.read_text().splitlines()[1:]))
    for one, other in zip(rows, csv.reader(theirs.read_text().splitlines()), strict=True):
        means = zip(one[6:9], other[6:9], strict=True)
        is_close = all(math.isclose(float(mean), float(exact), abs_tol=1e-6) for mean, exact in means)
        if not is_close or one[:6] + one[9:] != other[:6] + other[9:]:
            raise SystemExit(f"query 1: {one} and {other} differ")
