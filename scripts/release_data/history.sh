# Sourced by release_data.sh, after sql.sh: tables, a stream and views that have changed, and what they answer.
# shellcheck shell=bash disable=SC2154  # release_data.sh sets $parts, and sql.sh $aggregates.

history_tables=(accounts sales emptied prices offers)
history_views=(daily monthly spent tiers total heavy berlin invoice invoiced recent solvent ended_calls)

# billing is an admin and rita a reader. The token of mallory is revoked.
grant_logins() {
    local who
    mkdir profiles tokens
    cortado init client alice --role client --out profiles/alice
    cortado init token gateway --role publisher --stream usage --json >tokens/gateway.json
    for who in billing:admin rita:reader mallory:admin; do
        cortado init token "${who%:*}" --role "${who#*:}" --json >"tokens/${who%:*}.json"
    done
    cortado revoke "$(jq -r .id tokens/mallory.json)"
    cortado tokens --json >answers/tokens.json
}

# over_the_port STATEMENT…: runs them as billing.
over_the_port() {
    local port
    port=$(sed -n 's/^pg_port = //p' cluster/node-1/node.toml)
    PGPASSWORD=$(jq -r .token tokens/billing.json) psql "postgresql://billing@127.0.0.1:$port/cortado" \
        --no-psqlrc --quiet --no-align --tuples-only --pset 'null=\N' --set ON_ERROR_STOP=1 "${@/#/--command=}"
}

change_tables() {
    seq 300 | jq -r '[., . % 7, "\(. % 50).\(. % 4 * 25)"] | join(",")' | sed '1i id,shop,paid' >inputs/sales.csv
    sql "CREATE TABLE customers (id bigint PRIMARY KEY, name text NOT NULL, plan varchar(8) DEFAULT 'free',
             credit numeric, tags text[], extra jsonb, grace interval, seen timestamp without time zone, spare text);
         INSERT INTO customers VALUES (1, 'acme', 'gold', 1e-40, ARRAY['a', NULL], '{\"seats\": [1, 2]}',
             '1 month 2 days', '2025-10-26 02:30:00', 'x');
         INSERT INTO customers (id, name, credit) VALUES (2, 'zürich/1', 10.5), (3, 'gone', 0), (4, 'poor', -1);
         BEGIN; UPDATE customers SET credit = credit - 0.25 WHERE id = 2; DELETE FROM customers WHERE id = 3; COMMIT;
         INSERT INTO customers (id, name, plan) VALUES (4, 'poor', 'trial'), (5, 'new', 'trial')
             ON CONFLICT (id) DO UPDATE SET plan = excluded.plan;
         ALTER TABLE customers DROP COLUMN spare;
         ALTER TABLE customers ADD COLUMN seats bigint DEFAULT 1;
         ALTER TABLE customers RENAME COLUMN extra TO settings;
         ALTER TABLE customers RENAME TO accounts;
         CREATE VIEW solvent AS SELECT id, name FROM accounts WHERE credit > 0;
         CREATE TABLE sales AS SELECT * FROM 'sales.csv';
         DELETE FROM sales WHERE shop = 3;
         VACUUM sales;
         INSERT INTO sales SELECT id + 300, shop, paid FROM 'sales.csv' WHERE shop = 1;
         UPDATE sales SET paid = paid + 1 WHERE shop = 2;
         CREATE TABLE emptied AS SELECT 1 AS n; TRUNCATE emptied;
         CREATE TABLE prices (model text PRIMARY KEY, tier text, price decimal(18, 6));
         INSERT INTO prices VALUES ('small', 'low', 0.000002), ('large', 'high', 0.000075)"
    printf %s 'INSERT INTO sales VALUES (1000, 0, 9.99)' >inputs/once.sql
    sql -f inputs/once.sql --idempotency-key once
    sql "CREATE TABLE offers AS SELECT 'own' AS model, 7.25 AS price" --cluster profiles/alice
}

# October retires, and the first days of November. There are a conflict and a dead letter.
retire_usage() {
    local statements
    statements=$(<"$parts/history.sql")
    sql "${statements//AGGREGATES/$aggregates}"
    over_the_port "SET TIME ZONE 'Europe/Berlin'" "CREATE MATERIALIZED VIEW berlin WITH (retention = '400d') AS
        SELECT date_trunc('day', time) AS day, sum(tokens / 2) AS halves FROM usage WHERE model LIKE 's%' GROUP BY 1"
    { usage 0 40; usage 38 2; usage 3 1 '.id = "left" | .subject = "left"'; } | publish usage north
    { usage 40 40; usage 77 1 '.data.tokens += 1'; usage 79 1 '.id = "bad" | .data.tokens = "many"'; } | post usage
    await_stream usage 'retired windows' '.retired_before >= "2025-11-03"'
    sql "INSERT INTO first_name VALUES ('3b9d5c1e-77aa-4f02-8c6d-e1f0a2b4c6d8', '2025-10-07', '{\"kind\": \"a\"}');
         ALTER STREAM first_name RENAME TO ended"
    cortado events stop --wait --stream ended
}

