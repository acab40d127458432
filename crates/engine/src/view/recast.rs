//! Gives a stored state or value another type of number.

use cortado_exec::accumulate::Accumulator;
use cortado_expr::{Aggregate, State};
use cortado_types::numeric::sum::Sum;
use cortado_types::wire::{Cell, Reader, put_nullable, put_uint};
use cortado_types::{Numeric, Type, ValueReader, float};
use serde::{Deserialize, Serialize};

use super::histogram::Histogram;

/// The types that decide the bytes of an aggregate's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StateTypes {
    input: Type,
    order: Option<Type>,
}

impl StateTypes {
    pub(super) fn of(aggregate: &Aggregate) -> Self {
        Self { input: aggregate.input.ty, order: aggregate.order.map(|order| order.ty.ty) }
    }

    /// The same aggregate over these types.
    pub(super) fn applied_to(self, mut aggregate: Aggregate) -> Aggregate {
        aggregate.input.ty = self.input;
        if let Some((order, ty)) = aggregate.order.as_mut().zip(self.order) {
            order.ty.ty = ty;
        }
        aggregate
    }
}

/// The value of a number; `None` for other types.
pub(super) fn exact(cell: Cell<'_>, ty: Type) -> Option<Numeric> {
    match cell {
        Cell::Number(bits) if ty == Type::Float => Numeric::of_float(float::unpack(bits as i64)),
        Cell::Number(mantissa) => Some(Numeric::of_decimal(mantissa, ty.scale()?)),
        Cell::Text(bytes) => Numeric::decode(bytes).filter(|_| ty.is_numeric()),
    }
}

/// A number as a value of a type; `None` if it does not fit.
fn cell_of(number: Numeric, ty: Type, buffer: &mut Vec<u8>) -> Option<Cell<'_>> {
    Some(match ty.scale() {
        Some(scale) => {
            Cell::Number(number.to_decimal(scale).filter(|fits| ty != Type::Int || ty.has(*fits))?)
        }
        None if ty == Type::Float => Cell::Number(float::pack(number.to_float())?.into()),
        None => {
            buffer.clear();
            number.encode(buffer);
            Cell::Text(buffer)
        }
    })
}

/// Reads a value, and gives it another type.
fn read_as<'r: 'c, 'c>(
    reader: &mut Reader<'r>,
    [from, to]: [Type; 2],
    buffer: &'c mut Vec<u8>,
) -> Option<Cell<'c>> {
    let cell = reader.cell(from.is_bytes()).ok()?;
    if from == to || !from.is_number() {
        Some(cell)
    } else {
        cell_of(exact(cell, from)?, to, buffer)
    }
}

/// Whether [`state`] works for all states whose values fit.
pub(super) fn is_possible(from: &Aggregate, to: &Aggregate) -> bool {
    let (old, new) = (from.input.ty, to.input.ty);
    match to.kind.rule().state {
        _ if old == new || to.selection.is_some() => true,
        State::Sum => old != Type::Float,
        State::Moments => match (old.scale(), new.scale()) {
            (Some(old), Some(new)) => old <= new,
            (Some(old), None) => old == 0 || new.is_numeric(),
            (None, _) => old.is_numeric() && new.is_numeric(),
        },
        _ => true,
    }
}

/// The state of an aggregate as that of one with the same meaning; `None` if a value does not fit.
pub(super) fn state(state: &[u8], from: &Aggregate, to: &Aggregate) -> Option<Vec<u8>> {
    let (types, mut reader) = ([from.input.ty, to.input.ty], Reader(state));
    let count = reader.uint().ok()?;
    if count == 0 || StateTypes::of(from) == StateTypes::of(to) {
        return Some(state.to_vec());
    }
    if !is_possible(from, to) {
        return None;
    }
    let (mut out, mut buffer, mut key_buffer) = (Vec::new(), Vec::new(), Vec::new());
    if to.selection.is_some() {
        let mut histogram = Histogram::default();
        for _ in 0..count {
            let value = read_as(&mut reader, types, &mut buffer)?;
            histogram.add(value, reader.uint().ok()?);
        }
        histogram.encode(&mut out);
        return Some(out);
    }
    let mut new = one_group(to);
    match to.kind.rule().state {
        State::Nothing | State::List | State::Pairs => return Some(state.to_vec()),
        State::Moments => {
            let mut old = one_group(from);
            old.merge(0, &mut Reader(state)).ok()?;
            new.add_narrower_moments(0, &old)?;
        }
        State::Sum => {
            // A sum may be larger than its values.
            let ty = to.input.ty.scale().map_or(to.input.ty, Type::Decimal);
            let sum = cell_of(total(&mut reader, from.input.ty)?, ty, &mut buffer)?;
            new.add(0, sum, || sum);
        }
        State::Least | State::Greatest => {
            let value = read_as(&mut reader, types, &mut buffer)?;
            new.add(0, value, || value);
        }
        State::First | State::Last => {
            let order = [from.order?.ty.ty, to.order?.ty.ty];
            let key = read_as(&mut reader, order, &mut key_buffer)?;
            new.add(0, read_as(&mut reader, types, &mut buffer)?, || key);
        }
        State::Distinct => {
            for _ in 0..count {
                let value = read_as(&mut reader, types, &mut buffer)?;
                new.add(0, value, || value);
            }
            new.encode(0, &mut out);
            return Some(out);
        }
    }
    // The new state has taken all values as one, and needs their number.
    let mut one = Vec::new();
    new.encode(0, &mut one);
    put_uint(&mut out, count);
    out.extend_from_slice(one.get(1..)?);
    Some(out)
}

fn one_group(aggregate: &Aggregate) -> Accumulator {
    let mut accumulator = Accumulator::new(aggregate);
    accumulator.resize(1);
    accumulator
}

/// Reads the sum of exact numbers.
fn total(reader: &mut Reader<'_>, ty: Type) -> Option<Numeric> {
    if let Some(scale) = ty.scale() {
        return Some(Numeric::of_sum(reader.sum().ok()?, scale));
    }
    let mut sum = Sum::default();
    sum.add_encoded(reader.bytes().ok()?)?;
    sum.total()
}

/// A value in the encoding of deltas as one of another type; `None` if it is null or does not fit.
pub(super) fn value(encoded: &[u8], from: Type, to: Type) -> Option<Vec<u8>> {
    let (mut reader, mut text, mut out) = (Reader(encoded), Vec::new(), Vec::new());
    reader.present().ok().filter(|is_present| *is_present)?;
    if from == to {
        return Some(encoded.to_vec());
    }
    let whole = if let Type::Quotient(scale) = from { Type::Numeric(scale) } else { from };
    whole.write_cell(reader.cell(from.is_bytes()).ok()?, &mut text);
    let mut buffer = Vec::new();
    put_nullable(&mut out, Some(ValueReader::of_results(to).read(&text)?.cell(&mut buffer)?));
    Some(out)
}
