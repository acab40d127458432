//! A batch of columns in memory, and its spelling.

use std::borrow::Cow;

use cortado_protocol::limits::RECORD_BYTES;

use super::kind::Kind;
use crate::csv::{REJECT_ROW_BYTES, Row};

/// The values of one column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Values<'t> {
    pub(crate) kind: Kind,
    /// For each row its number, or the length of its text.
    pub(crate) numbers: Vec<i64>,
    /// The rows without a value, in order.
    pub(crate) nulls: Vec<u32>,
    /// The texts, one after the other.
    pub(crate) texts: Cow<'t, [u8]>,
}

impl Values<'_> {
    /// Appends a null.
    pub fn push_null(&mut self) {
        self.nulls.push(self.numbers.len() as u32);
        self.numbers.push(0);
    }

    /// Appends values to a column that is not of [`Kind::Text`].
    #[inline]
    pub fn push_numbers(&mut self, numbers: impl Iterator<Item = i64>) {
        self.numbers.extend(numbers);
    }

    /// Appends what `write` appends, as a value of a column of [`Kind::Text`].
    #[inline]
    pub fn push_text(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        let texts = self.texts.to_mut();
        let before = texts.len();
        write(texts);
        self.numbers.push((texts.len() - before) as i64);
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
        let column =
            |kind| Values { kind, numbers: Vec::new(), nulls: Vec::new(), texts: Cow::default() };
        Self {
            values: kinds.into_iter().map(column).collect(),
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
        for column in &mut self.values {
            column.numbers.clear();
            column.nulls.clear();
            column.texts.to_mut().clear();
        }
        self.gaps.clear();
        (self.lines, self.weight) = (0, 0);
    }

    /// Visits the wanted lines with their numbers, as text.
    pub fn spell(&self, is_wanted: impl Fn(u32) -> bool, mut visit: impl FnMut(u32, &[u8])) {
        let (mut gaps, mut row, mut text) = (self.gaps.iter().peekable(), 0, Vec::new());
        // For each column, the start of its next text and the place of its next null.
        let mut next = vec![(0, 0); self.values.len()];
        for line in 0..self.lines {
            let (is_wanted, mut out) = (is_wanted(line), Row(&mut text));
            match gaps.next_if(|(at, _)| *at == line) {
                Some((_, Gap::Unreadable(start))) => out.unreadable(start),
                Some((_, Gap::TooLong(start))) => text.extend_from_slice(start),
                Some((_, Gap::Blank)) => out.end(),
                None => {
                    for (column, (start, null)) in self.values.iter().zip(&mut next) {
                        let (number, is_null) =
                            (column.numbers[row], column.nulls.get(*null) == Some(&(row as u32)));
                        let len = if column.kind == Kind::Text { number as usize } else { 0 };
                        match column.kind {
                            _ if !is_wanted => {}
                            _ if is_null => out.null(),
                            Kind::Text => out.value(&column.texts[*start..][..len]),
                            kind => out.plain(|out| kind.spell(number, out)),
                        }
                        (*start, *null) = (*start + len, *null + usize::from(is_null));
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
