//! Simulated clusters of the shipped cores: a virtual clock, one seed for each run, and the model's
//! result.

use std::time::Duration;

use cortado_core::PlantedBug;
use cortado_protocol::Rules;
use sim::{
    Changes, Checked, Fault, Lasting, Loss, Outage, Outcome, Retention, Scenario, Statements,
    Strike, Views, World, aimed_at,
};

const LIMIT: Duration = Duration::from_secs(180);

fn run(seed: u64, scenario: Scenario) -> Outcome {
    World::new(seed, scenario).run(LIMIT).unwrap_or_else(|error| panic!("seed {seed}: {error}"))
}

/// The scenario of a seed, in which all sessions load files.
fn without_writers(seed: u64) -> Scenario {
    Scenario { writers: 0, ..Scenario::drawn(seed) }
}

#[test]
fn a_calm_cluster_of_any_size_gives_the_models_answer() {
    for nodes in 1..=5 {
        for seed in 0..3 {
            let outcome = run(seed, Scenario::calm(nodes, 1));
            assert!(outcome.seen.is_empty());
        }
    }
}

#[test]
fn three_cores_with_loss_broken_links_and_a_crash_give_the_models_answer() {
    for seed in 0..40 {
        let scenario =
            Scenario::calm(3, 1).with(seed, Fault::Crash, 1).with(!seed, Fault::BreakLink, 9);
        run(seed, Scenario { datagram_loss: 0.05, ..scenario });
    }
}

#[test]
fn a_stream_on_a_calm_cluster_of_any_size_is_the_models() {
    for nodes in 1..=5 {
        for seed in 0..8 {
            run(seed, Scenario { publishers: 3, ..Scenario::calm(nodes, 0) });
        }
    }
}

#[test]
fn a_stream_with_new_schemas_wrong_clocks_and_replayed_dead_letters_is_the_models() {
    let at = |times: [u64; 2]| times.map(Duration::from_millis).to_vec();
    for seed in 0..20 {
        let (schemas, replays) = (at([900, 1_500]), at([2_500, 4_000]));
        let scenario = Scenario { publishers: 3, wrong_clocks: true, ..Scenario::calm(3, 0) };
        run(seed, Scenario { schemas, replays, ..scenario });
    }
}

#[test]
fn rounds_of_many_keys_and_conflicts_are_published_in_small_entries_by_small_folds() {
    for seed in 0..6 {
        let scenario = Scenario::calm(3, 0).with(seed, Fault::Crash, 2);
        run(seed, Scenario { publishers: 3, crowded: Some((1 << 10, 8 << 10)), ..scenario });
    }
}

#[test]
fn windows_close_and_are_retired_under_lasting_bad_input_while_a_node_is_away() {
    let invalid = [0, 3].map(|seconds| Lasting::Invalid(Duration::from_secs(seconds)));
    for (seed, load) in (0..9).zip(invalid.into_iter().chain([Lasting::Mixed]).cycle()) {
        let (lasting, retention) = (Some(load), Retention::Time);
        run(
            seed,
            Scenario { publishers: 2, lasting, retention, absence: true, ..Scenario::calm(3, 0) },
        );
    }
}

#[test]
fn views_are_the_models_under_mixed_faults() {
    let mut all = Checked::default();
    for seed in 0..40 {
        all += run(seed, Scenario::with_views(seed)).views;
    }
    let Checked {
        rows,
        deletions,
        snapshots,
        queries,
        scans,
        too_late,
        successes,
        refusals,
        parts,
    } = all;
    assert!(successes > 20 && refusals > 5, "{all:?}");
    assert!(rows > 1_000 && snapshots > 100 && queries > 100, "{all:?}");
    assert!(deletions > 0 && scans > 0 && too_late > 0 && parts > 0, "{all:?}");
}

