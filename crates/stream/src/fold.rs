//! Drives a fold: reads batches, deduplicates their events, and hands them to views or windows.
//!
//! One record has the deltas of many slots, so all slots are folded side by side. Batches that do not fit the memory
//! together are folded in groups. Each event is judged against the whole cut, so the groups change no outcome.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use cortado_engine::blocks::in_memory;
use cortado_engine::{FinalError, Scratch};
use cortado_protocol::epochs::Epochs;
use cortado_protocol::view::BatchSet;
use cortado_protocol::{Edge, Slot, SlotSet};

use crate::batch_set::{Batch, contains, extend, insert, minus};
use crate::dedup::{Dedup, Near, Role, Sighting, SlotIds};
use crate::delta::Delta;
use crate::delta::block::Block;
use crate::event::Facts;
use crate::scan::VisitBlock;

/// The stored batches of a stream.
pub trait Deltas {
    /// Those of the wanted batches that are neither retired nor vacant in all of the worker's slots, in order.
    ///
    /// # Errors
    /// If one of them can't be read.
    fn list(&self, wanted: &BatchSet) -> Result<Vec<Batch>, FinalError>;

    /// The deltas of a listed batch. Empty ones may be missing.
    ///
    /// # Errors
    /// If the batch can't be read.
    fn read(&self, batch: Batch) -> Result<Vec<(Slot, Bytes)>, FinalError>;

    /// Visits the block that a part has in a slot, unless there is none or it is retired. A visit that fails as damaged
    /// has had no effect, and may be repeated.
    ///
    /// # Errors
    /// If the block can't be read.
    fn block(&self, part: Edge, slot: Slot, visit: VisitBlock<'_>) -> Result<(), FinalError>;
}

/// Batches in memory.
impl Deltas for BTreeMap<Batch, Vec<(Slot, Bytes)>> {
    fn list(&self, wanted: &BatchSet) -> Result<Vec<Batch>, FinalError> {
        Ok(self.keys().copied().filter(|batch| contains(wanted, *batch)).collect())
    }

    fn read(&self, batch: Batch) -> Result<Vec<(Slot, Bytes)>, FinalError> {
        self.get(&batch).cloned().ok_or(FinalError::Damaged)
    }

    fn block(&self, part: Edge, slot: Slot, visit: VisitBlock<'_>) -> Result<(), FinalError> {
        let mut blocks = self.get(&(part, 0)).into_iter().flatten();
        let block = blocks.find(|(own, block)| *own == slot && !block.is_empty());
        block.map_or(Ok(()), |(_, block)| visit((part, 0), &in_memory(block)))
    }
}

/// What an owner of some slots folds with.
pub struct Worker<'w> {
    /// The slots.
    pub slots: SlotSet,
    /// Their batches.
    pub deltas: &'w dyn Deltas,
    /// What earlier folds have learned.
    pub ids: &'w mut SlotIds,
    /// Where ids go that do not stay in memory. A fold gives the same answer if that fails.
    pub scratch: &'w dyn Scratch,
    /// Bytes of memory for the fold, without its answers.
    pub memory: usize,
    /// Bytes of memory for the ids.
    pub ids_memory: usize,
    /// The time by a clock that never goes back.
    pub now: Duration,
}

/// Which events a fold is about.
pub struct Input<'i> {
    /// The batches with the folded events.
    pub batches: &'i BatchSet,
    /// These, and the batches with their context.
    pub near: &'i BatchSet,
    /// What an event is to the fold.
    pub role: &'i dyn Fn(&Sighting) -> Role,
    /// The horizon with which the stream began, in milliseconds.
    pub horizon_ms: i64,
    /// Whether all events have that one.
    pub has_one_horizon: bool,
    /// The epochs of the batches.
    pub epochs: &'i Epochs,
}

/// What takes the deduplicated events.
pub trait Sink {
    /// What it keeps of one slot.
    type State: Default;
    /// What it makes of one slot.
    type Answer;

