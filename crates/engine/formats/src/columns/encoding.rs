//! The bytes of a batch of columns.
//!
//! They are the mark, the number of lines, the lines without values, and the columns. A column is its kind, the steps
//! from null to null, its numbers, and its texts. Lists of numbers are packed.

use std::borrow::Cow;

use cortado_protocol::frame;
use cortado_protocol::limits::RECORD_BYTES;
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
        for Values { kind, numbers, nulls, texts } in &mut self.values {
            put_bytes(&mut out, &frame::to_postcard(kind));
            put_uint(&mut out, nulls.len() as u64);
            let steps = nulls
                .iter()
                .scan(0, |last, row| Some(i64::from(row - std::mem::replace(last, *row))));
            put_numbers(&mut out, &steps.collect::<Vec<_>>());
            // A null must not widen the other numbers.
            let first = (0..).zip(&*nulls).take_while(|(row, null)| row == *null).count();
            if let Some(&other) = numbers.get(first).filter(|_| *kind != Kind::Text) {
                nulls.iter().for_each(|row| numbers[*row as usize] = other);
            }
            put_numbers(&mut out, numbers);
            put_bytes(&mut out, texts);
        }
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

fn column<'t>(reader: &mut Reader<'t>, rows: usize) -> Result<Values<'t>, DeltaError> {
    let kind = frame::from_postcard(reader.bytes()?)
        .ok()
        .filter(|kind: &Kind| kind.exists())
        .ok_or(DAMAGED)?;
    let count =
        usize::try_from(reader.uint()?).ok().filter(|count| *count <= rows).ok_or(DAMAGED)?;
    let (mut nulls, mut row) = (Vec::with_capacity(count), 0_i64);
    for step in numbers(reader, count)? {
        row = row.saturating_add(step);
        if step < i64::from(!nulls.is_empty()) || row >= rows as i64 {
            return Err(DAMAGED);
        }
        nulls.push(row as u32);
    }
    let (numbers, texts) = (numbers(reader, rows)?, reader.bytes()?);
    let mut lengths = numbers.iter().filter(|_| kind == Kind::Text);
    let all = lengths.try_fold(0_usize, |all, len| all.checked_add(usize::try_from(*len).ok()?));
    if all == Some(texts.len()) {
        Ok(Values { kind, numbers, nulls, texts: Cow::Borrowed(texts) })
    } else {
        Err(DAMAGED)
    }
}
