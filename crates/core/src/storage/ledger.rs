//! The content of this node's log, and the entries on their way into it. An entry is answered after
//! its fsync.
//!
//! Batches stay separate records until their job is done. Merging them earlier would read and write every delta once
//! more, and save little: the index is small, and all these records are dropped at the end.
//!
//! Invariants:
//! - `index_bytes` is the sum of the jobs' last counts.
//! - `fresh` and `fresh_bytes` count the `pending` appends that are new in the cluster.
//! - No node waits for an entry of a job that is forgotten: it would never get an answer.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use bytes::Bytes;
use cortado_catalog::Checked;
use cortado_protocol::entry::{Entry, EntryHead};
use cortado_protocol::expiry::Forgotten;
use cortado_protocol::job::JobEntry;
use cortado_protocol::limits::CHUNK_BYTES;
use cortado_protocol::part::{PartId, PartKind};
use cortado_protocol::peer::{EdgeCoverage, NotStored, PeerMessage};
use cortado_protocol::stream::{Content, Floors};
use cortado_protocol::table::LoadId;
use cortado_protocol::{Edge, EntryKey, JobId, NodeId, SlotSet};

use crate::config::{Config, PlantedBug};
use crate::effect::Effect;
use crate::jobs::log::job_entry;
use crate::maps::SmallMap;
use crate::outbox::Outbox;
use crate::storage::record::{Group, Located, MovedRecord, RecordRef, head_len};

pub(crate) mod index;

use index::{Comparison, EdgeIndex, JobIndex, Location};

/// Most tombstones kept of jobs whose id is a UUIDv7. Beyond that the lowest ids are dropped: these jobs
/// are the oldest, and no node can still have their records.
const TOMBSTONES: usize = 100_000;
/// Most tombstones kept of jobs with other ids, which do not show their age. Beyond that, each new one
/// replaces the one with the next id: a random one if ids are random, the oldest one if they are counted. The heads
/// of stored tables go last, because a table's next generation follows from their tombstones.
const UNDATED_TOMBSTONES: usize = 20_000;
/// Chunks of a result that may use the disk's reserve. A job that ends frees the space of its batches.
const RESERVED_CHUNKS: u64 = 32;
/// Pause between two counts of the index's bytes.
const MEASURE_EVERY: Duration = Duration::from_secs(1);
/// Time without an offered batch after which a job leaves the room to the next one. Clients offer refused
/// batches more often than this.
const PRESSES_FOR: Duration = Duration::from_secs(5);

/// The index of this node's log, for all jobs.
#[derive(Default)]
pub struct Ledger {
    jobs: BTreeMap<JobId, JobIndex>,
    /// Jobs that are forgotten for good, and why.
    tombstones: BTreeMap<JobId, Forgotten>,
    /// Those of them whose id is no UUIDv7.
    undated: BTreeSet<JobId>,
    /// Appends under way.
    pending: BTreeMap<u64, Appending>,
    /// Number of appends under way of entries that are new in the cluster, by job.
    fresh: BTreeMap<JobId, usize>,
    /// Bytes of batches among them.
    fresh_bytes: usize,
    /// Bytes of the index at the last count.
    index_bytes: usize,
    /// Time of the last count.
    measured_at: Duration,
    /// Jobs whose index has changed since the last count.
    changed: BTreeSet<JobId>,
    /// Jobs, and streams (`true`), whose batches were offered while the index was full, and when last.
    pressing: SmallMap<(bool, JobId), Duration>,
    /// Groups of the batches of streams that are forgotten, until the log may drop them.
    leaving: BTreeMap<JobId, BTreeSet<Group>>,
    /// The nodes that wait for an entry to be durable here, and for which slots.
    waiting: BTreeMap<EntryKey, Vec<(NodeId, SlotSet)>>,
    /// How often this process has dropped a meta slot that it has handed off.
    pub(crate) handoffs: u64,
}

struct Appending {
    key: EntryKey,
    /// Whether it was acknowledged before, or by other nodes: then it is no sign of life.
    moved: bool,
    /// Bytes of a batch that is new in the cluster.
    bytes: usize,
    /// Decoded already, because the bytes are at hand here and nowhere else.
    job_entry: Option<JobEntry>,
}

