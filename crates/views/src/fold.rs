//! Answers a [`FoldRequest`]: runs the query of each view over a slot's events that count, up to its partial states.

mod changes;
mod partials;

use std::ops::Range;

use bytes::Bytes;
use cortado_engine::view::{Folder, View};
use cortado_engine::{CompileError, FinalError, Scratch};
use cortado_protocol::{Slot, frame};
use cortado_stream::batch_set::contains;
use cortado_stream::compaction::pack_events;
use cortado_stream::{
    Columns, Decoder, Dedup, Delta, Facts, Input, Misfit, Role, Sighting, Sink, StreamPlan, Worker,
    find_ids,
};

use crate::error::TreeError;
use crate::folded::Partial;
use crate::shard::{KeySet, KeysByView};
use crate::{FoldRequest, Folded, FoldedView, Scope};
use changes::{Changes, Effect, Terms};
use partials::Partials;

/// Folds batches for views: the [`Folded`] of each slot (postcard). `views` are those of the request, and `columns`
/// those of its schema set.
///
/// # Errors
/// If a batch can't be read.
pub fn fold_views(
    plan: &StreamPlan,
    columns: &Columns,
    views: &[&View],
    request: &FoldRequest,
    worker: Worker<'_>,
) -> Result<Vec<(Slot, Bytes)>, FinalError> {
    match &request.scope {
        Scope::Compact(terms) => with_input(plan, columns, request, |input| {
            pack_events(plan, columns, terms, input, worker)
        }),
        Scope::Find(wanted) => {
            with_input(plan, columns, request, |input| find_ids(columns, wanted, input, worker))
        }
        Scope::New { .. } | Scope::Panes(_) | Scope::Keys(..) => {
            let all = fold_slots(plan, columns, views, request, worker)?.into_iter();
            Ok(all.map(|(slot, folded)| (slot, folded.encode())).collect())
        }
        Scope::Displaced(_) => {
            let all = fold_slots(plan, columns, views, request, worker)?.into_iter();
            let keys = all.map(|(slot, folded)| {
                Ok((slot, frame::to_postcard(&keys_of(&folded, views, request)?)))
            });
            keys.collect::<Result<_, TreeError>>().map_err(|_| FinalError::Damaged)
        }
    }
}

/// The keys of the partial states of an answer, for the views in which no event has failed or lacks a partner.
fn keys_of(
    folded: &Folded,
    views: &[&View],
    request: &FoldRequest,
) -> Result<KeysByView, TreeError> {
    let mut all = KeysByView::new();
    for ((id, view), of_view) in request.views.iter().zip(views).zip(&folded.views) {
        if !of_view.failed.is_empty() || !of_view.unmatched.is_empty() {
            continue;
        }
        let keys = all.entry(*id).or_default();
        Partial::for_each(&of_view.partials, |partial, _| {
            keys.insert(view.first_key().hash_of(partial.key).ok_or(TreeError::Malformed)?);
            Ok(())
        })?;
    }
    Ok(all)
}

