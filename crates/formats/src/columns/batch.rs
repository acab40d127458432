//! A batch of columns in memory, and its spelling.

use std::borrow::Cow;

use cortado_protocol::limits::RECORD_BYTES;
use cortado_types::batch::{self, Column, NULL, Texts, VALUE};
use cortado_types::wire::Cell;
use cortado_types::{ColumnType, Type};

use super::kind::Kind;
use crate::csv::{REJECT_ROW_BYTES, Row};

/// The values of one column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Values<'t> {
    pub(crate) kind: Kind,
    /// Its states end at its last null.
    pub(crate) column: Column,
    /// What the spans refer to: the texts, one after the other.
    pub(crate) texts: Cow<'t, [u8]>,
}

impl Values<'_> {
    /// No values.
    #[must_use]
    pub fn new(kind: Kind) -> Self {
        let ty = if kind == Kind::Text { Type::Text } else { Type::Int };
        Self { kind, column: Column::new(ColumnType { ty, nullable: true }), texts: Cow::default() }
    }

    /// Appends a null.
    pub fn push_null(&mut self) {
        self.column.states.resize(self.column.rows(), VALUE);
        self.column.states.push(NULL);
        match self.kind {
            Kind::Text => self.push_text(|_| ()),
            _ => self.push_numbers([0].into_iter()),
        }
    }

    /// Appends values to a column that is not of [`Kind::Text`].
    #[inline]
    pub fn push_numbers(&mut self, numbers: impl Iterator<Item = i64>) {
        let batch::Values::Numbers(all) = &mut self.column.values else {
            unreachable!("a column of texts")
        };
        all.extend(numbers);
    }

    /// Appends what `write` appends, as a value of a column of [`Kind::Text`].
    #[inline]
    pub fn push_text(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        let batch::Values::Texts(spans) = &mut self.column.values else {
            unreachable!("a column of numbers")
        };
        let start = self.texts.len() as u32;
        write(self.texts.to_mut());
        spans.push((start, self.texts.len() as u32));
    }

    /// The rows without a value, in order.
    pub(crate) fn nulls(&self) -> impl Iterator<Item = usize> {
        memchr::memchr_iter(NULL, &self.column.states)
    }

    /// Removes all values, and appends the spelling of the first one.
    pub fn take_first(&mut self, out: &mut Vec<u8>) {
        match self.column.cell(0, Texts { payload: &self.texts, side: &[] }) {
            Cell::Text(text) => out.extend_from_slice(text),
            Cell::Number(number) => self.kind.spell(number as i64, out),
        }
        self.clear();
    }

    fn clear(&mut self) {
        self.column.retain(&[]);
        self.texts.to_mut().clear();
    }

    /// Appends a text or a null.
    pub fn push(&mut self, text: Option<&[u8]>) {
        match text {
            Some(text) => self.push_text(|texts| texts.extend_from_slice(text)),
            None => self.push_null(),
        }
    }
}

/// A line that has no values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Gap {
    /// It is no row.
    Blank,
    /// It is rejected, and begins like this.
    Unreadable(Vec<u8>),
    TooLong(Vec<u8>),
}

/// Consecutive lines of a file, as columns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Columns<'t> {
    /// The columns. Whoever appends to them calls [`Columns::count`].
    pub values: Vec<Values<'t>>,
    pub(crate) lines: u32,
    /// The lines without values, in order.
    pub(crate) gaps: Vec<(u32, Gap)>,
    /// About the bytes of the lines as text.
    pub(super) weight: usize,
}

impl Columns<'_> {
    /// No lines.
    pub fn new(kinds: impl IntoIterator<Item = Kind>) -> Self {
        Self {
            values: kinds.into_iter().map(Values::new).collect(),
            lines: 0,
            gaps: Vec::new(),
            weight: 0,
        }
    }

    /// Number of lines.
    #[must_use]
    pub fn lines(&self) -> u32 {
        self.lines
    }

    /// How many of the lines with these weights belong to a batch that aims for `target`. The weight of a line is the
    /// sum of [`Kind::weight`] and of the lengths of its texts. The first line of a batch always fits.
    pub fn fitting(&self, target: usize, weights: impl IntoIterator<Item = usize>) -> usize {
        let (mut total, target) = (self.weight, target.min(RECORD_BYTES));
        let fits = |(at, weight): &(usize, usize)| {
            // A line weighs something also if no column is needed.
            total += weight.max(&1);
            total <= target || self.lines as usize + at == 0
        };
        weights.into_iter().enumerate().take_while(fits).count()
    }

    /// Counts the rows that were appended to all columns, with their weight.
    pub fn count(&mut self, rows: usize, weight: usize) {
        self.lines += rows as u32;
        self.weight += weight.max(rows);
    }

    /// The weight of [`Columns::skip`].
    #[must_use]
    pub fn weight_of_skipped(line: &[u8]) -> usize {
        line.len().min(REJECT_ROW_BYTES) + 8
    }

    /// Appends a line without values. Nodes reject it, unless it is empty.
    pub fn skip(&mut self, line: &[u8]) {
        let start = line[..line.len().min(REJECT_ROW_BYTES)].to_vec();
        self.gaps
            .push((self.lines, if line.is_empty() { Gap::Blank } else { Gap::Unreadable(start) }));
        self.count(1, Self::weight_of_skipped(line));
    }

    /// Removes all lines, and appends them as the text of older rules.
    pub fn take_text(&mut self, text: &mut Vec<u8>) {
        self.spell(|_| true, |_, line| text.extend_from_slice(line));
        self.clear();
    }

    pub(super) fn clear(&mut self) {
        self.values.iter_mut().for_each(Values::clear);
        self.gaps.clear();
        (self.lines, self.weight) = (0, 0);
    }

    /// Visits the wanted lines with their numbers, as text.
    pub fn spell(&self, is_wanted: impl Fn(u32) -> bool, mut visit: impl FnMut(u32, &[u8])) {
        let (mut gaps, mut row, mut text) = (self.gaps.iter().peekable(), 0, Vec::new());
        for line in 0..self.lines {
            let (is_wanted, mut out) = (is_wanted(line), Row(&mut text));
            match gaps.next_if(|(at, _)| *at == line) {
                Some((_, Gap::Unreadable(start))) => out.unreadable(start),
                Some((_, Gap::TooLong(start))) => text.extend_from_slice(start),
                Some((_, Gap::Blank)) => out.end(),
                None => {
                    for Values { kind, column, texts } in self.values.iter().filter(|_| is_wanted) {
                        match column.cell(row, Texts { payload: texts, side: &[] }) {
                            _ if column.state(row) == NULL => out.null(),
                            Cell::Text(text) => out.value(text),
                            Cell::Number(number) => out.plain(|out| kind.spell(number as i64, out)),
                        }
                    }
                    out.end();
                    row += 1;
                }
            }
            if is_wanted {
                visit(line, &text);
            }
            text.clear();
        }
    }
}