pub(crate) struct Offered {
    pub(crate) from: NodeId,
    pub(crate) entry: Entry,
    /// The entry, encoded.
    pub(crate) bytes: Bytes,
    /// Whether it was acknowledged before, or will be by other nodes.
    pub(crate) moved: bool,
    /// Whether no node waits for the answer that it is stored.
    pub(crate) unanswered: bool,
    /// Whether the catalog has its content inline. It is acknowledged and small, so it may use the disk's reserve.
    pub(crate) is_inline: bool,
}

/// The result of offering an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Taken {
    /// Some of it is new.
    New,
    /// Nothing of it is new, or this node does not want it.
    Nothing,
    /// There is no room for it, or another content has its number.
    Refused(NotStored),
}

/// A record that is durable now.
pub(crate) struct Durable {
    pub(crate) key: EntryKey,
    pub(crate) record: RecordRef,
    /// Whether it was acknowledged before, or by other nodes.
    pub(crate) moved: bool,
    /// The decoded entry, if it belongs to the job's log.
    pub(crate) job_entry: Option<JobEntry>,
}

/// What became of a record that a start has read.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Restored {
    /// It is in the index.
    Held,
    /// It contradicts an earlier one: it was refused, and is kept only for inspection.
    Conflict,
    /// It is below its edge's floor. With its group, if nothing of the group is needed any more.
    Retired(Option<Group>),
}

impl Ledger {
    pub(crate) fn check_invariants(&self) -> Checked {
        let counted: usize = self.jobs.values().map(|held| held.counted).sum();
        (counted == self.index_bytes).ok_or("the bytes of the index are miscounted")?;
        let fresh = self.pending.values().filter(|append| !append.moved);
        let (appends, bytes) = (fresh.clone().count(), fresh.map(|append| append.bytes).sum());
        ((appends, bytes) == (self.fresh.values().sum(), self.fresh_bytes))
            .ok_or("the appends under way are miscounted")?;
        let is_in_vain = self.waiting.keys().any(|key| self.is_forgotten(key.job));
        (!is_in_vain).ok_or("a node waits for an entry of a forgotten job")
    }

    /// What is held of a job.
    pub(crate) fn job(&self, job: JobId) -> Option<&JobIndex> {
        self.jobs.get(&job)
    }

    /// What is held of a job, to be changed.
    pub(crate) fn job_mut(&mut self, job: JobId) -> &mut JobIndex {
        self.changed.insert(job);
        self.jobs.entry(job).or_default()
    }

    /// The same, if anything is held.
    fn known_mut(&mut self, job: JobId) -> Option<&mut JobIndex> {
        let held = self.jobs.get_mut(&job)?;
        self.changed.insert(job);
        Some(held)
    }

    /// What is held of an edge of a job.
    pub fn edge(&self, job: JobId, edge: Edge) -> Option<&EdgeIndex> {
        self.jobs.get(&job).and_then(|held| held.edge(edge))
    }

    /// The durable entries of some batches that speak for any of the wanted slots.
    pub(crate) fn located(&self, job: JobId, wanted: &EdgeCoverage) -> Vec<Located> {
        let Some(held) = self.edge(job, wanted.edge) else { return Vec::new() };
        let key = |number| EntryKey { job, edge: wanted.edge, number };
        held.wanted(wanted).map(|(number, record, slots)| (key(number), record, slots)).collect()
    }

    /// Whether the specification of a job is here, or on its way to the disk.
    pub(crate) fn has_spec(&self, job: JobId) -> bool {
        self.edge(job, Edge::JOB).is_some_and(|log| !log.slots(JobEntry::SPEC, false).is_empty())
    }

    /// Those of these parts of a job that are not here.
    pub(crate) fn missing(&self, job: JobId, wanted: Vec<EdgeCoverage>) -> Vec<EdgeCoverage> {
        self.job(job).map(|held| held.missing(&wanted)).unwrap_or(wanted)
    }

    /// The same for parts that a peer holds. These are missing even if they seem to be vacant: the peer has another batch
    /// under the number, and would offer it for ever.
    pub(crate) fn not_held(&self, job: JobId, offered: &[EdgeCoverage]) -> Vec<EdgeCoverage> {
        let nothing = EdgeIndex::default();
        let index = |edge| self.edge(job, edge).unwrap_or(&nothing);
        offered.iter().flat_map(|offer| index(offer.edge).not_held(offer)).collect()
    }

