#!/usr/bin/env bash
# Compares generated SQL queries over small tables with DuckDB. pip fetches the Python package.
#
#   scripts/queries.sh                      3,000 queries
#   scripts/queries.sh --seeds 0..100000    one query for each seed
set -euo pipefail
if [[ $# -gt 0 && ! $* =~ ^--seeds\ [0-9]+\.\.[0-9]+$ ]]; then
    sed -n '2,5s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    [[ $1 == --help || $1 == -h ]] && exit 0
    exit 2
fi
cd "$(dirname "${BASH_SOURCE[0]}")/.."

version=2.0.1
if ! venv=$(scripts/python.sh "duckdb==$version"); then
    echo "skipped: DuckDB can't be had here (Python with venv, and PyPI)"
    exit 0
fi
# With the whole workspace, whose tests are built: alone the crate would have other features.
QUERIES_SEEDS=${2:-0..3000} DUCKDB_PYTHON=$venv/bin/python \
    cargo test -q --workspace --test engine duckdb::queries:: -- --nocapture
