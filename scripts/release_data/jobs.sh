# Sourced by release_data.sh: jobs in every state. answers/jobs/NAME/ gets what the release says of each.
# shellcheck shell=bash disable=SC2154  # release_data.sh sets $repository and $parts.

# sales FIRST COUNT: rows of the table `sales`. They repeat, so that they compress well.
sales() {
    awk -v first="$1" -v count="$2" 'BEGIN {
        for (row = first; row < first + count; row++) {
            n = row % 40
            printf "order-%d,%d,%d.%02d,2024-%02d-%02d 10:%02d:07.25,%d,", n, n % 5, 3 + n, n * 7 % 100,
                1 + n % 12, 1 + n % 28, n, n % 9
            print "coffee and cake for a table by the window; paid by card; the guest wants a receipt"
        }
    }'
}

# Rows that every release rejects, and one whose division by zero fails in one query only.
bad_sales() {
    printf '%s\n' \
        'few,1' \
        'many,1,1.00,2024-01-01 10:00:00,1,note,more' \
        'no-amount,1,,2024-01-01 10:00:00,1,note' \
        'word,1,much,2024-01-01 10:00:00,1,note' \
        'precise,1,1.005,2024-01-01 10:00:00,1,note' \
        'no-day,1,1.00,2024-02-30 10:00:00,1,note' \
        'nobody,1,1.00,2024-01-01 10:00:00,0,"a ""quoted"" note, with a comma"'
}

# Rows that 6ca0030 and 10ae1ea read differently.
changed_sales() {
    printf '%s\n' \
        'exponent,1,1.5e2,2024-01-01 10:00:00,1,note' \
        'brackets,1,(3.75),2024-01-01 10:00:00,1,note' \
        'minus-behind,1,3.75-,2024-01-01 10:00:00,1,note' \
        'blanks,1, 2.50 ,2024-01-01 10:00:00,1,note' \
        'wide,1,123456789012345678901.00,2024-01-01 10:00:00,1,note' \
        'null-word,NULL,1.00,2024-01-01 10:00:00,1,note' \
        'offset,2,1.00,2024-01-31T23:30:00-02:00,1,note' \
        'slashes,2,1.00,2024/01/31 10:00:00,1,note' \
        'nanoseconds,2,1.00,2024-01-01 10:00:00.123456789,1,note'
}

# write_orders DIR ROWS: small files, then one of three batches. The command ROWS adds rows to each.
write_orders() {
    local header=id,shop,paid,at,guests,note file
    mkdir -p "$1/sales"
    printf '%s\n' id,name 0,Harbour 1,Market 2,Station '3,"Old Town, north"' four,Airport >"$1/shops.csv"
    for file in 1 2 3; do
        { echo "$header"; sales "$file" 30; "$2"; sales 0 5; } >"$1/sales/$file.csv"
    done
    { echo "$header"; for file in 1 2 3; do sales 0 6500; "$2"; done; } >"$1/sales/4.csv"
}

write_rides() {
    mkdir -p inputs/rides/{rides,bikes}
    printf '%s\n' model,maker,since 1,Arrow,2020-03-01 2,Breeze,2022-11-15 >inputs/rides/models.csv
    printf '%s\n' bike,model,weight b0,1,14.5 b1,2,12.0 b2,,17.3 b2,1,17.4 >inputs/rides/bikes/all.csv
    awk 'BEGIN {
        print "ride_id,bike,metres,fare,started"
        for (n = 1; n <= 200; n++)
            printf "r%d,%s,%d,%s,%d-%02d-%02d %02d:15:00\n", n, n % 7 ? "b" n % 4 : "",
                n % 50 ? n * 173 % 9000 : 3000000, n % 6 ? n % 11 ".125" : "",
                2023 + n % 2, 1 + n % 12, 1 + n % 28, n % 24
    }' >inputs/rides/rides/all.csv
}

write_datasets() {
    mkdir inputs/coffee
    git -C "$repository" archive 10ae1ea:data/sample | tar -x -C inputs/coffee
    git -C "$repository" show "$release:plans/rides.toml" >inputs/rides.toml
    cp "$parts/orders.toml" inputs
    write_rides
    write_orders inputs/orders bad_sales
    write_orders inputs/changed changed_sales
}

id_of() { cat "answers/jobs/$1/id"; }

# name_job NAME DATASET: gives a new job an id and a folder for the answers.
name_job() {
    mkdir -p "answers/jobs/$1"
    printf '01900000-0000-7000-8000-%012x' "$(find answers/jobs -mindepth 1 -maxdepth 1 | wc -l)" \
        >"answers/jobs/$1/id"
    printf 'inputs/%s' "$2" >"answers/jobs/$1/data"
}

# record_result NAME
record_result() {
    local answers=answers/jobs/$1 job
    job=$(id_of "$1")
    cortado result "$job" --out "$answers/result"
    cortado rejects "$job" --json >"$answers/rejects.ndjson"
    cortado verify "$job" --recompute "$(<"$answers/data")" --json >"$answers/verify.json"
}

# finish_job NAME PLAN DATASET [OPTIONS]
finish_job() {
    name_job "$1" "$3"
    cortado run "$2" --data "inputs/$3" --job "$(id_of "$1")" --out "answers/jobs/$1/result" "${@:4}"
    record_result "$1"
}

finish_jobs() {
    finish_job orders inputs/orders.toml orders
    finish_job changed inputs/orders.toml changed
    finish_job rides inputs/rides.toml rides
}

# interrupt_upload NAME DATASET: kills the client after the first batch of the large file. The rate
# makes the client pause there for ten seconds.
interrupt_upload() {
    local job
    name_job "$1" "$2"
    job=$(id_of "$1")
    cortado run inputs/orders.toml --data "inputs/$2" --job "$job" --upload-rate 100000 &
    await "batches of $1" answers 'any(.tables[]; .name == "sales" and .batches >= 4)' status "$job"
    kill_process $!
    answers '.state == "uploading"' status "$job" || fail "the upload of $1 has ended"
}

# The results of these uploads must become those of the jobs `orders` and `changed`.
interrupt_uploads() {
    interrupt_upload orders-upload orders
    interrupt_upload changed-upload changed
}

cancel_job() {
    interrupt_upload cancelled orders
    cortado cancel "$(id_of cancelled)"
}

delete_job() {
    name_job deleted rides
    cortado run inputs/rides.toml --data inputs/rides --job "$(id_of deleted)" --out deleted
    rm -r deleted
    cortado delete "$(id_of deleted)"
}

# The result of so many rows does not fit the memory of a node.
fail_job() {
    local job
    name_job failed large
    job=$(id_of failed)
    cp -r inputs/orders inputs/large
    sales 0 40000 >>inputs/large/sales/4.csv
    cortado run inputs/orders.toml --data inputs/large --job "$job" --detach
    await 'the job to fail' answers '.state == "failed"' status "$job"
    rm -r inputs/large
}
