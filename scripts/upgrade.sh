#!/usr/bin/env bash
# Upgrades three nodes of the last release while senders post, look up and change a table over HTTP. Every answer must
# hold all that was acknowledged, and the sums at the end must be exact. Prints the longest pauses. Needs Python 3.
#
#   scripts/upgrade.sh               both ways
#   scripts/upgrade.sh together      by `cortado local restart`
#   scripts/upgrade.sh one-by-one    as an operator does who expects a rolling upgrade
#
#   EVENTS=N           events that are stored beforehand; by default 10,000
#   RELEASE_BIN=DIR    the release's cortado and cortado-node; by default they are built from git
#   UPGRADE_BIN=DIR    today's programs; by default they are built. To measure, name optimized ones of both versions
set -euo pipefail
if [[ ! $* =~ ^(|together|one-by-one)$ ]]; then
    sed -n '2,11s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    [[ $1 == --help || $1 == -h ]] && exit 0
    exit 2
fi

old=$("$(dirname "${BASH_SOURCE[0]}")/build_release.sh" ed6a1c2)
new=${UPGRADE_BIN:+$(realpath "$UPGRADE_BIN")}
cd "$(dirname "${BASH_SOURCE[0]}")/.."
if [[ -z $new ]]; then
    # shellcheck source=scripts/toolchain.sh
    . scripts/toolchain.sh
    require_toolchain
    cargo build -p cortado -p cortado-node
    new=$(realpath "${CARGO_TARGET_DIR:-target}/debug")
fi
unset "${!CORTADO_@}"
exec python3 -Bu scripts/upgrade/main.py "$old" "$new" "${EVENTS:-10000}" "$@"
