//! What a backup asks of a cluster. It copies the entries of streams and of parts as they are, and a restore stores them
//! under new ids.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::stream::Floors;
use crate::{Coverage, Edge, JobId, Slot, SlotSet, content_hash, home_slot};

/// An admin's request about entries, to any node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EntryRequest {
    /// Reads what one node has of an extent, at least a slot of its first entry. Answered by
    /// [`ClientResponse::Chunk`](crate::client::ClientResponse::Chunk). The tail is a [`Fragment`] of a list of encoded entries.
    Read {
        /// The stream or the part.
        job: JobId,
        /// The entries.
        extent: Extent,
        /// The bytes that the client has of that list.
        offset: usize,
    },
    /// Stores an encoded entry of a new part, or of a stream that has no specification yet. All its fragments go to one
    /// node, which accepts the last one once the entry is on W disks.
    Write(Fragment),
}

/// Some entries of one edge, which a backup keeps in one file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extent {
    /// The edge.
    pub edge: Edge,
    /// Their numbers.
    pub numbers: Coverage,
    /// The slots of each. A block of a table has only one of them.
    pub slots: SlotSet,
    /// Tells it from an extent that has the same numbers in another history of the cluster.
    pub check: u64,
}

impl Extent {
    /// Most entries.
    pub const ENTRIES: usize = 1_024;
    /// An extent ends with the entry that reaches about these bytes.
    pub const BYTES: u64 = 2 << 20;

    /// The number of its first entry, and a slot of that one.
    #[must_use]
    pub fn first(&self, job: JobId) -> Option<(u64, Slot)> {
        let number = self.numbers.iter().next()?;
        let home = job.is_part().then(|| home_slot(job, 0, number, self.slots.len() as u8));
        Some((number, home.or(self.slots.iter().next())?))
    }
}

/// Some of the bytes that are too many for one frame.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fragment {
    /// The hash of all bytes.
    pub hash: u64,
    /// Their number.
    pub len: usize,
    /// Where these begin.
    pub offset: usize,
    /// These.
    pub bytes: Bytes,
}

impl Fragment {
    /// At most so many bytes from an offset on.
    #[must_use]
    pub fn of(whole: &Bytes, offset: usize, most: usize) -> Self {
        let (len, offset) = (whole.len(), offset.min(whole.len()));
        Self {
            hash: content_hash(whole),
            len,
            offset,
            bytes: whole.slice(offset..len.min(offset + most)),
        }
    }

    /// Adds it to the bytes before it. Returns whether they are complete; `None` if they do not belong together.
    pub fn append_to(&self, begun: &mut Vec<u8>) -> Option<bool> {
        begun.truncate(self.offset);
        (begun.len() == self.offset && !self.bytes.is_empty())
            .then(|| begun.extend_from_slice(&self.bytes))?;
        let is_complete = begun.len() >= self.len;
        (!is_complete || content_hash(begun) == self.hash).then_some(is_complete)
    }
}

/// All that a new coordinator needs to go on with a stream, except its specification.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Image {
    /// The batches that it has (postcard).
    pub cut: Bytes,
    /// The entries.
    pub extents: Vec<Extent>,
    /// What is in no entry.
    pub heritage: Heritage,
}

/// What a restored stream takes over beside its entries. It is a part of the entry with the specification, so no node
/// knows the one without the other.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heritage {
    /// What is retired or compacted.
    pub floors: Option<Floors>,
    /// The ballot and the generation that the members have promised.
    pub promise: Option<(i64, u32)>,
    /// How its revisions have jumped.
    pub jumps: Jumps,
    /// Whether it has webhooks, which wait for [`JobEntry::Resumed`](crate::job::JobEntry::Resumed).
    pub has_webhooks: bool,
}

/// Revisions count batches. Each restore adds to that count, to pass the revisions of the batches that were lost.
///
/// A jump is a number of batches, and the stream's age at the restore. It applies to greater numbers, so the restored rows keep
/// their order.
///
/// ```
/// use cortado_protocol::backup::Jumps;
///
/// let jumps = Jumps::NONE.with(7, 1).with(9, 2);
/// assert_eq!([7, 8, 9, 10].map(|batches| jumps.count(batches)), [7, 208, 209, 410]);
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Jumps(Vec<(u64, u64)>);

impl Jumps {
    /// Those of a stream that was never restored.
    pub const NONE: Self = Self(Vec::new());
    /// More batches than any stream takes in a millisecond.
    const PER_MS: u64 = 200;

    /// The same after a restore of so many batches, so many milliseconds after the stream was created.
    #[must_use]
    pub fn with(mut self, batches: u64, age_ms: u64) -> Self {
        self.0.push((batches, age_ms));
        self
    }

    /// For each restore before so many batches: the batches since, and the age of the stream then.
    pub fn passed(&self, batches: u64) -> impl Iterator<Item = (u64, u64)> {
        self.0
            .iter()
            .filter(move |(after, _)| batches > *after)
            .map(move |(after, age_ms)| (batches - after, *age_ms.min(&(1 << 43))))
    }

    /// What so many batches count in the revision of a window.
    #[must_use]
    pub fn count(&self, batches: u64) -> u64 {
        batches + self.passed(batches).map(|(_, age_ms)| age_ms * Self::PER_MS).max().unwrap_or(0)
    }
}
