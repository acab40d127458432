#!/usr/bin/env bash
# Asks a node everything that its OpenAPI description allows, and much that it does not, with values that
# schemathesis makes up (a Python package, which pip fetches). Fails if an answer is not as described.
#
#   scripts/openapi.sh
#   SECONDS_LONG=600 scripts/openapi.sh    random values for so long, instead of a fixed set
#   OPENAPI_BIN=DIR scripts/openapi.sh     programs built before
set -euo pipefail
if [[ ${1:-} == --help || ${1:-} == -h ]]; then
    sed -n '2,7s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    exit 0
fi
cd "$(dirname "${BASH_SOURCE[0]}")/.."

version=4.32.5
[[ -n ${OPENAPI_BIN:-} ]] || cargo build -q -p cortado -p cortado-node
bin=$(realpath "${OPENAPI_BIN:-${CARGO_TARGET_DIR:-target}/debug}")
folder=$(mktemp -d)
export CORTADO_CLUSTER=$folder/cluster
finish() {
    local code=$?
    trap - EXIT INT TERM
    [[ ! -d $CORTADO_CLUSTER ]] || "$bin/cortado" local down --dir "$CORTADO_CLUSTER" --wipe >/dev/null || true
    rm -rf "$folder"
    exit "$code"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

if ! venv=$(scripts/python.sh "schemathesis==$version"); then
    echo "skipped: schemathesis can't be had here (Python with venv, and PyPI)"
    exit 0
fi

# A job and a stream, so that there is something to ask for.
"$bin/cortado" local up --dir "$CORTADO_CLUSTER" --nodes 3 --reviver none >/dev/null 2>&1
job=$("$bin/cortado" run coffee --data data/sample --out "$folder/out" --json 2>/dev/null | sed -n '1s/.*"job": *"\([^"]*\)".*/\1/p')
"$bin/cortado" events start >/dev/null
"$bin/cortado" events publish --rate 500 --for 8s --invalid 0.02 >/dev/null 2>&1
node=$("$bin/cortado" nodes --json | sed -n 's/.*"http_addr": "\(.*\)".*/\1/p' | head -n 1)

token=$("$bin/cortado" init token scanner --role admin 2>/dev/null)

publisher=$("$bin/cortado" init token meter --role publisher --stream events 2>/dev/null)

reader=$("$bin/cortado" init token viewer --role reader 2>/dev/null)

# What is not there is asked for by half of the operations, what is there by the others.
cat >"$folder/schemathesis.toml" <<TOML
[[operations]]
include-method = "GET"
exclude-path-regex = "^/api/v1/(datasets|sql)"
headers = { Authorization = "Bearer $reader" }

[[operations]]
include-path = "/api/v1/streams/{name}/status"
parameters = { "path.name" = "events" }

[[operations]]
include-path = "/api/v1/streams/{name}/metrics"
parameters = { "path.name" = "events" }

[[operations]]
include-path = "/api/v1/streams/{name}/{output}"
parameters = { "path.name" = "events", "path.output" = "analytics.window" }
# Not every text is a cursor.
checks.positive_data_acceptance.enabled = false

[[operations]]
include-path = "/api/v1/streams/{name}/events"
headers = { Authorization = "Bearer $token" }
parameters = { "path.name" = "events" }
# Not every text has events, and lines that are none become dead letters.
checks.positive_data_acceptance.enabled = false
checks.negative_data_rejection.enabled = false

[[operations]]
include-tag = "other products"
headers = { Authorization = "Bearer $publisher" }
# Not every object is an event of the stream.
checks.positive_data_acceptance.enabled = false

[[operations]]
include-path = "/api/v1/jobs/{id}/cancel"
headers = { Authorization = "Bearer $token" }
parameters = { "path.id" = "$job" }

[[operations]]
include-path = "/api/v1/jobs/{id}"
parameters = { "path.id" = "$job" }

[[operations]]
include-path-regex = "^/api/v1/datasets"
headers = { Authorization = "Bearer $token" }
# Not every text is a name, and nothing is a file, too.
checks.positive_data_acceptance.enabled = false
checks.negative_data_rejection.enabled = false

[[operations]]
include-path = "/api/v1/jobs"
include-method = "POST"
headers = { Authorization = "Bearer $token" }
# Not every text is a plan.
checks.positive_data_acceptance.enabled = false

[[operations]]
include-path = "/api/v1/sql"
headers = { Authorization = "Bearer $token" }
# Not every text is a statement.
checks.positive_data_acceptance.enabled = false

[[operations]]
include-path = "/api/v1/jobs/{id}/rejects"
parameters = { "path.id" = "$job" }
TOML
# Lines of JSON, plans and parts of files are sent as they are.
cat >"$folder/hooks.py" <<'PYTHON'
import schemathesis

@schemathesis.serializer("application/x-ndjson", "application/toml", "application/offset+octet-stream")
def plain(_, value):
    return value if isinstance(value, bytes) else str(value).encode("utf-8", "surrogatepass")
PYTHON
export SCHEMATHESIS_HOOKS=$folder/hooks.py
cd "$folder"
amount=(--generation-deterministic --max-examples 10 --phases examples,coverage,fuzzing)
[[ -z ${SECONDS_LONG:-} ]] || amount=(--max-time "$SECONDS_LONG")
"$venv/bin/schemathesis" --config-file "$folder/schemathesis.toml" run "http://$node/api/v1/openapi.json" \
    "${amount[@]}" --warnings off --no-color
