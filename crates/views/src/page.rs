//! Pages: the rows of a view that a query reads.

use std::collections::BTreeMap;

use cortado_engine::view::{Having, StateColumns, Wanted};
use cortado_protocol::limits::BATCH_BYTES;
use cortado_protocol::view::{FailedEvents, KeyRange, Page, Snapshot, ViewId};
use cortado_protocol::{META_SLOT, Slot, SlotSet, frame};
use cortado_stream::{Compressed, Cut};
use serde::{Deserialize, Serialize};

use crate::error::TreeError;
use crate::range_scan::{PageRows, RangeScan};
use crate::run::{self, Reading, Run};
use crate::run_format;
use crate::scan::RECORD_BYTES;
use crate::shard::{KeySet, Sharding};

/// A snapshot with the views that can be read in it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pinned {
    /// What a client is told.
    pub snapshot: Snapshot,
    /// Its cut.
    pub cut: Cut,
    /// The views.
    #[serde(with = "stored_views")]
    pub views: BTreeMap<ViewId, Readable>,
    /// At the end of a stream: the events without a partner, of the views that have any.
    #[serde(skip)]
    pub unmatched: BTreeMap<ViewId, Vec<FailedEvents>>,
}

/// How protocols 23 and 24 store the views of a snapshot.
mod stored_views {
    use std::collections::BTreeMap;

    use cortado_protocol::view::ViewId;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use crate::run::Run;

    type Views = BTreeMap<ViewId, super::Readable>;

    #[derive(Serialize, Deserialize)]
    struct Readable {
        #[serde(with = "crate::run_format")]
        runs: Vec<Run>,
        expired_ms: Option<i64>,
    }

    pub(super) fn serialize<S: Serializer>(views: &Views, to: S) -> Result<S::Ok, S::Error> {
        to.collect_map(views.iter().map(|(id, view)| {
            (id, Readable { runs: view.runs.clone(), expired_ms: view.expired_ms })
        }))
    }

    pub(super) fn deserialize<'d, D: Deserializer<'d>>(from: D) -> Result<Views, D::Error> {
        let read = |(id, Readable { runs, expired_ms })| {
            (id, super::Readable { runs, expired_ms, ..Default::default() })
        };
        Ok(BTreeMap::deserialize(from)?.into_iter().map(read).collect())
    }
}

/// The runs of the views that have shards. A stored snapshot is followed by its unknown columns, these, its conflicts, its epochs,
/// its failed events and those without a partner.
type Sharded = BTreeMap<ViewId, (Sharding, Vec<Run>)>;

/// A view as of one cut.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Readable {
    /// Its runs.
    pub runs: Vec<Run>,
    /// Windows that end by this time are dropped, although runs may still have them.
    pub expired_ms: Option<i64>,
    /// Which shard has a row.
    pub sharding: Sharding,
    /// The keys that are being counted again, and must not be read.
    pub tainted: KeySet,
}

/// Where a page begins. Clients pass it on as bytes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bookmark {
    /// The shard.
    pub shard: Slot,
    /// The key in that shard.
    from: Vec<u8>,
    /// The shards that are still to be read after it.
    later: SlotSet,
    is_first: bool,
}

impl Bookmark {
    /// The shards that are still to be read.
    #[must_use]
    pub fn shards(&self) -> SlotSet {
        self.later.or(SlotSet::one(self.shard))
    }

    /// The start of the first of some shards that is among the `preferred` ones, or else of the first one.
    fn start_of(shards: SlotSet, preferred: SlotSet) -> Option<Self> {
        let shard = shards.and(preferred).iter().chain(shards.iter()).next()?;
        let later = shards.minus(SlotSet::one(shard));
        Some(Self { shard, from: Vec::new(), later, is_first: false })
    }
}