#[test]
fn views_outlast_a_lost_host_and_a_second_coordinator_in_each_phase() {
    let ms = Duration::from_millis;
    for stage in Strike::PHASES {
        for fault in [Fault::Crash, Fault::CutOff] {
            let is_struck = |seed: &u64| {
                let scenario = Scenario {
                    publishers: 3,
                    views: Some(Views {
                        round_entry: 4 << 10,
                        head_start: ms(1_000),
                        pace: ms(500),
                    }),
                    retention: Retention::Time,
                    changes: true,
                    strikes: vec![Strike { stage, after: 0, fault }],
                    ..Scenario::calm(4, 0)
                };
                let Outcome { seen, coordinators, .. } = run(*seed, scenario);
                seen.get(&fault) == Some(&1) && (fault == Fault::Crash || coordinators == 2)
            };
            assert_eq!((0..40).filter(is_struck).take(2).count(), 2, "{fault:?} while {stage}");
        }
    }
}

#[test]
fn the_acknowledged_copy_counts_although_a_node_comes_back_with_another_one() {
    for seed in 0..12 {
        let scenario = aimed_at(PlantedBug::TrustOwnCopy, seed);
        let nodes = 3 + seed as usize % 3;
        // Beyond three nodes, a twin can spread to W disks while a member is away.
        let faults = scenario.faults[..if nodes == 3 { 3 } else { 1 }].to_vec();
        assert!(run(seed, Scenario { nodes, faults, ..scenario }).seen[&Fault::Twins] > 0);
    }
}

#[test]
fn no_client_reads_events_while_their_copies_are_compared() {
    assert!(run(9_500_380, Scenario::of_seed(9_500_380)).seen[&Fault::Twins] > 0);
    // This read begins before the node with the other copy is back.
    assert!(run(10_009_084, Scenario::of_seed(10_009_084)).seen[&Fault::Twins] > 0);
}

#[test]
fn no_client_reads_events_of_a_node_that_is_alone_with_another_copy() {
    assert!(run(10_014_743, Scenario::of_seed(10_014_743)).seen[&Fault::Twins] > 0);
}

#[test]
fn copies_follow_new_zones_although_the_catalog_is_lost_during_the_change() {
    run(10_014_878, Scenario::of_seed(10_014_878));
}

#[test]
fn a_publisher_hears_that_its_clock_keeps_it_from_ending_a_generation() {
    run(10_017_069, Scenario { constraints: false, ..Scenario::of_seed(10_017_069) });
}

#[test]
fn a_side_without_a_read_quorum_overrules_no_acknowledged_end() {
    run(10_019_351, Scenario::of_seed(10_019_351));
}

#[test]
fn windows_are_retired_in_time_although_rounds_slow_a_compaction() {
    run(10_011_682, Scenario::of_seed(10_011_682));
}

#[test]
fn a_session_remembers_an_upgrade_that_a_cut_off_member_has_missed() {
    run(10_012_930, Scenario::of_seed(10_012_930));
}

#[test]
fn a_stream_settles_after_an_end_under_the_number_of_a_sparse_batch() {
    run(15_004_539, Scenario { constraints: false, ..Scenario::of_seed(15_004_539) });
    run(15_005_245, Scenario::of_seed(15_005_245));
}

#[test]
fn a_publisher_continues_its_newest_generation_although_a_cut_off_node_has_missed_it() {
    run(15_008_814, Scenario { constraints: false, ..Scenario::of_seed(15_008_814) });
}

#[test]
fn a_create_goes_on_if_only_an_absent_member_has_the_listed_stream() {
    run(7_103_565, Scenario::of_seed(7_103_565));
}

#[test]
fn a_slow_follower_does_not_hold_retirement_through_checkpoints_of_compactions() {
    run(7_114_826, Scenario::of_seed(7_114_826));
}

#[test]
fn members_that_have_missed_a_refill_do_not_cost_the_catalog_its_majority() {
    run(7_117_199, Scenario::of_seed(7_117_199));
}

#[test]
fn a_publisher_that_goes_on_is_not_compared_with_a_copy_that_was_never_acknowledged() {
    run(7_121_786, Scenario::of_seed(7_121_786));
}

#[test]
fn a_batch_counts_if_it_wins_against_an_unacknowledged_end_under_its_number() {
    run(7_132_606, Scenario::of_seed(7_132_606));
}

