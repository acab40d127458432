//! Replication: an entry is done when each of its deltas is fsynced in W failure domains: nodes, or zones.
//!
//! There is no primary: any node that has an entry sends it to the owners of its slots and counts
//! their answers. When an owner dies, the next node of the list takes its place. Only the copies in a
//! node's present log count: a node that lost its disk has lost what it acknowledged.
//!
//! Invariants: each outstanding entry is kept under its own name, and has an asker. At most one of these is a
//! coordinator.

mod spare_copies;

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use cortado_catalog::Checked;
use cortado_engine::mebi;
use cortado_engine::sql::SqlState;
use cortado_protocol::client::{BatchOutcome, ClientError, ClientResponse};
use cortado_protocol::entry::{Entry, EntryHead};
use cortado_protocol::job::JobEntry;
use cortado_protocol::limits::ENTRY_BYTES;
use cortado_protocol::peer::{NotStored, PeerMessage};
use cortado_protocol::{Edge, EntryKey, JobId, NodeId, SlotSet};

use self::spare_copies::{LATE_AFTER, SpareCopies};
use crate::config::PlantedBug;
use crate::facts::Facts;
use crate::jobs::log::{DONE, SEALED, dropped};
use crate::maps::SmallMap;
use crate::outbox::{Outbox, outcome_of};
use crate::storage::ledger::index::without_age;

/// Time after which replication of an entry fails with `Unavailable`.
const GIVE_UP_AFTER: Duration = Duration::from_secs(8);
/// Time after which an entry is sent again to an owner that has not answered.
const RESEND_AFTER: Duration = Duration::from_secs(2);

const EXPIRING: &str =
    "the job's time to live was over at some members; whether it is gone is being decided";
const REFILLING: &str = "waiting for replicas: a member is being refilled, and another does not answer; \
    start it, or cortado forget";

/// The receiver of the outcome.
#[derive(Debug, Clone)]
pub(crate) enum Asker {
    /// A client's batch: its ticket and the number of rejected rows.
    Batch { ticket: u64, rejected: u32 },
    /// A client's block, with the ticket of its request.
    Block(u64),
    /// Nobody waits for the outcome.
    Nobody,
    /// The coordinator that wrote the entry, or its worker.
    Coordinator,
}

/// An entry of the coordinator that could not be stored, and why.
pub(crate) type Failed = (EntryKey, ClientError);

struct Outstanding {
    entry: Entry,
    copies: SmallMap<NodeId, SlotSet>,
    sent: SmallMap<NodeId, SlotSet>,
    /// The owners that get it only once it is durable, or late.
    spare: Vec<NodeId>,
    /// A restore may send an entry that the coordinator writes again meanwhile.
    askers: Vec<Asker>,
    since: Duration,
    sent_at: Duration,
    /// What the last node that refused the entry lacks.
    lack: Option<NotStored>,
    expiring: bool,
}

/// The key of an entry, with its slots if it is a [share](EntryHead::is_share).
type Name = (EntryKey, SlotSet);

fn name_of(head: &EntryHead) -> Name {
    (head.key, if head.is_share() { head.slots } else { SlotSet::EMPTY })
}

/// A head without the lengths of its deltas, which depend on whether these carry values, and without its age.
fn content_of(head: &EntryHead) -> EntryHead {
    let mut head = EntryHead { source: without_age(head.key, head.source), ..head.clone() };
    head.deltas.iter_mut().for_each(|delta| delta.len = 0);
    head
}

/// Entries on their way to W nodes.
#[derive(Default)]
pub(crate) struct Replicator {
    outstanding: BTreeMap<Name, Outstanding>,
    spare: SpareCopies,
}

impl Outstanding {
    /// Fewest copies of any slot of the entry.
    fn fewest_copies(&self) -> u8 {
        let slots = self.entry.head.slots;
        let copies = |slot| self.copies.values().filter(|set| set.contains(slot)).count();
        slots.iter().map(copies).min().unwrap_or(0) as u8
    }

