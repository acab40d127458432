//! Reads result files. They are CSV in which an empty field is null and `""` is the empty text, so an empty line is a
//! row. Each row ends with a line feed, and the first row names the columns.

use std::io::{self, BufRead};

/// Cuts a result file into rows. The file may arrive in pieces of any size.
///
/// ```
/// use cortado_formats::csv::ResultRows;
///
/// let (mut rows, mut piece) = (ResultRows::default(), &b"a,b\n,\"\"\n1,"[..]);
/// assert_eq!(rows.push(&mut piece).unwrap().get(1), Some(&b"b"[..]));
/// assert_eq!(rows.push(&mut piece).unwrap().fields().collect::<Vec<_>>(), [None, Some(&b""[..])]);
/// assert!(rows.push(&mut piece).is_none() && rows.is_within_row());
/// ```
#[derive(Clone, Debug, Default)]
pub struct ResultRows {
    row: ResultRow,
    state: State,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    BeforeRow,
    /// In a field that has no quote so far.
    Plain,
    Quoted,
    /// Behind a quote that ends its field, unless another quote follows.
    Closed,
}

/// A row of a result file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResultRow {
    bytes: Vec<u8>,
    /// Where each field ends in `bytes`, and whether it had quotes. Its separator follows it.
    ends: Vec<(usize, bool)>,
}

impl ResultRow {
    /// The value of a column; `None` if it is null, or if there is no such column.
    #[must_use]
    #[inline]
    pub fn get(&self, column: usize) -> Option<&[u8]> {
        let (end, is_quoted) = *self.ends.get(column)?;
        let start = column.checked_sub(1).map_or(0, |before| self.ends[before].0 + 1);
        (is_quoted || start < end).then(|| &self.bytes[start..end])
    }

    /// The values of all columns; `None` is null.
    pub fn fields(&self) -> impl ExactSizeIterator<Item = Option<&[u8]>> {
        (0..self.ends.len()).map(|column| self.get(column))
    }

    /// Replaces its values by these, whose texts `write` appends.
    pub fn fill<V>(
        &mut self,
        values: impl Iterator<Item = Option<V>>,
        write: impl Fn(V, &mut Vec<u8>),
    ) {
        self.bytes.clear();
        self.ends.clear();
        for value in values {
            let is_present = value.map(|value| write(value, &mut self.bytes)).is_some();
            self.ends.push((self.bytes.len(), is_present));
            self.bytes.push(b',');
        }
    }
}

impl ResultRows {
    /// Takes bytes from the start of `piece` until a row is complete. `None` if it has taken all of them without that.
    pub fn push(&mut self, piece: &mut &[u8]) -> Option<&ResultRow> {
        self.take(piece).then_some(&self.row)
    }

    /// The next row of a file; `None` at its end.
    ///
    /// # Errors
    /// If the file can't be read, or ends within a row.
    pub fn read(&mut self, file: &mut impl BufRead) -> io::Result<Option<&ResultRow>> {
        loop {
            let mut piece = file.fill_buf()?;
            let length = piece.len();
            if length == 0 {
                let cut = || io::Error::new(io::ErrorKind::UnexpectedEof, "it ends within a row");
                return if self.is_within_row() { Err(cut()) } else { Ok(None) };
            }
            let is_complete = self.take(&mut piece);
            let taken = length - piece.len();
            file.consume(taken);
            if is_complete {
                return Ok(Some(&self.row));
            }
        }
    }

    /// Whether a row has begun and is not complete.
    #[must_use]
    pub fn is_within_row(&self) -> bool {
        self.state != State::BeforeRow
    }

    /// Returns whether the row is complete.
    fn take(&mut self, piece: &mut &[u8]) -> bool {
        let ResultRow { bytes, ends } = &mut self.row;
        while !piece.is_empty() {
            if self.state == State::BeforeRow {
                bytes.clear();
                ends.clear();
                if let Some(end) =
                    memchr::memchr2(b'\n', b'"', piece).filter(|end| piece[*end] == b'\n')
                {
                    let line;
                    (line, *piece) = piece.split_at(end + 1);
                    bytes.extend_from_slice(line);
                    ends.extend((0..end).filter(|at| line[*at] == b',').map(|at| (at, false)));
                    ends.push((end, false));
                    return true;
                }
                self.state = State::Plain;
            }
            let special = match self.state {
                State::Quoted => memchr::memchr(b'"', piece),
                _ => piece.iter().position(|byte| matches!(byte, b',' | b'\n' | b'"')),
            };
            let (text, rest) = piece.split_at(special.unwrap_or(piece.len()));
            bytes.extend_from_slice(text);
            *piece = rest;
            match (piece.split_off_first(), self.state) {
                (None, _) => {}
                (Some(b'"'), State::Quoted) => self.state = State::Closed,
                (Some(b'"'), state) => {
                    bytes.extend((state == State::Closed).then_some(b'"'));
                    self.state = State::Quoted;
                }
                (Some(separator), state) => {
                    ends.push((bytes.len(), state == State::Closed));
                    bytes.push(*separator);
                    if *separator == b'\n' {
                        self.state = State::BeforeRow;
                        return true;
                    }
                    self.state = State::Plain;
                }
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(file: &str, piece: usize) -> io::Result<Vec<Vec<Option<String>>>> {
        let mut file = io::BufReader::with_capacity(piece, file.as_bytes());
        let (mut reader, mut rows) = (ResultRows::default(), Vec::new());
        while let Some(row) = reader.read(&mut file)? {
            let text = |field: &[u8]| String::from_utf8(field.to_vec()).unwrap();
            rows.push(row.fields().map(|field| field.map(text)).collect());
        }
        Ok(rows)
    }

    #[test]
    fn nulls_empty_texts_and_empty_lines_are_told_apart_however_the_file_arrives() {
        let file = "a,b\n,\"\"\n\n\"\"\n\"x,\"\"y\"\"\r\n\",\"\"\"\"\n";
        let text = |text: &str| Some(text.to_owned());
        let expected = [
            vec![text("a"), text("b")],
            vec![None, text("")],
            vec![None],
            vec![text("")],
            vec![text("x,\"y\"\r\n"), text("\"")],
        ];
        for piece in 1..=file.len() {
            assert_eq!(rows(file, piece).unwrap(), expected, "{piece}");
        }
    }

    #[test]
    fn a_file_that_ends_within_a_row_is_an_error() {
        for file in ["a\n1", "a\n\"1\n", "a,b\n1,"] {
            assert_eq!(rows(file, 4).unwrap_err().kind(), io::ErrorKind::UnexpectedEof, "{file}");
        }
    }
}
