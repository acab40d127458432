//! Calls files that can't be read by their name, instead of taking them for damaged text.

use std::io;

use crate::error::invalid;

/// Bytes that it takes to know a file.
pub(super) const HEAD_BYTES: usize = 512;

const UNPACK: &str = "unpack it";
const CONVERT: &str = "convert it to CSV, NDJSON or Parquet";
/// What to do with a workbook of another kind.
pub(super) const SAVE: &str = "save it as .xlsx or CSV";

/// Checks the first bytes of a file, after it was unpacked, or those of its text.
///
/// # Errors
/// What the file is, and what to do.
pub(super) fn check(head: &[u8]) -> io::Result<()> {
    let text = head.trim_ascii_start();
    let begins = |start: &str| {
        text.get(..start.len()).is_some_and(|own| own.eq_ignore_ascii_case(start.as_bytes()))
    };
    let (what, advice) = match head {
        [0xff, 0xfe, 0, 0, ..]
        | [0, 0, 0xfe, 0xff, ..]
        | [1..=0xff, 0, 0, 0, 1..=0xff, 0, 0, 0, ..]
        | [0, 0, 0, 1..=0xff, 0, 0, 0, 1..=0xff, ..] => {
            ("UTF-32 text", "convert it, for example with iconv -f utf-32 -t utf-8")
        }
        [0xd0, 0xcf, 0x11, 0xe0, ..] => (
            "an .xls workbook, or a workbook with a password",
            "save it as .xlsx without a password, or as CSV",
        ),
        [b'P', b'K', 3, 4, ..] => {
            ("a zip archive or a workbook in another archive", "unpack the outer one")
        }
        [b'P', b'A', b'R', b'E', ..] if head.contains(&0) => {
            ("an encrypted Parquet file", "write it without encryption")
        }
        [b'7', b'z', 0xbc, 0xaf, ..] => ("a 7z archive", UNPACK),
        [b'R', b'a', b'r', b'!', 0x1a, ..] => ("a RAR archive", UNPACK),
        [0x04, 0x22, 0x4d, 0x18, ..] => ("an LZ4 archive", UNPACK),
        [0x1f, 0x9d, ..] => ("an archive of `compress` (.Z)", UNPACK),
        [0x1f, 0x8b, 8, ..] => (
            "a gzip archive that the plan's `compression` leaves packed, or one in another archive",
            UNPACK,
        ),
        [0xff, 6, 0, 0, b's', b'N', ..] => ("a Snappy archive", UNPACK),
        _ if head.get(257..262) == Some(b"ustar") && head.contains(&0) => ("a tar archive", UNPACK),
        [b'O', b'b', b'j', 1, ..] => ("an Avro file", CONVERT),
        [b'O', b'R', b'C', ..] if head.contains(&0) => ("an ORC file", CONVERT),
        _ if head.starts_with(b"ARROW1\0") => ("an Arrow (Feather) file", CONVERT),
        _ if head.starts_with(b"SQLite format 3\0") => ("an SQLite database", CONVERT),
        _ if head.starts_with(b"%PDF-") => ("a PDF document", CONVERT),
        _ if begins("<?xml") => ("XML", CONVERT),
        _ if begins("<!doctype html") || begins("<html") => ("an HTML page", CONVERT),
        _ => return Ok(()),
    };
    Err(refusal(what, advice))
}

/// The error about a file of some kind.
pub(super) fn refusal(what: &str, advice: &str) -> io::Error {
    invalid(format!("this is {what}, which can't be read: {advice}"))
}
