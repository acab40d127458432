//! What a coordinator asks of each slot for its views, and what a slot answers.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cortado_protocol::epochs::Epochs;
use cortado_protocol::stream::Place;
use cortado_protocol::view::{BatchSet, MIXED_KEYS, ViewId};
use cortado_protocol::{Edge, frame};
use cortado_stream::Wanted;
use cortado_stream::compaction::PartTerms;
use cortado_stream::{Conflict, Cut};
use serde::{Deserialize, Serialize};

use crate::error::TreeError;
use crate::lack::{Lacking, Unmatched};
use crate::shard::KeysByView;

/// The request for a fold. Its answer depends on the request and the batches alone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoldRequest {
    /// Which events count is decided as of this cut.
    pub cut: Cut,
    /// The batches whose events are folded.
    pub batches: BatchSet,
    /// All batches of the cut that may have an event within the horizon of one that is folded, with `batches`.
    /// See also [`MIXED_KEYS`].
    pub near: BatchSet,
    /// Their epochs.
    pub epochs: Epochs,
    /// Which of their events are folded.
    pub scope: Scope,
    /// The schema set whose columns the events are read with.
    pub schema_set: u32,
    /// The views.
    pub views: Vec<ViewId>,
}

impl FoldRequest {
    /// Whether its batches have to be [rekeyed](cortado_stream::rekey).
    #[must_use]
    pub fn has_mixed_keys(&self) -> bool {
        self.near.contains_key(&MIXED_KEYS)
    }

    /// [`FoldRequest::near`], without the mark.
    #[must_use]
    pub fn near_batches(&self) -> BatchSet {
        let mut near = self.near.clone();
        near.remove(&MIXED_KEYS);
        near
    }
}

/// Which events of some batches are folded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scope {
    /// The batches are new, and the rest of the cut is folded: the answer is what they change.
    New {
        /// Earlier events are retired or came too late. They change no count, but may precede other events.
        from_ms: i64,
    },
    /// The events that count in the panes with these starts. The answer has only views.
    Panes(BTreeSet<i64>),
    /// All events. The answer has them as blocks, and no views.
    Compact(PartTerms),
    /// No events: ids are looked up.
    Find(Wanted),
    /// Like [`Scope::Panes`], but the views that are listed have only the states of these keys, and no failures.
    Keys(BTreeSet<i64>, KeysByView),
    /// The events at these places. The answer is only their [`KeysByView`].
    Displaced(BTreeSet<Place>),
}

/// The answer of one slot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Folded {
    /// The changes of the counts, by the start of the pane.
    pub counts: BTreeMap<i64, Counts>,
    /// The events that have become conflicts.
    pub(crate) conflicts: Vec<Conflict>,
    /// The panes in which a counted event was displaced. Their views have to be folded again.
    pub displaced: BTreeSet<i64>,
    /// In the order of the request.
    pub views: Vec<FoldedView>,
    /// It follows as a tail.
    #[serde(skip)]
    pub statements: StatementCounts,
    /// The displaced events, each with its batch or part. Only a [`Report`](crate::Report) has them.
    #[serde(skip)]
    pub(crate) displaced_events: Vec<((Edge, u64), Place)>,
}

impl Folded {
    /// Reads an answer of [`fold_views`](crate::fold_views).
    ///
    /// # Errors
    /// If the bytes are none.
    pub fn decode(answer: &[u8]) -> Result<Self, TreeError> {
        let (mut folded, (statements, mut lacks)): (Self, Tail) =
            frame::with_optional_tail(answer)?;
        for (at, view) in folded.views.iter_mut().enumerate() {
            (view.lacking, view.failing_keys, view.unmatched) =
                lacks.remove(&at).unwrap_or_default();
        }
        Ok(Self { statements, ..folded })
    }

    pub(crate) fn encode(&self) -> Bytes {
        let lacks = self
            .views
            .iter()
            .map(|view| (view.lacking.clone(), view.failing_keys.clone(), view.unmatched.clone()));
        let lacks = lacks.enumerate().filter(|(_, lacks)| *lacks != Lacks::default()).collect();
        frame::to_postcard_with_tail::<_, Tail>(self, &(self.statements.clone(), lacks))
    }
}

/// What follows the fields of a [`Folded`]. The views go by their places.
type Tail = (StatementCounts, BTreeMap<usize, Lacks>);
type Lacks = (Lacking, BTreeSet<Option<u32>>, Unmatched);

/// What SQL statements have done to the events of a stream, or a change of that.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatementCounts {
    /// The events that corrections outrank. [`Counts::duplicates`] includes them.
    pub deleted: u64,
    /// For each `INSERT` that has any, its events that do not count.
    pub repeats: BTreeMap<Edge, u64>,
}

impl StatementCounts {
    pub(crate) fn add(&mut self, more: &Self) {
        self.deleted += more.deleted;
        more.repeats
            .iter()
            .for_each(|(edge, events)| *self.repeats.entry(*edge).or_default() += events);
    }
}

/// The valid events of a pane by their outcome, or a change of these numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// Events that count.
    pub counted: i64,
    /// Copies of them.
    pub duplicates: i64,
    /// Events that contradict one of them.
    pub conflicts: i64,
}

impl std::ops::AddAssign for Counts {
    fn add_assign(&mut self, change: Self) {
        self.counted = self.counted.saturating_add(change.counted);
        self.duplicates = self.duplicates.saturating_add(change.duplicates);
        self.conflicts = self.conflicts.saturating_add(change.conflicts);
    }
}

/// What the events of a slot add to one view.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoldedView {
    /// [`Partial`]s, one behind the other (postcard), ordered by key and pane. Both may repeat.
    pub partials: Bytes,
    /// The events that the view leaves out because an expression fails, by the start of the pane.
    pub failed: BTreeMap<i64, u64>,
    /// The rows that lack them. They travel in the tail of a [`Folded`].
    #[serde(skip)]
    pub lacking: Lacking,
    /// The first keys of the new events that fail, also of those that do not count. They travel in the tail, too.
    #[serde(skip)]
    pub failing_keys: BTreeSet<Option<u32>>,
    /// The events that lack a partner in a join. They travel in the tail, too.
    #[serde(skip)]
    pub unmatched: Unmatched,
    /// Why it fails for one of them.
    pub error: Option<String>,
}

/// The partial state of one row of a view, over some events of one pane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Partial<'p> {
    /// The row's key, as the engine encodes it.
    pub key: &'p [u8],
    /// The start of the pane, in milliseconds since the Unix epoch.
    pub pane: i64,
    /// The states of the aggregates. No bytes stand for an event that does not count, but did in some other cut:
    /// another coordinator may have published its row, so the row is published again.
    pub state: &'p [u8],
}

impl<'p> Partial<'p> {
    /// Visits those of a list, each with its bytes.
    pub(crate) fn for_each(
        mut list: &'p [u8],
        mut visit: impl FnMut(Self, &'p [u8]) -> Result<(), TreeError>,
    ) -> Result<(), TreeError> {
        while !list.is_empty() {
            let (partial, rest) = postcard::take_from_bytes(list)?;
            visit(partial, &list[..list.len() - rest.len()])?;
            list = rest;
        }
        Ok(())
    }
}
