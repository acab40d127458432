# Sourced by release_data.sh: stored tables, streams with columns, and views. answers/sql/ gets their rows.
# shellcheck shell=bash disable=SC2154  # release_data.sh sets $parts.

aggregates='count(*) AS calls, count(model) AS named, count(DISTINCT model) AS models, count_if(cached) AS hits,
    bool_and(cached) AS always, bool_or(cached) AS ever, sum(tokens) AS tokens, sum(fee) AS fees,
    sum(seconds) AS seconds, sum(DISTINCT tokens) AS sizes, sum(tokens) FILTER (WHERE cached) AS saved,
    avg(tokens) AS mean, avg(fee) AS mean_fee, avg(seconds) AS mean_seconds, min(time) AS earliest,
    max(fee) AS dearest, max(due) AS last_due, any_value(model) AS a_model, variance(tokens) AS spread,
    var_pop(fee) AS fee_spread, stddev(seconds) AS jitter, stddev_pop(tokens) AS deviation,
    first(model ORDER BY time) AS first_model, last(tokens ORDER BY time) AS last_tokens,
    arg_min(id, fee) AS cheapest, arg_max(id, seconds) AS slowest, median(tokens) AS middle,
    quantile_cont(seconds, 0.9) AS p90, quantile_disc(fee, 0.25) AS p25'

# sql STATEMENTS [OPTIONS]
sql() { cortado sql --data inputs "$@"; }

# usage FIRST COUNT [FILTER]: events with these numbers, four hours apart from 2025-10-24T03:00:00Z on.
usage() {
    jq -nc --argjson first "$1" --argjson count "$2" 'range($first; $first + $count) as $n | {
        source: "api", id: "e\($n)", time: (1761274800 + $n * 14400 | todate), subject: ["acme", "zürich/1"][$n % 2],
        spare: "x", data: {
            model: ["small", "large", "unpriced", "small", null][$n % 5], tokens: ($n * 37 % 101),
            fee: "0.\(100000 + $n * 7919 % 1000)", seconds: ($n % 13 / 10), cached: ($n % 3 == 0),
            due: "2025-12-\(10 + $n % 19)", weight: $n, region: ["north", "south", "west"][$n % 3]
        }
    } | '"${3:-.}"
}

# post STREAM: posts standard input with the publisher's token.
post() { http node-1 gateway "streams/$1/events" --retry 10 --data-binary @-; }

grant_sql_access() {
    mkdir profiles tokens
    cortado init client alice --role client --out profiles/alice
    cortado init token gateway --role publisher --stream usage --stream by_uuid --stream by_time --json \
        >tokens/gateway.json
}

store_tables() {
    write_orders inputs/orders true
    sql "CREATE TABLE kinds (n bigint, d decimal(38, 9), f double, t text, b boolean, u uuid, day date, at timestamp);
         INSERT INTO kinds VALUES (-9223372036854775807, 12345678901234567890.123456789, 0.1, 'a, \"b\" ñ', true,
             '3b9d5c1e-77aa-4f02-8c6d-e1f0a2b4c6d8', '2024-02-29', '2024-02-29 23:59:59.123456789');
         INSERT INTO kinds (n, t) VALUES (0, ''), (NULL, NULL);
         CREATE TABLE sales AS SELECT * FROM 'orders/sales/1.csv';
         INSERT INTO sales SELECT * FROM 'orders/sales/2.csv';
         INSERT INTO sales SELECT * FROM sales WHERE shop = 1;
         CREATE TABLE prices (model text, price decimal(18, 6));
         INSERT INTO prices VALUES ('small', 0.000002), ('large', 0.000075);
         CREATE TABLE no_rows (n bigint);
         CREATE TABLE dropped AS SELECT 1 AS n; DROP TABLE dropped;
         CREATE TABLE again AS SELECT 1 AS n; DROP TABLE again; CREATE TABLE again AS SELECT 'second' AS life"
    sql "CREATE TABLE offers AS SELECT 'own' AS model, 7.25 AS price; INSERT INTO offers VALUES ('more', 1.50)" \
        --cluster profiles/alice
}

