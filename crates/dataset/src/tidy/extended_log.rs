//! Turns a log in the W3C's extended format into a table with tabs. Web servers and content networks write it: a
//! directive `#Fields` names the columns, blanks or tabs stand between fields, and `-` is no value. Lines keep their numbers.

use std::io::{self, BufRead, BufReader, Read};

use cortado_engine::FileOptions;
use cortado_protocol::limits::RECORD_BYTES;

use crate::error::invalid;

/// Whether a text begins like such a log, and the options do not say how else to read it.
pub(super) fn begins(text: &[u8], options: &FileOptions) -> bool {
    let is_open = options.comment.is_none()
        && options.skip.is_none()
        && options.has_header()
        && options.delimiter.is_none_or(|delimiter| delimiter == b'\t');
    let mut directives =
        text.split(|byte| *byte == b'\n').take_while(|line| line.starts_with(b"#"));
    is_open && directives.any(|line| names_in(line).is_some())
}

/// The header that a line has, if it is the directive for that.
fn names_in(line: &[u8]) -> Option<Vec<u8>> {
    let (directive, names) = line.split_at_checked("#fields:".len())?;
    // Some servers write CSV below such directives.
    let is_list = names.iter().any(|byte| b",;|".contains(byte));
    let names = names.split(u8::is_ascii_whitespace).filter(|name| !name.is_empty());
    let is_header =
        [b"#fields:", b"#fields\t"].iter().any(|own| directive.eq_ignore_ascii_case(*own));
    (is_header && !is_list).then(|| Vec::from_iter(names).join(&b'\t'))
}

pub(super) struct ExtendedLog<R> {
    text: BufReader<R>,
    header: Option<Vec<u8>>,
    lines: u64,
    /// The converted line, which is not read yet from `at` on.
    row: Vec<u8>,
    at: usize,
}

impl<R: Read> ExtendedLog<R> {
    pub(super) fn new(text: R) -> Self {
        Self { text: BufReader::new(text), header: None, lines: 0, row: Vec::new(), at: 0 }
    }

    fn convert_line(&mut self) -> io::Result<()> {
        let mut line = Vec::new();
        (self.at, self.lines) = (0, self.lines + 1);
        self.row.clear();
        if (&mut self.text).take(RECORD_BYTES as u64 + 1).read_until(b'\n', &mut line)? == 0 {
            return Ok(());
        }
        if line.len() > RECORD_BYTES {
            // Nodes reject it for its length.
            self.row = line;
            self.text.skip_until(b'\n')?;
        } else if let Some(names) = names_in(&line) {
            if self.header.is_none() {
                self.row.clone_from(&names);
            }
            if *self.header.get_or_insert_with(|| names.clone()) != names {
                return Err(invalid(format!(
                    "line {} names other fields than the log begins with: split the file there",
                    self.lines
                )));
            }
        } else if !line.starts_with(b"#") {
            self.row = fields(line.trim_ascii_end()).join(&b'\t');
        }
        self.row.push(b'\n');
        Ok(())
    }
}

fn fields(line: &[u8]) -> Vec<&[u8]> {
    let (has_tabs, mut is_quoted, mut before) = (line.contains(&b'\t'), false, b' ');
    let ends_field = |byte: &u8| {
        // A quote opens only a whole field, or follows the first one of a pair.
        is_quoted ^= *byte == b'"' && (is_quoted || b" \"".contains(&before));
        before = *byte;
        if has_tabs { *byte == b'\t' } else { *byte == b' ' && !is_quoted }
    };
    line.split(ends_field).map(|field| if field == b"-" { &[] } else { field }).collect()
}

impl<R: Read> Read for ExtendedLog<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.at == self.row.len() {
            self.convert_line()?;
        }
        let len = (&self.row[self.at..]).read(buffer)?;
        self.at += len;
        Ok(len)
    }
}
