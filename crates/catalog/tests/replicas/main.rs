//! Replicas give one history, and go on wherever that is safe. All times are virtual.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod catching_up;
mod cluster;
mod images;

use cortado_catalog::Lag;
use rand::RngExt;

use self::cluster::{Cluster, EVER, SOON, name, running};

/// One disk is lost at a time, and everything else goes wrong at any time.
fn storm(seed: u64) {
    let mut cluster = Cluster::new(seed, 1 + seed as usize % 6);
    cluster.loss = [0.0, 0.02, 0.2][cluster.rng.random_range(0..3)];
    let (mut lost, mut copy) = (None, (0, None));
    for _ in 0..250 {
        let size = cluster.nodes.len();
        let [node, other] = [(); 2].map(|()| cluster.rng.random_range(0..size));
        let has_rejoined = |node| {
            cluster.status(node).is_some_and(|status| {
                status.lag == 0 && (status.voters.contains(&name(node)) || status.voters.len() == 5)
            })
        };
        let may_lose = !seed.is_multiple_of(6) && lost.is_none_or(has_rejoined);
        match cluster.rng.random_range(0..40) {
            0 => cluster.stop(node),
            1..4 => cluster.start(node),
            4..7 => _ = cluster.cut.insert((node, other)),
            7 => cluster.cut.extend((0..size).flat_map(|to| [(node, to), (to, node)])),
            8 | 9 => cluster.cut.clear(),
            10 => cluster.nodes[node].drains ^= true,
            11 if size < 8 && !cluster.shown.is_empty() && seed.is_multiple_of(5) => cluster.add(),
            12 => copy = (node, cluster.nodes[node].file.clone()),
            13 if may_lose => cluster.replace_disk(*lost.insert(node), None),
            14 if may_lose => cluster.replace_disk(*lost.insert(copy.0), copy.1.clone()),
            step => _ = cluster.ask(node, step % 2 == 0),
        }
        let pause = [5, 50, 1_000][cluster.rng.random_range(0..3)];
        cluster.run(pause);
        assert!(!cluster.lags_of(node).contains(&Some(Lag::Diverged)));
        let alone = cluster.read_alone(node).filter(|_| lost.is_none());
        if let Some(tables) = alone {
            assert!(tables.is_superset(&cluster.shown));
            cluster.shown = tables;
        }
    }
    (cluster.cut, cluster.loss) = Default::default();
    for node in 0..cluster.nodes.len() {
        if cluster.nodes[node].replica.is_none() {
            cluster.start(node);
        }
    }
    for node in 0..cluster.nodes.len() {
        assert!(cluster.answers(node, true, EVER), "{:?}", cluster.status(node));
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a long run names its number of seeds")]
fn every_read_has_all_that_was_shown_before_it() {
    let seeds = std::env::var("CATALOG_SEEDS").map_or(150, |seeds| seeds.parse().unwrap());
    let failed = Vec::from_iter(
        (0..seeds).filter(|seed| std::panic::catch_unwind(|| storm(*seed)).is_err()),
    );
    assert!(failed.is_empty(), "seeds {failed:?}");
}

#[test]
fn writes_go_on_soon_after_the_leader_dies() {
    let mut late = 0;
    for seed in 0..20 {
        let mut cluster = running(seed, 3);
        let leader = cluster.leader();
        cluster.stop(leader);
        late += usize::from(!cluster.answers((leader + 1) % 3, true, SOON));
        assert!(cluster.answers((leader + 1) % 3, true, SOON), "seed {seed}");
    }
    // About one election in fifty takes longer.
    assert!(late <= 2, "{late} elections were late");
}

#[test]
fn a_node_that_returns_from_a_cut_deposes_nobody_and_catches_up() {
    let mut cluster = running(1, 3);
    let leader = cluster.leader();
    let away = (leader + 1) % 3;
    cluster.cut.extend((0..3).flat_map(|to| [(away, to), (to, away)]));
    assert!((0..300).all(|_| cluster.answers(leader, true, SOON)));
    assert!(!cluster.answers(away, false, SOON));
    cluster.cut.clear();
    assert!(cluster.answers(away, false, SOON));
    assert_eq!(cluster.leader(), leader);
}

#[test]
fn two_voters_that_are_cut_apart_both_leave_out_a_later_change() {
    let mut cluster = running(1, 2);
    let leader = cluster.leader();
    cluster.cut.extend([(0, 1), (1, 0)]);
    assert!(!cluster.answers(leader, true, EVER));
    assert!(cluster.status(leader).unwrap().lag > 0);
    for node in 0..2 {
        assert_eq!(cluster.read_alone(node).unwrap(), cluster.shown);
    }
}

#[test]
fn neither_of_two_voters_shows_a_change_that_the_other_may_leave_out() {
    let mut cluster = running(1, 2);
    let leader = cluster.leader();
    cluster.cut.insert((1 - leader, leader));
    assert!(!cluster.answers(leader, true, EVER));
    assert_eq!(cluster.read_alone(leader).unwrap(), cluster.shown);
    assert_eq!(cluster.read_alone(1 - leader), None);
    cluster.start(leader);
    assert_eq!(cluster.read_alone(leader), None);
}

#[test]
fn either_of_two_voters_reads_alone_after_a_restart() {
    let mut cluster = running(1, 2);
    for node in 0..2 {
        cluster.start(node);
        assert_eq!(cluster.read_alone(node).unwrap(), cluster.shown);
    }
}

/// Node 2 misses a commit. Then node 1 loses it, and node 0 is away.
fn with_the_only_copy_away(reuses_voter_ids: bool) -> Cluster {
    let mut cluster = Cluster::new(1, 3);
    cluster.reuses_voter_ids = reuses_voter_ids;
    cluster.run(SOON);
    cluster.stop(2);
    assert!(cluster.answers(0, true, EVER));
    cluster.stop(0);
    cluster.stop(1);
    cluster.run(100);
    cluster.replace_disk(1, None);
    cluster.start(2);
    cluster
}

#[test]
fn a_wiped_voter_makes_no_majority() {
    let mut cluster = with_the_only_copy_away(false);
    assert!(!cluster.answers(2, false, EVER));
    assert!(cluster.status(2).unwrap().problem.unwrap().contains("start n0."));
    cluster.start(0);
    assert!(cluster.answers(1, true, EVER));
}

#[test]
#[should_panic(expected = "a read lacks")]
fn a_wiped_voter_that_votes_is_found() {
    with_the_only_copy_away(true).answers(2, false, EVER);
}

#[test]
fn the_survivor_of_two_replaces_a_peer_that_is_wiped_or_has_left() {
    let mut cluster = running(1, 2);
    for node in [0, 1] {
        cluster.replace_disk(node, None);
        assert!(cluster.answers(node, true, EVER));
    }
    cluster.stop(0);
    cluster.nodes[0].has_left = true;
    assert!(cluster.answers(1, true, EVER));
}

#[test]
fn votes_move_to_the_members_that_are_left() {
    let mut cluster = running(1, 8);
    for node in 0..5 {
        cluster.stop(node);
        cluster.run(2 * SOON);
        assert!(cluster.answers(7, true, SOON), "without {node}");
    }
    assert_eq!(cluster.status(7).unwrap().epoch, 1);
}

#[test]
fn a_change_waits_for_w_disks_and_a_read_does_not() {
    let mut cluster = running(1, 3);
    cluster.min_copies = 3;
    let leader = cluster.leader();
    let other = (leader + 1) % 3;
    cluster.stop(leader);
    assert!(cluster.answers(other, false, EVER) && !cluster.answers(other, true, EVER));
    assert!(cluster.answers(other, false, SOON));
    cluster.start(leader);
    assert!(cluster.answers(other, true, EVER));
}

#[test]
fn only_an_operator_goes_on_without_a_majority_and_the_old_voters_follow() {
    for is_wiped in [true, false] {
        let mut cluster = running(1, 3);
        cluster.recover(2);
        cluster.run(SOON);
        assert_eq!(cluster.status(2).unwrap().epoch, 1);
        for node in [0, 1] {
            if is_wiped { cluster.replace_disk(node, None) } else { cluster.stop(node) }
        }
        assert!(!cluster.answers(2, false, EVER));
        let advice = if is_wiped { "cortado recover" } else { "start n0, n1." };
        assert!(cluster.status(2).unwrap().problem.unwrap().contains(advice));
        cluster.recover(2);
        assert!(cluster.answers(2, false, SOON));
        cluster.start(0);
        cluster.start(1);
        assert!(cluster.answers(2, true, EVER));
        cluster.run(SOON);
        let status = cluster.status(0).unwrap();
        assert_eq!((status.epoch, status.voters.len()), (2, 3));
    }
}

#[test]
fn nodes_that_all_start_from_copies_go_on_from_the_newest() {
    for size in [1, 3] {
        let mut cluster = running(1, size);
        let oldest = cluster.nodes[0].file.clone();
        assert!(cluster.answers(0, true, SOON));
        for node in 0..size {
            let copy = if node == 0 && size > 1 {
                oldest.clone()
            } else {
                cluster.nodes[node].file.clone()
            };
            cluster.stop(node);
            cluster.nodes[node].file = copy;
        }
        cluster.run(100);
        (0..size).for_each(|node| cluster.replace_disk(node, cluster.nodes[node].file.clone()));
        assert!(cluster.answers(0, false, EVER));
    }
}

#[test]
fn two_catalogs_never_merge() {
    let (mut cluster, other) = (running(1, 3), running(2, 3));
    cluster.nodes[2].file = other.nodes[2].file.clone();
    cluster.start(2);
    cluster.run(SOON);
    assert!(!cluster.answers(2, false, EVER));
    assert!(cluster.status(0).unwrap().problem.unwrap().contains("never merge"));
    cluster.replace_disk(2, None);
    assert!(cluster.answers(2, true, EVER));
}

#[test]
fn a_node_that_has_begun_an_empty_catalog_alone_takes_that_of_its_cluster() {
    let (mut cluster, mut alone) = (running(1, 3), Cluster::new(2, 1));
    assert!(alone.answers(0, false, SOON));
    cluster.nodes[0].file = alone.nodes[0].file.clone();
    cluster.start(0);
    cluster.run(SOON);
    assert!(cluster.answers(0, true, EVER));
}

#[test]
fn two_of_three_nodes_may_drain_at_once_if_one_disk_is_enough() {
    let mut cluster = running(1, 3);
    cluster.min_copies = 1;
    cluster.nodes[..2].iter_mut().for_each(|node| node.drains = true);
    cluster.run(SOON);
    cluster.nodes[..2].iter_mut().for_each(|node| (node.replica, node.has_left) = (None, true));
    assert!(cluster.answers(2, true, EVER));
}

#[test]
fn added_nodes_begin_no_catalog_in_the_place_of_a_first_member() {
    let mut cluster = Cluster::new(1, 3);
    cluster.nodes.iter_mut().zip([2, 3, 3]).for_each(|(node, size)| node.made_for = size);
    assert!(!cluster.answers(0, false, EVER));
    cluster.add();
    cluster.nodes[3].made_for = 2;
    assert!(cluster.answers(0, true, EVER));
}

#[test]
fn a_commit_writes_little_of_a_large_state_and_the_file_does_not_grow_with_age() {
    const COMMITS: usize = 500;
    let mut cluster = running(1, 3);
    cluster.padding = 200_000;
    assert!(cluster.answers(0, true, SOON));
    cluster.run(SOON);
    cluster.padding = 0;
    cluster.nodes.iter_mut().for_each(|node| node.written = 0);
    assert!((0..COMMITS).all(|_| cluster.answers(0, true, SOON)));
    for node in &cluster.nodes {
        // The lower bound shows that checkpoints have replaced the records.
        assert!((400_000..COMMITS * 1_500).contains(&node.written), "{} bytes", node.written);
    }
    (0..3).for_each(|node| cluster.start(node));
    assert!(cluster.answers(0, false, EVER));
}
