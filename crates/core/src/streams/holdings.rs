//! What a member tells a stream's coordinator about the batches that it holds.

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

/// The tail of [`PeerMessage::Held`]. Between two answers with the same mark, a member has handed no summary off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HandoffMark {
    /// The member's process.
    pub boot: u64,
    /// The handoffs of that process.
    pub handoffs: u64,
}

/// Answers [`PeerMessage::AskHeld`]. It first passes on a promise that it has made to another coordinator.
pub(crate) fn say_held(facts: &Facts, out: &mut Outbox, to: NodeId, job: JobId, round: u64) {
    if let Some(promise) = facts.retention.unfinished(job, to).filter(|_| to != facts.config.node) {
        out.send(to, promise);
    }
    let ends = facts.ledger.edges(job, Edge::is_publisher).map(|(edge, held)| {
        // The coordinator knows where a statement ends, once its first batch has committed it.
        let meta = held.meta();
        (edge, if edge.is_old_statement() { meta.contains(0).into() } else { meta.end() })
    });
    let retired_ms = facts.retention.floors(job).map(|floors| floors.before_ms);
    let mark = HandoffMark { boot: facts.config.boot, handoffs: facts.ledger.handoffs };
    let held = PeerMessage::Held { job, round, ends: ends.collect(), retired_ms };
    out.send_with(to, held, frame::to_postcard(&mark));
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