    /// Whether the copies of a publisher's batch may all lie beside the promise to seal that publisher. A recovering
    /// member may have lost its promise, so W others have to confirm the batch, or else all its owners.
    fn may_miss_seal(&self, facts: &Facts) -> bool {
        let EntryHead { key, slots, .. } = self.entry.head;
        if !key.edge.is_publisher() || self.copies.keys().all(|node| facts.vouches(*node)) {
            return false;
        }
        let has = |node: &NodeId, slot| self.copies.get(node).is_some_and(|set| set.contains(slot));
        let placement = facts.placement(key.job);
        slots.iter().any(|slot| {
            let vouching =
                self.copies.keys().filter(|node| facts.vouches(**node) && has(node, slot));
            let lacks = |(owner, own): &(NodeId, SlotSet)| own.contains(slot) && !has(owner, slot);
            let lacks_owner = || placement.by_owner.iter().any(lacks);
            !facts.suffice(vouching.copied()) && (facts.misses_too_many() || lacks_owner())
        })
    }

    fn is_durable(&self, facts: &Facts) -> bool {
        let safe = facts.map.safe_slots(&self.copies, facts.first_min_copies());
        safe.contains_all(self.entry.head.slots)
    }

    /// Why the entry is not done, as a sentence.
    fn obstacle(&self, facts: &Facts) -> String {
        let (copies, needed) = (self.fewest_copies(), facts.written_copies().min_copies);
        match self.lack {
            _ if let Err(reason) = facts.replicas_suffice() => reason.to_string(),
            _ if self.expiring => EXPIRING.to_owned(),
            Some(NotStored::Full) => "disk full: free space on the nodes".to_owned(),
            Some(lack) => format!("a node takes no batches: {}", lack.lack().unwrap_or_default()),
            None if self.is_durable(facts) => REFILLING.to_owned(),
            None if copies >= needed => {
                format!("waiting for replicas: the copies are in fewer than {needed} zones")
            }
            None => format!("waiting for replicas: {copies} of {needed}"),
        }
    }

    /// Whether so many owners have full disks that the others can't make the entry durable.
    fn lacks_room(&self, facts: &Facts) -> bool {
        let placement = facts.placement(self.entry.head.key.job);
        let with_room = placement.by_owner.iter().copied();
        let with_room = with_room.filter(|(owner, _)| !facts.peers.full.contains(owner));
        let possible = Vec::from_iter(with_room.chain(self.copies.iter().copied()));
        let safe = facts.map.safe_slots(&possible, facts.first_min_copies());
        !safe.contains_all(self.entry.head.slots)
    }
}

fn conflict(key: EntryKey) -> ClientError {
    let number = key.number;
    let message = if key.edge.is_publisher()
        || key.edge == Edge::JOB && JobEntry::is_of_publisher(number)
    {
        "other content was recorded before under this publisher's name: use another name".to_owned()
    } else {
        format!("batch {number} was recorded before with other content; did the dataset change?")
    };
    ClientError::conflict(message)
}

fn disk_full(facts: &Facts) -> ClientError {
    let nodes = NodeId::join(&facts.peers.full, ", ");
    ClientError::conflict(SqlState::DISK_FULL.tag(format!(
        "disk full at {nodes}, so nothing was changed. Enlarge these disks, or free space with DROP or TRUNCATE; \
         a DELETE needs some room, which a lower disk_reserve_mib gives it"
    )))
}

impl Replicator {
    pub(crate) fn check_invariants(&self) -> Checked {
        self.outstanding.iter().try_for_each(|(name, Outstanding { entry, askers, .. })| {
            (*name == name_of(&entry.head)).ok_or("an entry is replicated under another name")?;
            let coordinators = askers.iter().filter(|asker| matches!(asker, Asker::Coordinator));
            (!askers.is_empty() && coordinators.count() <= 1).ok_or("an entry has wrong askers")
        })
    }

    pub(crate) fn is_busy(&self) -> bool {
        !self.outstanding.is_empty() || !self.spare.is_empty()
    }

