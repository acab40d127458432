//! Chooses the owner that works on each slot, so that the nodes have even loads.
//!
//! Each slot begins at its first owner. Then the busiest nodes pass slots to other owners, for as long as that evens two loads.
//! Most slots stay at their first owner, so a change of the members moves few of them.

use std::cmp::Reverse;

/// Work on a slot costs about as much as storing so many slots. The ring gives some nodes more to store, so these get less work.
const WORK: usize = 8;

/// For each slot, the place of its worker among its `each` owners. Owners are numbers below `nodes`, and those of the meta slot
/// come last. The first of these coordinates, which is as much work as a slot.
pub(super) fn choose(owners: &[u16], each: usize, nodes: usize) -> Vec<u8> {
    let node_at = |slot: usize, place: u8| usize::from(owners[slot * each + usize::from(place)]);
    let mut places = vec![0; (owners.len() / each.max(1)).saturating_sub(1)];
    let (mut fixed, mut slots) = (vec![0; nodes], vec![0_usize; nodes]);
    owners.iter().for_each(|node| fixed[usize::from(*node)] += 1);
    if let Some(coordinator) = owners.get(places.len() * each) {
        fixed[usize::from(*coordinator)] += WORK;
    }
    (0..places.len()).for_each(|slot| slots[node_at(slot, 0)] += 1);
    // A slot beyond an equal share weighs more than any other load.
    let share = places.len().div_ceil(nodes.max(1));
    let load =
        |node: usize, slots: usize| (slots.saturating_sub(share), fixed[node] + WORK * slots);
    loop {
        let all = (0..places.len()).flat_map(|slot| (0..each as u8).map(move |to| (slot, to)));
        let ends = |&(slot, to): &(usize, u8)| [places[slot], to].map(|at| node_at(slot, at));
        let rank = |pass: &_| {
            let [from, to] = ends(pass);
            let (before, after) = (load(from, slots[from]), load(to, slots[to] + 1));
            (after < before).then_some((Reverse(before), after, *pass))
        };
        let Some((.., pass)) = all.filter_map(|pass| rank(&pass)).min() else { return places };
        let [from, to] = ends(&pass);
        (slots[from], slots[to]) = (slots[from] - 1, slots[to] + 1);
        places[pass.0] = pass.1;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use cortado_protocol::{JobId, NodeId, Slot};

    use crate::cluster::placement::Placement;

    fn workers(job: u128, nodes: usize) -> Vec<NodeId> {
        let live = Vec::from_iter((0..nodes).map(|node| format!("n{node:02}").parse().unwrap()));
        let placement = Placement::new(JobId(job), 64, 3, &live, &Default::default());
        Vec::from_iter((0..64).map(|slot| placement.workers(Slot(slot)).next().unwrap()))
    }

    #[test]
    fn no_node_works_on_more_than_its_share() {
        for (nodes, share, jobs) in
            [(1, 64, 1), (3, 22, 20), (6, 11, 1_000), (12, 6, 20), (48, 2, 20)]
        {
            for job in 0..jobs {
                let mut loads = BTreeMap::<_, usize>::new();
                workers(job, nodes)
                    .into_iter()
                    .for_each(|node| *loads.entry(node).or_default() += 1);
                assert_eq!(loads.into_values().max(), Some(share), "{nodes} nodes");
            }
        }
    }

    #[test]
    fn of_two_owners_the_one_that_stores_less_gets_the_odd_slot() {
        assert_eq!(super::choose(&[0, 1, 0, 1, 0, 1, 2, 0, 3, 2], 2, 4), [1, 1, 0, 0]);
    }

    #[test]
    fn the_coordinator_works_on_one_slot_less() {
        assert_eq!(super::choose(&[0, 1, 0, 1, 0, 1, 0, 1], 2, 2), [1, 1, 0]);
        assert_eq!(super::choose(&[0, 1, 0, 1, 0, 1, 1, 0], 2, 2), [1, 0, 0]);
    }

    #[test]
    fn most_slots_keep_their_worker_when_a_node_joins() {
        let moved = |job| {
            workers(job, 11).into_iter().zip(workers(job, 12)).filter(|(a, b)| a != b).count()
        };
        assert!((0..20).map(moved).sum::<usize>() < 20 * 64 / 4);
    }
}
