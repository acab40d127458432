//! The bytes of a batch of columns.
//!
//! They are the mark, the number of lines, the lines without values, and the columns. A column is its kind, the steps
//! from null to null, its numbers, and its texts. Lists of numbers are packed.

use std::borrow::Cow;

use cortado_protocol::frame;
use cortado_protocol::limits::RECORD_BYTES;
use cortado_types::batch::{self, Column, NULL, VALUE};
use cortado_types::packed::{numbers, put_numbers};
use cortado_types::wire::{DeltaError, Reader, put_bytes, put_uint};

use super::batch::{Columns, Gap, Values};
use super::kind::Kind;
use crate::csv::REJECT_ROW_BYTES;

/// How a batch of columns begins. No converted text does, since it has a backslash only within quotes.
pub(crate) const MARK: &[u8] = b"\\columns\n";
const DAMAGED: DeltaError = DeltaError::Malformed("batch of columns");

impl<'t> Columns<'t> {
    /// Removes all lines, and returns them as a batch.
    pub fn take_batch(&mut self) -> Vec<u8> {
        // Only a line that is alone can be so heavy.
        let mut text = Vec::new();
        if self.weight > RECORD_BYTES {
            self.spell(|_| true, |_, line| text.extend_from_slice(line));
        }
        if text.len() > RECORD_BYTES {
            self.clear();
            (self.lines, self.gaps) =
                (1, vec![(0, Gap::TooLong(text[..REJECT_ROW_BYTES].to_vec()))]);
        }
        let batch = self.encode();
        self.clear();
        batch
    }

    fn encode(&mut self) -> Vec<u8> {
        let mut out = Vec::with_capacity(self.weight / 2);
        out.extend_from_slice(MARK);
        put_uint(&mut out, self.lines.into());
        put_uint(&mut out, self.gaps.len() as u64);
        for (line, gap) in &self.gaps {
            let (code, start) = match gap {
                Gap::Blank => (0, &[][..]),
                Gap::Unreadable(start) => (1, &start[..]),
                Gap::TooLong(start) => (2, &start[..]),
            };
            put_uint(&mut out, u64::from(*line));
            out.push(code);
            put_bytes(&mut out, start);
        }
        self.values.iter_mut().for_each(|values| put_column(values, &mut out));
        out
    }

    /// Reads a batch with so many columns. Its texts stay in the payload.
    pub fn decode(payload: &'t [u8], columns: usize) -> Result<Self, DeltaError> {
        let mut reader = Reader(payload.strip_prefix(MARK).ok_or(DAMAGED)?);
        let (lines, mut gaps) = (reader.uint()?, Vec::<(u32, Gap)>::new());
        for _ in 0..reader.uint()? {
            let (line, code, start) = (reader.uint()?, reader.byte()?, reader.bytes()?);
            let follows = gaps.last().is_none_or(|(last, _)| u64::from(*last) < line);
            gaps.push(match code {
                _ if !follows
                    || line >= lines.min(u32::MAX.into())
                    || start.len() > REJECT_ROW_BYTES =>
                {
                    return Err(DAMAGED);
                }
                0 => (line as u32, Gap::Blank),
                1 => (line as u32, Gap::Unreadable(start.to_vec())),
                2 => (line as u32, Gap::TooLong(start.to_vec())),
                _ => return Err(DAMAGED),
            });
        }
        // Equal values take no bytes, so only the limit of a batch's weight bounds the memory.
        let rows = usize::try_from(lines).unwrap_or(usize::MAX) - gaps.len();
        if rows.saturating_mul(columns.max(1)) > RECORD_BYTES {
            return Err(DAMAGED);
        }
        let values = (0..columns).map(|_| column(&mut reader, rows)).collect::<Result<_, _>>()?;
        if reader.is_empty() {
            Ok(Self { values, lines: lines as u32, gaps, weight: 0 })
        } else {
            Err(DAMAGED)
        }
    }
}

fn put_column(values: &mut Values<'_>, out: &mut Vec<u8>) {
    let nulls: Vec<_> = values.nulls().collect();
    put_bytes(out, &frame::to_postcard(&values.kind));
    put_uint(out, nulls.len() as u64);
    let steps =
        nulls.iter().scan(0, |last, row| Some((row - std::mem::replace(last, *row)) as i64));
    put_numbers(out, &steps.collect::<Vec<_>>());
    match &mut values.column.values {
        batch::Values::Numbers(numbers) => {
            // A null must not widen the other numbers.
            let first = (0..).zip(&nulls).take_while(|(row, null)| row == *null).count();
            let other = numbers.get(first).copied().unwrap_or(0);
            nulls.iter().for_each(|row| numbers[*row] = other);
            put_numbers(out, numbers);
        }
        batch::Values::Texts(spans) => put_numbers(
            out,
            &Vec::from_iter(spans.iter().map(|(start, end)| i64::from(end - start))),
        ),
        batch::Values::Wide(_) => unreachable!("long numbers are sent as texts"),
    }
    put_bytes(out, &values.texts);
}

fn column<'t>(reader: &mut Reader<'t>, rows: usize) -> Result<Values<'t>, DeltaError> {
    let kind = frame::from_postcard(reader.bytes()?)
        .ok()
        .filter(|kind: &Kind| kind.exists())
        .ok_or(DAMAGED)?;
    let count =
        usize::try_from(reader.uint()?).ok().filter(|count| *count <= rows).ok_or(DAMAGED)?;
    let (mut states, mut row) = (Vec::new(), 0_i64);
    for step in numbers(reader, count)? {
        row = row.saturating_add(step);
        if step < i64::from(!states.is_empty()) || row >= rows as i64 {
            return Err(DAMAGED);
        }
        states.resize(row as usize, VALUE);
        states.push(NULL);
    }
    let (numbers, texts) = (numbers(reader, rows)?, reader.bytes()?);
    let mut lengths = numbers.iter().filter(|_| kind == Kind::Text);
    let all = lengths.try_fold(0_usize, |all, len| all.checked_add(usize::try_from(*len).ok()?));
    if all != Some(texts.len()) {
        return Err(DAMAGED);
    }
    let mut end = 0;
    let span = |len: &i64| {
        end += *len as u32;
        (end - *len as u32, end)
    };
    let values = match kind {
        Kind::Text => batch::Values::Texts(numbers.iter().map(span).collect()),
        _ => batch::Values::Numbers(numbers),
    };
    Ok(Values { kind, column: Column { values, states }, texts: Cow::Borrowed(texts) })
}
