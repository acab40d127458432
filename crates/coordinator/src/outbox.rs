//! The coordinator's side of a stream's [outbox](cortado_protocol::outbox): what it tells the catalog, and what it waits for.
//!
//! What is committed must count. So a retirement and the end of the stream first raise the catalog's fence, and then wait
//! for the commits before it. Both learn of an outbox from the stream's log, which has its publisher before the catalog
//! opens it. A stream that has had no statement needs no catalog.

use cortado_core::coordinator::{
    CatalogChange, Facts, InternalRequest, Outbox, Pending, StreamLog, StreamOutbox,
};
use cortado_protocol::client::ClientError;
use cortado_protocol::outbox::{Fence, Position};
use cortado_protocol::stream::{Floors, Publisher};
use cortado_protocol::{Edge, JobId};

use crate::state::State;
use crate::stream::Stream;

/// The outbox of a stream, as far as this node has applied the catalog.
pub(super) fn applied(facts: &Facts, job: JobId) -> Option<&StreamOutbox> {
    facts.applied_catalog()?.outbox(job)
}

/// The place behind the commits that this node knows of.
pub(super) fn end(facts: &Facts, job: JobId) -> Option<Position> {
    applied(facts, job)?.status.end
}

/// The publishers of a stream's outbox, the newest first.
pub(super) fn publishers(log: &StreamLog) -> impl Iterator<Item = &Publisher> {
    let edges = log.publishers.range(Publisher::of_outbox(None, 0).edge()..);
    edges.rev().filter(|(edge, _)| edge.is_outbox()).map(|(_, publisher)| publisher)
}

/// Whether a stream may have had a commit.
pub(super) fn exists(log: &StreamLog) -> bool {
    publishers(log).next().is_some()
}

/// Checks that a publisher may open. The outbox follows the statements that an earlier release has left.
pub(super) fn check_opening(
    facts: &Facts,
    job: JobId,
    state: Option<&State>,
    new: &Publisher,
) -> Result<(), ClientError> {
    let log = facts.jobs[job].stream();
    if new.edge().is_old_statement() {
        return Err(ClientError::bad_input("this name of a publisher is reserved"));
    }
    if !new.edge().is_outbox() {
        return Ok(());
    }
    let is_open = |old: &Publisher| {
        old.edge().is_old_statement() && !state.is_some_and(|state| state.has_ended(old))
    };
    if log.publishers.values().any(is_open) {
        return Err(ClientError::unavailable(
            "a statement from before the upgrade may still be open",
        ));
    }
    let is_sealing =
        |old: &Publisher| !log.seals.contains_key(&old.edge()) && is_finished(facts, job, old);
    if publishers(log).any(is_sealing) {
        return Err(ClientError::unavailable("the stream's earlier statements are being sealed"));
    }
    let next =
        Publisher::of_outbox(publishers(log).next().map(|newest| newest.generation), new.skip);
    if *new == next {
        Ok(())
    } else {
        Err(ClientError::conflict("another statement opens the stream's outbox"))
    }
}

/// Whether an edge of the outbox gets no more batches, so that it can be sealed.
pub(super) fn is_finished(facts: &Facts, job: JobId, publisher: &Publisher) -> bool {
    let Some(catalog) = facts.applied_catalog() else { return false };
    let (edge, none) = (publisher.edge(), StreamOutbox::default());
    let StreamOutbox { status, pending, .. } = catalog.outbox(job).unwrap_or(&none);
    let is_closed = match status.end {
        Some(end) if end.edge >= edge => end.edge > edge || !status.is_open,
        _ => !catalog.leases().is_open(publisher.skip),
    };
    (is_closed || status.fence.is_stopped)
        && pending.iter().all(|pending| pending.start.edge != edge)
}

/// Whether the catalog may not know yet what a retirement means for an edge of statements.
pub(super) fn is_unfenced(facts: &Facts, job: JobId, edge: Edge) -> bool {
    let is_open = || {
        applied(facts, job)
            .is_some_and(|outbox| outbox.status.next().is_some_and(|next| next.edge >= edge))
    };
    edge.is_old_statement() || edge.is_outbox() && !is_open()
}

impl Stream {
    /// Sends the committed batches, and tells the catalog how far the stream is.
    pub(super) fn serve_outbox(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let log = facts.jobs[job].stream();
        if !exists(log) {
            return;
        }
        self.relay.go_on(facts, out, job, &self.committed, &self.state);
        let known = applied(facts, job).map(|outbox| outbox.status.fence).unwrap_or_default();
        let fence = known.join(self.fence(facts, job));
        let rules = |fence: Fence| (fence.bound_ms(), fence.schema_set, fence.is_stopped);
        let is_due = rules(fence) != rules(known)
            || fence.taken > known.taken && self.relay.may_report(facts.now);
        if is_due && facts.catalog_takes_changes() {
            out.request(job, InternalRequest::Raise(fence));
        }
    }

    fn fence(&self, facts: &Facts, job: JobId) -> Fence {
        let log = facts.jobs[job].stream();
        Fence {
            taken: self.relay.stored(),
            retired_ms: self.state.retired_ms().map(|at| self.plan.last_end_by(at)),
            checkpoint: self.state.checkpoint_ballot(),
            schema_set: log.newest_set().unwrap_or(0),
            is_stopped: log.stopping || log.is_halted,
            ..Fence::default()
        }
    }

    fn has_read(&self, end: Position) -> bool {
        self.state.read_of(end.edge) >= end.number
            || self.state.sources.get(&end.edge).is_some_and(|source| source.ended)
    }

    /// Whether no commit can have events that the retirement in progress would lose. Otherwise it raises the fence.
    pub(super) fn fence_retirement(&self, facts: &Facts, out: &mut Outbox, job: JobId) -> bool {
        let Some(own) = &self.retiring else { return true };
        let retires = !Floors::NOTHING_RETIRED.contains(&own.retired_ms)
            && Some(own.retired_ms) > self.state.retired_ms();
        if !retires || !exists(facts.jobs[job].stream()) {
            return true;
        }
        let retiring = Some((own.before_ms, self.plan.last_end_by(own.retired_ms)));
        match applied(facts, job) {
            Some(outbox) if outbox.status.fence.retiring >= retiring => {
                outbox.fenced_at.is_none_or(|end| self.has_read(end))
            }
            _ => {
                let fence = Fence { retiring, ..self.fence(facts, job) };
                out.request(job, InternalRequest::Raise(fence));
                false
            }
        }
    }

    /// The change by which an admin gives up committed events that no member has any more.
    pub(super) fn give_up_lost(&self, facts: &Facts, job: JobId) -> Option<CatalogChange> {
        let outbox = applied(facts, job).filter(|_| facts.away() == 0)?;
        let is_lost =
            |pending: &&Pending| !pending.is_skipped && self.relay.has_lost(facts.now, pending);
        if let Some(lost) = outbox.pending.iter().find(is_lost) {
            tracing::error!(%job, version = lost.version, "the lost events of a commit are skipped");
            return Some(CatalogChange::Skip { stream: job, part: lost.events.part });
        }
        let edge = outbox.status.next()?.edge;
        let taken = outbox.status.fence.taken.filter(|taken| !self.has_read(*taken));
        let has_gap =
            taken.is_some() && self.queries.are_held_up(facts.now, edge, self.state.read_of(edge));
        // The seal of that edge then voids what is lost.
        (has_gap || self.stuck).then(|| {
            CatalogChange::Fence(job, Fence { abandoned: Some(edge), ..Fence::default() }.into())
        })
    }
}
