//! Jobs that are done are offered many at a time, each with a hash of what is held of it.
//!
//! All owners of such a job hold the same few entries, and there may be thousands of jobs. A change of
//! view offers all of them again. An owner names those of which it holds something else; these are
//! offered entry by entry, like jobs that run.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cortado_protocol::peer::PeerMessage;
use cortado_protocol::{Edge, JobId, META_SLOT, NodeId, SlotSet, content_hash, frame};

use crate::facts::Facts;
use crate::jobs::notices::Notices;
use crate::outbox::Outbox;
use crate::storage::ledger::index::{EdgeIndex, JobIndex};

pub(super) const JOBS_PER_OFFER: usize = 1_000;

/// A job, and the hash of what is held of it.
pub(super) type Hashed = (JobId, u64);

/// What is known of the others' copies of jobs that are done, in this view.
#[derive(Default)]
pub(super) struct DoneJobs {
    /// Offers without an answer, by round: when they were made, and of what.
    pub(super) offered: BTreeMap<u64, (Duration, Vec<Hashed>)>,
    /// Owners that hold something else. They get full offers until all jobs are compared again.
    pub(super) other: BTreeSet<(JobId, NodeId)>,
}

/// A hash of what is held of a job that is done. `None` if it is not, or if this node holds no result of it:
/// nodes that had batches keep the manifest alone.
pub(super) fn hash_of(held: &JobIndex, durable_only: bool) -> Option<u64> {
    let result = held.edge(Edge::RESULT).map(EdgeIndex::all_slots);
    let is_whole = held.is_complete() && held.all_slots() == SlotSet::META;
    (is_whole && result == Some(SlotSet::META)).then(|| {
        let coverage = held.coverage(SlotSet::META, durable_only);
        content_hash(&frame::to_postcard(&coverage))
    })
}

/// Answers an offer of jobs that are done: names those of which this node holds something else.
pub(crate) fn on_offer_done(
    facts: &Facts,
    out: &mut Outbox,
    (from, round): (NodeId, u64),
    jobs: Vec<Hashed>,
) {
    if !facts.members.is_reachable(from) {
        // The peer would not receive the answer. It offers again later.
        return;
    }
    let is_other = |hashed: &Hashed| {
        let forgotten = Notices { facts, out, to: from, job: hashed.0 }.forgotten();
        forgotten || !holds(facts, *hashed)
    };
    let others = jobs.into_iter().filter(is_other).map(|(job, _)| job).collect();
    out.send(from, PeerMessage::HaveDone { round, log: facts.config.log, others });
}

/// Whether this node owns the job, and holds durably the entries that the hash covers.
pub(super) fn holds(facts: &Facts, (job, hash): Hashed) -> bool {
    let mine = facts.placement(job).slots_of(facts.config.node);
    let held = facts.ledger.job(job).and_then(|held| hash_of(held, true));
    mine.contains(META_SLOT) && held == Some(hash)
}
