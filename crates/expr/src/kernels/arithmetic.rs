//! Arithmetic of whole numbers and decimals. A column is first calculated in 64 bits, and again in 128 if a row
//! overflows.

use cortado_types::batch::{Column, VALUE, Values};
use cortado_types::{Type, number};

use super::{Operand, checked, combine, numbers, zip};
use crate::program::Arithmetic;

/// A whole number beyond 64 bits or a decimal beyond 38 digits is an error. A quotient first multiplies its
/// numerator by `10^shift`.
pub(crate) fn calculate(
    op: Arithmetic,
    l: Operand<'_>,
    r: Operand<'_>,
    rows: usize,
    shift: u8,
    ty: Type,
) -> Column {
    if let Some(column) = narrow(op, l, r, rows) {
        return column;
    }
    let factor = number::power_of_ten(shift);
    checked(combine(l, r), rows, ty, |row| {
        let (l, r) = (l.number(row), r.number(row));
        match op {
            Arithmetic::Add => l.checked_add(r),
            Arithmetic::Subtract => l.checked_sub(r),
            Arithmetic::Multiply => l.checked_mul(r),
            Arithmetic::Remainder => l.checked_rem(r),
            Arithmetic::Divide => number::quotient(l, factor?, r),
        }
    })
}

/// Sums, differences and products, if 64 bits suffice for all rows. The loops have no branches.
fn narrow(op: Arithmetic, l: Operand<'_>, r: Operand<'_>, rows: usize) -> Option<Column> {
    if l.is_wide() || r.is_wide() {
        return None;
    }
    // It is negative after an overflow.
    let mut overflow = 0;
    let mut values = match op {
        Arithmetic::Add => zip(l, r, rows, |l, r| {
            let sum = l.wrapping_add(r);
            overflow |= (l ^ sum) & (r ^ sum);
            sum
        }),
        Arithmetic::Subtract => zip(l, r, rows, |l, r| {
            let difference = l.wrapping_sub(r);
            overflow |= (l ^ r) & (l ^ difference);
            difference
        }),
        Arithmetic::Multiply => zip(l, r, rows, |l, r| {
            let (product, overflows) = l.overflowing_mul(r);
            overflow |= -i64::from(overflows);
            product
        }),
        Arithmetic::Divide | Arithmetic::Remainder => return None,
    };
    let states = combine(l, r);
    for (value, state) in values.iter_mut().zip(&states) {
        *value = if *state == VALUE { *value } else { 0 };
    }
    (overflow >= 0).then(|| numbers(values, states))
}

pub(crate) fn rescale(operand: Operand<'_>, rows: usize, factor: i128, ty: Type) -> Column {
    calculate(Arithmetic::Multiply, operand, Operand::Number(factor), rows, 0, ty)
}

/// Multiplies mantissas so that they can be compared with those of more fractional digits. What leaves 128
/// bits stays at their end: that is beyond the other side, which has at most 38 digits.
pub(crate) fn align(operand: Operand<'_>, rows: usize, factor: i128) -> Column {
    narrow(Arithmetic::Multiply, operand, Operand::Number(factor), rows).unwrap_or_else(|| {
        let aligned = (0..rows).map(|row| operand.number(row).saturating_mul(factor));
        Column { values: Values::Wide(aligned.collect()), states: operand.states().to_vec() }
    })
}
