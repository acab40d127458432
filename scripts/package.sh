#!/usr/bin/env bash
# Makes the packages of a release for this machine's processor: an archive with static programs, a Debian
# package (if dpkg-deb is there), and SHA256SUMS with the checksums of both.
#
#   scripts/package.sh [FOLDER]                    FOLDER is target/package if not given
#   PACKAGE_BIN=DIR scripts/package.sh [FOLDER]    takes the programs in DIR, and builds none; for tests
set -euo pipefail
fail() {
    echo "package: $1" >&2
    exit "${2:-1}"
}
if [[ ${1:-} == --help || ${1:-} == -h ]]; then
    sed -n '2,6s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    exit 0
fi
[[ $# -le 1 && ${1:-} != -* ]] || fail 'expected at most a folder; see --help' 2
[[ $(uname -s) == Linux ]] || fail 'the packages can only be made on Linux'
out=${1:+$(realpath -m "$1")}
bin=${PACKAGE_BIN:+$(realpath -m "$PACKAGE_BIN")}
cd "$(dirname "${BASH_SOURCE[0]}")/.."
out=${out:-$(realpath -m "${CARGO_TARGET_DIR:-target}/package")}

programs=(cortado cortado-node)
unit=deploy/systemd/cortado-node.service
version=$(sed -n '/^\[workspace.package\]/,/^$/s/^version = "\(.*\)"/\1/p' Cargo.toml)
[[ -n $version ]] || fail 'Cargo.toml has no version under [workspace.package]'
# Files get the time of the commit, so that the same programs give the same packages.
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}
export SOURCE_DATE_EPOCH

if [[ -n $bin ]]; then
    compression=1
else
    compression=9
    command -v cargo >/dev/null || fail 'cargo is missing: install Rust from https://rustup.rs'
    target=$(rustc -vV | sed -n 's/^host: //p')
    # With --target, only the programs are linked statically; build scripts and macros can't be.
    RUSTFLAGS='-C target-feature=+crt-static' \
        cargo build --profile dist --locked "${programs[@]/#/--bin=}" --target "$target"
    bin=${CARGO_TARGET_DIR:-target}/$target/dist
fi
for program in "${programs[@]}"; do
    [[ -x $bin/$program ]] || fail "$bin/$program is missing"
done

umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$out"
name=cortado-$version-linux-$(uname -m)
files=()

# Messages cite pages of the manual, and these link to the other files.
manual() {
    cp -R --no-preserve=mode README.md CHANGELOG.md deploy docs plans results "$1/"
    chmod 755 "$1"/deploy/*/*.sh
}

archive() {
    local program
    mkdir "$work/$name"
    for program in "${programs[@]}"; do
        strip --strip-debug -o "$work/$name/$program" "$bin/$program"
        chmod 755 "$work/$name/$program"
    done
    install -m 644 LICENSE "$unit" "$work/$name/"
    manual "$work/$name"
    tar --create --directory "$work" --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 \
        --numeric-owner "$name" | gzip --no-name "-$compression" >"$out/$name.tar.gz"
    files+=("$name.tar.gz")
}

# The unit, with the path of the package's program, and without the steps that the package has done.
debian_unit() {
    cat <<'END'
# One node of a cluster. As root, in the folder that contains this host's folder from `cortado init`:
#
#   install -m 400 -o cortado -g cortado node-1/* /etc/cortado/
#   systemctl enable --now cortado-node
#
END
    sed -n -e 's|^ExecStart=/usr/local/bin/|ExecStart=/usr/bin/|' \
        -e 's|^\[Unit\]$|&\nConditionPathExists=/etc/cortado/node.toml|' -e '/^# .systemctl stop/,$p' "$unit"
}

# The package starts and restarts no node: a node needs a configuration, and an upgrade restarts all nodes
# together (deploy/systemd/restart.sh). It never deletes data or keys, and so keeps the user that owns them.
debian_scripts() {
    cat >"$1/postinst" <<'END'
#!/bin/sh
set -e
[ "$1" = configure ] || exit 0
getent group cortado >/dev/null || groupadd --system cortado
getent passwd cortado >/dev/null || useradd --system --gid cortado --no-create-home \
    --home-dir /var/lib/cortado --shell /usr/sbin/nologin cortado
[ -d /etc/cortado ] || install -d -m 750 -o cortado -g cortado /etc/cortado
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true
END
    cat >"$1/prerm" <<'END'
#!/bin/sh
set -e
if [ "$1" = remove ] && [ -d /run/systemd/system ]; then
    systemctl disable --now cortado-node.service || true
fi
END
    cat >"$1/postrm" <<'END'
#!/bin/sh
set -e
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true
[ "$1" = purge ] || exit 0
for folder in /etc/cortado /var/lib/cortado; do
    [ ! -d "$folder" ] || rmdir "$folder" 2>/dev/null || echo "$folder is not empty, and stays"
done
END
    chmod 755 "$1"/{postinst,prerm,postrm}
}

debian() {
    local root=$work/debian architecture file
    local service=$root/usr/lib/systemd/system/cortado-node.service
    architecture=$(dpkg --print-architecture)
    file=cortado_${version}_$architecture.deb
    mkdir -p "$root/DEBIAN" "$root/usr/bin" "${service%/*}"
    ln "${programs[@]/#/$work/$name/}" "$root/usr/bin/"
    install -D -m 644 LICENSE "$root/usr/share/doc/cortado/copyright"
    manual "$root/usr/share/doc/cortado"
    debian_unit >"$service"
    grep -q '^ExecStart=/usr/bin/cortado-node ' "$service" || fail "$unit has changed; adapt debian_unit"
    debian_scripts "$root/DEBIAN"
    (cd "$root" && find usr -type f | sort | xargs md5sum) >"$root/DEBIAN/md5sums"
    # For Debian, 1.0.0~rc1 comes before 1.0.0, and 1.0.0-rc1 after it.
    cat >"$root/DEBIAN/control" <<END
Package: cortado
Version: ${version/-/"~"}
Architecture: $architecture
Maintainer: The Cortado project
Installed-Size: $(du -sk --apparent-size "$root/usr" | cut -f1)
Depends: passwd
Recommends: ca-certificates
Section: database
Priority: optional
Description: cluster that computes reports from files and counts events
 Cortado is a cluster of equal nodes that needs no broker. This package has
 the client cortado, the node cortado-node, and a systemd unit for the node.
END
    dpkg-deb --root-owner-group -Zgzip "-z$compression" --build "$root" "$out/$file" >/dev/null
    files+=("$file")
}

archive
if command -v dpkg-deb >/dev/null; then
    debian
else
    echo 'skipped: the Debian package, because dpkg-deb is missing' >&2
fi
(cd "$out" && sha256sum "${files[@]}" >SHA256SUMS)
for file in "${files[@]}" SHA256SUMS; do echo "$out/$file"; done
