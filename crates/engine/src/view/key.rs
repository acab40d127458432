//! The key of a view's row: its keys but the window in the encoding of deltas, and then eight bytes that sort as the
//! windows do. No key begins with another one.

use cortado_protocol::content_hash;
use cortado_types::ColumnType;
use cortado_types::wire::{Cell, DeltaError, Reader};
use serde::{Deserialize, Serialize};

/// The window of a row that has none.
pub(super) const NO_WINDOW: i64 = i64::MAX;

/// Ends a key.
#[inline]
pub(super) fn put_window(out: &mut Vec<u8>, window: Option<Cell<'_>>) {
    let window = if let Some(Cell::Number(window)) = window { window as i64 } else { NO_WINDOW };
    out.extend_from_slice(&(window ^ i64::MIN).to_be_bytes());
}

/// The encoded values of a key, and its window.
#[inline]
pub(super) fn split(key: &[u8]) -> Result<(&[u8], i64), DeltaError> {
    let (values, window) = key.split_last_chunk().ok_or(DeltaError::Truncated)?;
    Ok((values, i64::from_be_bytes(*window) ^ i64::MIN))
}

/// How the first key of a view is encoded, other than its window.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FirstKey {
    /// The view has no such key.
    Absent,
    /// As a number.
    Number,
    /// As bytes behind their length.
    Bytes,
}

impl FirstKey {
    pub(super) fn of_column(column: &ColumnType) -> Self {
        if column.ty.is_bytes() { Self::Bytes } else { Self::Number }
    }

    /// Its bytes in the key of a row, or in a prefix of that; `None` if the prefix is too short.
    #[must_use]
    #[inline]
    pub fn of(self, key: &[u8]) -> Option<&[u8]> {
        let mut rest = Reader(key);
        match self {
            Self::Absent => {}
            _ if !rest.present().ok()? => {}
            Self::Number => _ = rest.int().ok()?,
            Self::Bytes => _ = rest.bytes().ok()?,
        }
        Some(&key[..key.len() - rest.0.len()])
    }

    /// The hash of these bytes, by which a row belongs to a shard.
    #[must_use]
    #[inline]
    pub fn hash_of(self, key: &[u8]) -> Option<u32> {
        self.of(key).map(|bytes| content_hash(bytes) as u32)
    }
}
