//! Exact sums of floats and of squares: whole numbers times powers of two, as long as they have to be.
//! Nothing is rounded while a sum is made, so it does not depend on the order of its values or on how
//! they were divided into batches. [`crate::nearest`] rounds it once, when the result is written.
//!
//! A float is a whole number of 53 bits times a power of two. So a sum of `n` floats is one, too, with
//! at most `log2(n)` bits more than the span from the lowest bit of all values to the highest one. That
//! is nearly always less than 256 bits; a longer sum is kept as a [`BigInt`] (U. Kulisch's long
//! accumulator, but only as long as its values need it).

use std::collections::BTreeMap;

use cortado_types::wire::{DeltaError, Reader, put_bytes, put_int64};
use ethnum::I256;
use num_bigint::BigInt;

/// Marks a sum in [`ExactSums::long`].
const LONG: i16 = i16::MAX;
/// The exponents of sums on the wire: from the square of the least float to the sum of 2^64 squares of
/// the greatest.
const EXPONENTS: std::ops::RangeInclusive<i64> = -2_148..=2_112;
/// Most bytes of a sum, from the least exponent to the greatest.
const LONGEST: usize = (2_148 + 2_112) / 8 + 1;

/// A sum for each group.
#[derive(Default)]
pub(crate) struct ExactSums {
    /// Each sum is `numbers * 2^exponents`.
    numbers: Vec<I256>,
    exponents: Vec<i16>,
    /// The sums that need more than 256 bits, with their exponents.
    long: BTreeMap<usize, (BigInt, i16)>,
}

impl ExactSums {
    /// Most bytes of memory that the sums take.
    pub(crate) fn bytes(&self) -> usize {
        self.numbers.capacity() * size_of::<I256>()
            + self.exponents.capacity() * size_of::<i16>()
            + self.long.len() * (LONGEST + 2 * size_of::<(usize, BigInt, i16)>())
    }

    pub(crate) fn resize(&mut self, groups: usize) {
        self.numbers.resize(groups, I256::ZERO);
        self.exponents.resize(groups, 0);
    }

    /// Makes all sums zero.
    pub(crate) fn clear(&mut self) {
        self.numbers.fill(I256::ZERO);
        self.exponents.fill(0);
        self.long.clear();
    }

    /// Adds `value * 2^exponent`.
    #[inline]
    pub(crate) fn add(&mut self, group: usize, value: i128, exponent: i16) {
        let by = i32::from(exponent) - i32::from(self.exponents[group]);
        let number = &mut self.numbers[group];
        // 127 bits that move up by less than 128 fit into 255.
        if (0..128).contains(&by)
            && let Some(sum) = number.checked_add(I256::from(value) << by as u32)
        {
            *number = sum;
        } else {
            self.align(group, I256::from(value), exponent);
        }
    }

    /// Adds a number after bringing both to the lower exponent.
    fn align(&mut self, group: usize, value: I256, exponent: i16) {
        let (number, own) = (self.numbers[group], self.exponents[group]);
        if value == I256::ZERO {
            return;
        }
        if own == LONG {
            return self.add_long(group, &big(value), exponent);
        }
        let low = if number == I256::ZERO { exponent } else { exponent.min(own) };
        let sum = shifted(number, own, low)
            .zip(shifted(value, exponent, low))
            .and_then(|(number, value)| number.checked_add(value));
        match sum {
            Some(sum) => (self.numbers[group], self.exponents[group]) = (sum, low),
            None => self.add_long(group, &big(value), exponent),
        }
    }

    /// Adds `value * 2^exponent`, however long the value is.
    pub(crate) fn add_big(&mut self, group: usize, value: &BigInt, exponent: i16) {
        let bytes = value.to_signed_bytes_le();
        match short(&bytes) {
            Some(value) => self.align(group, value, exponent),
            None => self.add_long(group, value, exponent),
        }
    }

