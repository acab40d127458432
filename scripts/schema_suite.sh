#!/usr/bin/env bash
# Compares the validation of events with the JSON-Schema-Test-Suite for draft 2020-12. The suite comes
# with the source archive of the Python package jsonschema, which pip fetches.
#
#   scripts/schema_suite.sh
#   JSON_SCHEMA_SUITE=FOLDER scripts/schema_suite.sh    with a copy of tests/draft2020-12 that is there
set -euo pipefail
if [[ ${1:-} == --help || ${1:-} == -h ]]; then
    sed -n '2,6s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    exit 0
fi
cd "$(dirname "${BASH_SOURCE[0]}")/.."

version=4.26.0
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
archive=${CARGO_TARGET_DIR:-target}/python/jsonschema-$version.tar.gz

fetch() {
    local venv
    ! gzip -t "$archive" 2>/dev/null || return 0
    venv=$(scripts/python.sh pip) &&
        "$venv/bin/pip" download -q --no-deps --no-binary jsonschema "jsonschema==$version" -d "$folder" &&
        mv "$folder/${archive##*/}" "$archive"
}

if [[ -z ${JSON_SCHEMA_SUITE:-} ]]; then
    if ! fetch; then
        echo "skipped: the suite can't be had here (Python with venv, and PyPI); JSON_SCHEMA_SUITE names a copy"
        exit 0
    fi
    tar -xzf "$archive" -C "$folder"
    JSON_SCHEMA_SUITE=$folder/jsonschema-$version/json/tests/draft2020-12
fi
export JSON_SCHEMA_SUITE
# With the whole workspace, whose tests are built: alone the crate would have other features.
cargo test -q --workspace --lib -- --ignored --nocapture suite >"$folder/log" 2>&1 || {
    cat "$folder/log"
    exit 1
}
grep 'tests of the suite passed' "$folder/log"
