# Sourced by the scripts that build: finds cargo and a C compiler, or says how to get them.
# shellcheck shell=bash

# install_packages NAME...: installs packages of Debian, and starts none of their services. Fails without root.
install_packages() {
    command -v apt-get >/dev/null && [[ $EUID -eq 0 ]] || return 1
    echo "installing $*" >&2
    apt-get update -q >/dev/null &&
        DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 apt-get install -qy --no-install-recommends "$@" >/dev/null
}

require_toolchain() {
    # A shell that is older than the installation of Rust lacks this folder.
    command -v cargo >/dev/null || PATH=${CARGO_HOME:-$HOME/.cargo}/bin:$PATH
    if ! cargo --version >/dev/null; then
        echo 'Rust is missing. Install it from https://rustup.rs, which needs no root, and run this again.' >&2
        exit 1
    fi
    if ! command -v cc >/dev/null; then
        printf '%s\n' 'A C compiler (cc) is missing. Install one, and run this again:' \
            '  on Debian:     sudo apt-get install gcc libc6-dev' \
            '  without root:  micromamba create -n cc -c conda-forge c-compiler && micromamba activate cc' >&2
        exit 1
    fi
}
