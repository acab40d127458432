//! One host of all shards with its log in memory, for the tests of this crate and of others.

use std::cell::Cell;
use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_engine::view::View;
use cortado_protocol::view::ViewId;
use cortado_protocol::{Edge, Slot};

use crate::absorb::{Absorbed, absorb};
use crate::address::Address;
use crate::cache::BlockCache;
use crate::compaction::Compaction;
use crate::error::TreeError;
use crate::folded::Folded;
use crate::manifest::Manifest;
use crate::run::{NewSegments, Reading};
use crate::shuffle::merge_partials;

/// The segments of one view.
pub struct Host {
    /// All that were ever made.
    pub segments: BTreeMap<(Address, Slot), Bytes>,
    /// How many were read from the log.
    pub loads: Cell<usize>,
    step_bytes: usize,
    cache: BlockCache,
    entries: u64,
}

impl Host {
    /// A host with steps of so many bytes.
    #[must_use]
    pub fn new(step_bytes: usize) -> Self {
        let ((segments, loads), cache) = (Default::default(), BlockCache::within(16 << 20));
        Self { segments, loads, step_bytes, cache, entries: 0 }
    }

    /// Does some work on the segments.
    pub fn read<T>(&self, view: &View, work: impl FnOnce(Reading<'_>) -> T) -> T {
        let load = |address, shard| {
            self.loads.set(self.loads.get() + usize::from(matches!(address, Address::Log(..))));
            self.segments.get(&(address, shard)).cloned().ok_or(TreeError::Missing)
        };
        work(Reading { view, load: &load, cache: &self.cache, step_bytes: self.step_bytes })
    }

    /// Keeps a stripe in memory, and returns its name.
    pub fn keep(&mut self, stripes: NewSegments) -> u64 {
        let name = self.segments.len() as u64;
        self.store(Address::Memory(name), stripes.into_iter().flatten());
        name
    }

    fn store(&mut self, address: Address, segments: impl IntoIterator<Item = (Slot, Bytes)>) {
        self.segments.extend(segments.into_iter().map(|(shard, bytes)| ((address, shard), bytes)));
    }

    /// Takes in the answer of a slot for one view.
    ///
    /// # Errors
    /// If the bytes are none.
    pub fn absorb(
        &mut self,
        manifest: &mut Manifest,
        id: ViewId,
        view: &View,
        answer: &Bytes,
    ) -> Result<Absorbed, TreeError> {
        let (mut absorbed, stamp) =
            (absorb(std::slice::from_ref(answer), &[id])?, manifest.next_stamp());
        let partials = &Folded::decode(answer)?.views[0].partials;
        let (addition, stripes) =
            merge_partials(view, manifest.trees[&id].sharding, &[partials], stamp)?;
        absorbed.add_segments(id, stamp, &addition, self.keep(stripes));
        Ok(absorbed)
    }

    /// Takes a step of a merge. Logged segments go to an edge.
    ///
    /// # Errors
    /// If a run can't be read.
    pub fn merge(
        &mut self,
        view: &View,
        merge: &mut Compaction,
        edge: Edge,
    ) -> Result<(), TreeError> {
        let (merged, stripes) = self.read(view, |reading| merge.step(reading))?;
        if !merge.is_logged {
            merge.advance(merged, Address::Memory(self.keep(stripes)));
            return Ok(());
        }
        merge.advance(merged, Address::Log(edge, self.entries));
        for stripe in stripes {
            self.store(Address::Log(edge, self.entries), stripe);
            self.entries += 1;
        }
        Ok(())
    }
}
