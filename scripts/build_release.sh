#!/usr/bin/env bash
# Prints the folder that has the programs of a release. They are built from git, in target/releases/.
#
#   scripts/build_release.sh ed6a1c2
#   RELEASE_BIN=DIR scripts/build_release.sh ed6a1c2    only checks programs that were built before
set -euo pipefail

# A debug build does not name its commit, so the version of the protocol identifies it.
declare -A protocols=([6ca0030]=1 [10ae1ea]=22 [302e073]=23 [e6832cd]=24 [ed6a1c2]=25)
release=${1:-none}
bin=${RELEASE_BIN:+$(realpath "$RELEASE_BIN")}
cd "$(dirname "${BASH_SOURCE[0]}")/.."

fail() { echo "build_release.sh: $*" >&2; exit 2; }

[[ -n ${protocols[$release]:-} ]] || fail "expected one of the releases ${!protocols[*]}"
if [[ -z $bin ]]; then
    git cat-file -e "$release^{commit}" || fail "this checkout lacks $release; try: git fetch --unshallow"
    # shellcheck source=scripts/toolchain.sh
    . scripts/toolchain.sh
    require_toolchain
    source=$(realpath -m "${CARGO_TARGET_DIR:-target}/releases/$release")
    [[ -d $source ]] || git clone -q --shared --no-checkout . "$source"
    git -C "$source" checkout -q --detach "$release"
    (cd "$source" && CARGO_TARGET_DIR=target cargo build --locked -p cortado -p cortado-node) >&2
    bin=$source/target/debug
fi
for program in cortado cortado-node; do
    [[ $("$bin/$program" --version) == *"protocol ${protocols[$release]})" ]] || fail "$bin/$program is not of $release"
done
echo "$bin"
