#!/usr/bin/env bash
# Compares expressions and aggregates with DuckDB over generated tables. pip fetches the Python package.
#
#   scripts/expressions.sh
#   EXPRESSIONS_SEED=7 scripts/expressions.sh    another table and other expressions
set -euo pipefail
if [[ ${1:-} == --help || ${1:-} == -h ]]; then
    sed -n '2,5s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    exit 0
fi
cd "$(dirname "${BASH_SOURCE[0]}")/.."

version=2.0.1
if ! venv=$(scripts/python.sh "duckdb==$version"); then
    echo "skipped: DuckDB can't be had here (Python with venv, and PyPI)"
    exit 0
fi
# With the whole workspace, whose tests are built: alone the crate would have other features.
DUCKDB_PYTHON=$venv/bin/python cargo test -q --workspace --test engine duckdb::expressions -- --nocapture
