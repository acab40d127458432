//! Leaves out the last lines of a text: `footer = N`.

use std::io::Read;

use crate::error::invalid;
use crate::pieces::{CHUNK_BYTES, Stream, from_fn};

/// Most bytes of the lines that are held back.
const HELD_BYTES: usize = 64 << 20;

/// A text without its last lines. Empty lines behind these go, too, and do not count: nobody sees them.
pub(super) fn without_footer(mut text: Stream, lines: u64) -> Stream {
    let mut held = Vec::new();
    from_fn(move |free| {
        if held.len() > HELD_BYTES {
            return Err(invalid(format!(
                "{lines} lines in a row have more than 64 MiB: leave `footer` out"
            )));
        }
        let read = (&mut text).take(CHUNK_BYTES.max(held.len()) as u64).read_to_end(&mut held)?;
        free.extend(held.drain(..start_of_last(&held, lines)));
        Ok(read > 0)
    })
}

/// Where the last lines of a text start; at least one. Lines of blanks and delimiters at its end do not count.
pub(super) fn start_of_last(text: &[u8], lines: u64) -> usize {
    let end = text.iter().rposition(|byte| !b" \t\r\n,;|".contains(byte)).unwrap_or(0);
    let before = memchr::memrchr_iter(b'\n', &text[..end]).nth(lines.saturating_sub(1) as usize);
    before.map_or(0, |at| at + 1)
}
