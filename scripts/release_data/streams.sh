# Sourced by release_data.sh: five streams. answers/streams/NAME/ gets what the release says of each.
# shellcheck shell=bash disable=SC2154  # release_data.sh sets $repository, $parts and $target.

# Builds the webhook's server, unless WEBHOOK_BIN names it.
use_webhook() {
    [[ -n ${WEBHOOK_BIN:-} ]] || cargo build --workspace --bin webhook
    webhook_bin=$(realpath "${WEBHOOK_BIN:-$target/debug/webhook}")
}

start_webhook() {
    local url
    coproc webhook { exec "$webhook_bin"; }
    read -r url <&"${webhook[0]}"
    printf %s "$url" >answers/webhook-url
}

refuse_rows() {
    local answer
    echo refuse >&"${webhook[1]}"
    read -r answer <&"${webhook[0]}"
    [[ $answer == refusing ]] || fail "the webhook answers '$answer'"
}

# events FIRST COUNT STEP [FILTER]: valid events with these numbers, STEP milliseconds apart from
# 2026-09-21T14:13:20Z on. A filter of jq may change them; it gets the number as $n.
events() {
    jq -nc --argjson first "$1" --argjson count "$2" --argjson step "$3" '
        def digits(width): ("000000000000" + tostring)[-width:];
        range($first; $first + $count) as $n | ($n * $step) as $ms | {
            event_id: "00000000-0000-4000-8000-\($n | digits(12))",
            timestamp: "\((1790000000 + ($ms / 1000 | floor) | todate)[:-1]).\($ms % 1000 | digits(3))Z",
            region: ["norte", "sur", "centro"][$n % 3],
            source: "migration.case",
            schema_version: "1.0",
            payload: {
                case_id: "c\($n % 10)",
                case_type: "work",
                status: ["pending", "approved"][$n % 2],
                origin_country: "Freedonia",
                application_date: "2026-01-20"
            }
        } | '"${4:-.}"
}

# A filter that makes the event with the number $n break one of ten rules of the schemas.
# shellcheck disable=SC2016  # jq expands it.
invalid='[
    del(.region), .region = "isla", .event_id = "seven", .timestamp = "yesterday", .colour = "blue",
    .payload = [], .payload.case_id = "", .payload.case_type = "x" * 101, .payload.application_date = 7,
    .schema_version = "9.9"
][$n % 10]'

# publish STREAM PUBLISHER [OPTIONS]: publishes standard input, as a file.
publish() {
    cat >events.ndjson
    cortado events publish --stream "$1" --publisher "$2" --from events.ndjson "${@:3}"
    rm events.ndjson
}

# await_stream STREAM WHAT CONDITION
await_stream() { await "$2 in the stream $1" answers "$3" events status --stream "$1"; }

# await_counted STREAM RECEIVED: waits until so many events were received, and all windows are published.
await_counted() {
    await_stream "$1" "$2 events" ".events.received == $2 and .events.open == 0 and .waiting == 0"
}

# The built-in plan, whose windows wait an hour for a silent publisher.
patient_plan() {
    git -C "$repository" show "$release:plans/events.toml" | sed 's/^idle = .*/idle = "1h"\nseal = "1h"/'
}

# The first part of the stream `events`, of which the webhook takes every row: windows with copies of
# events, an alert, dead letters, an audit file and a reader's cursor.
start_events() {
    mkdir -p inputs/schemas answers/streams/events
    git -C "$repository" archive "$release:data/schemas" | tar -x -C inputs/schemas
    start_webhook
    { patient_plan; sed "s|URL|$(<answers/webhook-url)|" "$parts/webhooks.toml"; } >inputs/events.toml
    cortado events start inputs/events.toml --schemas inputs/schemas

    {
        events 0 200 500
        events 190 5 500
        events 1000 40 1 '.timestamp = "2026-09-21T14:14:58Z" | .region = "este"'
    } | publish events north
    await_counted events 245
    {
        events 2000 10 10 "$invalid"
        events 2010 1 10 '.timestamp = "2200-01-01T00:00:00Z"'
        events 2011 1 10 '.correlation_id = "x" * 70000'
        events 5 1 500 '.timestamp = "2026-09-21T14:13:43Z"'
        printf '%s\n' '{"cut": "off' '[1, 2]' $'{"no": "UTF-8 \xff"}'
    } | publish events faulty --backfill
    await_counted events 261
    await_stream events 'deliveries' 'all(.webhooks[]; .delivered > 0 and .waiting == 0)'
    cortado events audit --out audit.db
    cortado events tail analytics.window --no-follow >answers/streams/events/delivered.ndjson
}

