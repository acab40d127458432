//! A vacuum: a compaction that leaves no deleted value, and then a purge of the logs of all members.
//!
//! Only the coordinator's memory knows of it. The client repeats its request, so a new coordinator begins again.

use std::time::Duration;

use cortado_protocol::peer::PeerMessage;
use cortado_protocol::stream::{Vacuum, Vacuumed};
use cortado_protocol::{JobId, NodeId};
use cortado_stream::compaction::Holds;

use super::Streams;
use super::promises::Asked;
use super::stream::Stream;
use super::vacuuming::{Phase, Vacuuming};
use crate::facts::Facts;
use crate::outbox::Outbox;
use crate::streams::log::StreamLog;

/// How long a member that can be reached may take for its purge.
const PURGE_PATIENCE: Duration = Duration::from_secs(600);
/// The outcomes that are kept for their clients.
const OUTCOMES: usize = 64;

impl Streams {
    /// A member has purged its log.
    pub(crate) fn on_purged(&mut self, from: NodeId, job: JobId, before_ms: i64) {
        if let Some(Vacuuming { phase: Phase::Purging(wanted_ms, asked), .. }) =
            self.all.get_mut(&job).and_then(|stream| stream.vacuum.as_mut())
            && before_ms >= *wanted_ms
        {
            asked.heard(from);
        }
    }
}

impl Stream {
    /// The outcome of a vacuum. Without one, it begins unless another vacuum runs.
    pub(super) fn ask_for_vacuum(&mut self, request: Vacuum) -> Option<Vacuumed> {
        let known = self
            .vacuumed
            .iter()
            .find(|(id, _)| *id == request.id)
            .map(|(_, outcome)| outcome.clone());
        if known.is_none() {
            self.vacuum.get_or_insert_with(|| Vacuuming {
                wanted: (request, self.state.cut()),
                phase: Phase::Compacting,
                outcome: Vacuumed::default(),
            });
        }
        known
    }

    /// This coordinator's checkpoint of a time is durable, and is about to be taken in.
    pub(super) fn advance_vacuum(&mut self, log: &StreamLog, before_ms: i64) {
        let Some(vacuum) = &mut self.vacuum else { return };
        let done = self.state.complete_compaction().filter(|done| {
            done.committed_ms == Some(before_ms) && done.vacuum == Some(vacuum.wanted.0.id)
        });
        match (&vacuum.phase, done) {
            (Phase::Compacting, Some(done)) => {
                let has_rows = done
                    .made
                    .iter()
                    .any(|(_, part)| matches!(part.holds, Holds::Rows { has_views: true, .. }));
                let is_behind = |view| {
                    done.rows.views.as_ref().and_then(|hooks| hooks.get(view)).is_some_and(|at| {
                        done.output_floors.iter().any(|(edge, end)| at.of(*edge).0 < *end)
                    })
                };
                vacuum.outcome.undelivered = log
                    .views
                    .current()
                    .filter(|view| has_rows && is_behind(&view.rows_of))
                    .map(|view| view.spec.name.clone())
                    .collect();
                (vacuum.outcome.deleted_letters, vacuum.phase) =
                    (done.deleted_letters.len() as u64, Phase::Settling);
            }
            (Phase::Settling, _) => vacuum.phase = Phase::Purging(before_ms, Asked::default()),
            _ => {}
        }
    }

    /// Asks the members to purge their logs, and ends the vacuum when they have.
    pub(super) fn purge(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let Some(Vacuuming { wanted, phase: Phase::Purging(before_ms, asked), outcome }) =
            &mut self.vacuum
        else {
            return;
        };
        let Some(floors) =
            facts.retention.floors(job).filter(|floors| floors.before_ms >= *before_ms)
        else {
            return;
        };
        if asked.open(facts).iter().any(|node| facts.members.is_reachable(*node))
            && asked.age(facts) < PURGE_PATIENCE
        {
            return asked
                .due(facts)
                .into_iter()
                .for_each(|to| out.send(to, PeerMessage::Purge { job, floors: floors.clone() }));
        }
        self.vacuumed.push_front((
            wanted.0.id,
            Vacuumed {
                absent: asked.unheard(facts),
                letters: self.state.compacted().letters(),
                ..outcome.clone()
            },
        ));
        self.vacuumed.truncate(OUTCOMES);
        self.vacuum = None;
    }
}
