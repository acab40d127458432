//! Finds a node that has the blocks or the entries which a client of this node wants. The router calls it.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use cortado_engine::sql::SqlState;
use cortado_protocol::backup::EntryRequest;
use cortado_protocol::client::{ClientRequest, ClientResponse, ErrorKind};
use cortado_protocol::job::JobEntry;
use cortado_protocol::part::BlockRequest;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::{Edge, EntryKey, NodeId, Slot};

use crate::facts::Facts;
use crate::jobs::purpose::Asked;
use crate::outbox::Outbox;

/// The time that a node has before the next one is asked. Its answer still counts then.
const PATIENCE: Duration = Duration::from_secs(1);
/// The time after which the client hears that nobody has answered.
const GIVE_UP_AFTER: Duration = Duration::from_secs(4);

struct Search {
    ticket: u64,
    asked: Asked,
    first: EntryKey,
    /// The nodes that are still to be asked, the next one last.
    sources: Vec<NodeId>,
    unanswered: usize,
    asked_at: Duration,
    since: Duration,
}

/// The searches under way, by the number of their questions.
#[derive(Default)]
pub(crate) struct Fetching(BTreeMap<u64, Search>);

impl Fetching {
    pub(crate) fn is_busy(&self) -> bool {
        !self.0.is_empty()
    }

    /// Asks this node, then the owners of the first block, and then all others.
    pub(crate) fn begin(&mut self, facts: &Facts, out: &mut Outbox, ticket: u64, asked: Asked) {
        let Some((first, slot)) = first_of(&asked.request) else {
            let message = "the request names no block";
            return out.reply(ticket, ClientResponse::error(ErrorKind::BadInput, message));
        };
        let placement = facts.placement(first.job);
        let (owners, mut sources): (Vec<_>, Vec<_>) =
            facts.others().partition(|node| placement.slots_of(*node).contains(slot));
        sources.extend(owners.into_iter().chain([facts.config.node]));
        let (id, asked_at, since) = (out.fresh_id(), facts.now, facts.now);
        self.0.insert(id, Search { ticket, asked, first, sources, unanswered: 0, asked_at, since });
        self.ask_next(facts, out, id);
    }

    pub(crate) fn on_answer(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        id: u64,
        response: &ClientResponse,
        tail: &Bytes,
    ) {
        let Some(search) = self.0.get_mut(&id) else { return };
        if matches!(response, ClientResponse::Error(error) if error.kind != ErrorKind::Forbidden) {
            search.unanswered = search.unanswered.saturating_sub(1);
            return self.ask_next(facts, out, id);
        }
        out.reply_with(search.ticket, response.clone(), tail.clone());
        self.0.remove(&id);
    }

    pub(crate) fn tick(&mut self, facts: &Facts, out: &mut Outbox) {
        let late = self.0.iter().filter(|(_, search)| facts.now >= search.asked_at + PATIENCE);
        Vec::from_iter(late.map(|(id, _)| *id))
            .into_iter()
            .for_each(|id| self.ask_next(facts, out, id));
    }

    fn ask_next(&mut self, facts: &Facts, out: &mut Outbox, id: u64) {
        let Some(search) = self.0.get_mut(&id) else { return };
        let has_time = facts.now < search.since + GIVE_UP_AFTER;
        if let Some(node) = search.sources.pop().filter(|_| has_time) {
            (search.asked_at, search.unanswered) = (facts.now, search.unanswered + 1);
            let Asked { caller, request } = search.asked.clone();
            out.send(node, PeerMessage::Ask { id, caller, request: Box::new(request) });
        } else if search.unanswered == 0 || !has_time {
            out.reply(search.ticket, not_found(facts, search.first));
            self.0.remove(&id);
        }
    }
}

/// The first entry that a request reads, and a slot of it.
fn first_of(request: &ClientRequest) -> Option<(EntryKey, Slot)> {
    let (job, edge, (number, slot)) = match request {
        ClientRequest::Blocks(BlockRequest::Read(wanted)) => {
            let first = wanted.first().filter(|blocks| blocks.part.is_part())?;
            (first.part, Edge::table(0), first.first()?)
        }
        ClientRequest::Entries(EntryRequest::Read { job, extent, .. }) => {
            (*job, extent.edge, extent.first(*job)?)
        }
        _ => return None,
    };
    Some((EntryKey { job, edge, number }, slot))
}

fn not_found(facts: &Facts, EntryKey { job, edge, number }: EntryKey) -> ClientResponse {
    let may_be_over = edge == Edge::JOB && JobEntry::is_of_publisher(number);
    let mut needless = facts.jobs.stream(job).views.needless_entries();
    if facts.retention.floors(job).is_some_and(|floors| may_be_over || floors.is_gone(edge, number))
        || edge == Edge::JOB && needless.any(|needless| needless >= number)
    {
        let message = "a stream was compacted before the backup had read it";
        return ClientResponse::error(ErrorKind::Conflict, SqlState::SERIALIZATION.with(message));
    }
    if facts.is_garbage(job) {
        let message = "a part of a table was deleted before the statement had read it";
        return ClientResponse::error(ErrorKind::Conflict, SqlState::SERIALIZATION.with(message));
    }
    let what = if job.is_part() { "blocks of the part" } else { "entries of the stream" };
    let message = format!("no live node has all {what} {job}; start the nodes that are down");
    ClientResponse::error(ErrorKind::Unavailable, message)
}