    /// Entries that are not on enough disks yet.
    pub(crate) fn waiting(&self) -> u64 {
        self.outstanding.len() as u64
    }

    pub(crate) fn has(&self, key: EntryKey) -> bool {
        self.find(key, SlotSet::EMPTY).is_some()
    }

    /// Whether another content is on its way under the number of an entry.
    pub(crate) fn has_rival(&self, head: &EntryHead) -> bool {
        let outstanding = self.outstanding.get(&name_of(head));
        outstanding.is_some_and(|other| content_of(&other.entry.head) != content_of(head))
    }

    /// The entry with a key, or its first share that has these slots.
    fn find(&self, key: EntryKey, slots: SlotSet) -> Option<Name> {
        let mut all = self
            .outstanding
            .range((key, SlotSet::EMPTY)..=(key, SlotSet::ALL))
            .rev()
            .map(|(name, _)| *name);
        all.find(|(_, share)| share.is_empty() || share.contains_all(slots))
    }

    /// Sends an entry to the owners of its slots. A second call for the same entry joins the first.
    pub(crate) fn replicate(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        entry: Entry,
        asker: Asker,
    ) -> Option<Failed> {
        let key = entry.head.key;
        // A node that has joined since the job was dropped would keep the entry.
        if let Some(proof) = facts.ledger.tombstone(key.job) {
            return failed(out, key, asker, dropped(key.job, proof.reason));
        }
        if let Err(error) = check_size(&entry) {
            return failed(out, key, asker, error);
        }
        let (name, is_rival) = (name_of(&entry.head), self.has_rival(&entry.head));
        if let Some(outstanding) = self.outstanding.get_mut(&name) {
            // A coordinator knows its entries by their keys alone, and hears of each once.
            let is_coordinator = |asker: &Asker| matches!(asker, Asker::Coordinator);
            if is_coordinator(&asker) && outstanding.askers.iter().any(is_coordinator) {
                return None;
            }
            if is_rival {
                return failed(out, key, asker, conflict(key));
            }
            outstanding.askers.push(asker);
            return None;
        }
        let outstanding = Outstanding {
            spare: self.spare.owners_of(facts, &entry.head),
            entry,
            copies: SmallMap::default(),
            sent: SmallMap::default(),
            askers: vec![asker],
            since: facts.now,
            sent_at: facts.now,
            lack: None,
            expiring: false,
        };
        self.outstanding.insert(name, outstanding);
        self.send_to_owners(facts, out, name);
        None
    }

    /// Sends the entry to the present owners that have not received it yet.
    fn send_to_owners(&mut self, facts: &Facts, out: &mut Outbox, name: Name) {
        let placement = facts.placement(name.0.job);
        let Some(outstanding) = self.outstanding.get_mut(&name) else { return };
        outstanding.sent_at = facts.now;
        // With no more nodes than replicas, all owners get the same bytes.
        let mut encoded = (SlotSet::EMPTY, Bytes::new());
        for (owner, slots) in &placement.by_owner {
            if outstanding.spare.contains(owner) {
                continue;
            }
            let sent = outstanding.sent.get_or_default(*owner);
            let wanted = slots.and(outstanding.entry.head.slots).minus(*sent);
            if !wanted.is_empty() {
                *sent = sent.or(wanted);
                if encoded.0 != wanted {
                    encoded = (wanted, outstanding.entry.encode_slots(wanted));
                }
                out.send_with(*owner, PeerMessage::Store, encoded.1.clone());
            }
        }
    }

