//! The records of a text, one after the other. The client looks at the start of a file with it.

use std::borrow::Cow;

use super::Dialect;
use super::scan::{Scan, Scanner};

/// The records of a text with the contents of their fields. Blank lines, comments and malformed records
/// are left out.
///
/// ```
/// use cortado_formats::csv::{Dialect, Records};
///
/// let records: Vec<_> = Records::new(Dialect::default(), b"a,\"b,c\"\n\n1,2\n3", true).collect();
/// assert_eq!(records, [vec![&b"a"[..], b"b,c"], vec![b"1", b"2"], vec![b"3"]]);
/// ```
#[derive(Clone)]
pub struct Records<'t> {
    dialect: Dialect,
    text: &'t [u8],
    at: usize,
    whole: bool,
    scanner: Scanner,
}

impl<'t> Records<'t> {
    /// The records of a text. Unless it is `whole`, a last record without a line end is left out.
    #[must_use]
    pub fn new(dialect: Dialect, text: &'t [u8], whole: bool) -> Self {
        Self { dialect, text, at: 0, whole, scanner: Scanner::default() }
    }

    /// The bytes of the text that were read.
    #[must_use]
    pub fn position(&self) -> usize {
        self.at
    }
}

impl<'t> Iterator for Records<'t> {
    type Item = Vec<Cow<'t, [u8]>>;

    fn next(&mut self) -> Option<Self::Item> {
        let (text, dialect) = (self.text, self.dialect);
        while self.at < text.len() {
            let (start, mut blank, mut fields) = (self.at, true, Vec::new());
            let scan = self.scanner.record((text, self.whole), start, &dialect, |field| {
                blank &= fields.is_empty() && field.is_blank(start);
                fields.push(match field.plain() {
                    Some((from, to)) => dialect.trimmed(&text[from..to]).into(),
                    None => {
                        let mut content = Vec::new();
                        field.unescape(text, &dialect, &mut content);
                        dialect.trimmed(&content).to_vec().into()
                    }
                });
            });
            self.at = match scan {
                Scan::Record(next) => next,
                Scan::TextEnd if self.whole => text.len(),
                Scan::TextEnd | Scan::Open => return None,
                Scan::Malformed(_) => {
                    blank = true;
                    dialect.next_line(text, start).unwrap_or(text.len())
                }
            };
            if !blank {
                return Some(fields);
            }
        }
        None
    }
}
