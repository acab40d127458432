//! Chooses the nodes of a stage's tasks, by the bytes of its partitions. A small stage gets one node.
//!
//! A stage takes one more node for each 512 KiB of its input, and a scan for each 8 MiB of batches. These shares
//! grow if each task must pull from many nodes, or read a large broadcast. A small job stays on its coordinator,
//! as far as that node owns the slots.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use cortado_protocol::{NodeId, Slot, SlotSet};

use crate::maps::SmallMap;

/// The partitions that each node gets.
pub(super) type Tasks = SmallMap<NodeId, SlotSet>;

/// A partition and its node.
struct Placed {
    partition: Slot,
    bytes: u64,
    candidates: Vec<NodeId>,
    node: NodeId,
}

/// Gives each partition to the least loaded of its candidates, the largest partition first (Graham, "Bounds on
/// multiprocessing timing anomalies", 1969), and then relieves the busiest node. Loads below `least` count as equal, so
/// that a node which has a task already gets more, or else the first candidate. Any node may take an empty partition.
pub(super) fn place(
    partitions: SlotSet,
    bytes: &dyn Fn(Slot) -> u64,
    candidates: &dyn Fn(Slot) -> Vec<NodeId>,
    (least, fallback): (u64, NodeId),
) -> Tasks {
    let mut order = Vec::from_iter(partitions.iter().map(|slot| (Reverse(bytes(slot)), slot)));
    order.sort_unstable();
    let (mut loads, mut placed) = (BTreeMap::new(), Vec::new());
    let mut empty = SlotSet::EMPTY;
    for (Reverse(bytes), partition) in order {
        if bytes == 0 && !placed.is_empty() {
            empty.insert(partition);
            continue;
        }
        let cost = |node: &NodeId| {
            let load: Option<u64> = loads.get(node).copied();
            ((load.unwrap_or(0) + bytes).max(least), load.is_none())
        };
        let candidates = candidates(partition);
        let node = candidates.iter().copied().min_by_key(cost).unwrap_or(fallback);
        *loads.entry(node).or_default() += bytes;
        placed.push(Placed { partition, bytes, candidates, node });
    }
    for _ in 0..placed.len() {
        let Some(moves) = relief(&placed, &loads, least) else { break };
        for (at, to) in moves {
            let Placed { bytes, node, .. } = &mut placed[at];
            *loads.entry(std::mem::replace(node, to)).or_default() -= *bytes;
            *loads.entry(to).or_default() += *bytes;
        }
    }
    let mut tasks = Tasks::default();
    for Placed { partition, node, .. } in placed {
        tasks.get_or_default(node).insert(partition);
    }
    if let Some(first) = tasks.values_mut().next() {
        *first = first.or(empty);
    }
    tasks
}

/// The shortest chain of moves that takes a partition from the busiest node, and leaves each node on the way with less
/// than that one had: an augmenting path, as in a bipartite matching. A slot has few owners, and all may be busy.
/// A move is a place in `placed`, and its new node.
fn relief(
    placed: &[Placed],
    loads: &BTreeMap<NodeId, u64>,
    least: u64,
) -> Option<Vec<(usize, NodeId)>> {
    let (&busiest, &most) =
        loads.iter().filter(|(_, load)| **load > least).max_by_key(|(_, load)| **load)?;
    let mut seen = BTreeSet::from([busiest]);
    let mut chains = VecDeque::from([(busiest, most, Vec::new())]);
    while let Some((node, load, moves)) = chains.pop_front() {
        if load < most {
            return Some(moves);
        }
        // The smallest partition comes first, because it fits most easily.
        let own = placed.iter().enumerate().rev().filter(|(_, part)| part.node == node);
        for (at, part) in own.filter(|(_, part)| load - part.bytes < most) {
            for &to in part.candidates.iter().filter(|to| seen.insert(**to)) {
                let load = loads.get(&to).unwrap_or(&0) + part.bytes;
                chains.push_back((to, load, [&moves[..], &[(at, to)]].concat()));
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::node;

    fn sizes(bytes: &[u64], least: u64) -> Vec<u64> {
        let bytes_of = |partition: Slot| bytes[usize::from(partition.0)];
        let tasks = place(
            SlotSet::first(bytes.len()),
            &bytes_of,
            &|_| ["a", "b", "c"].map(node).into(),
            (least, node("a")),
        );
        assert_eq!(tasks.values().map(|task| task.len()).sum::<usize>(), bytes.len());
        tasks.values().map(|partitions| partitions.iter().map(bytes_of).sum()).collect()
    }

    #[test]
    fn a_stage_takes_as_many_nodes_as_its_bytes_are_worth() {
        assert_eq!(sizes(&[0; 8], 10), [0]);
        assert_eq!(sizes(&[1, 2, 0, 3, 4], 10), [10]);
        assert_eq!(sizes(&[4, 4, 4, 4, 0], 10), [8, 8]);
        assert_eq!(sizes(&[10, 10, 30, 10, 10, 10, 10], 10), [30, 30, 30]);
    }
}
