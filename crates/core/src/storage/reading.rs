//! Reading entries from this node's log, for tasks.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use cortado_engine::{FinalError, Scratch, ScratchError, ScratchFile};
use cortado_protocol::SlotSet;
use cortado_protocol::entry::Entry;

use crate::storage::record::{Located, RecordRef};

/// Reads this node's log.
pub trait Records {
    /// The payload of a record, or `None` if it can't be read or its checksum is wrong.
    fn read(&self, record: RecordRef) -> Option<Bytes>;

    /// Fills `into` with the payload from byte `at` on, without a check. After `None` the caller reads the
    /// whole record.
    fn read_unchecked(&self, _record: RecordRef, _at: usize, _into: &mut [u8]) -> Option<()> {
        None
    }

    /// The task on this thread has counted this many bytes of memory.
    fn takes(&self, _bytes: usize) {}

    /// Runs a part of a task that takes much memory: one at a time.
    fn alone(&self, work: &mut dyn FnMut()) {
        work();
    }

    /// A long task is between two slices: short tasks may run now.
    fn between(&self) {}

    /// It is set when the node stops, so that tasks may end early.
    fn stopping(&self) -> Option<Arc<AtomicBool>> {
        None
    }

    /// Makes an empty scratch file, which vanishes when it is dropped.
    ///
    /// # Errors
    /// If no file can be made.
    fn scratch_file(&self) -> Result<Arc<dyn ScratchFile>, ScratchError> {
        Err(ScratchError("this node has no scratch space".to_owned()))
    }
}

/// The scratch space of the node whose log a task reads.
pub(crate) struct ScratchOf<'a> {
    pub(crate) records: &'a dyn Records,
    /// That of a task of a stage.
    pub(crate) demand: Option<Demand>,
}

/// Tells whether a task is still wanted.
#[derive(Clone)]
pub(crate) struct Demand {
    /// Its requester has the other end, if it can give the task up.
    pub(crate) asker: Option<Weak<()>>,
    pub(crate) stopping: Option<Arc<AtomicBool>>,
}

impl Demand {
    pub(crate) fn lasts(&self) -> bool {
        self.asker.as_ref().is_none_or(|asker| asker.strong_count() > 0)
            && self.stopping.as_ref().is_none_or(|stopping| !stopping.load(Ordering::Relaxed))
    }
}

impl ScratchOf<'_> {
    pub(crate) fn is_abandoned(&self) -> bool {
        self.demand.as_ref().is_some_and(|demand| !demand.lasts())
    }
}

impl Scratch for ScratchOf<'_> {
    fn create(&self) -> Result<Arc<dyn ScratchFile>, ScratchError> {
        self.records.scratch_file()
    }

    fn between(&self) -> Result<(), ScratchError> {
        self.records.between();
        if self.is_abandoned() {
            Err(ScratchError("the task was abandoned".to_owned()))
        } else {
            Ok(())
        }
    }
}

/// Why a task stopped.
pub(crate) enum Stop {
    Unreadable(Vec<Located>),
    Mismatch(String),
    Failed(String),
}

impl From<cortado_engine::DeltaError> for Stop {
    fn from(error: cortado_engine::DeltaError) -> Self {
        Self::Failed(format!("a delta can't be read: {error}"))
    }
}

impl From<ScratchError> for Stop {
    fn from(error: ScratchError) -> Self {
        Self::Failed(error.to_string())
    }
}

impl From<FinalError> for Stop {
    fn from(error: FinalError) -> Self {
        match error {
            FinalError::Tally { .. } | FinalError::Events { .. } | FinalError::Exchange { .. } => {
                Self::Mismatch(error.to_string())
            }
            error => Self::Failed(error.to_string()),
        }
    }
}

/// Reads a whole record with the log's checksum; `None` if it is not the entry.
pub(crate) fn read_entry((key, record, _): &Located, records: &dyn Records) -> Option<Entry> {
    let entry = Entry::decode(&records.read(*record)?).ok()?;
    (entry.head.key == *key).then_some(entry)
}

/// Reads entries one after the other and visits them with the slots they are read for; all unreadable
/// ones are reported together.
pub(crate) fn for_each<'e>(
    entries: impl IntoIterator<Item = &'e Located>,
    records: &dyn Records,
    mut visit: impl FnMut(Entry, SlotSet) -> Result<(), Stop>,
) -> Result<(), Stop> {
    let mut unreadable = Vec::new();
    for located in entries {
        match read_entry(located, records) {
            Some(entry) if unreadable.is_empty() => visit(entry, located.2)?,
            Some(_) => {}
            None => unreadable.push(*located),
        }
    }
    if unreadable.is_empty() { Ok(()) } else { Err(Stop::Unreadable(unreadable)) }
}

/// Reads whole records, and keeps of each the slots that it is read for.
pub(crate) fn read_whole(wanted: &[Located], records: &dyn Records) -> Result<Vec<Entry>, Stop> {
    let mut entries = Vec::with_capacity(wanted.len());
    for_each(wanted, records, |entry, slots| {
        entries.push(entry.restrict(slots));
        Ok(())
    })?;
    Ok(entries)
}