    /// Forgets what peers have said of the vacant slots of some batches. They may have had a copy that lost.
    pub(crate) fn doubt_vacant(&mut self, job: JobId, batches: impl Iterator<Item = (Edge, u64)>) {
        for (edge, number) in batches {
            if let Some(index) = self.job_mut(job).edge_of(edge) {
                index.doubt_vacant(number);
            }
        }
    }

    /// A peer names the vacant slots of some batches.
    pub(crate) fn note_vacant(&mut self, job: JobId, edge: Edge, batches: Vec<(u64, SlotSet)>) {
        if edge.is_publisher() && !self.is_forgotten(job) {
            let index = self.job_mut(job).edge_mut(edge);
            batches.into_iter().for_each(|(number, slots)| index.note_vacant(number, slots));
        }
    }

    /// Whether any of these parts of a job is on its way to the disk.
    pub(crate) fn awaits_any(&self, job: JobId, parts: &[EdgeCoverage]) -> bool {
        parts.iter().any(|part| self.edge(job, part.edge).is_some_and(|held| held.awaits(part)))
    }

    /// What is held of some publishers or outputs of a stream.
    pub fn edges(
        &self,
        job: JobId,
        which: fn(Edge) -> bool,
    ) -> impl Iterator<Item = (Edge, &EdgeIndex)> {
        let held = self.jobs.get(&job).into_iter().flat_map(JobIndex::sent_edges);
        held.filter(move |(edge, _)| which(*edge))
    }

    fn edge_of(&mut self, key: EntryKey) -> &mut EdgeIndex {
        self.job_mut(key.job).edge_mut(key.edge)
    }

    /// All jobs, in id order.
    pub(crate) fn jobs(&self) -> impl Iterator<Item = (JobId, &JobIndex)> {
        self.jobs.iter().map(|(job, held)| (*job, held))
    }

    /// All jobs in id order, beginning with this one: those before it come last.
    pub(crate) fn jobs_from(&self, first: JobId) -> impl Iterator<Item = (JobId, &JobIndex)> {
        let jobs = self.jobs.range(first..).chain(self.jobs.range(..first));
        jobs.map(|(job, held)| (*job, held))
    }

    /// The jobs whose ids are not in a range.
    pub(crate) fn jobs_outside(&self, ids: Range<JobId>) -> impl Iterator<Item = JobId> {
        self.jobs.range(..ids.start).chain(self.jobs.range(ids.end..)).map(|(job, _)| *job)
    }

    /// Forgets a job for good; returns whether that is news.
    pub(crate) fn forget(&mut self, job: JobId, proof: Forgotten) -> bool {
        if let Some(held) = self.jobs.remove(&job) {
            self.index_bytes -= held.counted;
            self.leaving.entry(job).or_default().extend(held.groups(job));
        }
        self.waiting.retain(|key, _| key.job != job);
        self.pressing.retain(|(_, other), _| *other != job);
        let news = self.tombstones.insert(job, proof).is_none();
        if !job.is_v7() {
            self.undated.insert(job);
        }
        if let Some(dropped) = self.surplus_tombstone(job) {
            self.tombstones.remove(&dropped);
            self.undated.remove(&dropped);
        }
        news
    }

    /// The parts that are no jobs.
    pub(crate) fn written(&self) -> impl Iterator<Item = JobId> {
        let [from, to] = [PartKind::Mask, PartKind::Load].map(|kind| PartId::default().with(kind));
        self.jobs.range(from..to).map(|(job, _)| *job).filter(|job| job.is_written())
    }

    /// Whether an entry with this id is on its way into the log.
    pub(crate) fn is_appending(&self, job: JobId) -> bool {
        self.pending.values().any(|append| append.key.job == job)
    }

    /// Drops a written part or a kept result, unless it [`Self::is_appending`]. It needs no tombstone, because each node
    /// can tell that it is garbage.
    pub(crate) fn collect(&mut self, out: &mut Outbox, part: JobId) {
        if !self.is_appending(part)
            && let Some(held) = self.jobs.remove(&part)
        {
            self.index_bytes -= held.counted;
            let of_result = (!part.is_written()).then(|| Group::kept(part));
            held.block_groups(part)
                .chain(of_result)
                .for_each(|group| out.effect(Effect::Forget(group)));
        }
    }

