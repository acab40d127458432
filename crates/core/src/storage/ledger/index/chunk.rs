//! Sixty-four numbers of an edge: the records of each, packed.

use std::ops::Range;

use cortado_protocol::SlotSet;
use cortado_protocol::entry::{EntryHead, Source};
use cortado_protocol::stream::Content;

use crate::storage::excerpt::{Fingerprint, check_of};
use crate::storage::record::{Group, RecordRef};

/// Numbers of a chunk.
pub(super) const NUMBERS: u64 = Group::BATCHES;
/// The segment number of a record that is still on its way: no log has this segment.
const PENDING: u32 = u32::MAX;

/// Where a record is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Location {
    /// On its way into the log, under this ticket.
    Pending(u64),
    /// In the log, fsynced.
    Durable(RecordRef),
}

/// A record: an entry, or the part of it that this node was sent.
#[derive(Clone, Copy, Debug)]
pub(super) struct Held {
    /// What the entry was made from.
    pub(super) source: Source,
    /// A sum over the deltas of all its slots; see [`check_of`].
    check: u64,
    /// Segment, offset and length, or [`PENDING`] and a ticket in two halves.
    place: [u32; 3],
    /// Its number in the chunk.
    low: u8,
    /// Whether slots were dropped from it: then `check` can't be compared any more.
    reduced: bool,
    /// Which of the chunk's sets of slots it speaks for.
    set: u16,
}

fn pack(place: Location) -> [u32; 3] {
    match place {
        Location::Durable(RecordRef { segment, offset, len }) => [segment, offset, len],
        Location::Pending(ticket) => [PENDING, (ticket >> 32) as u32, ticket as u32],
    }
}

impl Held {
    /// Where it is in the log, if it is durable.
    pub(super) fn durable(&self) -> Option<RecordRef> {
        let [segment, offset, len] = self.place;
        self.is_durable().then_some(RecordRef { segment, offset, len })
    }

    pub(super) fn is_durable(&self) -> bool {
        self.place[0] != PENDING
    }

    /// The fingerprint of its head, unless slots were dropped. `slots` are those that the record speaks for.
    pub(super) fn fingerprint(&self, slots: SlotSet) -> Option<Fingerprint> {
        (!self.reduced).then_some(Fingerprint { source: self.source, slots, check: self.check })
    }

    /// Its content. That needs `check` only if nothing was sent, and then no other slot than the meta slot has a delta.
    pub(super) fn content(&self, number: u64, has_meta: bool) -> Content {
        Content::of(number, self.source, has_meta.then_some(self.check))
    }

    /// Whether an entry has the same deltas as this record, as far as that can be compared. `slots`
    /// are those that the record speaks for.
    pub(super) fn agrees(&self, slots: SlotSet, head: &EntryHead) -> bool {
        let comparable = !self.reduced && head.slots.contains_all(slots);
        !comparable || check_of(head, slots) == self.check
    }
}

/// The records of 64 consecutive numbers of an edge.
#[derive(Clone, Debug, Default)]
pub(super) struct Chunk {
    /// The sets of slots that records of the chunk speak for: usually one.
    sets: Vec<SlotSet>,
    /// In number order. Records of one number speak for each slot at most once.
    held: Vec<Held>,
}

impl Chunk {
    pub(super) fn is_empty(&self) -> bool {
        self.held.is_empty()
    }

    /// Bytes of memory that it takes.
    pub(super) fn bytes(&self) -> usize {
        size_of::<(u64, Self)>()
            + self.held.capacity() * size_of::<Held>()
            + self.sets.capacity() * size_of::<SlotSet>()
    }

    /// Frees the memory that is reserved for further records.
    pub(super) fn shrink(&mut self) {
        self.sets.shrink_to_fit();
        self.held.shrink_to_fit();
    }

    fn set(&mut self, slots: SlotSet) -> u16 {
        let at = self.sets.iter().position(|set| *set == slots);
        let at = at.unwrap_or_else(|| {
            self.sets.push(slots);
            self.sets.len() - 1
        });
        // 64 numbers of 129 slots each need no more.
        at as u16
    }

    fn slots(&self, held: &Held) -> SlotSet {
        self.sets[usize::from(held.set)]
    }

    fn range(&self, number: u64) -> Range<usize> {
        let low = (number % NUMBERS) as u8;
        let start = match &self.held[..] {
            // Records mostly arrive in order, so the number is the next one or the last one.
            [.., last] if last.low < low => self.held.len(),
            [.., before, _] if before.low < low => self.held.len() - 1,
            all => all.partition_point(|held| held.low < low),
        };
        let len = self.held[start..].iter().take_while(|held| held.low == low).count();
        start..start + len
    }