# The first part of the stream `usage`, of which the webhook takes every row.
start_meters() {
    local statements
    start_webhook
    statements=$(<"$parts/meters.sql")
    statements=${statements#*$'\n'}
    statements=${statements//AGGREGATES/$aggregates}
    printf '%s\n' "${statements//URL/$(<answers/webhook-url)}" >inputs/meters.sql
    sql -f inputs/meters.sql
    { usage 0 40; usage 38 2; } | publish usage north
    await 'the rows of spent' is_published
    await_stream usage deliveries '.webhooks[0] | .delivered > 0 and .waiting == 0'
    usage 0 9 | publish ended north
    cortado events stop --wait --stream ended
}

is_published() { answers 'all(.views[]; .pending == 0)' events check --stream usage; }

# The second part, of which the webhook takes nothing. Columns and the joined table change, and windows retire.
continue_meters() {
    refuse_rows
    sql "ALTER STREAM usage ADD COLUMN region text AS (data.region);
         ALTER STREAM usage ALTER COLUMN weight TYPE decimal(30, 2);
         ALTER STREAM usage DROP COLUMN spare;
         ALTER STREAM usage SET (quota_bytes = 100000000);
         DROP MATERIALIZED VIEW dropped_view;
         INSERT INTO prices VALUES ('unpriced', 1)"
    { usage 40 40 '.data.weight += 0.25'; usage 79 1 '.id = "bad" | .data.tokens = "many"'; } | post usage
    await_stream usage 'retired windows' '.retired_before >= "2025-11-03"'
    usage 1 1 '.id = "too-late"' | post usage
    sql 'CREATE MATERIALIZED VIEW regions AS SELECT region, sum(weight) AS weight FROM usage GROUP BY ALL'
    await_stream usage 'refused rows' '.webhooks[0].waiting > 0'
}

# keyed ID TIME WHO N
keyed() { printf '{"id":"%s","time":"2025-10-07T%s","who":"%s","n":%s}\n' "$@"; }

# Keys in their usual spelling (ann) and in another one (bob), and two dead letters, one of them corrected (dan).
fill_typed_keys() {
    local stream
    keyed 3b9d5c1e-77aa-4f02-8c6d-e1f0a2b4c6d1 08:00:00Z ann 1 \
        3B9D5C1E77AA4F028C6DE1F0A2B4C6D2 10:00:00.000+02:00 bob 20 \
        3b9d5c1e-77aa-4f02-8c6d-e1f0a2b4c6d4 08:00:00Z dan 4000 >inputs/keyed.ndjson
    for stream in by_uuid by_time; do
        keyed 3b9d5c1e-77aa-4f02-8c6d-e1f0a2b4c6d3 08:00:00Z cat 300.5 \
            3b9d5c1e-77aa-4f02-8c6d-e1f0a2b4c6d4 08:00:00Z dan 4.5 | publish "$stream" faulty
        post "$stream" <inputs/keyed.ndjson
    done
}

# interrupt_statement NAME STATEMENT: kills the client after a batch. The rate makes the client pause there.
interrupt_statement() {
    local known job
    known=$(cortado jobs --json | jq -c 'map(.job)')
    cortado sql --data inputs --upload-rate 50000 "$2" &
    job="map(select(.job | IN(${known}[]) | not))[0]"
    await "a batch of $1" answers "$job.tables[0].batches >= 4" jobs
    kill_process $!
    mkdir -p "answers/jobs/$1"
    cortado jobs --json | jq -j "$job.job" >"answers/jobs/$1/id"
    answers '.state == "uploading"' status "$(id_of "$1")" || fail "the upload of $1 has ended"
}

interrupt_statements() {
    local files="'orders/sales/*.csv'"
    interrupt_statement create "CREATE TABLE pending AS SELECT * FROM $files"
    interrupt_statement insert "INSERT INTO sales SELECT * FROM $files"
    interrupt_statement query "SELECT shop, model, count(*), sum(paid * price) FROM $files, prices GROUP BY ALL"
}

# record_sql FOLDER NAME STATEMENTS
record_sql() {
    mkdir -p "answers/sql/$1"
    printf %s "$3" >"answers/sql/$1/$2.sql"
    sql "$3" >"answers/sql/$1/$2.csv"
}

# record_relations FOLDER NAME…
record_relations() {
    local name
    for name in "${@:2}"; do record_sql "$1" "$name" "SELECT * FROM $name"; done
}

record_tables_and_views() {
    local stream
    record_relations stored kinds sales prices no_rows again offers daily monthly total sliding failing spent \
        regions by_uuid by_uuid_calls by_time by_time_calls ended ended_calls
    record_sql stored usage "SELECT * FROM usage WHERE time >= '2025-11-04'"
    sql 'SHOW TABLES; SHOW STREAMS; SHOW VIEWS; DESCRIBE kinds; DESCRIBE usage; DESCRIBE daily' --format ndjson \
        >answers/sql/catalog.ndjson
    await 'the published rows' is_published
    record_stream usage spent daily
    for stream in by_uuid by_time ended; do record_stream "$stream" "${stream}_calls"; done
}

# The release goes on with a copy of the stopped cluster, so that the tests know what today's programs must give.
record_the_future() {
    local name
    cp -a cluster stopped
    cortado local up
    for name in create insert query; do
        cortado resume "$(id_of "$name")" --data inputs --out "answers/jobs/$name/result"
    done
    for name in pending sales; do
        record_sql resumed "$name" "SELECT *, count(*) FROM $name GROUP BY ALL"
    done
    # Retries, new events, and a late one.
    { usage 76 16 '.data.weight += 0.25'; usage 70 1 '.id = "late"'; } >inputs/more-usage.ndjson
    post usage <inputs/more-usage.ndjson
    record_relations continued daily monthly total failing spent regions
    record_sql continued sliding "SELECT * FROM sliding WHERE window_end >= '2025-11-05'"
    record_sql continued usage "SELECT * FROM usage WHERE time >= '2025-11-06'"
    cortado local down
    rm -r cluster
    mv stopped cluster
}
