//! The work of a slot's owner: judges the events of some batches and parts, and writes them as blocks.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use cortado_engine::FinalError;
use cortado_engine::view::EventColumn;
use cortado_protocol::entry::PartOf;
use cortado_protocol::frame::FrameError;
use cortado_protocol::limits::ENTRY_BYTES;
use cortado_protocol::stream::{LetterFilter, Place};
use cortado_protocol::{Edge, Slot, content_hash, frame};
use serde::{Deserialize, Serialize};

use super::letters;
use crate::decoder::stored_columns;
use crate::dedup::{Dedup, Outcome, Role, Sighting};
use crate::delta::{Delta, block};
use crate::event::{Fact, Facts, Kept, Standing};
use crate::fold::{Input, Sink, Worker};
use crate::plan::{Columns, StreamPlan};
use crate::statement::TOMBSTONE;

/// How parts are written. Times are milliseconds since the Unix epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartTerms {
    /// The windows that end by this time are retired.
    pub retired_ms: i64,
    /// Earlier events are erased.
    pub erased_ms: i64,
    /// Earlier events are left out, since they decide nothing about others.
    pub kept_ms: i64,
    /// Events that retire in different steps of this length go to different parts.
    pub step_ms: Option<i64>,
    /// Most bytes of a block.
    pub block_bytes: usize,
    /// The conflicts and the retired events that are erased, like other dead letters.
    pub letters: LetterFilter,
}

/// The answer of a slot.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Packed {
    pub(super) blocks: Vec<NewBlock>,
    /// The number of events that it has read, without tombstones.
    pub(super) read: u64,
    /// Other parts with an event whose standing is outdated.
    pub(super) outdated: BTreeSet<Edge>,
    /// The conflicts that it has erased.
    pub(super) deleted: BTreeSet<Place>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct NewBlock {
    /// The step of retention that its events are in.
    pub(super) step: i64,
    pub(super) bytes: Bytes,
    pub(super) times: (i64, i64),
    pub(super) events: u64,
    pub(super) sent_bytes: u64,
    pub(super) conflicts: u64,
    /// For each publisher of its events, the numbers from the first to the last batch.
    pub(super) batches: BTreeMap<Edge, Range<u64>>,
}

/// Gives edges to the parts of one step, alike at all slots.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartNames {
    /// The generation of the parts.
    pub generation: u32,
    /// The coordinator's edge.
    pub writer: Edge,
    /// A number that this coordinator gives to no other step.
    pub step: u64,
}

impl PartNames {
    /// The edge of the n-th part of a kind, in a step of retention.
    #[must_use]
    pub fn edge(self, holds: PartOf, nth: (i64, usize)) -> Edge {
        let number = content_hash(&frame::to_postcard(&(self.step, nth)));
        Edge::part(holds, self.generation, (self.writer, number))
    }

    /// Takes the blocks out of a slot's answer, each with the edge of its part. Their descriptions stay.
    ///
    /// # Errors
    /// If the bytes are no such answer.
    pub fn take_blocks(self, answer: &mut Bytes) -> Result<Vec<(Edge, Bytes)>, FrameError> {
        let mut packed: Packed = frame::from_postcard(answer)?;
        let blocks = places(&packed.blocks).into_iter().zip(&mut packed.blocks);
        let blocks = Vec::from_iter(blocks.map(|(nth, block)| {
            (self.edge(PartOf::Events, nth), std::mem::take(&mut block.bytes))
        }));
        *answer = frame::to_postcard(&packed);
        Ok(blocks)
    }
}

/// The step of retention of each block of a slot, and its number in that step. Blocks with one place make one part.
pub(super) fn places(blocks: &[NewBlock]) -> Vec<(i64, usize)> {
    let steps = blocks.chunk_by(|a, b| a.step == b.step);
    steps.flat_map(|blocks| blocks.iter().map(|block| block.step).zip(0..)).collect()
}

/// Packs the events of a fold: for each slot its blocks, which an [`Assembly`](super::Assembly) takes.
///
/// # Errors
/// If a batch can't be read.
pub fn pack_events(
    plan: &StreamPlan,
    columns: &Columns,
    terms: &PartTerms,
    input: &Input<'_>,
    worker: Worker<'_>,
) -> Result<Vec<(Slot, Bytes)>, FinalError> {
    worker.fold(input, Packing { plan, columns, terms })
}

/// The sink of a fold that makes blocks.
struct Packing<'p> {
    plan: &'p StreamPlan,
    columns: &'p Columns,
    terms: &'p PartTerms,
}

#[derive(Default)]
struct SlotState {
    /// The deltas of the group, and the number of their events.
    group: Vec<Vec<u8>>,
    events: usize,
    rows: Vec<block::Row>,
    /// The conflicts among them that keep their values.
    conflicts: BTreeSet<Place>,
    packed: Packed,
}

