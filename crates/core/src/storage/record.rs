//! Places of records in the log, and the groups in which records are dropped.

use bytes::Bytes;
use cortado_engine::whole;
pub use cortado_protocol::RecordRef;
use cortado_protocol::entry::Entry;
use cortado_protocol::entry::Source;
use cortado_protocol::home_slot;
use cortado_protocol::job::JobEntry;
use cortado_protocol::{Edge, EntryKey, JobId, SlotSet, wide_hash};

/// Kind of the log's records that hold entries.
pub const ENTRY_RECORD: u8 = 1;

/// How many bytes of an encoded entry a start needs: the head, or all of an entry of a job's log.
#[must_use]
pub fn head_len(key: &EntryKey, bytes: &[u8]) -> usize {
    if key.edge == Edge::JOB { bytes.len() } else { Entry::head_len(bytes) }
}

/// The entry of a block of a part with so many slots.
pub(crate) fn block_entry(key: EntryKey, slots: u8, block: Bytes) -> Entry {
    let (home, identity) = (home_slot(key.job, 0, key.number, slots), whole::identity(&block));
    let mut entry = Entry::new(key, Source::default(), SlotSet::one(home), &[(home, block)]);
    entry.head.deltas.iter_mut().for_each(|delta| delta.hash = identity.unwrap_or(delta.hash));
    entry
}

/// An entry, its place in this node's log, and the slots for which it is read. The record may
/// contain other slots; another record is used for those.
pub type Located = (EntryKey, RecordRef, SlotSet);

/// A record that the log has copied to its end, because its old segment will be deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MovedRecord {
    /// Its old place.
    pub from: RecordRef,
    /// Its new place.
    pub to: RecordRef,
    /// Its first bytes, which a start passes to [`crate::Core::restore`].
    pub head: Bytes,
}

/// Records of one job that are dropped together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Group(u128);

impl Group {
    /// The job's log without publishers and views, and its result: kept until the job is dropped.
    #[must_use]
    pub fn kept(job: JobId) -> Self {
        Self(job.0)
    }

    /// The job's batches of tables, which are dropped when the job is done.
    #[must_use]
    pub fn batches(job: JobId) -> Self {
        // Job ids are UUIDv7. No complement of one is: its version would be 8. No job has the complement of a load's id.
        Self(!job.0)
    }

    /// A stream's batches under [`Self::BATCHES`] numbers of an edge, which are dropped when all of them
    /// are retired.
    #[must_use]
    pub fn of_stream(job: JobId, edge: Edge, number: u64) -> Self {
        let part = number / Self::BATCHES;
        let bytes = [&job.0.to_le_bytes()[..], &edge.0.to_le_bytes(), &part.to_le_bytes()].concat();
        Self(wide_hash(&bytes))
    }

    /// Whether each block of a part has its own group, so that a node frees those that it has handed off.
    pub(crate) fn is_by_block(job: JobId) -> bool {
        job.is_part() && job.part_kind().is_some()
    }

    /// Such a block; or an entry of the job log about a publisher or a view, which is dropped when that has left the stream.
    pub(crate) fn of_entry(job: JobId, number: u64) -> Self {
        let bytes = [&job.0.to_le_bytes()[..], &number.to_le_bytes()].concat();
        Self(wide_hash(&bytes))
    }

    /// Numbers of an edge of a stream in one group.
    pub const BATCHES: u64 = 64;

    /// The group of an entry.
    #[must_use]
    pub fn of(key: &EntryKey) -> Self {
        match key.edge {
            edge if edge.is_of_stream() => Self::of_stream(key.job, edge, key.number),
            edge if edge.is_upload() && Self::is_by_block(key.job) => {
                Self::of_entry(key.job, key.number)
            }
            edge if edge.is_upload() => Self::batches(key.job),
            Edge::JOB if JobEntry::may_be_dropped(key.number) => {
                Self::of_entry(key.job, key.number)
            }
            _ => Self::kept(key.job),
        }
    }

    /// All groups of a job except those of blocks, and of a stream's batches, publishers and views.
    #[must_use]
    pub fn all(job: JobId) -> [Self; 2] {
        [Self::kept(job), Self::batches(job)]
    }

    /// Its number in the log.
    #[must_use]
    pub fn number(self) -> u128 {
        self.0
    }
}
