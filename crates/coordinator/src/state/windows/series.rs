//! Which rounds have published windows, and what their coordinators knew.

use std::sync::Arc;

use cortado_protocol::Edge;
use cortado_stream::Cut;

use super::span::OutputsRead;

/// The round in which revisions were published.
pub(in crate::state) struct PublishedIn {
    /// Its first output batch.
    pub(in crate::state) place: (Edge, u64),
    pub(in crate::state) cut: Arc<Cut>,
    /// How many batches of each edge of outputs its coordinator had read.
    pub(in crate::state) outputs: OutputsRead,
}

/// Rounds of one coordinator whose cuts grow, and between which it has read nothing of others.
#[derive(Debug)]
pub(super) struct RoundSeries {
    /// The first output batch of its last round.
    pub(super) last: (Edge, u64),
    pub(super) outputs: OutputsRead,
    /// Those of its first and its last round.
    pub(super) cuts: (Arc<Cut>, Arc<Cut>),
}

impl RoundSeries {
    pub(super) fn goes_on_with(&self, round: &PublishedIn) -> bool {
        let is_foreign = |(edge, _): &&(Edge, u64)| *edge != self.last.0;
        round.cut.contains(&self.cuts.1)
            && round.outputs.iter().filter(is_foreign).eq(self.outputs.iter().filter(is_foreign))
    }
}