    /// Drops the slots of a job that their owners have.
    pub(crate) fn release(&mut self, out: &mut Outbox, job: JobId, slots: SlotSet) {
        self.handoffs += u64::from(slots.contains_all(SlotSet::META));
        let held = self.job_mut(job);
        let mut gone = BTreeSet::new();
        gone.extend(held.block_groups(job));
        held.drop_slots(slots);
        held.block_groups(job).for_each(|group| _ = gone.remove(&group));
        gone.into_iter().for_each(|group| out.effect(Effect::Forget(group)));
    }

    /// The tombstone that gives way to the one of `newest`, if a limit is exceeded.
    fn surplus_tombstone(&self, newest: JobId) -> Option<JobId> {
        if self.undated.len() > UNDATED_TOMBSTONES {
            let others = self.undated.range(newest..).skip(1).chain(self.undated.range(..newest));
            let is_head = |job: &&JobId| LoadId::of(**job).is_some_and(LoadId::is_head);
            return others.clone().find(|job| !is_head(job)).or(others.clone().next()).copied();
        }
        if self.tombstones.len() - self.undated.len() > TOMBSTONES {
            return self.tombstones.keys().copied().find(|job| job.is_v7());
        }
        None
    }

    /// The groups with records of a forgotten job.
    pub(crate) fn take_groups(&mut self, job: JobId) -> impl Iterator<Item = Group> + use<> {
        let of_stream = self.leaving.remove(&job).unwrap_or_default();
        Group::all(job).into_iter().chain(of_stream)
    }

    /// Batches of a stream below these numbers are retired: the log may drop them.
    pub(crate) fn retire(&mut self, out: &mut Outbox, job: JobId, floors: &Floors) {
        let held = self.job_mut(job);
        for group in held.retire(job, floors) {
            out.effect(Effect::Forget(group));
        }
        for (edge, _) in floors.floors.iter().filter(|(edge, _)| edge.is_of_stream()) {
            for first in held.edge_mut(*edge).take_retired() {
                out.effect(Effect::Forget(Group::of_stream(job, *edge, first)));
            }
        }
    }

    /// The same for floors that an earlier process wrote down. The records that the log still has are
    /// found when it is read.
    pub(crate) fn restore_floors(&mut self, job: JobId, floors: &Floors) {
        self.job_mut(job).retire(job, floors);
    }

    /// Drops entries of a stream's log.
    pub(crate) fn drop_entries(
        &mut self,
        out: &mut Outbox,
        job: JobId,
        numbers: impl Iterator<Item = u64>,
    ) {
        for number in numbers {
            self.job_mut(job).drop_entry(number);
            out.effect(Effect::Forget(Group::of(&EntryKey { job, edge: Edge::JOB, number })));
        }
    }

    /// The floors by which publishers of a stream are over here.
    pub(crate) fn floors(&self, job: JobId) -> Option<&Floors> {
        self.jobs.get(&job)?.floors()
    }

    /// Whether it is the edge of a publisher that is over.
    pub fn is_over(&self, job: JobId, edge: Edge) -> bool {
        self.jobs.get(&job).is_some_and(|held| held.is_over(edge))
    }

    /// Whether an entry of a job's log is about a publisher that is over.
    pub(crate) fn is_about_over(&self, job: JobId, says: &JobEntry) -> bool {
        match says {
            JobEntry::Publisher(publisher) => self.is_over(job, publisher.edge()),
            JobEntry::Seal { edge, .. } => self.is_over(job, *edge),
            _ => false,
        }
    }

    /// The first number of an edge that is not retired.
    pub fn floor(&self, job: JobId, edge: Edge) -> u64 {
        self.edge(job, edge).map_or(0, EdgeIndex::floor)
    }

    pub(crate) fn is_forgotten(&self, job: JobId) -> bool {
        self.tombstones.contains_key(&job)
    }

    /// Why the job is forgotten for good, if it is.
    pub(crate) fn tombstone(&self, job: JobId) -> Option<&Forgotten> {
        self.tombstones.get(&job)
    }

    /// The jobs that are forgotten for good, and why.
    pub(crate) fn tombstones(&self) -> impl Iterator<Item = (JobId, &Forgotten)> {
        self.tombstones.iter().map(|(job, proof)| (*job, proof))
    }

    /// The jobs in this range that are forgotten for good.
    pub(crate) fn forgotten_among(
        &self,
        jobs: RangeInclusive<JobId>,
    ) -> impl Iterator<Item = JobId> {
        self.tombstones.range(jobs).map(|(job, _)| *job)
    }