# node-4 keeps its folder, and misses all that follows.
lose_a_member() {
    cortado local kill node-4
    await 'node-4 to be out' answers '.tolerance | .out == ["node-4"] and .leaving == []' nodes
}

# `daily` and `monthly` get aggregates that they can't compute for retired events. So does `spent`, by a new price.
replace_views() {
    sql "CREATE OR REPLACE MATERIALIZED VIEW daily AS
         SELECT date_trunc('day', time) AS day, subject, $aggregates, sum(weight) AS weight FROM usage GROUP BY ALL;
         CREATE OR REPLACE MATERIALIZED VIEW monthly AS
         SELECT date_trunc('month', time) AS month, subject, sum(tokens) AS tokens, count(*) AS calls,
             sum(fee * 2) AS fees, max(tokens) AS most FROM usage GROUP BY ALL;
         UPDATE prices SET price = 0.000003 WHERE model = 'small';
         REFRESH MATERIALIZED VIEW spent;
         REFRESH MATERIALIZED VIEW tiers;
         ALTER MATERIALIZED VIEW running RENAME TO total;
         DELETE FROM total WHERE subject = 'left';
         DROP MATERIALIZED VIEW passing"
}

# The first corrections are compacted into parts. The later ones change events of those parts.
correct_usage() {
    sql "INSERT INTO usage (source, id, time, subject, model, tokens) VALUES
             ('sql', 'i1', '2025-11-05 10:00', 'acme', 'large', 1000), ('sql', 'i2', '2025-11-05 11:00', 'acme', 'small', 2000);
         UPDATE usage SET tokens = tokens + 500 WHERE id IN ('e73', 'i1');
         DELETE FROM usage WHERE id = 'e74';
         VACUUM usage;
         ALTER STREAM usage SET (horizon = '2h');
         INSERT INTO usage (source, id, time, subject, tokens) VALUES ('sql', 'i3', '2025-11-06 08:00', 'acme', 3000);
         UPDATE usage SET subject = 'moved' WHERE id = 'e75';
         DELETE FROM usage WHERE id = 'i2';
         UPDATE accounts SET seats = 3 WHERE id = 1"
    usage 1 1 '.id = "too-late"' | post usage
}

record_history() {
    local name
    record_relations stored "${history_tables[@]}" "${history_views[@]}" ended
    record_sql stored usage "SELECT * FROM usage WHERE time >= '2025-11-04'"
    for name in accounts monthly spent invoice; do
        record_sql stored "$name-in-october" "SELECT * FROM $name AT (SNAPSHOT => 'october')"
    done
    record_sql stored usage-in-october "SELECT * FROM usage AT (SNAPSHOT => 'october')"
    mkdir answers/postgres
    for name in accounts berlin invoice; do over_the_port "SELECT * FROM $name" >"answers/postgres/$name"; done
    await 'the published rows' is_published
    record_stream usage monthly spent total heavy audit.statements
    cortado nodes --json >answers/nodes.json
}

# The release goes on with a copy of the stopped cluster, so that the tests know what today's programs must give.
record_later_history() {
    cp -a cluster stopped
    cortado local up
    # Retries, also of the corrected events, and new events.
    usage 72 12 >inputs/more-usage.ndjson
    post usage <inputs/more-usage.ndjson
    cat >inputs/more.sql <<'END'
INSERT INTO usage (source, id, time, subject, tokens) VALUES
    ('sql', 'i3', '2025-11-06 08:00', 'acme', 3000), ('sql', 'i4', '2025-11-06 12:00', 'acme', 4000);
UPDATE usage SET tokens = 7 WHERE id IN ('e73', 'e78', 'e82');
DELETE FROM usage WHERE id IN ('e76', 'i1');
INSERT INTO accounts (id, name, credit) VALUES (2, 'taken', 0), (3, 'moved', 5) ON CONFLICT DO NOTHING;
UPDATE sales SET paid = 0 WHERE shop = 1;
DELETE FROM sales WHERE shop = 2;
INSERT INTO emptied VALUES (2);
END
    sql -f inputs/more.sql
    record_relations continued "${history_tables[@]}" "${history_views[@]}"
    record_sql continued monthly-in-october "SELECT * FROM monthly AT (SNAPSHOT => 'october')"
    cortado local down
    rm -r cluster
    mv stopped cluster
}
