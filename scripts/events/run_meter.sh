#!/usr/bin/env bash
# Meters invented API usage with plans/meter.sql. The events have retries, late arrivals and bad values, and the
# stream's coordinator is killed meanwhile. Then each customer's month is compared with a sum made by Python.
# Exit code 4 says that a sum differs.
#
#   scripts/events/run_meter.sh
#   RATE=2000 SECONDS_OF_EVENTS=60 scripts/events/run_meter.sh
#   CHAOS=1 RUNS=10 SEED=100 scripts/events/run_meter.sh    with the random faults of run_chaos.sh; seeds 100 to 109
#   DEMO_DIR=/elsewhere scripts/events/run_meter.sh         folder of cluster and outputs, not ./demo/events
# shellcheck source=scripts/events/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

stream=usage
rate=${RATE:-1000}
seconds=${SECONDS_OF_EVENTS:-20}
seed=${SEED:-1}
events=$demo/usage.ndjson

# Runs in the background: its process id is that of the sender.
send() { TOKEN=$token exec python3 scripts/events/meter/send.py "$events" "$demo/nodes.json" --rate "$rate"; }

# Kills the coordinator when a third of the events has arrived.
kill_coordinator() {
    local received
    until received=$(field received) && [[ ${received:-0} -ge $((rate * seconds / 3)) ]]; do
        kill -0 "$sender" 2>/dev/null || break
        sleep 0.2
    done
    show cortado local kill "$(field coordinator)"
}

# compare NAME QUERY: compares the months that a query gives with the events.
compare() {
    echo "\$ cortado sql \"$2\""
    "$bin/cortado" sql --timeout 120 "$2" >"$demo/$1.csv"
    python3 scripts/events/meter/compare.py "$events" "$demo/$1.csv"
}

for ((run = 0; run < ${RUNS:-1}; run++, seed++)); do
    end_all
    heading "Run with seed $seed: start the nodes, the stream and its views"
    if [[ ${CHAOS:-0} == 0 ]]; then start_cluster 3 --reviver none; else start_cluster 5 --allow-chaos; fi
    show cortado sql -f plans/meter.sql
    token=$("$bin/cortado" init token gateway --role admin)
    "$bin/cortado" nodes --json >"$demo/nodes.json"

    heading "Post six weeks of usage in $seconds s, and query the total meanwhile"
    python3 scripts/events/meter/generate.py --seed "$seed" --calls $((rate * seconds)) >"$events"
    send & sender=$!
    pids=("$sender")
    if [[ ${CHAOS:-0} == 0 ]]; then
        kill_coordinator
    else
        faults "$seed" "$seconds" & pids+=("$!")
        wait "$!" || fail "the faults did not end: see $demo/chaos-$seed.log"
    fi
    wait "$sender"
    pids=()

    heading "Each customer's month: from both views, and from the events"
    compare monthly 'SELECT * FROM monthly'
    compare hourly "SELECT date_trunc('month', hour) AS month, subject, sum(tokens) AS tokens, sum(calls) AS calls
    FROM hourly GROUP BY ALL"
    compare usage "SELECT date_trunc('month', time) AS month, subject, sum(tokens * price) AS cost
    FROM usage WHERE type = 'prompt' GROUP BY ALL"
    show cortado sql --format table 'SELECT * FROM monthly ORDER BY cost DESC LIMIT 5'

    heading 'End the stream, and check the published rows'
    show cortado events stop --stream usage --wait --yes --timeout 120
    "$bin/cortado" events tail monthly --stream usage --no-follow >"$demo/monthly.ndjson"
    python3 scripts/events/meter/compare.py "$events" "$demo/monthly.ndjson"
    show cortado events check --stream usage
done
