//! The [vacant](cortado_protocol::entry::EntryHead::vacant) slots of a publisher's batches.
//!
//! A node knows them from any record of a batch, or from a peer that it has asked for the batch. A vacant slot is not missing, and
//! it is not held either: nobody offers, fetches or confirms it.
//!
//! The next run of a publisher may end a generation under the number of a sparse batch. That end has no lines, and an empty delta in
//! every slot. So its records contradict no vacant slot.

use cortado_protocol::entry::{EntryHead, Source};
use cortado_protocol::peer::EdgeCoverage;
use cortado_protocol::{Coverage, SlotSet};

use super::{EdgeIndex, by_coverage};

impl EdgeIndex {
    fn set_vacant(&mut self, number: u64, slots: SlotSet) {
        if !slots.is_empty() && number >= self.floor() {
            self.stream.get_or_insert_default().vacant.insert(number, slots.minus(SlotSet::META));
        } else if let Some(stream) = &mut self.stream {
            stream.vacant.remove(&number);
        }
    }

    /// Takes the word of a record.
    pub(super) fn take_vacant(&mut self, head: &EntryHead) {
        if head.source.bytes == 0 && head.vacant.is_empty() {
            return;
        }
        let number = head.key.number;
        let is_rival = |source: &Source| source.bytes > 0 && *source != head.source;
        let rival = self.of_number(number).map(|(held, _)| held.source).find(is_rival);
        if let Some((source, stream)) = rival.zip(self.stream.as_mut())
            && let Some(vacant) = stream.vacant.get(&number)
        {
            stream.contested.insert(number, (source, *vacant));
        }
        self.set_vacant(number, head.vacant);
    }

    /// A record was removed. If it was the summary of a sparse batch's rival, the slots are vacant again.
    pub(super) fn end_contest(&mut self, number: u64) {
        let contested = self.stream.as_ref().and_then(|stream| stream.contested.get(&number));
        let Some(&(source, vacant)) = contested else { return };
        let has = |is_own: bool| {
            self.of_number(number)
                .any(|(held, _)| held.source.bytes > 0 && (held.source == source) == is_own)
        };
        let (has_own, has_rival) = (has(true), has(false));
        if has_own && has_rival {
            return;
        }
        self.stream.get_or_insert_default().contested.remove(&number);
        if has_own {
            self.set_vacant(number, vacant);
        }
    }

    /// Takes a peer's word, unless this node has a record of a batch with lines under the number.
    pub(crate) fn note_vacant(&mut self, number: u64, slots: SlotSet) {
        if self.of_number(number).all(|(held, _)| held.source.bytes == 0) {
            self.set_vacant(number, slots);
        }
    }

    /// Forgets the vacant slots of a number of which this node has no record.
    pub(crate) fn doubt_vacant(&mut self, number: u64) {
        if self.slots(number, false).is_empty() {
            self.set_vacant(number, SlotSet::EMPTY);
        }
    }

    /// Those of some batches that are known to be sparse, with their vacant slots.
    pub(crate) fn sparse(&self, numbers: &Coverage) -> impl Iterator<Item = (u64, SlotSet)> {
        let known = self.stream.iter().filter(|stream| !stream.vacant.is_empty());
        let found = known.flat_map(|stream| {
            numbers.intervals().iter().flat_map(|&(start, end)| stream.vacant.range(start..end))
        });
        found.map(|(number, slots)| (*number, *slots))
    }

    /// The slots that are vacant in all of these batches.
    pub fn vacant_in(&self, numbers: &Coverage) -> SlotSet {
        let (count, all) = self
            .sparse(numbers)
            .fold((0, SlotSet::ALL), |(count, all), (_, slots)| (count + 1, all.and(slots)));
        if count == numbers.count() { all } else { SlotSet::EMPTY }
    }

    /// The vacant part of some batches.
    pub(crate) fn vacant_of(&self, wanted: &EdgeCoverage) -> Vec<EdgeCoverage> {
        let runs = self
            .sparse(&wanted.coverage)
            .map(|(number, slots)| (number..number + 1, slots.and(wanted.slots)));
        by_coverage(wanted.edge, &Vec::from_iter(runs))
    }

    /// Adds what is missing of the sparse ones of some batches to a list. Returns the other batches.
    pub(super) fn sift_sparse(
        &self,
        wanted: &EdgeCoverage,
        missing: &mut Vec<EdgeCoverage>,
    ) -> EdgeCoverage {
        let (mut sparse, mut lacking) = (Coverage::default(), Vec::new());
        for (number, vacant) in self.sparse(&wanted.coverage) {
            sparse.insert(number);
            let slots = wanted.slots.minus(vacant).minus(self.slots(number, false));
            lacking.extend((!slots.is_empty()).then_some((number..number + 1, slots)));
        }
        missing.extend(by_coverage(wanted.edge, &lacking));
        EdgeCoverage { coverage: wanted.coverage.minus(&sparse), ..*wanted }
    }
}
