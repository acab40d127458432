#!/usr/bin/env bash
# Compares generated SQL queries over small tables with DuckDB and PostgreSQL. It starts PostgreSQL on loopback.
#
#   scripts/queries.sh                      3,000 queries for each
#   scripts/queries.sh --seeds 0..100000    one query for each seed
set -euo pipefail
if [[ $# -gt 0 && ! $* =~ ^--seeds\ [0-9]+\.\.[0-9]+$ ]]; then
    sed -n '2,5s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    [[ $1 == --help || $1 == -h ]] && exit 0
    exit 2
fi
cd "$(dirname "${BASH_SOURCE[0]}")/.."

if ! venv=$(scripts/python.sh duckdb==2.0.1 'psycopg[binary]==3.3.11'); then
    echo "skipped: DuckDB and psycopg can't be had here (Python with venv, and PyPI)"
    exit 0
fi
# Debian keeps the server's programs out of the PATH.
if initdb=$(PATH=$PATH$(printf ':%s' /usr/lib/postgresql/*/bin) command -v initdb); then
    export POSTGRES_PROGRAMS=${initdb%/*}
fi
# With the whole workspace, whose tests are built: alone the crate would have other features.
QUERIES_SEEDS=${2:-0..3000} DUCKDB_PYTHON=$venv/bin/python \
    cargo test -q --workspace --test engine duckdb::queries:: -- --nocapture