    fn add_long(&mut self, group: usize, value: &BigInt, exponent: i16) {
        let (number, of_number) = (&mut self.numbers[group], &mut self.exponents[group]);
        let short = (big(std::mem::take(number)), std::mem::replace(of_number, LONG));
        let (sum, own) = self.long.entry(group).or_insert(short);
        if exponent < *own {
            *sum <<= own.abs_diff(exponent);
            *own = exponent;
        }
        *sum += value << own.abs_diff(exponent);
    }

    /// A sum as `number * 2^exponent`.
    pub(crate) fn get(&self, group: usize) -> (BigInt, i64) {
        match self.long.get(&group) {
            Some((sum, exponent)) => (sum.clone(), i64::from(*exponent)),
            None => (big(self.numbers[group]), i64::from(self.exponents[group])),
        }
    }

    /// Appends a sum. Equal sums have equal bytes, however they were made: an odd number and its
    /// exponent, or nothing for zero.
    pub(crate) fn encode(&self, group: usize, out: &mut Vec<u8>) {
        let (bytes, exponent) = match self.long.get(&group) {
            Some((sum, exponent)) => {
                let zeros = sum.trailing_zeros().unwrap_or(0);
                let odd: BigInt = sum >> zeros;
                (odd.to_signed_bytes_le(), i64::from(*exponent) + zeros as i64)
            }
            None => {
                let number = self.numbers[group];
                let zeros = if number == I256::ZERO { 0 } else { number.trailing_zeros() };
                let bytes = (number >> zeros).to_le_bytes().to_vec();
                (bytes, i64::from(self.exponents[group]) + i64::from(zeros))
            }
        };
        let number = shortest(&bytes);
        put_bytes(out, number);
        if !number.is_empty() {
            put_int64(out, exponent);
        }
    }

    /// Adds a sum written by [`ExactSums::encode`].
    pub(crate) fn merge(
        &mut self,
        group: usize,
        reader: &mut Reader<'_>,
    ) -> Result<(), DeltaError> {
        let bytes = reader.bytes()?;
        if bytes.is_empty() {
            return Ok(());
        }
        let exponent = reader.int64()?;
        if !EXPONENTS.contains(&exponent) || bytes.len() > LONGEST {
            return Err(DeltaError::Malformed("sum beyond all floats"));
        }
        let exponent = exponent as i16;
        match short(bytes) {
            Some(value) => self.align(group, value, exponent),
            None => self.add_long(group, &BigInt::from_signed_bytes_le(bytes), exponent),
        }
        Ok(())
    }
}

/// `N` sums for each group. They are encoded one after the other.
pub(crate) struct Terms<const N: usize>(pub(crate) [ExactSums; N]);

impl<const N: usize> Terms<N> {
    pub(crate) fn new() -> Self {
        Self(std::array::from_fn(|_| ExactSums::default()))
    }

    pub(crate) fn bytes(&self) -> usize {
        self.0.iter().map(ExactSums::bytes).sum()
    }

    pub(crate) fn resize(&mut self, groups: usize) {
        self.0.iter_mut().for_each(|sums| sums.resize(groups));
    }

    pub(crate) fn clear(&mut self) {
        self.0.iter_mut().for_each(ExactSums::clear);
    }

    pub(crate) fn encode(&self, group: usize, out: &mut Vec<u8>) {
        self.0.iter().for_each(|sums| sums.encode(group, out));
    }

    pub(crate) fn merge(
        &mut self,
        group: usize,
        reader: &mut Reader<'_>,
    ) -> Result<(), DeltaError> {
        self.0.iter_mut().try_for_each(|sums| sums.merge(group, reader))
    }
}

/// The number with the exponent `to` instead of `from`, which is not lower; `None` if it needs more
/// than 256 bits.
fn shifted(number: I256, from: i16, to: i16) -> Option<I256> {
    if number == I256::ZERO {
        return Some(number);
    }
    let by = u32::from(from.abs_diff(to));
    (by < 256 && (number << by) >> by == number).then(|| number << by)
}

