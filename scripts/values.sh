#!/usr/bin/env bash
# Compares generated expressions and inserts with PostgreSQL and DuckDB, and reads exports back in both. It starts PostgreSQL on loopback.
#
#   scripts/values.sh
#   scripts/values.sh --seed 7 --cases 100000
#   VALUES_BIN=DIR scripts/values.sh              with a `cortado` that was built before
set -euo pipefail
if [[ ${1:-} == --help || ${1:-} == -h ]]; then
    sed -n '2,6s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    exit 0
fi
bin=${VALUES_BIN:+$(realpath "$VALUES_BIN")}
cd "$(dirname "${BASH_SOURCE[0]}")/.."

if ! venv=$(scripts/python.sh duckdb==2.0.1 'psycopg[binary]==3.3.11'); then
    echo "skipped: DuckDB and psycopg can't be had here (Python with venv, and PyPI)"
    exit 0
fi
# Debian keeps the server's programs out of the PATH.
if ! initdb=$(PATH=$PATH$(printf ':%s' /usr/lib/postgresql/*/bin) command -v initdb); then
    echo "skipped: PostgreSQL's initdb is missing"
    exit 0
fi
if [[ -z $bin ]]; then
    cargo build -q --workspace --bins --tests
    bin=${CARGO_TARGET_DIR:-target}/debug
fi
exec "$venv/bin/python" -B tests/values/compare.py --cortado "$bin/cortado" --postgres "$(dirname "$initdb")" "$@"
