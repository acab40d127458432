//! The contents of an edge's durable records, for a comparison with those of other members.

use cortado_protocol::entry::EntryHead;
use cortado_protocol::stream::{Content, Holding};
use cortado_protocol::{Coverage, Edge, META_SLOT, SlotSet};

use super::{EdgeIndex, Location};
use crate::storage::excerpt::check_of;
use crate::storage::record::RecordRef;

/// The content of an entry that is not in the index yet.
pub(crate) fn content_of(head: &EntryHead) -> Content {
    let check = head.slots.contains(META_SLOT).then(|| check_of(head, SlotSet::META));
    Content::of(head.key.number, head.source, check)
}

impl EdgeIndex {
    /// The durable records of some numbers: number, place, whether it has the meta slot, and content.
    fn contents(
        &self,
        numbers: &Coverage,
    ) -> impl Iterator<Item = (u64, RecordRef, bool, Content)> {
        let records = numbers.intervals().iter().flat_map(|&(start, end)| self.within(start..end));
        records.filter_map(|(number, held, slots)| {
            let has_meta = slots.contains(META_SLOT);
            Some((number, held.durable()?, has_meta, held.content(number, has_meta)))
        })
    }

    /// What is here of some numbers: with the meta slot, and without it.
    pub(crate) fn holdings(&self, edge: Edge, numbers: &Coverage) -> Vec<Holding> {
        let mut holdings = [true, false].map(|has_meta| {
            let (numbers, content) = Default::default();
            (None, Holding { edge, numbers, has_meta, content })
        });
        for (number, _, has_meta, content) in self.contents(numbers) {
            // Several records may have the slots of one entry.
            let (last, holding) = &mut holdings[usize::from(!has_meta)];
            if last.replace(content) != Some(content) {
                holding.numbers.insert(number);
                holding.content += content;
            }
        }
        holdings.into_iter().filter_map(|(last, holding)| last.map(|_| holding)).collect()
    }

    /// The numbers of which only other slots than the meta slot are here.
    pub fn without_meta(&self) -> Coverage {
        let gaps = Coverage::range(0, self.end()).minus(self.meta());
        self.contents(&gaps).map(|(number, ..)| number).collect()
    }

    /// Whether a member has the same contents as the meta slot here.
    pub fn agrees_with(&self, holding: &Holding) -> bool {
        let mut own = Content::default();
        for (.., content) in self.contents(&holding.numbers).filter(|(_, _, has_meta, _)| *has_meta)
        {
            own += content;
        }
        own.source == holding.content.source && (!holding.has_meta || own == holding.content)
    }

    /// Drops the durable records of a number that have another content. Returns whether there were any.
    pub(crate) fn overrule(&mut self, number: u64, winner: Content) -> bool {
        let one = Coverage::range(number, number.saturating_add(1));
        let losers = self.contents(&one).filter(|(.., content)| !winner.admits(*content));
        let losers = Vec::from_iter(losers.map(|(_, record, ..)| record));
        for record in &losers {
            self.remove(number, Location::Durable(*record));
        }
        !losers.is_empty()
    }
}
