//! Tells the members how far publishers of large batches may be ahead of the views.
//!
//! So a query has little to wait for at its read barrier.

use std::time::Duration;

use cortado_core::coordinator::{Facts, Outbox};
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::{Edge, JobId};
use cortado_stream::Cut;

use super::reading;

/// The batches by which a publisher may be ahead. A query waits until they are folded, but small folds cost throughput.
const AHEAD: u64 = 32;
const AHEAD_OF_QUERIES: u64 = 2;
/// How long a query makes publishers keep close.
const CLOSE_FOR: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct Pace {
    /// The cut of the views when the limits were sent.
    folded: Cut,
    /// For each publisher with a limit, the end of its batches at which a fold should begin.
    marks: Vec<(Edge, u64)>,
    close_until: Duration,
}

impl Pace {
    /// A query has come.
    pub(super) fn queried(&mut self, now: Duration) {
        self.close_until = now + CLOSE_FOR;
    }

    /// Whether a publisher will soon wait for the views.
    pub(super) fn presses(&self, read: &Cut) -> bool {
        self.marks
            .iter()
            .any(|(edge, mark)| (self.folded.of(*edge) + 1..=read.of(*edge)).contains(mark))
    }

    /// Sends new limits if the views have advanced.
    pub(super) fn go_on(&mut self, facts: &Facts, out: &mut Outbox, job: JobId, folded: &Cut) {
        if self.folded == *folded {
            return;
        }
        let is_large = |edge, number| {
            reading::source(facts, job, edge, number)
                .is_some_and(|source| facts.config.memory.is_large_batch(source.bytes as usize))
        };
        let is_paced =
            |&(edge, end): &(Edge, u64)| end > self.folded.of(edge) && is_large(edge, end - 1);
        let paced = Vec::from_iter(folded.edges().filter(is_paced));
        let ahead = if facts.now < self.close_until { AHEAD_OF_QUERIES } else { AHEAD };
        self.folded.clone_from(folded);
        if !paced.is_empty() {
            self.marks = paced.iter().map(|(edge, end)| (*edge, end + ahead / 2)).collect();
            let limits = paced.into_iter().map(|(edge, end)| (edge, end + ahead)).collect();
            let members = facts.members.reachable.iter().copied();
            out.send_to_all(members, &PeerMessage::Pace { job, limits });
        }
    }
}
