#!/usr/bin/env bash
# Runs the checks that must pass before a change is merged, and leaves no process behind. The last lines name each check
# that failed or was skipped.
#
#   scripts/test.sh                     formatting, lints, documentation, the Rust tests and simulated clusters
#   scripts/test.sh --outside           containers, the browser, S3, PostgreSQL's clients, comparisons with other engines
#   scripts/test.sh --all               both
#   scripts/test.sh --quick             the first without tests that start processes
#   scripts/test.sh --fuzz              all checks, and then fuzzing: FUZZ_SECONDS (60) for each target
#   SEEDS=0..10000 scripts/test.sh      more simulated clusters
#
# The first needs cargo, a C compiler and Python, and installs nextest and linters below target/. --outside also installs
# MinIO and Python packages there. With root, it installs programs such as a browser with apt-get; without root, it
# skips their tests.
set -euo pipefail
# --extras is for the script itself: it runs the checks that need no cluster beside those that do.
inside=yes outside='' quick='' extras='' fuzz=''
if [[ ${1:-} == --extras ]]; then
    extras=yes
    shift
fi
options=("$@")
case $* in
'') ;;
--outside) inside='' outside=yes ;;
--all) outside=yes ;;
--quick) quick=yes ;;
--fuzz) outside=yes fuzz=yes ;;
*)
    echo "unknown option $*; expected nothing, --outside, --all, --quick or --fuzz" >&2
    exit 2
    ;;
esac
cd "$(dirname "${BASH_SOURCE[0]}")/.."

seeds=${SEEDS:-0..300}
fuzz_seconds=${FUZZ_SECONDS:-60}
bin=${CARGO_TARGET_DIR:-target}/debug
scratch=$(realpath "$(mktemp -d)")
log=$scratch/log beside_log=$scratch/beside step_log=$scratch/step
beside=''
failed=() skipped=()

# All processes of this run inherit this mark, so that leftovers can be identified.
export CORTADO_TEST_RUN=$$-$(date +%s)

leftovers() {
    local folder comm
    for folder in /proc/[0-9]*; do
        read -r comm 2>/dev/null <"$folder/comm" || continue
        [[ $comm == cortado* || $comm == chrom* || $comm == minio ]] || continue
        if tr '\0' '\n' 2>/dev/null <"$folder/environ" | grep -qxF "CORTADO_TEST_RUN=$CORTADO_TEST_RUN"; then
            echo "${folder#/proc/}"
        fi
    done
}

