//! The states of an aggregate for the groups of one batch. Mapping calls it.
//!
//! Within a batch most columns have no nulls and most sums fit 64 bits. Then a state is one word, and all
//! aggregates share the counts. The encoded bytes are those of an [`Accumulator`].

use cortado_expr::{Aggregate, Evaluation, State};
use cortado_types::Type;
use cortado_types::batch::{Column, Texts, Values};
use cortado_types::wire::{put_int64, put_uint};

use crate::accumulate::Accumulator;

/// Rows of a batch, and their groups.
pub struct Grouped<'g> {
    rows: &'g [u32],
    of_row: &'g [u32],
    /// The number of rows in each group.
    pub counts: Vec<u32>,
}

/// One aggregate's states for the groups of a batch.
pub enum Partial {
    /// A number for each group, or none if the count is the whole state.
    Narrow {
        sends_count: bool,
        numbers: Vec<i64>,
    },
    Any(Box<Accumulator>),
}

impl<'g> Grouped<'g> {
    /// `rows[i]` belongs to group `of_row[i]`, and each of the `groups` has a row.
    pub fn new(rows: &'g [u32], of_row: &'g [u32], groups: usize) -> Self {
        let mut counts = vec![0; groups];
        match &mut counts[..] {
            [all] => *all = rows.len() as u32,
            counts => of_row.iter().for_each(|group| counts[*group as usize] += 1),
        }
        Self { rows, of_row, counts }
    }

    /// Aggregates the evaluated arguments.
    pub fn aggregates(
        &self,
        aggregates: &[Aggregate],
        evaluation: &Evaluation<'_>,
    ) -> Vec<Partial> {
        let partial = |aggregate: &Aggregate| {
            let column = aggregate.arg.map(|node| evaluation.column(node));
            let order = aggregate.order.map(|order| evaluation.column(order.node));
            self.aggregate(aggregate, column, order, evaluation.texts())
        };
        aggregates.iter().map(partial).collect()
    }

    /// Aggregates a column; the arguments are those of [`Accumulator::update`]. No column means `count(*)`.
    pub(crate) fn aggregate(
        &self,
        aggregate: &Aggregate,
        column: Option<&Column>,
        order: Option<&Column>,
        texts: Texts<'_>,
    ) -> Partial {
        let mut any = Accumulator::new(aggregate);
        let Some(column) = column else {
            return Partial::Narrow { sends_count: true, numbers: Vec::new() };
        };
        if let Some(numbers) = self.narrow(aggregate, column) {
            return Partial::Narrow { sends_count: any.sends_count(), numbers };
        }
        any.resize(self.counts.len());
        any.update(self.rows, self.of_row, column, order, texts);
        Partial::Any(Box::new(any))
    }

    fn narrow(&self, aggregate: &Aggregate, column: &Column) -> Option<Vec<i64>> {
        let values = match column {
            Column { values: Values::Numbers(values), states } if states.is_empty() => values,
            _ => return None,
        };
        match aggregate.kind.rule().state {
            State::Nothing => Some(Vec::new()),
            State::Sum if aggregate.input.ty != Type::Float => {
                self.fold(values, 0, i64::checked_add)
            }
            State::Least => self.fold(values, i64::MAX, |a, b| Some(a.min(b))),
            State::Greatest => self.fold(values, i64::MIN, |a, b| Some(a.max(b))),
            State::Sum | State::First | State::Last | State::Moments | State::Distinct => None,
            State::List | State::Pairs => None,
        }
    }

    #[inline(never)]
    fn fold(
        &self,
        values: &[i64],
        start: i64,
        add: impl Fn(i64, i64) -> Option<i64>,
    ) -> Option<Vec<i64>> {
        if self.counts.len() == 1 {
            let mut all = self.rows.iter().map(|row| values[*row as usize]);
            return all.try_fold(start, add).map(|number| vec![number]);
        }
        let mut numbers = vec![start; self.counts.len()];
        for (row, group) in self.rows.iter().zip(self.of_row) {
            let number = &mut numbers[*group as usize];
            *number = add(*number, values[*row as usize])?;
        }
        Some(numbers)
    }

    /// Appends the states of the groups from `first` on, one to each entry.
    #[inline(never)]
    pub fn encode(&self, partial: &Partial, first: usize, entries: &mut [Vec<u8>]) {
        match partial {
            Partial::Narrow { sends_count, numbers } => {
                if *sends_count {
                    let counts = entries.iter_mut().zip(&self.counts[first..]);
                    counts.for_each(|(entry, count)| put_uint(entry, u64::from(*count)));
                }
                let numbers = entries.iter_mut().zip(numbers.get(first..).unwrap_or_default());
                numbers.for_each(|(entry, number)| put_int64(entry, *number));
            }
            Partial::Any(any) => {
                (first..).zip(entries).for_each(|(group, entry)| any.encode(group, entry))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use cortado_expr::AggregateKind;
    use cortado_types::ColumnType;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn narrow_states_have_the_bytes_of_an_accumulator_also_where_sums_overflow(
            values in prop::collection::vec(any::<i64>(), 3..20), shift in 0..4u32, nullable: bool,
        ) {
            let rows: Vec<_> = (0..values.len() as u32).collect();
            let of_row: Vec<_> = rows.iter().map(|row| row % 3).collect();
            let values = Values::Numbers(values.iter().map(|value| value >> (20 * shift)).collect());
            let (column, texts) = (Column { values, states: Vec::new() }, Texts { payload: b"", side: b"" });
            let grouped = Grouped::new(&rows, &of_row, 3);
            let encoded = |partial| {
                let mut entries = vec![Vec::new(); 2];
                grouped.encode(&partial, 1, &mut entries);
                entries
            };
            for kind in AggregateKind::ALL {
                let aggregate = Aggregate::new(kind, 0, None, ColumnType { ty: Type::Int, nullable });
                let mut any = Accumulator::new(&aggregate);
                any.resize(3);
                any.update(&rows, &of_row, &column, None, texts);
                let found = encoded(grouped.aggregate(&aggregate, Some(&column), None, texts));
                prop_assert_eq!(found, encoded(Partial::Any(Box::new(any))), "{:?}", kind);
            }
        }
    }
}
