//! Converts values to other types.

use cortado_types::batch::{Column, ERROR, NULL, VALUE, Values};
use cortado_types::interval::{DAY, Interval};
use cortado_types::json::Json;
use cortado_types::number::{Rounding, Spelling, power_of_ten};
use cortado_types::wire::Cell;
use cortado_types::zoned::TimeZone;
use cortado_types::{Item, Numeric, PRINTED_BYTES, Type, array, decimal, float, instant, postgres};

use super::rowwise::{Computed, Row, value};
use super::{Operand, checked};
use crate::arena::{Built, Full, StringArena};
use crate::arguments::Arguments;

/// The text of each value.
pub(crate) fn to_text(args: &Arguments<'_>, arena: &mut StringArena<'_>) -> Built {
    let (operand, from) = (args.one(), args.types[0]);
    let (mut spans, mut text) = (vec![(0, 0); args.rows], Vec::new());
    for (row, span) in spans.iter_mut().enumerate() {
        if operand.state(row) == VALUE {
            text.clear();
            match from.is_bytes() {
                true => {
                    let value = Cell::Text(arena.get(operand.span(row)));
                    if from.is_compound() && from.printed_bytes(value) > PRINTED_BYTES {
                        return Err(Full);
                    }
                    from.write_cell(value, &mut text);
                }
                false => from.write(operand.number(row), &mut text),
            }
            arena.push(&text)?;
            *span = arena.close();
        }
    }
    Ok(Column { values: Values::Texts(spans), states: operand.states().to_vec() })
}

/// Converts texts and numbers to a type whose values are numbers. A decimal gets at most so many digits.
pub(crate) fn convert(digits: u8, args: &Arguments<'_>) -> Column {
    let (operand, texts, from, to) = (args.one(), args.texts, args.types[0], args.gives);
    let scale = to.scale().unwrap_or(0);
    let factor = power_of_ten(scale - from.scale().unwrap_or(0).min(scale));
    let limit = power_of_ten(digits).unwrap_or(i128::MAX);
    checked(operand.states().to_vec(), args.rows, to, |row| {
        let value = match from {
            Type::Text if to == Type::Uuid => return read(texts.get(operand.span(row)), to),
            Type::Text => read(texts.get(operand.span(row)), to)?,
            Type::Numeric(_) | Type::Quotient(_) => {
                let value = Numeric::decode(texts.get(operand.span(row)))?;
                match to {
                    Type::Float => float::pack(value.to_float())?.into(),
                    _ => value.rounded(Rounding::Nearest, scale.into())?.to_decimal(scale)?,
                }
            }
            Type::Float if to == Type::Int => {
                let value = float::unpack(operand.narrow(row)).round_ties_even();
                // What is beyond 64 bits stays so.
                value as i128
            }
            Type::Float => {
                let mut text = Vec::new();
                float::write(operand.narrow(row), &mut text);
                decimal::parse_rounded(&text, scale).ok()?
            }
            _ => operand.number(row).checked_mul(factor?)?,
        };
        (value.checked_abs()? < limit).then_some(value)
    })
}

/// Converts from or to a compound type. A second argument names the zone.
pub(crate) fn compound<'a>(row: &Row<'a>, to: Type, digits: u8) -> Computed<'a> {
    let (from, zone, limit) = (row.types()[0], row.zone(1), power_of_ten(digits)?);
    let converted = match (from, to) {
        (Type::Array(from), Type::Array(to)) => {
            let convert = |item: Option<Item<'_>>| {
                item.map_or(Some(None), |item| {
                    value(single(item.cell(), [from.into(), to.into()], zone)?)
                })
            };
            array::of(row.items(0).map(convert).collect::<Option<Vec<_>>>()?).into()
        }
        _ => single(row.cell(0)?, [from, to], zone)?,
    };
    let is_long = matches!(to.element(), Some(Type::Decimal(_)))
        && array::items(converted.bytes())
            .any(|item| matches!(item, Some(Item::Number(number)) if number.abs() >= limit));
    if is_long { None } else { value(converted) }
}

/// Most values are converted through their text.
fn single(cell: Cell<'_>, [from, to]: [Type; 2], zone: Option<&TimeZone>) -> Option<Item<'static>> {
    let (own, mut text) = (Item::from(cell), Vec::new());
    match (from, to, cell) {
        (Type::Bool, Type::Text, _) => from.write_cell(cell, &mut text),
        (_, Type::Text, _) => from.write_item(cell, zone, &mut text),
        (Type::NamedOid, Type::Int, _) => {
            return Some(postgres::oid_and_name(own.bytes()).0.into());
        }
        (Type::Interval, Type::Time, _) => {
            return Some(Interval::decode(own.bytes())?.nanos.rem_euclid(DAY).into());
        }
        (Type::Json, Type::Bool, _) if !matches!(Json::decode(own.bytes())?, Json::Bool(_)) => {
            return None;
        }
        (Type::Float, Type::Int, Cell::Number(packed)) => {
            text = float::unpack(packed as i64).round_ties_even().to_string().into()
        }
        _ => from.unrounded().write_item(cell, zone, &mut text),
    }
    let read_as = if to == Type::Int && from.is_number() { Type::Decimal(0) } else { to };
    match read_as.read(&text, zone.unwrap_or(&TimeZone::UTC))? {
        Item::Number(number) => to.has(number).then_some(number.into()),
        Item::Bytes(bytes) => Some(bytes.into_owned().into()),
    }
}

/// Turns the values of a cast into errors if their texts are only loosely of its type.
pub(crate) fn refuse_loose(column: &mut Column, args: &Arguments<'_>) {
    let (operand, rows) = (args.one(), args.rows);
    for row in (0..rows).filter(|row| operand.state(*row) == VALUE) {
        if !args.gives.is_strictly(args.texts.get(operand.span(row))) {
            column.states.resize(rows, VALUE);
            column.states[row] = ERROR;
        }
    }
}

/// The integers that fit so many bits.
pub(crate) fn narrow(operand: Operand<'_>, bits: u8, rows: usize) -> Column {
    let limit = 1_i128 << bits.clamp(1, 64).saturating_sub(1);
    checked(operand.states().to_vec(), rows, Type::Int, |row| {
        Some(operand.number(row)).filter(|value| (-limit..limit).contains(value))
    })
}

/// Turns the errors of a cast into nulls. Those of its operand stay.
pub(crate) fn excuse(mut column: Column, operand: Operand<'_>) -> Column {
    for (row, state) in column.states.iter_mut().enumerate() {
        if *state == ERROR && operand.state(row) != ERROR {
            *state = NULL;
        }
    }
    column
}

/// Reads a text, blanks around it left out.
fn read(text: &[u8], to: Type) -> Option<i128> {
    let text = text.trim_ascii();
    match to {
        Type::Int | Type::Decimal(_) => decimal::parse_rounded(text, to.scale()?).ok(),
        Type::Float => float::parse(text, Spelling::PLAIN).ok().map(i128::from),
        // A date may have a time behind it.
        Type::Date => instant::parse(text).map(|instant| i128::from(instant::parts(instant).0)),
        _ => to.literal(text)?.0,
    }
}