    /// Takes in a record that was in the log when the process started.
    pub(crate) fn restore(&mut self, head: &EntryHead, record: RecordRef) -> Restored {
        let edge = self.edge_of(head.key);
        let (number, floor) = (head.key.number, edge.floor());
        if number < floor {
            let whole = number / Group::BATCHES < floor / Group::BATCHES;
            return Restored::Retired(whole.then(|| Group::of(&head.key)));
        }
        if edge.restore(head, record) { Restored::Held } else { Restored::Conflict }
    }

    /// Like [`Self::complete`], at a start: nobody waits for a batch yet.
    pub(crate) fn restore_complete(&mut self, job: JobId) {
        self.job_mut(job).complete();
    }

    /// Drops the batches of a job that is done, and refuses to store more of them. Nodes that wait
    /// for a batch to be durable receive a refusal.
    pub(crate) fn complete(&mut self, out: &mut Outbox, job: JobId) {
        self.job_mut(job).complete();
        self.pressing.remove(&(false, job));
        let waiting = self.waiting.extract_if(.., |key, _| key.job == job && key.edge.is_upload());
        for (key, waiting) in waiting {
            for (to, _) in waiting {
                out.send(to, PeerMessage::NotStored { key, reason: NotStored::Ended });
            }
        }
    }

    /// Whether the job is done, and no entry of this edge is stored any more.
    pub(crate) fn is_complete(&self, key: &EntryKey) -> bool {
        key.edge.is_upload() && self.jobs.get(&key.job).is_some_and(JobIndex::is_complete)
    }

    /// Jobs of which batches are held.
    pub(crate) fn with_batches(&self) -> impl Iterator<Item = JobId> {
        self.jobs
            .iter()
            .filter(|(job, held)| held.has_batches() && !job.is_written())
            .map(|(job, _)| *job)
    }

    /// Changes the place of a record that was copied. If a start read both copies of a record, the
    /// index has the later one.
    pub(crate) fn moved(&mut self, moved: &MovedRecord) -> Option<EntryKey> {
        let key = EntryHead::decode(&moved.head).ok()?.key;
        let edge = self.known_mut(key.job)?.edge_of(key.edge)?;
        edge.moved(key.number, moved.from, moved.to).then_some(key)
    }

    /// Whether a new entry of the job is being written. It is not acknowledged yet, and may be soon.
    pub(crate) fn awaits(&self, job: JobId) -> bool {
        self.fresh.contains_key(&job)
    }

    /// Counts the bytes of the index once in [`MEASURE_EVERY`]: the work grows with the number of batches of
    /// the jobs that have changed.
    pub(crate) fn measure(&mut self, now: Duration) {
        if now < self.measured_at + MEASURE_EVERY {
            return;
        }
        self.measured_at = now;
        for job in std::mem::take(&mut self.changed) {
            if let Some(held) = self.jobs.get_mut(&job) {
                self.index_bytes -= held.counted;
                self.index_bytes += held.count();
            }
        }
        self.pressing.retain(|_, at| now < *at + PRESSES_FOR);
    }

    /// Bytes of the index, and of new batches that wait for the disk.
    pub fn bytes(&self) -> (usize, usize) {
        (self.index_bytes, self.fresh_bytes)
    }

    /// Why there is no room for a batch that is new in the cluster, if so. Everything else is stored:
    /// without it no job could end, and no copies could be made.
    ///
    /// An incomplete upload frees no memory. So a full index still takes the batches of one job: the one
    /// with the lowest id among those that offer any. This order is the same on all nodes, so none refuses
    /// that job. It ends, and the next one follows. The same holds for streams, which free memory when
    /// windows are retired.
    ///
    /// The first block of a written part needs no turn. Most parts have no other one, and compaction bounds their number.
    fn lack(&mut self, config: &Config, key: &EntryKey) -> Option<NotStored> {
        if self.fresh_bytes > config.memory.appends {
            return Some(NotStored::Behind(config.memory.appends as u64));
        }
        if self.index_bytes <= config.memory.index || key.job.is_written() && key.number == 0 {
            return None;
        }
        let of_stream = key.edge.is_of_stream();
        self.pressing.insert((of_stream, key.job), self.measured_at);
        let first = self.pressing.keys().find(|(stream, _)| *stream == of_stream);
        let crowded = NotStored::Crowded(config.memory.index as u64);
        (first != Some(&(of_stream, key.job))).then_some(crowded)
    }