    /// The records of a number, and the slots they speak for.
    pub(super) fn of(&self, number: u64) -> impl Iterator<Item = (&Held, SlotSet)> {
        self.held[self.range(number)].iter().map(|held| (held, self.slots(held)))
    }

    /// The records of some numbers; `first` is the chunk's first number.
    fn slice(&self, first: u64, numbers: Range<u64>) -> &[Held] {
        let below =
            |all: &[Held], end| all.partition_point(|held| first + u64::from(held.low) < end);
        let rest = &self.held[below(&self.held, numbers.start)..];
        &rest[..below(rest, numbers.end)]
    }

    /// The same, with their numbers and slots.
    pub(super) fn within(
        &self,
        first: u64,
        numbers: Range<u64>,
    ) -> impl Iterator<Item = (u64, &Held, SlotSet)> {
        let held = self.slice(first, numbers).iter();
        held.map(move |held| (first + u64::from(held.low), held, self.slots(held)))
    }

    /// Visits some numbers in runs of which the same slots are held.
    pub(super) fn runs(
        &self,
        first: u64,
        numbers: Range<u64>,
        durable_only: bool,
        mut visit: impl FnMut(Range<u64>, SlotSet),
    ) {
        let mut run = (first..first, SlotSet::EMPTY);
        for held in self.slice(first, numbers).chunk_by(|a, b| a.low == b.low) {
            let counted = held.iter().filter(|held| !durable_only || held.is_durable());
            let slots = counted.fold(SlotSet::EMPTY, |all, held| all.or(self.slots(held)));
            let number = first + u64::from(held[0].low);
            if run.0.end == number && run.1 == slots {
                run.0.end += 1;
            } else {
                visit(std::mem::replace(&mut run.0, number..number + 1), run.1);
                run.1 = slots;
            }
        }
        visit(run.0, run.1);
    }

    pub(super) fn insert(&mut self, head: &EntryHead, place: Location) {
        let held = Held {
            source: head.source,
            check: check_of(head, head.slots),
            place: pack(place),
            low: (head.key.number % NUMBERS) as u8,
            reduced: false,
            set: self.set(head.slots),
        };
        let at = self.range(head.key.number).end;
        self.held.insert(at, held);
    }

    /// Changes a record's place, or removes the record. Returns whether it was here.
    pub(super) fn replace(&mut self, number: u64, from: Location, to: Option<Location>) -> bool {
        let (range, from) = (self.range(number), pack(from));
        let Some(at) = self.held[range.clone()].iter().position(|held| held.place == from) else {
            return false;
        };
        match to {
            Some(to) => self.held[range.start + at].place = pack(to),
            None => drop(self.held.remove(range.start + at)),
        }
        true
    }

    pub(super) fn all_slots(&self) -> SlotSet {
        self.held.iter().fold(SlotSet::EMPTY, |all, held| all.or(self.slots(held)))
    }

    /// The last number of which there is a record, counted from the chunk's first.
    pub(super) fn last(&self) -> Option<u8> {
        self.held.last().map(|held| held.low)
    }

    /// Drops the durable records below a number, counted from the chunk's first.
    pub(super) fn drop_below(&mut self, number: u64) {
        self.held.retain(|held| u64::from(held.low) >= number || !held.is_durable());
    }

    /// Drops these slots from the durable records of one number, or of all.
    pub(super) fn drop_slots(&mut self, slots: SlotSet, number: Option<u64>) {
        let all = std::mem::take(&mut self.held);
        let sets = std::mem::take(&mut self.sets);
        for mut held in all {
            let mut own = sets[usize::from(held.set)];
            let is_meant = number.is_none_or(|number| number % NUMBERS == u64::from(held.low));
            if is_meant && held.is_durable() && !own.and(slots).is_empty() {
                own = own.minus(slots);
                held.reduced = true;
            }
            if !own.is_empty() {
                held.set = self.set(own);
                self.held.push(held);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use cortado_protocol::{Edge, EntryKey, JobId};

    use super::*;

    #[test]
    fn a_full_chunk_takes_some_forty_bytes_for_each_number() {
        let mut chunk = Chunk::default();
        for number in 0..NUMBERS {
            let key = EntryKey { job: JobId(1), edge: Edge::table(0), number };
            let (slots, deltas) = (SlotSet::ALL, Vec::new());
            let head =
                EntryHead { key, source: Source::default(), slots, deltas, vacant: SlotSet::EMPTY };
            chunk.insert(&head, Location::Pending(number));
        }
        let bytes = chunk.bytes();
        assert!(bytes <= 46 * NUMBERS as usize, "{bytes}");
    }
}
