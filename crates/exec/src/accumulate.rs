//! Aggregates per group: each aggregate keeps a column of states. Batches update states from
//! columns, and folds merge states from deltas; merging is commutative and associative.

mod distinct;
mod kept;
mod lists;
mod moments;
mod numeric_moments;
mod numerics;
mod ordered;
mod pairs;
mod sums;

use std::cmp::Ordering;
use std::rc::Rc;

use cortado_expr::{Aggregate, Outcome, State};
use cortado_types::batch::{Column, Texts, VALUE, Values};
use cortado_types::wire::{Cell, DeltaError, Reader, put_int, put_too_large, put_uint, signed};
use cortado_types::{ColumnType, Numeric, Type, float, number};

use self::distinct::Distinct;
use self::kept::Kept;
use self::lists::Lists;
use self::moments::Moments;
use self::numeric_moments::NumericMoments;
use self::numerics::NumericSums;
use self::ordered::Ordered;
use self::pairs::Pairs;
use self::sums::Sums;
use crate::chunk::{Builder, Chunk, Vector};
use crate::error::FinalError;
use crate::exact::ExactSums;
use crate::nearest;

pub const TOO_MANY: DeltaError = DeltaError::Malformed("count beyond 64 bits");

/// The states of one aggregate, indexed by group.
pub struct Accumulator {
    states: States,
    outcome: Outcome,
    input: ColumnType,
    output: Type,
    /// Whether a group may have no value.
    nullable: bool,
    /// Values that are not null; of `count(distinct x)` only the different ones.
    counts: Vec<u64>,
    /// A fault that the simulator must find: sums in floating point, which lose digits.
    float_sums: bool,
}

/// What is kept of the groups' values, beside their number.
enum States {
    Nothing,
    Sums(Sums),
    FloatSums(ExactSums),
    NumericSums(NumericSums),
    /// The value for which the comparison with all others has this outcome.
    Extremes(Kept, Ordering),
    Ordered(Ordered),
    Moments(Moments),
    NumericMoments(NumericMoments),
    Distinct(Distinct),
    Lists(Lists),
    Pairs(Box<Pairs>),
}

impl States {
    fn new(aggregate: &Aggregate) -> Self {
        let input = aggregate.input;
        let ordered = |wanted| {
            let (key, descending) =
                aggregate.order.map_or((input, false), |o| (o.ty, o.descending));
            Self::Ordered(Ordered::new(key, input, descending, wanted))
        };
        match aggregate.kind.rule().state {
            State::Nothing => Self::Nothing,
            State::Sum if input.ty == Type::Float => Self::FloatSums(ExactSums::default()),
            State::Sum if input.ty.is_numeric() => Self::NumericSums(NumericSums::default()),
            State::Sum => Self::Sums(Sums::default()),
            State::Least => Self::Extremes(Kept::new(input), Ordering::Less),
            State::Greatest => Self::Extremes(Kept::new(input), Ordering::Greater),
            State::First => ordered(Ordering::Less),
            State::Last => ordered(Ordering::Greater),
            State::Moments if input.ty.is_numeric() => {
                Self::NumericMoments(NumericMoments::default())
            }
            State::Moments => Self::Moments(Moments::new()),
            State::Distinct => Self::Distinct(Distinct::default()),
            State::List => Self::Lists(Lists::default()),
            State::Pairs => Self::Pairs(Box::new(Pairs::new())),
        }
    }
}

impl Accumulator {
    pub fn new(aggregate: &Aggregate) -> Self {
        Self {
            states: States::new(aggregate),
            outcome: aggregate.kind.rule().outcome,
            input: aggregate.input,
            output: aggregate.output.ty,
            nullable: aggregate.input.nullable || aggregate.order.is_some_and(|o| o.ty.nullable),
            counts: Vec::new(),
            float_sums: false,
        }
    }

    pub(crate) fn plant_float_sums(&mut self) {
        self.float_sums = true;
    }

