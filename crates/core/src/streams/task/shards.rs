//! The task of a host: it absorbs, merges, sweeps or reads its shards of a view.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cortado_engine::view::{Having, View};
use cortado_protocol::backup::Jumps;
use cortado_protocol::client::ClientResponse;
use cortado_protocol::entry::{Entry, Source};
use cortado_protocol::limits::CHUNK_BYTES;
use cortado_protocol::stream::StreamResponse;
use cortado_protocol::view::{ViewId, ViewResponse};
use cortado_protocol::{EntryKey, JobId, META_SLOT, Slot, SlotSet, frame};
use cortado_stream::{Attachment, PackedRows};
use cortado_views::{
    Address, Compaction, Fences, Label, Parcel, Reading, Sharding, Sweep, TreeError, merge_partials,
};

use super::parts::read;
use crate::storage::excerpt::{self, Excerpt};
use crate::storage::reading::{Records, Stop};
use crate::streams::shard_work::{
    MergeAnswer, PageWanted, Products, ShardRequest, ShardWork, Storage, SweepAnswer,
};
use crate::streams::view_log::StoredView;

/// Bytes of a view's rows after which an entry ends, before compression.
const ROWS_BYTES: usize = 2 << 20;

/// A request with all that it needs of this node.
#[derive(Debug)]
pub struct ShardTask {
    pub(crate) job: JobId,
    pub(crate) request: Arc<ShardRequest>,
    /// The slot of its output.
    pub(crate) slot: Slot,
    pub(crate) views: BTreeMap<ViewId, Arc<StoredView>>,
    pub(crate) segments: BTreeMap<(Address, Slot), Segment>,
    /// The encoded [`Parcel`]s of a fold.
    pub(crate) parcels: Vec<Bytes>,
    pub(crate) fences: Fences,
    pub(crate) step_bytes: usize,
    pub(crate) jumps: Jumps,
}

/// Where this node has a segment.
#[derive(Debug)]
pub(crate) enum Segment {
    Resident(Bytes),
    Logged(Excerpt),
}

impl Segment {
    fn load(&self, shard: Slot, records: &dyn Records) -> Result<Bytes, Stop> {
        let bytes = match self {
            Self::Resident(bytes) => Some(bytes.clone()),
            Self::Logged(excerpt) if shard == META_SLOT => {
                match read(&excerpt.located, records)?.batch.attachment {
                    Some(Attachment::Segment(bytes)) => Some(bytes),
                    _ => None,
                }
            }
            Self::Logged(excerpt) => {
                excerpt::read(&[*excerpt], records)?.pop().and_then(|entry| entry.delta(shard))
            }
        };
        Ok(bytes.ok_or(TreeError::Malformed)?)
    }
}

impl ShardTask {
    pub(crate) fn run(&self, records: &dyn Records) -> Result<Products, Stop> {
        let mut made = Products::default();
        let answer = match &self.request.work {
            ShardWork::Absorb { slots, stamp, views, .. } => {
                self.absorb(*slots, *stamp, views, &mut made)?
            }
            ShardWork::Merge(view, merge, storage) => {
                frame::to_postcard(&self.merge(*view, merge, *storage, records, &mut made)?)
            }
            ShardWork::Sweep(view, sweep, name) => {
                frame::to_postcard(&self.sweep(*view, sweep, *name, records, &mut made)?)
            }
            ShardWork::Page(view, wanted) => self.page(*view, wanted, records)?,
            ShardWork::Baseline(view, shard, baseline, after) => {
                let (label, mut cursor) = (self.label(*view), after.clone());
                let rows = self.read(*view, records, |reading| {
                    baseline.page(*shard, &mut cursor, label, reading)
                })?;
                response(
                    StreamResponse::Rows { ended: false, cursor, gone: 0 },
                    frame::to_postcard(&rows),
                )
            }
        };
        made.outputs.push((self.slot, answer));
        Ok(made)
    }

    fn view(&self, view: ViewId) -> Result<&View, Stop> {
        Ok(self.views[&view].compiled()?)
    }

