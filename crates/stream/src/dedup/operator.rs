//! Collects the histories of the ids in some batches of a slot.
//!
//! The steps: [`Dedup::add`] for each of these batches, [`Dedup::search`], [`Dedup::learn`] for each batch that is
//! lacking then, [`Dedup::look_in`] for each part that may have a wanted id, and [`Dedup::sort`].

use cortado_engine::Scratch;
use cortado_protocol::epochs::Epochs;
use cortado_protocol::view::BatchSet;

use super::batch_index::BatchIndex;
use super::history::{History, Role, Seen};
use super::id_hash::IdHash;
use super::sighting::Sighting;
use crate::batch_set::{Batch, contains, extend, insert, minus, without_parts};
use crate::event::Fact;

/// Collects the history of each id in a group of batches of one slot.
pub struct Dedup<'d> {
    horizon_ms: i64,
    epochs: &'d Epochs,
    role: &'d dyn Fn(&Sighting) -> Role,
    events: Vec<Seen>,
    /// The batches whose events it has: first those that were added, then also those of the index.
    known: BatchSet,
    /// The ids of the events that were added, one behind the other, and the end of each.
    ids: String,
    id_ends: Vec<usize>,
    /// The ids that are looked for, in order.
    pub(crate) wanted: Vec<IdHash>,
    /// The number of events at which irrelevant ones are dropped.
    thin_at: usize,
    /// Whether they are. That needs one horizon for all events.
    thins: bool,
}

impl<'d> Dedup<'d> {
    pub(crate) fn new(
        (horizon_ms, epochs): (i64, &'d Epochs),
        thins: bool,
        role: &'d dyn Fn(&Sighting) -> Role,
    ) -> Self {
        let (events, known, ids, id_ends, wanted) = Default::default();
        Self { horizon_ms, epochs, role, events, known, ids, id_ends, wanted, thin_at: 0, thins }
    }

    /// Adds the events of a batch, which get the next numbers. Returns the bytes of memory that they may take.
    pub(crate) fn add(&mut self, batch: Batch, facts: &[Fact<'_>]) -> usize {
        let (before, horizon_ms) = (self.ids.len(), self.horizon_ms);
        insert(&mut self.known, batch);
        for fact in facts {
            let event = Sighting::new(batch, fact, horizon_ms).in_epoch(self.epochs);
            let number = self.events.len() as u32;
            self.events.push(Seen { event, role: (self.role)(&event), number });
            self.ids.push_str(fact.id);
            self.id_ends.push(self.ids.len());
        }
        self.ids.len() - before + 2 * facts.len() * size_of::<Seen>()
    }

    /// Also looks for some ids that no added event has.
    pub(crate) fn seek<'i>(&mut self, ids: impl Iterator<Item = &'i str>) {
        self.wanted = ids.map(IdHash::of).collect();
    }

    /// The sorted events and corrections with an id.
    pub(crate) fn sightings(&self, id: &str) -> impl Iterator<Item = &Sighting> + Clone {
        let id = IdHash::of(id);
        let rest = &self.events[self.events.partition_point(|seen| seen.event.id < id)..];
        rest.iter().map(|seen| &seen.event).take_while(move |event| event.id == id)
    }

    /// Looks the ids up in the index, and adds the batches to it. Returns those of `near` that have to be learned.
    pub(crate) fn search(
        &mut self,
        near: &BatchSet,
        index: &mut BatchIndex,
        scratch: &dyn Scratch,
    ) -> BatchSet {
        self.events.sort_unstable_by_key(|seen| seen.event);
        let new = minus(&without_parts(&self.known), &index.batches);
        let of_new =
            self.events.iter().map(|seen| seen.event).filter(|event| contains(&new, event.batch()));
        let of_new: Vec<_> = of_new.collect();
        self.events.retain(|seen| seen.role != Role::Ignored);
        let folded = self.events.iter().filter(|seen| seen.role == Role::Folded);
        let mut wanted = std::mem::take(&mut self.wanted);
        wanted.extend(folded.map(|seen| seen.event.id));
        wanted.sort_unstable();
        wanted.dedup();
        self.thin_at = 2 * self.events.len();
        index.find(&wanted, &mut |event| self.offer(event));
        self.wanted = wanted;
        extend(&mut self.known, &index.batches);
        index.insert(&new, of_new.into_iter(), scratch);
        minus(near, &self.known)
    }

    pub(crate) fn knows(&self, batch: Batch) -> bool {
        contains(&self.known, batch)
    }

    /// Looks the ids up in a batch that it does not know, and adds the batch to the index.
    pub(crate) fn learn(
        &mut self,
        batch: Batch,
        facts: &[Fact<'_>],
        index: &mut BatchIndex,
        scratch: &dyn Scratch,
    ) {
        let (mut one, horizon_ms) = (BatchSet::new(), self.horizon_ms);
        insert(&mut one, batch);
        let events = facts.iter().map(|fact| Sighting::new(batch, fact, horizon_ms));
        index.insert(&one, events.inspect(|event| self.offer_if_wanted(*event)), scratch);
    }

    /// Looks the ids up in a part that it does not know.
    pub(crate) fn look_in(&mut self, part: Batch, facts: &[Fact<'_>]) {
        for fact in facts {
            self.offer_if_wanted(Sighting::new(part, fact, self.horizon_ms));
        }
    }

    /// Puts the events in order. A segment that fails halfway leaves some of them twice.
    pub(crate) fn sort(&mut self) {
        self.events.sort_by_key(|seen| seen.event);
        self.events.dedup_by(|a, b| a.event == b.event);
    }

    /// The histories, in the order of the hashes of their ids.
    pub fn histories(&self) -> impl Iterator<Item = History<'_>> {
        let by_id = self.events.chunk_by(|a, b| a.event.id == b.event.id);
        by_id.map(History::of)
    }

    /// The id of the event with this number.
    pub fn id(&self, number: usize) -> &str {
        &self.ids
            [number.checked_sub(1).map_or(0, |before| self.id_ends[before])..self.id_ends[number]]
    }

    fn offer_if_wanted(&mut self, event: Sighting) {
        if self.wanted.binary_search(&event.id).is_ok() {
            self.offer(event);
        }
    }

    /// Takes an event with one of the wanted ids.
    fn offer(&mut self, event: Sighting) {
        let role = if self.knows(event.batch()) { Role::Ignored } else { (self.role)(&event) };
        if role == Role::Ignored {
            return;
        }
        self.events.push(Seen { event: event.in_epoch(self.epochs), role, number: Seen::FOUND });
        if self.thins && self.events.len() > self.thin_at {
            self.sort();
            let relevant: Vec<_> = self.histories().flat_map(History::relevant).collect();
            let mut relevant = relevant.into_iter();
            self.events.retain(|_| relevant.next() == Some(true));
            self.thin_at = 2 * self.events.len();
        }
    }
}
