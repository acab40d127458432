#!/usr/bin/env bash
# Fuzzes the decoders of bytes from outside with libFuzzer, which varies its inputs by the code that
# they reach. Works with the stable toolchain; needs a C++ compiler.
#
#   scripts/fuzz.sh                          each target for 60 s
#   scripts/fuzz.sh --seconds 600 csv log    these two for 10 minutes each
#   scripts/fuzz.sh --list                   names of the targets
#
# Keeps useful inputs in target/fuzz/corpus for the next run. An input that breaks a promise ends
# the run; the script prints its path and the command that repeats it. Below 10 s a target, the
# fuzzer is not optimized: it is built sooner and tries fewer inputs.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

seconds=60
targets=()
while [[ $# -gt 0 ]]; do
    case $1 in
        --seconds)
            seconds=${2:?--seconds needs a number}
            shift
            ;;
        --list) exec cargo run -q -p hostile --bin seeds ;;
        -h | --help)
            sed -n '2,11s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
            exit 0
            ;;
        -*)
            echo "unknown option $1; see --help" >&2
            exit 2
            ;;
        *) targets+=("$1") ;;
    esac
    shift
done

if ! command -v c++ >/dev/null; then
    echo "skipped: a C++ compiler (c++) is missing, which libFuzzer needs; on Debian: apt-get install g++"
    exit 0
fi
folder=$(realpath -m "${CARGO_TARGET_DIR:-target}")/fuzz
bin=${CARGO_TARGET_DIR:-target}/debug

# The compiler pass that cargo-fuzz uses, without the address sanitizer: this project has no unsafe
# code, and only nightly toolchains have the sanitizer. The pass applies to the crates of this
# project, and to code of other crates that is compiled into them.
flags="-Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-level=4 \
-Cllvm-args=-sanitizer-coverage-inline-8bit-counters -Cllvm-args=-sanitizer-coverage-pc-table \
-Cllvm-args=-sanitizer-coverage-trace-compares --cfg fuzzing -Ccodegen-units=1"
# Without optimization an input takes several times as long, so it gets more time.
wrapper=$folder/rustc input_seconds=10
if ((seconds < 10)); then
    wrapper=$folder/rustc-unoptimized input_seconds=60 flags+=' -Copt-level=0'
fi
# Built with the whole workspace: alone it would have other features, and need a build of
# everything.
cargo build -q --workspace --bin seeds
mapfile -t known < <("$bin/seeds")
[[ ${#targets[@]} -gt 0 ]] || targets=("${known[@]}")
for target in "${targets[@]}"; do
    if [[ " ${known[*]} " != *" $target "* ]]; then
        echo "there is no target $target; see --list" >&2
        exit 2
    fi
done
"$bin/seeds" "$folder/seeds"
# Cargo keeps what this wrapper builds apart, and shares all other crates with the usual build.
cat >"$wrapper" <<END
#!/bin/sh
exec "\$@" $flags
END
chmod +x "$wrapper"
RUSTC_WORKSPACE_WRAPPER=$wrapper cargo build -q --workspace --bin fuzz --features fuzz/libfuzzer \
    --config profile.dev.package.cortado-coordinator.opt-level=0 \
    --config profile.dev.package.cortado-core.opt-level=0

# At most 16 KiB of input, 1 GiB of memory in all and 256 MiB at once. The
# allocation test of the crate checks more exactly what an input may cost.
limits=(-max_len=16384 -timeout="$input_seconds" -rss_limit_mb=1024 -malloc_limit_mb=256)

# fuzz TARGET: runs a target, and prints a line about it.
fuzz() {
    local target=$1 input
    local program=$bin/fuzz corpus=$folder/corpus/$target
    local log=$folder/$target.log
    mkdir -p "$corpus" "$folder/artifacts"
    if ! FUZZ_TARGET=$target "$program" "${limits[@]}" -max_total_time="$seconds" -print_final_stats=1 \
        -artifact_prefix="$folder/artifacts/$target-" "$corpus" "$folder/seeds/$target" \
        >"$log" 2>&1; then
        grep -v '^#' "$log" | tail -n 60 >&2
        input=$(sed -n 's/.*Test unit written to //p' "$log" | tail -n 1)
        echo "$target FAILED with the input $input; the whole output is in $log" >&2
        echo "repeat it: FUZZ_TARGET=$target $program $input" >&2
        return 1
    fi
    stat() { sed -n "s/^stat::$1: *//p" "$log"; }
    printf '%-14s %10s executions  %7s per second  %5s inputs kept  %5s MiB at most\n' "$target" \
        "$(stat number_of_executed_units)" "$(stat average_exec_per_sec)" \
        "$(find "$corpus" -type f | wc -l)" "$(stat peak_rss_mb)"
}

# As many targets at a time as there are cores.
running=0 failed=0
for target in "${targets[@]}"; do
    if ((running == $(nproc))); then
        wait -n || failed=1
        running=$((running - 1))
    fi
    fuzz "$target" &
    running=$((running + 1))
done
while ((running > 0)); do
    wait -n || failed=1
    running=$((running - 1))
done
exit "$failed"
