//! Chooses the nodes of a stage's tasks, by the bytes of its partitions. A small stage gets one node.
//!
//! A stage takes one more node for each 512 KiB of its input, and a scan for each 8 MiB of batches. These shares
//! grow if each task must pull from many nodes, or read a large broadcast. A small job stays on its coordinator,
//! as far as that node owns the slots.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use cortado_protocol::{NodeId, Slot, SlotSet};

/// The partitions that each node gets.
pub(super) type Tasks = BTreeMap<NodeId, SlotSet>;

/// Gives each partition to the least loaded of its candidates, the largest partition first (Graham, "Bounds on
/// multiprocessing timing anomalies", 1969). Loads below `least` count as equal, so that a node which has a task
/// already gets more, or else the first candidate. Any node may take an empty partition.
pub(super) fn place(
    partitions: SlotSet,
    bytes: impl Fn(Slot) -> u64,
    candidates: impl Fn(Slot) -> Vec<NodeId>,
    (least, fallback): (u64, NodeId),
) -> Tasks {
    let mut order: Vec<_> =
        partitions.iter().map(|partition| (bytes(partition), partition)).collect();
    order.sort_by_key(|(bytes, _)| Reverse(*bytes));
    let mut tasks: BTreeMap<NodeId, (u64, SlotSet)> = BTreeMap::new();
    for (bytes, partition) in order {
        let cost = |node: &NodeId| {
            let load = tasks.get(node).map(|(load, _)| *load);
            ((load.unwrap_or(0) + bytes).max(least), load.is_none())
        };
        let busy = tasks.keys().next().copied().filter(|_| bytes == 0);
        let node =
            busy.or_else(|| candidates(partition).into_iter().min_by_key(cost)).unwrap_or(fallback);
        let (load, placed) = tasks.entry(node).or_default();
        *load += bytes;
        placed.insert(partition);
    }
    tasks.into_iter().map(|(node, (_, partitions))| (node, partitions)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::node;

    fn sizes(bytes: &[u64], least: u64) -> Vec<u64> {
        let bytes_of = |partition: Slot| bytes[usize::from(partition.0)];
        let tasks = place(
            SlotSet::first(bytes.len()),
            bytes_of,
            |_| ["a", "b", "c"].map(node).into(),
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
