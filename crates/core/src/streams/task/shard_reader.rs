//! Reads the segments of a host, for its own tasks and for the scans of queries.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cortado_engine::FinalError;
use cortado_engine::stages::Source;
use cortado_engine::view::{EventColumn, View, VisitEvents};
use cortado_protocol::view::{KeyRange, ViewId};
use cortado_protocol::{META_SLOT, Slot, SlotSet};
use cortado_stream::Attachment;
use cortado_views::{Address, BlockCache, Readable, Reading, TreeError};

use super::parts::read;
use crate::storage::excerpt::{self, Excerpt};
use crate::storage::reading::{Records, Stop};
use crate::streams::view_log::StoredView;

/// Some views, and the segments of some of their runs.
#[derive(Debug)]
pub(crate) struct ShardReader {
    pub(crate) views: BTreeMap<ViewId, Arc<StoredView>>,
    pub(crate) segments: BTreeMap<(Address, Slot), Segment>,
    pub(crate) cache: BlockCache,
    pub(crate) step_bytes: usize,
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

impl ShardReader {
    pub(super) fn view(&self, view: ViewId) -> Result<&View, Stop> {
        Ok(self.views[&view].compiled()?)
    }

    pub(super) fn read<T>(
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
        let (view, cache, step_bytes) = (self.view(view)?, &self.cache, self.step_bytes);
        work(Reading { view, load: &load, cache, step_bytes })
            .map_err(|error| stopped.take().unwrap_or(error.into()))
    }
}

/// The rows of a view that one task of a query reads.
#[derive(Debug)]
pub struct ViewScan {
    pub(crate) source: Source,
    pub(crate) id: ViewId,
    pub(crate) view: Readable,
    pub(crate) range: KeyRange,
    pub(crate) shards: SlotSet,
    pub(crate) reader: ShardReader,
}

impl ViewScan {
    /// About the bytes that it reads.
    pub(crate) fn bytes(&self) -> u64 {
        self.view.bytes_in(&self.range) * self.shards.len() as u64
            / u64::from(self.view.sharding.shards.max(1))
    }

    /// Visits its rows, with at least these columns. The inner error is that of the view's query or of the visitor.
    pub(crate) fn run(
        &self,
        records: &dyn Records,
        columns: &[EventColumn],
        visit: VisitEvents<'_>,
    ) -> Result<Result<(), FinalError>, Stop> {
        self.reader.read(self.id, records, |reading| {
            let (view, mut visited) = (reading.view, Ok(()));
            let is_wanted = |at: usize| columns.contains(&view.columns()[at]);
            self.view.scan(&self.range, self.shards, reading, &mut |states| {
                visited = view.visit_rows(states, &is_wanted, visit);
                visited.is_ok()
            })?;
            Ok(visited)
        })
    }
}
