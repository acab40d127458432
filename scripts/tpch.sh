#!/usr/bin/env bash
# Compares the 22 queries of plans/tpch with DuckDB, over small stored tables on five nodes of the debug build.
# pip fetches DuckDB and the generator of the tables. scripts/bench.sh --tpch measures them.
# TPCH_BIN=DIR names other programs.
set -euo pipefail
if [[ $# -gt 0 ]]; then
    sed -n '2,4s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    exit 0
fi
cd "$(dirname "${BASH_SOURCE[0]}")/.."

target=${CARGO_TARGET_DIR:-target}
if ! venv=$(scripts/python.sh duckdb==2.0.1); then
    echo "skipped: DuckDB can't be had here (Python with venv, and PyPI)"
    exit 0
fi
mkdir -p "$target/bench"
"$venv/bin/python" bench/queries.py --bin "${TPCH_BIN:-$target/debug}" --work "$target/bench" --scale 0.05 --runs 1 --seed 1
