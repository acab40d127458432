#!/usr/bin/env bash
# Runs PostgreSQL's clients against a local cluster, and against a PostgreSQL on loopback. Arguments go to pytest.
#
#   scripts/clients.sh -k copy
#   CLIENTS_BIN=DIR scripts/clients.sh            with programs that were built before
set -euo pipefail
if [[ ${1:-} == --help || ${1:-} == -h ]]; then
    sed -n '2,5s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    exit 0
fi
bin=${CLIENTS_BIN:+$(realpath "$CLIENTS_BIN")}
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# Debian keeps the server's programs out of the PATH.
PATH=$PATH$(printf ':%s' /usr/lib/postgresql/*/bin)
packages=(duckdb==2.0.1 'psycopg[binary]==3.3.11' 'psycopg2-binary==2.9.*' 'asyncpg==0.32.*' 'pytest==9.*')
if ! command -v initdb >/dev/null || ! venv=$(scripts/python.sh "${packages[@]}"); then
    echo "skipped: PostgreSQL and its drivers can't be had here (initdb, Python with venv, and PyPI)"
    exit 0
fi
if [[ -z $bin ]]; then
    cargo build -q --workspace --bins --tests
    bin=$(realpath "${CARGO_TARGET_DIR:-target}/debug")
fi
PATH=$bin:$PATH PYTHONPATH=tests/values exec "$venv/bin/python" -B -m pytest -q -p no:cacheprovider tests/clients "$@"