#[test]
fn a_publisher_whose_clock_stands_still_does_not_open_one_generation_twice() {
    run(7_137_581, Scenario::of_seed(7_137_581));
}

#[test]
fn a_spending_that_is_both_retired_and_overdrawn_fails_for_either() {
    run(7_146_950, Scenario::of_seed(7_146_950));
}

#[test]
fn a_conflict_has_a_letter_although_another_coordinator_took_it_for_a_duplicate() {
    run(7_151_773, Scenario::of_seed(7_151_773));
}

#[test]
fn a_file_whose_rows_add_up_by_chance_is_loaded_whole() {
    run(7_165_323, Scenario::of_seed(7_165_323));
}

#[test]
fn a_conflict_stays_one_after_its_original_has_retired() {
    run(7_103_675, Scenario::of_seed(7_103_675));
}

#[test]
fn a_first_founding_ends_when_the_member_that_has_left_it_returns() {
    run(7_108_827, Scenario::of_seed(7_108_827));
}

#[test]
fn a_create_begins_again_if_another_one_gives_its_load_up() {
    run(15_013_913, Scenario::of_seed(15_013_913));
}

#[test]
fn a_backup_has_its_checkpoint_although_the_coordinator_has_just_begun() {
    assert!(run(15_008_820, Scenario::of_seed(15_008_820)).changes.restores > 0);
}

#[test]
fn a_node_that_is_alone_with_another_copy_publishes_nothing() {
    assert!(run(15_013_244, Scenario::of_seed(15_013_244)).seen[&Fault::Twins] > 0);
}

#[test]
fn the_catalog_gets_a_leader_although_only_a_removed_voter_knows_of_its_removal() {
    run(17_002_188, Scenario { constraints: false, ..Scenario::of_seed(17_002_188) });
}

#[test]
fn of_two_sessions_that_open_one_outbox_only_one_is_confirmed() {
    run(17_012_855, Scenario::of_seed(17_012_855));
}

#[test]
fn the_runs_of_large_views_cause_no_endless_compactions() {
    run(418, Scenario::with_views(418));
}

#[test]
fn checkpoints_go_on_after_a_compaction_that_leaves_no_part() {
    run(7_810_286, Scenario::with_views(7_810_286));
}

#[test]
fn one_clock_that_is_far_ahead_far_behind_or_jumping_destroys_nothing() {
    for seed in 0..8 {
        run(seed, Scenario::with_wrong_clock(seed));
    }
}

#[test]
fn views_close_although_the_clock_of_their_coordinator_is_behind() {
    assert!(run(162, Scenario::with_views(162)).views.rows > 0);
}

#[test]
fn an_upgrade_of_five_nodes_under_uploads_and_a_stream_gives_the_models_answers() {
    let (ms, mut with_both_rules) = (Duration::from_millis, 0);
    for seed in 0..25 {
        let scenario = Scenario {
            upgrade: Some(ms(4_000)),
            begin: ms(500)..ms(900),
            upload: ms(8_000),
            publishers: 12,
            short: true,
            retention: Retention::Time,
            schemas: vec![ms(2_500), ms(6_000)],
            ..Scenario::calm(5, 2)
        };
        let upgraded = run(seed, scenario).upgraded;
        assert!(upgraded.has_happened, "seed {seed}");
        let (of_jobs, of_sets) = upgraded.rules();
        assert_eq!(of_jobs, [Rules::V1].into(), "seed {seed}");
        with_both_rules += usize::from(of_sets == [Rules::V1, Rules::NEWEST].into());
    }
    // A stream may end before its last schema set.
    assert!(with_both_rules >= 3, "only {with_both_rules} streams got the new rules");
}

#[test]
fn each_kind_of_fault_happens_and_is_survived() {
    for fault in Fault::ALL.into_iter().chain(Fault::GRAY) {
        let mut seen = 0;
        // Some need luck to happen.
        for seed in 0..12 {
            if seed >= 5 && seen > 0 {
                break;
            }
            let outcome = run(seed, Scenario::calm(5, 2).with(seed, fault, 3));
            seen += outcome.seen.get(&fault).copied().unwrap_or(0);
        }
        assert!(seen > 0, "{fault:?} never happened");
    }
}