    fn label(&self, view: ViewId) -> Label<'_> {
        Label { name: &self.views[&view].spec.name, ids: (self.job, view), jumps: &self.jumps }
    }

    fn read<T>(
        &self,
        view: ViewId,
        records: &dyn Records,
        work: impl FnOnce(Reading<'_>) -> Result<T, TreeError>,
    ) -> Result<T, Stop> {
        let stopped = RefCell::new(None);
        let load = |address, shard| {
            let segment = self.segments.get(&(address, shard)).ok_or(TreeError::Malformed)?;
            segment.load(shard, records).map_err(|stop| {
                stopped.replace(Some(stop));
                TreeError::Missing
            })
        };
        let (view, fences, step_bytes) = (self.view(view)?, &self.fences, self.step_bytes);
        work(Reading { view, load: &load, fences, step_bytes })
            .map_err(|error| stopped.take().unwrap_or(error.into()))
    }

    fn absorb(
        &self,
        slots: SlotSet,
        stamp: u64,
        views: &[(ViewId, Sharding, u64)],
        made: &mut Products,
    ) -> Result<Bytes, Stop> {
        // Two owners may have folded one slot.
        let mut by_slot = BTreeMap::new();
        for parcel in &self.parcels {
            by_slot.extend(frame::from_postcard::<Parcel>(parcel).map_err(TreeError::from)?);
        }
        let mut additions = Vec::new();
        for (at, &(view, sharding, name)) in views.iter().enumerate() {
            let lists: Option<Vec<_>> =
                slots.iter().map(|slot| by_slot.get(&slot)?.get(at)).collect();
            let (addition, stripes) = merge_partials(
                self.view(view)?,
                sharding,
                &lists.ok_or(TreeError::Malformed)?,
                stamp,
            )?;
            made.resident.extend(stripes.into_iter().map(|stripe| (name, stripe)));
            additions.push(addition);
        }
        Ok(frame::to_postcard(&additions))
    }

    fn merge(
        &self,
        view: ViewId,
        merge: &Compaction,
        storage: Storage,
        records: &dyn Records,
        made: &mut Products,
    ) -> Result<MergeAnswer, Stop> {
        let new = self.view(view)?;
        let (merged, stripes) = match &merge.heritage {
            Some(heritage) => {
                self.read(heritage.old, records, |reading| merge.inherit(reading, new))?
            }
            None => self.read(view, records, |reading| merge.step(reading))?,
        };
        match storage {
            Storage::Answer => {
                return Ok((
                    merged,
                    stripes.into_iter().flatten().map(|(_, bytes)| bytes).collect(),
                ));
            }
            Storage::Memory(name) => {
                made.resident.extend(stripes.into_iter().map(|stripe| (name, stripe)))
            }
            Storage::Log { count, .. } if merged.addition.stripes() > count => {}
            Storage::Log { edge, first, .. } => {
                for (number, stripe) in (first..).zip(stripes) {
                    made.entries.extend(shares(EntryKey { job: self.job, edge, number }, &stripe));
                }
            }
        }
        Ok((merged, Vec::new()))
    }

    fn sweep(
        &self,
        view: ViewId,
        sweep: &Sweep,
        name: u64,
        records: &dyn Records,
        made: &mut Products,
    ) -> Result<SweepAnswer, Stop> {
        let (rows, swept, digests) =
            self.read(view, records, |reading| sweep.step(self.label(view), reading))?;
        made.resident.extend(digests.into_iter().map(|stripe| (name, stripe)));
        let pieces = in_pieces(&rows, ROWS_BYTES, String::len).map(PackedRows::of).collect();
        let bytes = rows.iter().map(|row| row.len() as u64).sum();
        Ok(SweepAnswer { swept, pieces, rows: rows.len() as u64, bytes })
    }

    fn page(&self, id: ViewId, wanted: &PageWanted, records: &dyn Records) -> Result<Bytes, Stop> {
        let PageWanted { view, range, start, is_filtered, columns } = wanted;
        let having = if *is_filtered { Having::Applies } else { Having::Ignored };
        let is_wanted = |at| columns.as_ref().is_none_or(|columns| columns.contains(&at));
        let page =
            self.read(id, records, |reading| view.page(range, start, having, &is_wanted, reading))?;
        Ok(response(StreamResponse::View(ViewResponse::Page { next: page.next }), page.rows))
    }
}

fn response(response: StreamResponse, tail: Bytes) -> Bytes {
    frame::to_postcard(&(ClientResponse::Stream(response), tail))
}

/// Cuts a list behind each item that reaches so many bytes.
fn in_pieces<T>(
    items: &[T],
    limit: usize,
    len: impl Fn(&T) -> usize,
) -> impl Iterator<Item = &[T]> {
    let mut bytes = 0;
    items.split_inclusive(move |item| {
        bytes = bytes % limit + len(item);
        bytes >= limit
    })
}

/// The shares of an entry that have these deltas, which are in the order of their slots.
pub(super) fn shares(key: EntryKey, deltas: &[(Slot, Bytes)]) -> impl Iterator<Item = Entry> {
    in_pieces(deltas, CHUNK_BYTES, |(_, bytes)| bytes.len()).map(move |deltas| {
        Entry::new(key, Source::default(), deltas.iter().map(|(slot, _)| *slot).collect(), deltas)
    })
}
