//! Turns a log in the W3C's extended format into a table with tabs. Web servers and content networks write it: a
//! directive `#Fields` names the columns, blanks or tabs stand between fields, and `-` is no value. Lines keep their numbers.

use std::io::{BufRead, BufReader, Read};

use cortado_engine::FileOptions;
use cortado_protocol::limits::RECORD_BYTES;

use crate::error::invalid;
use crate::pieces::{Stream, from_fn};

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

/// The table of a log.
pub(super) fn as_table(log: Stream) -> Stream {
    let (mut log, mut header, mut number) = (BufReader::new(log), None, 0);
    from_fn(move |row| {
        let mut line = Vec::new();
        number += 1;
        if (&mut log).take(RECORD_BYTES as u64 + 1).read_until(b'\n', &mut line)? == 0 {
            return Ok(false);
        }
        if line.len() > RECORD_BYTES {
            // Nodes reject it for its length.
            *row = line;
            log.skip_until(b'\n')?;
        } else if let Some(names) = names_in(&line) {
            if header.is_none() {
                row.clone_from(header.insert(names));
            } else if header != Some(names) {
                let why = "names other fields than the log begins with: split the file there";
                return Err(invalid(format!("line {number} {why}")));
            }
        } else if !line.starts_with(b"#") {
            *row = fields(line.trim_ascii_end()).join(&b'\t');
        }
        row.push(b'\n');
        Ok(true)
    })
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