/// A signed number of little-endian bytes; `None` if it has more than 256 bits.
fn short(bytes: &[u8]) -> Option<I256> {
    let sign = if bytes.last().is_some_and(|byte| *byte >= 0x80) { 0xff } else { 0 };
    let mut all = [sign; size_of::<I256>()];
    all.get_mut(..bytes.len())?.copy_from_slice(bytes);
    Some(I256::from_le_bytes(all))
}

fn big(number: I256) -> BigInt {
    BigInt::from_signed_bytes_le(&number.to_le_bytes())
}

/// A signed number of little-endian bytes without those that only repeat its sign; nothing for zero.
fn shortest(bytes: &[u8]) -> &[u8] {
    let mut rest = bytes;
    while let [before @ .., last] = rest {
        let negative = before.last().is_some_and(|byte| *byte >= 0x80);
        let repeats = if negative { *last == 0xff } else { *last == 0 };
        if !repeats {
            break;
        }
        rest = before;
    }
    rest
}

#[cfg(test)]
mod tests {
    use cortado_types::float;
    use num_bigint::BigInt;
    use proptest::prelude::*;

    use super::*;

    /// Floats of all kinds: near each other, and from the least to the greatest.
    fn floats() -> impl Strategy<Value = Vec<f64>> {
        let any = any::<u64>().prop_map(f64::from_bits).prop_filter("finite", |x| x.is_finite());
        let near = -1e6..1e6f64;
        let one = prop_oneof![4 => near, 1 => any, 1 => Just(f64::MAX), 1 => Just(-5e-324), 1 => Just(0.0)];
        prop_oneof![prop::collection::vec(one, 0..20), prop::collection::vec(-1e3..1e3f64, 0..20),]
    }

    /// A float as a multiple of 2^-1074, the least float.
    fn multiple(value: f64) -> BigInt {
        let (bits, sign) = (value.abs().to_bits(), if value < 0.0 { -1 } else { 1 });
        let (exponent, fraction) = (bits >> 52, bits & ((1 << 52) - 1));
        let whole = if exponent == 0 { fraction } else { fraction | 1 << 52 };
        (BigInt::from(whole) * sign) << exponent.saturating_sub(1)
    }

    fn sum(values: &[f64], squared: bool) -> ExactSums {
        let mut sums = ExactSums::default();
        sums.resize(1);
        for value in values {
            let (number, exponent) = float::parts(float::pack(*value).unwrap());
            let (number, exponent) =
                if squared { (number * number, 2 * exponent) } else { (number, exponent) };
            sums.add(0, number, exponent);
        }
        sums
    }

    proptest! {
        #[test]
        fn sums_are_exact_and_have_one_form(values in floats(), cut in 0..20_usize, squared: bool) {
            let least = if squared { 2_148 } else { 1_074 };
            let expected: BigInt = values
                .iter()
                .map(|value| if squared { multiple(*value).pow(2) } else { multiple(*value) })
                .sum();
            let whole = sum(&values, squared);
            let (number, exponent) = whole.get(0);
            // A zero has any exponent.
            prop_assert_eq!(number << (exponent + least).max(0), expected);
            let mut bytes = Vec::new();
            whole.encode(0, &mut bytes);
            let (left, right) = values.split_at(cut.min(values.len()));
            for parts in [[left, right], [right, left]] {
                let mut merged = sum(&[], squared);
                for part in parts {
                    let mut encoded = Vec::new();
                    sum(part, squared).encode(0, &mut encoded);
                    merged.merge(0, &mut Reader(&encoded)).unwrap();
                }
                let mut again = Vec::new();
                merged.encode(0, &mut again);
                prop_assert_eq!(&again, &bytes);
            }
        }

        #[test]
        fn any_bytes_are_merged_without_panic(bytes: Vec<u8>) {
            let mut sums = sum(&[1.0], false);
            let mut reader = Reader(&bytes);
            while sums.merge(0, &mut reader).is_ok() && !reader.is_empty() {}
        }
    }
}