    /// Names the ids of a slot whose histories it wants, beside those of the folded events.
    fn seek(&self, _: Slot, _: &mut Self::State, _: &mut Dedup<'_>) {}

    /// Adds a delta to the group; returns the bytes of memory that this takes.
    fn add(
        &self,
        state: &mut Self::State,
        delta: &[u8],
        facts: &Facts<'_>,
    ) -> Result<usize, FinalError>;

    /// Ends the group. Its events are numbered in the order in which they were added.
    fn settle(&mut self, state: &mut Self::State, dedup: &Dedup<'_>) -> Result<(), FinalError>;

    /// The slot's answer, after at least one group.
    fn finish(&self, state: Self::State) -> Result<Self::Answer, FinalError>;
}

impl<'w> Worker<'w> {
    /// A worker without limits of memory.
    pub fn new(
        slots: SlotSet,
        deltas: &'w dyn Deltas,
        ids: &'w mut SlotIds,
        scratch: &'w dyn Scratch,
    ) -> Self {
        let (memory, ids_memory) = (usize::MAX, usize::MAX);
        Self { slots, deltas, ids, scratch, memory, ids_memory, now: Duration::ZERO }
    }

    /// The answer of each slot.
    pub fn fold<S: Sink>(
        mut self,
        input: &Input<'_>,
        mut sink: S,
    ) -> Result<Vec<(Slot, S::Answer)>, FinalError> {
        let Input { horizon_ms, epochs, has_one_horizon, role, .. } = *input;
        let near = Near::of(input.near);
        self.ids.begin(self.slots, (&near, horizon_ms), self.now, self.ids_memory);
        let mut states: Vec<_> = self.slots.iter().map(|_| S::State::default()).collect();
        let mut batches = self.deltas.list(input.batches)?.into_iter();
        loop {
            let new = |_| Dedup::new((horizon_ms, epochs), has_one_horizon, role);
            let mut dedups = Vec::from_iter(states.iter().map(new));
            let mut bytes = 0;
            // The other half is for the spare room of lists, and for sorting.
            while bytes <= self.memory / 2
                && let Some(batch) = batches.next()
            {
                for ((stored, dedup), state) in
                    self.read(batch)?.iter().zip(&mut dedups).zip(&mut states)
                {
                    let delta = Delta::open(stored)?;
                    let facts = delta.facts()?;
                    bytes += dedup.add(batch, &facts.facts) + sink.add(state, stored, &facts)?;
                }
            }
            for ((slot, dedup), state) in self.slots.iter().zip(&mut dedups).zip(&mut states) {
                sink.seek(slot, state, dedup);
            }
            self.search_batches(&mut dedups, &near.batches)?;
            for ((slot, mut dedup), state) in self.slots.iter().zip(dedups).zip(&mut states) {
                self.search_parts(slot, &mut dedup, &near.parts)?;
                dedup.sort();
                sink.settle(state, &dedup)?;
                self.scratch.between()?;
            }
            if batches.as_slice().is_empty() {
                let answers = self.slots.iter().zip(states);
                return answers.map(|(slot, state)| Ok((slot, sink.finish(state)?))).collect();
            }
        }
    }

    /// Finds the events of parts with the ids of a group.
    fn search_parts(
        &mut self,
        slot: Slot,
        dedup: &mut Dedup<'_>,
        near: &BTreeSet<Edge>,
    ) -> Result<(), FinalError> {
        let Self { deltas, scratch, memory, .. } = *self;
        let read_keys = |part| {
            let mut keys = Vec::new();
            scratch.between()?;
            deltas.block(part, slot, &mut |_, read| {
                Block::open(read)?.keys().map(|all| keys = all)
            })?;
            Ok(keys)
        };
        let index = &mut self.ids.of(slot).parts;
        for part in index.find(&dedup.wanted, (near, &read_keys), (scratch, memory / 2))? {
            if !dedup.knows((part, 0)) {
                scratch.between()?;
                deltas.block(part, slot, &mut |part, read| {
                    dedup.look_in(part, &Block::open(read)?.events()?.facts()?.facts);
                    Ok(())
                })?;
            }
        }
        Ok(())
    }

    /// Finds the events of other batches with these ids.
    fn search_batches(
        &mut self,
        dedups: &mut [Dedup<'_>],
        near: &BatchSet,
    ) -> Result<(), FinalError> {
        let mut lacking = BatchSet::new();
        for (slot, dedup) in self.slots.iter().zip(&mut *dedups) {
            extend(&mut lacking, &dedup.search(near, &mut self.ids.of(slot).batches, self.scratch));
            self.scratch.between()?;
        }
        let (listed, mut stored) = (self.deltas.list(&lacking)?, BatchSet::new());
        listed.iter().for_each(|batch| insert(&mut stored, *batch));
        let empty = minus(&lacking, &stored);
        for slot in self.slots.iter().filter(|_| !empty.is_empty()) {
            let index = &mut self.ids.of(slot).batches;
            index.insert(&minus(&empty, &index.batches), std::iter::empty(), self.scratch);
        }
        for batch in listed {
            for ((slot, stored), dedup) in
                self.slots.iter().zip(self.read(batch)?).zip(&mut *dedups)
            {
                if !dedup.knows(batch) {
                    let (delta, index) = (Delta::open(&stored)?, &mut self.ids.of(slot).batches);
                    dedup.learn(batch, &delta.facts()?.facts, index, self.scratch);
                }
            }
        }
        Ok(())
    }

    /// A batch's delta for each of the slots.
    fn read(&self, batch: Batch) -> Result<Vec<Bytes>, FinalError> {
        self.scratch.between()?;
        let mut all: BTreeMap<_, _> = self.deltas.read(batch)?.into_iter().collect();
        Ok(self.slots.iter().map(|slot| all.remove(&slot).unwrap_or_default()).collect())
    }
}
