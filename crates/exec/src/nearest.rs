//! The floats nearest to exact quotients and their square roots: the one rounding of sums, averages and
//! variances of floats. Halves go to the even float, as IEEE 754 rounds.

use num_bigint::{BigInt, BigUint, Sign};

/// Bits that decide how a result of 53 bits is rounded, beside whether anything follows them.
const ENOUGH: u64 = 60;
/// Exponent of the least float.
const LEAST: i64 = -1_074;

/// `numerator / denominator * 2^exponent`; `None` if it is beyond all floats, or the denominator is
/// zero.
pub(crate) fn quotient(numerator: &BigInt, denominator: &BigUint, exponent: i64) -> Option<f64> {
    let more = missing(numerator.magnitude(), denominator, ENOUGH);
    let (digits, rest) = divide(numerator.magnitude(), denominator, more)?;
    let value = round(&digits, rest, exponent - more)?;
    Some(if numerator.sign() == Sign::Minus { -value } else { value })
}

/// The square root of `numerator / denominator * 2^exponent`; `None` as for [`quotient`].
pub(crate) fn root(numerator: &BigUint, denominator: &BigUint, exponent: i64) -> Option<f64> {
    let more = missing(numerator, denominator, 2 * ENOUGH);
    // Half of the exponent is that of the root.
    let more = more + (exponent - more).rem_euclid(2);
    let (digits, rest) = divide(numerator, denominator, more)?;
    // The rest of the quotient is less than one, so the whole part of the root does not have it.
    let root = u128::try_from(&digits).map_or_else(|_| digits.sqrt(), |small| small.isqrt().into());
    let rest = rest || &root * &root != digits;
    round(&root, rest, (exponent - more) / 2)
}

/// By how many bits the numerator has to be longer, so that the quotient has `bits` bits.
fn missing(numerator: &BigUint, denominator: &BigUint, bits: u64) -> i64 {
    (denominator.bits() + bits + 1).saturating_sub(numerator.bits()) as i64
}

/// The whole part of `numerator * 2^more / denominator`, and whether there is a rest.
fn divide(numerator: &BigUint, denominator: &BigUint, more: i64) -> Option<(BigUint, bool)> {
    if denominator.bits() == 0 {
        return None;
    }
    let numerator = numerator << more;
    let quotient = &numerator / denominator;
    let rest = &quotient * denominator != numerator;
    Some((quotient, rest))
}

/// The float nearest to `(digits + rest) * 2^exponent`, where the rest is less than one and only
/// occurs with enough digits.
fn round(digits: &BigUint, rest: bool, exponent: i64) -> Option<f64> {
    if digits.bits() == 0 {
        return Some(0.0);
    }
    // The exponent of the result's last bit.
    let unit = (digits.bits() as i64 + exponent - 53).max(LEAST);
    let cut = unit - exponent;
    let kept: BigUint = if cut > 0 { digits >> cut } else { digits << -cut };
    let mut kept = u64::try_from(kept).ok()?;
    if cut > 0 && digits.bit(cut as u64 - 1) {
        let beyond_half = rest || digits.trailing_zeros() != Some(cut as u64 - 1);
        kept += u64::from(beyond_half || kept % 2 == 1);
    }
    // A number of 53 bits adds one to the exponent by its leading bit, and one of 54 bits two.
    let bits = u64::try_from(unit - LEAST).ok()?.checked_mul(1 << 52)?.checked_add(kept)?;
    Some(f64::from_bits(bits)).filter(|value| value.is_finite() && bits >> 63 == 0)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn ratio(numerator: i128, denominator: u64, exponent: i64) -> Option<f64> {
        quotient(&BigInt::from(numerator), &BigUint::from(denominator), exponent)
    }

    #[test]
    fn results_beyond_all_floats_are_none() {
        assert_eq!(ratio(1, 1, 1_023), Some(2f64.powi(1_023)));
        assert_eq!(ratio(1, 1, 1_024), None);
        assert_eq!(ratio((1 << 53) - 1, 1, 971), Some(f64::MAX));
        // Half of a unit above the greatest float is the first that is rounded beyond it.
        assert_eq!(ratio((1 << 55) - 3, 1, 969), Some(f64::MAX));
        assert_eq!(ratio((1 << 55) - 2, 1, 969), None);
        assert_eq!(ratio(1, 1, 1 << 40), None);
        assert_eq!(ratio(-1, 1, -(1 << 40)), Some(-0.0));
        assert_eq!(ratio(1, 0, 0), None);
        assert_eq!(ratio(1, 2, -1_074), Some(0.0));
        assert_eq!(ratio(3, 2, -1_074), Some(1e-323));
        assert_eq!(ratio(5, 4, -1_074), Some(5e-324));
    }

    proptest! {
        /// The division and root of floats are rounded in the same way, once.
        #[test]
        fn quotients_and_roots_are_those_of_ieee_754(
            a in 0..1u64 << 53, b in 1..1u64 << 53, exponent in -1_200..1_000i64,
        ) {
            let (numerator, denominator) = (BigUint::from(a), BigUint::from(b));
            prop_assert_eq!(ratio(-i128::from(a), b, 0), Some(-(a as f64 / b as f64)));
            prop_assert_eq!(root(&numerator, &BigUint::from(1u8), 0), Some((a as f64).sqrt()));
            // The text of a number is read with one rounding, too.
            let text = format!("{a}e{}", exponent / 4);
            let power = BigUint::from(10u8).pow(exponent.unsigned_abs() as u32 / 4);
            let expected: f64 = text.parse().unwrap();
            let found = if exponent < 0 {
                quotient(&numerator.clone().into(), &power, 0)
            } else {
                quotient(&(&numerator * power).into(), &BigUint::from(1u8), 0)
            };
            prop_assert_eq!(found, Some(expected));
            // Nothing but the exponent changes where there are enough bits.
            if a > 0 && (-900..900).contains(&exponent) {
                let scaled = quotient(&numerator.clone().into(), &denominator, exponent).unwrap();
                prop_assert_eq!(scaled, a as f64 / b as f64 * 2f64.powi(exponent as i32));
                let even = root(&numerator, &denominator, 2 * (exponent / 2)).unwrap();
                prop_assert_eq!(even, root(&numerator, &denominator, 0).unwrap() * 2f64.powi((exponent / 2) as i32));
            }
        }
    }
}
