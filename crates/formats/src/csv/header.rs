//! Reads the header line of a file. The client does so before it cuts the file.

use cortado_protocol::limits::RECORD_BYTES;

use super::Dialect;
use super::scan::{Scan, scan_record};

/// The outcome of reading the first bytes of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HeaderRead {
    /// The header line.
    Header {
        /// Its fields, without surrounding blanks; none for a file without a record.
        fields: Vec<String>,
        /// Bytes up to the first record after it: the offset of the first batch.
        bytes: usize,
        /// Line breaks in those bytes: the first batch starts at line `lines + 1`.
        lines: u64,
    },
    /// The header line does not end in these bytes; call again with more.
    NeedMore,
}

/// Why a file has no usable header line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HeaderReadError {
    /// A quote is never closed.
    #[error(
        "the header line has a quote that is never closed; if nothing quotes fields, say quote = \"\""
    )]
    Unclosed,
    /// It is too long for a header line.
    #[error("the header line is longer than {RECORD_BYTES} bytes")]
    TooLong,
    /// It is not UTF-8.
    #[error("the header line is not valid UTF-8")]
    NotUtf8,
}

/// Reads the header from the first bytes of a text. `eof` says that the text ends with them. Blank
/// lines and comments before the header are skipped.
///
/// # Errors
/// If the bytes can't begin with a header line, whatever follows.
pub fn read_header(
    dialect: &Dialect,
    buffer: &[u8],
    eof: bool,
) -> Result<HeaderRead, HeaderReadError> {
    let more = |open: bool| match (eof, buffer.len() > RECORD_BYTES) {
        (true, _) if open => Err(HeaderReadError::Unclosed),
        (_, true) => Err(HeaderReadError::TooLong),
        _ => Ok(HeaderRead::NeedMore),
    };
    let mut start = 0;
    loop {
        let mut spans = Vec::new();
        let mut scan = scan_record(buffer, start, dialect, |field| spans.push(field));
        if let Scan::Malformed(_) = scan {
            // Text after a quote only changes a name, as long as the header keeps to its line.
            let line = dialect.next_line(buffer, start);
            let lenient = Dialect { strict: false, ..*dialect };
            spans.clear();
            scan = scan_record(&buffer[..line.unwrap_or(buffer.len())], start, &lenient, |field| {
                spans.push(field)
            });
            if scan == Scan::Open && line.is_some() {
                return Err(HeaderReadError::Unclosed);
            }
        }
        let end = match scan {
            Scan::Record(end) => end,
            Scan::TextEnd if eof => buffer.len(),
            Scan::TextEnd => return more(false),
            Scan::Open | Scan::Malformed(_) => return more(true),
        };
        let blank = match spans[..] {
            [] => true,
            [only] => only.is_blank(start),
            _ => false,
        };
        if blank && end < buffer.len() {
            start = end;
            continue;
        }
        if blank && !eof {
            return more(false);
        }
        let fields = if blank { Ok(Vec::new()) } else { texts(buffer, dialect, &spans) };
        let lines = memchr::memchr_iter(b'\n', &buffer[..end]).count() as u64;
        return Ok(HeaderRead::Header { fields: fields?, bytes: end, lines });
    }
}

fn texts(
    buffer: &[u8],
    dialect: &Dialect,
    spans: &[super::Field],
) -> Result<Vec<String>, HeaderReadError> {
    let text = |field: &super::Field| {
        let mut content = Vec::new();
        match field.plain() {
            Some((start, end)) => content.extend_from_slice(&buffer[start..end]),
            None => field.unescape(buffer, dialect, &mut content),
        }
        let text = String::from_utf8(content).map_err(|_| HeaderReadError::NotUtf8)?;
        Ok(text.trim().to_owned())
    };
    spans.iter().map(text).collect()
}
