# Sourced by release_data.sh: lets both sides of a partition insert events under the same numbers.
# shellcheck shell=bash disable=SC2154  # `answers` sets $answer.

# Cuts the stream's coordinator off, while sessions there commit. Its name goes to answers/cut-off, and the ids of
# the acknowledged INSERTs to answers/acknowledged.
cut_the_coordinator_off() {
    local cut token minority majority number
    cortado sql "CREATE STREAM usage (id text PRIMARY KEY, time timestamp) WITH (time = 'time');
                 CREATE MATERIALIZED VIEW ids AS SELECT id, count(*) AS n FROM usage GROUP BY id"
    token=$(cortado init token billing --role admin)
    cut=$(cortado events status --stream usage --json | jq -r .coordinator)
    echo "$cut" >answers/cut-off
    answers true nodes
    minority=$(jq -r --arg cut "$cut" 'first(.members[] | select(.id == $cut)).pg_addr' <<<"$answer")
    majority=$(jq -r --arg cut "$cut" 'first(.members[] | select(.id != $cut)).pg_addr' <<<"$answer")
    for number in {1..8}; do
        psql -X "postgresql://billing:$token@$minority/cortado" \
            -c "BEGIN; INSERT INTO usage VALUES ('minority-$number', now())" \
            -c "\\! touch inputs/begun-$number; until test -f inputs/cut; do sleep 0.01; done" \
            -c COMMIT >"answers/minority-$number" 2>&1 &
        await 'a transaction to begin' test -f "inputs/begun-$number"
    done
    cortado chaos partition "$cut" --for 14s
    touch inputs/cut
    for number in {1..40}; do
        psql -Xq "postgresql://billing:$token@$majority/cortado" -c "INSERT INTO usage VALUES ('majority-$number', now())"
        echo "majority-$number" >>answers/acknowledged
    done
    wait || true
    for number in {1..8}; do
        ! grep -qx COMMIT "answers/minority-$number" || echo "minority-$number" >>answers/acknowledged
    done
    grep -q 'two different entries.*publisher' cluster/node-*/node.log ||
        fail 'the two sides have used different lanes; run this again'
}