    /// A node has an entry, for these slots. Once W nodes have all of it, answers the
    /// clients of a batch, and returns the entry and whether a coordinator wrote it.
    pub(crate) fn stored(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        from: NodeId,
        (key, slots): (EntryKey, SlotSet),
    ) -> Option<(Entry, bool)> {
        if from == facts.config.node && facts.would_acknowledge_unseen() {
            return None;
        }
        let name = self.find(key, slots)?;
        let outstanding = self.outstanding.get_mut(&name)?;
        let copies = outstanding.copies.get_or_default(from);
        *copies = copies.or(slots);
        if !outstanding.is_durable(facts) || outstanding.may_miss_seal(facts) {
            return None;
        }
        let done = self.outstanding.remove(&name).expect("looked up just now");
        for owner in &done.spare {
            let slots = facts.placement(key.job).slots_of(*owner).and(done.entry.head.slots);
            if !slots.is_empty() {
                self.spare.add(out, *owner, done.entry.encode_slots(slots));
            }
        }
        let (copies, replicas, mut is_of_coordinator) =
            (done.fewest_copies(), facts.written_copies().replicas, false);
        for asker in done.askers {
            match asker {
                Asker::Batch { ticket, rejected } => out.settle_batch(
                    key,
                    ticket,
                    BatchOutcome::Durable { copies, replicas, rejected },
                ),
                Asker::Block(ticket) => out.reply(ticket, ClientResponse::Accepted),
                Asker::Nobody => {}
                Asker::Coordinator => is_of_coordinator = true,
            }
        }
        Some((done.entry, is_of_coordinator))
    }

    /// A node did not store an entry.
    pub(crate) fn on_not_stored(
        &mut self,
        out: &mut Outbox,
        from: NodeId,
        key: EntryKey,
        reason: NotStored,
    ) -> Option<Failed> {
        let outstanding = self.outstanding.get_mut(&self.find(key, SlotSet::EMPTY)?)?;
        let error = match reason {
            NotStored::Full | NotStored::Behind(_) | NotStored::Crowded(_) => {
                outstanding.lack = Some(reason);
                // The node is asked again with the next resend.
                outstanding.sent.remove(&from);
                return None;
            }
            NotStored::Expiring => {
                outstanding.expiring = true;
                outstanding.sent.remove(&from);
                return None;
            }
            NotStored::Forgotten => ClientError::not_found(format!("job {} is gone", key.job)),
            NotStored::Ended => ClientError::ended(DONE),
            NotStored::Retired => ClientError::ended("a window in it gets no revision any more"),
            NotStored::Frozen => ClientError::ended(SEALED),
            NotStored::Conflict => conflict(key),
        };
        self.fail(out, key, error)
    }

    fn outstanding_of(&self, key: EntryKey) -> Option<&Outstanding> {
        self.outstanding.get(&self.find(key, SlotSet::EMPTY)?)
    }

    /// A member with a full disk has refused an entry. The blocks of a statement fail at once if too few disks have room.
    /// Uploads and publishers wait instead, since they hold back their input.
    pub(crate) fn fail_without_room(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        key: EntryKey,
    ) -> Option<Failed> {
        let outstanding = self.outstanding_of(key)?;
        let is_hopeless = key.job.is_written() && outstanding.lacks_room(facts);
        is_hopeless.then(|| self.fail(out, key, disk_full(facts)))?
    }

    pub(crate) fn fail(
        &mut self,
        out: &mut Outbox,
        key: EntryKey,
        error: ClientError,
    ) -> Option<Failed> {
        let outstanding = self.outstanding.remove(&self.find(key, SlotSet::EMPTY)?)?;
        let told =
            outstanding.askers.into_iter().map(|asker| failed(out, key, asker, error.clone()));
        told.fold(None, Option::or)
    }

    /// Sends entries again that were not answered. Returns those whose time is over; [`Self::give_up`]
    /// fails them.
    pub(crate) fn tick(&mut self, facts: &Facts, out: &mut Outbox) -> Vec<EntryKey> {
        let now = facts.now;
        let mut late = Vec::new();
        let mut over = Vec::new();
        self.spare.send(out);
        for (key, outstanding) in &mut self.outstanding {
            if now >= outstanding.since + GIVE_UP_AFTER {
                over.push(key.0);
            } else if !outstanding.spare.is_empty() && now >= outstanding.since + LATE_AFTER {
                outstanding.spare.clear();
                self.spare.note_late(now);
                late.push(*key);
            } else if now >= outstanding.sent_at + RESEND_AFTER {
                let copies = &outstanding.copies;
                outstanding.sent.retain(|node, _| copies.contains_key(node));
                late.push(*key);
            }
        }
        for key in late {
            self.send_to_owners(facts, out, key);
        }
        over
    }

