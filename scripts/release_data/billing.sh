# Sourced by release_data.sh, after sql.sh and history.sh: what release ed6a1c2 stores beside the meters of sql.sh.
# shellcheck shell=bash disable=SC2154  # release_data.sh sets $parts, and `answers` sets $answer.

meter_relations=(kinds sales prices no_rows again offers daily monthly total failing spent regions ended ended_calls)
shop_relations=(shop.customers shop.invoices shop.numbers by_subject {,plain_,kept_}in_{cortado,postgres})

# Runs a command under a clock that is nine years ahead, so that what it makes lasts nearly as long as the certificates.
# `faketime` itself would wait for the nodes that the command starts.
in_nine_years() { LD_PRELOAD=$(faketime -f +0 printenv LD_PRELOAD) FAKETIME=+9y FAKETIME_DONT_FAKE_MONOTONIC=1 "$@"; }

# Begins again with empty folders, since the first start has promised the newer protocol.
hold_at_protocol_24() {
    cortado local down
    rm -r cluster/node-*/data
    sed -i '1i max_protocol = 24' cluster/node-*/node.toml
    cortado local up
    answers '.protocol == 24' nodes || fail "the cluster is not held: $answer"
}

# The view `days` names no retention, so it loses its windows with the stream's events.
add_a_view_without_retention() {
    sql "CREATE MATERIALIZED VIEW days AS
         SELECT date_trunc('day', time) AS day, subject, sum(tokens) AS tokens FROM usage GROUP BY ALL"
}

open_the_shop() {
    local who
    for who in billing:admin finance:member portal:member; do
        cortado init token "${who%:*}" --role "${who#*:}" --json >"tokens/${who%:*}.json"
    done
    cortado init token expiring --role reader --expires 3650d --json >tokens/expiring.json
    sql -f "$parts/shop.sql"
    printf %s "UPDATE shop.customers SET seats = seats + 5 WHERE name = 'acme'" >inputs/once.sql
    in_nine_years cortado sql -f inputs/once.sql --idempotency-key once
}

# The event `twice` counts for acme, until an earlier one with its id arrives, for another subject and day.
displace_an_event() {
    usage 70 1 '.id = "twice" | .time = "2025-11-05T00:10:00Z" | .subject = "acme"' | post usage
    await 'the published rows' is_published
    usage 71 1 '.id = "twice" | .time = "2025-11-04T23:50:00Z" | .subject = "zürich/1"' | post usage
    [[ $(sql "SELECT subject FROM usage WHERE id = 'twice'") == $'subject\nzürich/1' ]] || fail 'no event is displaced'
}

correct_meters() {
    sql "INSERT INTO usage (source, id, time, subject, model, tokens) VALUES
             ('sql', 'i1', '2025-11-06 01:00', 'acme', 'large', 1001), ('sql', 'i2', '2025-11-06 02:00', 'acme', 'small', 2001);
         UPDATE usage SET tokens = tokens + 500 WHERE id IN ('e73', 'i1');
         DELETE FROM usage WHERE id = 'e74';
         CREATE SNAPSHOT november"
}

# record_meters FOLDER NAME…
record_meters() {
    record_relations "$@"
    record_sql "$1" usage "SELECT * FROM usage WHERE time >= '2025-11-06'"
    record_sql "$1" days "SELECT * FROM days WHERE day >= '2025-11-06' AND day < '2025-11-10'"
    record_sql "$1" monthly-in-november "SELECT * FROM monthly AT (SNAPSHOT => 'november')"
}

record_outputs() {
    await 'the published rows' is_published
    record_stream usage spent daily
    cortado tokens --json >answers/tokens.json
    record_cluster
    cortado backup create backup --json >answers/backup.json
}