impl Pinned {
    /// Its stored form, at the end of a stream.
    #[must_use]
    pub fn pack(&self) -> Compressed {
        let sharded = self.views.iter().filter(|(_, view)| view.sharding.shards > 0);
        let sharded =
            sharded.map(|(id, view)| (*id, (view.sharding, run_format::left_out(&view.runs))));
        let tail: (_, Sharded) = (self.snapshot.unknown.clone(), sharded.collect());
        let Snapshot { conflicts, epochs, failed, .. } = &self.snapshot;
        let last = (conflicts.all.clone(), epochs.clone(), failed.clone(), self.unmatched.clone());
        if tail.1.is_empty() && last == Default::default() {
            Compressed::with_tail(self, &tail.0)
        } else {
            Compressed::with_tail(&(self, tail), &last)
        }
    }

    /// Reads what [`Pinned::pack`] has made.
    ///
    /// # Errors
    /// If it is no snapshot.
    pub fn unpack(packed: &Compressed) -> Result<Self, TreeError> {
        let bytes = packed.bytes()?;
        let (mut pinned, tail): (Self, _) = postcard::take_from_bytes(&bytes)?;
        let (unknown, tail) =
            if tail.is_empty() { Default::default() } else { postcard::take_from_bytes(tail)? };
        let (mut sharded, last): (Sharded, _) =
            if tail.is_empty() { Default::default() } else { frame::with_optional_tail(tail)? };
        for (id, view) in &mut pinned.views {
            let (sharding, runs) = sharded.remove(id).unwrap_or_default();
            view.sharding = sharding;
            view.runs.extend(runs);
        }
        pinned.snapshot.unknown = unknown;
        let Snapshot { conflicts, epochs, failed, .. } = &mut pinned.snapshot;
        (conflicts.all, *epochs, *failed, pinned.unmatched) = last;
        Ok(pinned)
    }
}

impl Readable {
    /// The id and the bytes of each run that is in memory. Snapshots share the runs with equal ids.
    pub fn resident_runs(&self) -> impl Iterator<Item = (u64, u64)> {
        self.runs.iter().filter(|run| run.is_resident()).map(|run| (run.id, run.bytes))
    }

    /// Where the page of a range begins for which a client sends these bytes. `None` if they are no bookmark, or the
    /// range may have a tainted key.
    #[must_use]
    pub fn bookmark(&self, range: &KeyRange, from: &[u8]) -> Option<Bookmark> {
        let is_tainted = |prefix: &Vec<u8>| {
            self.sharding.first_key.hash_of(prefix).is_none_or(|hash| self.tainted.contains(&hash))
        };
        if !self.tainted.is_empty() && range.prefixes.iter().any(is_tainted) {
            return None;
        }
        if !from.is_empty() {
            return frame::from_postcard(from).ok();
        }
        let named: Option<SlotSet> =
            range.prefixes.iter().map(|prefix| self.sharding.of(prefix)).collect();
        let filled = run::shards_of(self.runs_in(range)).and(named.unwrap_or(SlotSet::ALL));
        // Some host has to make the empty page.
        let any = named.and_then(|named| named.iter().next()).unwrap_or(META_SLOT);
        let start =
            Bookmark::start_of(if filled.is_empty() { SlotSet::one(any) } else { filled }, filled)?;
        Some(Bookmark { is_first: true, ..start })
    }

    fn runs_in(&self, range: &KeyRange) -> impl Iterator<Item = &Run> {
        self.runs.iter().filter(|run| run.bounds.meets(range.windows))
    }

    /// What the host of some shards needs to read a range.
    #[must_use]
    pub fn within(&self, range: &KeyRange, shards: SlotSet) -> Self {
        Self { runs: run::within(self.runs_in(range), shards), tainted: KeySet::new(), ..*self }
    }

    /// The bytes of the runs that may have rows of a range.
    #[must_use]
    pub fn bytes_in(&self, range: &KeyRange) -> u64 {
        self.runs_in(range).map(|run| run.bytes).sum()
    }

    /// Whether all its rows are in shards, and may be read.
    #[must_use]
    pub fn is_scannable(&self) -> bool {
        self.sharding.shards > 0
            && self.tainted.is_empty()
            && !run::shards_of(&self.runs).contains_all(SlotSet::META)
    }

