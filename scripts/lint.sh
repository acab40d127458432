#!/usr/bin/env bash
# Lints the files that are not Rust: shell with shellcheck, Python with ruff and, except for tests, mypy, and
# JavaScript with `deno lint`. The files in .config/lint-exempt.txt are left out. Exit code 1 for a finding.
#
#   scripts/lint.sh
#
# A linter is installed below target/ when a file needs it. If it can't be had, a line says "skipped".
set -euo pipefail
if [[ $# -gt 0 ]]; then
    sed -n '2,7s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    [[ $1 == --help || $1 == -h ]] && exit 0
    exit 2
fi
cd "$(dirname "${BASH_SOURCE[0]}")/.."

declare -A versions=([shellcheck]=0.11.0 [ruff]=0.17.8 [mypy]=2.5.0 [deno]=2.9.8)
exempt=.config/lint-exempt.txt
tools=$(realpath -m "${CARGO_TARGET_DIR:-target}/lint")
failed=0

if [[ ! -e .git ]]; then
    echo 'skipped: all linters, because git lists the files and this is no checkout'
    exit 0
fi
while read -r file; do
    if [[ ! -f $file ]]; then
        echo "$exempt names $file, which is not there: correct the line or delete it"
        failed=1
    fi
done < <(grep -v '^#' "$exempt")

# Also the files that are not committed yet.
files=$(git -c core.quotePath=false ls-files --cached --others --exclude-standard)
shell=() python=() typed=() javascript=()
while IFS= read -r file; do
    [[ -f $file ]] || continue
    kind=${file##*.}
    if [[ -x $file && ${file##*/} != *.* ]]; then
        case $(head -c 80 "$file" | tr -d '\0' | sed -n 1p) in
        '#!'*python*) kind=py ;;
        '#!'*node*) kind=js ;;
        '#!'*sh*) kind='sh' ;;
        esac
    fi
    case $kind in
    sh | bash) shell+=("./$file") ;;
    js | mjs | cjs) javascript+=("./$file") ;;
    py)
        python+=("./$file")
        [[ /$file =~ /tests?/|/test_[^/]*$|_test\.py$|/conftest\.py$ ]] || typed+=("./$file")
        ;;
    esac
done < <(grep -vxFf "$exempt" <<<"$files")

# Prints the path of shellcheck: conda-forge's build of the pinned version or, without micromamba, the system's.
find_shellcheck() {
    local folder=$tools/shellcheck-${versions[shellcheck]}
    if [[ ! -x $folder/bin/shellcheck ]] && command -v micromamba >/dev/null; then
        micromamba create -qy -p "$folder" --override-channels -c conda-forge \
            "shellcheck==${versions[shellcheck]}" >&2 || true
    fi
    PATH=$folder/bin:$PATH command -v shellcheck
}

# Prints the path of a linter from PyPI.
find_on_pypi() {
    local venv
    venv=$(scripts/python.sh "$1==${versions[$1]}") && echo "$venv/bin/$1"
}

# lint LINTER ARGUMENT...
lint() {
    local name=$1 program
    shift
    if [[ $name == shellcheck ]]; then
        program=$(find_shellcheck) || program=''
    else
        program=$(find_on_pypi "$name") || program=''
    fi
    if [[ -z $program ]]; then
        echo "skipped: $name ${versions[$name]} can't be had here"
    elif "$program" "$@"; then
        echo "$name: no findings"
    else
        echo "$name FAILED"
        failed=1
    fi
}

[[ ${#shell[@]} -eq 0 ]] || lint shellcheck --external-sources "${shell[@]}"
[[ ${#python[@]} -eq 0 ]] || lint ruff check --quiet --no-cache --config .config/ruff.toml "${python[@]}"
# One at a time: scripts in different folders may have the same name.
for file in "${typed[@]}"; do
    lint mypy --config-file .config/mypy.ini --cache-dir "$tools/mypy" "$file"
done
# The scripts run in browsers, which have `window`.
[[ ${#javascript[@]} -eq 0 ]] || DENO_NO_UPDATE_CHECK=1 DENO_DIR=$tools/deno \
    lint deno lint --quiet --no-config --rules-exclude=no-window,no-window-prefix "${javascript[@]}"
exit "$failed"
