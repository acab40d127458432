//! Runs: records in the order of their keys, in memory or in the log.
//!
//! A [`Run`] only describes its records, so the coordinator can plan all work on them. The hosts of the shards have the bytes.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use cortado_engine::view::View;
use cortado_protocol::{Coverage, Edge, Slot, SlotSet};
use serde::{Deserialize, Serialize};

use crate::address::Address;
use crate::block::Record;
use crate::cache::BlockCache;
use crate::digests::DIGESTS;
use crate::error::TreeError;
use crate::segment::SegmentWriter;
use crate::shard::KeySet;

/// What a task needs to work on the runs of one view.
#[derive(Clone, Copy)]
pub struct Reading<'r> {
    /// The view.
    pub view: &'r View,
    /// Reads a shard's segment of a stripe.
    pub load: &'r dyn Fn(Address, Slot) -> Result<Bytes, TreeError>,
    /// What earlier searches have learned.
    pub cache: &'r BlockCache,
    /// About the bytes of records or rows after which a step ends.
    pub step_bytes: usize,
}

/// An immutable set of records. Those of each shard are sorted by key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// Tells it from the other runs of its view.
    pub(crate) id: u64,
    /// Its segments, in order.
    pub stripes: Vec<Stripe>,
    pub(crate) bytes: u64,
    pub(crate) bounds: Bounds,
    /// The log keeps its entries until the events before this time are retired, in milliseconds since the Unix epoch.
    pub(crate) until_ms: i64,
    /// Panes whose states do not count any more.
    pub(crate) voids: Vec<Void>,
}

/// One segment for each of some shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stripe {
    /// Where the segments are.
    pub address: Address,
    /// The shards.
    pub shards: SlotSet,
    /// The bytes of the segments; 0 for one in the meta slot.
    pub bytes: u64,
}

/// Describes what a host has added to a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Addition {
    /// The shards and the bytes of each stripe.
    stripes: Vec<(SlotSet, u64)>,
    bounds: Bounds,
}

/// The segments of an [`Addition`], stripe by stripe. Only the log ever gets more than one stripe.
pub type NewSegments = Vec<Vec<(Slot, Bytes)>>;

/// Cuts the sorted records of some shards into segments.
pub(crate) struct RunWriter {
    /// The bytes of a step, if the segments have to fit entries of the log.
    step_bytes: Option<usize>,
    shards: BTreeMap<Slot, SegmentWriter>,
    bounds: Bounds,
}

impl RunWriter {
    pub(crate) fn new(step_bytes: Option<usize>) -> Self {
        Self { step_bytes, shards: BTreeMap::new(), bounds: Bounds::default() }
    }

    pub(crate) fn push(&mut self, shard: Slot, record: &Record<'_>) -> Result<(), TreeError> {
        self.bounds.add(record);
        let new = || SegmentWriter::new(self.step_bytes.unwrap_or(usize::MAX));
        self.shards.entry(shard).or_insert_with(new).push(record)
    }

    pub(crate) fn finish(self) -> Result<(Addition, NewSegments), TreeError> {
        let mut all = NewSegments::new();
        for (shard, writer) in self.shards {
            let segments = writer.finish()?;
            all.resize_with(all.len().max(segments.len()), Vec::new);
            all.iter_mut().zip(segments).for_each(|(stripe, bytes)| stripe.push((shard, bytes)));
        }
        let stripes = Vec::from_iter(all.iter().map(|stripe| {
            let bytes = stripe.iter().map(|(_, segment)| segment.len() as u64).sum();
            (stripe.iter().map(|(shard, _)| *shard).collect(), bytes)
        }));
        Ok((Addition { stripes, bounds: self.bounds }, all))
    }
}

impl Addition {
    /// The number of its stripes.
    #[must_use]
    pub fn stripes(&self) -> u64 {
        self.stripes.len() as u64
    }
}

/// The shards in which some runs have records.
pub(crate) fn shards_of<'r>(runs: impl IntoIterator<Item = &'r Run>) -> SlotSet {
    let stripes = runs.into_iter().flat_map(|run| &run.stripes);
    stripes.fold(SlotSet::EMPTY, |all, stripe| all.or(stripe.shards))
}

/// What some runs have of some shards.
pub(crate) fn within<'r>(runs: impl IntoIterator<Item = &'r Run>, shards: SlotSet) -> Vec<Run> {
    let narrowed = runs.into_iter().filter_map(|run| {
        let stripes =
            run.stripes.iter().map(|all| Stripe { shards: all.shards.and(shards), ..*all });
        let stripes = Vec::from_iter(stripes.filter(|stripe| !stripe.shards.is_empty()));
        (!stripes.is_empty()).then(|| Run { stripes, voids: run.voids.clone(), ..*run })
    });
    narrowed.collect()
}

