//! What the requests to one meter cost. A machine with few cores hides the busiest node, so the simulator counts.

use std::collections::BTreeSet;

use sim::traffic::{Kind, Traffic};
use sim::{
    Cost, GATEWAYS, batches_beside, gateway_costs, gateways_under_faults, meter_costs,
    read_beside_a_full_disk,
};

const REPLICAS: usize = 3;

fn count(cost: &Cost, kind: Kind) -> usize {
    cost.traffic.of(kind).count()
}

/// The requests to the workers of slots.
fn slot_requests(cost: &Cost) -> usize {
    count(cost, Kind::Fold) + count(cost, Kind::Pack)
}

/// The requests to the hosts of shards.
fn host_requests(cost: &Cost) -> usize {
    count(cost, Kind::Shards) + count(cost, Kind::Absorb) + count(cost, Kind::Flush)
}

/// The syncs and the messages of one post, on its way to the disks and into the view.
fn way_of_post(traffic: &Traffic) -> [usize; 5] {
    let [stores, folds, partials, absorbs] =
        [Kind::Store, Kind::Fold, Kind::Partials, Kind::Absorb]
            .map(|kind| traffic.of(kind).count());
    [traffic.syncs.values().sum(), stores, folds, partials, absorbs]
}

fn bytes(cost: &Cost, kind: Kind) -> usize {
    cost.traffic.of(kind).map(|sent| sent.bytes).sum()
}

fn assert_costs(nodes: usize) {
    let costs: [Cost; 15] =
        meter_costs(1, nodes).expect("all requests succeed").try_into().expect("all kinds");
    let [bulk, audit, vacuum, look_up, scan, post, other_customer, own_customer, insert, ..] =
        &costs;
    let [.., beside_retries, scan_beside_retries, after_delete, backlog, _, _] = &costs;
    let [.., beside_failures, of_failure] = &costs;

    // Partial states and blocks bypass the coordinator. It gets its share as a host, and descriptions.
    let partials = bulk.traffic.of(Kind::Partials).filter(|sent| sent.to == bulk.coordinator);
    assert!(
        partials.map(|sent| sent.bytes).sum::<usize>() * nodes <= 2 * bytes(bulk, Kind::Partials)
    );
    let (described, moved) = (bytes(bulk, Kind::Output), bytes(bulk, Kind::Partials));
    assert!(4 * described <= moved, "{described} of {moved}");
    let (described, stored) = (bytes(vacuum, Kind::Output), bytes(vacuum, Kind::Store));
    assert!(count(vacuum, Kind::Pack) > 0 && 4 * described <= stored, "{described} of {stored}");

    // Folds are pipelined: a node gets the request for a fold before it has answered the last request of the fold before.
    let worker = backlog.traffic.of(Kind::Absorb).next().expect("there is a fold").to;
    let of_worker = backlog.traffic.messages.iter().filter(|sent| match sent.kind {
        Kind::Absorb | Kind::Fold => sent.to == worker,
        kind => kind == Kind::Output && sent.from == worker,
    });
    let kinds = Vec::from_iter(of_worker.map(|sent| sent.kind));
    let overlaps = kinds.windows(2).filter(|pair| *pair == [Kind::Absorb, Kind::Fold]).count();
    assert!(overlaps >= 4, "{kinds:?}");

    // The events of an audit go from the workers to the client's node.
    assert!(
        count(audit, Kind::Output) > 0
            && audit.traffic.of(Kind::Output).all(|sent| sent.to != audit.coordinator)
    );

    // A post reaches the owners of two slots, and one node folds it.
    assert_eq!(post.hops, 2);
    assert!(post.traffic.syncs.values().sum::<usize>() <= 2 * REPLICAS * post.requests);
    assert!(count(post, Kind::Store) <= (4 * REPLICAS + 1) * post.requests);
    // At any size it also has a report (1), a fold (9), and its shares of merges and of what its publisher asks each second.
    let others = post.traffic.messages.len() - count(post, Kind::Store);
    assert!(others <= 16 * post.requests, "{others}");
    assert!(slot_requests(post).max(count(post, Kind::Partials)) <= post.requests);
    // Its way is the same among 12 and 48 nodes. It only gets shorter where one node has two of its roles.
    let ways = Vec::from_iter(post.each.iter().map(way_of_post));
    let whole = [2 * REPLICAS, 4 * REPLICAS + 1, 1, 1, 1];
    assert!(
        ways.iter().all(|way| way.iter().zip(whole).all(|(own, most)| *own <= most)),
        "{ways:?}"
    );
    assert_eq!(ways.contains(&whole), nodes > REPLICAS, "{ways:?}");

    // Beside its round, a look-up is one request from the client's node to a host, and the answer.
    assert!((1..=look_up.requests).contains(&host_requests(look_up)));
    assert_eq!(count(look_up, Kind::Output), host_requests(look_up));
    assert!(look_up.traffic.of(Kind::Output).all(|sent| sent.to != look_up.coordinator));

    // A scan is a stage at the hosts, which work side by side and send no pages.
    assert!(count(scan, Kind::Stage) >= nodes / 2 && scan.hops <= 20, "{}", scan.hops);
    assert_eq!(host_requests(scan) + count(scan, Kind::Output), 0);

    // An owner of its block sends a statement's batch, so the coordinator fetches no block. The ids of one take 16,000 bytes,
    // and reach it once, for their look-up.
    let is_share = |kind| matches!(kind, Kind::Store | Kind::Partials);
    let received = insert.traffic.messages.iter().filter(|sent| sent.to == insert.coordinator);
    let large = received.filter(|sent| !is_share(sent.kind) && sent.bytes >= 16_000);
    assert!(large.count() <= insert.requests);
    assert!(count(insert, Kind::Carry) > 0 || nodes == REPLICAS);

    // A repair takes many folds, and only the customer of the displaced event waits for them.
    assert!(
        other_customer.hops <= 16 && own_customer.hops > 32,
        "{}, {}",
        other_customer.hops,
        own_customer.hops
    );
    // So it is however many repairs follow each other, and however many events they have. A scan waits for two at most.
    assert!(beside_retries.hops < own_customer.hops, "{}", beside_retries.hops);
    assert!(
        beside_failures.hops <= 16 && of_failure.hops <= 16,
        "{}, {}",
        beside_failures.hops,
        of_failure.hops
    );
    assert!(after_delete.hops <= 24, "{}", after_delete.hops);
    assert!(scan_beside_retries.hops <= 6 * own_customer.hops, "{}", scan_beside_retries.hops);
}

