//! Bytes that are compressed if that makes them fewer.

use bytes::Bytes;
use cortado_protocol::limits::ENTRY_BYTES;
use serde::{Deserialize, Serialize};

use crate::compressed::{compress, decompress};

#[derive(Serialize, Deserialize)]
pub(super) struct Zipped {
    /// Their number before compression.
    pub(super) len: usize,
    pub(super) stored: Bytes,
}

impl Zipped {
    pub(super) fn new(plain: Bytes) -> Self {
        let (len, packed) = (plain.len(), compress(&plain));
        Self { len, stored: if packed.len() < len { packed.into() } else { plain } }
    }

    pub(super) fn plain(&self) -> Option<Bytes> {
        if self.len == self.stored.len() {
            return Some(self.stored.clone());
        }
        let plain = decompress(&self.stored, self.len.min(ENTRY_BYTES))?;
        (plain.len() == self.len).then(|| plain.into())
    }
}
