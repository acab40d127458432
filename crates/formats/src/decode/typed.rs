//! Reads a column of a batch of columns. Its numbers become the plan's values directly where that gives the same as
//! reading their spelling. Otherwise they are spelled, and read like the fields of a file.

use cortado_types::batch::{self, Column, Span};
use cortado_types::{Type, float, instant};

use super::columns::{ColumnReader, NULL_SPAN, Nulls};
use super::value::ValueProblem;
use crate::columns::{Kind, Values};

/// The column, if no value needs to be spelled. Then `values` has no numbers left.
pub(super) fn direct(
    reader: ColumnReader<'_>,
    values: &mut Values<'_>,
    mut on_problem: impl FnMut(usize, ValueProblem),
) -> Option<Column> {
    let ColumnReader { column, files, .. } = reader;
    if files.null.is_some() || files.unit_of(&column.name).is_some() || column.has_format() {
        return None;
    }
    let batch::Values::Numbers(numbers) = &mut values.column.values else { return None };
    let rows = numbers.len();
    let converted = match (values.kind, column.ty.ty) {
        (Kind::Decimal(from), Type::Int | Type::Decimal(_)) => {
            let factor = 10_u64.checked_pow(column.ty.ty.scale()?.checked_sub(from)?.into())?;
            let limit = 10_u64.checked_pow(column.digits.into()).unwrap_or(u64::MAX).min(1 << 63);
            let most = numbers.iter().fold(0, |most, number| most.max(number.unsigned_abs()));
            most.max(1).checked_mul(factor).filter(|most| *most < limit)?;
            if factor > 1 {
                numbers.iter_mut().for_each(|number| *number *= factor as i64);
            }
            std::mem::take(numbers)
        }
        (Kind::Date, Type::Date) if numbers.iter().all(|day| instant::is_day(*day)) => {
            std::mem::take(numbers)
        }
        (Kind::Bool, Type::Bool) => numbers.iter().map(|number| i64::from(*number != 0)).collect(),
        (Kind::Float, Type::Float) => numbers
            .iter()
            .map(|bits| float::pack(f64::from_bits(bits.cast_unsigned())))
            .collect::<Option<_>>()?,
        (Kind::Timestamp { unit, is_utc }, Type::Timestamp) if is_utc || !column.has_zone() => {
            let instant =
                |number: &i64| instant::from_nanos(i128::from(*number) * i128::from(unit));
            numbers.iter().map(instant).collect::<Option<_>>()?
        }
        _ => return None,
    };
    let (mut nulls, mut converted): (_, Vec<i64>) = (Nulls::new(column.ty.nullable), converted);
    for row in values.nulls() {
        converted[row] = 0;
        nulls.add(row).unwrap_or_else(|problem| on_problem(row, problem));
    }
    Some(Column { values: batch::Values::Numbers(converted), states: nulls.close(rows) })
}

/// The spans of the values' spellings: of texts in the payload, and of numbers in the side buffer.
pub(super) fn spans(values: &Values<'_>, payload: &[u8], side: &mut Vec<u8>) -> Vec<Span> {
    let mut spans: Vec<Span> = match &values.column.values {
        batch::Values::Texts(spans) => {
            // The texts are a part of the payload.
            let base = (values.texts.as_ptr().addr() - payload.as_ptr().addr()) as u32;
            spans.iter().map(|(start, end)| (base + start, base + end)).collect()
        }
        batch::Values::Numbers(numbers) => {
            let span = |number: &i64| {
                let start = payload.len() + side.len();
                values.kind.spell(*number, side);
                (start as u32, (payload.len() + side.len()) as u32)
            };
            numbers.iter().map(span).collect()
        }
        batch::Values::Wide(_) => unreachable!("long numbers are sent as texts"),
    };
    values.nulls().for_each(|row| spans[row] = NULL_SPAN);
    spans
}
