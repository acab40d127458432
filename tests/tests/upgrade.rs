//! Today's programs open the data folders that released programs wrote (`tests/releases/README.md`).
//!
//! The expected values are the answers of the released programs. Each test checks them after the first
//! start, which may migrate the data, and again after all nodes were killed and started once more.

mod access;
mod adoption;
mod answers;
mod datasets;
mod grown;
mod history;
mod imports;
mod jobs;
mod keys;
mod meters;
mod partition;
mod shop;
mod sql;
mod streams;
mod views;

/// Makes a module with one test for each check, on a fresh copy of the archive.
macro_rules! tests_of {
    ($name:ident, $archive:literal, [$($module:ident::$check:ident),* $(,)?]) => {
        mod $name {
            $(
                #[test]
                fn $check() {
                    let cluster = tests::cluster::Released::unpack($archive);
                    super::$module::$check(&cluster);
                    super::answers::assert_no_errors(&cluster);
                }
            )*
        }
    };
}

tests_of!(
    of_6ca0030,
    "6ca0030/data-killed",
    [
        jobs::members_and_jobs_are_as_they_were,
        jobs::finished_jobs_are_computed_again_to_the_same_bytes,
        jobs::an_upload_goes_on,
        jobs::rows_that_releases_read_differently_keep_their_rules,
        access::the_profile_has_all_rights,
    ]
);

/// The same for an archive with every kind of state.
macro_rules! all_tests_of {
    ($name:ident, $archive:literal) => {
        tests_of!(
            $name,
            $archive,
            [
                jobs::members_and_jobs_are_as_they_were,
                jobs::finished_jobs_are_computed_again_to_the_same_bytes,
                jobs::an_upload_goes_on,
                jobs::rows_that_releases_read_differently_keep_their_rules,
                jobs::a_deleted_job_stays_deleted,
                access::the_profile_has_all_rights,
                access::certificates_and_tokens_keep_their_roles_and_revocations,
                datasets::datasets_run_jobs_and_a_file_goes_on_by_tus,
                streams::streams_are_as_they_were,
                streams::a_stream_goes_on_with_its_cursors_schemas_and_audit_file,
                streams::a_webhook_gets_the_rows_that_it_has_not_taken,
                streams::retired_windows_stay_retired,
                imports::an_interrupted_publisher_goes_on,
                imports::a_batch_that_is_sent_again_agrees_with_its_old_copy,
                imports::a_stream_gets_newer_rules_while_a_publisher_is_interrupted,
            ]
        );
    };
}

all_tests_of!(of_10ae1ea_stopped, "10ae1ea/data-stopped");
all_tests_of!(of_10ae1ea_killed, "10ae1ea/data-killed");

tests_of!(
    of_302e073_stopped,
    "302e073/data-stopped",
    [
        jobs::members_and_jobs_are_as_they_were,
        jobs::an_upload_goes_on,
        jobs::rows_that_releases_read_differently_keep_their_rules,
        jobs::a_deleted_job_stays_deleted,
        access::certificates_and_tokens_keep_their_roles_and_revocations,
        datasets::datasets_run_jobs_and_a_file_goes_on_by_tus,
        streams::streams_are_as_they_were,
        streams::a_stream_goes_on_with_its_cursors_schemas_and_audit_file,
        streams::a_webhook_gets_the_rows_that_it_has_not_taken,
        streams::retired_windows_stay_retired,
    ]
);

tests_of!(
    of_302e073_killed,
    "302e073/data-killed",
    [
        sql::tables_streams_and_views_are_as_they_were,
        sql::tables_wait_for_a_dead_member_until_it_is_forgotten,
        sql::a_backup_and_a_snapshot_have_all_of_it,
        sql::loads_and_a_query_go_on_and_tables_change,
        views::views_go_on_with_their_states_revisions_and_webhook,
        keys::a_retry_across_the_change_of_rules_counts_once,
        keys::old_dead_letters_count_once_and_displace_nothing,
    ]
);

tests_of!(
    of_e6832cd_stopped,
    "e6832cd/data-stopped",
    [
        jobs::members_and_jobs_are_as_they_were,
        jobs::an_upload_goes_on,
        access::certificates_and_tokens_keep_their_roles_and_revocations,
        datasets::datasets_run_jobs_and_a_file_goes_on_by_tus,
        streams::streams_are_as_they_were,
        streams::a_stream_goes_on_with_its_cursors_schemas_and_audit_file,
        streams::a_webhook_gets_the_rows_that_it_has_not_taken,
        streams::retired_windows_stay_retired,
    ]
);

tests_of!(
    of_e6832cd_killed,
    "e6832cd/data-killed",
    [
        history::all_is_as_it_was_before_and_after_the_absent_member_returns,
        history::writes_go_on_and_a_refresh_keeps_the_retired_rows,
        history::the_backup_is_whole_and_goes_on_in_an_empty_cluster,
    ]
);

tests_of!(
    of_ed6a1c2_stopped,
    "ed6a1c2/data-stopped",
    [
        jobs::members_and_jobs_are_as_they_were,
        access::certificates_and_tokens_keep_their_roles_and_revocations,
        streams::streams_are_as_they_were,
        streams::a_stream_goes_on_with_its_cursors_schemas_and_audit_file,
        streams::a_webhook_gets_the_rows_that_it_has_not_taken,
    ]
);

tests_of!(
    of_ed6a1c2_killed,
    "ed6a1c2/data-killed",
    [
        shop::all_is_as_it_was_and_the_waiting_commit_is_relayed,
        shop::the_backup_has_constraints_keys_and_windows_and_goes_on,
        meters::the_webhook_gets_its_waiting_rows_and_writes_go_on,
        meters::a_view_that_names_no_retention_keeps_its_windows,
    ]
);

tests_of!(
    of_ed6a1c2_held,
    "ed6a1c2/data-held",
    [
        meters::all_is_as_it_was,
        meters::the_webhook_gets_its_waiting_rows_and_writes_go_on,
        meters::the_backup_is_whole_and_goes_on,
    ]
);

tests_of!(
    of_ed6a1c2_grown,
    "ed6a1c2/data-grown",
    [grown::its_rows_stay_and_survive_a_lost_disk_once_the_copies_are_raised]
);
