//! The parts of tables: their ids, and how clients store and read their blocks.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::table::LoadId;
use crate::{Coverage, JobId, Slot};

/// The bit of [`PartId::creates`]. The random ones are below it.
const CREATES: u64 = 1 << 47;
/// The place of the [`PartKind`].
const KIND_SHIFT: u32 = 96;

/// What a [`PartId`] names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum PartKind {
    /// A job that keeps its batches as the rows of a table.
    #[default]
    Load = 1,
    /// The rows that a statement has written.
    Rows,
    /// The ids of the rows that a statement has deleted.
    Mask,
    /// That statement, and its job if it has one.
    Writer,
}

/// An id that is made for one version of the catalog. It is written `fffffffK-VVVV-8VVV-VVVV-RRRRRRRRRRRR`.
///
/// ```
/// use cortado_protocol::part::{PartId, PartKind};
///
/// let part = PartId { version: 18, kind: PartKind::Load, creates: true, random: 7 };
/// assert_eq!(part.job().to_string(), "fffffffe-0000-8000-0012-800000000007");
/// assert_eq!(PartId::of(part.job()), Some(part));
/// assert!(part.with(PartKind::Mask).is_written());
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PartId {
    /// The version of the catalog that its client has read: 44 bits.
    pub version: u64,
    /// What it names.
    pub kind: PartKind,
    /// Whether a load creates its table. Of other rows, whether they are the blocks of a load from a backup.
    pub creates: bool,
    /// Of this number, 47 bits count.
    pub random: u64,
}

impl PartId {
    /// The fields of an id, if it has them.
    #[must_use]
    pub fn of(job: JobId) -> Option<Self> {
        let kinds = [PartKind::Load, PartKind::Rows, PartKind::Mask, PartKind::Writer];
        let kind = kinds.into_iter().find(|kind| !job.0 >> KIND_SHIFT == *kind as u128)?;
        let (version, low) =
            (LoadId::of(JobId(job.0 ^ (kind as u128) << KIND_SHIFT))?.table, job.0 as u64);
        Some(Self { version, kind, creates: low & CREATES != 0, random: low % CREATES })
    }

    /// The id itself.
    #[must_use]
    pub fn job(self) -> JobId {
        self.with(self.kind)
    }

    /// The id that differs only by its kind.
    #[must_use]
    pub fn with(self, kind: PartKind) -> JobId {
        let high = LoadId { table: self.version, generation: 0, number: 0 }.job().0;
        let low = self.random % CREATES + u64::from(self.creates) * CREATES;
        JobId(high ^ (kind as u128) << KIND_SHIFT | u128::from(low))
    }

    /// The id for the events of a statement, which a vacuum purges. No mask has it.
    #[must_use]
    pub fn of_events(self) -> JobId {
        Self { creates: true, ..self }.with(PartKind::Mask)
    }
}

impl JobId {
    /// What it names, if it is a [`PartId`].
    #[must_use]
    pub fn part_kind(self) -> Option<PartKind> {
        PartId::of(self).map(|id| id.kind)
    }

    /// Whether the load with this id creates its table.
    #[must_use]
    pub fn creates_table(self) -> bool {
        LoadId::of(self)
            .map_or_else(|| PartId::of(self).is_some_and(|id| id.creates), LoadId::is_head)
    }

    /// Whether it is the id of a part that is no job.
    #[must_use]
    pub fn is_written(self) -> bool {
        matches!(self.part_kind(), Some(PartKind::Rows | PartKind::Mask))
    }

    /// Whether a load has made the blocks of this part. They have no hidden columns.
    #[must_use]
    pub fn has_loaded_blocks(self) -> bool {
        !self.is_written() || PartId::of(self).is_some_and(|id| id.creates)
    }

    /// The job that may write the entries with this id.
    #[must_use]
    pub fn writer(self) -> Self {
        PartId::of(self).filter(|_| self.is_written()).map_or(self, |id| id.with(PartKind::Writer))
    }

