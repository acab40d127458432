#!/usr/bin/env bash
# Runs a cluster of N hosts on this machine. Each host is a network namespace with a CPU quota, a bandwidth and an MTU
# of 1,500 bytes. Needs root, cgroups, and the programs ip, tc, unshare and nsenter. Leaves nothing behind.
#
#   scripts/hosts.sh N               computes the coffee reports on N hosts, and checks them
#   scripts/hosts.sh N COMMAND…      runs COMMAND as a client of the hosts, with CORTADO_CLUSTER set: bash, for example.
#                                    There, `nsenter --net=$HOSTS_WORK/net-K` runs a program on host K
#
#   CPU_PERCENT=25      each host's share of a core
#   MBIT=1000           each host's bandwidth in each direction, in Mbit/s
#   DELAY_MS=0          the time from one host to another and back, an even number; needs wirefilter
#   BIN=target/release  the folder of the programs
#
# The exit code is that of the command, 2 for wrong usage, and 77 if this machine can't have such hosts.
set -euo pipefail
script=$(realpath "${BASH_SOURCE[0]}")

fail() {
    echo "hosts: $2" >&2
    exit "$1"
}

if [[ ${1:-} == --help || ${1:-} == -h ]]; then
    sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$script"
    exit 0
fi
nodes=${1:-} percent=${CPU_PERCENT:-25} mbit=${MBIT:-1000} delay=${DELAY_MS:-0}
[[ $nodes =~ ^[1-9][0-9]{0,2}$ && $nodes -le 250 ]] || fail 2 'usage: scripts/hosts.sh N [COMMAND…], with 1 to 250 hosts'
[[ $percent =~ ^[1-9][0-9]{0,3}$ && $percent -ge 5 ]] || fail 2 'CPU_PERCENT must be a whole number, at least 5'
[[ $mbit =~ ^[1-9][0-9]{0,5}$ ]] || fail 2 'MBIT must be a whole number, at least 1'
[[ $delay =~ ^([1-9][0-9]{0,2})?[02468]$ ]] || fail 2 'DELAY_MS must be an even number below 10000'
shift
bin=$(realpath -m "${BIN:-${CARGO_TARGET_DIR:-${script%/*}/../target}/release}")
[[ -x $bin/cortado && -x $bin/cortado-node ]] || fail 2 "$bin lacks the programs: run cargo build --release, or set BIN"

# A short period keeps the pauses of a throttled node below the timeouts of the failure detector.
period_us=20000
quota_us=$((period_us * percent / 100))
network=10.77.0

