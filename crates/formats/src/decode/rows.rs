//! Finds the rows of a batch, and the positions of their needed fields.

use std::ops::Range;

use cortado_protocol::limits::RECORD_BYTES;
use cortado_types::batch::Span;

use super::problem::{MOST_FIELDS_TOLD, Problem};
use crate::csv::{BREAK, Dialect, Field, Quoted, Scan, Scanner, scan_record, separators};
use crate::schema::Layout;

/// Rows whose fields are found together, as long as all rows are regular.
const RUN: usize = 64;

/// Whether the batch is the first part of a record that is longer than the limit.
fn is_too_long(payload: &[u8], dialect: &Dialect) -> bool {
    payload.get(..RECORD_BYTES).is_some_and(|within| {
        payload.len() > RECORD_BYTES
            && !matches!(scan_record(within, 0, dialect, |_| ()), Scan::Record(_))
    })
}

/// The positions of the rows and of their needed fields.
pub(super) struct RowSpans<'p> {
    layout: &'p Layout,
    dialect: Dialect,
    /// Whether a blank line is a row.
    keeps_blank: bool,
    pub(super) starts: Vec<u32>,
    /// A column of spans for each needed field.
    pub(super) spans: Vec<Vec<Span>>,
    pub(super) problems: Vec<(u32, Problem)>,
}

impl<'p> RowSpans<'p> {
    fn new(layout: &'p Layout, dialect: Dialect, payload_len: usize) -> Self {
        let expected_rows = payload_len / 48;
        Self {
            layout,
            dialect,
            keeps_blank: false,
            starts: Vec::with_capacity(expected_rows),
            spans: layout.wanted.iter().map(|_| Vec::with_capacity(expected_rows)).collect(),
            problems: Vec::new(),
        }
    }

    /// Finds the rows. The contents of fields with escapes go to `side`.
    pub(super) fn find(
        layout: &'p Layout,
        (dialect, has_null_lines): (Dialect, bool),
        payload: &[u8],
        side: &mut Vec<u8>,
    ) -> Self {
        let keeps_blank = has_null_lines && layout.fields == 1;
        let mut rows = Self { keeps_blank, ..Self::new(layout, dialect, payload.len()) };
        if is_too_long(payload, &dialect) {
            rows.reject(0, Problem::TooLong);
        } else if dialect.is_plain(payload) {
            rows.without_quotes(payload, separators(payload, dialect.delimiter));
        } else if let Some(quoted) = Quoted::find(payload, &dialect) {
            rows.of_quoted(payload, quoted, side);
        } else {
            rows.with_quotes(payload, side);
        }
        rows
    }

    /// Finds rows in a payload without quotes: every delimiter and line break separates.
    fn without_quotes(&mut self, payload: &[u8], mut places: Vec<u32>) {
        if !payload.is_empty() && payload.last() != Some(&b'\n') {
            places.push(payload.len() as u32 | BREAK);
        }
        let fields = self.layout.fields;
        let mut rest = &places[..];
        let mut start = 0;
        while let Some((run, after)) = rest.split_at_checked(RUN * fields)
            && let Some(next) = self.regular(payload, start, run)
        {
            (start, rest) = (next, after);
        }
        while !rest.is_empty() {
            // Nearly always the next line break ends the last field.
            let (row, after) = match rest.split_at_checked(fields) {
                Some((row, after)) if whole(row) => (row, after),
                _ => {
                    let end = rest.iter().position(|place| place & BREAK != 0);
                    rest.split_at(end.map_or(rest.len(), |end| end + 1))
                }
            };
            rest = after;
            start = self.row(payload, start, row);
        }
    }

    /// Takes [`RUN`] rows with these separators column by column, and returns where the next row starts.
    /// Takes nothing unless all of them are records with the right number of fields.
    fn regular(&mut self, payload: &[u8], start: u32, separators: &[u32]) -> Option<u32> {
        // A row of one field may be a blank line.
        let fields = Some(self.layout.fields)
            .filter(|fields| *fields > 1 && *fields == self.layout.named)?;
        let rows = || separators.chunks_exact(fields);
        let mut starts = [start; RUN + 1];
        for (next, row) in starts[1..].iter_mut().zip(rows()) {
            *next = row[fields - 1].checked_sub(BREAK)? + 1;
        }
        let [starts @ .., next] = starts;
        let breaks: u32 = separators.iter().map(|place| place / BREAK).sum();
        let is_comment = |start: &u32| self.dialect.is_comment(payload.get(*start as usize));
        if breaks as usize != RUN
            || (next - start) as usize > RECORD_BYTES
            || starts.iter().any(is_comment)
        {
            return None;
        }
        for (spans, &(field, _)) in self.spans.iter_mut().zip(&self.layout.wanted) {
            if field == 0 {
                spans.extend(starts.iter().zip(rows()).map(|(start, row)| (*start, row[0])));
            } else if field + 1 < fields {
                spans.extend(rows().map(|row| (row[field - 1] + 1, row[field])));
            } else {
                spans.extend(rows().map(|row| {
                    let (from, end) = (row[field - 1] + 1, row[field] & !BREAK);
                    (from, end - u32::from(end > from && payload[end as usize - 1] == b'\r'))
                }));
            }
        }
        self.starts.extend(starts);
        Some(next)
    }

    /// Takes the row that starts at `start` and has these separators; returns where the next row
    /// starts.
    #[inline]
    fn row(&mut self, payload: &[u8], start: u32, separators: &[u32]) -> u32 {
        let Some(last) = separators.last() else { return start };
        let end = last & !BREAK;
        let from = |field: usize| match field {
            0 => start,
            _ => separators[field - 1] + 1,
        };
        let cut = u32::from(end > from(separators.len() - 1) && payload[end as usize - 1] == b'\r');
        let blank = separators.len() == 1 && end - cut == start && !self.keeps_blank;
        if blank || self.dialect.is_comment(payload.get(start as usize)) {
            return end + 1;
        }
        self.record(payload, start as usize..end as usize, separators.len(), |field| {
            let last = field + 1 == separators.len();
            (from(field), if last { end - cut } else { separators[field] })
        });
        end + 1
    }