/// The least and the greatest values of some records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Bounds {
    windows: (i64, i64),
    panes: (i64, i64),
    pub(crate) stamp: u64,
}

/// Panes that were folded again, and the stamp of that change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Void {
    pub(crate) panes: Range<i64>,
    pub(crate) stamp: u64,
    /// The keys for which they were, unless that is all.
    pub(crate) keys: Option<KeySet>,
}

impl Default for Bounds {
    fn default() -> Self {
        Self { windows: (i64::MAX, i64::MIN), panes: (i64::MAX, i64::MIN), stamp: 0 }
    }
}

impl Bounds {
    pub(crate) fn add(&mut self, record: &Record<'_>) {
        let window = View::window_of(record.key);
        let Record { pane, stamp, .. } = *record;
        self.join(Self { windows: (window, window), panes: (pane, pane), stamp });
    }

    fn join(&mut self, Self { windows, panes, stamp }: Self) {
        self.windows = (self.windows.0.min(windows.0), self.windows.1.max(windows.1));
        self.panes = (self.panes.0.min(panes.0), self.panes.1.max(panes.1));
        self.stamp = self.stamp.max(stamp);
    }

    /// Whether a record may have a window from the first to the second one.
    pub(crate) fn meets(&self, (least, greatest): (i64, i64)) -> bool {
        least.max(self.windows.0) <= greatest.min(self.windows.1)
    }

    pub(crate) fn has_pane_in(&self, panes: &Range<i64>) -> bool {
        panes.start <= self.panes.1 && self.panes.0 < panes.end
    }
}

impl Run {
    /// Whether it has [digests](super::digests) instead of states.
    pub(crate) fn has_digests(&self) -> bool {
        self.bounds.panes.0 == DIGESTS
    }

    /// Whether it is only in memory.
    #[must_use]
    pub fn is_resident(&self) -> bool {
        matches!(self.stripes.first(), Some(Stripe { address: Address::Memory(_), .. }))
    }

    /// The name and the shards of each stripe in memory.
    pub fn resident(&self) -> impl Iterator<Item = (u64, SlotSet)> {
        self.stripes.iter().map_while(|stripe| match stripe.address {
            Address::Memory(name) => Some((name, stripe.shards)),
            Address::Log(..) => None,
        })
    }

    /// The entries with its segments, in order.
    #[must_use]
    pub fn logged(&self) -> Vec<(Edge, Coverage)> {
        let mut all: Vec<(Edge, Coverage)> = Vec::new();
        for stripe in &self.stripes {
            let Address::Log(edge, number) = stripe.address else { break };
            match all.last_mut().filter(|(last, _)| *last == edge) {
                Some((_, numbers)) => _ = numbers.insert(number),
                None => all.push((edge, Coverage::range(number, number + 1))),
            }
        }
        all
    }

    /// Appends what a host has stored from an address on. The hosts of one step share their stripes.
    pub(crate) fn extend(&mut self, addition: &Addition, first: Address) {
        self.bounds.join(addition.bounds);
        for (nth, &(shards, bytes)) in (0..).zip(&addition.stripes) {
            self.bytes += bytes;
            let bytes = if shards == SlotSet::META { 0 } else { bytes };
            let address = match first {
                Address::Log(edge, number) => Address::Log(edge, number + nth),
                Address::Memory(_) => first,
            };
            match self.stripes.iter_mut().rfind(|stripe| stripe.address == address) {
                Some(known) => {
                    (known.shards, known.bytes) = (known.shards.or(shards), known.bytes + bytes)
                }
                None => self.stripes.push(Stripe { address, shards, bytes }),
            }
        }
    }

    pub(crate) fn void(&mut self, void: &Void) {
        let Range { start, end } = void.panes;
        self.voids.retain(|other| {
            let has_keys =
                |keys: &KeySet| other.keys.as_ref().is_some_and(|own| own.is_subset(keys));
            other.panes.start < start
                || other.panes.end > end
                || !void.keys.as_ref().is_none_or(has_keys)
        });
        self.voids.push(void.clone());
        self.bounds.stamp = void.stamp;
    }

    /// The number of the keys that its voids list.
    pub(crate) fn void_keys(&self) -> usize {
        self.voids.iter().flat_map(|void| &void.keys).map(KeySet::len).sum()
    }
}
