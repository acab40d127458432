//! What nodes ask of the hosts of shards and of the workers of direct folds, and what these answer.
//!
//! A request describes all that it reads. So a host needs no state but the segments themselves.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cortado_protocol::entry::Entry;
use cortado_protocol::peer::Cargo;
use cortado_protocol::stream::Cursor;
use cortado_protocol::view::{KeyRange, LookUp, ViewId};
use cortado_protocol::{Edge, NodeId, Slot, SlotSet, frame};
use cortado_stream::PackedRows;
use cortado_stream::compaction::PartNames;
use cortado_views::{
    Baseline, Bookmark, Compaction, Folded, Hosts, Merged, Readable, Run, Sharding, Shuffle, Sweep,
    Swept, TreeError,
};
use serde::{Deserialize, Serialize};

/// Where the data of a direct fold goes. It follows the request in the tail of the message.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Destination {
    /// Partial states go to hosts, and each slot answers with a [`Report`](cortado_views::Report).
    Hosts(Shuffle),
    /// Blocks go to W owners of their slots, and each slot answers with their descriptions.
    Parts(PartNames),
}

/// A request to a host.
#[derive(Debug, Serialize, Deserialize)]
pub struct ShardRequest {
    /// The node that has named the segments in memory.
    pub coordinator: NodeId,
    /// The work.
    pub work: ShardWork,
}

/// The work of a host on its shards.
#[derive(Debug, Serialize, Deserialize)]
pub enum ShardWork {
    /// Make segments of the partial states of a fold. The answer has an [`Addition`](cortado_views::Addition) for each view.
    Absorb {
        /// The name of the fold.
        fold: u64,
        /// The slots that have sent some to this host.
        slots: SlotSet,
        /// The stamp of the records.
        stamp: u64,
        /// The views of the fold, each with the name for its segments.
        views: Vec<(ViewId, Sharding, u64)>,
        /// If the coordinator makes the segments of all shards: the hosts to which it sends them.
        hosts: Option<Hosts>,
    },
    /// Take a step of a merge for a view. The answer is a [`MergeAnswer`].
    Merge(ViewId, Box<Compaction>, Storage),
    /// Take a step of a sweep, and keep the digests under a name. The answer is a [`SweepAnswer`].
    Sweep(ViewId, Box<Sweep>, u64),
    /// Read a page. The answer is the response for the client, and its tail.
    Page(ViewId, Box<PageWanted>),
    /// Read the first pages of some look-ups, each with its place in the client's request. The answer is
    /// [`FoundPages`](cortado_protocol::view::FoundPages).
    LookUps(ViewId, Readable, Vec<(usize, Bookmark, LookUp)>),
    /// Read the rows of a baseline in one shard, behind a cursor. The answer is like that for a page.
    Baseline(ViewId, Slot, Box<Baseline>, Cursor),
}

/// The rows of a page.
#[derive(Debug, Serialize, Deserialize)]
pub struct PageWanted {
    /// The view as of the client's snapshot.
    pub view: Readable,
    /// The keys.
    pub range: KeyRange,
    /// Where the page begins.
    pub start: Bookmark,
    /// Whether the rows are left out that `HAVING` hides.
    pub is_filtered: bool,
    /// The places of the columns, unless all are wanted.
    pub columns: Option<BTreeSet<usize>>,
}

/// Where the segments of a merge go.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Storage {
    /// The host keeps them under this name.
    Memory(u64),
    /// The host stores them in entries that the coordinator has reserved. If these are too few, it stores nothing.
    Log {
        /// The coordinator's edge.
        edge: Edge,
        /// The first entry.
        first: u64,
        /// The number of entries.
        count: u64,
    },
    /// They are for the meta slot, and a part of the answer.
    Answer,
}

/// What a step of a merge has done, and the segments for [`Storage::Answer`].
pub type MergeAnswer = (Merged, Vec<Bytes>);

/// What a step of a sweep has done.
#[derive(Debug, Serialize, Deserialize)]
pub struct SweepAnswer {
    /// How far it has come.
    pub swept: Swept,
    /// Its rows, in pieces that fit entries.
    pub pieces: Vec<PackedRows>,
    /// The number of the rows.
    pub rows: u64,
    /// Their bytes as JSON.
    pub bytes: u64,
}

