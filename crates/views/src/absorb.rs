//! Combines the answers of all slots to one fold.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cortado_engine::view::View;
use cortado_protocol::frame;
use cortado_protocol::stream::Place;
use cortado_protocol::view::ViewId;
use cortado_stream::{Conflict, Cut, OutputRow, conflict_row};

use crate::block::Record;
use crate::error::TreeError;
use crate::folded::{Counts, Folded, FoldedView, Partial, StatementCounts};
use crate::run::Run;
use crate::scan::Group;
use crate::segment::SegmentWriter;

/// What a fold changes.
#[derive(Debug, Default)]
pub struct Absorbed {
    /// The changes of the counts, by the start of the pane.
    pub counts: BTreeMap<i64, Counts>,
    /// The panes in which a counted event was displaced.
    pub displaced: BTreeSet<i64>,
    pub(crate) views: BTreeMap<ViewId, Added>,
    conflicts: Vec<Conflict>,
    /// What SQL statements have done.
    pub statements: StatementCounts,
}

/// What a fold adds to one view.
#[derive(Debug, Default)]
pub(crate) struct Added {
    pub(crate) run: Run,
    pub(crate) failed: Vec<(i64, u64)>,
    pub(crate) error: Option<String>,
}

/// Combines the answers to the fold with this stamp.
///
/// # Errors
/// If they are not those of these views.
pub fn absorb(
    answers: &[Bytes],
    views: &[(ViewId, &View)],
    stamp: u64,
) -> Result<Absorbed, TreeError> {
    let (mut all, mut by_view) = (Absorbed::default(), vec![Vec::new(); views.len()]);
    for answer in answers {
        let (Folded { counts, conflicts, displaced, views, .. }, statements) =
            frame::with_optional_tail(answer)?;
        all.statements.add(&statements);
        if views.len() != by_view.len() {
            return Err(TreeError::Malformed);
        }
        counts
            .into_iter()
            .for_each(|(pane, change)| *all.counts.entry(pane).or_default() += change);
        all.conflicts.extend(conflicts);
        all.displaced.extend(displaced);
        by_view.iter_mut().zip(views).for_each(|(slots, view)| slots.push(view));
    }
    for ((id, view), slots) in views.iter().zip(by_view) {
        let mut added = Added { run: run_of(view, &slots, stamp)?, ..Added::default() };
        for FoldedView { failed, error, .. } in slots {
            added.failed.extend(failed);
            added.error = added.error.or(error);
        }
        all.views.insert(*id, added);
    }
    all.conflicts.sort_unstable();
    Ok(all)
}

fn run_of(view: &View, slots: &[FoldedView], stamp: u64) -> Result<Run, TreeError> {
    let mut partials: Vec<Partial<'_>> = Vec::new();
    for mut rest in slots.iter().map(|slot| &slot.partials[..]) {
        while !rest.is_empty() {
            let partial;
            (partial, rest) = postcard::take_from_bytes(rest)?;
            partials.push(partial);
        }
    }
    // This sort merges the sorted lists of the slots.
    partials.sort_by_key(|partial| partial.key);
    let (mut run, mut writer) =
        (Run { id: stamp, ..Run::default() }, SegmentWriter::new(usize::MAX));
    let (mut group, mut merger) = (Group::default(), view.merger());
    for of_key in partials.chunk_by(|a, b| a.key == b.key) {
        group.reset(of_key[0].key);
        of_key.iter().for_each(|&Partial { key, pane, state }| {
            group.add(Record { key, pane, stamp, state })
        });
        group.by_pane(&mut merger, |record| {
            run.bounds.add(record);
            writer.push(record)
        })?;
    }
    run.extend(writer.finish()?, None);
    Ok(run)
}

impl Absorbed {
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
