//! What variances and standard deviations follow from: the exact sums of values and of their squares.
//! The result is rounded once, so it has no error from the subtraction of large numbers.

use cortado_expr::Spread;
use cortado_types::{Type, float};
use num_bigint::{BigInt, BigUint};

use crate::exact::Terms;
use crate::nearest;

/// For each group, the sum of its values and that of their squares.
pub(super) type Moments = Terms<2>;

impl Moments {
    /// Adds a value of the given type: a packed float, or a mantissa.
    pub(super) fn add(&mut self, group: usize, value: i128, ty: Type) {
        let (number, exponent) =
            if ty == Type::Float { float::parts(value as i64) } else { (value, 0) };
        let [sums, squares] = &mut self.0;
        sums.add(group, number, exponent);
        match number.checked_mul(number) {
            Some(square) => squares.add(group, square, 2 * exponent),
            None => squares.add_big(group, &BigInt::from(number).pow(2), 2 * exponent),
        }
    }

    /// The sum of a group's mantissas, and that of their squares.
    pub(super) fn mantissas(&self, group: usize) -> Option<[BigInt; 2]> {
        let whole = |(sum, exponent): (BigInt, i64)| Some(sum << u64::try_from(exponent).ok()?);
        let [sums, squares] = &self.0;
        Some([whole(sums.get(group))?, whole(squares.get(group))?])
    }

    /// Adds such sums of values with so many fewer fractional digits.
    pub(super) fn add_mantissas(&mut self, group: usize, [sum, squares]: [BigInt; 2], digits: u32) {
        let factor = BigInt::from(10).pow(digits);
        let [own_sums, own_squares] = &mut self.0;
        own_squares.add_big(group, &(squares * factor.pow(2)), 0);
        own_sums.add_big(group, &(sum * factor), 0);
    }

    /// The variance or standard deviation of a group of `count` values whose numbers have `scale`
    /// fractional digits; `None` if it is beyond all floats.
    pub(super) fn spread(
        &self,
        group: usize,
        count: u64,
        scale: u8,
        spread: Spread,
    ) -> Option<f64> {
        of_sums(self.0.each_ref().map(|sums| sums.get(group)), count, scale.into(), spread)
    }
}

/// The same from the sum of the values and that of their squares, each with its exponent of two.
pub(super) fn of_sums(
    [(sum, of_sum), (squares, of_squares)]: [(BigInt, i64); 2],
    count: u64,
    scale: u32,
    spread: Spread,
) -> Option<f64> {
    // (n * sum(x^2) - sum(x)^2) / (n * (n - 1)), or / n^2 for the whole population.
    let exponent = of_squares.min(2 * of_sum);
    let squares = (squares * count) << (of_squares - exponent);
    let numerator = squares - (sum.pow(2) << (2 * of_sum - exponent));
    let divisor = if spread.sample { count.checked_sub(1)? } else { count };
    let unit = BigUint::from(10u8).pow(2 * scale);
    let denominator = BigUint::from(count) * divisor * unit;
    if spread.root {
        nearest::root(numerator.magnitude(), &denominator, exponent)
    } else {
        nearest::quotient(&numerator, &denominator, exponent)
    }
}
