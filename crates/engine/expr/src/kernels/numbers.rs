//! Functions of numbers.

use cortado_types::Type;
use cortado_types::batch::Column;

use super::{Operand, checked, combine};
use crate::floats::zip;
use crate::function::{FloatFunction, Rounding};

pub(crate) fn absolute(operand: Operand<'_>, rows: usize, ty: Type) -> Column {
    checked(operand.states().to_vec(), rows, ty, |row| operand.number(row).checked_abs())
}

/// The number that stands for a float has the float's sign.
pub(crate) fn sign(operand: Operand<'_>, rows: usize) -> Column {
    checked(operand.states().to_vec(), rows, Type::Int, |row| Some(operand.number(row).signum()))
}

/// The quotient without its fraction.
pub(crate) fn quotient([l, r]: [Operand<'_>; 2], rows: usize, ty: Type) -> Column {
    checked(combine(l, r), rows, ty, |row| l.number(row).checked_div(r.number(row)))
}

pub(crate) fn power([base, exponent]: [Operand<'_>; 2], rows: usize) -> Column {
    zip(base, exponent, rows, libm::pow)
}

/// Logarithms and the like come from one portable implementation, since those of operating systems differ
/// in the last bit.
pub(crate) fn float(function: FloatFunction, operand: Operand<'_>, rows: usize) -> Column {
    let f: fn(f64) -> f64 = match function {
        FloatFunction::Round(rounding) => whole(rounding),
        FloatFunction::Digits(rounding, digits) => {
            return to_digits(rounding, digits, operand, rows);
        }
        FloatFunction::SquareRoot => libm::sqrt,
        FloatFunction::Logarithm => libm::log,
        FloatFunction::Logarithm10 => libm::log10,
        FloatFunction::Logarithm2 => libm::log2,
        FloatFunction::Exponential => libm::exp,
    };
    zip(operand, operand, rows, |value, _| f(value))
}

fn whole(rounding: Rounding) -> fn(f64) -> f64 {
    match rounding {
        Rounding::Floor => f64::floor,
        Rounding::Ceiling => f64::ceil,
        Rounding::Nearest => f64::round,
        Rounding::TowardZero => f64::trunc,
    }
}

/// Rounds floats to decimal digits. One that is too large to be scaled has no fraction.
fn to_digits(rounding: Rounding, digits: i8, operand: Operand<'_>, rows: usize) -> Column {
    let (whole, unit) = (whole(rounding), libm::pow(10.0, digits.unsigned_abs().into()));
    zip(operand, operand, rows, |value, _| match value * unit {
        _ if digits < 0 => whole(value / unit) * unit,
        scaled if scaled.is_finite() => whole(scaled) / unit,
        _ => value,
    })
}

/// Divides by one power of ten, rounds, and multiplies by another.
pub(crate) fn round(
    rounding: Rounding,
    (by, times): (i128, i128),
    operand: Operand<'_>,
    rows: usize,
    ty: Type,
) -> Column {
    checked(operand.states().to_vec(), rows, ty, |row| {
        round_one(rounding, operand.number(row), by).checked_mul(times)
    })
}

/// The rounded quotient; the divisor is 1 or even.
fn round_one(rounding: Rounding, value: i128, by: i128) -> i128 {
    let floor = value.div_euclid(by);
    let rest = value.rem_euclid(by);
    let up = match rounding {
        Rounding::Floor => false,
        Rounding::Ceiling => rest > 0,
        Rounding::TowardZero => rest > 0 && value < 0,
        Rounding::Nearest => {
            let half = by / 2;
            rest > half || (rest == half && half > 0 && value > 0)
        }
    };
    floor + i128::from(up)
}
