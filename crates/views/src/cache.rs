//! The block cache of a host: what searches have learned of its segments. With it, a look-up reads and decompresses nothing.
//!
//! It has the first keys of each segment's blocks, which would make the manifest grow with the view, and the open blocks in which
//! keys were searched. An address has one content, so no entry is ever out of date. Those of segments that are gone leave when
//! they have not been used for a while.

use std::cell::Cell;
use std::fmt;
use std::hash::{BuildHasherDefault, DefaultHasher};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use cortado_protocol::{JobId, NodeId, Slot};
use quick_cache::Weighter;
use quick_cache::unsync::{Cache, DefaultLifecycle};

use crate::address::Address;
use crate::block::OpenBlock;

/// About the bytes of an entry beside its value.
const ENTRY_BYTES: usize = 256;

/// A segment.
pub(crate) type Place = (Address, Slot);

/// A stream, and the coordinator that has named its segments in memory.
type Owner = Option<(JobId, NodeId)>;

/// A segment, and the number of a block unless its first keys are meant.
type Key = (Owner, Place, Option<usize>);

#[derive(Clone)]
enum Cached {
    Firsts(Arc<[Bytes]>),
    Block(Arc<OpenBlock>),
}

struct Entry {
    cached: Cached,
    /// Whether it was used since the unused ones were last dropped.
    is_used: Cell<bool>,
}

#[derive(Clone)]
struct ByBytes;

impl Weighter<Key, Entry> for ByBytes {
    fn weight(&self, _: &Key, entry: &Entry) -> u64 {
        let bytes = match &entry.cached {
            Cached::Firsts(keys) => keys.iter().map(|key| size_of_val(key) + key.len()).sum(),
            Cached::Block(block) => block.bytes(),
        };
        (bytes + ENTRY_BYTES) as u64
    }
}

/// Its hashes have no random seed, so that a simulation can be repeated.
type Entries = Cache<Key, Entry, ByBytes, BuildHasherDefault<DefaultHasher>>;

/// The cache of a node, as the segments of one stream see it. Clones share the entries.
#[derive(Clone)]
pub struct BlockCache {
    entries: Arc<Mutex<Entries>>,
    owner: Owner,
}

impl BlockCache {
    /// An empty one that takes about so many bytes at most.
    #[must_use]
    pub fn within(bytes: usize) -> Self {
        let hasher = BuildHasherDefault::default();
        let entries = Cache::with(bytes as u64, ByBytes, hasher, DefaultLifecycle::default());
        Self { entries: Arc::new(Mutex::new(entries)), owner: None }
    }

    /// The same cache, for the segments of a stream that a coordinator names.
    #[must_use]
    pub fn of(&self, job: JobId, coordinator: NodeId) -> Self {
        Self { entries: Arc::clone(&self.entries), owner: Some((job, coordinator)) }
    }

    /// Drops the entries of a stream.
    pub fn forget(&self, job: JobId) {
        self.entries().retain(|(owner, ..), _| owner.is_none_or(|(other, _)| other != job));
    }

    /// Drops the entries that were not used since the last call.
    pub fn drop_unused(&self) {
        self.entries().retain(|_, entry| entry.is_used.take());
    }

    /// The first key of each block of a segment.
    pub(crate) fn firsts(&self, place: Place) -> Option<Arc<[Bytes]>> {
        match self.get(place, None)? {
            Cached::Firsts(keys) => Some(keys),
            Cached::Block(_) => None,
        }
    }

    /// It keeps copies, since the keys may be slices of their segment.
    pub(crate) fn keep_firsts(&self, place: Place, keys: &[Bytes]) {
        let copies = keys.iter().map(|key| Bytes::copy_from_slice(key)).collect();
        self.keep(place, None, Cached::Firsts(copies));
    }

    pub(crate) fn block(&self, place: Place, number: usize) -> Option<Arc<OpenBlock>> {
        match self.get(place, Some(number))? {
            Cached::Block(block) => Some(block),
            Cached::Firsts(_) => None,
        }
    }

    pub(crate) fn keep_block(&self, place: Place, number: usize, block: Arc<OpenBlock>) {
        self.keep(place, Some(number), Cached::Block(block));
    }

    fn get(&self, place: Place, block: Option<usize>) -> Option<Cached> {
        let entries = self.entries();
        let entry = entries.get(&(self.owner, place, block))?;
        entry.is_used.set(true);
        Some(entry.cached.clone())
    }

    fn keep(&self, place: Place, block: Option<usize>, cached: Cached) {
        self.entries()
            .insert((self.owner, place, block), Entry { cached, is_used: Cell::new(true) });
    }

    fn entries(&self) -> MutexGuard<'_, Entries> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for BlockCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "BlockCache({} bytes)", self.entries().weight())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn streams_and_coordinators_share_no_entry() {
        let ([a, b], place) =
            (["a", "b"].map(|name| name.parse().unwrap()), (Address::Memory(7), Slot(0)));
        let all = BlockCache::within(1 << 20);
        let caches = [(1, a), (1, b), (2, a)].map(|(job, node)| all.of(JobId(job), node));
        let have = || caches.each_ref().map(|cache| cache.firsts(place).is_some());
        caches[0].keep_firsts(place, &["key".into()]);
        assert_eq!(have(), [true, false, false]);
        caches[2].keep_firsts(place, &["key".into()]);
        all.forget(JobId(1));
        assert_eq!(have(), [false, false, true]);
    }

    #[test]
    fn an_entry_stays_while_it_is_used() {
        let (cache, places) =
            (BlockCache::within(1 << 20), [1, 2].map(|name| (Address::Memory(name), Slot(0))));
        places.iter().for_each(|place| cache.keep_firsts(*place, &["key".into()]));
        cache.drop_unused();
        assert!(cache.firsts(places[0]).is_some());
        cache.drop_unused();
        assert_eq!(places.map(|place| cache.firsts(place).is_some()), [true, false]);
    }
}
