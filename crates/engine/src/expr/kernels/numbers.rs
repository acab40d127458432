//! Functions of numbers.

use super::{Operand, checked};
use crate::batch::Column;
use crate::expr::floats::zip;
use crate::expr::function::{FloatFunction, Rounding};
use crate::types::Type;

pub(in crate::expr) fn absolute(operand: Operand<'_>, rows: usize, ty: Type) -> Column {
    checked(operand.states().to_vec(), rows, ty, |row| operand.number(row).checked_abs())
}

/// Logarithms and the like come from one portable implementation, since those of operating systems differ
/// in the last bit.
pub(in crate::expr) fn float(function: FloatFunction, operand: Operand<'_>, rows: usize) -> Column {
    let f: fn(f64) -> f64 = match function {
        FloatFunction::Round(Rounding::Floor) => f64::floor,
        FloatFunction::Round(Rounding::Ceiling) => f64::ceil,
        FloatFunction::Round(Rounding::Nearest) => f64::round,
        FloatFunction::SquareRoot => libm::sqrt,
        FloatFunction::Logarithm => libm::log,
        FloatFunction::Exponential => libm::exp,
    };
    zip(operand, operand, rows, |value, _| f(value))
}

/// Divides by one power of ten, rounds, and multiplies by another.
pub(in crate::expr) fn round(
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
        Rounding::Nearest => {
            let half = by / 2;
            rest > half || (rest == half && half > 0 && value > 0)
        }
    };
    floor + i128::from(up)
}
