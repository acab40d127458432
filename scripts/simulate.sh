#!/usr/bin/env bash
# Builds the simulator with profile-guided optimisation and runs it. The two builds take some minutes,
# which pays for long runs. A seed gives the same run as in any other build.
#
#   scripts/simulate.sh --seeds 0..200000      all options are those of `simulate`
#
# The program stays as target/simulate/simulate. Needs the llvm-profdata of rustc's version of LLVM:
# `rustup component add llvm-tools`, or the system's package llvm-VERSION.
set -euo pipefail
if [[ $# -eq 0 || $1 == --help || $1 == -h ]]; then
    sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}"
    exit 0
fi
cd "$(dirname "${BASH_SOURCE[0]}")/.."

llvm=$(rustc -vV | sed -n 's/^LLVM version: \([0-9]*\).*/\1/p')
profdata=$(rustc --print target-libdir)/../bin/llvm-profdata
if [[ ! -x $profdata ]] && ! profdata=$(command -v "llvm-profdata-$llvm"); then
    echo "llvm-profdata is missing: rustup component add llvm-tools, or install llvm-$llvm" >&2
    exit 1
fi
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
folder=$target/simulate
rm -rf "$folder"
mkdir -p "$folder"

# build FLAG: only the crates of this workspace get the flag, so the others are built once. Cargo does not
# see the flag: the crates that all others depend on are removed first.
build() {
    printf '#!/usr/bin/env bash\nexec "$@" %q\n' "$1" >"$folder/rustc"
    chmod +x "$folder/rustc"
    cargo clean -q --release -p cortado-protocol -p cortado-json -p cortado-log
    RUSTC_WORKSPACE_WRAPPER=$folder/rustc cargo build -q --release --workspace --bin simulate
    mv "$target/release/simulate" "$folder/"
}

echo 'building the simulator with counters' >&2
build "-Cprofile-generate=$folder/counts"
"$folder/simulate" --seeds 0..150 --threads 1 >&2
"$profdata" merge -o "$folder/profile" "$folder/counts"
echo 'building the simulator with its profile' >&2
build "-Cprofile-use=$folder/profile"
exec "$folder/simulate" "$@"
