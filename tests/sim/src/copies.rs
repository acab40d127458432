//! What is on whose disk, and what was promised of it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cortado_core::{Group, RecordRef};
use cortado_protocol::entry::EntryHead;
use cortado_protocol::job::JobEntry;
use cortado_protocol::{Edge, EntryKey, JobId, Slot, SlotSet};

/// A record on a disk: what it is and which slots it speaks for.
pub(crate) type Copy = (RecordRef, EntryKey, SlotSet);

/// A sync after the first sign of a batch, and some: by so much a job may seem to live less long.
pub(crate) const SLACK: Duration = Duration::from_secs(1);

/// What is on whose disk, intact and safe from a power cut.
#[derive(Default)]
pub(crate) struct Copies {
    pub(crate) held: BTreeMap<EntryKey, BTreeMap<usize, BTreeMap<RecordRef, SlotSet>>>,
    /// The entries of each group that are or were held.
    groups: BTreeMap<Group, BTreeSet<EntryKey>>,
    /// Batches acknowledged to a client.
    pub(crate) promised: BTreeSet<EntryKey>,
    /// Copies of an entry that were lost: on which disk, for which slots, and whether with the disk.
    pub(crate) lost: BTreeMap<EntryKey, BTreeMap<usize, Lost>>,
    /// The batches that have a [twin](crate::twins), each with its own slots. The twin may have others.
    pub(crate) twinned: BTreeMap<EntryKey, SlotSet>,
    /// When a first copy of each batch was on a disk.
    pub(crate) since: BTreeMap<EntryKey, Duration>,
    /// Jobs that are done, whose batches are needed no more: the disks from which they were dropped.
    pub(crate) completed: BTreeMap<JobId, BTreeSet<usize>>,
    /// Batches of streams below these numbers are retired, and so are entries about publishers that are over.
    floors: BTreeMap<EntryKey, u64>,
    /// The disks that have the tombstone of each job.
    pub(crate) tombstones: BTreeMap<JobId, BTreeSet<usize>>,
    /// When a first node let go of each job.
    pub(crate) gone_at: BTreeMap<JobId, Duration>,
}

/// A copy that was lost.
#[derive(Clone, Copy)]
pub(crate) struct Lost {
    pub(crate) slots: SlotSet,
    /// Whether the whole disk is gone: peers learn of that by its new log id.
    pub(crate) with_disk: bool,
}

/// A node's record, as a copy, if it is an entry at all.
pub(crate) fn copy_of(record: RecordRef, payload: &[u8]) -> Option<Copy> {
    let head = EntryHead::decode(payload).ok()?;
    Some((record, head.key, head.slots))
}

pub(crate) fn all_slots<'s>(sets: impl IntoIterator<Item = &'s SlotSet>) -> SlotSet {
    sets.into_iter().fold(SlotSet::EMPTY, |all, set| all.or(*set))
}

/// The first of the entries that have one floor: an entry about a publisher or a view has its own.
fn kept_with(key: &EntryKey) -> EntryKey {
    let is_alone = key.edge == Edge::JOB && JobEntry::may_be_dropped(key.number);
    if is_alone { *key } else { EntryKey { number: 0, ..*key } }
}

impl Copies {
    /// The slots of an entry, of which records have been `seen`.
    pub(crate) fn own_slots(&self, key: EntryKey, seen: SlotSet) -> SlotSet {
        self.twinned.get(&key).copied().unwrap_or(seen)
    }

    pub(crate) fn add(&mut self, node: usize, (record, key, slots): Copy) {
        self.held.entry(key).or_default().entry(node).or_default().insert(record, slots);
        self.groups.entry(Group::of(&key)).or_default().insert(key);
    }

    /// The held entries of a group.
    fn keys_of(&self, group: Group) -> impl Iterator<Item = EntryKey> {
        let keys = self.groups.get(&group).into_iter().flatten();
        keys.copied().filter(|key| self.held.contains_key(key))
    }

    /// A copy of the entry is on a disk.
    pub(crate) fn found(&mut self, key: EntryKey, now: Duration) {
        self.since.entry(key).or_insert(now);
    }

    /// Nothing of the node's disk counts any more.
    pub(crate) fn remove_node(&mut self, node: usize, lost: bool) {
        if lost {
            let facts = self.completed.values_mut().chain(self.tombstones.values_mut());
            facts.for_each(|nodes| nodes.retain(|holder| *holder != node));
        }
        for (key, nodes) in &mut self.held {
            let Some(records) = nodes.remove(&node).filter(|_| lost) else { continue };
            let slots = all_slots(records.values());
            let copy = Lost { slots, with_disk: true };
            self.lost.entry(*key).or_default().insert(node, copy);
        }
        self.held.retain(|_, nodes| !nodes.is_empty());
    }

    pub(crate) fn remove_record(&mut self, node: usize, record: RecordRef) {
        for (key, nodes) in &mut self.held {
            let Some(records) = nodes.get_mut(&node) else { continue };
            if let Some(slots) = records.remove(&record) {
                let copy = Lost { slots, with_disk: false };
                self.lost.entry(*key).or_default().insert(node, copy);
            }
        }
    }

    /// The job is over for this node: its records may go.
    pub(crate) fn forget(&mut self, node: usize, job: JobId) {
        for (_, nodes) in self.held.iter_mut().filter(|(key, _)| key.job == job) {
            nodes.remove(&node);
        }
        self.promised.retain(|key| key.job != job);
        self.lost.retain(|key, _| key.job != job);
    }