# After a signal the hosts still run, and a cgroup can be removed only when its processes have ended.
clean_up() {
    local children group deadline=$((SECONDS + 10))
    read -ra children <"/proc/$$/task/$$/children" || true
    [[ ${#children[@]} -eq 0 ]] || kill -KILL "${children[@]}" 2>/dev/null || true
    for group in "$HOSTS_GROUPS"-*; do
        while [[ -d $group && $SECONDS -lt $deadline ]] && ! rmdir "$group" 2>/dev/null; do sleep 0.05; done
    done
    rm -rf "$HOSTS_WORK"
}

# Makes the cgroups, and runs this script again in namespaces of its own. The kernel removes the hosts, their links
# and their processes when that run ends.
outside() {
    local tool top k
    [[ $(id -u) -eq 0 ]] || fail 77 'this needs root'
    for tool in ip tc unshare nsenter setpriv; do
        command -v "$tool" >/dev/null || fail 77 "$tool is missing; on Debian: apt-get install iproute2 util-linux"
    done
    if [[ $delay -gt 0 ]]; then
        command -v wirefilter >/dev/null || fail 77 'a delay needs wirefilter; on Debian: apt-get install vde-wirefilter'
        [[ -c /dev/net/tun ]] || fail 77 'a delay needs /dev/net/tun'
    fi
    unshare --net --mount sh -c 'ip link add probe type veth && tc qdisc add dev probe root tbf rate 1mbit burst 9k limit 9k' ||
        fail 77 'the kernel lacks network namespaces, veth or tbf'
    if [[ -f /sys/fs/cgroup/cpu/cpu.cfs_quota_us ]]; then
        top=/sys/fs/cgroup/cpu
    elif grep -qsw cpu /sys/fs/cgroup/cgroup.subtree_control; then
        top=/sys/fs/cgroup
    else
        fail 77 'the cgroup controller cpu is not enabled'
    fi
    export HOSTS_GROUPS=$top/cortado-hosts-$$ HOSTS_WORK
    HOSTS_WORK=$(mktemp -d)
    trap clean_up EXIT
    for ((k = 1; k <= nodes; k++)); do
        mkdir "$HOSTS_GROUPS-$k" || fail 77 "$top is not writable"
        if [[ -f $HOSTS_GROUPS-$k/cpu.max ]]; then
            echo "$quota_us $period_us" >"$HOSTS_GROUPS-$k/cpu.max"
        else
            echo "$period_us" >"$HOSTS_GROUPS-$k/cpu.cfs_period_us"
            echo "$quota_us" >"$HOSTS_GROUPS-$k/cpu.cfs_quota_us"
        fi
    done
    setpriv --pdeathsig KILL unshare --net --mount --pid --fork --kill-child --mount-proc "$script" "$nodes" "$@"
}

# start_host K: connects host K to the switch, and starts its node.
start_host() {
    local k=$1 end namespace=$HOSTS_WORK/net-$1 shape=(root tbf rate "${mbit}mbit" burst 256k latency 20ms)
    touch "$namespace"
    unshare --net="$namespace" true
    local host=(nsenter --net="$namespace")
    if [[ $delay -eq 0 ]]; then
        "${host[@]}" ip link add eth0 mtu 1500 type veth peer name "port-$k" mtu 1500 netns $$
    else
        # Many kernels lack netem. So a process holds back all that the host sends, for half of a round trip.
        for end in "host-$k" "port-$k"; do
            ip tuntap add "$end" mode tap
            echo "tap://$end" >"$HOSTS_WORK/$end"
        done
        wirefilter --vde-plug "$HOSTS_WORK/host-$k:$HOSTS_WORK/port-$k" --delay "LR$((delay / 2))" --daemon </dev/null
        ip link set "host-$k" netns "$namespace" name eth0
    fi
    ip link set "port-$k" master switch up
    tc qdisc add dev "port-$k" "${shape[@]}"
    "${host[@]}" tc qdisc add dev eth0 "${shape[@]}"
    "${host[@]}" ip -batch - <<<"link set lo up"$'\n'"link set eth0 up"$'\n'"address add $network.$k/24 dev eth0"
    (
        echo "$BASHPID" >"$HOSTS_GROUPS-$k/cgroup.procs"
        exec "${host[@]}" cortado-node --config "$CORTADO_CLUSTER/node-$k/node.toml"
    ) </dev/null >"$HOSTS_WORK/node-$k.log" 2>&1 &
}

await_members() {
    local deadline=$((SECONDS + 120))
    until [[ $(cortado nodes --json 2>/dev/null | grep -c '"state": "alive"') -eq $nodes ]]; do
        if [[ $SECONDS -ge $deadline ]]; then
            tail -n 5 "$HOSTS_WORK"/node-*.log >&2
            fail 1 'the nodes did not meet: give them more CPU_PERCENT'
        fi
        sleep 0.2
    done
}

coffee() {
    local job=01890a5d-ac96-774b-bcce-000000000001
    cortado gen coffee --out "$HOSTS_WORK/data" --months 202401,202501 --transactions-per-month 20000 --users 20000
    cortado run coffee --job "$job" --data "$HOSTS_WORK/data" --out "$HOSTS_WORK/results"
    cortado verify "$job" --recompute "$HOSTS_WORK/data"
}

inside() {
    local k
    export PATH=$bin:$PATH CORTADO_CLUSTER=$HOSTS_WORK/cluster
    ip link set lo up
    ip link add switch up mtu 1500 type bridge
    ip address add "$network.254/24" dev switch
    cortado init --dir "$CORTADO_CLUSTER" --timing shared --hosts "$(seq -s, -f "$network.%g" "$nodes")" >/dev/null
    for ((k = 1; k <= nodes; k++)); do start_host "$k"; done
    await_members
    echo "$nodes hosts, each with $percent % of a core and $mbit Mbit/s, $delay ms apart" >&2
    if [[ $# -eq 0 ]]; then coffee; else "$@"; fi
}

# The first process of a PID namespace has the id 1.
if [[ $$ -eq 1 && -n ${HOSTS_WORK:-} ]]; then inside "$@"; else outside "$@"; fi
