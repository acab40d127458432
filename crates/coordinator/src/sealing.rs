//! Sealing: decides which batches of a publisher that is gone count.
//!
//! A publisher may be gone while a batch in the middle is missing, which was never acknowledged: then
//! the batches behind it would never count. Or the stream is to end, and a publisher has not sent its
//! last batch. Then the coordinator asks all known members to take no new batch of this publisher. Once
//! a quorum has promised, no batch can be acknowledged any more. That quorum overlaps every write quorum, so it has a
//! copy of each slot of each acknowledged batch. A batch of which it lacks a slot is void. Every other batch is copied
//! to W owners of each slot, and counts. The members agree on the result (`crates/core/src/streams/vote.rs`), and it
//! becomes an entry of the job log. With that the publisher has ended. When it comes back, it opens the next
//! generation and sends the batches that do not count.
//!
//! Sealing also decides about batches that lost all copies of some slot, because more disks failed than the
//! cluster can bear: their windows can't be folded.

use cortado_core::coordinator::{Ballot, Facts, JobLog, Next, Outbox, Proposal};
use cortado_protocol::job::JobEntry;
use cortado_protocol::limits::NUMBERS;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::stream::Seal;
use cortado_protocol::{Coverage, Edge, JobId, frame};

use super::events::Reads;
use super::promises::{SealPhase, Sealing};
use super::reading;
use super::state::State;
use super::stream::{Step, Stream};
use crate::outbox;

/// An earlier release's statement of SQL is sealed without its batches after this silence. New statements wait for that.
const STATEMENT_SILENCE_MS: u64 = 15_000;
/// Above this number of publishers, one that has vanished is sealed early, once its batches are compacted.
const CROWD: usize = 2_048;

impl Stream {
    /// Continues the sealing of a publisher, if one has to be sealed; returns what the router has to do
    /// for that.
    pub(super) fn seal(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (job, log): (JobId, &JobLog),
        reads: &mut Reads,
    ) -> Option<Next> {
        let before = self.sealing.take();
        let due = |edge: &Edge| self.is_to_be_sealed(facts, (job, log), *edge);
        let before = before.filter(|sealing| due(&sealing.edge));
        let edge = before.as_ref().map(|sealing| sealing.edge);
        let edge = edge.or_else(|| log.stream().publishers.keys().copied().find(due))?;
        let beaten = before.as_ref().and_then(|sealing| sealing.beaten);
        let is_lost = |sealing: &Sealing| beaten.is_some() && sealing.poll.may_outbid(facts);
        let mut sealing = before.filter(|sealing| !is_lost(sealing)).unwrap_or_else(|| {
            let promised = facts.retention.vote(job, edge).map(|vote| vote.promised).max(beaten);
            let number = promised.map_or(0, |ballot| ballot.number.saturating_add(1));
            Sealing::new(edge, out.fresh_id(), Ballot { number, by: self.edge })
        });
        if matches!(sealing.phase, SealPhase::Copying { .. }) {
            self.sealing = Some(sealing);
            return self.decide(facts, out, job, reads);
        }
        let next = self.ask_members(facts, out, job, &mut sealing);
        self.sealing = Some(sealing);
        next
    }

    /// Continues a round of questions to the members: two for what they hold, and one to accept the seal.
    fn ask_members(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        sealing: &mut Sealing,
    ) -> Option<Next> {
        let edge = sealing.edge;
        let proposed =
            if let SealPhase::Proposing(seal) = &sealing.phase { Some(seal) } else { None };
        if !sealing.poll.is_enough(facts) {
            // Windows may be retired before all have answered. Then the seal also decides about batches that
            // they included.
            let (from, round) = (facts.ledger.floor(job, edge), sealing.round);
            let proposal = Proposal { ballot: sealing.ballot, seal: proposed.cloned() };
            for to in sealing.poll.due(facts) {
                let tail = frame::to_postcard(&proposal);
                out.send_with(to, PeerMessage::Freeze { job, edge, from, round }, tail);
            }
            return None;
        }
        if let Some(seal) = proposed.cloned() {
            tracing::info!(%job, ?edge, seal.end, void = seal.void.count(), "a publisher is sealed");
            return Some(self.record(job, &JobEntry::Seal { edge, seal }));
        }
        let mut whole = sealing.whole(self.slots);
        let phase = match (&sealing.accepted, &sealing.phase) {
            (Some((_, seal)), _) => SealPhase::Proposing(seal.clone()),
            (None, SealPhase::ListingAgain(before)) => {
                whole.union(before);
                // Without its first batch, nothing of a statement counts.
                if edge.is_old_statement() && !whole.contains(0) && self.state.read_of(edge) == 0 {
                    whole = Coverage::default();
                }
                // A recovered catalog may have lost commits. Beyond what it knows and what was read here, batches count
                // only up to the first gap, so that none counts without those before it.
                if edge.is_outbox() {
                    let end = outbox::end(facts, job).filter(|end| end.edge == edge);
                    let known = end.map_or(0, |end| end.number);
                    let unknown = Coverage::range(known.max(self.state.read_of(edge)), NUMBERS);
                    let gap = unknown.minus(&whole).iter().next().unwrap_or(NUMBERS);
                    whole = whole.and(&Coverage::range(0, gap));
                }
                SealPhase::Copying { whole, gathered: false, unknown: None }
            }
            // A copy that was moved during the round may be in no answer. It has arrived since, and will be in
            // the next round's answers: owners drop nothing.
            (None, _) => SealPhase::ListingAgain(whole),
        };
        sealing.go_on(out.fresh_id(), phase);
        None
    }

