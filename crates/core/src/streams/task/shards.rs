//! The task of a host: it absorbs, merges, sweeps or reads its shards of a view.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cortado_engine::view::Having;
use cortado_protocol::backup::Jumps;
use cortado_protocol::client::ClientResponse;
use cortado_protocol::entry::{Entry, Source};
use cortado_protocol::limits::CHUNK_BYTES;
use cortado_protocol::stream::StreamResponse;
use cortado_protocol::view::{FoundPages, LookUp, ViewId, ViewResponse};
use cortado_protocol::{EntryKey, JobId, Slot, SlotSet, frame};
use cortado_stream::PackedRows;
use cortado_views::{
    Bookmark, Compaction, Label, Parcel, Readable, Reading, Sharding, Sweep, TreeError,
    merge_partials,
};

use super::shard_reader::ShardReader;
use crate::memory::TINY_BYTES;
use crate::storage::reading::{Records, Stop};
use crate::streams::shard_work::{
    MergeAnswer, PageWanted, Products, ShardRequest, ShardWork, Storage, SweepAnswer,
};

/// Bytes of a view's rows after which an entry ends, before compression.
const ROWS_BYTES: usize = 2 << 20;
/// The page of a look-up among others takes this share of a step.
const LOOK_UP_SHARE: usize = 8;
/// Together they may take a step, and at least so many bytes.
const LOOK_UPS_BYTES: usize = 64 << 10;

/// A request with all that it needs of this node.
#[derive(Debug)]
pub struct ShardTask {
    pub(crate) job: JobId,
    pub(crate) request: Arc<ShardRequest>,
    /// The slot of its output.
    pub(crate) slot: Slot,
    pub(crate) reader: ShardReader,
    /// The encoded [`Parcel`]s of a fold.
    pub(crate) parcels: Vec<Bytes>,
    pub(crate) jumps: Jumps,
}

impl ShardTask {
    pub(crate) fn run(&self, records: &dyn Records) -> Result<Products, Stop> {
        let mut made = Products::default();
        let answer = match &self.request.work {
            ShardWork::Absorb { fold, slots, stamp, views, hosts } => {
                let additions = self.absorb(*slots, *stamp, views, &mut made)?;
                hosts.iter().for_each(|hosts| made.ship_segments(*fold, hosts));
                additions
            }
            ShardWork::Merge(view, merge, storage) => {
                frame::to_postcard(&self.merge(*view, merge, *storage, records, &mut made)?)
            }
            ShardWork::Sweep(view, sweep, name) => {
                frame::to_postcard(&self.sweep(*view, sweep, *name, records, &mut made)?)
            }
            ShardWork::Page(view, wanted) => self.page(*view, wanted, records)?,
            ShardWork::LookUps(id, view, wanted) => {
                frame::to_postcard(&self.look_up(*id, view, wanted, records)?)
            }
            ShardWork::Baseline(view, shard, baseline, after) => {
                let (label, mut cursor) = (self.label(*view), after.clone());
                let rows = self.reader.read(*view, records, |reading| {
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

    /// Whether it copies runs from the meta slot into shards.
    pub(crate) fn is_resharding(&self) -> bool {
        matches!(&self.request.work, ShardWork::Merge(_, merge, _) if merge.resharding.is_some())
    }

    /// Whether it only makes segments of a few partial states.
    pub(crate) fn is_tiny(&self) -> bool {
        matches!(self.request.work, ShardWork::Absorb { .. })
            && self.parcels.iter().map(Bytes::len).sum::<usize>() <= TINY_BYTES
            && self.reader.views.values().all(|view| view.query().is_some())
    }

    fn label(&self, view: ViewId) -> Label<'_> {
        Label {
            name: &self.reader.views[&view].spec.name,
            ids: (self.job, view),
            jumps: &self.jumps,
        }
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
                self.reader.view(view)?,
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
        let new = self.reader.view(view)?;
        let (merged, stripes) = match &merge.heritage {
            Some(heritage) => {
                self.reader.read(heritage.old, records, |reading| merge.inherit(reading, new))?
            }
            None => self.reader.read(view, records, |reading| merge.step(reading))?,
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
            self.reader.read(view, records, |reading| sweep.step(self.label(view), reading))?;
        made.resident.extend(digests.into_iter().map(|stripe| (name, stripe)));
        let pieces = in_pieces(&rows, ROWS_BYTES, String::len).map(PackedRows::of).collect();
        let bytes = rows.iter().map(|row| row.len() as u64).sum();
        Ok(SweepAnswer { swept, pieces, rows: rows.len() as u64, bytes })
    }

    fn page(&self, id: ViewId, wanted: &PageWanted, records: &dyn Records) -> Result<Bytes, Stop> {
        let PageWanted { view, range, start, is_filtered, columns } = wanted;
        let having = if *is_filtered { Having::Applies } else { Having::Ignored };
        let is_wanted = |at| columns.as_ref().is_none_or(|columns| columns.contains(&at));
        let page = self
            .reader
            .read(id, records, |reading| view.page(range, start, having, &is_wanted, reading))?;
        Ok(response(StreamResponse::View(ViewResponse::Page { next: page.next }), page.rows))
    }

    /// Each look-up gets a small page, so that none holds the others up. One that fails is left out.
    fn look_up(
        &self,
        id: ViewId,
        view: &Readable,
        wanted: &[(usize, Bookmark, LookUp)],
        records: &dyn Records,
    ) -> Result<FoundPages, Stop> {
        self.reader.read(id, records, |reading| {
            let (mut found, mut room) = (FoundPages::new(), reading.step_bytes.max(LOOK_UPS_BYTES));
            let small =
                Reading { step_bytes: reading.step_bytes.div_ceil(LOOK_UP_SHARE), ..reading };
            for (place, start, LookUp { range, columns }) in wanted {
                match view.page(range, start, Having::Applies, &|at| columns.contains(&at), small) {
                    Ok(page) if page.rows.len() <= room => {
                        room -= page.rows.len();
                        found.push((*place, page));
                    }
                    Err(TreeError::Missing) => return Err(TreeError::Missing),
                    Ok(_) => break,
                    Err(_) => {}
                }
            }
            Ok(found)
        })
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