    /// Stores an entry, and answers once it is durable.
    pub(crate) fn store(&mut self, config: &Config, out: &mut Outbox, offered: Offered) -> Taken {
        let Offered { from, entry, bytes, moved, unanswered, is_inline } = offered;
        let (key, slots) = (entry.head.key, entry.head.slots);
        if self.is_complete(&key) {
            out.send(from, PeerMessage::NotStored { key, reason: NotStored::Ended });
            return Taken::Nothing;
        }
        let compared = match (config.planted, self.edge(key.job, key.edge)) {
            (Some(PlantedBug::SkipDuplicateCheck), _) => Comparison::New(slots),
            (_, Some(edge)) => edge.compare(&entry.head),
            (_, None) => EdgeIndex::default().compare(&entry.head),
        };
        if matches!(compared, Comparison::New(_))
            && key.edge.is_upload()
            && !moved
            && let Some(reason) = self.lack(config, &key)
        {
            out.send(from, PeerMessage::NotStored { key, reason });
            return Taken::Refused(reason);
        }
        match compared {
            Comparison::Conflict(slot) => {
                if key.edge == Edge::JOB && JobEntry::OPENING.contains(&key.number) {
                    // Only the opening that W disks confirm is used.
                    tracing::info!(?key, %from, "two publishers have asked for one generation");
                } else {
                    tracing::error!(?key, ?slot, %from, "two different entries under one number; both kept");
                }
                // Logged but not indexed: kept for inspection, and never counted.
                self.edge_of(key).log(&key);
                log(out, &key, false, bytes);
                out.send(from, PeerMessage::NotStored { key, reason: NotStored::Conflict });
                return Taken::Refused(NotStored::Conflict);
            }
            Comparison::Known => {}
            Comparison::New(fresh) if fresh == slots => {
                self.append(out, &entry, bytes, moved, is_inline)
            }
            Comparison::New(fresh) => {
                let entry = entry.restrict(fresh);
                self.append(out, &entry, entry.encode(), moved, is_inline);
            }
        }
        if !unanswered {
            self.answer_when_durable(config, out, from, (key, slots));
        }
        if matches!(compared, Comparison::New(_)) { Taken::New } else { Taken::Nothing }
    }

    fn append(
        &mut self,
        out: &mut Outbox,
        entry: &Entry,
        bytes: Bytes,
        moved: bool,
        is_inline: bool,
    ) {
        let head: &EntryHead = &entry.head;
        let key = head.key;
        // Coordinators need it, and it is small. A result may be larger than the reserve.
        let is_large =
            key.edge == Edge::RESULT && key.number >= RESERVED_CHUNKS && bytes.len() > CHUNK_BYTES;
        let reserved = is_inline
            || !is_large
                && !key.edge.is_part()
                && (!key.edge.is_upload() || head.slots == SlotSet::META);
        let fresh = if moved || !key.edge.is_upload() { 0 } else { bytes.len() };
        let ticket = log(out, &key, reserved, bytes);
        self.edge_of(key).insert(head, Location::Pending(ticket));
        if !moved {
            *self.fresh.entry(key.job).or_default() += 1;
            self.fresh_bytes += fresh;
        }
        let job_entry = job_entry(entry);
        self.pending.insert(ticket, Appending { key, moved, bytes: fresh, job_entry });
    }

    fn answer_when_durable(
        &mut self,
        config: &Config,
        out: &mut Outbox,
        to: NodeId,
        (key, slots): (EntryKey, SlotSet),
    ) {
        let synced = config.planted != Some(PlantedBug::AcknowledgeBeforeFsync);
        let held = self.edge(key.job, key.edge).map(|edge| edge.slots(key.number, synced));
        let is_retired = key.number < self.floor(key.job, key.edge);
        if is_retired || held.is_some_and(|durable| durable.contains_all(slots)) {
            out.send(to, PeerMessage::Stored { log: config.log, entries: vec![(key, slots)] });
        } else {
            self.waiting.entry(key).or_default().push((to, slots));
        }
    }

    fn ended(&mut self, ticket: u64) -> Option<Appending> {
        let pending = self.pending.remove(&ticket)?;
        self.fresh_bytes -= pending.bytes;
        if !pending.moved
            && let Some(count) = self.fresh.get_mut(&pending.key.job)
        {
            *count -= 1;
            if *count == 0 {
                self.fresh.remove(&pending.key.job);
            }
        }
        Some(pending)
    }

