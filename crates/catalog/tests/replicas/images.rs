//! A voter starts from an older image of its disk, and nobody tells it. No commit is overwritten in silence.

use std::collections::BTreeSet;

use cortado_catalog::Lag;
use cortado_protocol::JobId;

use crate::cluster::{Cluster, EVER, SOON, running};

/// Node 2 is away while the others commit. Then node 1 loses these commits, and goes on with node 2 until node 0 returns.
/// Also returns the tables that were shown in the first history and in the second one.
fn forked(seed: u64) -> (Cluster, [BTreeSet<JobId>; 2]) {
    let mut cluster = running(seed, 3);
    cluster.stop(2);
    let image = cluster.nodes[1].file.clone();
    assert!((0..=seed % 2).all(|_| cluster.answers(0, true, EVER)));
    // No later entry tells the disks of the last commit.
    cluster.run(500);
    let first = cluster.shown.clone();
    [0, 1].into_iter().for_each(|node| cluster.stop(node));
    cluster.run(100);
    cluster.nodes[1].file = image;
    cluster.forget_history();
    // After a restart, a leader has only a snapshot to send.
    for _ in 0..=seed / 2 % 2 {
        [1, 2].into_iter().for_each(|node| cluster.start(node));
        assert!((0..[1, 2, 9][seed as usize % 3]).all(|_| cluster.answers(1, true, EVER)));
        cluster.run(500);
    }
    let second = cluster.shown.clone();
    cluster.forget_history();
    // The node that returns may know that the disk has gone back.
    if seed % 5 == 4 {
        cluster.replace_disk(1, cluster.nodes[1].file.clone());
    }
    cluster.start(0);
    cluster.run(EVER);
    (cluster, [first, second])
}

fn has_diverged(cluster: &Cluster, node: usize) -> bool {
    cluster.lags_of(node) == [Some(Lag::Diverged); 3]
}

#[test]
fn every_node_tells_of_two_histories_and_an_operator_keeps_either() {
    for seed in 0..120 {
        let (mut cluster, [first, second]) = forked(seed);
        assert!((0..3).any(|node| has_diverged(&cluster, node)), "seed {seed}");
        for node in 0..3 {
            assert!(!cluster.answers(node, false, SOON), "seed {seed}");
            let problem = cluster.status(node).unwrap().problem.unwrap();
            assert!(problem.contains("contradicts") && problem.contains("recover"), "{problem}");
        }
        let keeps_diverged = seed >= 60;
        let stopped =
            Vec::from_iter((0..3).filter(|node| keeps_diverged && !has_diverged(&cluster, *node)));
        let kept = if has_diverged(&cluster, 0) == keeps_diverged { first } else { second };
        stopped.iter().for_each(|node| cluster.stop(*node));
        cluster.run(100);
        cluster.recover((0..3).find(|node| !stopped.contains(node)).unwrap());
        cluster.run(SOON);
        stopped.iter().for_each(|node| cluster.start(*node));
        cluster.run(SOON);
        assert!((0..3).all(|node| cluster.answers(node, false, EVER)), "seed {seed}");
        assert_eq!(cluster.shown, kept, "seed {seed}");
        assert!(cluster.answers(0, true, EVER), "seed {seed}");
    }
}

#[test]
fn a_restart_forgets_no_contradiction() {
    for seed in 0..20 {
        let (mut cluster, _) = forked(seed);
        (0..3).for_each(|node| cluster.start(node));
        cluster.run(EVER);
        assert!((0..3).any(|node| has_diverged(&cluster, node)), "seed {seed}");
    }
}
