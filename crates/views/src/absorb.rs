//! Combines what the slots and the hosts tell the coordinator about one fold.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cortado_protocol::stream::Place;
use cortado_protocol::view::ViewId;
use cortado_stream::{Conflict, Cut, OutputRow, conflict_row};

use crate::address::Address;
use crate::error::TreeError;
use crate::folded::{Counts, Folded, FoldedView, StatementCounts};
use crate::lack::Lack;
use crate::run::{Addition, Run};
use crate::shard::KeysByView;

/// What a fold changes.
#[derive(Clone, Debug, Default)]
pub struct Absorbed {
    /// The changes of the counts, by the start of the pane.
    pub counts: BTreeMap<i64, Counts>,
    /// The panes in which a counted event was displaced.
    pub displaced: BTreeSet<i64>,
    /// The keys of these events.
    pub displaced_keys: KeysByView,
    pub(crate) views: BTreeMap<ViewId, Added>,
    conflicts: Vec<Conflict>,
    /// What SQL statements have done.
    pub statements: StatementCounts,
}

/// What a fold adds to one view.
#[derive(Clone, Debug, Default)]
pub(crate) struct Added {
    pub(crate) run: Run,
    pub(crate) failed: Vec<(i64, u64, Lack)>,
    pub(crate) error: Option<String>,
    pub(crate) failing_keys: BTreeSet<Option<u32>>,
    pub(crate) unmatched: Vec<(i64, (u64, Lack))>,
}

/// Combines the [reports](crate::Report::rest) of the slots.
///
/// # Errors
/// If they are not those of these views.
pub fn absorb(reports: &[Bytes], ids: &[ViewId]) -> Result<Absorbed, TreeError> {
    let mut all = Absorbed::default();
    for report in reports {
        let Folded { counts, conflicts, displaced, views, statements, .. } =
            Folded::decode(report)?;
        all.statements.add(&statements);
        if views.len() != ids.len() {
            return Err(TreeError::Malformed);
        }
        counts
            .into_iter()
            .for_each(|(pane, change)| *all.counts.entry(pane).or_default() += change);
        all.conflicts.extend(conflicts);
        all.displaced.extend(displaced);
        for (id, view) in ids.iter().zip(views) {
            let FoldedView { failed, mut lacking, failing_keys, unmatched, error, .. } = view;
            let added = all.views.entry(*id).or_default();
            added.failed.extend(failed.into_iter().map(|(pane, events)| {
                (pane, events, lacking.remove(&pane).unwrap_or_else(Lack::unknown))
            }));
            added.error = added.error.take().or(error);
            added.failing_keys.extend(failing_keys);
            added.unmatched.extend(unmatched);
        }
    }
    all.conflicts.sort_unstable();
    Ok(all)
}

impl Absorbed {
    /// Adds what a host keeps under a name to the view's run of the fold with this stamp.
    pub fn add_segments(&mut self, view: ViewId, stamp: u64, addition: &Addition, name: u64) {
        let run = &mut self.views.entry(view).or_default().run;
        run.id = stamp;
        run.extend(addition, Address::Memory(name));
    }

    /// Takes the dead letters of its conflicts, without those that were published as of the cut `told`.
    pub fn take_letters(&mut self, cut: &Cut, told: &Cut) -> Vec<OutputRow> {
        let had = |place: Place| told.has(place.edge, place.batch);
        let conflicts = std::mem::take(&mut self.conflicts).into_iter();
        conflicts
            .filter(|conflict| !(had(conflict.origin) && had(conflict.counts)))
            .map(|conflict| conflict_row(cut, &conflict))
            .collect()
    }
}
