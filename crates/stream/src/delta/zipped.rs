//! Bytes that are compressed if that makes them fewer.

use bytes::Bytes;
use cortado_protocol::limits::ENTRY_BYTES;
use serde::{Deserialize, Serialize};

use crate::compressed::{compress, decompress};

/// Fewer bytes, such as those of one event, hardly shrink.
const FEWEST_BYTES: usize = 256;

#[derive(Serialize, Deserialize)]
pub(super) struct Zipped {
    /// Their number before compression.
    pub(super) len: usize,
    pub(super) stored: Bytes,
}

impl Zipped {
    pub(super) fn new(plain: Bytes) -> Self {
        let len = plain.len();
        let packed = (len >= FEWEST_BYTES).then(|| compress(&plain));
        Self { len, stored: packed.filter(|packed| packed.len() < len).map_or(plain, Bytes::from) }
    }

    pub(super) fn plain(&self) -> Option<Bytes> {
        if self.len == self.stored.len() {
            return Some(self.stored.clone());
        }
        let plain = decompress(&self.stored, self.len.min(ENTRY_BYTES))?;
        (plain.len() == self.len).then(|| plain.into())
    }
}
