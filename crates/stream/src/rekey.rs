//! Lets events of rules 2 meet their retries of rules 3.
//!
//! Rules 2 store an event under the *spelling* of its typed key, and so in another slot than rules 3 do. Work that
//! reads batches of both therefore reads all slots, and gives each older event the id and the slot of its value.
//!
//! Two events of rules 2 still repeat each other only if they have one spelling, so an upgrade changes no count.
//! Among the events of one key and time they come first, so a retry changes no count either.

use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_engine::{DeltaError, FinalError, slot_of};
use cortado_json::Document;
use cortado_protocol::stream::StoredEvent;
use cortado_protocol::view::BatchSet;
use cortado_protocol::{Edge, Rules, Slot, SlotSet};

use crate::batch_set::Batch;
use crate::delta::block::Block;
use crate::delta::{Delta, encode_rekeyed};
use crate::event::{Fact, Facts, Spelling};
use crate::fold::Deltas;
use crate::plan::StreamPlan;
use crate::scan::VisitBlock;

/// What rules 3 make of an event that is stored under the spelling of its key.
#[derive(Debug)]
pub struct Rekeyed {
    /// Its id.
    pub id: String,
    /// The hash of its content.
    pub content: u64,
    /// A hash of its stored id. It orders such events of one key and time.
    pub spelling: u32,
}

/// Whether a stream has a typed key, and began before rules 3.
#[must_use]
pub fn may_have_spelled_keys(plan: &StreamPlan) -> bool {
    plan.event_id().may_be_spelled()
}

/// Rekeys an event; `None` if it is stored under the value of its key.
#[must_use]
pub fn rekeyed(plan: &StreamPlan, event: &StoredEvent) -> Option<Rekeyed> {
    let content = new_content(plan, event.content, &event.raw)?;
    let spelling = Spelling::of(&event.id, event.content).id;
    Some(Rekeyed { id: plan.event_id().by_value(&event.id), content, spelling })
}

/// The content of a line under rules 3, unless it is stored with that. Only rules 2 hash the key, so the stored hash
/// tells the rules.
fn new_content(plan: &StreamPlan, stored: u64, line: &[u8]) -> Option<u64> {
    let mut document = may_have_spelled_keys(plan).then(Document::exact)?;
    let content =
        plan.event_id().content(document.read(line).ok()?, None, Rules::V3, &mut Vec::new());
    (content != stored).then_some(content)
}

/// Finds the events whose keys belong to some slots.
#[derive(Clone, Copy)]
pub struct Rekeying<'p> {
    /// The stream's plan.
    pub plan: &'p StreamPlan,
    /// Its number of slots.
    pub slots: usize,
    /// The slots whose events are wanted.
    pub wanted: SlotSet,
}

/// An event in its new slot.
struct Moved {
    id: String,
    /// Its other facts.
    fact: Fact<'static>,
    line: Vec<u8>,
}

impl Rekeying<'_> {
    /// The deltas of the wanted slots, from stored deltas of one batch.
    ///
    /// # Errors
    /// If a delta can't be read.
    pub fn deltas(self, mut stored: Vec<(Slot, Bytes)>) -> Result<Vec<(Slot, Bytes)>, DeltaError> {
        let mut moved: BTreeMap<Slot, Vec<Moved>> = BTreeMap::new();
        // A part has its events under the values of their keys.
        if stored.iter().any(|(_, delta)| Block::is_one(delta)) {
            stored.retain(|(slot, _)| self.wanted.contains(*slot));
            return Ok(stored);
        }
        // All events of a batch have the same rules.
        let mut is_spelled = None;
        for (_, delta) in &stored {
            Delta::open(delta)?.for_each(|fact, line| {
                let content = || new_content(self.plan, fact.content, line);
                if !*is_spelled.get_or_insert_with(|| content().is_some()) {
                    return Ok(());
                }
                let id = self.plan.event_id().by_value(fact.id);
                let slot = slot_of(id.as_bytes(), self.slots);
                if self.wanted.contains(slot) {
                    let (spelling, content) =
                        (Spelling::of(fact.id, fact.content), content().unwrap_or(fact.content));
                    let fact = Fact {
                        spelling,
                        horizon_ms: fact.horizon_ms,
                        ..Fact::new("", fact.at_ms, content, fact.position)
                    };
                    moved.entry(slot).or_default().push(Moved { id, fact, line: line.to_vec() });
                }
                Ok::<_, DeltaError>(())
            })?;
            if is_spelled == Some(false) {
                stored.retain(|(slot, _)| self.wanted.contains(*slot));
                return Ok(stored);
            }
        }
        Ok(moved.into_iter().map(|(slot, events)| (slot, delta_of(events))).collect())
    }
}

fn delta_of(mut events: Vec<Moved>) -> Bytes {
    events.sort_unstable_by_key(|event| event.fact.position);
    let facts = events.iter().map(|event| Fact { id: &event.id, ..event.fact.clone() }).collect();
    encode_rekeyed(&Facts { facts, ..Facts::default() }, events.iter().map(|event| &event.line[..]))
}

/// Batches that are rekeyed as they are read.
pub struct RekeyedDeltas<'d> {
    /// The batches, with all their slots.
    pub stored: &'d dyn Deltas,
    /// Which of their events are wanted.
    pub rekeying: Rekeying<'d>,
}

impl Deltas for RekeyedDeltas<'_> {
    fn list(&self, wanted: &BatchSet) -> Result<Vec<Batch>, FinalError> {
        self.stored.list(wanted)
    }

    fn read(&self, batch: Batch) -> Result<Vec<(Slot, Bytes)>, FinalError> {
        Ok(self.rekeying.deltas(self.stored.read(batch)?)?)
    }

    fn block(&self, part: Edge, slot: Slot, visit: VisitBlock<'_>) -> Result<(), FinalError> {
        self.stored.block(part, slot, visit)
    }
}
