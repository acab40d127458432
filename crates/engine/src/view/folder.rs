//! Turns events into the partial states of a view's rows.

use std::collections::BTreeMap;
use std::rc::Rc;

use cortado_exec::chunk::{Builder, CHUNK_ROWS, COPY_BYTES, Chunk, EventChunk, Vector};
use cortado_exec::dataflow::{Does, Operator, Sends};
use cortado_exec::error::FinalError;
use cortado_exec::group::group_rows;
use cortado_exec::operators::expressions::Evaluated;
use cortado_exec::partial::Grouped;
use cortado_expr::NodeId;
use cortado_types::batch::VALUE;
use cortado_types::rows_where;
use cortado_types::wire::{Cell, put_nullable};

use super::attempt::{Attempt, halves, numbers, too_long, too_many_rows};
use super::definition::{BODY_BYTES, Definition};
use super::histogram::Histogram;
use super::key;
use super::planner::ViewPlan;
use super::rules::TEXT_BYTES;

/// Events that go through joins together. Each may become many rows.
const JOINED_EVENTS: usize = 512;
/// Groups whose states are encoded together.
const RUN: usize = 64;

/// Takes the key of a row, a pane, and the state of some events of both.
pub type EmitState<'e> = &'e mut dyn FnMut(&[u8], i64, &[u8]);

type VisitRows<'r, 'v> = &'r mut dyn FnMut(&mut Folder<'v>, Chunk) -> Result<(), FinalError>;

/// Runs a view's query up to its partial aggregates.
pub struct Folder<'v> {
    plan: &'v ViewPlan,
    attempt: Attempt<'v>,
    /// The number of events that were left out, by pane.
    failed: BTreeMap<i64, u64>,
    states: Vec<Vec<u8>>,
}

impl<'v> Folder<'v> {
    pub(super) fn new(plan: &'v ViewPlan, definition: &'v Definition) -> Result<Self, FinalError> {
        let attempt = Attempt::new(&plan.dataflow, definition);
        let mut folder =
            Self { plan, attempt, failed: BTreeMap::new(), states: vec![Vec::new(); RUN] };
        folder.build(&plan.rows, &mut (2 * BODY_BYTES))?;
        Ok(folder)
    }

    /// Builds the tables of all joins in a tree, within so many bytes.
    fn build(&mut self, operator: &'v Operator, room: &mut usize) -> Result<(), FinalError> {
        if let Does::BroadcastJoin { join, built: (side, exchange), .. } = &operator.does
            && let Sends::Broadcast(table) = &self.plan.dataflow.fragments[*exchange].sends
        {
            self.build(table, room)?;
            let mut rows = Builder::new(&table.fields);
            for chunk in self.attempt.run(table, &Chunk::default())?.ok_or_else(too_long)? {
                let at_once = chunk.rows_within(COPY_BYTES);
                chunk.emit_by(at_once, &mut |chunk| {
                    rows.append(&chunk);
                    if rows.bytes() > *room { Err(too_many_rows()) } else { Ok(()) }
                })?;
            }
            *room -= rows.bytes();
            self.attempt.probers.insert(*exchange, join.prober(*side, rows.take()));
        }
        operator.inputs().iter().try_for_each(|input| self.build(input, room))
    }

    /// Emits the states of some events, in no order; a key and a pane may come several times. An event for which an
    /// expression fails is left out, and counted.
    ///
    /// # Errors
    /// If the events lack one of the view's inputs.
    pub fn add(&mut self, events: &EventChunk, emit: EmitState<'_>) -> Result<(), FinalError> {
        let (plan, panes) = (self.plan, events.panes());
        self.for_rows(events, &mut |folder, rows| {
            plan.arguments.evaluate(&rows, &mut |evaluated| {
                folder.group(&evaluated, &panes, emit);
                Ok(true)
            })
        })?;
        for (pane, _) in panes.iter().zip(&self.attempt.failed).filter(|(_, failed)| **failed) {
            *self.failed.entry(*pane).or_default() += 1;
        }
        Ok(())
    }

    /// Whether the last [`Folder::add`] has left out the event with this number.
    #[must_use]
    pub fn has_left_out(&self, event: usize) -> bool {
        self.attempt.failed.get(event) == Some(&true)
    }

    /// The other events of the last [`Folder::add`] for which a joined table has no partner.
    pub fn unmatched(&self) -> impl Iterator<Item = usize> {
        let all = self.attempt.unmatched.iter().enumerate();
        all.filter(|(event, lacks)| **lacks && !self.has_left_out(*event)).map(|(event, _)| event)
    }

    /// The encoded first key of the rows of an event, if that is known without computing anything.
    #[must_use]
    pub fn first_key_of(&self, events: &EventChunk, event: usize) -> Option<Vec<u8>> {
        let (input, mut key) = (self.plan.key_input.as_slice(), Vec::new());
        // A null may be a value that does not fit its column.
        put_nullable(&mut key, Some(events.pick(input).ok()?.vectors.first()?.cell(event)?));
        Some(key)
    }

    /// By pane, how many events were left out since the last call, and why one of them was.
    pub fn take_failed(&mut self) -> (BTreeMap<i64, u64>, Option<String>) {
        (std::mem::take(&mut self.failed), self.attempt.error.take())
    }

