//! What a member tells a stream's coordinator about the batches that it holds.

use bytes::Bytes;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::{Coverage, Edge, JobId, NodeId, frame};
use cortado_stream::Cut;
use serde::{Deserialize, Serialize};

use crate::facts::Facts;
use crate::outbox::Outbox;

/// What members hold of a stream.
#[derive(Clone, Debug, Default)]
pub struct Held {
    /// For each publisher, the number behind its last batch.
    pub ends: Cut,
    /// Windows that end by this time are retired.
    pub retired_ms: Option<i64>,
}

impl Held {
    /// What this node holds.
    #[must_use]
    pub fn here(facts: &Facts, job: JobId) -> Self {
        let ends = facts.ledger.edges(job, Edge::is_publisher).map(|(edge, held)| {
            // The coordinator knows where a statement ends, once its first batch has committed it.
            let meta = held.meta();
            (edge, if edge.is_old_statement() { meta.contains(0).into() } else { meta.end() })
        });
        let retired_ms = facts.retention.floors(job).map(|floors| floors.before_ms);
        Self { ends: ends.collect(), retired_ms }
    }

    /// Reads what a member has said ahead, with the era that it names.
    pub(crate) fn said_ahead(tail: &[u8]) -> Option<(u64, Self)> {
        let (era, ends, retired_ms): (_, Vec<_>, _) = frame::from_postcard(tail).ok()?;
        Some((era, Self { ends: Cut::from_iter(ends), retired_ms }))
    }
}

/// The tail of [`PeerMessage::Held`]. Between two answers with the same mark, a member has handed no summary off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HandoffMark {
    /// The member's process.
    pub boot: u64,
    /// The handoffs of that process.
    pub handoffs: u64,
}

impl HandoffMark {
    /// That of this node.
    #[must_use]
    pub const fn here(facts: &Facts) -> Self {
        Self { boot: facts.config.boot, handoffs: facts.ledger.handoffs }
    }
}

/// Answers [`PeerMessage::AskHeld`].
pub(crate) fn say_held(facts: &Facts, out: &mut Outbox, to: NodeId, job: JobId, round: u64) {
    let (ends, retired_ms) = prepare_answer(facts, out, to, job);
    let held = PeerMessage::Held { job, round, ends, retired_ms };
    out.send_with(to, held, frame::to_postcard(&HandoffMark::here(facts)));
}

/// The tail of a [`PeerMessage::Ask`] that answers the question which would follow it.
pub(crate) fn say_ahead(
    facts: &Facts,
    out: &mut Outbox,
    to: NodeId,
    job: JobId,
    era: u64,
) -> Bytes {
    let (ends, retired_ms) = prepare_answer(facts, out, to, job);
    frame::to_postcard(&(era, ends, retired_ms))
}

/// The fields of an answer. A promise that this node has made to another coordinator goes before them.
fn prepare_answer(
    facts: &Facts,
    out: &mut Outbox,
    to: NodeId,
    job: JobId,
) -> (Vec<(Edge, u64)>, Option<i64>) {
    if let Some(promise) = facts.retention.unfinished(job, to).filter(|_| to != facts.config.node) {
        out.send(to, promise);
    }
    let Held { ends, retired_ms } = Held::here(facts, job);
    (ends.edges().collect(), retired_ms)
}

/// The answer to [`PeerMessage::Compare`].
pub(crate) fn compared(
    facts: &Facts,
    job: JobId,
    round: u64,
    asked: &[(Edge, Coverage)],
) -> PeerMessage {
    let holdings = asked.iter().filter_map(|(edge, numbers)| {
        Some(facts.ledger.edge(job, *edge)?.holdings(*edge, numbers))
    });
    PeerMessage::Compared { job, round, holdings: holdings.flatten().collect() }
}
