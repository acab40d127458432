//! Chooses the owner that works on each slot, so that no node has more slots than it must.
//!
//! It is a bipartite matching with augmenting paths, under a load that grows until all slots have a worker. Most slots get their
//! first owner, so a change of the members moves few of them.

/// For each slot, the place of its worker among its `each` owners. Owners are numbers below `nodes`.
pub(super) fn choose(owners: &[u16], each: usize, nodes: usize) -> Vec<u8> {
    let lists = Vec::from_iter(owners.chunks(each.max(1)));
    let mut matching = Matching {
        lists: &lists,
        most: lists.len().div_ceil(nodes.max(1)),
        slots_of: vec![Vec::new(); nodes],
    };
    for slot in 0..lists.len() {
        while !matching.place(slot, &mut vec![false; nodes]) {
            matching.most += 1;
        }
    }
    let has = |node: &u16, slot| matching.slots_of[usize::from(*node)].contains(&slot);
    let rank = |(slot, list): (usize, &&[u16])| {
        list.iter().position(|node| has(node, slot)).unwrap_or(0) as u8
    };
    lists.iter().enumerate().map(rank).collect()
}

struct Matching<'m> {
    lists: &'m [&'m [u16]],
    most: usize,
    slots_of: Vec<Vec<usize>>,
}

impl Matching<'_> {
    /// Gives a slot to an owner with room, or to one that passes another slot on.
    fn place(&mut self, slot: usize, visited: &mut [bool]) -> bool {
        let owners = self.lists[slot].iter().map(|node| usize::from(*node));
        if let Some(node) = owners.clone().find(|node| self.slots_of[*node].len() < self.most) {
            self.slots_of[node].push(slot);
            return true;
        }
        for node in owners {
            if std::mem::replace(&mut visited[node], true) {
                continue;
            }
            if let Some(at) =
                (0..self.most).rfind(|at| self.place(self.slots_of[node][*at], visited))
            {
                self.slots_of[node][at] = slot;
                return true;
            }
        }
        false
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
        for (nodes, share) in [(1, 64), (3, 22), (12, 6), (48, 2)] {
            for job in 0..20 {
                let mut loads = BTreeMap::<_, usize>::new();
                workers(job, nodes)
                    .into_iter()
                    .for_each(|node| *loads.entry(node).or_default() += 1);
                assert_eq!(loads.into_values().max(), Some(share), "{nodes} nodes");
            }
        }
    }

    #[test]
    fn most_slots_keep_their_worker_when_a_node_joins() {
        let moved = |job| {
            workers(job, 11).into_iter().zip(workers(job, 12)).filter(|(a, b)| a != b).count()
        };
        assert!((0..20).map(moved).sum::<usize>() < 20 * 64 / 4);
    }
}