#[test]
fn on_3_nodes() {
    assert_costs(3);
}

#[test]
fn on_12_nodes() {
    assert_costs(12);
}

#[test]
fn on_48_nodes() {
    assert_costs(48);
}

#[test]
fn a_gateway_at_one_of_three_nodes_waits_two_round_trips_for_a_total() {
    let costs = gateway_costs(1, 3).expect("all totals are right");
    let [after_post, beside_flushes, beside_compaction, _] = &costs[..] else {
        panic!("four kinds")
    };
    assert_eq!((after_post.hops, slot_requests(after_post)), (4, 0));
    // A fold only waits for the entry that the coordinator is writing, which takes a round trip.
    for (beside, kind) in [(beside_flushes, Kind::Flush), (beside_compaction, Kind::Pack)] {
        assert!(count(beside, kind) > 0 && beside.hops <= 6, "{kind:?}: {}", beside.hops);
    }
}

#[test]
fn look_ups_that_wait_together_take_one_request_to_each_host() {
    for nodes in [3, 6] {
        let together = gateway_costs(1, nodes).expect("all totals are right").remove(3);
        // The first one begins a round alone, and all others share the next one.
        let requests = together.traffic.of(Kind::Shards).map(|sent| sent.to);
        let (all, hosts) = (requests.clone().count(), BTreeSet::from_iter(requests).len());
        assert!(together.requests == GATEWAYS && hosts > 1 && all <= hosts + 1, "{all} to {hosts}");
        assert_eq!(count(&together, Kind::Output), all);
    }
}

#[test]
fn gateways_get_their_own_totals_under_faults() {
    for seed in 0..3 {
        assert_eq!(gateways_under_faults(seed), Ok(()), "seed {seed}");
    }
}

#[test]
fn repairs_without_a_pause_hold_up_no_checkpoint_for_long() {
    let batches = batches_beside(1, &[], "VACUUM usage", 300).expect("all requests succeed");
    assert!(batches < 150, "{batches}");
}

#[test]
fn repairs_without_a_pause_let_a_new_view_be_filled() {
    /// Events of an hour that no repair folds again. A new view takes several steps for them.
    const EARLIER: &str = "INSERT INTO usage
        SELECT md5(n::text), '2023-11-14T10:00:00Z', 'c' || n % 100, n FROM generate_series(1, 40000) AS g(n)";
    let statements =
        "CREATE MATERIALIZED VIEW calls AS SELECT subject, count(*) AS n FROM usage GROUP BY ALL;
        SELECT n FROM calls WHERE subject = 'c1'";
    let batches = batches_beside(1, &[EARLIER], statements, 300).expect("all requests succeed");
    assert!(batches < 150, "{batches}");
}

#[test]
fn the_shards_of_a_host_with_a_full_disk_are_read_at_other_owners() {
    assert_eq!([false, true].map(|stop| read_beside_a_full_disk(1, stop)), [Ok(()), Ok(())]);
}
