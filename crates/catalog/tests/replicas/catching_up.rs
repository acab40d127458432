//! Replicas that have missed commits.

use cortado_catalog::Lag;

use crate::cluster::{Cluster, EVER, SOON, running};

/// Stops a follower, and makes many changes at once at the other one. Returns the stopped node.
fn miss(cluster: &mut Cluster, changes: usize, bytes_each: usize) -> usize {
    let [away, other] = [1, 2].map(|step| (cluster.leader() + step) % 3);
    cluster.stop(away);
    cluster.padding = bytes_each;
    (0..changes).for_each(|_| _ = cluster.ask(other, true));
    cluster.padding = 0;
    assert!(cluster.answers(other, true, EVER));
    assert!(cluster.shown.len() > changes);
    away
}

#[test]
fn large_changes_travel_in_bounded_messages_and_all_nodes_show_who_lacks_them() {
    let mut cluster = running(1, 3);
    let away = miss(&mut cluster, 30, 400_000);
    cluster.start(away);
    assert!((0..SOON).any(|_| {
        cluster.run(1);
        cluster.lags_of(away) == [Some(Lag::Behind); 3]
    }));
    assert!(cluster.status(away).unwrap().problem.unwrap().contains("catches up"));
    assert!(cluster.answers(away, false, SOON));
    cluster.run(100);
    assert_eq!(cluster.lags_of(away), [None; 3]);
    assert!(cluster.sent.iter().all(|(_, bytes)| *bytes < 1 << 20));
}

#[test]
fn a_node_gets_what_it_has_missed_once_while_changes_go_on() {
    // Entries, entries that each exceed a batch, and a snapshot.
    for (changes, bytes_each) in [(20, 200_000), (2, 2_000_000), (1_100, 1_000)] {
        let mut cluster = running(1, 3);
        let away = miss(&mut cluster, changes, bytes_each);
        cluster.sent.clear();
        cluster.start(away);
        for _ in 0..100 {
            cluster.ask(cluster.leader(), true);
            cluster.run(2);
        }
        assert!(cluster.answers(away, false, SOON));
        let sent = cluster.sent.iter().filter(|(to, _)| *to == away);
        let bytes: usize = sent.map(|(_, bytes)| bytes).sum();
        assert!(bytes < changes * bytes_each * 3 / 2, "{bytes} bytes for {changes} changes");
    }
}
