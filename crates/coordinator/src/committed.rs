//! Which batches of publishers are committed: on W disks, in all slots. A coordinator reads only these.
//! Another batch may be lost with one disk, and then a window that was published with it could not be folded
//! again.
//!
//! A mapper reports the batches that it has committed. A coordinator that has just begun, or whose mapper is
//! gone, asks the slots' owners instead. These fetch what they lack.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cortado_core::coordinator::{Facts, Outbox};
use cortado_protocol::{Coverage, Edge, JobId};

use super::events::Reads;
use super::state::State;

/// Pause between two checks of the batches that wait.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Most publishers about which owners are asked at the same time.
const AT_ONCE: usize = 16;

/// The batches that are known to be committed, and those about which owners are asked.
#[derive(Default)]
pub(super) struct Committed {
    known: BTreeMap<Edge, Coverage>,
    /// Batches that were copied to W disks after their publisher was frozen. Its seal may leave them out, so they
    /// are not read before it.
    copied: BTreeMap<Edge, Coverage>,
    /// Batches that were here at the last check, and not known to be committed.
    waiting: Option<BTreeMap<Edge, Coverage>>,
    /// Publishers with batches that waited at the last two checks.
    overdue: BTreeSet<Edge>,
    look_at: Duration,
    /// Publishers about which owners are being asked.
    asked: BTreeSet<Edge>,
}

impl Committed {
    /// Adds committed batches of a publisher.
    pub(super) fn add(&mut self, edge: Edge, batches: &Coverage) {
        self.known.entry(edge).or_default().union(batches);
    }

    /// Whether a batch is known to be committed. All published batches are.
    pub(super) fn has(&self, state: &State, edge: Edge, number: u64) -> bool {
        number < state.included().of(edge)
            || self.known.get(&edge).is_some_and(|known| known.contains(number))
    }

    /// The part of some batches that is not known to be on W disks.
    pub(super) fn lacks_copies(&self, state: &State, edge: Edge, batches: &Coverage) -> Coverage {
        let batches = self.lacks(state, edge, batches);
        self.copied.get(&edge).map_or_else(|| batches.clone(), |copied| batches.minus(copied))
    }

    /// The part of some batches that is not known to be committed.
    pub(super) fn lacks(&self, state: &State, edge: Edge, batches: &Coverage) -> Coverage {
        let batches = batches.minus(&Coverage::range(0, state.included().of(edge)));
        self.known.get(&edge).map_or_else(|| batches.clone(), |known| batches.minus(known))
    }

    /// Whether batches of a publisher wait for longer than usual.
    pub(super) fn is_overdue(&self, edge: Edge) -> bool {
        self.overdue.contains(&edge)
    }

    /// Whether owners are being asked about a publisher's batches.
    pub(super) fn is_asked(&self, edge: Edge) -> bool {
        self.asked.contains(&edge)
    }

    /// Asks the owners which of some batches are committed.
    pub(super) fn ask(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        reads: &mut Reads,
        (job, edge, batches): (JobId, Edge, &Coverage),
    ) {
        self.asked.insert(edge);
        reads.check_for_stream(facts, out, job, (edge, batches));
    }

    /// Asks about batches that were already waiting at the last check. At the first check, all batches may
    /// have waited for long.
    pub(super) fn look(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        reads: &mut Reads,
        (job, state): (JobId, &State),
    ) {
        if facts.now < self.look_at {
            return;
        }
        self.look_at = facts.now + LOOK_EVERY;
        self.known.retain(|edge, _| facts.ledger.edge(job, *edge).is_some());
        self.copied.retain(|edge, _| facts.seal(job, *edge).is_none());
        let waiting = self.unknown(facts, job, state);
        let before = self.waiting.replace(waiting.clone());
        self.overdue.clear();
        for (edge, mut old) in waiting {
            if let Some(before) = &before {
                old = before.get(&edge).map_or_else(Coverage::default, |before| before.and(&old));
            }
            if old.is_empty() {
                continue;
            }
            self.overdue.insert(edge);
            if !self.is_asked(edge) && self.asked.len() < AT_ONCE {
                self.ask(facts, out, reads, (job, edge, &old));
            }
        }
    }

    /// The owners have answered which batches are committed; `None` if that could not be found out.
    pub(super) fn found(&mut self, edge: Edge, found: Option<Coverage>, is_frozen: bool) {
        self.asked.remove(&edge);
        if let Some(found) = found {
            let all = if is_frozen { &mut self.copied } else { &mut self.known };
            all.entry(edge).or_default().union(&found);
        }
    }

    /// Batches that are here, were not read, and are not known to be committed.
    fn unknown(&self, facts: &Facts, job: JobId, state: &State) -> BTreeMap<Edge, Coverage> {
        let held = facts.ledger.edges(job, Edge::is_publisher);
        let open = held.filter(|(edge, _)| !facts.is_closed(job, *edge));
        let unknown = open.filter_map(|(edge, index)| {
            let unread = index.meta().minus(&Coverage::range(0, state.read_of(edge)));
            let unknown = self.lacks(state, edge, &unread);
            (!unknown.is_empty()).then_some((edge, unknown))
        });
        unknown.collect()
    }
}
