//! The text that clients make of files in other formats under rules 0 and 1: the needed columns of
//! each row, in the plan's order, in [`Dialect::CONVERTED`]. Clients write it, nodes decode it.
//!
//! Each row is one line, so that line numbers are those of the file. Unlike in files of CSV, a null
//! differs from an empty text: nothing stands for null, and two quotes for the empty text.

use super::Dialect;

/// The name of the empty field that ends each row. Because of it no row is a blank line, and a line
/// with one field is [unreadable](Row::unreadable). The header of a file of CSV gets it for each delimiter that
/// only its rows end with.
pub const ROW_END: &str = "(end)";

/// Most bytes that are kept of a rejected row.
pub const REJECT_ROW_BYTES: usize = 1_000;

/// Appends a row to a text, value by value.
///
/// ```
/// use cortado_formats::csv::Row;
///
/// let mut text = Vec::new();
/// let mut row = Row(&mut text);
/// row.value(b"a \"b\"\nc");
/// row.null();
/// row.value(b"");
/// row.end();
/// assert_eq!(text, b"\"a \\\"b\\\"\\nc\",,\"\",\n");
/// ```
pub struct Row<'t>(pub &'t mut Vec<u8>);

impl Row<'_> {
    /// Appends a null.
    pub fn null(&mut self) {
        self.0.push(b',');
    }

    /// Appends a value.
    pub fn value(&mut self, text: &[u8]) {
        if text.is_empty() || text.iter().any(|byte| b",\"\\\n\r".contains(byte)) {
            self.quoted(text);
        } else {
            self.0.extend_from_slice(text);
        }
        self.0.push(b',');
    }

    /// Appends a value or a null.
    pub fn optional(&mut self, text: Option<&str>) {
        match text {
            Some(text) => self.value(text.as_bytes()),
            None => self.null(),
        }
    }

    /// Appends a value that consists of digits, letters, points, colons, blanks and signs only.
    pub fn plain(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        write(self.0);
        self.0.push(b',');
    }

    /// Ends the row.
    pub fn end(self) {
        self.0.push(b'\n');
    }

    /// Appends a row that can't be read instead of its values: nodes reject it, and keep how it
    /// starts.
    pub fn unreadable(mut self, row: &[u8]) {
        let start = &row[..row.len().min(REJECT_ROW_BYTES)];
        self.quoted(String::from_utf8_lossy(start).as_bytes());
        self.end();
    }

    fn quoted(&mut self, text: &[u8]) {
        self.0.push(b'"');
        for byte in text {
            match byte {
                b'\n' => self.0.extend_from_slice(b"\\n"),
                b'"' | b'\\' => self.0.extend_from_slice(&[b'\\', *byte]),
                _ => self.0.push(*byte),
            }
        }
        self.0.push(b'"');
    }
}

impl Dialect {
    /// The dialect of [`Row`].
    pub const CONVERTED: Self = Self {
        delimiter: b',',
        quote: Some(b'"'),
        escape: Some(b'\\'),
        comment: None,
        trim: false,
        feeds: true,
        strict: false,
    };
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::csv::Records;

    proptest! {
        #[test]
        fn values_are_read_as_they_were_written(
            rows in prop::collection::vec(prop::collection::vec(".{0,6}|[\"\\\\n,\r\n]{0,4}", 1..4), 0..5),
        ) {
            let mut text = Vec::new();
            for values in &rows {
                let mut row = Row(&mut text);
                values.iter().for_each(|value| row.value(value.as_bytes()));
                row.end();
            }
            let lines = text.iter().filter(|byte| **byte == b'\n').count();
            prop_assert_eq!(lines, rows.len());
            let read: Vec<_> = Records::new(Dialect::CONVERTED, &text, true).collect();
            let written: Vec<Vec<Vec<u8>>> = rows
                .into_iter()
                .map(|row| row.into_iter().chain([String::new()]).map(String::into_bytes).collect())
                .collect();
            prop_assert_eq!(read, written);
        }
    }
}
