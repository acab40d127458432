#!/usr/bin/env bash
# Restarts the nodes of all hosts together, without a drain, and renews the settings and certificates that
# `cortado init` has generated. To upgrade, first install the new programs here and on every host.
#
#   restart.sh DIR HOST…    DIR is the folder of `cortado init`; each HOST is one that ssh enters as root
#
#   SSH=ssh                 the command that runs its last argument in a shell on a host
#   ETC=/etc/cortado        the folder of node.toml on the hosts
#   DATA=/var/lib/cortado   the data folder on the hosts
#
# No node stops unless all hosts have this release and accept their configurations. It is safe to run again.
set -euo pipefail
if [[ $# -lt 2 || $1 == -* ]]; then
    sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}"
    [[ ${1:-} == --help || ${1:-} == -h ]] && exit 0
    exit 2
fi
dir=$1 hosts=("${@:2}") etc=${ETC:-/etc/cortado} data=${DATA:-/var/lib/cortado}
read -ra ssh <<<"${SSH:-ssh}"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

fail() {
    echo "restart: $1" >&2
    exit 1
}
release() { cut -d ' ' -f 2; }

# renew HOST: renews a copy of the host's files, which hold the operator's own settings, and puts back what has changed.
renew() {
    local host=$1 copy=$work/new file
    rm -rf "$copy" "$work/old"
    mkdir "$copy"
    "${ssh[@]}" "$host" "cat '$etc/node.toml'" >"$copy/node.toml"
    for file in node.pem peer-ca.pem; do
        "${ssh[@]}" "$host" "[ ! -e '$etc/$file' ] || cat '$etc/$file'" >"$copy/$file"
    done
    # The old key stays on its host.
    : >"$copy/node.key"
    cp -R "$copy" "$work/old"
    cortado init renew --dir "$dir" "$copy"
    for file in node.toml node.key node.pem; do
        # The new file gets the owner and the mode of the old one, and takes its place only if it has arrived whole.
        cmp -s "$work/old/$file" "$copy/$file" || "${ssh[@]}" "$host" "cd '$etc' && cp -p $file $file.new && cat >$file.new &&
            [ \"\$(cksum <$file.new)\" = '$(cksum <"$copy/$file")' ] && sync $file.new && mv $file.new $file" <"$copy/$file"
    done
}

# `systemctl restart` alone would drain the node. One that is slow to stop is killed, which loses nothing.
restart="
    systemctl daemon-reload
    systemctl kill --signal=INT cortado-node 2>/dev/null
    for _ in \$(seq 40); do systemctl is-active --quiet cortado-node || break; sleep 0.05; done
    ! systemctl is-active --quiet cortado-node || systemctl kill --signal=KILL cortado-node
    systemctl reset-failed cortado-node 2>/dev/null
    systemctl restart cortado-node || exit 1
    for _ in \$(seq 600); do cortado-node health --ready --data '$data' >/dev/null && exit 0; sleep 0.2; done
    cortado-node health --ready --data '$data'"

own=$(cortado --version | release)
for host in "${hosts[@]}"; do
    found=$("${ssh[@]}" "$host" 'cortado-node --version' | release) || fail "can't run cortado-node on $host; no node was stopped"
    [[ $found == "$own" ]] || fail "$host has release $found, not $own: install it there; no node was stopped"
done
for host in "${hosts[@]}"; do
    renew "$host"
    # Exit code 2 means a wrong configuration.
    "${ssh[@]}" "$host" "cortado-node health --config '$etc/node.toml' >/dev/null; [ \$? -ne 2 ]" ||
        fail "correct $etc/node.toml on $host; no node was stopped"
done

pids=() late=()
for host in "${hosts[@]}"; do
    "${ssh[@]}" "$host" "$restart" </dev/null &
    pids+=($!)
done
for at in "${!hosts[@]}"; do
    wait "${pids[at]}" || late+=("${hosts[at]}")
done
[[ ${#late[@]} -eq 0 ]] || fail "not ready: ${late[*]}; see journalctl --unit cortado-node there"
echo "${#hosts[@]} nodes run release $own"
