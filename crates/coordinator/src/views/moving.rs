//! Moves shards to other hosts.
//!
//! A shard moves once the log has all its runs. If a host loses runs that only its memory had, the views go on from the latest
//! manifest, as they do under a new coordinator.

use cortado_core::coordinator::{Facts, Outbox};
use cortado_protocol::view::Worker;
use cortado_protocol::{Coverage, JobId, NodeId, Slot, SlotSet};
use cortado_views::{Run, Tree};

use crate::pins::Pins;
use crate::state::views::Live;
use crate::stream::{Folded, Phase, Step, Stream};

/// The shards in which some runs are only in memory.
fn resident_shards<'r>(runs: impl IntoIterator<Item = &'r Run>) -> SlotSet {
    runs.into_iter().flat_map(Run::resident).fold(SlotSet::EMPTY, |all, (_, shards)| all.or(shards))
}

impl Live {
    fn lose_hosts(&mut self, is_gone: impl Fn(NodeId) -> bool) {
        let shards = resident_shards(self.manifest.live_runs());
        self.is_lost |= self.hosts.sharing(shards).any(|(host, _)| is_gone(host));
    }

    /// Whether each shard has a host that can serve it.
    pub(crate) fn has_hosts(&self, facts: &Facts) -> bool {
        !self.is_lost
            && self.hosts.sharing(SlotSet::ALL).all(|(host, _)| !facts.members.is_lost(host))
    }
}

impl Stream {
    /// What each member does for the stream.
    pub(crate) fn workers(&self, facts: &Facts, job: JobId) -> Vec<Worker> {
        let placement = facts.placement(job);
        let sharded = self.state.views.live.as_ref().filter(|live| live.manifest.shards > 0);
        let count =
            |has: &dyn Fn(Slot) -> bool| self.slots.iter().filter(|slot| has(*slot)).count() as u8;
        let worker = |&node: &NodeId| Worker {
            node,
            coordinates: node == facts.config.node,
            stores: count(&|slot| placement.owners(slot).any(|owner| owner == node)),
            folds: count(&|slot| placement.workers(slot).next() == Some(node)),
            hosts: count(&|shard| {
                sharded.and_then(|live| live.hosts.of(shard)).is_some_and(|(host, _)| host == node)
            }),
        };
        facts.members.reachable.iter().map(worker).collect()
    }

    /// The members have changed. These may have lost their requests and their memory.
    pub(crate) fn lose_workers(&mut self, is_gone: impl Fn(NodeId) -> bool) {
        self.hosts.choose_again();
        self.queries.end_era();
        self.relay.lose_workers(&is_gone);
        self.slot_rounds().for_each(|round| round.give_up_of(&is_gone));
        // The hosts would wait in vain for the partial states that such a node has sent or received.
        if let Step::Fold { slots, then: Folded::Views(Phase::Segments) } = &mut self.step {
            slots.is_broken = true;
        }
        self.drop_next_fold(|next| next.is_ready());
        if let Some(live) = &mut self.state.views.live {
            live.lose_hosts(is_gone);
            live.backoff = Default::default();
        }
    }

    /// A host can't get the segments of these shards, so they move. Runs in memory can't be flushed if their merge needs such segments.
    pub(crate) fn pass_shards_on(&mut self, shards: SlotSet) {
        self.hosts.pass_on(shards);
        if let Some(live) = &mut self.state.views.live {
            let merges = live.manifest.merges().map(|(_, merge)| merge);
            let of_log = merges.filter(|merge| !merge.inputs.iter().all(Run::is_resident));
            live.is_lost |=
                !resident_shards(of_log.flat_map(|merge| &merge.inputs)).and(shards).is_empty();
        }
    }

    /// A host lacks the segments with this name.
    pub(crate) fn lose_segments(&mut self, name: u64) {
        if let Some(live) = &mut self.state.views.live {
            let is_needed =
                live.manifest.live_runs().flat_map(Run::resident).any(|(own, _)| own == name);
            live.is_lost |= is_needed;
        }
    }

    /// Between two steps, gives those shards their wanted hosts that can move.
    pub(crate) fn follow_hosts(&mut self, facts: &Facts, job: JobId) {
        let Some(live) = &mut self.state.views.live else { return };
        let wanted = self.hosts.wanted(facts, job);
        if live.hosts != *wanted {
            live.lose_hosts(|host| facts.members.is_lost(host));
            let stay = resident_shards(live.manifest.trees.values().flat_map(Tree::merged_runs));
            let host_of =
                |shard| if stay.contains(shard) { live.hosts.of(shard) } else { wanted.of(shard) };
            let hosts =
                SlotSet::ALL.iter().filter_map(|shard| Some((shard, host_of(shard)?.0))).collect();
            if live.hosts != hosts {
                (live.hosts, live.background) = (hosts, Vec::new());
                live.manifest.drop_branch();
                for tree in live.manifest.trees.values_mut() {
                    let swept = tree.sweep.iter().flat_map(|sweep| &sweep.runs);
                    if !stay.contains_all(resident_shards(swept)) {
                        tree.give_up_sweep();
                    }
                }
            }
        }
        live.is_moving = live.hosts != *wanted;
        if self.state.views.live.take_if(|live| live.is_lost).is_some() {
            tracing::info!(%job, "a host has lost its memory, so the views go on from their manifest");
        }
    }

    /// Lets the hosts drop the segments that neither the views nor snapshots need.
    pub(crate) fn retain_segments(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        pins: &Pins,
    ) {
        let live = self.state.views.live.as_deref();
        let runs =
            live.into_iter().flat_map(|live| live.manifest.live_runs()).chain(pins.runs_of(job));
        let names = runs.flat_map(Run::resident).map(|(name, _)| name);
        let needed = Coverage::from_iter(names.chain(live.into_iter().flat_map(Live::new_names)));
        self.hosts.retain(facts, out, job, &needed);
    }
}
