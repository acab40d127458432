//! What correlations and regressions follow from: exact sums over pairs of floats. Each result is rounded once.

use cortado_expr::{Statistic, packed};
use cortado_types::float;
use num_bigint::{BigInt, Sign};

use crate::exact::Terms;
use crate::nearest;

/// For each group, the sums of `x`, `y`, `x * x`, `y * y` and `x * y`.
pub(super) type Pairs = Terms<5>;

/// `numerator / denominator * 2^exponent`, or the root of its magnitude with its sign.
pub(super) struct Ratio {
    numerator: BigInt,
    denominator: BigInt,
    exponent: i64,
    is_root: bool,
}

impl Pairs {
    pub(super) fn add(&mut self, group: usize, pair: i128) {
        let [y, x] = packed::floats_of(pair).map(float::parts);
        let times = |one: (i128, i16), other: (i128, i16)| (one.0 * other.0, one.1 + other.1);
        let terms = [x, y, times(x, x), times(y, y), times(x, y)];
        for (sums, (number, exponent)) in self.0.iter_mut().zip(terms) {
            sums.add(group, number, exponent);
        }
    }

    /// The exact statistic of a group with `count` pairs.
    pub(super) fn ratio(&self, group: usize, count: u64, statistic: Statistic) -> Ratio {
        let sums = self.0.each_ref().map(|sums| sums.get(group));
        // Values become multiples of `2^unit`, and products of its square.
        let unit = sums.iter().map(|(_, exponent)| *exponent).fold(0, i64::min);
        let [x, y, products @ ..] = sums;
        let [x, y] = [x, y].map(|(sum, exponent)| sum << (exponent - unit));
        let [xx, yy, xy] = products.map(|(sum, exponent)| sum << (exponent - 2 * unit));
        let n = BigInt::from(count);
        // These are `n` times the sums over the distances from the means.
        let (xx, yy, xy) = (xx * &n - &x * &x, yy * &n - &y * &y, xy * &n - &x * &y);
        let (numerator, denominator, units) = match statistic {
            Statistic::Correlation => {
                (BigInt::from_biguint(xy.sign(), xy.magnitude().pow(2)), xx * yy, 0)
            }
            Statistic::Determination if yy == BigInt::ZERO => (xx.clone(), xx, 0),
            Statistic::Determination => (xy.pow(2), xx * yy, 0),
            Statistic::Covariance => (xy, n * count.saturating_sub(1), 2),
            Statistic::CovariancePop => (xy, n * count, 2),
            Statistic::Slope => (xy, xx, 0),
            Statistic::Intercept => (y * &xx - x * xy, n * xx, 1),
            Statistic::MeanX => (x, n, 1),
            Statistic::MeanY => (y, n, 1),
            Statistic::SquaresX => (xx, n, 2),
            Statistic::SquaresY => (yy, n, 2),
            Statistic::Products => (xy, n, 2),
        };
        Ratio {
            numerator,
            denominator,
            exponent: units * unit,
            is_root: statistic == Statistic::Correlation,
        }
    }
}

impl Ratio {
    pub(super) fn is_defined(&self) -> bool {
        self.denominator.sign() == Sign::Plus
    }

    /// `None` if it is not defined, or beyond all floats.
    pub(super) fn nearest(&self) -> Option<f64> {
        let denominator = self.denominator.magnitude();
        if !self.is_root {
            return nearest::quotient(&self.numerator, denominator, self.exponent);
        }
        let root = nearest::root(self.numerator.magnitude(), denominator, self.exponent)?;
        Some(if self.numerator.sign() == Sign::Minus { -root } else { root })
    }
}