/// What a task has made beside its outputs. The outputs leave once all of that is in place.
#[derive(Default)]
pub struct Products {
    /// The output of each slot.
    pub outputs: Vec<(Slot, Bytes)>,
    /// Stripes for this node's memory, by name.
    pub(crate) resident: Named,
    /// Entries for W disks.
    pub(crate) entries: Vec<Entry>,
    pub(crate) parcels: Vec<Shipment>,
}

impl From<Vec<(Slot, Bytes)>> for Products {
    fn from(outputs: Vec<(Slot, Bytes)>) -> Self {
        Self { outputs, ..Self::default() }
    }
}

impl Products {
    /// Turns the stripes for this node's memory into parcels for the hosts of their shards.
    pub(crate) fn ship_segments(&mut self, fold: u64, hosts: &Hosts) {
        let resident = std::mem::take(&mut self.resident);
        for (host, own) in hosts.sharing(SlotSet::ALL) {
            let shares = resident.iter().map(|(name, stripe)| {
                (
                    *name,
                    Vec::from_iter(
                        stripe.iter().filter(|(shard, _)| own.contains(*shard)).cloned(),
                    ),
                )
            });
            let named: Named = shares.filter(|(_, stripe)| !stripe.is_empty()).collect();
            if !named.is_empty() {
                let bytes = frame::to_postcard(&named);
                self.parcels.push(Shipment { host, fold, cargo: Cargo::Segments, bytes });
            }
        }
    }
}

/// The segments of some stripes, each under its name.
pub(crate) type Named = Vec<(u64, Vec<(Slot, Bytes)>)>;

/// An encoded [`Parcel`](cortado_views::Parcel), or [`Named`] segments, on their way.
pub(crate) struct Shipment {
    pub(crate) host: NodeId,
    pub(crate) fold: u64,
    pub(crate) cargo: Cargo,
    pub(crate) bytes: Bytes,
}

/// What a coordinator tells a host that is to scan some shards.
#[derive(Debug, Serialize, Deserialize)]
pub struct Share {
    /// The owner of the stream.
    pub owner: String,
    /// The view, within these shards.
    pub view: Readable,
}

/// What a host reads for some work.
pub(crate) struct Inputs<'i> {
    /// The views whose definitions it needs.
    pub(crate) views: Vec<ViewId>,
    pub(crate) runs: &'i [Run],
}

impl ShardWork {
    pub(crate) fn inputs(&self) -> Inputs<'_> {
        Inputs { views: self.views(), runs: self.runs() }
    }

    fn views(&self) -> Vec<ViewId> {
        match self {
            Self::Absorb { views, .. } => views.iter().map(|(view, ..)| *view).collect(),
            Self::Merge(view, merge, _) => {
                merge.heritage.iter().map(|heritage| heritage.old).chain([*view]).collect()
            }
            Self::Sweep(view, ..)
            | Self::Page(view, _)
            | Self::LookUps(view, ..)
            | Self::Baseline(view, ..) => vec![*view],
        }
    }

    /// The runs that it reads.
    pub(crate) fn runs(&self) -> &[Run] {
        match self {
            Self::Absorb { .. } => &[],
            Self::Merge(_, merge, _) => &merge.inputs,
            Self::Sweep(_, sweep, _) => &sweep.runs,
            Self::Page(_, page) => &page.view.runs,
            Self::LookUps(_, view, _) => &view.runs,
            Self::Baseline(_, _, baseline, _) => &baseline.view.runs,
        }
    }
}

/// The reports of some slots, and their parcels.
pub(crate) fn split(
    shuffle: &Shuffle,
    answers: Vec<(Slot, Folded)>,
) -> Result<Products, TreeError> {
    let (mut products, mut parcels) = (Products::default(), BTreeMap::new());
    for (slot, folded) in answers {
        products
            .outputs
            .push((slot, frame::to_postcard(&shuffle.split(slot, folded, &mut parcels)?)));
    }
    products.parcels.extend(parcels.into_iter().map(|(host, parcel)| {
        let cargo = Cargo::Partials(parcel.iter().map(|(slot, _)| *slot).collect());
        Shipment { host, fold: shuffle.fold, cargo, bytes: frame::to_postcard(&parcel) }
    }));
    Ok(products)
}