    /// The job is done, as this node knows: its batches are dropped.
    pub(crate) fn complete(&mut self, node: usize, job: JobId) {
        let is_batch = |key: &EntryKey| key.job == job && key.edge.is_upload();
        for (_, nodes) in self.held.iter_mut().filter(|(key, _)| is_batch(key)) {
            nodes.remove(&node);
        }
        self.promised.retain(|key| !is_batch(key));
        self.lost.retain(|key, _| !is_batch(key));
        self.completed.entry(job).or_default().insert(node);
    }

    /// Batches of streams are retired, as this node knows: they are needed no more. Returns one of the
    /// group that is not.
    pub(crate) fn retire(
        &mut self,
        node: usize,
        group: Group,
        floor: impl Fn(&EntryKey) -> u64,
    ) -> Option<EntryKey> {
        let keys = Vec::from_iter(self.keys_of(group));
        for key in &keys {
            let known = self.floors.entry(kept_with(key)).or_default();
            *known = (*known).max(floor(key));
            self.held.get_mut(key).map(|nodes| nodes.remove(&node));
        }
        let retired = |key: &EntryKey| self.is_retired(key);
        keys.iter().find(|key| !retired(key)).copied()
    }

    /// The block of a part that has this group.
    pub(crate) fn block_of(&self, group: Group) -> Option<EntryKey> {
        self.keys_of(group).find(|key| key.job.is_part() && key.edge.is_upload())
    }

    /// The transient query or the small insert whose kept result has this group.
    pub(crate) fn query_of(&self, group: Group) -> Option<JobId> {
        let is_kept =
            |key: &EntryKey| key.job.is_query() || EntryKey::of_kept(key.job).contains(key);
        self.keys_of(group).find(is_kept).map(|key| key.job)
    }

    pub(crate) fn is_retired(&self, key: &EntryKey) -> bool {
        self.floors.get(&kept_with(key)).is_some_and(|floor| key.number < *floor)
    }

    /// A segment is deleted whose records have other places, too.
    pub(crate) fn release(&mut self, node: usize, segment: u32) {
        for nodes in self.held.values_mut() {
            if let Some(records) = nodes.get_mut(&node) {
                records.retain(|record, _| record.segment != segment);
            }
        }
    }

    /// Copies of the slot of the entry that has fewest. `counts` says whether a node's copy of a
    /// slot counts. Slots that were lost on every disk have none.
    pub(crate) fn count(&self, key: EntryKey, counts: impl Fn(usize, Slot) -> bool) -> usize {
        let nodes: BTreeMap<_, _> = self
            .held
            .get(&key)
            .into_iter()
            .flatten()
            .map(|(node, records)| (*node, all_slots(records.values())))
            .collect();
        let lost = self.lost.get(&key).into_iter().flat_map(|lost| lost.values());
        let lost = lost.fold(SlotSet::EMPTY, |all, copy| all.or(copy.slots));
        let all = self.own_slots(key, all_slots(nodes.values()).or(lost));
        let held = |slot| {
            nodes.iter().filter(|(node, set)| set.contains(slot) && counts(**node, slot)).count()
        };
        all.iter().map(held).min().unwrap_or(0)
    }

    /// Disks that have a whole batch, or have lost it.
    pub(crate) fn homes_ever(&self, key: EntryKey) -> usize {
        let is_home = |slots: SlotSet| !slots.minus(SlotSet::META).is_empty();
        let held = self.held.get(&key).into_iter().flat_map(|nodes| nodes.values());
        let lost = self.lost.get(&key).into_iter().flat_map(|lost| lost.values());
        held.filter(|records| is_home(all_slots(records.values()))).count()
            + lost.filter(|copy| is_home(copy.slots)).count()
    }

    /// Whether this disk may be lost although its batches that are not acknowledged yet go with it.
    /// They may be acknowledged by what was said before, so all but one of W copies may be lost.
    pub(crate) fn may_lose_unacknowledged(&self, node: usize, needed: usize) -> bool {
        let open = self.held.iter().filter(|(key, _)| !self.is_acknowledged(key));
        let mut mine = open.filter_map(|(key, nodes)| Some((key, nodes.get(&node)?)));
        mine.all(|(key, records)| {
            let slots = all_slots(records.values());
            let lost = self.lost.get(key).into_iter().flatten();
            let same = lost.filter(|(_, copy)| copy.with_disk && !copy.slots.and(slots).is_empty());
            same.count() + 1 < needed
        })
    }

    /// Nodes with the only copy of some batch that was not acknowledged yet.
    pub(crate) fn sole_holders(&self) -> BTreeSet<usize> {
        let open = self.held.iter().filter(|(key, nodes)| {
            key.edge.is_upload() && nodes.len() == 1 && !self.promised.contains(key)
        });
        open.flat_map(|(_, nodes)| nodes.keys().copied()).collect()
    }

    /// Whether the entry must survive.
    pub(crate) fn is_acknowledged(&self, key: &EntryKey) -> bool {
        let is_gone = self.is_retired(key) || self.gone_at.contains_key(&key.job);
        !is_gone && (!key.edge.is_upload() || self.promised.contains(key))
    }

    /// A node's records of acknowledged entries, in order. The others may be damaged on every disk
    /// before anything reads them, and then it is unknown when they are acknowledged.
    pub(crate) fn acknowledged_records(&self, node: usize) -> Vec<RecordRef> {
        let held = self.held.iter().filter(|(key, _)| self.is_acknowledged(key));
        let records = held.filter_map(|(_, nodes)| nodes.get(&node));
        let sorted: BTreeSet<_> = records.flat_map(|records| records.keys().copied()).collect();
        sorted.into_iter().collect()
    }
}
