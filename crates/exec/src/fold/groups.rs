//! The groups that a fold has in memory.

use cortado_expr::Aggregate;
use cortado_types::ColumnType;
use cortado_types::wire::{DeltaError, Reader};

use super::keys::Keys;
use super::states::{Pending, States};
use crate::accumulate::Accumulator;

/// What an encoded group consists of: its keys, and a state for each aggregate.
#[derive(Clone, Debug)]
pub struct Grouping {
    pub keys: Vec<ColumnType>,
    pub aggregates: Vec<Aggregate>,
}

impl Grouping {
    /// The types of a complete group: its keys, and these aggregates.
    pub fn row(&self, aggregates: &[usize]) -> Vec<ColumnType> {
        let results = aggregates
            .iter()
            .map(|at| ColumnType { nullable: true, ..self.aggregates[*at].output });
        self.keys.iter().copied().chain(results).collect()
    }
}

/// The keys and the states of the groups that are in memory.
pub(super) struct Groups {
    pub(super) keys: Keys,
    pub(super) states: States,
    /// Entries that were added.
    entries: u64,
}

impl Groups {
    pub(super) fn new(grouping: &Grouping) -> Self {
        Self {
            keys: Keys::new(grouping.keys.clone()),
            states: States::new(&grouping.aggregates),
            entries: 0,
        }
    }

    pub(super) fn bytes(&self) -> usize {
        self.keys.bytes() + self.states.all.iter().map(Accumulator::bytes).sum::<usize>()
    }

    /// Makes room for so many entries.
    pub(super) fn expect(&mut self, entries: usize) {
        // Where most entries so far were of known groups, a small table fits the caches better.
        let grows = 2 * self.keys.len() as u64 >= self.entries;
        self.keys.expect(if grows { entries } else { 0 });
    }

    /// Adds the entries of a section, and returns what follows them.
    pub(super) fn add<'d>(
        &mut self,
        entries: u64,
        content: Reader<'d>,
        run: &mut Pending,
    ) -> Result<Reader<'d>, DeltaError> {
        if entries > 0 && self.states.all.is_empty() && self.keys.types.is_empty() {
            return Err(DeltaError::Malformed("entry of nothing"));
        }
        self.entries = self.entries.saturating_add(entries);
        self.states.merge(&mut self.keys, entries, content, run)
    }
}
