//! Decimal numbers whose point floats: the values of [`Type::Numeric`](crate::Type::Numeric) and of quotients.
//!
//! A column holds them as bytes that compare as the numbers do. So operators sort, hash and store them like texts.
//!
//! 38 digits and an exponent exceed 128 bits, hence the bytes. Equal numbers have equal bytes, so the digits that are
//! printed belong to the type. Sums have any length until they are finished, and so do not depend on order. A decimal
//! stays a mantissa, also through a division that always ends within its scale, such as `cents / 100`.

pub mod sum;
mod text;

use std::sync::LazyLock;

use ethnum::I256;
use num_bigint::BigInt;

use crate::decimal::MAX_DIGITS;
use crate::number::Rounding;

/// Most significant digits. They hold the product of any two decimals.
const DIGITS: i32 = 76;
/// The significant digits of a quotient, and of what is calculated from one.
const QUOTIENT_DIGITS: i32 = 38;
/// The least significant digits of a quotient in PostgreSQL, and the digits of a group there.
const QUOTIENT_LEAST: i32 = 16;
const GROUP: i32 = 4;
/// Of [`QUOTIENT_DIGITS`], so many are beyond the reach of a few roundings.
const SAFE_DIGITS: i32 = 35;
/// No quotient comes that close to a number of so few digits by chance.
const SHORT_DIGITS: i32 = 24;
/// With at most so many whole digits, the digits of a quotient include 20 fractional ones.
const MODERATE: i32 = 18;
/// The first digit is at most so many places from the point. That includes all floats.
const RANGE: i32 = 400;

static POWERS: LazyLock<[I256; DIGITS as usize + 1]> =
    LazyLock::new(|| std::array::from_fn(|exponent| I256::new(10).pow(exponent as u32)));

/// `mantissa * 10^exponent`. An operation gives `None` if its result has too many digits or is out of range.
///
/// ```
/// use cortado_types::Numeric;
///
/// let price = Numeric::of_decimal(15, 2).divided(Numeric::of_decimal(1_000_000, 0)).unwrap();
/// assert_eq!(price.times(Numeric::of_decimal(2_000_000, 0)).unwrap().to_decimal(1), Some(3));
/// ```
#[derive(Clone, Copy, Debug, Default)]
pub struct Numeric {
    mantissa: I256,
    exponent: i32,
}

impl Numeric {
    fn new(mantissa: I256, exponent: i32) -> Option<Self> {
        if mantissa == 0 {
            return Some(Self::default());
        }
        let number = Self { mantissa, exponent };
        let digits = number.digits();
        (digits <= DIGITS && (digits + exponent).abs() <= RANGE).then_some(number)
    }

    /// The decimal with this mantissa and so many fractional digits.
    pub fn of_decimal(mantissa: i128, scale: u8) -> Self {
        Self { mantissa: mantissa.into(), exponent: -i32::from(scale) }
    }

    /// The decimal whose mantissa is `carry * 2^128 + rest`.
    pub fn of_sum((carry, rest): (i64, i128), scale: u8) -> Self {
        Self { mantissa: (I256::from(carry) << 128) + rest, exponent: -i32::from(scale) }
    }

    /// The mantissa of the equal decimal with this scale, if there is one.
    pub fn to_decimal(self, scale: u8) -> Option<i128> {
        let mantissa = self.mantissa_at(-i32::from(scale))?;
        (mantissa.abs() < POWERS[usize::from(MAX_DIGITS)]).then(|| mantissa.as_i128())
    }

    /// Its mantissa, and its exponent of ten.
    pub fn parts(self) -> (BigInt, i32) {
        (BigInt::from_signed_bytes_le(&self.mantissa.to_le_bytes()), self.exponent)
    }

    /// -1, 0 or 1.
    pub fn sign(self) -> i128 {
        self.mantissa.signum128()
    }

    /// A whole power, with the digits of a quotient.
    pub fn raised(self, exponent: i64) -> Option<Self> {
        let one = Self::of_decimal(1, 0);
        let power = (0..u64::BITS).rev().try_fold(one, |power, bit| {
            let square = power.times_approximately(power)?;
            if exponent.unsigned_abs() >> bit & 1 == 0 {
                Some(square)
            } else {
                square.times_approximately(self)
            }
        })?;
        if exponent < 0 { one.divided(power) } else { Some(power) }
    }

