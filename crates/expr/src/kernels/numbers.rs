//! Functions of numbers.

pub(crate) mod exact;

use cortado_types::Type;
use cortado_types::batch::Column;

use super::{Operand, checked, combine};
use crate::arguments::Arguments;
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

pub(crate) fn float(function: FloatFunction, operand: Operand<'_>, rows: usize) -> Column {
    match function {
        FloatFunction::Round(rounding) => {
            zip(operand, operand, rows, |value, _| whole(rounding)(value))
        }
        FloatFunction::Digits(rounding, digits) => to_digits(rounding, digits, operand, rows),
    }
}

fn whole(rounding: Rounding) -> fn(f64) -> f64 {
    match rounding {
        Rounding::Floor => f64::floor,
        Rounding::Ceiling => f64::ceil,
        Rounding::Nearest => f64::round,
        Rounding::Even => f64::round_ties_even,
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
pub(crate) fn round(rounding: Rounding, by: i128, times: i128, args: &Arguments<'_>) -> Column {
    let operand = args.one();
    checked(operand.states().to_vec(), args.rows, args.gives, |row| {
        round_one(rounding, operand.number(row), by).checked_mul(times)
    })
}

/// The rounded quotient; the divisor is positive.
fn round_one(rounding: Rounding, value: i128, by: i128) -> i128 {
    let floor = value.div_euclid(by);
    let rest = value.rem_euclid(by);
    let up = rest != 0 && rounding.goes_up(rest.cmp(&(by - rest)), floor < 0, floor % 2 != 0);
    floor + i128::from(up)
}
