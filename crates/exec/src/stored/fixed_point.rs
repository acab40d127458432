//! A batch stores numerics as decimals if all of them fit the scale of their type. So a column of decimals becomes one
//! of numerics without a change to its batches, and stays as it is while new values fit.
//!
//! A load computes numerics. A hidden column of truth values tells whether any of them did not fit, and only then does
//! the table's type change.

use cortado_types::batch::{Column, Values};
use cortado_types::wire::Cell;
use cortado_types::{Numeric, Type};

use crate::chunk::Vector;

/// The equal decimals with their type, if the vector has numerics that all fit.
pub(super) fn decimals(vector: &Vector, ty: Type, rows: usize) -> Option<(Vector, Type)> {
    let scale = ty.shown_scale().filter(|_| ty.is_numeric())?;
    let mantissa = |row| match vector.cell(row) {
        Some(Cell::Text(bytes)) => Numeric::decode(bytes)?.to_decimal(scale),
        _ => Some(0),
    };
    let values = Values::Wide((0..rows).map(mantissa).collect::<Option<_>>()?);
    let column = Column { values, states: vector.column.states.clone() };
    Some((Vector { column, texts: Default::default() }, Type::Decimal(scale)))
}

/// The numerics that are equal to some decimals.
pub(super) fn numerics(decimals: Vector, scale: u8, rows: usize) -> Vector {
    let mut bytes = Vec::new();
    let span = |row| {
        let start = bytes.len() as u32;
        if let Some(Cell::Number(mantissa)) = decimals.cell(row) {
            Numeric::of_decimal(mantissa, scale).encode(&mut bytes);
        }
        (start, bytes.len() as u32)
    };
    let values = Values::Texts((0..rows).map(span).collect());
    Vector { column: Column { values, states: decimals.column.states }, texts: bytes.into() }
}
