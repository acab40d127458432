#!/usr/bin/env bash
# Compares the 99 queries derived from TPC-DS with DuckDB, over stored tables on five nodes.
# pip fetches DuckDB and its extension that makes the tables and the queries.
#
#   scripts/tpcds.sh [--scale 0.01] [--bin target/debug] [--queries 1,9]
set -euo pipefail
if [[ ${1-} == --help || ${1-} == -h ]]; then
    sed -n '2,5s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    exit 0
fi
cd "$(dirname "${BASH_SOURCE[0]}")/.."

target=${CARGO_TARGET_DIR:-target}
if ! venv=$(scripts/python.sh duckdb==2.0.0 duckdb-extension-tpcds==2.0.0); then
    echo "skipped: DuckDB can't be had here (Python with venv, and PyPI)"
    exit 0
fi
mkdir -p "$target/bench"
"$venv/bin/python" bench/tpcds.py --bin "$target/debug" --work "$target/bench" "$@"