#[test]
fn a_node_may_die_hang_or_be_cut_off_in_each_stage() {
    for (seed, stage) in (0..).zip(Strike::STAGES) {
        for fault in [Fault::Crash, Fault::Pause, Fault::CutData] {
            let begin = Duration::from_secs(3)..Duration::from_secs(4);
            let strikes = vec![Strike { stage, after: 0, fault }];
            let outcome = run(seed, Scenario { begin, strikes, ..Scenario::calm(5, 1) });
            assert_eq!(outcome.seen.get(&fault), Some(&1), "{fault:?} in {stage}");
        }
    }
}

#[test]
fn scratch_space_that_is_full_or_damaged_fails_a_job_instead_of_changing_its_result() {
    let spilling = Some(sim::Spilling { operators: 100, outputs: 100, output_part: 100 });
    for bad in [sim::BadScratch::Full(10), sim::BadScratch::Damaged(10)] {
        let scenario = Scenario { spilling, bad_scratch: Some((0, bad)), ..Scenario::calm(1, 1) };
        assert_eq!(run(1, scenario).aborted, 1, "{bad:?}");
    }
}

#[test]
fn a_job_ends_although_a_node_damages_each_output_that_others_pull() {
    let spilling = Some(sim::Spilling { operators: 1 << 20, outputs: 100, output_part: 100 });
    let begin = Duration::from_secs(3)..Duration::from_secs(4);
    let aborted = |node| {
        let (bad_scratch, begin) = (Some((node, sim::BadScratch::Damaged(10))), begin.clone());
        run(1, Scenario { spilling, bad_scratch, begin, ..Scenario::calm(5, 1) }).aborted
    };
    assert!((0..5).map(aborted).sum::<usize>() > 1);
}

#[test]
fn a_piece_that_is_lost_or_read_twice_fails_the_job_instead_of_changing_its_result() {
    for (bug, problem) in
        [(PlantedBug::LosePiece, "is missing"), (PlantedBug::RepeatPiece, "has come twice")]
    {
        let begin = Duration::from_secs(3)..Duration::from_secs(4);
        let scenario = Scenario { planted: Some(bug), begin, ..Scenario::calm(5, 1) };
        let error = World::new(1, scenario).run(LIMIT).unwrap_err();
        assert!(
            error.contains("could not be proved complete: between the stages")
                && error.contains(problem),
            "{error}"
        );
    }
}

/// A node that is half dead is passed over within some 2.5 s, and then its share is done by others. The time is
/// virtual: it says nothing about this machine.
#[test]
fn a_node_that_is_half_dead_delays_no_job_for_longer_than_it_takes_to_notice() {
    const LONGEST: Duration = Duration::from_millis(3_500);
    for fault in Fault::GRAY {
        for seed in 0..20 {
            let slowest = run(seed, Scenario::one(fault)).slowest;
            assert!(slowest < LONGEST, "seed {seed}: a job took {slowest:?} with {fault:?}");
        }
    }
}

#[test]
fn a_job_that_is_queued_for_longer_than_an_upload_may_idle_gets_its_place() {
    run(1, Scenario { upload: Duration::from_secs(35), ..Scenario::calm(2, 9) });
}

#[test]
fn mixed_faults_are_survived() {
    // scripts/test.sh runs those before with `simulate`.
    for seed in 300..350 {
        run(seed, Scenario::drawn(seed));
    }
}

#[test]
fn jobs_whose_files_and_headers_fill_a_frame_survive_mixed_faults() {
    for seed in 0..8 {
        run(seed, Scenario::large(seed));
    }
}

#[test]
fn a_result_counts_although_the_other_side_of_a_cut_fails_its_job() {
    let seed = 5_803_645;
    assert!(Scenario::drawn(seed).bad_scratch.is_some());
    run(seed, without_writers(seed));
}

#[test]
fn a_retirement_that_began_before_an_upgrade_ends_without_all_members() {
    let seed = 5_809_563;
    assert!(Scenario::drawn(seed).upgrade.is_some());
    run(seed, Scenario::drawn(seed));
}

