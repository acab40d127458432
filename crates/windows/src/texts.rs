//! The texts by which the events of some deltas are counted, with one dictionary for all.

use cortado_engine::DeltaError;
use cortado_stream::{BAD_FACTS, Facts, Standing, Texts};

/// About the bytes that one text of one event takes until it is counted.
const CODE_BYTES: usize = 24;

/// The keys and paths of some events, as numbers in one dictionary.
#[derive(Default)]
pub(crate) struct EventTexts {
    pub(crate) dictionary: Texts,
    /// The numbers of each event's keys and paths, and where those of each event end.
    codes: Vec<u32>,
    ends: Vec<usize>,
}

impl EventTexts {
    /// Adds events that have so many keys each. Returns the bytes of memory that they take.
    pub(crate) fn add(&mut self, facts: &Facts<'_>, keys: usize) -> Result<usize, DeltaError> {
        let before = self.bytes();
        let codes: Vec<_> = facts.texts.iter().map(|text| self.dictionary.number(text)).collect();
        for fact in &facts.facts {
            // An erased event has no texts, and never counts.
            if fact.kept.is_some_and(|kept| kept.standing == Standing::Erased) {
                self.codes.extend(std::iter::repeat_n(self.dictionary.number(""), keys));
            } else if fact.keys.len() != keys {
                return Err(BAD_FACTS);
            }
            let numbers =
                facts.numbers[fact.keys.clone()].iter().chain(&facts.numbers[fact.paths.clone()]);
            self.codes.extend(numbers.map(|number| codes[*number as usize]));
            self.ends.push(self.codes.len());
        }
        Ok(self.bytes() - before)
    }

    /// The keys and then the paths of the event with this number.
    pub(crate) fn of(&self, event: usize) -> &[u32] {
        &self.codes[event.checked_sub(1).map_or(0, |before| self.ends[before])..self.ends[event]]
    }

    fn bytes(&self) -> usize {
        // The partial results have each text again.
        2 * self.dictionary.bytes() + CODE_BYTES * self.codes.len()
    }
}
