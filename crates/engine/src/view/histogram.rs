//! Exact histograms: how often a row of a view has each value. Percentiles and `DISTINCT` select their values from one.
//!
//! The bytes are the number of different values, and then each value with its count, in ascending order.
//!
//! A query sorts its rows instead, so the two check each other.

use std::collections::BTreeMap;

use cortado_exec::accumulate::TOO_MANY;
use cortado_expr::{Nearest, Rank, Selection};
use cortado_types::wire::{Cell, DeltaError, Reader, put_uint};
use ethnum::U256;

/// How often each value occurs in one row of a view. It has numbers or texts, not both.
#[derive(Clone, Default)]
pub(super) struct Histogram {
    numbers: BTreeMap<i128, u64>,
    texts: BTreeMap<Box<[u8]>, u64>,
    /// The sum of all counts.
    total: u64,
}

impl Histogram {
    pub(super) fn add(&mut self, value: Cell<'_>, count: u64) {
        self.total += count;
        match value {
            Cell::Number(number) => *self.numbers.entry(number).or_default() += count,
            Cell::Text(text) => match self.texts.get_mut(text) {
                Some(known) => *known += count,
                None => _ = self.texts.insert(text.into(), count),
            },
        }
    }

    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        put_uint(out, self.different());
        for (value, count) in self.counts() {
            value.put(out);
            put_uint(out, count);
        }
    }

    /// Adds what [`Histogram::encode`] wrote.
    pub(super) fn merge(
        &mut self,
        is_bytes: bool,
        reader: &mut Reader<'_>,
    ) -> Result<(), DeltaError> {
        for _ in 0..reader.uint()? {
            let (value, count) = (reader.cell(is_bytes)?, reader.uint()?);
            self.total.checked_add(count).ok_or(TOO_MANY)?;
            self.add(value, count);
        }
        Ok(())
    }

    /// Visits the selected values.
    pub(super) fn select(&self, selection: Selection, mut visit: impl FnMut(Cell<'_>)) {
        match selection {
            Selection::Distinct => self.counts().for_each(|(value, _)| visit(value)),
            Selection::At(rank) => self.at(rank).into_iter().for_each(visit),
        }
    }

    fn at(&self, rank: Rank) -> Option<Cell<'_>> {
        let Rank { fraction: (numerator, denominator), nearest, descending, is_distinct } = rank;
        let values = if is_distinct { self.different() } else { self.total };
        let last = values.checked_sub(1)?;
        let share = |whole: u64, bias: u128| {
            ((U256::from(whole) * numerator + bias) / denominator).as_u64()
        };
        let place = match nearest {
            Nearest::Covering => share(values, denominator - 1).saturating_sub(1),
            Nearest::Before => share(last, 0),
            Nearest::Behind => share(last, denominator - 1),
        };
        let (place, mut passed) = (if descending { last - place } else { place }, 0);
        self.counts().find_map(|(value, count)| {
            passed += if is_distinct { 1 } else { count };
            (passed > place).then_some(value)
        })
    }

    fn different(&self) -> u64 {
        (self.numbers.len() + self.texts.len()) as u64
    }

    fn counts(&self) -> impl Iterator<Item = (Cell<'_>, u64)> {
        let numbers = self.numbers.iter().map(|(number, count)| (Cell::Number(*number), *count));
        numbers.chain(self.texts.iter().map(|(text, count)| (Cell::Text(text), *count)))
    }
}