#[test]
fn a_stream_goes_on_once_a_member_that_has_left_and_returned_is_settled() {
    let (seed, scenario) = (5_918_405, Scenario::drawn(5_918_405));
    assert!(scenario.absence);
    // Some runs end before the drain.
    let drains = (seed..seed + 10)
        .filter(|seed| run(*seed, scenario.clone()).seen.get(&Fault::Drain) == Some(&1));
    assert!(drains.count() > 0);
}

#[test]
fn a_task_keeps_the_loads_that_it_has_fetched_until_it_has_them_all() {
    let seed = 5_926_920;
    assert!(run(seed, without_writers(seed)).statements.queries > 0);
}

#[test]
fn a_query_waits_for_a_batch_of_which_one_copy_is_damaged_and_the_other_away() {
    let (seed, mut scenario) = (5_932_876, without_writers(5_932_876));
    scenario.faults = [0, 2, 5, 6, 7, 8, 9, 10, 12].map(|at| scenario.faults[at]).to_vec();
    let damaged = (seed..seed + 6)
        .filter(|seed| run(*seed, scenario.clone()).seen.get(&Fault::FlipBit) == Some(&1));
    assert!(damaged.count() > 0);
}

#[test]
fn the_same_seed_is_the_same_run() {
    let scenario = |seed| Scenario::drawn(seed);
    assert_eq!(run(7, scenario(7)), run(7, scenario(7)));
    assert_ne!(run(7, scenario(7)).trace, run(8, scenario(8)).trace);
}

/// A simulator that does not find planted bugs proves nothing. Each scenario shows its bug under so many seeds that no
/// change of the core's timing hides the bug from all of them.
#[test]
fn planted_bugs_are_found() {
    for bug in PlantedBug::ALL {
        let shows_it = |seed: &u64| {
            let scenario = Scenario { planted: Some(bug), ..aimed_at(bug, *seed) };
            let passes = || World::new(*seed, scenario).run(LIMIT).is_ok();
            // A failed assertion inside the core counts as found.
            !std::panic::catch_unwind(passes).unwrap_or(false)
        };
        let seed = (0..100).find(shows_it).unwrap_or_else(|| panic!("{bug:?} was not found"));
        // The bug is what fails the run.
        run(seed, aimed_at(bug, seed));
    }
}

#[test]
fn tables_are_whole_or_unavailable_after_each_kind_of_loss() {
    for loss in Loss::ALL {
        let lost = |seed| run(seed, Scenario::losing(seed, loss, 3 + seed as usize / 6)).lost_disks;
        assert!((0..8).map(lost).sum::<usize>() >= 4, "{loss:?}");
    }
}

#[test]
fn a_cluster_that_has_grown_from_one_node_survives_the_loss_of_a_disk() {
    let lost = |seed| run(seed, Scenario::growing(seed)).lost_disks;
    assert!((0..8).map(lost).sum::<usize>() >= 6);
}

#[test]
fn a_refilled_record_survives_a_restart_and_the_loss_of_the_other_copy() {
    run(128_099_767, without_writers(128_099_767));
}

#[test]
fn an_idle_node_sends_no_more_among_24_nodes_than_among_6() {
    let idle = |nodes| {
        let mut sent = 0;
        let count = |phase: sim::Phase| {
            if phase.name == "idle" {
                sent = phase.messages.iter().chain(&phase.datagrams).sum::<u64>() / nodes as u64;
            }
        };
        sim::run_at_scale(1, nodes, count).unwrap();
        sent
    };
    let (few, many) = (idle(6), idle(24));
    assert!(few > 0 && many <= few * 13 / 10, "{few} and {many}");
}

#[test]
fn a_job_that_an_absent_member_reported_as_done_can_be_deleted() {
    run(572_001_952, without_writers(572_001_952));
}

/// Sessions that begin at the same moment, once the nodes have found each other.
fn sessions(nodes: usize) -> Scenario {
    let begin = Duration::from_millis(3_000)..Duration::from_millis(3_002);
    Scenario { sessions: 4, begin, ..Scenario::calm(nodes, 0) }
}

