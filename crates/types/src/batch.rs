//! A batch as typed columns: decoding fills it, expressions and groups read it. Texts stay in the
//! payload; only unescaped texts and the plan's literals are in a side buffer.

use crate::column_type::ColumnType;
use crate::wire::{Cell, put_int, put_int64, put_uint};

/// State of a value in a column.
pub const VALUE: u8 = 0;
/// There is no value.
pub const NULL: u8 = 1;
/// The value can't be computed.
pub const ERROR: u8 = 2;

/// Start and end of a text: in the payload, or beyond its end in the side buffer.
pub type Span = (u32, u32);

/// The values of a column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Values {
    Numbers(Vec<i64>),
    /// Decimals of which one or more need 128 bits.
    Wide(Vec<i128>),
    Texts(Vec<Span>),
}

impl Values {
    /// The same number in every row.
    pub fn repeated(value: i128, rows: usize) -> Self {
        match i64::try_from(value) {
            Ok(value) => Self::Numbers(vec![value; rows]),
            Err(_) => Self::Wide(vec![value; rows]),
        }
    }

    /// These numbers, except in rows whose number needs 128 bits.
    pub fn widened(values: Vec<i64>, wide: &[(usize, i128)]) -> Self {
        if wide.is_empty() {
            return Self::Numbers(values);
        }
        let mut all: Vec<_> = values.into_iter().map(i128::from).collect();
        for (row, value) in wide {
            all[*row] = *value;
        }
        Self::Wide(all)
    }
}

/// A column of a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    pub values: Values,
    /// A state per row, or nothing if every row has a value.
    pub states: Vec<u8>,
}

/// The values of some rows.
pub fn gather<T: Copy>(values: &[T], rows: &[u32]) -> Vec<T> {
    rows.iter().map(|row| values[*row as usize]).collect()
}

impl Column {
    /// A column without rows.
    pub fn new(ty: ColumnType) -> Self {
        let values =
            if ty.ty.is_bytes() { Values::Texts(Vec::new()) } else { Values::Numbers(Vec::new()) };
        Self { values, states: Vec::new() }
    }

    pub fn rows(&self) -> usize {
        match &self.values {
            Values::Numbers(values) => values.len(),
            Values::Wide(values) => values.len(),
            Values::Texts(spans) => spans.len(),
        }
    }

    #[inline]
    pub fn state(&self, row: usize) -> u8 {
        self.states.get(row).copied().unwrap_or(VALUE)
    }

    /// The value of a row that has one.
    #[inline(always)]
    pub fn cell<'a>(&self, row: usize, texts: Texts<'a>) -> Cell<'a> {
        match &self.values {
            Values::Numbers(values) => Cell::Number(i128::from(values[row])),
            Values::Wide(values) => Cell::Number(values[row]),
            Values::Texts(spans) => Cell::Text(texts.get(spans[row])),
        }
    }

    /// Keeps the rows whose entry in `kept` is true.
    pub fn retain(&mut self, kept: &[bool]) {
        match &mut self.values {
            Values::Numbers(values) => retain(values, kept),
            Values::Wide(values) => retain(values, kept),
            Values::Texts(spans) => retain(spans, kept),
        }
        retain(&mut self.states, kept);
    }

    /// These of its rows, in this order.
    pub fn gather(&self, rows: &[u32]) -> Self {
        let values = match &self.values {
            Values::Numbers(values) => Values::Numbers(gather(values, rows)),
            Values::Wide(values) => Values::Wide(gather(values, rows)),
            Values::Texts(spans) => Values::Texts(gather(spans, rows)),
        };
        let mut states =
            if self.states.is_empty() { Vec::new() } else { gather(&self.states, rows) };
        if states.iter().fold(VALUE, |any, state| any | state) == VALUE {
            states.clear();
        }
        Self { values, states }
    }

    /// The bytes of a copy of its texts, in which neighbours with the same span share it.
    pub fn copied_bytes(&self) -> usize {
        let Values::Texts(spans) = &self.values else { return 0 };
        spans.chunk_by(PartialEq::eq).map(|same| (same[0].1 - same[0].0) as usize).sum()
    }
}

/// Keeps the values whose entry in `kept` is true.
pub fn retain<T>(values: &mut Vec<T>, kept: &[bool]) {
    let mut kept = kept.iter();
    values.retain(|_| kept.next().copied().unwrap_or(false));
}

/// The buffers that spans refer to.
#[derive(Clone, Copy, Debug)]
pub struct Texts<'a> {
    pub payload: &'a [u8],
    pub side: &'a [u8],
}

impl<'a> Texts<'a> {
    #[inline]
    pub fn get(&self, (start, end): Span) -> &'a [u8] {
        let (start, end) = (start as usize, end as usize);
        let len = self.payload.len();
        if start < len { &self.payload[start..end] } else { &self.side[start - len..end - len] }
    }

    /// A text and all that follows it in its buffer.
    #[inline]
    pub fn onwards(&self, (start, _): Span) -> &'a [u8] {
        let (start, len) = (start as usize, self.payload.len());
        if start < len { &self.payload[start..] } else { &self.side[start - len..] }
    }

    /// The last eight bytes of the payload up to the end of a text of one to eight bytes, and the
    /// text's length. With `whole`, a final `.0` (with this `POINT`) is left out, which many programs
    /// append to whole numbers.
    #[inline]
    pub fn last_eight<const POINT: u8>(
        &self,
        (start, end): Span,
        whole: bool,
    ) -> Option<([u8; 8], usize)> {
        let text = match self.payload.get(..end as usize)? {
            [text @ .., point, b'0'] if whole && *point == POINT => text,
            text => text,
        };
        let len = text.len().checked_sub(start as usize)?;
        (1..=8).contains(&len).then_some((*text.last_chunk()?, len))
    }

    /// Appends a row's value in the encoding of deltas.
    #[inline(always)]
    pub fn put(&self, out: &mut Vec<u8>, column: &Column, ty: ColumnType, row: usize) {
        if ty.nullable {
            let present = column.state(row) == VALUE;
            out.push(u8::from(present));
            if !present {
                return;
            }
        }
        match &column.values {
            Values::Numbers(values) => put_int64(out, values[row]),
            Values::Wide(values) => put_int(out, values[row]),
            Values::Texts(spans) => {
                let (start, end) = spans[row];
                put_uint(out, u64::from(end - start));
                self.append(spans[row], out);
            }
        }
    }

    /// Appends a text.
    #[inline(always)]
    pub fn append(&self, span: Span, out: &mut Vec<u8>) {
        let (text, len) = (self.onwards(span), (span.1 - span.0) as usize);
        match text.first_chunk::<16>().filter(|chunk| len <= chunk.len()) {
            // A copy of a fixed length needs no call.
            Some(chunk) => {
                out.extend_from_slice(chunk);
                out.truncate(out.len() - chunk.len() + len);
            }
            None => out.extend_from_slice(&text[..len]),
        }
    }
}

/// Decoded rows of a batch.
#[derive(Debug)]
pub struct Batch<'a> {
    pub payload: &'a [u8],
    pub side: Vec<u8>,
    pub rows: usize,
    pub columns: Vec<Column>,
}

impl Batch<'_> {
    #[inline]
    pub fn texts(&self) -> Texts<'_> {
        Texts { payload: self.payload, side: &self.side }
    }
}