    /// The view's inputs of the events that do not fail.
    pub(super) fn without_failing(
        &mut self,
        events: &EventChunk,
    ) -> Result<EventChunk, FinalError> {
        self.for_rows(events, &mut |_, _| Ok(()))?;
        let rows = rows_where(self.attempt.failed.iter().map(|failed| !failed));
        Ok(EventChunk::of(&self.plan.inputs, events.pick(&self.plan.inputs)?.select(&rows)))
    }

    /// Visits the keys and arguments of the events that do not fail.
    fn for_rows(
        &mut self,
        events: &EventChunk,
        visit: VisitRows<'_, 'v>,
    ) -> Result<(), FinalError> {
        let mut numbered = events.pick(&self.plan.inputs)?;
        numbered.vectors.push(Rc::new(Vector::numbers((0..numbered.rows as i64).collect())));
        self.attempt.failed = vec![false; numbered.rows];
        if !self.attempt.probers.is_empty() {
            self.attempt.unmatched = vec![false; numbered.rows];
        }
        let at_once = if self.attempt.probers.is_empty() { CHUNK_ROWS } else { JOINED_EVENTS };
        numbered.emit_by(at_once, &mut |events| self.run(&events, visit))
    }

    fn run(&mut self, events: &Chunk, visit: VisitRows<'_, 'v>) -> Result<(), FinalError> {
        let Some(chunks) = self.attempt.run(&self.plan.rows, events)? else {
            if events.rows > 1 {
                return halves(events).iter().try_for_each(|half| self.run(half, visit));
            }
            numbers(events, self.plan.inputs.len())
                .for_each(|event| self.attempt.fail(event, || too_long().to_string()));
            return Ok(());
        };
        let event = self.plan.arguments.roots.len();
        chunks.iter().for_each(|chunk| self.check_texts(chunk, event));
        chunks.into_iter().try_for_each(|chunk| {
            let chunk = self.attempt.survivors(chunk, event);
            visit(self, chunk)
        })
    }

    fn check_texts(&mut self, chunk: &Chunk, event: usize) {
        if chunk.rows_within(TEXT_BYTES) > 1 {
            return;
        }
        for (row, event) in numbers(chunk, event).enumerate() {
            let len = |vector: &Rc<Vector>| {
                if let Some(Cell::Text(text)) = vector.cell(row) { text.len() } else { 0 }
            };
            if chunk.vectors.iter().map(len).sum::<usize>() > TEXT_BYTES {
                self.attempt.fail(event, || format!("an event's keys and arguments have more than {TEXT_BYTES} bytes; shorten them with left(x, n)"));
            }
        }
    }

    fn group(&mut self, evaluated: &Evaluated<'_>, panes: &[i64], emit: EmitState<'_>) {
        let ViewPlan { arguments, grouping, .. } = self.plan;
        let panes: Vec<_> =
            numbers(evaluated.chunk, arguments.roots.len()).map(|event| panes[event]).collect();
        let by_pane = Vector::numbers(panes.clone()).column;
        let keys = arguments.roots[..grouping.keys.len()]
            .iter()
            .map(|node| evaluated.evaluation.column(*node));
        let (keys, rows): (Vec<_>, Vec<_>) =
            (keys.chain([&by_pane]).collect(), (0..evaluated.chunk.rows as u32).collect());
        let groups = group_rows(&rows, &keys, evaluated.evaluation.texts());
        let grouped = Grouped::new(&rows, &groups.of_row, groups.first_row.len());
        let partials = grouped.aggregates(self.plan.plain_aggregates(), evaluated.evaluation);
        let count =
            |&(node, _)| histograms(evaluated, node, &groups.of_row, groups.first_row.len());
        let histograms: Vec<_> = self.plan.histograms.iter().map(count).collect();
        let (plain, window) =
            evaluated.chunk.vectors[..grouping.keys.len()].split_at(self.plan.plain_keys());
        let mut key = Vec::new();
        for (run, rows) in groups.first_row.chunks(RUN).enumerate() {
            let states = &mut self.states[..rows.len()];
            partials.iter().for_each(|partial| grouped.encode(partial, run * RUN, states));
            for by_group in &histograms {
                by_group[run * RUN..]
                    .iter()
                    .zip(&mut *states)
                    .for_each(|(histogram, state)| histogram.encode(state));
            }
            for (state, row) in states.iter_mut().zip(rows.iter().map(|row| *row as usize)) {
                plain.iter().for_each(|vector| put_nullable(&mut key, vector.cell(row)));
                key::put_window(&mut key, window.first().and_then(|vector| vector.cell(row)));
                emit(&key, panes[row], state);
                key.clear();
                state.clear();
            }
        }
    }
}

/// The histogram of an argument in each of so many groups.
fn histograms(
    evaluated: &Evaluated<'_>,
    node: NodeId,
    of_row: &[u32],
    groups: usize,
) -> Vec<Histogram> {
    let (column, mut all) = (evaluated.evaluation.column(node), vec![Histogram::default(); groups]);
    for (row, group) in of_row.iter().enumerate().filter(|(row, _)| column.state(*row) == VALUE) {
        all[*group as usize].add(column.cell(row, evaluated.evaluation.texts()), 1);
    }
    all
}