    /// Bytes of memory that the states take.
    pub(crate) fn bytes(&self) -> usize {
        let states = match &self.states {
            States::Nothing => 0,
            States::Sums(sums) => sums.bytes(),
            States::FloatSums(sums) => sums.bytes(),
            States::NumericSums(sums) => sums.bytes(),
            States::Extremes(values, _) => values.bytes(),
            States::Ordered(values) => values.bytes(),
            States::Moments(moments) => moments.bytes(),
            States::NumericMoments(moments) => moments.bytes(),
            States::Lists(lists) => lists.bytes(),
            States::Pairs(pairs) => pairs.bytes(),
            States::Distinct(values) => values.bytes(),
        };
        self.counts.capacity() * size_of::<u64>() + states
    }

    /// Makes room for `groups` groups.
    pub fn resize(&mut self, groups: usize) {
        self.counts.resize(groups, 0);
        match &mut self.states {
            States::Nothing => {}
            States::Sums(sums) => sums.numbers.resize(groups, 0),
            States::FloatSums(sums) => sums.resize(groups),
            States::NumericSums(all) => all.sums.resize_with(groups, Default::default),
            States::Extremes(values, _) => values.resize(groups),
            States::Ordered(values) => values.resize(groups),
            States::Moments(moments) => moments.resize(groups),
            States::NumericMoments(moments) => moments.resize(groups),
            States::Lists(lists) => lists.resize(groups),
            States::Pairs(pairs) => pairs.resize(groups),
            States::Distinct(values) => values.resize(groups),
        }
    }

    /// Makes all groups empty.
    pub fn clear(&mut self) {
        self.counts.fill(0);
        match &mut self.states {
            // The first value of an empty group replaces what is kept.
            States::Nothing | States::Extremes(..) | States::Ordered(_) => {}
            States::Sums(sums) => sums.clear(),
            States::FloatSums(sums) => sums.clear(),
            States::NumericSums(sums) => sums.clear(),
            States::Moments(moments) => moments.clear(),
            States::NumericMoments(moments) => moments.clear(),
            States::Lists(lists) => lists.clear(),
            States::Pairs(pairs) => pairs.clear(),
            States::Distinct(values) => {
                *values = Distinct::default();
                values.resize(self.counts.len());
            }
        }
    }

    /// Adds the rows of a batch: `rows[i]` belongs to `groups[i]`. An
    /// `order` belongs to `first` and `last`.
    pub(crate) fn update(
        &mut self,
        rows: &[u32],
        groups: &[u32],
        column: &Column,
        order: Option<&Column>,
        texts: Texts<'_>,
    ) {
        if let (States::Sums(sums), Values::Numbers(values)) = (&mut self.states, &column.values) {
            // A branch for nulls could not be predicted.
            for (&row, &group) in rows.iter().zip(groups) {
                let has_value = column.state(row as usize) == VALUE;
                sums.add(group as usize, 0, (values[row as usize] * i64::from(has_value)).into());
                self.counts[group as usize] += u64::from(has_value);
            }
            return;
        }
        let order = order.unwrap_or(column);
        for (&row, &group) in rows.iter().zip(groups) {
            let (row, group) = (row as usize, group as usize);
            if column.state(row) == VALUE && order.state(row) == VALUE {
                self.add(group, column.cell(row, texts), || order.cell(row, texts));
            }
        }
    }