/// Tells some work which events a request is about.
fn with_input<T>(
    plan: &StreamPlan,
    columns: &Columns,
    request: &FoldRequest,
    work: impl FnOnce(&Input<'_>) -> T,
) -> T {
    let (FoldRequest { batches, scope, epochs, .. }, near) = (request, &request.near_batches());
    let role = |event: &Sighting| {
        let is_in_scope = match scope {
            Scope::New { .. } | Scope::Compact(_) | Scope::Find(..) => true,
            Scope::Panes(panes) | Scope::Keys(panes, _) => {
                panes.contains(&plan.window_start(event.at_ms))
            }
            Scope::Displaced(places) => places.contains(&event.place),
        };
        match event.batch() {
            batch if is_in_scope && contains(batches, batch) => Role::Folded,
            batch if contains(near, batch) => Role::Context,
            _ => Role::Ignored,
        }
    };
    let has_one_horizon = columns.horizon_ms(i64::MAX).is_none();
    let horizon_ms = plan.horizon_ms();
    work(&Input { batches, near, role: &role, horizon_ms, has_one_horizon, epochs })
}

/// Like [`fold_views`] for a scope with partial states, before the answers are encoded.
///
/// # Errors
/// If a batch can't be read.
pub fn fold_slots(
    plan: &StreamPlan,
    columns: &Columns,
    views: &[&View],
    request: &FoldRequest,
    worker: Worker<'_>,
) -> Result<Vec<(Slot, Folded)>, FinalError> {
    let scope = &request.scope;
    let keys_of = |view| if let Scope::Keys(_, keys) = scope { keys.get(view) } else { None };
    let keys = request.views.iter().map(keys_of).collect();
    let mut read = Vec::new();
    for input in views.iter().flat_map(|view| view.inputs()) {
        if columns.can_read(input) && !read.contains(input) {
            read.push(input.clone());
        }
    }
    let decoder = Decoder::new(columns, &read)?;
    let folders = views.iter().map(|view| folder_of(view, columns)).collect();
    let mut read = read.iter().filter_map(|input| columns.get(&input.name));
    let reads_spelling = read.any(|column| column.spells_key(plan));
    let (contents, scratch) = (Vec::new(), worker.scratch);
    with_input(plan, columns, request, |input| {
        let terms = Terms { plan, scope, reads_spelling, has_one_horizon: input.has_one_horizon };
        worker.fold(input, Views { terms, views, keys, folders, decoder, contents, scratch })
    })
}

/// Why a view can't be computed at all. It then fails for each event, and so does not stop the others.
#[derive(Debug, thiserror::Error)]
enum Unfoldable {
    /// The stream lacks a column that it reads.
    #[error(transparent)]
    Input(#[from] CompileError),
    #[error(transparent)]
    Query(#[from] FinalError),
}

fn folder_of<'v>(view: &'v View, columns: &Columns) -> Result<Folder<'v>, Unfoldable> {
    view.inputs().iter().try_for_each(|input| columns.input(input).map(drop))?;
    Ok(view.folder()?)
}

struct Views<'v> {
    terms: Terms<'v>,
    views: &'v [&'v View],
    /// The wanted keys of each view, unless all are.
    keys: Vec<Option<&'v KeySet>>,
    folders: Vec<Result<Folder<'v>, Unfoldable>>,
    /// Of the columns that any view reads.
    decoder: Decoder<'v>,
    /// The hashes of the events that it has.
    contents: Vec<u64>,
    scratch: &'v dyn Scratch,
}

#[derive(Default)]
struct SlotState {
    /// The deltas of the group, and the numbers of their events.
    group: Vec<(Vec<u8>, Range<usize>)>,
    /// The answer, without its partial states.
    folded: Folded,
    partials: Vec<Partials>,
}

impl SlotState {
    fn events(&self) -> usize {
        self.group.last().map_or(0, |(_, numbers)| numbers.end)
    }
}

impl Sink for Views<'_> {
    type State = SlotState;
    type Answer = Folded;

    fn add(
        &self,
        state: &mut SlotState,
        delta: &[u8],
        facts: &Facts<'_>,
    ) -> Result<usize, FinalError> {
        let first = state.events();
        state.group.push((delta.to_vec(), first..first + facts.facts.len()));
        Ok(delta.len() + size_of_val(&state.group[0]))
    }

    fn settle(&mut self, state: &mut SlotState, dedup: &Dedup<'_>) -> Result<(), FinalError> {
        let mut effects = vec![Effect::Nothing; state.events()];
        let mut changes = Changes { terms: self.terms, folded: &mut state.folded };
        for history in dedup.histories() {
            for (at, seen) in history.corrections.iter().enumerate() {
                if let Some(number) = seen.subject() {
                    effects[number] = changes.correct(history, at, dedup.id(number));
                }
            }
            for (at, seen) in history.events.iter().enumerate() {
                if let Some(number) = seen.subject() {
                    effects[number] = changes.add(history, at, dedup.id(number));
                }
            }
        }
        let group = std::mem::take(&mut state.group);
        if self.views.is_empty() {
            return Ok(());
        }
        state.folded.views.resize_with(self.views.len(), FoldedView::default);
        state.partials.resize_with(self.views.len(), Partials::default);
        for effect in [Effect::Adds, Effect::Marks] {
            for (delta, numbers) in &group {
                self.decode(state, delta, &effects[numbers.clone()], effect)?;
            }
            self.flush(state, effect)?;
        }
        Ok(())
    }

    fn finish(&self, state: SlotState) -> Result<Folded, FinalError> {
        let SlotState { mut folded, partials, .. } = state;
        for ((of_view, partials), view) in folded.views.iter_mut().zip(partials).zip(self.views) {
            of_view.partials = partials.finish(view)?;
        }
        folded.conflicts.sort_unstable();
        Ok(folded)
    }
}

