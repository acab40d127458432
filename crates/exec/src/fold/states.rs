//! The states of the aggregates in one partition.
//!
//! The states of most entries are a few short numbers. These are collected for a run of entries, and then
//! merged aggregate by aggregate, in loops without decisions (Boncz, Zukowski and Nes, "MonetDB/X100",
//! CIDR 2005). Other entries are merged one by one.

use cortado_expr::Aggregate;
use cortado_types::wire::{DeltaError, Reader};

use super::keys::Keys;
use crate::accumulate::Accumulator;

/// Most entries in a run.
const RUN: usize = 256;

/// An accumulator for each aggregate, over all groups of a partition.
pub(super) struct States {
    pub(super) all: Vec<Accumulator>,
    /// The least value of each number of an entry; `None` if a state has more than numbers.
    least: Option<Vec<u64>>,
}

/// Entries that were read and are not merged yet. Its memory is used again for the next ones.
#[derive(Default)]
pub(super) struct Pending {
    groups: Vec<u32>,
    /// The numbers of one entry after those of the other.
    numbers: Vec<u64>,
}

impl States {
    pub(super) fn new(aggregates: &[Aggregate]) -> Self {
        let all: Vec<_> = aggregates.iter().map(Accumulator::new).collect();
        Self { least: Accumulator::least_numbers_of(&all), all }
    }

    pub(super) fn plant_float_sums(&mut self) {
        self.all.iter_mut().for_each(Accumulator::plant_float_sums);
        self.least = None;
    }

    /// Reads entries, and merges each into the group of its key. Returns what follows them.
    pub(super) fn merge<'d>(
        &mut self,
        keys: &mut Keys,
        mut entries: u64,
        mut reader: Reader<'d>,
        run: &mut Pending,
    ) -> Result<Reader<'d>, DeltaError> {
        let width = self.least.as_ref().map_or(0, Vec::len);
        while entries > 0 {
            let (count, known) = (entries.min(RUN as u64) as usize, keys.len());
            entries -= count as u64;
            run.groups.clear();
            run.numbers.resize(run.numbers.len().max(count * width), 0);
            for _ in 0..count {
                let group = keys.group(&mut reader)?;
                let numbers = &mut run.numbers[run.groups.len() * width..][..width];
                match self.least.as_ref().and_then(|least| read_short(reader, least, numbers)) {
                    Some(rest) => {
                        reader = rest;
                        run.groups.push(group);
                    }
                    None => reader = self.merge_one(group as usize, keys.len(), reader)?,
                }
            }
            let mut first = 0;
            for state in &mut self.all {
                state.resize(keys.len());
                if !run.groups.is_empty() {
                    first +=
                        state.merge_numbers(&run.groups, &run.numbers[first..], width, known)?;
                }
            }
        }
        Ok(reader)
    }

    #[inline(never)]
    fn merge_one<'d>(
        &mut self,
        group: usize,
        groups: usize,
        mut reader: Reader<'d>,
    ) -> Result<Reader<'d>, DeltaError> {
        for state in &mut self.all {
            state.resize(groups);
            state.merge(group, &mut reader)?;
        }
        Ok(reader)
    }
}

/// Reads the numbers of an entry, and returns what follows. `None` if one is long, or below its least value.
#[inline(always)]
fn read_short<'d>(
    mut reader: Reader<'d>,
    least: &[u64],
    numbers: &mut [u64],
) -> Option<Reader<'d>> {
    for (number, least) in numbers.iter_mut().zip(least) {
        *number = reader.short().filter(|number| number >= least)?;
    }
    Some(reader)
}

#[cfg(test)]
mod tests {
    use cortado_expr::AggregateKind::{Average, Count, Max, Min, Sum};
    use cortado_types::wire::{put_int, put_uint};
    use cortado_types::{ColumnType, Type};
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn runs_give_the_same_states_as_single_entries(
            entries in prop::collection::vec((0..9i128, 0..9u64, any::<i64>(), 0..64u32), 0..600),
            nullable: bool,
        ) {
            let ty = |nullable| ColumnType { ty: Type::Int, nullable };
            let kinds = [Sum, Count, Min, Average, Max];
            let mut bytes = Vec::new();
            for (key, count, value, shift) in &entries {
                let count = count + u64::from(!nullable);
                put_int(&mut bytes, *key);
                for (at, kind) in (0..).zip(kinds) {
                    if nullable || matches!(kind, Count | Average) {
                        put_uint(&mut bytes, count);
                    }
                    if count > 0 && kind != Count {
                        put_int(&mut bytes, i128::from(value >> shift) + at);
                    }
                }
            }
            let aggregates = kinds.map(|kind| Aggregate::new(kind, 0, None, ty(nullable)));
            let merged = |mut states: States| {
                let (mut keys, mut out) = (Keys::new(vec![ty(false)]), Vec::new());
                let rest = states.merge(&mut keys, entries.len() as u64, Reader(&bytes), &mut Pending::default());
                assert!(rest.unwrap().is_empty());
                for state in &states.all {
                    (0..keys.len()).for_each(|group| state.encode(group, &mut out));
                }
                out
            };
            let single = States { least: None, ..States::new(&aggregates) };
            prop_assert_eq!(merged(States::new(&aggregates)), merged(single));
        }
    }
}
