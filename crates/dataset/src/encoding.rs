//! Text that is not UTF-8 although the plan names no other encoding: makes an error that helps to
//! find the right one.

use std::path::Path;

use cortado_engine::FileOptions;
use cortado_protocol::Rules;
use cortado_protocol::limits::RECORD_BYTES;

use crate::Error;
use crate::text::line_feeds;

/// Whether a byte that is not UTF-8 is an error of its file. Rules 0 reject only its row, as does a plan that says
/// `encoding = "utf-8"`.
pub(super) fn is_checked(options: &FileOptions) -> bool {
    options.encoding.is_none() && options.rules != Rules::V0
}

/// What is wrong with the first byte that is not UTF-8 in a part of a file at this offset and line, and what to do. A
/// character that the part's end cuts is allowed only where a record is cut because it is too long.
pub(super) fn problem(part: &[u8], offset: u64, line: u64) -> Option<String> {
    if simdutf8::basic::from_utf8(part).is_ok() {
        return None;
    }
    let error = std::str::from_utf8(part).err()?;
    let at = error.valid_up_to();
    if error.error_len().is_none() && part.len() > RECORD_BYTES {
        return None;
    }
    let line = line + line_feeds(&part[..at]);
    let advice = match part[..at].is_ascii() {
        true => {
            "Name the encoding, as in --read encoding=windows-1252 (Western Europe, also called latin1), utf-16le or shift_jis"
        }
        false => {
            "The text before it is UTF-8 beyond ASCII, so the file may have two encodings; split or fix it"
        }
    };
    Some(format!(
        "line {line}: byte {} (0x{:02x}) is not UTF-8. {advice}",
        offset + at as u64 + 1,
        part[at]
    ))
}

/// Checks the first bytes of a file; `whole` says that they are all.
///
/// # Errors
/// With the first byte that is not UTF-8, or if the text looks like UTF-16.
pub(super) fn check_sample(path: &Path, sample: &[u8], whole: bool) -> Result<(), Error> {
    if simdutf8::basic::from_utf8(sample).is_ok() && memchr::memchr(0, sample).is_none() {
        return Ok(());
    }
    let zeros = memchr::memchr_iter(0, sample).count();
    // Latin text has a zero in every second byte; other files of zeros are no text at all.
    if zeros > sample.len() / 4 && zeros < sample.len() * 3 / 4 {
        let first = sample.iter().position(|byte| *byte == 0).unwrap_or(0);
        let name = if first % 2 == 1 { "utf-16le" } else { "utf-16be" };
        let problem = format!(
            "this looks like UTF-16 without a byte-order mark; if it is, say --read encoding={name}"
        );
        return Err(Error::in_file(path, problem));
    }
    // The last character may be cut.
    let cut = match std::str::from_utf8(sample) {
        Err(error) if error.error_len().is_none() && !whole => error.valid_up_to(),
        _ => sample.len(),
    };
    problem(&sample[..cut], 0, 1).map_or(Ok(()), |it| Err(Error::in_file(path, it)))
}
