//! Finds the format of a file.

use cortado_engine::{Compression, Format, TableSchema};

use crate::error::Unreadable;
use crate::source::Source;
use crate::tidy::Form;
use crate::{ndjson, parquet};

/// The format of a file, by its first bytes unless the table says it; `None` if the file is empty.
///
/// # Errors
/// What to do with a packed Parquet file.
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
    let is_json = source.kind.form == Form::Json || ndjson::is_json(text, &table.files);
    let is_empty = whole && text.trim_ascii().is_empty();
    Ok((!is_empty).then_some(if is_json { Format::Ndjson } else { Format::Csv }))
}