    /// Begins to read a range in one shard, from a key on.
    fn open<'r>(
        &'r self,
        range: &KeyRange,
        shard: Slot,
        from: &[u8],
        reading: Reading<'r>,
    ) -> Result<RangeScan<'r>, TreeError> {
        let kept = self.expired_ms.map_or(i64::MIN, |at| reading.view.first_open(at));
        let is_own = |prefix: &&Vec<u8>| self.sharding.of(prefix).is_none_or(|own| own == shard);
        let own = KeyRange {
            prefixes: range.prefixes.iter().filter(is_own).cloned().collect(),
            windows: (range.windows.0.max(kept), range.windows.1),
            later: range.later.clone(),
        };
        RangeScan::new(&self.runs, shard, own, from, reading)
    }

    /// Visits the keys and states of a range in some shards, as long as the visitor says so. A view without keys gets at
    /// least one visit from the shard of its row.
    ///
    /// # Errors
    /// If a run can't be read.
    pub fn scan(
        &self,
        range: &KeyRange,
        shards: SlotSet,
        reading: Reading<'_>,
        visit: &mut dyn FnMut(StateColumns<'_>) -> bool,
    ) -> Result<(), TreeError> {
        let empty = || reading.view.state_columns(reading.step_bytes / RECORD_BYTES);
        let mut columns = empty();
        let mut owes_visit = self.sharding.of(&[]).is_some_and(|only| shards.contains(only));
        for shard in shards.iter() {
            let mut shard = self.open(range, shard, &[], reading)?;
            while shard.fill(&mut columns)?.is_some() {
                if !visit(columns) {
                    return Ok(());
                }
                (columns, owes_visit) = (empty(), false);
            }
        }
        if !columns.is_empty() || owes_visit {
            visit(columns);
        }
        Ok(())
    }

    /// The rows of a range from a bookmark on, as far as they are in shards that this has runs of. Only the `wanted`
    /// columns are computed.
    ///
    /// # Errors
    /// If a run can't be read, or one of these columns can't be computed.
    pub fn page(
        &self,
        range: &KeyRange,
        start: &Bookmark,
        having: Having,
        wanted: Wanted<'_>,
        reading: Reading<'_>,
    ) -> Result<Page, TreeError> {
        let (view, here) = (reading.view, run::shards_of(&self.runs).or(SlotSet::one(start.shard)));
        // Each page opens all runs, so a long read takes larger ones.
        let bytes = if start.is_first { reading.step_bytes } else { 6 * reading.step_bytes };
        let mut page = PageRows::new(view, bytes);
        let (mut next, mut begun) =
            (Some(Bookmark { is_first: false, ..start.clone() }), Vec::new());
        while let Some(at) = next.take_if(|at| here.contains(at.shard)) {
            let mut shard = self.open(range, at.shard, &at.from, reading)?;
            begun.push((page.rows.len(), at.clone()));
            if let Some(key) = shard.fill(&mut page)? {
                next = Some(Bookmark { from: key.to_vec(), ..at });
                break;
            }
            next = Bookmark::start_of(at.later, here);
        }
        let mut rows = page.rows.all();
        // Expressions may make rows far longer than their states.
        loop {
            match view.page_with(&rows, having, wanted) {
                Ok(page) if page.len() <= BATCH_BYTES => {
                    let next = next.map(|at| frame::to_postcard(&at).into());
                    return Ok(Page { rows: page, next });
                }
                Err(error) if rows.len() <= 1 => return Err(error.into()),
                _ if rows.len() <= 1 => {
                    let why = format!("a row has more than {BATCH_BYTES} bytes");
                    return Err(TreeError::Query(why));
                }
                _ => {
                    let from = rows.split_off(rows.len() / 2)[0].0.to_vec();
                    let shard = begun.iter().rfind(|(first, _)| *first <= rows.len());
                    next = shard.map(|(_, at)| Bookmark { from, ..*at });
                }
            }
        }
    }
}