impl Sink for Packing<'_> {
    type State = SlotState;
    type Answer = Bytes;

    fn add(
        &self,
        state: &mut SlotState,
        delta: &[u8],
        facts: &Facts<'_>,
    ) -> Result<usize, FinalError> {
        state.group.push(delta.to_vec());
        state.events += facts.facts.len();
        Ok(delta.len() + facts.facts.len() * size_of::<Sighting>())
    }

    fn settle(&mut self, state: &mut SlotState, dedup: &Dedup<'_>) -> Result<(), FinalError> {
        let mut judged = vec![None; std::mem::take(&mut state.events)];
        for history in dedup.histories() {
            // Only a correction changes the events before it.
            let is_corrected = history.corrections.iter().any(|seen| seen.role == Role::Folded);
            let events = history
                .events
                .iter()
                .skip_while(|seen| !is_corrected && seen.role == Role::Context);
            let all = history.corrections.iter().chain(events);
            for seen in all.filter(|seen| seen.subject().is_some() || seen.role == Role::Context) {
                let outcome = history.judge(&seen.event).0;
                let now = match outcome {
                    Outcome::Counted => Standing::Counts,
                    Outcome::Conflict if seen.event.arrival.is_some() => Standing::Contradicts,
                    Outcome::Duplicate | Outcome::Conflict => Standing::Repeats,
                    Outcome::Deleted => Standing::Erased,
                };
                match (seen.subject(), seen.event.kept) {
                    (Some(number), kept) => {
                        let standing = kept.map_or(now, |(.., before)| before.then(now));
                        judged[number] = Some((seen.event, standing, outcome == Outcome::Conflict))
                    }
                    (None, Some((part, _, before))) if before.then(now) != before => {
                        _ = state.packed.outdated.insert(part)
                    }
                    (None, _) => {}
                }
            }
        }
        let mut judged = judged.into_iter();
        for delta in std::mem::take(&mut state.group) {
            let delta = Delta::open(&delta)?;
            let facts = delta.facts()?;
            let texts = Vec::from_iter(facts.texts.iter().map(|text| Arc::<str>::from(*text)));
            let text = |at: usize| Arc::clone(&texts[facts.numbers[at] as usize]);
            delta.for_each_of(&facts, |fact, line| {
                let (event, mut standing, is_conflict) =
                    judged.next().flatten().ok_or(FinalError::Damaged)?;
                state.packed.read += u64::from(!event.is_tombstone());
                if event.at_ms >= self.terms.kept_ms {
                    if event.at_ms < self.terms.erased_ms {
                        standing = Standing::Erased;
                    } else if is_conflict && standing != Standing::Erased {
                        if letters::names(&self.terms.letters, event.place, line) {
                            standing = Standing::Erased;
                            state.packed.deleted.insert(event.place);
                        } else {
                            state.conflicts.insert(event.place);
                        }
                    } else if self.is_retired(event.at_ms)
                        && letters::names(&self.terms.letters, event.place, line)
                    {
                        // It may have come too late, and so be a dead letter.
                        standing = Standing::Erased;
                    }
                    let kept = Kept { id: event.id.into(), place: event.place, standing };
                    let fact = Fact { arrival: event.arrival, ..fact.clone() };
                    state.rows.push(block::Row::new(&fact, kept, line, text));
                }
                Ok::<_, FinalError>(())
            })?;
        }
        Ok(())
    }

    fn finish(&self, state: SlotState) -> Result<Bytes, FinalError> {
        let SlotState { mut rows, mut packed, conflicts, .. } = state;
        rows.sort_by_key(|row| (row.fact.at_ms, row.kept.place));
        let typed = stored_columns(self.plan, self.columns);
        for of_step in rows
            .chunk_by(|a, b| self.step_of(a) == self.step_of(b))
            .flat_map(|rows| rows.chunks(block::ROWS))
        {
            self.write(of_step, (&typed, &conflicts), &mut packed.blocks)?;
        }
        Ok(frame::to_postcard(&packed))
    }
}

impl Packing<'_> {
    /// Whether all windows with this time are retired.
    fn is_retired(&self, at_ms: i64) -> bool {
        at_ms < self.plan.first_kept_after(self.terms.retired_ms)
    }

    fn step_of(&self, row: &block::Row) -> i64 {
        self.terms.step_ms.map_or(0, |step| row.fact.at_ms.div_euclid(step.max(1)))
    }

    /// Writes some rows as one block, or as several if that would be too large.
    fn write(
        &self,
        rows: &[block::Row],
        (typed, conflicts): (&[EventColumn], &BTreeSet<Place>),
        blocks: &mut Vec<NewBlock>,
    ) -> Result<(), FinalError> {
        let (Some(first), Some(last)) = (rows.first(), rows.last()) else { return Ok(()) };
        let sent_bytes = rows.iter().map(|row| row.line.len() + 1).sum::<usize>();
        // A reader takes no section that is larger than an entry before compression.
        let encode = |typed| block::encode(rows, self.plan, self.columns, typed);
        let bytes = (sent_bytes <= ENTRY_BYTES / 2).then(|| encode(typed)).transpose()?;
        let bytes = match bytes.filter(|bytes| bytes.len() <= self.terms.block_bytes) {
            Some(bytes) => bytes,
            None if rows.len() == 1 => encode(&[])?,
            None => {
                return rows
                    .chunks(rows.len().div_ceil(2))
                    .try_for_each(|half| self.write(half, (typed, conflicts), blocks));
            }
        };
        let mut batches = BTreeMap::new();
        for Place { edge, batch, .. } in rows.iter().map(|row| row.kept.place) {
            let known = batches.entry(edge).or_insert(batch..batch);
            *known = known.start.min(batch)..known.end.max(batch + 1);
        }
        let is_event =
            |row: &&block::Row| !row.kept.place.is_correction() || row.fact.content != TOMBSTONE;
        let (times, events) =
            ((first.fact.at_ms, last.fact.at_ms), rows.iter().filter(is_event).count() as u64);
        blocks.push(NewBlock {
            step: self.step_of(first),
            bytes,
            times,
            events,
            sent_bytes: sent_bytes as u64,
            conflicts: rows.iter().filter(|row| conflicts.contains(&row.kept.place)).count() as u64,
            batches,
        });
        Ok(())
    }
}
