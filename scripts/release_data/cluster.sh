# Sourced by release_data.sh: starts a cluster in a temporary folder, stops it, and packs the folder.
# Everything between start_cluster and pack runs in that folder, and uses relative paths only.
# shellcheck shell=bash disable=SC2154  # release_data.sh sets $repository and $release.

unset "${!CORTADO_@}"
export CORTADO_CLUSTER=cluster LC_ALL=C

work=''

fail() { echo "release_data.sh: $*" >&2; exit 1; }

# await WHAT COMMAND…: waits until the command succeeds, for a minute at most.
await() {
    local what=$1 answer=none deadline=$((SECONDS + 60))
    shift
    until "$@"; do
        [[ $SECONDS -lt $deadline ]] || fail "waited a minute in vain for $what; the last answer: $answer"
        sleep 0.1
    done
}

# answers CONDITION ARGUMENTS…: whether the answer of `cortado ARGUMENTS` meets a condition of jq. The
# answer stays in $answer.
answers() {
    answer=$(cortado "${@:2}" --json 2>/dev/null) && jq -e "$1" <<<"$answer" >/dev/null
}

# Kills what this script runs in the background.
kill_background() {
    local pid
    for pid in $(jobs -p); do kill_process "$pid"; done
}

kill_process() {
    kill -KILL "$1" 2>/dev/null || true
    wait "$1" 2>/dev/null || true
}

clean_up() {
    kill_background
    cd "$repository" || return
    [[ ! -f $work/cluster/cluster.toml ]] || cortado local down --dir "$work/cluster" >/dev/null
    [[ -z $work ]] || rm -rf "$work"
    work=''
}
trap clean_up EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# start_cluster [OPTIONS]: three nodes, unless the options name a number.
start_cluster() {
    work=$(mktemp -d)
    cd "$work" || return
    mkdir inputs answers
    [[ $* == *--nodes* ]] || set -- --nodes 3 "$@"
    cortado local up --timing shared --reviver none "$@"
}

# configure LINE…: restarts the nodes with these lines in their configurations.
configure() {
    local file rest
    cortado local down
    for file in cluster/node-*/node.toml; do
        rest=$(<"$file")
        printf '%s\n' "$@" "$rest" >"$file"
    done
    cortado local up
}

# remove_a_node drain|forget: adds a fourth node, and removes it for good.
remove_a_node() {
    local profile
    profile=$(<cluster/profile.toml)
    cortado local add
    await 'node-4 to take roles' answers 'all(.members[]; .reason == null)' nodes
    if [[ $1 == drain ]]; then
        cortado local stop node-4
    else
        cortado local kill node-4
        await 'node-4 to be down' answers 'any(.members[]; .state == "down")' nodes
        await 'node-4 to be forgotten' cortado forget node-4
    fi
    rm -r cluster/node-4
    printf '%s\n' "$profile" >cluster/profile.toml
    await 'node-4 to be gone' answers '[.members[] | select(.state != "down")] | length == 3' nodes
}

record_cluster() {
    cortado nodes --json >answers/nodes.json
    cortado jobs --json >answers/jobs.json
}

# stop_nodes stopped|killed
stop_nodes() {
    local node
    if [[ $1 == killed ]]; then
        # No node may outlive another one and write down its death.
        for node in node-{1..3}; do cortado local pause "$node"; done
        for node in node-{1..3}; do cortado local kill "$node"; done
    else
        cortado local down
    fi
}

# pack NAME: writes the archive data-NAME.
pack() {
    local archive=$repository/tests/releases/$release/data-$1.tar.xz
    kill_background
    # These describe the machine and its processes.
    rm -f cluster/node-*/{node.log,pid,data/health.sock}
    ! grep -rlF -e "$work" -e "$repository" . || fail 'these files name a path of this machine'
    mkdir -p "${archive%/*}"
    tar --create --sparse --hole-detection=raw --sort=name --owner=0 --group=0 --numeric-owner \
        --mtime=@0 -- * | xz -9e >"$archive"
    clean_up
    du -h "$archive"
}
