#!/usr/bin/env bash
# Checks that no files import each other in a circle, and that the core keeps its rules
# (docs/internals/architecture.md, "The core in parts"). Exit code 1 if a check fails.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# With the whole workspace: alone its dependencies would have other features, and be built again.
cargo build -q --workspace --bin structure
"${CARGO_TARGET_DIR:-target}/debug/structure" .
