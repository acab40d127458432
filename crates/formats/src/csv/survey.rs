//! How well a dialect fits a text. The client finds out with it whether files quote and escape.

use super::Dialect;
use super::scan::{Scan, Scanner};

/// Numbers of the records of a text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Survey {
    /// Those that are malformed.
    pub malformed: u64,
    /// Those with another number of fields than the header.
    pub uneven: u64,
    /// Those that have several lines, each of which would be a record if nothing quoted.
    pub joined: u64,
    /// The others that have a quoted field.
    pub quoted: u64,
    /// Fields with a quote in them and none around them. A program that quotes writes no such field.
    pub bare: u64,
}

impl Survey {
    /// Adds the records of a text, whose header has so many `fields`. Unless the text `is_whole`, its last record
    /// may be cut.
    pub fn add(&mut self, dialect: &Dialect, (text, is_whole): (&[u8], bool), fields: usize) {
        let (mut scanner, mut start) = (Scanner::default(), 0);
        while start < text.len() {
            let (mut found, mut is_quoted, mut is_blank) = (0, false, true);
            let scan = scanner.record((text, is_whole), start, dialect, |field| {
                found += 1;
                is_quoted |= field.quoted;
                let has = |quote: u8| text[field.start..field.end].contains(&quote);
                self.bare += u64::from(!field.quoted && dialect.quote.is_some_and(has));
                is_blank &= field.is_blank(start);
            });
            let end = match scan {
                Scan::Record(end) => end,
                Scan::TextEnd if is_whole => text.len(),
                Scan::TextEnd | Scan::Open => return,
                Scan::Malformed(_) => {
                    self.malformed += 1;
                    start = dialect.next_line(text, start).unwrap_or(text.len());
                    continue;
                }
            };
            self.uneven += u64::from(!is_blank && found != fields);
            if is_quoted && are_records(&text[start..end], dialect.delimiter, fields) {
                self.joined += 1;
            } else {
                self.quoted += u64::from(is_quoted);
            }
            start = end;
        }
    }

    /// The records that would be rejected.
    #[must_use]
    pub const fn faults(&self) -> u64 {
        self.malformed + self.uneven
    }
}

/// Whether a text has several lines, each with so many fields.
fn are_records(text: &[u8], delimiter: u8, fields: usize) -> bool {
    let text = text.strip_suffix(b"\n").unwrap_or(text);
    let is_record = |line: &[u8]| memchr::memchr_iter(delimiter, line).count() + 1 == fields;
    fields > 1
        && memchr::memchr(b'\n', text).is_some()
        && text.split(|byte| *byte == b'\n').all(is_record)
}
