//! Finds the columns that hold durations. Parquet has them as bare integers; only the schema that Arrow's writers add
//! names their units.

use data_encoding::BASE64;
use parquet::file::metadata::FileMetaData;
use polars_arrow_format::ipc::planus::ReadAsRoot;
use polars_arrow_format::ipc::{MessageHeaderRef, MessageRef, TypeRef};

/// The continuation mark and the length before a message of Arrow.
const PREFIX_BYTES: usize = 8;

/// The names of those columns, each with its unit. `None` without such a schema.
pub(super) fn of(file: &FileMetaData) -> Option<Vec<(String, String)>> {
    let entry = file.key_value_metadata()?.iter().find(|entry| entry.key == "ARROW:schema")?;
    let bytes = BASE64.decode(entry.value.as_ref()?.as_bytes()).ok()?;
    let message = MessageRef::read_as_root(bytes.get(PREFIX_BYTES..)?).ok()?;
    let MessageHeaderRef::Schema(schema) = message.header().ok()?? else { return None };
    let durations = schema.fields().ok()??.iter().flatten().filter_map(|field| {
        let TypeRef::Duration(duration) = field.type_().ok()?? else { return None };
        Some((
            field.name().ok()??.to_owned(),
            format!("{:?}s", duration.unit().ok()?).to_lowercase(),
        ))
    });
    Some(durations.collect())
}