    /// Finds rows in a payload whose quotes stand around whole fields.
    fn of_quoted(&mut self, payload: &[u8], mut quoted: Quoted, side: &mut Vec<u8>) {
        self.without_quotes(payload, std::mem::take(&mut quoted.places));
        for span in self.spans.iter_mut().flatten() {
            let (start, end) = *span;
            if start < end && Some(payload[start as usize]) == self.dialect.quote {
                *span = quoted.content(payload, *span, (payload.len(), side));
            }
        }
    }

    /// Finds rows in any payload.
    fn with_quotes(&mut self, payload: &[u8], side: &mut Vec<u8>) {
        let mut fields = Vec::with_capacity(self.layout.fields);
        let (mut record, mut scanner) = (0, Scanner::default());
        while record < payload.len() {
            let mut blank = true;
            fields.clear();
            let dialect = self.dialect;
            let scan = scanner.record((payload, true), record, &dialect, |field| {
                blank &= fields.is_empty() && field.is_blank(record);
                fields.push(place(&field, payload, &dialect, side));
            });
            let (next, end) = match scan {
                Scan::Record(next) => (next, next - 1),
                Scan::TextEnd | Scan::Open => (payload.len(), payload.len()),
                Scan::Malformed(at) => {
                    let next = dialect.next_line(payload, record).unwrap_or(payload.len());
                    // What the scan finds in later lines depends on where the batch ends.
                    self.reject(
                        record,
                        if at < next { Problem::AfterQuote } else { Problem::Unclosed },
                    );
                    record = next;
                    continue;
                }
            };
            if scan == Scan::Open {
                self.reject(record, Problem::Unclosed);
            } else if !blank || self.keeps_blank && !fields.is_empty() {
                self.record(payload, record..end, fields.len(), |field| fields[field]);
            }
            record = next;
        }
    }

    fn reject(&mut self, start: usize, problem: Problem) {
        self.problems.push((start as u32, problem));
    }

    /// Takes a record of `found` fields, each at `span`, unless it must be rejected.
    #[inline]
    fn record(
        &mut self,
        payload: &[u8],
        record: Range<usize>,
        found: usize,
        span: impl Fn(usize) -> Span,
    ) {
        let (Range { start, end }, Layout { fields, named, .. }) = (record, self.layout);
        let fits =
            if fields == named { found == *fields } else { self.ends_fit(payload, found, &span) };
        if end - start >= RECORD_BYTES {
            self.reject(start, Problem::TooLong);
        } else if !fits {
            let found = found.min(MOST_FIELDS_TOLD + 1);
            self.reject(start, Problem::Fields { expected: *named, found });
        } else {
            for (spans, &(field, _)) in self.spans.iter_mut().zip(&self.layout.wanted) {
                spans.push(span(field));
            }
            self.starts.push(start as u32);
        }
    }

    /// Whether a record fits a file whose rows end with more delimiters than its header. A row with fewer of
    /// them at its end may lack a field, so it fits only if it has none there.
    #[cold]
    fn ends_fit(&self, payload: &[u8], found: usize, span: &dyn Fn(usize) -> Span) -> bool {
        let is_empty = |field: usize| {
            let (start, end) = span(field);
            match payload.get(start as usize..end as usize).map(|text| self.dialect.trimmed(text)) {
                Some([first, last]) => first == last && Some(*first) == self.dialect.quote,
                text => text.is_some_and(<[u8]>::is_empty),
            }
        };
        let Layout { fields, named, .. } = *self.layout;
        (found == fields && (named..fields).all(is_empty))
            || (found == named && !is_empty(named - 1))
    }
}

/// Whether the last separator is a line break and no other one is.
#[inline]
fn whole(row: &[u32]) -> bool {
    let Some((last, others)) = row.split_last() else { return false };
    others.iter().fold(!last, |breaks, place| breaks | place) & BREAK == 0
}

/// The span of a field's content; unescaped content goes to the side buffer.
fn place(field: &Field, payload: &[u8], dialect: &Dialect, side: &mut Vec<u8>) -> Span {
    if let Some((start, end)) = field.plain() {
        return (start as u32, end as u32);
    }
    let start = payload.len() + side.len();
    field.unescape(payload, dialect, side);
    (start as u32, (payload.len() + side.len()) as u32)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn runs_of_rows_are_found_like_single_rows_whatever_stands_among_them(
            mut lines in prop::collection::vec("a?,b{0,2},c?\r?\n", 0..3 * RUN),
            odd in prop::collection::vec((any::<usize>(), "#,,\n|,\n\n|,,,\n,\n|[a,\r]{0,5}\n"), 0..3),
        ) {
            odd.into_iter().for_each(|(at, line)| lines.insert(at % (lines.len() + 1), line));
            let payload = lines.concat().into_bytes();
            let layout = Layout::bind((&["a", "b", "c"], &[]), (&["a", "b", "c"].map(String::from).into(), false), |_| None).unwrap();
            let dialect = Dialect { comment: Some(b'#'), ..Dialect::default() };
            let [mut runs, mut single] = [(); 2].map(|()| RowSpans::new(&layout, dialect, 0));
            runs.without_quotes(&payload, separators(&payload, b','));
            single.with_quotes(&payload, &mut Vec::new());
            prop_assert_eq!((runs.starts, runs.spans, runs.problems), (single.starts, single.spans, single.problems));
        }
    }
}
