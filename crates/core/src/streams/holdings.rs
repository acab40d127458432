//! What a member tells a stream's coordinator about the batches that it holds, and about the commits that it knows of.

use bytes::Bytes;
use cortado_catalog::{Commits, Witness};
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::{Coverage, Edge, JobId, NodeId, frame};
use cortado_stream::Cut;
use serde::{Deserialize, Serialize};

use crate::facts::Facts;
use crate::outbox::Outbox;

/// What members hold of a stream.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Held {
    /// For each publisher, the number behind its last batch.
    pub ends: Cut,
    /// Windows that end by this time are retired.
    pub retired_ms: Option<i64>,
}

impl Held {
    fn here(facts: &Facts, job: JobId) -> Self {
        let ends = facts.ledger.edges(job, Edge::is_publisher).map(|(edge, held)| {
            // The coordinator knows where a statement ends, once its first batch has committed it.
            let meta = held.meta();
            (edge, if edge.is_old_statement() { meta.contains(0).into() } else { meta.end() })
        });
        let retired_ms = facts.retention.floors(job).map(|floors| floors.before_ms);
        Self { ends: ends.collect(), retired_ms }
    }
}

/// Between two answers with the same mark, a member has handed no summary off.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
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

/// A member's answer at the read barrier.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Testimony {
    /// Its batches.
    pub held: Held,
    /// Its handoffs.
    pub mark: HandoffMark,
    /// Whether it knows that statements may have written to the stream.
    pub has_outbox: bool,
    /// What its catalog knows of these.
    pub witness: Option<Witness>,
}

impl Testimony {
    /// That of this node.
    #[must_use]
    pub fn here(facts: &Facts, job: JobId) -> Self {
        Self {
            held: Held::here(facts, job),
            mark: HandoffMark::here(facts),
            has_outbox: facts.jobs.stream(job).publishers.keys().any(|edge| edge.is_outbox()),
            witness: facts.catalog.witness(job),
        }
    }
}

/// What some answers say of the commits that write to a stream. Such a commit may be acknowledged before any member has its batch.
#[derive(Default)]
pub struct Evidence {
    has_outbox: bool,
    witnesses: Vec<Witness>,
}

impl Evidence {
    /// Takes an answer. A member that does not know of its loss yet may still speak under its old voter id.
    pub fn add(&mut self, facts: &Facts, from: NodeId, answer: &Testimony) {
        self.has_outbox |= answer.has_outbox;
        self.witnesses.extend(answer.witness.filter(|_| !facts.peers.lost().contains(&from)));
    }

    /// All that were acknowledged before the answers of a read quorum; `None` if too few voters are among these. The publisher of an
    /// outbox is on W disks before its first commit, so a stream without statements needs no catalog.
    #[must_use]
    pub fn commits(&self, facts: &Facts) -> Option<Commits> {
        let seen = facts.catalog.commits_seen_by(&self.witnesses);
        seen.or_else(|| (!self.has_outbox).then(Commits::default))
    }
}

/// Answers [`PeerMessage::AskHeld`].
pub(crate) fn say_held(facts: &Facts, out: &mut Outbox, to: NodeId, job: JobId, round: u64) {
    let answer = frame::to_postcard(&prepare_answer(facts, out, to, job));
    out.send_with(to, PeerMessage::Held { job, round }, answer);
}

/// The tail of a [`PeerMessage::Ask`] that answers the question which would follow it.
pub(crate) fn say_ahead(
    facts: &Facts,
    out: &mut Outbox,
    to: NodeId,
    job: JobId,
    era: u64,
) -> Bytes {
    frame::to_postcard(&(era, prepare_answer(facts, out, to, job)))
}

/// A promise that this node has made to another coordinator goes before the answer.
fn prepare_answer(facts: &Facts, out: &mut Outbox, to: NodeId, job: JobId) -> Testimony {
    if let Some(promise) = facts.retention.unfinished(job, to).filter(|_| to != facts.config.node) {
        out.send(to, promise);
    }
    Testimony::here(facts, job)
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