# The second part, of which the webhook takes nothing: a second schema set, which knows the region `isla`,
# a late event, events over HTTP, and a publisher that reads a pipe, is killed, and keeps windows open.
continue_events() {
    refuse_rows
    cp -r inputs/schemas inputs/schemas-2
    jq '.properties.region.enum += ["isla"]' inputs/schemas/envelope.json >inputs/schemas-2/envelope.json
    cortado events reload --schemas inputs/schemas-2

    { events 3000 1 10; events 200 40 500 '.region = "isla"'; } | publish events south
    await_counted events 302
    { events 3001 3 10; events 3004 1 10 "$invalid"; } |
        http node-1 adam 'streams/events/events?backfill=true' --data-binary @-
    await_counted events 306

    open_pipe
    cortado events publish --publisher live --from - <pipe &
    exec {pipe}>pipe
    events 240 40 500 >&"$pipe"
    await_stream events 'open windows' '.events.received == 346 and .events.open == 10'
    kill_process $!
    close_pipe
    await_stream events 'refused rows' '.webhooks[0].waiting > 0 and .webhooks[1].waiting == 0'
}

open_pipe() { mkfifo pipe; }

close_pipe() {
    exec {pipe}>&-
    rm pipe
}

# The stream `brief` has retired windows. It has no schemas, so events reach the checks behind them.
retire_windows() {
    cortado events start "$parts/brief.toml" --stream brief
    events 0 300 200 | publish brief north
    await_counted brief 300
    await_stream brief 'retired windows' '.retired_before >= "2026-09-21T14:14:05"'
    {
        events 300 1 200 'del(.event_id)'
        events 301 1 200 '.timestamp = "noon"'
        events 302 1 200 'del(.region)'
        events 303 2 1
    } | publish brief faulty --backfill
    await_counted brief 305
}

end_stream() {
    cortado events start --stream over
    { events 0 60 500; events 60 2 500 "$invalid"; } | publish over north
    cortado events stop --stream over
    await_stream over 'the end' .ended
}

# The publisher `archive` of the stream `imports` reads inputs/imports.ndjson: four batches, in which one
# event in 41 is invalid. It gets the file through a pipe, so that it stops after two batches.
begin_import() {
    patient_plan >inputs/imports.toml
    cortado events start inputs/imports.toml --stream imports --schemas inputs/schemas
    events 0 3500 10 "if \$n % 41 == 0 then $invalid else . end" >inputs/imports.ndjson
    open_pipe
    cortado events publish --stream imports --publisher archive --from pipe &
    importer=$!
    exec {pipe}>pipe
    sed -n 1,2000p inputs/imports.ndjson >&"$pipe"
    await_stream imports 'two batches' '.publishers[0].prefix == 2 and .published == 3'
    # What the release makes of the whole file.
    cortado events start inputs/imports.toml --stream imported --schemas inputs/schemas
    publish imported archive <inputs/imports.ndjson
    cortado events stop --stream imported
    await_stream imported 'the end' .ended
}

# mentions NODE: how often the log of a node has the id of an event of the third batch.
mentions() {
    grep -raoF "$(sed -n 2051p inputs/imports.ndjson | jq -r .event_id)" "cluster/$1/data" | wc -l
}

# has_more NODE MENTIONS
has_more() { [[ $(mentions "$1") -gt $2 ]]; }

# The third batch reaches the disk of node-3 only, so it is not acknowledged and has to be sent again.
interrupt_import() {
    local before=("$(mentions node-1)" "$(mentions node-2)" "$(mentions node-3)")
    cortado chaos disk-full node-1 --for 10m
    cortado chaos disk-full node-2 --for 10m
    sed -n 2001,3000p inputs/imports.ndjson >&"$pipe"
    await 'the third batch' has_more node-3 "${before[2]}"
    kill_process "$importer"
    close_pipe
    if has_more node-1 "${before[0]}" || has_more node-2 "${before[1]}"; then
        fail 'the third batch is on two disks'
    fi
}

# record_stream NAME OUTPUT…
record_stream() {
    local answers=answers/streams/$1 output id
    mkdir -p "$answers"/{rows,dead}
    cortado events status --stream "$1" --json >"$answers/status.json"
    cortado events check --stream "$1" --json >"$answers/check.json"
    for output in "${@:2}" deadletter.validation deadletter.processing; do
        cortado events tail "$output" --stream "$1" --no-follow >"$answers/rows/$output"
    done
    for id in $(cat "$answers"/rows/deadletter.* | jq -r .dead_id | head -n 30); do
        cortado events dead show "$id" --stream "$1" >"$answers/dead/$id" 2>/dev/null
    done
}

# record_streams NAME…: these streams of the built-in plan, and `brief`.
record_streams() {
    local stream
    for stream in "$@"; do
        record_stream "$stream" analytics.window metrics.daily alerts.anomaly
    done
    record_stream brief analytics.window metrics.daily
}