    pub fn negated(self) -> Self {
        Self { mantissa: -self.mantissa, ..self }
    }

    pub fn absolute(self) -> Self {
        Self { mantissa: self.mantissa.abs(), ..self }
    }

    /// The exact sum.
    pub fn plus(self, other: Self) -> Option<Self> {
        let (left, right, exponent) = self.aligned(other)?;
        Self::new(left + right, exponent)
    }

    /// The exact product. If only its fraction is too long, it has the digits of a quotient.
    pub fn times(self, other: Self) -> Option<Self> {
        let product = |l: Self, r: Self| {
            Self::new(l.mantissa.checked_mul(r.mantissa)?, l.exponent + r.exponent)
        };
        product(self, other).or_else(|| product(self.trimmed(), other.trimmed())).or_else(|| {
            product(self.approximated()?, other.approximated()?)?
                .approximated()
                .filter(Self::is_moderate)
        })
    }

    /// The quotient without its fraction, and the remainder.
    pub fn divided_whole(self, other: Self) -> Option<(Self, Self)> {
        let (left, right, exponent) = self.aligned(other)?;
        Self::new(left.checked_div(right)?, 0).zip(Self::new(left % right, exponent))
    }

    /// The quotient with 38 significant digits, rounded half to even.
    pub fn divided(self, other: Self) -> Option<Self> {
        let other = other.approximated().filter(|other| other.sign() != 0)?;
        let mut shift = other.digits() + QUOTIENT_DIGITS - self.digits();
        let dividend = self.mantissa * POWERS[shift.max(0) as usize] * other.sign();
        let mut divisor = other.mantissa.abs() * POWERS[(-shift).max(0) as usize];
        if dividend.abs() >= divisor * POWERS[QUOTIENT_DIGITS as usize] {
            (divisor, shift) = (divisor * 10, shift - 1);
        }
        Self::new(divide(dividend, divisor, Rounding::Even), self.exponent - other.exponent - shift)
            .map(Self::settled)
    }

    /// The quotient as PostgreSQL has it: rounded half away from zero, to at least 16 significant digits, and to at least
    /// the fractional digits of the operands and of `scale`. If that needs more than 76 digits, it is [`Numeric::divided`].
    pub fn divided_to(self, other: Self, scale: u8) -> Option<Self> {
        let (dividend, divisor) = (self.trimmed(), other.trimmed());
        if dividend.sign() == 0 || divisor.sign() == 0 {
            return self.divided(other);
        }
        let ((left, left_group), (right, right_group)) = (dividend.lead(), divisor.lead());
        let weight = left - right - i32::from(left_group <= right_group);
        let scale = (QUOTIENT_LEAST - GROUP * weight)
            .max(scale.into())
            .max(-dividend.exponent)
            .max(-divisor.exponent);
        let rounded = || {
            let exponent = dividend.exponent.min(divisor.exponent - scale);
            let (dividend, by) =
                (dividend.mantissa_at(exponent)?, divisor.mantissa_at(exponent + scale)?);
            Self::new(divide(dividend * divisor.sign(), by.abs(), Rounding::Nearest), -scale)
        };
        rounded().or_else(|| self.divided(other))
    }

    /// The place and the value of its first digit in the base 10,000, in which PostgreSQL keeps numbers.
    fn lead(self) -> (i32, I256) {
        let weight = (self.magnitude() - 1).div_euclid(GROUP);
        let (size, by) = (self.mantissa.abs(), self.exponent - GROUP * weight);
        let power = POWERS[by.unsigned_abs() as usize];
        (weight, if by < 0 { size / power } else { size * power })
    }

    /// The sum with the digits of a quotient.
    pub fn plus_approximately(self, other: Self) -> Option<Self> {
        let far_apart = || {
            let scale = DIGITS - 2 - self.magnitude().max(other.magnitude());
            self.rounded(Rounding::Even, scale)?.plus(other.rounded(Rounding::Even, scale)?)
        };
        self.plus(other).or_else(far_apart)?.approximated().map(Self::settled)
    }