#[test]
fn sessions_that_race_for_tables_get_the_models_answers_on_a_cluster_of_any_size() {
    let mut all = Statements::default();
    for seed in 0..30 {
        all += run(seed, sessions(1 + seed as usize % 5)).statements;
    }
    let Statements { loads, queries, drops, lost_races, overtaken, .. } = all;
    assert!(loads > 30 && queries > 30 && drops > 3 && lost_races > 10 && overtaken > 0, "{all:?}");
}

#[test]
fn tables_outlast_the_time_to_live_and_the_loads_of_dropped_ones_do_not() {
    let (job_ttl, mut all) = (Some(Duration::from_secs(4)), Statements::default());
    for seed in 0..10 {
        all += run(seed, Scenario { job_ttl, ..sessions(5) }).statements;
    }
    assert!(all.loads > 10 && all.drops > 0, "{all:?}");
}

#[test]
fn a_node_may_die_or_lose_its_disk_in_the_stages_of_sql() {
    for stage in ["scan", "join", "window"] {
        for fault in [Fault::Crash, Fault::Wipe] {
            let strikes = vec![Strike { stage, after: 1, fault }];
            let struck =
                |seed| run(seed, Scenario { strikes: strikes.clone(), ..sessions(5) }).seen;
            assert!(
                (0..20).any(|seed| struck(seed).get(&fault) == Some(&1)),
                "{fault:?} in {stage}"
            );
        }
    }
}

#[test]
fn followers_get_the_rows_of_a_coordinator_that_began_on_an_old_copy_without_its_promise() {
    run(221, Scenario::with_loss(221));
}

#[test]
fn an_old_node_that_returns_after_the_upgrade_of_the_others_is_sent_no_disk_status() {
    run(6_000_872, without_writers(6_000_872));
}

#[test]
fn a_successor_that_fills_a_view_again_deletes_the_rows_of_displaced_events() {
    run(6_009_310, Scenario::drawn(6_009_310));
}

#[test]
fn sessions_change_tables_during_an_upgrade_while_nodes_crash() {
    let (ms, mut all) = (Duration::from_millis, Statements::default());
    for seed in 0..40 {
        let upgrade = Some(ms(3_400));
        let faults = vec![(ms(3_600 + 25 * seed), Fault::Crash)];
        let scenario = Scenario {
            upgrade,
            faults,
            begin: ms(2_000)..ms(6_000),
            travel_us: 20_000,
            ..sessions(1 + seed as usize % 4)
        };
        all += run(seed, scenario).statements;
    }
    assert!(all.loads > 40 && all.drops > 3, "{all:?}");
}

#[test]
fn a_wiped_node_and_new_ones_begin_no_catalog_of_their_own() {
    run(7_011_393, without_writers(7_011_393));
    run(7_300_651, Scenario::drawn(7_300_651));
}

#[test]
fn a_query_whose_kept_rows_are_gone_runs_again() {
    run(7_744_137, Scenario::drawn(7_744_137));
}

#[test]
fn a_wiped_node_does_not_complete_a_founding_that_was_overtaken() {
    run(7_519_964, Scenario::drawn(7_519_964));
}

#[test]
fn a_repeated_creation_of_a_view_does_not_lose_to_its_first_attempt() {
    assert!(run(7_300_951, Scenario::drawn(7_300_951)).views.rows > 0);
}

#[test]
fn a_refill_ends_although_the_catalog_has_lost_its_majority() {
    run(7_011_597, without_writers(7_011_597));
}

fn writers(nodes: usize) -> Scenario {
    Scenario { writers: 4, ..sessions(nodes) }
}

#[test]
fn transactions_beside_compactions_are_serializable_on_a_cluster_of_any_size() {
    let mut all = Changes::default();
    for seed in 0..15 {
        all += run(seed, writers(1 + seed as usize % 5)).changes;
    }
    let Changes { commits, merges, conflicts, unknown, jobs, unlisted, .. } = all;
    assert!(commits > 100 && conflicts > 50 && unlisted > 100, "{all:?}");
    assert!(merges > 10 && unknown > 5 && jobs > 30, "{all:?}");
    assert_eq!(run(7, writers(3)), run(7, writers(3)));
}

