//! The caches of the shipped session. All writers share them, like the requests at one node.

use cortado_core::PlantedBug;
use cortado_session::shared::{BlockCache, Listing};

/// So few bytes that blocks give way.
const BLOCK_BYTES: usize = 64 << 10;

pub(crate) struct Caches {
    pub(super) listing: Listing,
    pub(super) blocks: BlockCache,
}

impl Caches {
    pub(super) fn new(planted: Option<PlantedBug>) -> Self {
        let is_planted = planted == Some(PlantedBug::JoinEarlierRound);
        let listing =
            if is_planted { Listing::joining_earlier_rounds() } else { Listing::default() };
        Self { listing, blocks: BlockCache::within(BLOCK_BYTES) }
    }
}
