//! The bytes of a vector, in exchanges, scratch files and stored tables.
//!
//! They are a byte for the form, a bit for each row if there are nulls, and the values. Numbers are packed. Texts are
//! their packed lengths and their bytes, or a dictionary of this form and a packed code for each row.

use std::borrow::Cow;
use std::rc::Rc;

use bytes::Bytes;
use cortado_protocol::content_hash;
use cortado_types::batch::{VALUE, Values};
use cortado_types::packed::put_numbers;
use cortado_types::wire::{Cell, DeltaError, Reader, put_bytes, put_uint};
use cortado_types::{Field, Type};
use hashbrown::HashTable;

use super::dense::{self, Numbered};
use super::encoded::{
    DAMAGED, DENSE, DICTIONARY, Encoded, HAS_NULLS, NUMBERED, NUMBERS, TEXTS, WIDE,
};
use super::{Chunk, Vector};

/// Most values of an encoded chunk. Equal ones take no bytes, so only this bounds the memory of its reader.
const VALUES: u64 = 1 << 23;

/// How much time an encoding is worth.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coding {
    /// It is read once.
    Quick,
    /// It is kept: texts that repeat get a dictionary.
    Compact,
    /// It is kept for long, and no client reads it: it also takes the dense forms.
    Dense,
}

impl Vector {
    /// Appends its bytes, which depend on its values only. Returns the size of the dictionary, if it made one.
    pub(crate) fn encode(&self, coding: Coding, out: &mut Vec<u8>) -> Option<usize> {
        let (states, form) = (&self.column.states, out.len());
        let has_nulls = states.iter().any(|state| *state != VALUE);
        out.push(if has_nulls { HAS_NULLS } else { 0 });
        if has_nulls {
            let byte = |states: &[u8]| {
                states.iter().rfold(0, |byte, state| byte << 1 | u8::from(*state != VALUE))
            };
            out.extend(states.chunks(8).map(byte));
        }
        let put_numbers = |out: &mut Vec<u8>, numbers: &[i64]| match coding {
            Coding::Quick | Coding::Compact => put_numbers(out, numbers),
            Coding::Dense => {
                out[form] |= DENSE;
                dense::put_list(out, numbers);
            }
        };
        match &self.column.values {
            Values::Numbers(values) => put_numbers(out, &filled(values, states)),
            Values::Wide(values) => {
                let values = filled(values, states);
                match values
                    .iter()
                    .map(|value| i64::try_from(*value))
                    .collect::<Result<Vec<_>, _>>()
                {
                    Ok(narrow) => put_numbers(out, &narrow),
                    Err(_) => {
                        out[form] |= WIDE;
                        values.iter().for_each(|value| out.extend_from_slice(&value.to_le_bytes()));
                    }
                }
            }
            Values::Texts(spans) => {
                let cells = (0..spans.len()).map(|row| match self.cell(row) {
                    Some(Cell::Text(text)) => Some(text),
                    _ => None,
                });
                let texts = cells.clone().map(Option::unwrap_or_default);
                if coding != Coding::Quick
                    && let Some((entries, codes)) = dictionary(texts.clone())
                {
                    out[form] |= DICTIONARY;
                    put_uint(out, entries.len() as u64);
                    put_lengths(out, entries.iter().copied());
                    entries.iter().for_each(|text| out.extend_from_slice(text));
                    put_numbers(out, &codes);
                    return Some(entries.len());
                }
                if coding == Coding::Dense
                    && let Some(numbered) = Numbered::of(cells)
                {
                    out[form] |= DENSE | NUMBERED;
                    numbered.put(out);
                    return None;
                }
                out[form] |= TEXTS;
                put_lengths(out, texts);
                self.copy_texts(0..spans.len(), out, drop);
            }
        }
        None
    }

    /// Whether the bytes of a vector hold numbers.
    pub(crate) fn has_numbers(bytes: &[u8]) -> bool {
        bytes.first().is_some_and(|form| matches!(form & !(HAS_NULLS | DENSE), NUMBERS | WIDE))
    }

    /// Reads so many rows. The texts stay in `bytes`.
    pub(crate) fn decode(bytes: &Bytes, ty: Type, rows: usize) -> Result<Self, DeltaError> {
        Encoded::read(bytes, ty, rows)?.decode(None)
    }
}

impl Chunk {
    pub fn encode(&self, out: &mut Vec<u8>) {
        let mut column = Vec::new();
        for vector in &self.vectors {
            column.clear();
            vector.encode(Coding::Quick, &mut column);
            put_bytes(out, &column);
        }
    }