    /// The version of the catalog that it was made for; 0 if it is no [`PartId`].
    #[must_use]
    pub fn version(self) -> u64 {
        PartId::of(self).map_or(0, |id| id.version)
    }

    /// Whether it is the id of a statement whose session commits its parts.
    #[must_use]
    pub fn is_writer(self) -> bool {
        self.part_kind() == Some(PartKind::Writer)
    }

    /// Whether it is the id of a load, or of another statement that writes parts.
    #[must_use]
    pub fn writes_table(self) -> bool {
        self.is_load() || self.is_writer()
    }

    /// Whether it is the id of a load or of another part.
    #[must_use]
    pub fn is_part(self) -> bool {
        self.is_load() || self.is_written()
    }

    /// Whether it is the id of a part with [events](PartId::of_events).
    #[must_use]
    pub fn has_events(self) -> bool {
        PartId::of(self).is_some_and(|id| id.of_events() == self)
    }
}

/// Immutable blocks of columns, which take the slots in turn.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    /// Its id.
    pub id: JobId,
    /// Its number of slots.
    pub slots: u8,
    /// Its number of blocks.
    pub blocks: u64,
    /// Its number of rows.
    pub rows: u64,
    /// Its size.
    pub bytes: u64,
    /// The sum of the hashes of its blocks.
    pub hash: i64,
    /// The columns that its table had when it was written. Later ones are null.
    pub width: u16,
    /// The id of its first row, unless its blocks store ids.
    pub first_row: u64,
}

impl Part {
    /// What it adds to the fingerprint of its table.
    #[must_use]
    pub const fn fingerprint(&self) -> i64 {
        if self.rows > 0 { self.hash } else { 0 }
    }

    /// Whether it lists deleted rows.
    #[must_use]
    pub fn is_mask(&self) -> bool {
        self.id.part_kind() == Some(PartKind::Mask) && !self.id.has_events()
    }
}

/// A value by which blocks are skipped.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Bound {
    /// A value that is stored as a number.
    Number(i128),
    /// The first bytes of another one.
    Prefix(Vec<u8>),
}

/// The values that a scan needs of a column. Both ends belong to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    /// The place of the column.
    pub column: usize,
    /// The lower end, if there is one.
    pub from: Option<Bound>,
    /// The upper end, if there is one.
    pub to: Option<Bound>,
}

/// A request about blocks, to any node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BlockRequest {
    /// Stores a block. Answered by [`ClientResponse::Accepted`](crate::client::ClientResponse::Accepted) once it is on W
    /// disks.
    Put {
        /// Its part.
        part: JobId,
        /// The slots of that part.
        slots: u8,
        /// Its number in that part.
        number: u64,
        /// The block.
        bytes: Bytes,
    },
    /// Reads at least a piece of the first block, and more of those that the same node has. Answered by
    /// [`ClientResponse::Chunk`](crate::client::ClientResponse::Chunk), with a list of [`Piece`]s as tail.
    Read(Vec<Wanted>),
    /// Like `Put`, with the [inline block](crate::catalog::InlineBlock) that the node's catalog has of a part, if any.
    WriteBack(JobId),
}

/// Some blocks of one part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wanted {
    /// The part.
    pub part: JobId,
    /// Its slots.
    pub slots: u8,
    /// The numbers of the blocks.
    pub numbers: Coverage,
    /// The bytes that the client has of the first one.
    pub offset: usize,
    /// What each scan of the part needs. Of a block that none needs, only the head is sent.
    pub scans: Vec<Vec<Span>>,
}

impl Wanted {
    /// The number and the slot of the first block.
    #[must_use]
    pub fn first(&self) -> Option<(u64, Slot)> {
        let (number, _) = *self.numbers.intervals().first()?;
        Some((number, crate::slot::home_slot(self.part, 0, number, self.slots)))
    }
}

/// A block, or some of its bytes if it is too long for one answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Piece {
    /// Its part.
    pub part: JobId,
    /// Its number in that part.
    pub number: u64,
    /// The bytes.
    pub bytes: Bytes,
    /// Whether no more bytes of the block follow.
    pub is_last: bool,
}
