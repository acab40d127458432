//! Completion: when a node asks coordinators whether jobs are done. The router's tick calls it.
//!
//! Every node drops the batches of a job that is done, unless it is a stream. A node drops them when
//! the manifest is durable in its own log, so each node that has dropped batches can send the
//! manifest to others. The coordinator sends the manifest to all members. A node may miss that
//! message. So it asks the coordinators of all jobs of which it holds batches, after each change of
//! view and every 30 s.
//!
//! Jobs may be dropped while a node is away, perhaps together with all other owners. So the node asks each
//! member that it meets, or that meets it again, which of its jobs were dropped. When another node moves a job here,
//! that node may not know that it was dropped: then all members are asked.
//!
//! The specification, manifest, receipt, result and rejected rows stay until the job is dropped. A stream keeps all
//! batches that it has not retired, so that its events can be read after its end.

use std::collections::BTreeSet;
use std::time::Duration;

use cortado_protocol::peer::PeerMessage;
use cortado_protocol::{JobId, NodeId};

use crate::facts::Facts;
use crate::maps::SmallMap;
use crate::outbox::Outbox;

/// Pause between two questions.
const ASK_EVERY: Duration = Duration::from_secs(30);
/// Jobs in one question.
const JOBS_PER_QUESTION: usize = 1_000;

/// The jobs about which this node asks whether they are done.
#[derive(Default)]
pub(crate) struct Completion {
    ask_at: Duration,
    /// The others that were there when the members changed last.
    there: BTreeSet<NodeId>,
    /// Members that were not there before, and that were not asked yet.
    met: BTreeSet<NodeId>,
    /// Jobs that were moved here, and of which no member was asked yet.
    received: BTreeSet<JobId>,
}

impl Completion {
    /// Asks coordinators whether jobs are done, if a question is due, and asks new members which jobs
    /// were dropped.
    pub(crate) fn tick(&mut self, facts: &Facts, out: &mut Outbox) {
        let held: Vec<_> = match self.met.is_empty() {
            true => Vec::new(),
            false => facts.held_jobs().collect(),
        };
        let mut ask = |member, jobs: &[JobId]| {
            for jobs in jobs.chunks(JOBS_PER_QUESTION) {
                out.send(member, PeerMessage::HaveForgotten { jobs: jobs.to_vec() });
            }
        };
        let received: Vec<_> = std::mem::take(&mut self.received).into_iter().collect();
        for member in facts.others().filter(|member| !self.met.contains(member)) {
            ask(member, &received);
        }
        for member in std::mem::take(&mut self.met) {
            ask(member, &held);
        }
        if !facts.take_turn(&mut self.ask_at, ASK_EVERY) {
            return;
        }
        let mut by_coordinator: SmallMap<NodeId, Vec<JobId>> = SmallMap::default();
        for job in facts.ledger.with_batches().filter(|job| !facts.jobs.is_done(*job)) {
            by_coordinator.get_or_default(facts.coordinator(job)).push(job);
        }
        by_coordinator.remove(&facts.config.node);
        for (coordinator, jobs) in by_coordinator {
            for jobs in jobs.chunks(JOBS_PER_QUESTION) {
                out.send(coordinator, PeerMessage::HaveEnded { jobs: jobs.to_vec() });
            }
        }
    }

    /// A member sends what all members have to know: it may have considered this node down, and then it has not
    /// sent which jobs were dropped.
    pub(crate) fn meets(&mut self, member: NodeId) {
        self.met.insert(member);
    }

    /// Another node moves the first entry of a job here.
    pub(crate) fn receives(&mut self, job: JobId) {
        self.received.insert(job);
    }

    /// The members changed: other nodes coordinate.
    pub(crate) fn after_change(&mut self, facts: &Facts) {
        self.ask_at = facts.now;
        let there: BTreeSet<_> = facts.others().collect();
        self.met.extend(there.difference(&self.there));
        self.met.retain(|member| there.contains(member));
        self.there = there;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use bytes::Bytes;
    use cortado_protocol::entry::{Entry, Source};
    use cortado_protocol::{Edge, EntryKey, SlotSet};

    use super::*;
    use crate::outbox::Out;
    use crate::storage::record::RecordRef;
    use crate::testing::{facts_of, node};

    #[test]
    fn coordinators_are_asked_for_what_is_held_of_jobs_after_each_change_and_every_so_often() {
        let mut facts = facts_of(&["a", "b", "c"]);
        let me = facts.config.node;
        let record = RecordRef { segment: 1, offset: 0, len: 1 };
        let mut others = BTreeMap::new();
        for job in (0..20).map(JobId) {
            let key = EntryKey { job, edge: Edge::table(0), number: 0 };
            let slots = SlotSet::first(2);
            facts.ledger.restore(&Entry::new(key, Source::default(), slots, &[]).head, record);
            others.entry(facts.coordinator(job)).or_insert_with(Vec::new).push(job);
        }
        others.remove(&me);
        let (mut completion, mut out) = (Completion::default(), Outbox::new(1));
        let asked = |out: &mut Outbox| {
            let question = |out| match out {
                Out::Send(to, PeerMessage::HaveEnded { jobs }, tail) if tail == Bytes::new() => {
                    (to, jobs)
                }
                _ => panic!("not a question"),
            };
            std::iter::from_fn(|| out.next()).map(question).collect::<BTreeMap<_, _>>()
        };
        completion.tick(&facts, &mut out);
        assert_eq!(asked(&mut out), others);
        completion.tick(&facts, &mut out);
        assert!(asked(&mut out).is_empty());
        completion.after_change(&facts);
        completion.met.clear();
        completion.tick(&facts, &mut out);
        assert_eq!(asked(&mut out), others);
        facts.now += ASK_EVERY;
        for job in (0..20).map(JobId) {
            facts.ledger.complete(&mut out, job);
        }
        completion.tick(&facts, &mut out);
        assert!(asked(&mut out).is_empty());
    }

    #[test]
    fn a_new_member_is_asked_which_jobs_were_dropped() {
        let mut facts = facts_of(&["a", "b", "c"]);
        let record = RecordRef { segment: 1, offset: 0, len: 1 };
        let key = EntryKey { job: JobId(7), edge: Edge::JOB, number: 0 };
        facts.ledger.restore(&Entry::new(key, Source::default(), SlotSet::META, &[]).head, record);
        let (mut completion, mut out) = (Completion::default(), Outbox::new(1));
        let asked = |completion: &mut Completion, facts: &Facts, out: &mut Outbox| {
            completion.after_change(facts);
            completion.tick(facts, out);
            let question = |out| match out {
                Out::Send(to, PeerMessage::HaveForgotten { jobs }, _) => Some((to, jobs)),
                _ => None,
            };
            std::iter::from_fn(|| out.next()).filter_map(question).collect::<Vec<_>>()
        };
        let to = |name: &str| (name.parse().unwrap(), vec![JobId(7)]);
        assert_eq!(asked(&mut completion, &facts, &mut out), [to("b"), to("c")]);
        let all = facts.members.clone();
        let mut without = all.clone();
        without.reachable.retain(|node| node.as_str() != "c");
        facts.set_members(without);
        assert_eq!(asked(&mut completion, &facts, &mut out), []);
        facts.set_members(all);
        assert_eq!(asked(&mut completion, &facts, &mut out), [to("c")]);
        // This node was there all the time, but not for `b`.
        completion.meets(node("b"));
        assert_eq!(asked(&mut completion, &facts, &mut out), [to("b")]);
        completion.receives(JobId(7));
        assert_eq!(asked(&mut completion, &facts, &mut out), [to("b"), to("c")]);
    }
}
