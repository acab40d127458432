#!/usr/bin/env bash
# Makes the data folders of a release again: runs a cluster of its programs, stops it, and writes the
# archives tests/releases/RELEASE/data-*.tar.xz. tests/releases/README.md says what they hold.
#
#   scripts/release_data.sh ed6a1c2
#
#   RELEASE_BIN=DIR    the release's cortado and cortado-node; by default they are built from git
#   WEBHOOK_BIN=FILE   the program tests/src/bin/webhook.rs; by default it is built
#
# Needs git, GNU tar, xz, jq, curl, psql and faketime. Stops everything that it has started, also after Ctrl-C.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

repository=$PWD
parts=$repository/scripts/release_data
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
release=${1:-}

# shellcheck source=scripts/release_data/cluster.sh
. "$parts/cluster.sh"
# shellcheck source=scripts/release_data/jobs.sh
. "$parts/jobs.sh"
# shellcheck source=scripts/release_data/access.sh
. "$parts/access.sh"
# shellcheck source=scripts/release_data/streams.sh
. "$parts/streams.sh"
# shellcheck source=scripts/release_data/sql.sh
. "$parts/sql.sh"
# shellcheck source=scripts/release_data/history.sh
. "$parts/history.sh"
# shellcheck source=scripts/release_data/partition.sh
. "$parts/partition.sh"
# shellcheck source=scripts/release_data/billing.sh
. "$parts/billing.sh"

# folder_of_6ca0030 STOP
folder_of_6ca0030() {
    start_cluster
    write_datasets
    finish_job coffee coffee coffee
    configure 'slots = 16' 'max_running_jobs = 6' 'job_ttl_seconds = 604800' 'drain_seconds = 25' \
        'disk_reserve_mib = 64' 'workers = 2'
    finish_jobs
    remove_a_node drain
    cancel_job
    interrupt_uploads
    record_cluster
    stop_nodes "$1"
    pack "$1"
}

# folder_of_10ae1ea STOP
folder_of_10ae1ea() {
    start_cluster --allow-chaos
    write_datasets
    finish_job coffee coffee coffee
    configure 'slots = 16' 'max_running_jobs = 6' 'job_ttl_seconds = 604800' 'drain_seconds = 25' \
        'disk_reserve_mib = 64' 'workers = 2' 'memory_mib = 64' 'upload_idle_seconds = 20' \
        'rereplicate_after_seconds = 90' 'log = "info"' 'log_format = "json"' \
        'http_bind = "127.0.0.1"' 'http_readers = "local"' 'http_hosts = ["cortado.test"]'
    grant_access
    start_events
    finish_jobs
    fail_job
    delete_job
    remove_a_node forget
    send_datasets
    cancel_job
    continue_events
    retire_windows
    end_stream
    interrupt_uploads
    begin_import
    record_streams events over imports imported
    record_cluster
    interrupt_import
    stop_nodes "$1"
    pack "$1"
}

# folder_of_plans STOP
folder_of_plans() {
    start_cluster
    write_datasets
    finish_job coffee coffee coffee
    grant_access
    start_events
    finish_jobs
    delete_job
    send_datasets
    cancel_job
    continue_events
    retire_windows
    end_stream
    interrupt_uploads
    record_streams events over
    record_cluster
    stop_nodes "$1"
    pack "$1"
}

# sql_of_302e073 STOP
sql_of_302e073() {
    start_cluster
    grant_sql_access
    store_tables
    start_meters
    configure 'job_ttl_seconds = 604800'
    continue_meters
    fill_typed_keys
    interrupt_statements
    record_tables_and_views
    stop_nodes "$1"
    record_the_future
    pack "$1"
}

# history_of_e6832cd STOP
history_of_e6832cd() {
    start_cluster --nodes 4 --zones 3
    configure 'rereplicate_after_seconds = 5' 'job_ttl_seconds = 604800'
    grant_logins
    change_tables
    retire_usage
    sql 'CREATE SNAPSHOT october'
    lose_a_member
    replace_views
    correct_usage
    record_history
    cortado backup create backup --json >answers/backup.json
    stop_nodes "$1"
    record_later_history
    pack "$1"
}

partition_of_e6832cd() {
    start_cluster --allow-chaos
    cut_the_coordinator_off
    stop_nodes stopped
    pack partitioned
}

# The meters of sql.sh, with corrections and a displaced event.
meters_of_ed6a1c2() {
    continue_meters
    displace_an_event
    correct_meters
    record_meters stored "$@"
}

shop_of_ed6a1c2() {
    start_cluster
    grant_sql_access
    store_tables
    start_meters
    add_a_view_without_retention
    open_the_shop
    retire_windows
    meters_of_ed6a1c2 "${meter_relations[@]}" "${shop_relations[@]}"
    record_sql stored grants 'SHOW GRANTS'
    record_stream brief analytics.window metrics.daily
    record_outputs
    kill_before_the_relay
    on_a_copy record_later_shop
    on_a_copy derive_a_token
    pack killed
}

held_of_ed6a1c2() {
    start_cluster
    hold_at_protocol_24
    grant_sql_access
    store_tables
    start_meters
    add_a_view_without_retention
    meters_of_ed6a1c2 "${meter_relations[@]}"
    record_outputs
    stop_nodes killed
    on_a_copy record_later_meters "${meter_relations[@]}"
    pack held
}

grown_of_ed6a1c2() {
    start_cluster --nodes 1
    grow_from_one_node
    stop_nodes stopped
    pack grown
}

bin=$(scripts/build_release.sh "$release")
PATH=$bin:$PATH
case $release in
    6ca0030)
        folder_of_6ca0030 killed
        ;;
    10ae1ea)
        use_webhook
        folder_of_10ae1ea stopped
        folder_of_10ae1ea killed
        ;;
    302e073)
        use_webhook
        folder_of_plans stopped
        sql_of_302e073 killed
        ;;
    e6832cd)
        use_webhook
        folder_of_plans stopped
        history_of_e6832cd killed
        partition_of_e6832cd
        ;;
    ed6a1c2)
        use_webhook
        folder_of_plans stopped
        shop_of_ed6a1c2
        held_of_ed6a1c2
        grown_of_ed6a1c2
        ;;
esac