impl Views<'_> {
    /// Whether the answer for a view counts the failures of the events with an effect.
    fn counts_failures(&self, view: usize, effect: Effect) -> bool {
        matches!(self.terms.scope, Scope::Displaced(_))
            || effect == Effect::Adds && self.keys.get(view).is_none_or(Option::is_none)
    }

    /// Decodes those events of a delta that have one effect.
    fn decode(
        &mut self,
        state: &mut SlotState,
        delta: &[u8],
        effects: &[Effect],
        effect: Effect,
    ) -> Result<(), FinalError> {
        if !effects.contains(&effect) {
            return Ok(());
        }
        let mut effects = effects.iter();
        Delta::open(delta)?.for_each(|fact, line| {
            // An erased event has no line, and no row.
            if effects.next() != Some(&effect) || line.is_empty() {
                return Ok(());
            }
            let pane = self.terms.plan.window_start(fact.at_ms);
            for (at, of_view) in state.folded.views.iter_mut().enumerate() {
                if let Err(error) = &self.folders[at]
                    && self.counts_failures(at, effect)
                {
                    *of_view.failed.entry(pane).or_default() += 1;
                    of_view.lacking.entry(pane).or_default().add(None, fact.content);
                    of_view.error.get_or_insert_with(|| error.to_string());
                }
            }
            self.decoder.push_fact(pane, fact, line)?;
            self.contents.push(fact.content);
            if self.decoder.is_full() { self.flush(state, effect) } else { Ok(()) }
        })
    }

    /// Hands the decoded events to each view.
    fn flush(&mut self, state: &mut SlotState, effect: Effect) -> Result<(), FinalError> {
        if self.decoder.is_empty() {
            return Ok(());
        }
        let is_new = matches!(self.terms.scope, Scope::New { .. });
        let ((chunk, misfits), adds) = (self.decoder.take_with_misfits(), effect == Effect::Adds);
        for at in 0..self.folders.len() {
            let counts_failures = self.counts_failures(at, effect);
            let Ok(folder) = &mut self.folders[at] else { continue };
            let (partials, of_view) = (&mut state.partials[at], &mut state.folded.views[at]);
            let (keys, first_key) =
                (self.keys.get(at).copied().flatten(), self.views[at].first_key());
            folder.add(&chunk, &mut |key, pane, state| {
                if keys.is_none_or(|keys| {
                    first_key.hash_of(key).is_some_and(|hash| keys.contains(&hash))
                }) {
                    partials.push(key, pane, if adds { state } else { &[] });
                }
            })?;
            partials.merge_if_grown(self.views[at])?;
            let (failed, error) = folder.take_failed();
            let lost = lost_values(self.views[at], folder, &misfits);
            let unmatched = Vec::from_iter(folder.unmatched().filter(|_| counts_failures));
            if failed.is_empty() && lost.is_empty() && unmatched.is_empty() {
                continue;
            }
            let panes = chunk.panes();
            let key_of = |event| first_key.hash_of(&folder.first_key_of(&chunk, event)?);
            let left_out = (0..chunk.len()).filter(|event| folder.has_left_out(*event));
            for event in left_out.chain(lost.iter().map(|misfit| misfit.event)) {
                let key = key_of(event);
                of_view.failing_keys.extend(is_new.then_some(key));
                if counts_failures {
                    *of_view.failed.entry(panes[event]).or_default() += 1;
                    of_view.lacking.entry(panes[event]).or_default().add(key, self.contents[event]);
                }
            }
            for event in unmatched {
                let (events, lack) = of_view.unmatched.entry(panes[event]).or_default();
                *events += 1;
                // Another digest than as a failed event, so that an acknowledgement holds for only one of the two.
                lack.add(key_of(event), !self.contents[event]);
            }
            if counts_failures {
                of_view.error =
                    of_view.error.take().or(error).or_else(|| lost.first().copied().map(why_lost));
            }
        }
        self.contents.clear();
        Ok(self.scratch.between()?)
    }
}

/// One misfit for each event of the last chunk that a view has folded without one of its values. These events fail, too.
fn lost_values<'m, 'c>(
    view: &View,
    folder: &Folder<'_>,
    misfits: &'m [Misfit<'c>],
) -> Vec<&'m Misfit<'c>> {
    let is_lost = |misfit: &&Misfit<'_>| {
        !folder.has_left_out(misfit.event)
            && view.inputs().iter().any(|input| input.name == misfit.column.name())
    };
    let by_event = misfits.chunk_by(|a, b| a.event == b.event);
    by_event.filter_map(|of_event| of_event.iter().find(is_lost)).collect()
}

fn why_lost(Misfit { column, .. }: &Misfit<'_>) -> String {
    let (name, ty) = (column.name(), column.spelling());
    format!("a stored value of the added column '{name}' is no {ty}, and counts as null")
}
