//! Finds the format of a file.

use cortado_engine::{Compression, Format, TableSchema};

use crate::error::Unreadable;
use crate::source::Source;
use crate::{ndjson, parquet};

/// The format of a file, by its first bytes unless the table says it; `None` if the file is empty.
///
/// # Errors
/// What to do with JSON that is not one object on each line, and with a packed Parquet file.
pub(super) fn of(source: &Source, table: &TableSchema) -> Result<Option<Format>, Unreadable> {
    let (text, whole) = source.sample();
    if table.files.format.is_some() || table.files.says_csv() {
        return Ok(Some(table.files.format.unwrap_or_default()));
    }
    if parquet::is_parquet(text) {
        return match source.kind.compression {
            Compression::None if source.kind.is_in_zip => Err(parquet::packed_again("zip")),
            Compression::None => Ok(Some(Format::Parquet)),
            packed => Err(parquet::packed_again(packed.name())),
        };
    }
    let start = text.trim_ascii_start();
    if whole && start.is_empty() {
        return Ok(None);
    }
    // A fence of Markdown is no header of CSV.
    let fence = start.starts_with(b"```").then(|| memchr::memchr(b'\n', start)).flatten();
    match ndjson::guess(ndjson::behind_comments(fence.map_or(text, |end| &start[end + 1..]))) {
        ndjson::Guess::Lines => Ok(Some(Format::Ndjson)),
        ndjson::Guess::Document => Err(Unreadable(
            "this is JSON, but not one object on each line: convert it, for example with jq -c '.[]' \
             if it is a list, and otherwise with jq -c ."
                .to_owned())),
        ndjson::Guess::Other => Ok(Some(Format::Csv)),
    }
}