#[test]
fn transactions_are_serializable_while_links_disks_and_voters_change() {
    for fault in [Fault::Cut, Fault::Wipe, Fault::FlipBit, Fault::Drain, Fault::Join] {
        let faults = [3_500, 4_500, 5_500].map(|at| (Duration::from_millis(at), fault)).to_vec();
        let seen = |seed| {
            let scenario = Scenario { faults: faults.clone(), ..writers(3 + seed as usize) };
            run(seed, scenario).seen.into_values().sum::<u32>()
        };
        assert!((0..4).map(seen).sum::<u32>() > 0, "{fault:?} never happened");
    }
}

#[test]
fn statements_on_streams_are_serializable_under_mixed_faults() {
    let mut all = Changes::default();
    for seed in 0..20 {
        all += run(seed, Scenario::with_metering(seed)).changes;
    }
    // Few drawn runs last long enough for an event to come too late.
    for seed in 0..4 {
        let metering = Some(sim::Metering { retires: true, transactions: 16 });
        let writing = Scenario { sessions: 2, writers: 2, metering, ..Scenario::calm(3, 0) };
        all += run(seed, Scenario { sync_ms: 60, bad_calls: false, ..writing }).changes;
    }
    assert!(all.on_streams > 100 && all.too_late > 0 && all.unknown > 5, "{all:?}");
    assert!(all.in_crowds > 100 && all.overdrafts > 5 && all.cancelled > 5, "{all:?}");
    assert!(all.dangling > 5, "{all:?}");
    assert!(all.repeated_keys > 0, "{all:?}");
    assert_eq!(run(7, Scenario::with_metering(7)), run(7, Scenario::with_metering(7)));
}

#[test]
fn an_event_without_a_time_counts_once_at_the_time_of_its_first_arrival() {
    for seed in 0..20 {
        run(seed, Scenario::with_arrivals(seed));
    }
    assert_eq!(run(7, Scenario::with_arrivals(7)), run(7, Scenario::with_arrivals(7)));
}

#[test]
fn a_change_counts_once_although_its_sessions_break() {
    for seed in 0..25 {
        run(seed, Scenario::with_moves(seed));
    }
}

#[test]
fn a_grant_and_a_revocation_hold_for_the_next_statement_at_any_node() {
    for seed in 0..30 {
        run(seed, Scenario::with_grants(seed));
    }
}

#[test]
fn an_old_statement_and_an_outbox_that_open_together_lose_no_update() {
    let seed = 11_000_090;
    assert!(run(seed, Scenario::with_metering(seed)).changes.on_streams > 0);
}

#[test]
fn commits_with_unknown_outcomes_count_wholly_or_not_at_all() {
    let unknown = |seed| run(seed, Scenario::with_metering(seed)).changes.unknown;
    assert!((11_004_171..11_004_177).map(unknown).sum::<usize>() > 0);
}

#[test]
fn snapshots_and_restored_backups_have_what_was_committed_when_they_were_made() {
    let mut all = Changes::default();
    let scenario = |seed| Scenario { moments: 0.3, ..Scenario::with_metering(seed) };
    for seed in 20..27 {
        all += run(seed, scenario(seed)).changes;
    }
    assert!(all.snapshots > 5 && all.restores > 5 && all.repeated_restores > 0, "{all:?}");
    assert_eq!(run(22, scenario(22)), run(22, scenario(22)));
}

#[test]
fn a_part_is_whole_although_its_disks_are_replaced_in_turn_before_its_commit() {
    let rehoused = |seed| {
        let (losing, hesitation) =
            (Scenario::losing(seed, Loss::OneAfterAnother, 4), Some(Duration::from_secs(60)));
        run(seed, Scenario { writers: 3, hesitation, ..losing }).changes.rehoused
    };
    assert!((0..40).any(|seed| rehoused(seed) > 0));
}