    /// Copies the batches that are whole to W owners of each slot, and makes the seal.
    fn decide(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        reads: &mut Reads,
    ) -> Option<Next> {
        let (state, sealing) = (&self.state, self.sealing.as_mut()?);
        let SealPhase::Copying { whole, gathered, unknown: before } = &mut sealing.phase else {
            return None;
        };
        let (edge, doubtful) = (sealing.edge, doubtful(state, sealing.edge));
        let counts = doubtful.and(whole);
        if !std::mem::replace(gathered, true) {
            let attempt = out.fresh_id();
            self.step = Step::Gather(attempt);
            return Some(Next::Gather { job, attempt, needs: vec![(edge, counts)] });
        }
        let unknown = self.committed.lacks_copies(state, edge, &counts);
        if !unknown.is_empty() {
            if self.committed.is_asked(edge) {
                return None;
            }
            let left = unknown.count();
            if before.is_some_and(|before| left >= before) {
                // A disk may be full, or an entry may have been lost on its way.
                self.sealing = None;
                self.resume_at = facts.now + super::RETRY_AFTER;
                return None;
            }
            *before = Some(left);
            self.committed.ask(facts, out, reads, (job, edge, &unknown));
            return None;
        }
        let end = counts.end().max(state.read_of(edge));
        let void = doubtful.and(&Coverage::range(0, end)).minus(whole);
        sealing.go_on(out.fresh_id(), SealPhase::Proposing(Seal { end, void }));
        None
    }

    /// Whether a publisher has to be sealed. It is silent, and one of these holds: some of its batches are
    /// missing; nothing of it has been kept for long; the stream is to end. A publisher that has ended is
    /// sealed only if windows can't be folded because one of its batches is lost. An unfinished sealing is
    /// completed, and a publisher whose missing batch holds up queries is sealed without that silence. So are the
    /// publishers of a halted stream, and those whose batches can't be folded after a loss that an admin has accepted.
    fn is_to_be_sealed(&self, facts: &Facts, (job, log): (JobId, &JobLog), edge: Edge) -> bool {
        let Some(source) = self.state.sources.get(&edge) else { return false };
        if log.stream().seals.contains_key(&edge) || !log.stream().publishers.contains_key(&edge) {
            return false;
        }
        if edge.is_outbox() {
            return facts.retention.is_frozen(job, edge)
                || outbox::is_finished(facts, job, &log.stream().publishers[&edge]);
        }
        let holds_up_queries = self.queries.are_held_up(facts.now, edge, source.read)
            && !self.committed.has(&self.state, edge, source.read);
        let is_cut_off = log.stream().is_halted && !source.ended;
        let is_stuck = || self.stuck && self.state.has_unpublished(edge);
        let is_given_up = facts.has_accepted_loss() && is_stuck();
        if facts.retention.is_frozen(job, edge) || holds_up_queries || is_cut_off || is_given_up {
            return true;
        }
        let silent_ms = (facts.now.saturating_sub(source.heard_at)).as_millis() as u64;
        if edge.is_old_statement() && !source.ended && source.read == 0 {
            // No client of this release can go on with it.
            return silent_ms >= STATEMENT_SILENCE_MS;
        }
        if silent_ms < self.plan.idle_ms().unsigned_abs() {
            return false;
        }
        let for_long = silent_ms >= self.plan.seal_ms().unsigned_abs();
        let has_gap =
            || reading::beyond_gap(facts, job, edge).1 > 0 || self.committed.is_overdue(edge);
        // A publisher that was silent for as long as events are kept may never return, and would stay
        // for ever.
        let is_gone = || {
            let kept_ms = self.plan.retention_ms().map_or(u64::MAX, i64::unsigned_abs);
            (silent_ms >= kept_ms || log.stream().publishers.len() > CROWD)
                && self.state.has_nothing_of(edge)
        };
        match (source.ended, log.stream().stopping) {
            (false, stopping) => stopping || for_long && (has_gap() || is_stuck() || is_gone()),
            (true, stopping) => (stopping || for_long) && is_stuck(),
        }
    }
}

/// The batches about which a seal decides: all that were not read, and those that were read but can't be
/// published.
fn doubtful(state: &State, edge: Edge) -> Coverage {
    let mut doubtful = state.unpublished(edge);
    doubtful.insert_range(state.read_of(edge), NUMBERS);
    doubtful
}
