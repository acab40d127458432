//! The key of the indexes of ids.

use cortado_protocol::wide_hash;

/// 128 bits that stand for an id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct IdHash {
    pub(crate) high: u64,
    pub(super) low: u64,
}

impl IdHash {
    pub(super) fn of(id: &str) -> Self {
        wide_hash(id.as_bytes()).into()
    }
}

impl From<u128> for IdHash {
    fn from(hash: u128) -> Self {
        Self { high: (hash >> 64) as u64, low: hash as u64 }
    }
}

impl From<IdHash> for u128 {
    fn from(hash: IdHash) -> Self {
        Self::from(hash.high) << 64 | Self::from(hash.low)
    }
}