#[test]
fn sessions_that_only_load_files_find_the_planted_bugs_of_the_catalog_too() {
    let short = Some(Duration::from_secs(4));
    for (bug, job_ttl) in [(PlantedBug::StaleRead, None), (PlantedBug::CollectListed, short)] {
        let scenario =
            |seed, planted| Scenario { writers: 0, job_ttl, planted, ..aimed_at(bug, seed) };
        let shows_it =
            |seed: &u64| World::new(*seed, scenario(*seed, Some(bug))).run(LIMIT).is_err();
        let seed = (0..100).find(shows_it).unwrap_or_else(|| panic!("{bug:?} was not found"));
        run(seed, scenario(seed, None));
    }
}

#[test]
fn streams_and_views_go_on_after_a_recovery_of_the_catalog() {
    for seed in [7_300_613, 7_300_687] {
        run(seed, Scenario::drawn(seed));
    }
}

#[test]
fn a_restored_member_acknowledges_no_batch_of_a_publisher_that_it_has_sealed() {
    run(421, Scenario::drawn(421));
}

#[test]
fn a_sum_comes_to_rest_when_a_past_coordinator_has_published_some_of_its_windows() {
    run(4214, Scenario::drawn(4214));
}

#[test]
fn a_row_that_only_a_baseline_had_is_published_as_deleted() {
    run(7_755_261, Scenario::drawn(7_755_261));
}

#[test]
fn a_compaction_ends_although_a_successor_takes_over_runs() {
    run(7_770_591, Scenario::with_views(7_770_591));
}

#[test]
fn a_coordinator_that_lacks_the_entry_of_a_succession_keeps_the_successor() {
    run(21_003_334, Scenario::of_seed(21_003_334));
}

#[test]
fn a_successor_inherits_although_small_merges_never_end() {
    run(7_770_226, Scenario::with_views(7_770_226));
}

#[test]
fn new_views_catch_up_under_load_on_slow_links_so_that_windows_are_retired() {
    run(9_710_122, Scenario::with_views(9_710_122));
}

#[test]
fn a_stream_whose_schemas_only_a_cut_off_member_has_is_not_taken_for_complete() {
    run(10_001_180, Scenario::drawn(10_001_180));
}

#[test]
fn a_publisher_does_not_follow_itself_by_the_status_of_a_cut_off_member() {
    run(10_001_950, Scenario::drawn(10_001_950));
}

#[test]
fn a_coordinator_adds_a_view_whose_entry_a_restore_still_sends() {
    run(13_100_551, Scenario::of_seed(13_100_551));
}

#[test]
fn a_result_replaces_the_failure_of_protocol_22() {
    run(7_762_585, Scenario::drawn(7_762_585));
}

#[test]
fn reads_and_writes_go_on_while_members_stay_away() {
    for outage in Outage::ALL {
        let acknowledged = |seed| run(seed, Scenario::in_outage(seed, outage)).acknowledged;
        assert!((0..4).map(acknowledged).sum::<usize>() > 0, "{outage:?}");
    }
}

#[test]
fn a_transaction_begins_again_if_its_list_had_no_leader() {
    run(7_832_406, Scenario::drawn(7_832_406));
}

#[test]
fn a_refill_needs_no_tombstone_of_an_expired_result() {
    run(8_108_010, Scenario::drawn(8_108_010));
}

#[test]
fn a_member_stays_out_while_the_catalog_has_no_leader() {
    run(7_819_520, Scenario::drawn(7_819_520));
}

#[test]
fn a_webhook_gets_the_keys_that_a_deposed_coordinator_has_shown() {
    run(7_902_944, Scenario::with_outage(7_902_944));
}

#[test]
fn a_twin_is_replaced_after_its_stream_has_ended() {
    run(17_013_725, Scenario::of_seed(17_013_725));
}

#[test]
fn a_result_is_kept_although_the_clocks_of_two_nodes_give_it_different_ages() {
    run(17_014_554, Scenario { constraints: false, ..Scenario::of_seed(17_014_554) });
}

#[test]
fn an_added_node_does_not_stand_in_for_a_first_one_in_a_refill() {
    run(1_304_671, Scenario::of_seed(1_304_671));
}

#[test]
fn a_batch_does_not_count_if_an_unacknowledged_end_has_taken_its_number() {
    run(1_302_763, Scenario::of_seed(1_302_763));
}
