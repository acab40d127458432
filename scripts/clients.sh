#!/usr/bin/env bash
# Runs the clients of OpenMeter, LiteLLM, Lago and Stripe against a local cluster. Then it runs PostgreSQL's clients
# against one, and against a PostgreSQL on loopback. Arguments go to pytest.
#
#   scripts/clients.sh -k copy
#   scripts/clients.sh --sdks -k stripe           without PostgreSQL's clients
#   CLIENTS_BIN=DIR scripts/clients.sh            with programs that were built before
#   JDBC_JAR=FILE scripts/clients.sh              with another driver than Debian's
#
# As root, it installs PostgreSQL, Java, Ruby and their drivers with apt-get if they are missing.
set -euo pipefail
if [[ ${1:-} == --help || ${1:-} == -h ]]; then
    sed -n '2,10s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    exit 0
fi
bin=${CLIENTS_BIN:+$(realpath "$CLIENTS_BIN")}
cd "$(dirname "${BASH_SOURCE[0]}")/.."

. scripts/toolchain.sh
if [[ -z $bin ]]; then
    cargo build -q --workspace --bins --tests
    bin=$(realpath "${CARGO_TARGET_DIR:-target}/debug")
fi

# pytest ends with 5 if its arguments choose no test, which is a failure only if that holds for both suites.
codes=()
# run_tests VENV ARGUMENT...
run_tests() {
    local code=0
    PATH=$bin:$PATH "$1/bin/python" -B -m pytest -q -p no:cacheprovider "${@:2}" || code=$?
    codes+=("$code")
}
finish() {
    local code
    for code in "${codes[@]}"; do
        [[ $code -eq 0 || $code -eq 5 ]] || exit "$code"
    done
    [[ ${#codes[@]} -eq 0 || ${codes[*]} == *0* ]] || exit 5
    exit 0
}

only_sdks=''
if [[ ${1:-} == --sdks ]]; then
    only_sdks=yes
    shift
fi
python3 -c 'import ensurepip' 2>/dev/null || install_packages python3-venv || true
# They have an environment of their own, so that LiteLLM and dbt need not agree on versions.
sdks=(openmeter==1.0.0b236 lago-python-client==1.55.0 stripe==17.2.0 litellm==1.116.0 'pytest==9.*')
if venv=$(scripts/python.sh "${sdks[@]}"); then
    run_tests "$venv" --confcutdir=tests/clients/sdks tests/clients/sdks "$@"
else
    echo "skipped: the clients of OpenMeter, LiteLLM, Lago and Stripe can't be had here (Python with venv, and PyPI)"
fi
[[ -z $only_sdks ]] || finish

export JDBC_JAR=${JDBC_JAR:-/usr/share/java/postgresql.jar}
missing=()
command -v initdb >/dev/null || compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || missing+=(postgresql)
command -v javac >/dev/null || missing+=(default-jdk-headless)
[[ -f $JDBC_JAR ]] || missing+=(libpostgresql-jdbc-java)
has_rails() { ruby -e 'require "active_record"; require "pg"' 2>/dev/null; }
has_rails || missing+=(ruby-activerecord ruby-pg)
[[ ${#missing[@]} -eq 0 ]] || install_packages "${missing[@]}" || true
if ! command -v javac >/dev/null || [[ ! -f $JDBC_JAR ]]; then
    echo "skipped: JDBC and the guide to the drivers, which need a JDK and $JDBC_JAR"
    set -- --ignore=tests/clients/test_{jdbc,guide}.py "$@"
fi
if ! has_rails; then
    echo 'skipped: ActiveRecord, which needs Ruby with the gems activerecord and pg'
    set -- --deselect=tests/clients/test_tools.py::test_activerecord_migrates_up_and_down "$@"
fi

# Debian keeps the server's programs out of the PATH.
PATH=$PATH$(printf ':%s' /usr/lib/postgresql/*/bin)
packages=(duckdb==2.0.1 'psycopg[binary]==3.3.11' 'psycopg2-binary==2.9.*' 'asyncpg==0.32.*' 'pytest==9.*'
    'sqlalchemy==2.1.*' 'pandas==3.1.*' 'polars==2.2.*' 'pyarrow==27.*' 'adbc-driver-postgresql==1.13.*' 'connectorx==0.4.*'
    'dbt-core==1.11.*' 'dbt-postgres==1.11.*' 'django==5.2.*' 'alembic==1.20.*' 'ibis-framework[postgres]==12.*'
    'sqlglot==28.*' 'dlt[postgres]==1.34.*' 'pgcli==4.7.*')
if ! command -v initdb >/dev/null || ! venv=$(scripts/python.sh "${packages[@]}"); then
    echo "skipped: PostgreSQL and its drivers can't be had here (initdb, Python with venv, and PyPI)"
    finish
fi
PYTHONPATH=tests/values run_tests "$venv" tests/clients --ignore=tests/clients/sdks "$@"
finish
