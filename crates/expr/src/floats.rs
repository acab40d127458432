//! The inner loops over floats. A result that is not finite is an arithmetic error of its row. The
//! operations here give the same bits on every machine; IEEE 754 defines each of them.

use cortado_types::batch::{Column, ERROR, VALUE, Values};
use cortado_types::float::{nearest, pack, unpack};

use crate::kernels::{Operand, combine};
use crate::program::Arithmetic;

/// Applies `f` to two columns of floats.
pub(super) fn zip(
    l: Operand<'_>,
    r: Operand<'_>,
    rows: usize,
    f: impl Fn(f64, f64) -> f64,
) -> Column {
    let mut states = combine(l, r);
    let mut values = vec![0; rows];
    for (row, value) in values.iter_mut().enumerate() {
        if states.get(row).is_some_and(|state| *state != VALUE) {
            continue;
        }
        match pack(f(unpack(l.narrow(row)), unpack(r.narrow(row)))) {
            Some(result) => *value = result,
            None => {
                states.resize(rows, VALUE);
                states[row] = ERROR;
            }
        }
    }
    Column { values: Values::Numbers(values), states }
}

pub(super) fn arithmetic(op: Arithmetic, l: Operand<'_>, r: Operand<'_>, rows: usize) -> Column {
    match op {
        Arithmetic::Add => zip(l, r, rows, |l, r| l + r),
        Arithmetic::Subtract => zip(l, r, rows, |l, r| l - r),
        Arithmetic::Multiply => zip(l, r, rows, |l, r| l * r),
        Arithmetic::Divide => zip(l, r, rows, |l, r| l / r),
        Arithmetic::Remainder => zip(l, r, rows, |l, r| l % r),
    }
}

/// Whole numbers and decimals as the nearest floats.
pub(super) fn from_numbers(operand: Operand<'_>, rows: usize, scale: u8) -> Column {
    let packed = |row| pack(nearest(operand.number(row), scale)).unwrap_or_default();
    Column {
        values: Values::Numbers((0..rows).map(packed).collect()),
        states: operand.states().to_vec(),
    }
}
