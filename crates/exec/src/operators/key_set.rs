//! The keys of a join as a bitmap, if they are numbers that lie close together. It is an exact filter for the other side,
//! and the rank of a key among the others is a perfect hash (Jacobson, "Space-efficient static trees and graphs", 1989).

use std::ops::RangeInclusive;

use cortado_types::batch::{Column, VALUE, Values};
use cortado_types::packed::extremes;
use cortado_types::vectorized;

/// The range may have so many numbers for each key, and [`FREE_RANGE`] more. A number takes two bits.
const RANGE_PER_KEY: u64 = 96;
const FREE_RANGE: u64 = 1 << 18;

pub(crate) struct KeySet {
    least: i64,
    most: i64,
    /// A bit for each number from the least one on. The last word is empty.
    words: Vec<u32>,
    /// For each word, the keys in those before it.
    before: Vec<u32>,
}

impl KeySet {
    /// The values of a column, without its nulls.
    pub(crate) fn of(column: &Column) -> Option<Self> {
        let values = match &column.values {
            Values::Numbers(values) => &values[..],
            _ if column.rows() == 0 => &[],
            _ => return None,
        };
        let keys = || {
            (0..).zip(values).filter(|(row, _)| column.state(*row) == VALUE).map(|(_, key)| *key)
        };
        let (least, most) = match column.states.is_empty() {
            true => extremes(values),
            false => keys().min().zip(keys().max()),
        }
        .unwrap_or((1, 0));
        if most.abs_diff(least) > FREE_RANGE + RANGE_PER_KEY * values.len() as u64 {
            return None;
        }
        let mut words = vec![0_u32; most.abs_diff(least) as usize / 32 + 2];
        for at in keys().map(|key| key.abs_diff(least)) {
            words[at as usize / 32] |= 1 << (at % 32);
        }
        let (mut before, mut count) = (words.clone(), 0);
        vectorized(
            #[inline(always)]
            || {
                for word in &mut before {
                    count += std::mem::replace(word, count).count_ones();
                }
            },
        );
        Some(Self { least, most, words, before })
    }

    pub(crate) fn len(&self) -> usize {
        self.before.last().map_or(0, |all| *all as usize)
    }

    /// From the least key to the greatest.
    pub(crate) fn range(&self) -> RangeInclusive<i64> {
        self.least..=self.most
    }

    #[inline(always)]
    pub(crate) fn contains(&self, key: i64) -> bool {
        let at = key.wrapping_sub(self.least).cast_unsigned();
        self.words[(at / 32).min(self.words.len() as u64 - 1) as usize] >> (at % 32) & 1 != 0
    }

    /// For each of some rows whose values it contains, how many keys are less.
    pub(crate) fn ranks(&self, values: &[i64], rows: &[u32]) -> Vec<u32> {
        let mut ranks = rows.to_vec();
        vectorized(
            #[inline(always)]
            || {
                for row in &mut ranks {
                    let at = values[*row as usize].wrapping_sub(self.least) as usize;
                    *row = self.before[at / 32]
                        + (self.words[at / 32] & !(u32::MAX << (at % 32))).count_ones();
                }
            },
        );
        ranks
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_has_exactly_its_keys_also_at_the_ends_of_64_bits() {
        for least in [i64::MIN, -40, i64::MAX - 95] {
            let values = Values::Numbers([95, 0, 31, 7, 32, 31].map(|by| least + by).into());
            let set = KeySet::of(&Column { values, states: vec![0, 0, 0, 1, 0, 0] }).unwrap();
            let found = (-200..200).filter(|by| set.contains(least.wrapping_add(*by)));
            let found = Vec::from_iter(found.map(|by| (by, set.ranks(&[least + by], &[0])[0])));
            assert_eq!((set.len(), found), (4, vec![(0, 0), (31, 1), (32, 2), (95, 3)]));
        }
        let values = Values::Numbers(vec![i64::MIN, i64::MAX]);
        assert!(KeySet::of(&Column { values, states: Vec::new() }).is_none());
    }
}
