//! Reads the [bytes of a vector](super::encoding). It tests rows where they lie, and decodes only those that are wanted.

use std::cell::Cell;

use bytes::Bytes;
use cortado_types::Type;
use cortado_types::batch::{Column, NULL, Span, VALUE, Values, gather};
use cortado_types::packed::{PackedNumbers, SomeRows, extremes};
use cortado_types::wire::{DeltaError, Reader};

use super::builder::checked;
use super::dense::{self, Numbered};
use super::vector::Vector;

pub(super) const NUMBERS: u8 = 0;
pub(super) const WIDE: u8 = 1;
pub(super) const TEXTS: u8 = 2;
pub(super) const DICTIONARY: u8 = 3;
pub(super) const NUMBERED: u8 = 4;
/// These two are added to the form.
pub(super) const DENSE: u8 = 0x40;
pub(super) const HAS_NULLS: u8 = 0x80;
pub(super) const DAMAGED: DeltaError = DeltaError::Malformed("column");

/// A vector whose parts are found, but not decoded.
pub(crate) struct Encoded<'b> {
    bytes: &'b Bytes,
    ty: Type,
    count: usize,
    /// A bit for each row, or nothing.
    nulls: &'b [u8],
    form: Form<'b>,
}

enum Form<'b> {
    Numbers(PackedNumbers<'b>),
    Wide(&'b [[u8; 16]]),
    Texts(Vec<Span>, &'b [u8]),
    /// The entries, their bytes, and the codes.
    Dictionary(Vec<Span>, &'b [u8], PackedNumbers<'b>),
    /// The values of a dense form, which are decoded at once.
    Decoded(Values, Bytes),
}

impl<'b> Encoded<'b> {
    pub(crate) fn read(bytes: &'b Bytes, ty: Type, count: usize) -> Result<Self, DeltaError> {
        let mut reader = Reader(bytes);
        let form = reader.byte()?;
        let nulls =
            reader.take(if form & HAS_NULLS == 0 { 0 } else { count.div_ceil(8) as u64 })?;
        let form = match (form & !HAS_NULLS, ty.is_bytes()) {
            (form, _) if form & DENSE != 0 => {
                Form::of_dense(form & !DENSE, ty, (bytes, &mut reader), count)?
            }
            (TEXTS, true) => {
                texts(&mut reader, count).map(|(spans, all)| Form::Texts(spans, all))?
            }
            (DICTIONARY, true) => {
                let entries = reader.uint()?.min(count as u64) as usize;
                let (entries, all) = texts(&mut reader, entries)?;
                Form::Dictionary(entries, all, PackedNumbers::read(&mut reader, count)?)
            }
            (NUMBERS, false) => Form::Numbers(PackedNumbers::read(&mut reader, count)?),
            (WIDE, false) if ty == Type::Int || ty.has(i128::MAX) => {
                Form::Wide(reader.take(16 * count as u64)?.as_chunks().0)
            }
            _ => return Err(DAMAGED),
        };
        if reader.is_empty() { Ok(Self { bytes, ty, count, nulls, form }) } else { Err(DAMAGED) }
    }

    pub(crate) fn decode(self, rows: SomeRows<'_>) -> Result<Vector, DeltaError> {
        let states = self.states(rows);
        let (values, texts) = match self.form {
            Form::Decoded(values, texts) => {
                let all = Column { values, states: Vec::new() };
                let values = rows.map(|rows| all.gather(rows)).unwrap_or(all).values;
                return Ok(Vector { column: Column { values, states }, texts });
            }
            Form::Numbers(numbers) => (Values::Numbers(within(self.ty, numbers, rows)?), &[][..]),
            Form::Wide(all) => {
                let values = match rows {
                    Some(rows) => {
                        rows.iter().map(|row| i128::from_le_bytes(all[*row as usize])).collect()
                    }
                    None => all.iter().copied().map(i128::from_le_bytes).collect(),
                };
                (Values::Wide(values), &[][..])
            }
            Form::Texts(spans, texts) => {
                (Values::Texts(rows.map(|rows| gather(&spans, rows)).unwrap_or(spans)), texts)
            }
            Form::Dictionary(entries, texts, codes) => {
                let mut is_intact = true;
                let spans = codes.map(rows, |code| {
                    entries.get(code as usize).copied().unwrap_or_else(|| {
                        is_intact = false;
                        (0, 0)
                    })
                });
                (is_intact.then_some(Values::Texts(spans)).ok_or(DAMAGED)?, texts)
            }
        };
        Ok(Vector { column: Column { values, states }, texts: self.bytes.slice_ref(texts) })
    }

    /// Those of the rows whose numbers pass; `None` unless the vector has numbers of 64 bits that need no check.
    pub(crate) fn select(
        &self,
        rows: SomeRows<'_>,
        passes: impl Fn(i64) -> bool,
    ) -> Option<Vec<u32>> {
        let Form::Numbers(numbers) = self.form else { return None };
        must_fit(self.ty, numbers).then(|| self.without_nulls(numbers.select(rows, passes)))
    }

    /// Its numbers, if they have 64 bits, need no check, and no row is null.
    pub(crate) fn plain(&self) -> Option<PackedNumbers<'b>> {
        let Form::Numbers(numbers) = self.form else { return None };
        (self.nulls.is_empty() && must_fit(self.ty, numbers)).then_some(numbers)
    }

    /// The different texts and then a null, if the vector has a dictionary.
    pub(crate) fn entries(&self) -> Option<Vector> {
        let Form::Dictionary(entries, texts, _) = &self.form else { return None };
        let values = Values::Texts([&entries[..], &[(0, 0)]].concat());
        let states = std::iter::repeat_n(VALUE, entries.len()).chain([NULL]).collect();
        Some(Vector { column: Column { values, states }, texts: self.bytes.slice_ref(texts) })
    }

    /// Those of the rows that have one of these [entries](Self::entries); `None` if null is among them, or if a code
    /// has no entry. Decoding reports that.
    pub(crate) fn select_entries(&self, rows: SomeRows<'_>, wanted: &[u32]) -> Option<Vec<u32>> {
        let Form::Dictionary(entries, _, codes) = &self.form else { return None };
        let mut passes = vec![false; entries.len()];
        for entry in wanted {
            *passes.get_mut(*entry as usize)? = true;
        }
        let is_intact = Cell::new(true);
        let passed = codes.select(rows, |code| {
            passes.get(code as usize).copied().unwrap_or_else(|| is_intact.replace(false))
        });
        is_intact.get().then(|| self.without_nulls(passed))
    }

    #[inline]
    fn state(&self, row: u32) -> u8 {
        self.nulls[row as usize / 8] >> (row % 8) & 1
    }

    fn without_nulls(&self, mut rows: Vec<u32>) -> Vec<u32> {
        if !self.nulls.is_empty() {
            rows.retain(|row| self.state(*row) == VALUE);
        }
        rows
    }

    fn states(&self, rows: SomeRows<'_>) -> Vec<u8> {
        const ONES: u64 = u64::from_le_bytes([1; 8]);
        if let Some(rows) = rows.filter(|_| !self.nulls.is_empty()) {
            let states = Vec::from_iter(rows.iter().map(|row| self.state(*row)));
            return if states.contains(&NULL) { states } else { Vec::new() };
        }
        // Each byte of the word keeps one bit, and a carry moves that bit to the byte's top.
        let spread = |bits: &u8| {
            let own = (u64::from(*bits) * ONES) & 0x8040_2010_0804_0201;
            ((own + 0x7f * ONES) >> 7 & ONES).to_le_bytes()
        };
        let mut states = Vec::from_iter(self.nulls.iter().map(spread)).into_flattened();
        states.truncate(self.count);
        states
    }
}

impl Form<'_> {
    fn of_dense(
        form: u8,
        ty: Type,
        (bytes, reader): (&Bytes, &mut Reader<'_>),
        count: usize,
    ) -> Result<Self, DeltaError> {
        Ok(match (form, ty.is_bytes()) {
            (NUMBERS, false) => {
                let numbers = Vector::checked_numbers(ty, dense::list(reader, count)?)?;
                Self::Decoded(numbers.column.values, numbers.texts)
            }
            (DICTIONARY, true) => {
                let entries = reader.uint()?.min(count as u64) as usize;
                let (entries, all) = texts(reader, entries)?;
                let codes = dense::list(reader, count)?;
                let (least, most) = extremes(&codes).unwrap_or((0, -1));
                if least < 0 || most >= entries.len() as i64 {
                    return Err(DAMAGED);
                }
                let spans = codes.into_iter().map(|code| entries[code as usize]).collect();
                Self::Decoded(Values::Texts(spans), bytes.slice_ref(all))
            }
            (NUMBERED, true) => {
                let (spans, all) = Numbered::read(reader, count)?.spell();
                Self::Decoded(Values::Texts(spans), all.into())
            }
            _ => return Err(DAMAGED),
        })
    }
}

/// Whether the type has every number that a list of this width can hold.
fn must_fit(ty: Type, numbers: PackedNumbers<'_>) -> bool {
    ty.is_number()
        || numbers.bounds().is_some_and(|ends| ends.iter().all(|end| ty.has((*end).into())))
}

/// The numbers of some rows, if the type has them all.
fn within(
    ty: Type,
    numbers: PackedNumbers<'_>,
    rows: SomeRows<'_>,
) -> Result<Vec<i64>, DeltaError> {
    let values = numbers.map(rows, |number| number);
    if !must_fit(ty, numbers)
        && let Some((least, most)) = extremes(&values)
    {
        checked(ty, least.into()).and(checked(ty, most.into()))?;
    }
    Ok(values)
}

fn texts<'b>(reader: &mut Reader<'b>, count: usize) -> Result<(Vec<Span>, &'b [u8]), DeltaError> {
    let (lengths, texts, mut end) = (PackedNumbers::read(reader, count)?, reader.bytes()?, 0_u64);
    let spans = lengths.map(None, |length| {
        let start = end;
        end += u64::from(length as u32);
        (start as u32, end as u32)
    });
    if end == texts.len() as u64 { Ok((spans, texts)) } else { Err(DAMAGED) }
}

#[cfg(test)]
mod tests {
    use cortado_types::packed::put_numbers;

    use super::*;

    #[test]
    fn a_filter_leaves_impossible_values_to_the_decoder_which_refuses_them() {
        let (mut dates, mut texts) = (vec![NUMBERS], vec![DICTIONARY, 1]);
        put_numbers(&mut dates, &[0, i64::MAX]);
        put_numbers(&mut texts, &[1]);
        texts.extend([1, b'a']);
        put_numbers(&mut texts, &[0, 1]);
        for (bytes, ty) in [(Bytes::from(dates), Type::Date), (texts.into(), Type::Text)] {
            let encoded = Encoded::read(&bytes, ty, 2).unwrap();
            assert_eq!(
                (encoded.select(None, |_| true), encoded.select_entries(None, &[0])),
                (None, None)
            );
            assert!(encoded.decode(None).is_err());
        }
    }
}
