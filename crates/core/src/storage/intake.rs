//! Intake: decides from the facts whether an entry that a node has sent may go to the ledger. If not, it
//! answers the sender. The router calls it.

use bytes::Bytes;
use cortado_protocol::entry::{Entry, EntryHead};
use cortado_protocol::job::{JobEntry, Manifest};
use cortado_protocol::peer::{NotStored, PeerMessage};
use cortado_protocol::{Edge, EntryKey, JobId, META_SLOT, NodeId};
use cortado_stream::OutputBatch;

use crate::facts::Facts;
use crate::jobs::log::{JobLog, job_entry};
use crate::jobs::notices::Notices;
use crate::outbox::Outbox;
use crate::storage::ledger::Offered;
use crate::storage::ledger::index::contents::content_of;

/// Checks an entry that was sent for storage. Entries that are only `moved` were acknowledged before, or
/// will be by others.
pub(crate) fn entry(
    facts: &Facts,
    out: &mut Outbox,
    from: NodeId,
    bytes: Bytes,
    moved: bool,
) -> Option<Offered> {
    let unreadable = |error| tracing::warn!(%from, %error, "refused an entry that can't be read");
    let entry = Entry::decode(&bytes).map_err(unreadable).ok()?;
    let key = entry.head.key;
    if answer_if_outdated(&mut Notices { facts, out, to: from, job: key.job }, &entry, moved) {
        return None;
    }
    let frozen = facts.is_closed(key.job, key.edge);
    let expiring = facts.jobs.closed_by(key.job).is_some();
    // The ledger may still keep what the floors have given up.
    let over = facts.retention.floors(key.job).is_some_and(|floors| floors.is_over(key.edge));
    if moved || !(over || frozen || expiring) {
        // A moved entry may be lost with the job, or the seal of its publisher may leave it out. It is
        // stored without an answer, because the sender might count the answer for a new batch.
        let (unanswered, is_inline) = (expiring || frozen, facts.has_inline(key));
        return Some(Offered { from, entry, bytes, moved, unanswered, is_inline });
    }
    if frozen && !over {
        // The coordinator may not know of the promise, because another coordinator asked for it.
        let ask = PeerMessage::Freeze { job: key.job, edge: key.edge, from: 0, round: 0 };
        out.send(facts.coordinator(key.job), ask);
    }
    let reason = if over || frozen { NotStored::Frozen } else { NotStored::Expiring };
    out.send(from, PeerMessage::NotStored { key, reason });
    None
}

/// Answers an entry of something that is forgotten, done, overruled or retired; returns whether it did.
fn answer_if_outdated(sender: &mut Notices<'_>, entry: &Entry, moved: bool) -> bool {
    let (facts, key) = (sender.facts, entry.head.key);
    let refusal = |reason| PeerMessage::NotStored { key, reason };
    if facts.ledger.is_forgotten(key.job) {
        sender.send(refusal(NotStored::Forgotten));
        return sender.forgotten();
    }
    if facts.ledger.is_complete(&key) {
        sender.ended();
    }
    // The batches of streams and loads are kept, so their ledgers do not refuse them.
    // Every batch of a stream reaches the owners of its job log, so no post has to ask whether the stream was cancelled.
    let has_ended = |log: &JobLog| log.is_done() || log.cancelled && key.edge.is_publisher();
    let done = facts.jobs.get(key.job).is_some_and(has_ended);
    if !moved && done && key.edge.is_upload() {
        sender.send(refusal(NotStored::Ended));
    } else if !moved && is_too_late(facts, entry) {
        sender.send(refusal(NotStored::Retired));
        if let Some(promise) = facts.retention.request(key.job) {
            sender.send(promise);
        }
    } else if is_overruled(facts, &entry.head) {
        sender.send(refusal(NotStored::Conflict));
    } else if is_retired(facts, entry) {
        sender.retired();
        let (log, entries) = (facts.config.log, vec![(key, entry.head.slots)]);
        sender.send(PeerMessage::Stored { log, entries });
    } else {
        return false;
    }
    true
}

/// Whether an entry is a revision of a window that gets no more revisions.
fn is_too_late(facts: &Facts, entry: &Entry) -> bool {
    let key = entry.head.key;
    let promised = facts
        .retention
        .promised(key.job)
        .filter(|_| key.edge.is_output() && !entry.head.is_share());
    promised.is_some_and(|promised| {
        let oldest = entry.delta(META_SLOT).and_then(|bytes| OutputBatch::peek_oldest(&bytes));
        oldest.is_none_or(|oldest| oldest <= promised)
    })
}

