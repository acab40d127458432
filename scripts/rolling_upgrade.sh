#!/usr/bin/env bash
# Upgrades three nodes of the last release one by one, while clients of both versions post, change and query. The nodes
# first get today's program with max_protocol, then the release again, and then today's program for good.
# Every answer must hold all that was acknowledged, and the sums at the end must be exact. Needs Python 3.
#
#   scripts/rolling_upgrade.sh
#
#   RELEASE_BIN=DIR    the release's cortado and cortado-node; by default they are built from git
#   UPGRADE_BIN=DIR    today's programs; by default they are built
set -euo pipefail
if [[ $# -gt 0 ]]; then
    sed -n '2,9s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    [[ $1 == --help || $1 == -h ]] && exit 0
    exit 2
fi

old=$("$(dirname "${BASH_SOURCE[0]}")/build_release.sh" e6832cd)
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
PYTHONPATH=scripts/events/meter exec python3 -Bu scripts/rolling_upgrade/main.py "$old" "$new"