    /// The product with the digits of a quotient.
    pub fn times_approximately(self, other: Self) -> Option<Self> {
        self.approximated()?.times(other.approximated()?)?.approximated().map(Self::settled)
    }

    /// The number with at most so many fractional digits. With less than none, its last whole digits are zeros.
    pub fn rounded(self, rounding: Rounding, scale: i32) -> Option<Self> {
        let mantissa = match -scale - self.exponent {
            ..=0 => return Some(self),
            cut @ 1..=DIGITS => divide(self.mantissa, POWERS[cut as usize], rounding),
            _ => divide(self.sign().into(), POWERS[1], rounding),
        };
        Self::new(mantissa, -scale)
    }

    fn approximated(self) -> Option<Self> {
        let rounded = self.rounded(Rounding::Even, QUOTIENT_DIGITS - self.magnitude())?;
        // Rounding up may give a power of ten, which has one more digit.
        Some(if rounded.digits() > QUOTIENT_DIGITS { rounded.trimmed() } else { rounded })
    }

    /// The short number from which only rounding errors keep it, or else itself. So a third times three is one, and a
    /// prorated half cent rounds up.
    fn settled(self) -> Self {
        if self.digits() <= SAFE_DIGITS || !self.is_moderate() {
            return self;
        }
        let near = self.rounded(Rounding::Even, SAFE_DIGITS - self.magnitude());
        near.filter(|near| near.mantissa % POWERS[(SAFE_DIGITS - SHORT_DIGITS) as usize] == 0)
            .unwrap_or(self)
    }

    fn is_moderate(&self) -> bool {
        self.magnitude() <= MODERATE
    }

    fn digits(self) -> i32 {
        let size = self.mantissa.unsigned_abs();
        // 1233 / 4096 is the logarithm of two, so this is the number of digits, or one less.
        let least = (((I256::BITS - size.leading_zeros()) * 1233) >> 12) as usize;
        least as i32 + i32::from(POWERS.get(least).is_some_and(|power| size >= power.as_u256()))
    }

    /// The place of its first digit: 1 for ones, 0 for tenths.
    fn magnitude(self) -> i32 {
        self.digits() + self.exponent
    }

    /// The same number without zeros at the end of its mantissa.
    fn trimmed(mut self) -> Self {
        while self.mantissa != 0 && self.mantissa % 10 == 0 {
            self = Self { mantissa: self.mantissa / 10, exponent: self.exponent + 1 };
        }
        self
    }

    /// The mantissa of the same number with another exponent.
    fn mantissa_at(self, exponent: i32) -> Option<I256> {
        let by = self.exponent - exponent;
        if by == 0 || self.mantissa == 0 {
            return Some(self.mantissa);
        }
        let power = *POWERS.get(by.unsigned_abs() as usize)?;
        match by > 0 {
            true => (self.digits() + by <= DIGITS).then(|| self.mantissa * power),
            false => (self.mantissa % power == 0).then(|| self.mantissa / power),
        }
    }

    /// The mantissas of two numbers at one exponent, and that exponent.
    fn aligned(self, other: Self) -> Option<(I256, I256, i32)> {
        let aligned = |l: Self, r: Self| {
            let exponents = [l, r]
                .into_iter()
                .filter(|number| number.sign() != 0)
                .map(|number| number.exponent);
            let exponent = exponents.min().unwrap_or(0);
            Some((l.mantissa_at(exponent)?, r.mantissa_at(exponent)?, exponent))
        };
        aligned(self, other).or_else(|| aligned(self.trimmed(), other.trimmed()))
    }
}

impl PartialEq for Numeric {
    fn eq(&self, other: &Self) -> bool {
        self.aligned(*other).is_some_and(|(left, right, _)| left == right)
    }
}

/// The rounded quotient. The divisor is positive.
fn divide(dividend: I256, divisor: I256, rounding: Rounding) -> I256 {
    let (floor, rest) = dividend.div_rem_euclid(divisor);
    let is_odd = floor.as_u8() % 2 == 1;
    floor
        + I256::from(rest != 0 && rounding.goes_up(rest.cmp(&(divisor - rest)), floor < 0, is_odd))
}

#[cfg(test)]
mod tests;
