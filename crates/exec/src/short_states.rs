//! Most states are a few short numbers. Such states are collected for many groups, and then merged aggregate by aggregate.

use cortado_types::wire::DeltaError;

use crate::accumulate::Accumulator;

/// The states of some aggregates that wait for their accumulators.
pub struct ShortStates {
    /// The least value of each number of a group.
    least: Vec<u64>,
    groups: Vec<u32>,
    /// The numbers of one group after those of the other.
    numbers: Vec<u64>,
}

impl ShortStates {
    /// With room for so many groups; `None` if a state of these accumulators has more than numbers.
    pub fn new(all: &[Accumulator], groups: usize) -> Option<Self> {
        let least = Accumulator::least_numbers_of(all)?;
        let numbers = vec![0; groups * least.len()];
        Some(Self { least, groups: Vec::with_capacity(groups), numbers })
    }

    /// Takes the encoded states of a group if they are short, and nothing follows them. Returns whether it does.
    #[inline(always)]
    pub fn push(&mut self, group: u32, states: &[u8]) -> bool {
        let mut bytes = states.iter();
        let numbers = &mut self.numbers[self.groups.len() * self.least.len()..][..self.least.len()];
        for (number, least) in numbers.iter_mut().zip(&self.least) {
            match varint(&mut bytes) {
                Some(read) if read >= *least => *number = read,
                _ => return false,
            }
        }
        let is_whole = bytes.next().is_none();
        if is_whole {
            self.groups.push(group);
        }
        is_whole
    }

    /// Merges them into the accumulators whose places are wanted.
    pub fn merge_into(
        self,
        all: &mut [Accumulator],
        is_wanted: impl Fn(usize) -> bool,
    ) -> Result<(), DeltaError> {
        let mut first = 0;
        for (at, state) in all.iter_mut().enumerate() {
            if is_wanted(at) && !self.groups.is_empty() {
                state.merge_numbers(&self.groups, &self.numbers[first..], self.least.len(), 0)?;
            }
            first += state.least_numbers().map_or(0, <[u64]>::len);
        }
        Ok(())
    }
}

/// Reads up to 63 bits. Unlike [`Reader::short`](cortado_types::wire::Reader::short), it needs no bytes behind them.
#[inline(always)]
fn varint(bytes: &mut std::slice::Iter<'_, u8>) -> Option<u64> {
    let mut value = 0;
    for nth in 0..9 {
        let byte = *bytes.next()?;
        value |= u64::from(byte & 0x7f) << (7 * nth);
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}