    /// Fails an entry, with the reason.
    pub(crate) fn give_up(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        key: EntryKey,
    ) -> Option<Failed> {
        let reason = self.outstanding_of(key)?.obstacle(facts);
        self.fail(out, key, ClientError::unavailable(reason))
    }

    /// The members changed, so entries may have other owners.
    pub(crate) fn after_change(&mut self, facts: &Facts, out: &mut Outbox) {
        self.outstanding.values_mut().for_each(|outstanding| outstanding.spare.clear());
        let keys: Vec<_> = self.outstanding.keys().copied().collect();
        for key in keys {
            self.send_to_owners(facts, out, key);
        }
    }

    /// The peer was restarted, and may have lost the entries that it was sent.
    pub(crate) fn resend_to(&mut self, facts: &Facts, out: &mut Outbox, peer: NodeId) {
        for outstanding in self.outstanding.values_mut() {
            if !outstanding.copies.contains_key(&peer) {
                outstanding.sent.remove(&peer);
            }
        }
        self.after_change(facts, out);
    }

    /// The peer has lost its disk: its acknowledgements do not count any more.
    pub(crate) fn void(&mut self, facts: &Facts, peer: NodeId) {
        if facts.config.planted == Some(PlantedBug::CountLostCopies) {
            return;
        }
        for outstanding in self.outstanding.values_mut() {
            outstanding.copies.remove(&peer);
        }
    }

    /// The entries of a job that are not on enough disks yet.
    pub(crate) fn of_job(&self, job: JobId) -> Vec<EntryKey> {
        self.outstanding.keys().map(|(key, _)| *key).filter(|key| key.job == job).collect()
    }
}

/// Answers the clients of a batch. Returns an entry of a coordinator.
fn failed(out: &mut Outbox, key: EntryKey, asker: Asker, error: ClientError) -> Option<Failed> {
    match asker {
        Asker::Batch { ticket, .. } => out.settle_batch(key, ticket, outcome_of(error)),
        Asker::Block(ticket) => out.reply(ticket, ClientResponse::Error(error)),
        Asker::Nobody => {}
        Asker::Coordinator => return Some((key, error)),
    }
    None
}

/// Refuses an entry that is too long for a record or a message. The error says what the entry was
/// made of.
fn check_size(entry: &Entry) -> Result<(), ClientError> {
    let bytes = entry.encoded_len();
    if bytes <= ENTRY_BYTES {
        return Ok(());
    }
    let message = format!(
        "this plan makes {} of a batch of {}, at most {} can be stored: let its queries keep fewer \
         columns, groups or aggregates",
        mebi(bytes),
        mebi(entry.head.source.bytes as usize),
        mebi(ENTRY_BYTES),
    );
    Err(ClientError::bad_input(message))
}

#[cfg(test)]
mod tests {
    use cortado_protocol::Slot;
    use cortado_protocol::client::ErrorKind;
    use cortado_protocol::entry::Source;
    use cortado_protocol::expiry::{Forgotten, Reason};
    use cortado_protocol::peer::RosterNews;

    use super::*;
    use crate::effect::Effect;
    use crate::outbox::Out;
    use crate::testing::{facts_of, node, reach};

    /// A batch of one slot on its way from node `a` of three, W = 2.
    struct Bench {
        facts: Facts,
        out: Outbox,
        replicator: Replicator,
        key: EntryKey,
    }

    impl Bench {
        fn new() -> Self {
            Self::on(Edge::table(0))
        }

