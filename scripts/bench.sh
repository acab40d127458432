#!/usr/bin/env bash
# Measures Cortado on this machine: the time from the start of the client until its results are
# written, on local nodes, with the standard dataset (about 300 MB). Compares it with DuckDB and
# Polars, which answer the same queries on the same files with two threads. Takes a few minutes.
#
#   scripts/bench.sh                  the table, for clusters of 1, 3, 5 and 8 nodes
#   scripts/bench.sh --nodes 5 --runs 9
#   scripts/bench.sh --curve | --small | --two-clients | --start | --catch-up | --storage | --formats | --h2o |
#                    --events | --http | --scale | --profile
#   scripts/bench.sh --tpch [--scale 10] [--memory-mib 512] [--kill] [--seed 7] [--queries 1,9] [--against DIR]    SQL against DuckDB
#   scripts/bench.sh --meters [--scale 0.1] [--runs 3] [--minutes 60]    views of streams; see results/meters.md
#   scripts/bench.sh --tables [--scale 0.1] [--writers 12] [--key]    inserts and updates; see results/tables.md
#   scripts/bench.sh --serve [--scale 0.1]    look-ups, posts, transactions; needs wrk, PostgreSQL and Redis; see results/serve.md
#   scripts/bench.sh --port [--scale 0.1]    the PostgreSQL port; needs the same; see results/port.md
#   scripts/bench.sh --backup [--scale 0.1] [--runs 3]    backups and snapshots; see results/backup.md
#   BENCH_DIR=/elsewhere scripts/bench.sh          BENCH_BIN=DIR: programs built before
#   BENCH_MEASURES='jobs start' scripts/bench.sh --storage    only these methods of bench/storage.py
#   BENCH_MEASURES='meter grown posts few_clients lookups coffee tpch' BENCH_NODES='3 12' BENCH_SIZE=0.1 scripts/bench.sh --scale --runs 2
#                    the gain from more nodes, for a tenth of the work and two placements; stderr has each node's time
#   BENCH_MEASURES=against BENCH_AGAINST=DIR scripts/bench.sh --events    by turns with the programs in DIR
#
# Datasets, clusters and results are kept in target/bench. Needs Python 3 with venv; installs DuckDB,
# Polars, chDB and Matplotlib from PyPI into a virtual environment there. --profile needs perf, and installs
# inferno from crates.io. Stops every process it starts.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

if [[ " $* " == *" --help "* || " $* " == *" -h "* ]]; then
    sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}"
    exit 0
fi

target=${CARGO_TARGET_DIR:-target}
work=${BENCH_DIR:-$target/bench}
python=$work/venv/bin/python

if ! command -v cargo >/dev/null && [[ -f $HOME/.cargo/env ]]; then
    . "$HOME/.cargo/env"
fi
if [[ -z ${BENCH_BIN:-} && " $* " == *" --profile "* ]]; then
    # Call stacks need frame pointers, which the released programs lack.
    BENCH_BIN=$work/programs/release
    RUSTFLAGS='-C force-frame-pointers=yes' CARGO_PROFILE_RELEASE_STRIP=none \
        CARGO_PROFILE_RELEASE_DEBUG=line-tables-only \
        cargo build --release -q -p cortado -p cortado-node --target-dir "$work/programs"
elif [[ -z ${BENCH_BIN:-} ]]; then
    cargo build --release -q -p cortado -p cortado-node
    if [[ " $* " == *" --storage "* ]]; then
        cargo build --release -q -p tests --bin fill_log
    fi
fi
if [[ " $* " == *" --profile "* && ! -x $work/tools/bin/inferno-flamegraph ]]; then
    cargo install -q inferno@0.12.8 --locked --no-default-features --features cli --root "$work/tools"
fi
if [[ ! -x $python ]]; then
    mkdir -p "$work"
    python3 -m venv "$work/venv"
fi
script=bench/bench.py
if [[ " $* " == *" --meters "* ]]; then
    script=bench/meters.py
    "$python" -c 'import chdb, duckdb' 2>/dev/null || "$python" -m pip install -q chdb==4.6.0 duckdb==2.0.1
elif [[ " $* " == *" --port "* ]]; then
    script=bench/port.py
    "$python" -c 'import duckdb, psycopg' 2>/dev/null || "$python" -m pip install -q duckdb==2.0.1 'psycopg[binary]==3.3.11'
elif [[ " $* " != *" --events "* ]] && ! "$python" -c 'import duckdb, polars' 2>/dev/null; then
    "$python" -m pip install -q duckdb==2.0.1 polars==2.2.0
fi
if [[ " $* " == *" --tpch "* ]]; then
    script=bench/queries.py
elif [[ " $* " == *" --tables "* ]]; then
    script=bench/tables.py
elif [[ " $* " == *" --serve "* ]]; then
    script=bench/serve.py
elif [[ " $* " == *" --backup "* ]]; then
    script=bench/backup.py
elif [[ " $* " == *" --scale "* && $script == bench/bench.py ]]; then
    "$python" -c 'import matplotlib' 2>/dev/null || "$python" -m pip install -q matplotlib==3.11.2
fi
exec "$python" "$script" --bin "${BENCH_BIN:-$target/release}" --work "$work" "$@"