    /// Adds a value to a group; `key` is its place in the order.
    pub fn add<'a>(&mut self, group: usize, value: Cell<'a>, key: impl FnOnce() -> Cell<'a>) {
        let empty = self.counts[group] == 0;
        match (&mut self.states, value) {
            (States::Sums(sums), Cell::Number(number)) => sums.add(group, 0, number),
            (States::FloatSums(sums), Cell::Number(number)) => {
                let (number, exponent) = float::parts(number as i64);
                sums.add(group, number, exponent);
            }
            (States::Moments(moments), Cell::Number(number)) => {
                moments.add(group, number, self.input.ty);
            }
            // The bytes of a column have a checksum.
            (States::NumericSums(sums), Cell::Text(bytes)) => _ = sums.add(group, bytes),
            (States::NumericMoments(moments), Cell::Text(bytes)) => moments.add(group, bytes),
            (States::NumericSums(_) | States::NumericMoments(_), Cell::Number(_)) => {}
            // A plan that calculates with texts is refused.
            (States::Sums(_) | States::FloatSums(_) | States::Moments(_), Cell::Text(_)) => {}
            (States::Lists(lists), Cell::Text(entry)) => lists.add(group, entry),
            (States::Pairs(pairs), Cell::Number(pair)) => pairs.add(group, pair),
            (States::Nothing | States::Lists(_) | States::Pairs(_), _) => {}
            (States::Extremes(values, wanted), value) => {
                if empty || value.cmp(&values.get(group)) == *wanted {
                    values.set(group, value);
                }
            }
            (States::Ordered(values), value) => values.offer(group, empty, key(), value),
            (States::Distinct(values), value) => {
                if !values.insert(group, value) {
                    return;
                }
            }
        }
        self.counts[group] += 1;
    }

    /// Whether the encoded state has the number of values: it is needed for the result, or to tell
    /// null from a value.
    pub(crate) fn sends_count(&self) -> bool {
        let needed = match self.outcome {
            Outcome::Count | Outcome::Mean | Outcome::Spread(_) | Outcome::Paired(_) => true,
            Outcome::State => false,
        };
        needed || self.nullable
    }

    /// If the encoded state of a group with values is only varints: the least value of each. A count comes
    /// first.
    pub(crate) fn least_numbers(&self) -> Option<&'static [u64]> {
        let with_value: &[u64] = if self.sends_count() { &[1, 0] } else { &[0] };
        match &self.states {
            States::Nothing => Some(&[1]),
            States::Sums(_) => Some(with_value),
            States::Extremes(values, _) => (!values.is_bytes).then_some(with_value),
            States::FloatSums(_) | States::NumericSums(_) | States::Ordered(_) => None,
            States::Lists(_) | States::Pairs(_) => None,
            States::Moments(_) | States::NumericMoments(_) | States::Distinct(_) => None,
        }
    }

    /// The same for the states of several accumulators, one after the other.
    pub(crate) fn least_numbers_of(all: &[Self]) -> Option<Vec<u64>> {
        Some(all.iter().map(Self::least_numbers).collect::<Option<Vec<_>>>()?.concat())
    }

    /// Merges a state of [`Accumulator::least_numbers`] into each of the groups. One begins at every
    /// `width`-th number. The first `known` groups have had a state before. Returns how many numbers a state has.
    pub(crate) fn merge_numbers(
        &mut self,
        groups: &[u32],
        numbers: &[u64],
        width: usize,
        known: usize,
    ) -> Result<usize, DeltaError> {
        let (own, has_count) = (self.least_numbers().map_or(1, <[u64]>::len), self.sends_count());
        let state = |at: usize| {
            let count = if has_count { numbers[at * width] } else { 1 };
            (count, signed(numbers[at * width + own - 1]))
        };
        let all = groups.iter().enumerate().map(|(at, group)| (*group as usize, state(at)));
        // A count that is not sent only tells whether its group is empty.
        let counts = (&mut self.counts[..], if has_count { 0 } else { known });
        match &mut self.states {
            States::Nothing => count_each(all, counts, |_, _, _| ()),
            States::Sums(sums) => {
                count_each(all, counts, |group, _, value| sums.add(group, 0, value))
            }
            States::Extremes(kept, wanted) => {
                let (kept, greatest) = (&mut kept.numbers[..], wanted.is_gt());
                count_each(all, counts, |group, empty, value| {
                    if empty || if greatest { value > kept[group] } else { value < kept[group] } {
                        kept[group] = value;
                    }
                })
            }
            _ => Err(DeltaError::Malformed("numbers for another state")),
        }?;
        Ok(own)
    }

    /// Whether it counts distinct values.
    pub(crate) fn is_distinct(&self) -> bool {
        matches!(self.states, States::Distinct(_))
    }

    /// The encoded distinct values of a group; none for other aggregates.
    pub(crate) fn distinct_values(&self, group: usize) -> impl Iterator<Item = &[u8]> {
        let distinct =
            if let States::Distinct(values) = &self.states { Some(values) } else { None };
        distinct.into_iter().flat_map(move |values| values.of(group))
    }

    /// Counts a value of a group that the caller knows to be new, without keeping it.
    pub(crate) fn count_distinct(&mut self, group: usize) {
        self.counts[group] += 1;
    }

    /// Appends the state of a group.
    pub fn encode(&self, group: usize, out: &mut Vec<u8>) {
        if self.sends_count() {
            put_uint(out, self.counts[group]);
        }
        if self.counts[group] == 0 {
            return;
        }
        match &self.states {
            States::Nothing => {}
            States::Sums(sums) => sums.encode(group, out),
            States::FloatSums(sums) => sums.encode(group, out),
            States::NumericSums(sums) => sums.encode(group, out),
            States::Extremes(values, _) => values.get(group).put(out),
            States::Ordered(values) => values.encode(group, out),
            States::Moments(moments) => moments.encode(group, out),
            States::NumericMoments(moments) => moments.encode(group, out),
            States::Lists(lists) => lists.encode(group, out),
            States::Pairs(pairs) => pairs.encode(group, out),
            States::Distinct(values) => {
                values.of(group).for_each(|value| out.extend_from_slice(value))
            }
        }
    }

    /// Merges a state written by [`Accumulator::encode`].
    #[inline]
    pub fn merge(&mut self, group: usize, reader: &mut Reader<'_>) -> Result<(), DeltaError> {
        let mut count = if self.sends_count() { reader.uint()? } else { 1 };
        if count == 0 {
            return Ok(());
        }
        let (empty, is_bytes) = (self.counts[group] == 0, self.input.ty.is_bytes());
        match &mut self.states {
            States::Nothing => {}
            States::Sums(sums) => {
                sums.merge(group, reader)?;
                if self.float_sums {
                    sums.numbers[group] = sums.numbers[group] as f64 as i128;
                }
            }
            States::FloatSums(sums) => sums.merge(group, reader)?,
            States::NumericSums(sums) => sums.add(group, reader.bytes()?)?,
            States::Extremes(values, wanted) => {
                let value = reader.cell(is_bytes)?;
                if empty || value.cmp(&values.get(group)) == *wanted {
                    values.set(group, value);
                }
            }
            States::Ordered(values) => values.merge(group, empty, reader)?,
            States::Moments(moments) => moments.merge(group, reader)?,
            States::NumericMoments(moments) => moments.merge(group, reader)?,
            States::Lists(lists) => lists.merge(group, reader)?,
            States::Pairs(pairs) => pairs.merge(group, reader)?,
            States::Distinct(values) => count = values.merge(group, count, is_bytes, reader)?,
        }
        let total = self.counts[group].checked_add(count);
        self.counts[group] = total.ok_or(TOO_MANY)?;
        Ok(())
    }

    /// Adds the moments of a group of another accumulator as if they were one value. `None` unless this one's type holds
    /// them exactly.
    pub fn add_narrower_moments(&mut self, group: usize, other: &Self) -> Option<()> {
        let scale = other.input.ty.scale();
        match (&mut self.states, &other.states) {
            (States::NumericMoments(own), States::NumericMoments(more)) => {
                own.add_group(group, more)
            }
            (States::NumericMoments(own), States::Moments(more)) => {
                own.add_mantissas(group, more.mantissas(group)?, scale?.into());
            }
            (States::Moments(own), States::Moments(more)) => {
                let digits = self.input.ty.scale().unwrap_or(0).checked_sub(scale?)?;
                own.add_mantissas(group, more.mantissas(group)?, digits.into());
            }
            _ => return None,
        }
        self.counts[group] += 1;
        Some(())
    }

    /// Fails if a group has more values than its state may keep.
    pub(crate) fn check(&self, group: usize) -> Result<(), FinalError> {
        if let States::Lists(lists) = &self.states { lists.check(group) } else { Ok(()) }
    }

    /// The result of a group; `None` is null.
    #[inline]
    pub(crate) fn value<'r>(
        &'r self,
        group: usize,
        buffer: &'r mut Vec<u8>,
    ) -> Result<Option<Cell<'r>>, FinalError> {
        self.check(group)?;
        buffer.clear();
        let result =
            self.has_result(group).then(|| self.result(group, buffer).ok_or(DeltaError::TooLarge));
        Ok(result.transpose()?)
    }

    #[inline]
    fn has_result(&self, group: usize) -> bool {
        let count = self.counts[group];
        match self.outcome {
            Outcome::Count => true,
            Outcome::State | Outcome::Mean => count > 0,
            // A sample of one value has no variance.
            Outcome::Spread(spread) => count > u64::from(spread.sample),
            Outcome::Paired(statistic) => {
                matches!(&self.states, States::Pairs(pairs) if pairs.ratio(group, count, statistic).is_defined())
            }
        }
    }

    /// Appends the result of a group as a value of the aggregate's type.
    pub fn finish(&self, group: usize, ty: ColumnType, out: &mut Vec<u8>) {
        let has_result = self.has_result(group);
        if ty.nullable {
            out.push(u8::from(has_result));
            if !has_result {
                return;
            }
        }
        match self.result(group, &mut Vec::new()) {
            _ if !has_result => put_int(out, 0),
            Some(result) => result.put(out),
            None => put_too_large(out),
        }
    }

    /// The results of some groups, as one column.
    pub fn results(&self, groups: &[u32]) -> Result<Chunk, DeltaError> {
        if let Some(numbers) = self.whole_results(groups) {
            let vector = Vector::checked_numbers(self.output, numbers)?;
            return Ok(Chunk { rows: groups.len(), vectors: vec![Rc::new(vector)] });
        }
        let (mut all, mut buffer) = (Builder::of_types([self.output]), Vec::new());
        for group in groups.iter().map(|group| *group as usize) {
            buffer.clear();
            let result = self.has_result(group).then(|| self.result(group, &mut buffer));
            all.push_checked(result.map(|fits| fits.ok_or(DeltaError::TooLarge)).transpose()?)?;
        }
        Ok(all.take())
    }

    /// The same if they are counts or sums of 64 bits, and none is null.
    fn whole_results(&self, groups: &[u32]) -> Option<Vec<i64>> {
        let (groups, mut are_whole) = (groups.iter().map(|group| *group as usize), true);
        let mut narrow = |number: i128, is_value: bool| {
            are_whole &= is_value & i64::try_from(number).is_ok();
            number as i64
        };
        let all = match (self.outcome, &self.states) {
            (Outcome::Count, _) => {
                groups.map(|group| narrow(self.counts[group].into(), true)).collect()
            }
            (Outcome::State, States::Sums(sums)) => {
                let sums = groups.map(|group| (sums.get(group), self.counts[group]));
                sums.map(|((carry, sum), count)| narrow(sum, carry == 0 && count > 0)).collect()
            }
            _ => return None,
        };
        are_whole.then_some(all)
    }

    /// An average with the digits of the result's type.
    fn quotient(&self, sum: Numeric, count: u64) -> Option<Numeric> {
        let count = Numeric::of_decimal(count.into(), 0);
        match self.output {
            Type::Numeric(scale) => sum.divided_to(count, scale),
            _ => sum.divided(count),
        }
    }

    /// The result of a group with enough values; `None` if it does not fit its type.
    #[inline]
    fn result<'r>(&'r self, group: usize, buffer: &'r mut Vec<u8>) -> Option<Cell<'r>> {
        let count = self.counts[group];
        let float = |value: Option<f64>| Some(Cell::Number(i128::from(float::pack(value?)?)));
        match (self.outcome, &self.states) {
            (Outcome::Count, _) => Some(Cell::Number(i128::from(count))),
            (Outcome::State, States::Sums(sums)) => {
                let (carry, sum) = sums.get(group);
                (carry == 0).then_some(Cell::Number(sum))
            }
            (Outcome::Mean, States::Sums(sums)) if self.output.is_numeric() => {
                let sum = Numeric::of_sum(sums.get(group), self.input.ty.scale()?);
                numeric(self.quotient(sum, count), buffer)
            }
            (Outcome::Mean, States::Sums(sums)) => {
                let shift = self.output.scale()?.saturating_sub(self.input.ty.scale()?);
                number::mean(sums.get(group), count, shift).map(Cell::Number)
            }
            (Outcome::State, States::FloatSums(sums)) => float(mean(sums, group, 1)),
            (Outcome::Mean, States::FloatSums(sums)) => float(mean(sums, group, count)),
            (Outcome::State, States::NumericSums(all)) => match self.output {
                Type::Quotient(_) => numeric(all.sums[group].mean(1), buffer),
                _ => numeric(all.sums[group].total(), buffer),
            },
            (Outcome::Mean, States::NumericSums(all)) => {
                let (sum, mean) = (&all.sums[group], |sum| self.quotient(sum, count));
                numeric(sum.exact().map_or_else(|| sum.mean(count), mean), buffer)
            }
            (Outcome::State, States::Extremes(values, _)) => Some(values.get(group)),
            (Outcome::State, States::Ordered(values)) => Some(values.get(group)),
            (Outcome::State, States::Lists(lists)) => lists.array(group, buffer).map(Cell::Text),
            (Outcome::Spread(spread), States::NumericMoments(moments)) => {
                float(moments.spread(group, count, spread))
            }
            (Outcome::Spread(spread), States::Moments(moments)) => {
                float(moments.spread(group, count, self.input.ty.scale().unwrap_or(0), spread))
            }
            (Outcome::Paired(statistic), States::Pairs(pairs)) => {
                float(pairs.ratio(group, count, statistic).nearest())
            }
            (_, States::Nothing | States::Sums(_) | States::FloatSums(_)) => None,
            (_, States::NumericSums(_) | States::Extremes(..) | States::Ordered(_)) => None,
            (_, States::Moments(_) | States::NumericMoments(_) | States::Distinct(_)) => None,
            (_, States::Lists(_) | States::Pairs(_)) => None,
        }
    }
}

/// Adds counts to the groups from `first` on. `add` gets each group, whether it was empty, and the number for it.
#[inline(never)]
fn count_each(
    all: impl Iterator<Item = (usize, (u64, i128))>,
    (counts, first): (&mut [u64], usize),
    mut add: impl FnMut(usize, bool, i128),
) -> Result<(), DeltaError> {
    for (group, (count, value)) in all {
        let empty = group >= first && counts[group] == 0;
        if group >= first {
            counts[group] = counts[group].checked_add(count).ok_or(TOO_MANY)?;
        }
        add(group, empty, value);
    }
    Ok(())
}

fn numeric(value: Option<Numeric>, buffer: &mut Vec<u8>) -> Option<Cell<'_>> {
    value?.encode(buffer);
    Some(Cell::Text(buffer))
}

/// A sum divided by a number, as the nearest float.
fn mean(sums: &ExactSums, group: usize, count: u64) -> Option<f64> {
    let (sum, exponent) = sums.get(group);
    nearest::quotient(&sum, &count.into(), exponent)
}

#[cfg(test)]
mod tests;