# Commits a spending while the coordinator of its stream is paused, and kills all nodes before another one takes over.
# So the stream lacks the event, which waits in the outbox.
kill_before_the_relay() {
    local coordinator other address
    coordinator=$(cortado events status --stream spendings --json | jq -r .coordinator)
    answers true nodes
    other=$(jq --arg node "$coordinator" 'first(.members[] | select(.id != $node))' <<<"$answer")
    address="postgresql://billing:$(jq -r .token tokens/billing.json)@$(jq -r .pg_addr <<<"$other")/cortado"
    psql -X "$address" --set ON_ERROR_STOP=1 -c 'BEGIN' -c 'UPDATE wallets SET credit = credit - 25' \
        -c "INSERT INTO spendings (id, amount) VALUES ('waiting', 25)" \
        -c "\\! cortado local pause $coordinator; touch paused" -c COMMIT >committed 2>&1 &
    await 'the coordinator to be paused' test -f paused
    await 'the commit' has_credit "$address" 65
    stop_nodes killed
    wait $! || true
    ! grep -x COMMIT committed || fail 'the commit was relayed; run this again'
    rm paused committed
}

# has_credit ADDRESS CREDIT
has_credit() { [[ $(psql -XAt "$1" -c 'SELECT credit FROM wallets') == "$2" ]]; }

# on_a_copy COMMAND…: the release goes on with a copy of the stopped cluster.
on_a_copy() {
    cp -a cluster stopped
    "$@"
    cortado local down
    rm -r cluster
    mv stopped cluster
}

# record_later_meters NAME…: retries, new events and a late one, and then statements.
record_later_meters() {
    cortado local up
    { usage 73 19 '.data.weight += 0.25'; usage 78 1 '.id = "late"'; } >inputs/more-usage.ndjson
    post usage <inputs/more-usage.ndjson
    record_meters continued "$@"
    cat >>inputs/more.sql <<'END'
INSERT INTO usage (source, id, time, subject, tokens) VALUES ('sql', 'i3', '2025-11-07 12:00', 'acme', 4001);
UPDATE usage SET tokens = 7 WHERE id IN ('e78', 'i1');
DELETE FROM usage WHERE id IN ('e79', 'i2');
DELETE FROM sales WHERE shop = 2;
END
    sql -f inputs/more.sql
    record_meters changed "$@"
}

record_later_shop() {
    cat >inputs/more.sql <<'END'
INSERT INTO shop.customers (name) VALUES ('new');
INSERT INTO shop.invoices (customer, total) SELECT id, 3 FROM shop.customers WHERE name = 'new';
DELETE FROM shop.customers WHERE name = 'zürich/1';
INSERT INTO in_cortado (id, n) VALUES (2, 3);
INSERT INTO in_postgres (id, n) VALUES (2, 4);
END
    record_later_meters "${meter_relations[@]}" "${shop_relations[@]}"
    record_relations relayed wallets spent_in_all
    record_sql relayed spendings 'SELECT id, amount FROM spendings'
}

# A derived token is not stored, and lasts a year at most.
derive_a_token() {
    in_nine_years cortado local up
    http node-1 portal tokens --retry 10 --data '{"subject": "acme", "expires_in": 31536000}' >tokens/acme.json
}

# A table and a stream get rows on one node, and more after two others have joined.
grow_from_one_node() {
    sql "CREATE TABLE invoices (id bigint PRIMARY KEY, cents bigint);
         CREATE STREAM usage (id text PRIMARY KEY, time timestamp, tokens bigint AS (data.tokens)) WITH (time = 'time');
         CREATE MATERIALIZED VIEW total AS SELECT count(*) AS calls, sum(tokens) AS tokens FROM usage;
         INSERT INTO invoices VALUES (1, 100), (2, 250)"
    usage 0 150 | publish usage early
    cortado local add --count 2
    await 'the new nodes to take roles' answers 'all(.members[]; .reason == null)' nodes
    await 'the moves to end' answers '.moves == []' ring
    for id in {3..8}; do sql "INSERT INTO invoices VALUES ($id, $id)"; done
    usage 150 150 | publish usage late
    record_relations stored invoices usage total
    record_cluster
}
