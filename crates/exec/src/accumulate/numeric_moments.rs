//! The exact sums of numerics and of their squares, for variances and standard deviations.

use cortado_expr::Spread;
use cortado_types::Numeric;
use cortado_types::wire::{DeltaError, Reader, put_bytes, put_int64};
use num_bigint::BigInt;

use super::moments;

/// No numeric has so many fractional digits.
const SCALES: u32 = 500;
/// No sum of squares is longer.
const LONGEST: usize = 800;

/// The sums of each group.
#[derive(Default)]
pub(super) struct NumericMoments {
    groups: Vec<Sums>,
    /// The bytes of their digits.
    digit_bytes: usize,
}

/// Mantissas. That of the squares has twice the scale.
#[derive(Clone, Default)]
struct Sums {
    values: BigInt,
    squares: BigInt,
    /// The most fractional digits of a value, so it does not depend on their order.
    scale: u32,
}

impl Sums {
    fn digit_bytes(&self) -> usize {
        8 * (self.values.iter_u64_digits().len() + self.squares.iter_u64_digits().len())
    }

    fn widen(&mut self, scale: u32) {
        if scale > self.scale {
            let factor = BigInt::from(10).pow(scale - self.scale);
            self.squares *= factor.pow(2);
            self.values *= factor;
            self.scale = scale;
        }
    }
}

impl NumericMoments {
    pub(super) fn bytes(&self) -> usize {
        self.groups.capacity() * size_of::<Sums>() + self.digit_bytes
    }

    pub(super) fn resize(&mut self, groups: usize) {
        self.groups.resize_with(groups, Sums::default);
    }

    pub(super) fn clear(&mut self) {
        self.groups.fill(Sums::default());
        self.digit_bytes = 0;
    }

    /// Adds the bytes of a numeric.
    pub(super) fn add(&mut self, group: usize, bytes: &[u8]) {
        let (mantissa, exponent) = Numeric::decode(bytes).unwrap_or_default().parts();
        let values = mantissa * BigInt::from(10).pow(exponent.max(0).unsigned_abs());
        self.add_sums(
            group,
            Sums { squares: values.pow(2), values, scale: exponent.min(0).unsigned_abs() },
        );
    }

    /// Adds the sum of some mantissas with a scale, and that of their squares.
    pub(super) fn add_mantissas(
        &mut self,
        group: usize,
        [values, squares]: [BigInt; 2],
        scale: u32,
    ) {
        self.add_sums(group, Sums { values, squares, scale });
    }

    /// Adds the same group of other sums.
    pub(super) fn add_group(&mut self, group: usize, other: &Self) {
        self.add_sums(group, other.groups[group].clone());
    }

    fn add_sums(&mut self, group: usize, mut more: Sums) {
        let own = &mut self.groups[group];
        self.digit_bytes -= own.digit_bytes();
        own.widen(more.scale);
        more.widen(own.scale);
        own.values += more.values;
        own.squares += more.squares;
        self.digit_bytes += own.digit_bytes();
    }

    pub(super) fn encode(&self, group: usize, out: &mut Vec<u8>) {
        let Sums { values, squares, scale } = &self.groups[group];
        put_int64(out, (*scale).into());
        put_bytes(out, &values.to_signed_bytes_le());
        put_bytes(out, &squares.to_signed_bytes_le());
    }

    pub(super) fn merge(
        &mut self,
        group: usize,
        reader: &mut Reader<'_>,
    ) -> Result<(), DeltaError> {
        let (scale, sums) = (reader.int64()?, [reader.bytes()?, reader.bytes()?]);
        let scale = u32::try_from(scale)
            .ok()
            .filter(|scale| *scale < SCALES && sums.iter().all(|sum| sum.len() <= LONGEST))
            .ok_or(DeltaError::Malformed("sum beyond all numerics"))?;
        let [values, squares] = sums.map(BigInt::from_signed_bytes_le);
        self.add_sums(group, Sums { values, squares, scale });
        Ok(())
    }

    /// The variance or standard deviation of a group of `count` values; `None` if it is beyond all floats.
    pub(super) fn spread(&self, group: usize, count: u64, spread: Spread) -> Option<f64> {
        let Sums { values, squares, scale } = self.groups[group].clone();
        moments::of_sums([(values, 0), (squares, 0)], count, scale, spread)
    }
}
