//! Finds the columns that hold durations, or the periods of pandas. Parquet has them as bare integers; only the schema
//! that Arrow's writers add names their units.

use data_encoding::BASE64;
use parquet::file::metadata::FileMetaData;
use polars_arrow_format::ipc::planus::ReadAsRoot;
use polars_arrow_format::ipc::{MessageHeaderRef, MessageRef, TypeRef};

/// The continuation mark and the length before a message of Arrow.
const PREFIX_BYTES: usize = 8;

/// Most bytes that the fields take in memory.
const MOST_BYTES: usize = 16 << 20;

/// The names of those columns, each with its unit. `None` without such a schema.
pub(super) fn of(file: &FileMetaData) -> Option<Vec<(String, String)>> {
    let entry = file.key_value_metadata()?.iter().find(|entry| entry.key == "ARROW:schema")?;
    let bytes = BASE64.decode(entry.value.as_ref()?.as_bytes()).ok()?;
    let message = MessageRef::read_as_root(bytes.get(PREFIX_BYTES..)?).ok()?;
    let MessageHeaderRef::Schema(schema) = message.header().ok()?? else { return None };
    let mut open = Vec::from_iter(
        schema.fields().ok()??.iter().flatten().map(|field| (None::<String>, true, field)),
    );
    // Fields may share their children and their names, so a small schema can claim any size.
    let (mut durations, mut bytes_left) = (Vec::new(), MOST_BYTES);
    while let Some((path, is_named, field)) = open.pop() {
        let own = field.name().ok()?.filter(|_| is_named);
        let name = Vec::from_iter(path.as_deref().into_iter().chain(own)).join(".");
        bytes_left = bytes_left.checked_sub(
            (name.len() + 64) * (1 + field.children().ok()?.map_or(0, |all| all.len())),
        )?;
        let ty = field.type_().ok()??;
        if let TypeRef::Duration(duration) = ty {
            durations.push((name.clone(), format!("{:?}s", duration.unit().ok()?).to_lowercase()));
        }
        let mut remarks = field.custom_metadata().ok()?.into_iter().flatten().flatten();
        if remarks.any(|remark| remark.value().is_ok_and(|value| value == Some("pandas.period"))) {
            durations.push((name.clone(), "periods since 1970".to_owned()));
        }
        // Only the fields of a struct are columns of their own.
        let is_named = is_named && matches!(ty, TypeRef::Struct(_));
        let children = field.children().ok()?.into_iter().flatten().flatten();
        open.extend(children.map(|child| (Some(name.clone()), is_named, child)));
    }
    Some(durations)
}
