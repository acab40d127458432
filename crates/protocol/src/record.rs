//! The place of a record. The log returns it, and the core's index keeps it.

/// Where a record is in a node's log. It is valid until its segment is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RecordRef {
    /// Number of the segment.
    pub segment: u32,
    /// Offset of the record's header in the segment, in bytes.
    pub offset: u32,
    /// Length of the payload in bytes.
    pub len: u32,
}
