//! A vacuum: a compaction that leaves no deleted value, and then a purge of the logs of all members.
//!
//! Only the coordinator's memory knows of it. The client repeats its request, so a new coordinator begins again.
//!
//! The compaction takes everything, and writes the views and the published rows again. In the purge, each member
//! copies the live records out of the segments that have older ones.

use std::collections::VecDeque;
use std::time::Duration;

use cortado_core::coordinator::{Facts, InternalRequest, Outbox, StreamLog};
use cortado_protocol::outbox::{Fence, Position};
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::stream::{Vacuum, Vacuumed};
use cortado_protocol::{JobId, NodeId};
use cortado_stream::Cut;

use super::poll::Poll;
use super::state::State;

/// How long a member that can be reached may take for its purge.
const PURGE_PATIENCE: Duration = Duration::from_secs(600);
/// The outcomes that are kept for their clients.
const OUTCOMES: usize = 64;

/// The vacuum of a stream that is in progress, and the last outcomes by their ids.
#[derive(Default)]
pub(super) struct Vacuums {
    running: Option<Running>,
    outcomes: VecDeque<(u64, Vacuumed)>,
}

struct Running {
    request: Vacuum,
    /// The batches that were read when the request came.
    cut: Cut,
    phase: Phase,
    outcome: Vacuumed,
}

enum Phase {
    Compacting,
    /// One more checkpoint ends the generations of old publishers, and of parts that were written in vain.
    Settling,
    /// The members purge what is below the floors of this time.
    Purging(i64, Poll),
}

impl Vacuums {
    /// The request that waits for a compaction, and the batches that this has to cover.
    pub(super) fn waiting(&self) -> Option<(&Vacuum, &Cut)> {
        let running = self.running.as_ref()?;
        matches!(running.phase, Phase::Compacting).then_some((&running.request, &running.cut))
    }

    pub(super) fn wants_checkpoint(&self) -> bool {
        matches!(self.running, Some(Running { phase: Phase::Settling, .. }))
    }

    /// A member has purged its log.
    pub(super) fn purged(&mut self, from: NodeId, before_ms: i64) {
        if let Some(Running { phase: Phase::Purging(wanted_ms, poll), .. }) = &mut self.running
            && before_ms >= *wanted_ms
        {
            poll.heard(from);
        }
    }

    /// The outcome of a vacuum. Without one, it begins unless another vacuum runs.
    pub(super) fn ask(&mut self, state: &State, request: Vacuum) -> Option<Vacuumed> {
        if let Some((_, outcome)) = self.outcomes.iter().find(|(id, _)| *id == request.id) {
            return Some(outcome.clone());
        }
        self.running.get_or_insert_with(|| Running {
            request,
            cut: state.cut(),
            phase: Phase::Compacting,
            outcome: Vacuumed::default(),
        });
        None
    }

    /// This coordinator's checkpoint of a time is durable, and is about to be taken in.
    pub(super) fn advance(&mut self, state: &State, log: &StreamLog, before_ms: i64) {
        let Some(vacuum) = &mut self.running else { return };
        let done = state.complete_compaction().filter(|done| {
            done.committed_ms == Some(before_ms) && done.vacuum == Some(vacuum.request.id)
        });
        match (&vacuum.phase, done) {
            (Phase::Compacting, Some(done)) => {
                let has_rows = done.has_rows_of_views();
                let is_behind = |view| {
                    done.rows.views.as_ref().and_then(|hooks| hooks.get(view)).is_some_and(|at| {
                        done.output_floors.iter().any(|(edge, end)| at.of(*edge).0 < *end)
                    })
                };
                let behind =
                    log.views.current().filter(|view| has_rows && is_behind(&view.rows_of));
                vacuum.outcome.undelivered = behind.map(|view| view.spec.name.clone()).collect();
                (vacuum.outcome.deleted_letters, vacuum.phase) =
                    (done.deleted_letters.len() as u64, Phase::Settling);
            }
            (Phase::Settling, _) => vacuum.phase = Phase::Purging(before_ms, Poll::default()),
            _ => {}
        }
    }

    /// Asks the members to purge their logs, and ends the vacuum when they have. The stream has its outbox up to `taken`.
    pub(super) fn purge(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        state: &State,
        taken: Option<Position>,
    ) {
        let Some(Running { request, phase: Phase::Purging(before_ms, poll), outcome, .. }) =
            &mut self.running
        else {
            return;
        };
        let floors = facts.retention.floors(job).filter(|floors| floors.before_ms >= *before_ms);
        let Some(floors) = floors else { return };
        // The members also purge the parts that have brought the events of commits.
        let purged = Some(floors.before_ms);
        let outbox = facts.applied_catalog().and_then(|catalog| catalog.outbox(job));
        if outbox.is_some_and(|outbox| {
            outbox.status.end.is_some() && outbox.status.fence.purged < purged
        }) {
            let fence = Fence { purged, taken, ..Fence::default() };
            return out.request(job, InternalRequest::Raise(fence));
        }
        if poll.open(facts).iter().any(|node| facts.members.is_reachable(*node))
            && poll.age(facts) < PURGE_PATIENCE
        {
            let purge = PeerMessage::Purge { job, floors: floors.clone() };
            return out.send_to_all(poll.due(facts).into_iter(), &purge);
        }
        let (absent, letters) = (poll.unheard(facts), state.compacted().letters());
        self.outcomes.push_front((request.id, Vacuumed { absent, letters, ..outcome.clone() }));
        self.outcomes.truncate(OUTCOMES);
        self.running = None;
    }
}