    /// Records are fsynced: sends one message to each node that waits for them. Returns the records of
    /// jobs that are not forgotten.
    pub(crate) fn appended(
        &mut self,
        config: &Config,
        out: &mut Outbox,
        records: &[(u64, RecordRef)],
    ) -> Vec<Durable> {
        let mut answers: SmallMap<NodeId, Vec<(EntryKey, SlotSet)>> = SmallMap::default();
        let mut all = Vec::with_capacity(records.len());
        for (ticket, record) in records {
            let Some(Appending { key, moved, job_entry, .. }) = self.ended(*ticket) else {
                continue;
            };
            if self.is_forgotten(key.job) || self.is_complete(&key) {
                continue;
            }
            let edge = self.edge_of(key);
            edge.durable(key.number, *ticket, *record);
            let mut durable = edge.slots(key.number, true);
            if key.number < edge.floor() {
                // It was retired while it was written: it counts as held, but is dropped.
                edge.remove(key.number, Location::Durable(*record));
                durable = SlotSet::ALL;
            }
            let waiting = self.waiting.remove(&key).unwrap_or_default().into_iter();
            let (done, open): (Vec<_>, Vec<_>) =
                waiting.partition(|(_, slots)| durable.contains_all(*slots));
            for (to, slots) in done {
                answers.get_or_default(to).push((key, slots));
            }
            if !open.is_empty() {
                self.waiting.insert(key, open);
            }
            all.push(Durable { key, record: *record, moved, job_entry });
        }
        for (to, entries) in answers {
            out.send(to, PeerMessage::Stored { log: config.log, entries });
        }
        all
    }

    /// The disk is at its reserve and has refused a record: answers the nodes that wait for it.
    /// Returns the entry's key.
    pub(crate) fn refused(&mut self, out: &mut Outbox, ticket: u64) -> Option<EntryKey> {
        let key = self.ended(ticket)?.key;
        if self.is_forgotten(key.job) || self.is_complete(&key) {
            return None;
        }
        self.edge_of(key).remove(key.number, Location::Pending(ticket));
        for (to, _) in self.waiting.remove(&key).unwrap_or_default() {
            out.send(to, PeerMessage::NotStored { key, reason: NotStored::Full });
        }
        Some(key)
    }

    /// Drops the durable records of a stream that have other contents than these. Returns their edges and numbers.
    pub(crate) fn overrule(
        &mut self,
        job: JobId,
        winners: &BTreeMap<(Edge, u64), Content>,
    ) -> Vec<(Edge, u64)> {
        let Some(held) = self.known_mut(job) else { return Vec::new() };
        let had_loser = |((edge, number), winner): &(&(Edge, u64), &Content)| {
            held.edge_of(*edge).is_some_and(|index| index.overrule(*number, **winner))
        };
        winners.iter().filter(had_loser).map(|(place, _)| *place).collect()
    }

    /// Removes a damaged record, given with its head, from the index; returns whether it was there.
    pub(crate) fn damaged(&mut self, record: RecordRef, head: &[u8]) -> bool {
        EntryHead::decode(head).is_ok_and(|head| self.unreadable(&[(head.key, record, head.slots)]))
    }

    /// Records that can't be read any more count as missing from now on; peers refill them. Returns whether the index
    /// had one of them.
    pub(crate) fn unreadable(&mut self, entries: &[Located]) -> bool {
        let mut had_one = false;
        for (key, record, _) in entries {
            let edge = self.known_mut(key.job).and_then(|held| held.edge_of(key.edge));
            // The record may have been dropped or moved meanwhile.
            if edge.is_some_and(|edge| edge.remove(key.number, Location::Durable(*record))) {
                tracing::error!(?key, ?record, "a record can't be read; peers will refill it");
                had_one = true;
            }
        }
        had_one
    }
}

/// Appends an entry to the log; returns the ticket of the answer.
fn log(out: &mut Outbox, key: &EntryKey, reserved: bool, bytes: Bytes) -> u64 {
    let (ticket, group) = (out.fresh_id(), Group::of(key));
    let head = head_len(key, &bytes);
    out.effect(Effect::Append { ticket, group, reserved, bytes, head });
    ticket
}

#[cfg(test)]
mod tests;