    pub fn decode(bytes: &Bytes, fields: &[Field], rows: u64) -> Result<Self, DeltaError> {
        let (mut reader, rows) = (Reader(bytes), Self::bounded(rows, fields.len())?);
        let vector = |field: &Field| {
            Vector::decode(&bytes.slice_ref(reader.bytes()?), field.ty, rows).map(Rc::new)
        };
        let vectors = fields.iter().map(vector).collect::<Result<_, _>>()?;
        if reader.is_empty() { Ok(Self { rows, vectors }) } else { Err(DAMAGED) }
    }

    /// The rows of an encoded chunk with so many columns, if it can have them.
    pub(crate) fn bounded(rows: u64, columns: usize) -> Result<usize, DeltaError> {
        (rows.saturating_mul(columns.max(1) as u64) <= VALUES)
            .then_some(rows as usize)
            .ok_or(DAMAGED)
    }
}

/// The numbers with the first value in the place of each null, which must not widen the others.
fn filled<'v, T: Copy + Default>(values: &'v [T], states: &[u8]) -> Cow<'v, [T]> {
    if states.is_empty() {
        return values.into();
    }
    let other =
        states.iter().position(|state| *state == VALUE).map_or_else(T::default, |row| values[row]);
    values
        .iter()
        .zip(states)
        .map(|(value, state)| if *state == VALUE { *value } else { other })
        .collect()
}

/// The different texts and the code of each row, if a text is in four rows on average.
fn dictionary<'t>(
    texts: impl ExactSizeIterator<Item = &'t [u8]>,
) -> Option<(Vec<&'t [u8]>, Vec<i64>)> {
    let rows = texts.len();
    let (mut table, mut entries) = (HashTable::<u32>::new(), Vec::<&[u8]>::new());
    let code = |text: &'t [u8]| {
        let same = |code: &u32| entries[*code as usize] == text;
        let entry =
            table.entry(content_hash(text), same, |code| content_hash(entries[*code as usize]));
        let code = *entry.or_insert(entries.len() as u32).get();
        if code as usize == entries.len() {
            entries.push(text);
        }
        (4 * entries.len() <= rows).then_some(i64::from(code))
    };
    let codes = texts.map(code).collect::<Option<_>>()?;
    Some((entries, codes))
}

/// What comes before the bytes of some texts.
fn put_lengths<'t>(out: &mut Vec<u8>, texts: impl Iterator<Item = &'t [u8]>) {
    let lengths = Vec::from_iter(texts.map(|text| text.len() as i64));
    put_numbers(out, &lengths);
    put_uint(out, lengths.iter().sum::<i64>() as u64);
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::chunk::Builder;

    proptest! {
        #[test]
        fn a_vector_has_the_same_values_after_its_encoding_and_no_damage_makes_a_panic(
            numbers in prop::collection::vec(prop::option::of(any::<i128>()), 0..40),
            shift in 0..128u32,
            damage: (usize, u8),
        ) {
            let texts: Vec<_> = numbers.iter().map(|number| number.map(|number| (number >> shift).to_string())).collect();
            let mut builder = Builder::of_types([Type::Decimal(2), Type::Text]);
            for (number, text) in numbers.iter().zip(&texts) {
                let text = text.as_ref().map(|text| Cell::Text(text.as_bytes()));
                builder.push([number.map(|number| Cell::Number(number >> shift)), text]);
            }
            for (vector, ty) in builder.take().vectors.iter().zip([Type::Decimal(2), Type::Text]) {
                for coding in [Coding::Quick, Coding::Compact, Coding::Dense] {
                    let (mut bytes, rows) = (Vec::new(), numbers.len());
                    vector.encode(coding, &mut bytes);
                    let read = Vector::decode(&bytes.clone().into(), ty, rows).unwrap();
                    prop_assert!((0..rows).all(|row| read.cell(row) == vector.cell(row)));
                    let some = Vec::from_iter((0..rows as u32).filter(|row| damage.0 >> row & 1 == 1));
                    let read = Encoded::read(&bytes.clone().into(), ty, rows).unwrap().decode(Some(&some)).unwrap();
                    prop_assert!(some.iter().enumerate().all(|(at, row)| read.cell(at) == vector.cell(*row as usize)));
                    let at = damage.0 % bytes.len();
                    bytes[at] ^= damage.1;
                    if let Ok(read) = Vector::decode(&bytes.into(), ty, rows) {
                        prop_assert_eq!((0..rows).map(|row| read.cell(row)).collect::<Vec<_>>().len(), rows);
                    }
                }
            }
        }
    }
}
