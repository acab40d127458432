#!/usr/bin/env bash
# Prints the folder of a virtual environment of Python that has some packages. It is made once, and kept in
# target/python. Exit code 1 if Python, its venv or the packages can't be had.
#
#   scripts/python.sh duckdb==2.0.1      the arguments are those of `pip install`
set -euo pipefail
if [[ $# -eq 0 || $1 == --help || $1 == -h ]]; then
    sed -n '2,5s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    exit 0
fi
cd "$(dirname "${BASH_SOURCE[0]}")/.."

all=$(realpath -m "${CARGO_TARGET_DIR:-target}/python")
# An environment works only with its Python, and only where it was made.
folder=$all/$(cksum <<<"$(python3 -VV) $all $*" | cut -d' ' -f1)
mkdir -p "$all"
exec 9>"$folder.lock"
flock 9
if [[ ! -e $folder/complete || ! -x $folder/bin/python ]]; then
    python3 -m venv --clear "$folder" >&2
    "$folder/bin/pip" install -q --no-compile "$@" >&2
    touch "$folder/complete"
fi
echo "$folder"