finish() {
    local code=$?
    trap - EXIT INT TERM
    if [[ -n $beside ]]; then
        kill -TERM -- "-$beside" 2>/dev/null || true
        wait "$beside" 2>/dev/null || true
    fi
    local pids
    pids=$(leftovers)
    # shellcheck disable=SC2086 # a list of numbers
    [[ -z $pids ]] || kill -KILL $pids 2>/dev/null || true
    rm -rf "$scratch"
    exit "$code"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# skips NAME: what a step has left out. A script or a test says that in a line "skipped: WHY". The comparison
# with DuckDB is skipped among the tests because it is a step of its own.
skips() {
    awk -v step="$1" '
        /^---- .* stdout ----$/ { test = $2 ": " }
        /^(skipped|SKIPPED): / && !/DUCKDB_PYTHON/ { print step ": " test substr($0, 10) }' "$step_log"
}

# step NAME COMMAND...: runs the command, prints its name and duration, and keeps its output for the
# summary. After a failure the next steps still run.
step() {
    local name=$1 TIMEFORMAT="-- $1: %0R s, %P %% of a core"
    shift
    printf '\n== %s\n' "$name"
    { time "$@" 2>&1 | tee "$step_log"; } 2>&1 || {
        failed+=("$name")
        echo "-- $name FAILED"
    }
    cat "$step_log" >>"$log"
    mapfile -t -O "${#skipped[@]}" skipped < <(skips "$name")
}

# step_with PROGRAM NAME COMMAND...: a step that is skipped unless the program is installed.
step_with() {
    if "$1" --version >/dev/null 2>&1; then
        step "${@:2}"
    else
        step "$2" echo "skipped: $1 is missing"
    fi
}

# Most tests wait for processes. The extra steps run beside them, with what they leave of the processors: in a
# session of their own, since the kernel shares time between sessions before it looks at priorities.
begin_extras() {
    setsid bash -c 'echo 19 2>/dev/null >/proc/self/autogroup; exec nice -n 19 scripts/test.sh --extras "$@"' \
        - "${options[@]}" >"$beside_log" 2>&1 </dev/null &
    beside=$!
}

end_extras() {
    local code=0
    wait "$beside" || code=$?
    beside=''
    tee -a "$log" <"$beside_log"
    mapfile -t -O "${#skipped[@]}" skipped < <(sed -n 's/^SKIPPED: //p' "$beside_log")
    [[ $code -eq 0 ]] || failed+=("beside the tests: $(sed -n 's/^FAILED: //p' "$beside_log" | paste -sd,)")
}

# ---- requirements -------------------------------------------------------------------------------

. scripts/toolchain.sh
[[ -z $outside ]] || command -v cc >/dev/null || install_packages gcc libc6-dev || true
require_toolchain
tools=$(realpath -m "${CARGO_TARGET_DIR:-target}/tools")
PATH=$PATH:$tools/bin:$tools/minio/bin
export PIP_NO_CACHE_DIR=1 MAMBA_ROOT_PREFIX=$tools/mamba CONDA_PKGS_DIRS=$tools/mamba/pkgs

if [[ -n $outside && -z $extras ]]; then
    for component in fmt clippy; do
        cargo "$component" --version >/dev/null 2>&1 || rustup component add "${component/#fmt/rustfmt}" || true
    done
    # With micromamba, scripts/lint.sh installs its own shellcheck.
    packages=()
    command -v shellcheck >/dev/null || command -v micromamba >/dev/null || packages+=(shellcheck)
    python3 -c 'import ensurepip' 2>/dev/null || packages+=(python3-venv)
    command -v curl >/dev/null || packages+=(curl)
    command -v chromedriver >/dev/null || packages+=(chromium chromium-driver)
    command -v initdb >/dev/null || compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null ||
        packages+=(postgresql)
    command -v promtool >/dev/null || packages+=(prometheus)
    command -v syslog-ng >/dev/null || packages+=(syslog-ng-core syslog-ng-mod-http)
    [[ ${#packages[@]} -eq 0 ]] || install_packages "${packages[@]}" ||
        echo "the checks that need these packages are skipped: ${packages[*]}"
    command -v minio >/dev/null || micromamba create -qy -p "$tools/minio" --override-channels -c conda-forge minio-server ||
        echo "MinIO can't be installed without micromamba, so the tests of S3 are skipped"
fi

# nextest runs four clusters at a time, and cargo only one.
if [[ -z $quick$extras ]] && ! cargo nextest --version >/dev/null 2>&1; then
    echo "installing nextest in $tools"
    cargo install -q --locked --debug --root "$tools" --target-dir "$scratch/nextest" cargo-nextest@0.9.155 ||
        echo "nextest can't be installed, so the tests take longer"
fi

# ---- the checks ---------------------------------------------------------------------------------

# A test that skips itself passes, and nextest hides its output. The JUnit report has it.
tests() {
    # A test that needs a program of others has one of these in its name.
    local filter=(outside:: revive::tests::docker::)
    [[ -z $inside ]] || filter=(--skip "${filter[0]}" --skip "${filter[1]}")
    [[ -z $inside || -z $outside ]] || filter=()
    if ! cargo nextest --version >/dev/null 2>&1; then
        cargo test --workspace --no-fail-fast --lib --bins --tests -- --show-output "${filter[@]}"
        return
    fi
    local code=0 report=$scratch/junit.xml
    printf '[profile.default.junit]\npath = "%s"\nstore-success-output = true\n' "$report" >"$scratch/nextest.toml"
    cargo nextest run --workspace --no-fail-fast --tool-config-file "cortado:$scratch/nextest.toml" -- "${filter[@]}" ||
        code=$?
    if [[ -f $report ]]; then
        awk -F'"' '
            /^ *<testcase name=/ { test = $2 }
            sub(/^( *<system-(out|err)>)?(skipped|SKIPPED): /, "") {
                sub(/<\/system-.*/, "")
                print "skipped: " test ": " $0
            }' "$report" | sed "s/&apos;/'/g"'; s/&quot;/"/g; s/&lt;/</g; s/&gt;/>/g; s/&amp;/\&/g'
    else
        echo 'skipped: the list of skipped tests, because nextest wrote no report'
    fi
    return "$code"
}

# The tests that run in one process: without daemons, containers and kernel faults. They are chosen by their
# programs, not by their crates: without some crates the others have other features, and are built again.
quick_tests() {
    local name programs=()
    for name in $(cargo metadata --no-deps --format-version 1 |
        grep -o '"kind":\["test"\],[^{}]*"name":"[^"]*"' | sed 's/.*"name":"\(.*\)"/\1/' | sort -u); do
        [[ $name == end_to_end || $name == exit_codes ]] || programs+=(--test "$name")
    done
    if [[ ${#programs[@]} -eq 0 ]]; then
        echo 'cargo metadata names no test program'
        return 1
    fi
    cargo test -q --workspace --lib --bins "${programs[@]}" -- --skip revive::tests::docker
}

summary() {
    printf '\n== %d min %d s\n' $((SECONDS / 60)) $((SECONDS % 60))
    grep -E '^ *Summary |^test result: .* [1-9][0-9]* (passed|failed)|seeds passed|^values with' "$log" |
        sed 's/^ *//' | awk '!seen[$0]++' || true
    [[ ${#skipped[@]} -eq 0 ]] || printf 'SKIPPED: %s\n' "${skipped[@]}"
    if [[ ${#failed[@]} -gt 0 ]]; then
        printf 'FAILED: %s\n' "${failed[@]}"
        exit 1
    fi
    echo "all passed${skipped[0]+, except what was skipped}"
    exit 0
}

no_leftovers() {
    local deadline=$((SECONDS + 10)) pids pid
    while pids=$(leftovers) && [[ -n $pids && $SECONDS -lt $deadline ]]; do sleep 0.2; done
    if [[ -n $pids ]]; then
        echo "these processes outlived the tests that started them:"
        for pid in $pids; do
            echo "  $pid: $(tr '\0' ' ' 2>/dev/null <"/proc/$pid/cmdline")"
        done
        return 1
    fi
    echo "no process left behind"
}

# Licences, sources and advisories; the last only if their database can be reached.
dependencies() {
    if ! cargo deny --version >/dev/null 2>&1; then
        echo 'skipped: cargo-deny is missing; cargo install --locked cargo-deny'
    elif ! cargo deny fetch >/dev/null 2>&1; then
        echo 'skipped: advisories, whose data base can not be reached'
        cargo deny --workspace --log-level error check bans licenses sources
    else
        cargo deny --workspace --log-level error check
    fi
}

# features ARGUMENT...: the crates of a build, each with its features.
features() {
    cargo tree --prefix none --format '{p} [{f}]' "$@" | sed 's/ (\*)$//' | LC_ALL=C sort -u
}

# A crate is compiled again for other features. That must not happen from the demo to the tests.
one_build() {
    local in_tests
    in_tests=$(LC_ALL=C comm -23 <(features --workspace -e normal,build) <(features --workspace -e normal,build,dev))
    [[ -z $in_tests ]] || printf 'a dev-dependency adds features to these; name it in tests/Cargo.toml:\n%s\n' "$in_tests"
    [[ -z $in_tests ]]
}

locked() {
    cargo metadata --locked --format-version 1 >/dev/null
}

# Like `cargo clippy -- -D warnings` and `cargo doc`. With one wrapper for both, the documentation uses the
# crates that clippy has checked, and does not check them again.
lints() {
    local clippy
    clippy=$(realpath "$bin")/clippy
    printf '#!/bin/sh\nexec clippy-driver "$@" -D warnings\n' >"$clippy"
    chmod +x "$clippy"
    clippy-driver --version >/dev/null 2>&1 || clippy=''
    step 'lints of scripts' scripts/lint.sh
    step_with clippy-driver 'lints' env RUSTC_WORKSPACE_WRAPPER="$clippy" cargo check --workspace --all-targets -q
    step 'documentation' env RUSTC_WORKSPACE_WRAPPER="$clippy" RUSTDOCFLAGS='-D warnings' \
        cargo doc --workspace --no-deps -q
}

if [[ -n $extras ]]; then
    step 'build' cargo build --workspace --bins --tests -q
    if [[ -n $inside ]]; then
        # First a step that does not lock the folder of the build: the tests need the lock to begin.
        step "simulation, seeds $seeds" "$bin/simulate" --seeds "$seeds"
        lints
        step 'documentation examples' cargo test --workspace --doc -q
        step 'dependencies' dependencies
        step 'features' one_build
    fi
    if [[ -n $outside ]]; then
        step 'expressions against DuckDB' scripts/expressions.sh
        step 'values against PostgreSQL and DuckDB' env VALUES_BIN="$bin" scripts/values.sh
        step 'queries against DuckDB and PostgreSQL' scripts/queries.sh
        step 'schemas against the JSON Schema test suite' scripts/schema_suite.sh
    fi
    step 'leftovers' no_leftovers
    summary
fi
step 'lock file' locked
[[ -z $inside ]] || step_with cargo-fmt 'format' cargo fmt --all --check
# With the tests, so that crates have the same features in both and are built once.
step 'build' cargo build --workspace --bins --tests -q
[[ -z $inside ]] || step 'structure' "$bin/structure" .
if [[ -n $quick ]]; then
    lints
    step 'tests without processes' quick_tests
    step 'simulation, seeds 0..100' "$bin/simulate" --seeds 0..100
    skipped+=('processes, documentation examples, dependencies: --quick')
    summary
fi
begin_extras
step 'tests' tests
end_extras
if [[ -n $fuzz ]]; then
    step "fuzzing of HTTP, $fuzz_seconds s" env OPENAPI_BIN="$bin" SECONDS_LONG="$fuzz_seconds" scripts/openapi.sh
    step "fuzzing, $fuzz_seconds s a target" scripts/fuzz.sh --seconds "$fuzz_seconds"
fi
step 'leftovers' no_leftovers
summary