        fn on(edge: Edge) -> Self {
            let (facts, mut out) = (facts_of(&["a", "b", "c"]), Outbox::new(1));
            let mut replicator = Replicator::default();
            let key = EntryKey { job: JobId(1), edge, number: 0 };
            let delta = (Slot(0), Bytes::from_static(b"delta"));
            let entry = Entry::new(key, Source::default(), SlotSet::first(1), &[delta]);
            let asker = Asker::Batch { ticket: 7, rejected: 0 };
            assert!(replicator.replicate(&facts, &mut out, entry, asker).is_none());
            Self { facts, out, replicator, key }
        }

        /// A node has it; returns whether it is durable now.
        fn stored(&mut self, name: &str) -> bool {
            let (holder, slots) = (node(name), (self.key, SlotSet::first(1)));
            self.replicator.stored(&self.facts, &mut self.out, holder, slots).is_some()
        }

        /// The nodes that received the entry, and the client's answers, since the last call.
        fn said(&mut self) -> (Vec<NodeId>, Vec<BatchOutcome>) {
            let (mut sent, mut heard) = (Vec::new(), Vec::new());
            while let Some(out) = self.out.next() {
                match out {
                    Out::Send(to, PeerMessage::Store, _) => sent.push(to),
                    Out::Effect(Effect::BatchReply(7, reply)) => heard.push(reply.outcome),
                    _ => panic!("nothing else is said"),
                }
            }
            (sent, heard)
        }
    }

    #[test]
    fn a_batch_is_acknowledged_when_two_nodes_have_it() {
        let mut bench = Bench::new();
        assert_eq!(bench.said(), (["a", "b", "c"].map(node).to_vec(), vec![]));
        assert!(!bench.stored("b") && !bench.stored("b"), "the same node twice is one copy");
        assert!(bench.stored("c"));
        let durable = BatchOutcome::Durable { copies: 2, replicas: 3, rejected: 0 };
        assert_eq!(bench.said(), (vec![], vec![durable]));
        assert!(!bench.replicator.is_busy());
    }

    #[test]
    fn a_post_goes_to_its_third_owner_after_its_answer_or_once_that_is_late() {
        for is_late in [false, true] {
            let mut bench = Bench::on(Edge::publisher("p", 0));
            let (first, _) = bench.said();
            assert_eq!(first.len(), 2);
            assert!(
                first.contains(&node("a")) && first.contains(&bench.facts.coordinator(JobId(1)))
            );
            bench.replicator.tick(&bench.facts, &mut bench.out);
            assert!(!bench.stored("a") && bench.said().0.is_empty());
            if is_late {
                bench.facts.now += LATE_AFTER;
            } else {
                assert!(bench.stored(&first[1].to_string()) && bench.said().0.is_empty());
            }
            assert!(bench.replicator.is_busy());
            bench.replicator.tick(&bench.facts, &mut bench.out);
            let (later, _) = bench.said();
            assert!(later.len() == 1 && !first.contains(&later[0]), "{later:?}");
            let head = Entry::meta(bench.key, Bytes::new()).head;
            assert_eq!(bench.replicator.spare.owners_of(&bench.facts, &head).is_empty(), is_late);
        }
    }

    #[test]
    fn a_coordinator_that_joins_the_entry_of_a_client_learns_the_outcome() {
        for is_stored in [true, false] {
            let mut bench = Bench::new();
            let Bench { facts, out, replicator, key } = &mut bench;
            let entry = replicator.outstanding.values().next().unwrap().entry.clone();
            assert!(replicator.replicate(facts, out, entry, Asker::Coordinator).is_none());
            if is_stored {
                let told = ["b", "c"].map(|name| {
                    Some(replicator.stored(facts, out, node(name), (*key, SlotSet::first(1)))?.1)
                });
                assert_eq!(told, [None, Some(true)]);
            } else {
                assert_eq!(replicator.give_up(facts, out, *key).map(|(key, _)| key), Some(*key));
            }
            assert_eq!(bench.said().1.len(), 1, "so does the client");
        }
    }