/// Whether a verdict has given the entry's number to another content.
pub(crate) fn is_overruled(facts: &Facts, head: &EntryHead) -> bool {
    let EntryKey { job, edge, number } = head.key;
    let winner = facts.jobs.stream(job).verdicts.get(&(edge, number));
    winner.is_some_and(|winner| !winner.admits(content_of(head)))
}

/// Whether this is an entry of the job log about a publisher that is over.
fn is_retired(facts: &Facts, entry: &Entry) -> bool {
    let key = entry.head.key;
    let is_of_publisher = key.edge == Edge::JOB && JobEntry::is_of_publisher(key.number);
    let says = is_of_publisher.then(|| job_entry(entry)).flatten();
    says.is_some_and(|says| facts.ledger.is_about_over(key.job, &says))
}

/// Checks the manifest of a job that a peer says is done. Only a node that holds batches or the plan of the
/// job, or `coordinates` it, needs the manifest.
pub(crate) fn manifest(
    facts: &Facts,
    (from, job): (NodeId, JobId),
    bytes: Bytes,
    coordinates: bool,
) -> Option<Offered> {
    let Some(entry) = Entry::decode(&bytes).ok().filter(|entry| entry.head.key.job == job) else {
        tracing::warn!(%from, %job, "refused the end of a job that can't be read");
        return None;
    };
    let done = matches!(job_entry(&entry), Some(JobEntry::Manifest(Manifest::Done { .. })));
    let holds = facts.ledger.job(job).is_some_and(|held| held.has_batches());
    // A holder of a load would log the manifest again and again, each time after it has handed it off.
    let has_it = job.is_load() && facts.jobs.is_done(job);
    let holds_spec = facts.jobs.get(job).is_some_and(JobLog::holds_spec);
    let needed = (coordinates || holds || holds_spec) && !has_it;
    (done && needed).then_some(Offered {
        from,
        entry,
        bytes,
        moved: true,
        unanswered: true,
        is_inline: false,
    })
}

/// Sends the job's coordinator the reason why this node refuses a batch, unless it was `told` already:
/// clients ask the coordinator.
pub(crate) fn report_refusal(
    facts: &Facts,
    out: &mut Outbox,
    told: Option<NodeId>,
    (key, reason): (EntryKey, NotStored),
) {
    let coordinator = facts.coordinator(key.job);
    if told != Some(coordinator) && key.edge.is_upload() {
        out.send(coordinator, PeerMessage::NotStored { key, reason });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outbox::Out;
    use crate::testing::facts_of;

    const JOB: JobId = JobId(1);

    /// Whether a batch is stored with an answer; or the refusal.
    fn send(facts: &Facts, edge: Edge, moved: bool) -> Result<bool, Option<NotStored>> {
        let (mut out, key) = (Outbox::new(1), EntryKey { job: JOB, edge, number: 0 });
        let bytes = Entry::meta(key, Bytes::from_static(b"delta")).encode();
        let offered = entry(facts, &mut out, "b".parse().unwrap(), bytes, moved);
        let refusal = std::iter::from_fn(|| out.next()).find_map(|out| match out {
            Out::Send(_, PeerMessage::NotStored { reason, .. }, _) => Some(reason),
            _ => None,
        });
        offered.map(|offered| !offered.unanswered).ok_or(refusal)
    }

    #[test]
    fn after_a_promise_new_batches_are_refused_and_moved_ones_get_no_answer() {
        let mut facts = facts_of(&["a", "b", "c"]);
        let (frozen, other) = (Edge::publisher("one", 0), Edge::publisher("two", 0));
        facts.retention.freeze(JOB, frozen);
        assert_eq!(send(&facts, frozen, false), Err(Some(NotStored::Frozen)));
        assert_eq!(send(&facts, frozen, true), Ok(false));
        assert_eq!(send(&facts, other, false), Ok(true));
        facts.jobs.agree(JOB, "c".parse().unwrap(), 1, false);
        assert_eq!(send(&facts, other, false), Err(Some(NotStored::Expiring)));
        assert_eq!(send(&facts, other, true), Ok(false));
    }
}