    #[test]
    fn a_batch_is_sent_to_no_node_if_its_job_was_dropped_while_it_was_mapped() {
        let mut bench = Bench::new();
        let job = JobId(2);
        bench.said();
        let (by, reason) = (node("b"), Reason::Deleted);
        let proof =
            Forgotten { by, number: 1, accepted: vec![by], known: 1, min_copies: 1, reason };
        bench.facts.ledger.forget(job, proof);
        let entry =
            Entry::new(EntryKey { job, ..bench.key }, Source::default(), SlotSet::first(1), &[]);
        let asker = Asker::Batch { ticket: 7, rejected: 0 };
        let Bench { facts, out, replicator, .. } = &mut bench;
        assert!(replicator.replicate(facts, out, entry, asker).is_none());
        let refused = BatchOutcome::Refused(dropped(job, Reason::Deleted));
        assert_eq!(bench.said(), (vec![], vec![refused]));
    }

    /// Seed 125149446.
    #[test]
    fn a_node_that_is_not_settled_acknowledges_nothing_alone_even_if_one_copy_is_enough() {
        let mut bench = Bench::new();
        bench.facts.config.min_copies = 1;
        // It has left with generation 1, and is back with generation 2.
        let (known, departed) = (vec![(node("a"), 2), (node("b"), 1)], vec![(node("a"), 1)]);
        let news = RosterNews { known, departed, settled: Vec::new(), barred: Vec::new() };
        bench.facts.roster.hear(node("b"), &news);
        reach(&mut bench.facts, &["a"]);
        assert!(bench.facts.replicas_suffice().is_err());
        assert!(!bench.stored("a"));
        assert!(bench.facts.roster.settle(node("a"), &Default::default(), 1));
        assert!(bench.facts.replicas_suffice().is_ok() && bench.stored("a"));
    }

    #[test]
    fn what_a_node_had_before_it_lost_its_log_does_not_count() {
        let mut bench = Bench::new();
        assert!(!bench.stored("b"));
        bench.replicator.void(&bench.facts, node("b"));
        assert!(!bench.stored("c"));
        assert!(bench.stored("a"));
    }

    #[test]
    fn a_node_that_was_started_again_is_sent_what_it_did_not_confirm() {
        let mut bench = Bench::new();
        bench.stored("b");
        bench.said();
        for peer in ["b", "c"] {
            bench.replicator.resend_to(&bench.facts, &mut bench.out, node(peer));
        }
        assert_eq!(bench.said().0, [node("c")]);
    }

    #[test]
    fn a_batch_that_no_second_node_takes_is_given_back_with_the_reason() {
        let mut bench = Bench::new();
        bench.stored("a");
        let full = NotStored::Full;
        assert!(
            bench.replicator.on_not_stored(&mut bench.out, node("b"), bench.key, full).is_none()
        );
        bench.facts.now += GIVE_UP_AFTER;
        assert_eq!(bench.replicator.tick(&bench.facts, &mut bench.out), [bench.key]);
        bench.said();
        assert!(bench.replicator.give_up(&bench.facts, &mut bench.out, bench.key).is_none());
        let reason = "disk full: free space on the nodes".to_owned();
        assert_eq!(bench.said().1, [BatchOutcome::Retry { reason }]);
    }

    #[test]
    fn an_entry_that_no_record_can_hold_is_refused_with_its_size() {
        let key = EntryKey { job: JobId(1), edge: Edge::table(0), number: 0 };
        let source = Source { content: 1, bytes: 1 << 20, rows: 1 };
        let entry = |bytes: usize| {
            let delta = Bytes::from(vec![0; bytes]);
            Entry::new(key, source, SlotSet::first(1), &[(Slot(0), delta)])
        };
        assert_eq!(entry(9).encoded_len(), entry(9).encode().len());
        assert!(check_size(&entry(ENTRY_BYTES - 100)).is_ok());
        let error = check_size(&entry(20 << 20)).unwrap_err();
        assert_eq!(error.kind, ErrorKind::BadInput);
        let made = "this plan makes 20.0 MiB of a batch of 1.0 MiB, at most 16.0 MiB can be stored";
        assert!(error.message.starts_with(made), "{}", error.message);
    }
}
