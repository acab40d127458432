//! Reads the times of files with the `FORMAT` and the `ZONE` of the stream's columns that get them.

use cortado_formats::schema::{FileTable, Format};
use cortado_sql::Catalog;
use cortado_sql::binder::FileTimes;
use cortado_types::time_format::{Item, TimeFormat};
use cortado_types::{ColumnType, Type};
use toml::Value;

/// How the column has to be described for its times to be read so; `None` if that would change nothing. The stream
/// itself reads numbers by its format.
pub(super) fn description(files: &FileTable, times: &FileTimes) -> Option<Value> {
    let (guessed, target) = (&files.columns[times.column].1, &times.target);
    let guessed_type = type_of(guessed)?;
    let is_time = matches!(guessed_type, Type::Date | Type::Timestamp);
    if !is_time && guessed_type != Type::Text || guessed.get("empty").is_some() {
        return None;
    }
    let is_parquet = has_format(files, Format::Parquet);
    let own =
        target.format.as_deref().filter(|own| !is_time || !is_parquet && items(own).is_some());
    if own.is_none() && target.zone.is_none() {
        return None;
    }
    let mut keys = toml::Table::from_iter([("type".to_owned(), format!("{}?", target.ty).into())]);
    for key in ["null", "trim"] {
        keys.extend(guessed.get(key).map(|value| (key.to_owned(), value.clone())));
    }
    keys.extend(target.zone.clone().map(|zone| ("zone".to_owned(), zone.into())));
    keys.extend(formats(own, guessed.get("format")).map(|all| ("format".to_owned(), all)));
    Some(keys.into())
}

/// Whether the description turns texts into times.
pub(super) fn is_text(catalog: &Catalog, times: &FileTimes) -> bool {
    type_of(&catalog.files[&times.pattern].columns[times.column].1) == Some(Type::Text)
}

pub(super) fn has_format(files: &FileTable, format: Format) -> bool {
    files.options.get("format").and_then(Value::as_str) == Some(format.key())
}

pub(super) fn type_of(described: &Value) -> Option<Type> {
    Some(ColumnType::parse(described.get("type").unwrap_or(described).as_str()?)?.0.ty)
}

/// The stream's format. ISO 8601 and the guessed formats stay beside it, unless they could read one of its values with the
/// day for the month.
fn formats(own: Option<&str>, guessed: Option<&Value>) -> Option<Value> {
    let Some(own) = own else { return guessed.cloned() };
    let iso = [Item::Year, Item::Byte(b'-'), Item::Day];
    if items(own).is_some_and(|items| items.starts_with(&iso)) {
        return Some(own.into());
    }
    let guessed = guessed
        .map_or(&[][..], |all| all.as_array().map_or(std::slice::from_ref(all), |all| &all[..]));
    let others =
        guessed.iter().filter_map(Value::as_str).filter(|other| shape(other) != shape(own));
    Some(Vec::from_iter([own].into_iter().chain(others)).into())
}

/// The parts of a format that is a pattern.
fn items(format: &str) -> Option<Vec<Item>> {
    let Ok(TimeFormat::Pattern(items)) = TimeFormat::parse(format, false) else { return None };
    Some(items)
}

/// The same, without the differences between the parts of a date that have two digits.
fn shape(format: &str) -> Option<Vec<Item>> {
    let alike = |item| if matches!(item, Item::Month | Item::ShortYear) { Item::Day } else { item };
    items(format).map(|items| items.into_iter().map(alike).collect())
}

/// What the user has to know if the query uses the column elsewhere, or if it can't be read as the stream says.
pub(super) fn remark(catalog: &Catalog, times: &FileTimes, is_applied: bool) -> String {
    let FileTimes { pattern, column, target, .. } = times;
    let (name, target) = (&catalog.files[pattern].columns[*column].0, &target.name);
    let effect = match is_applied {
        true => "the whole query, also its conditions, reads it with",
        false => "the query needs its guessed type, so its times would be read without",
    };
    format!(
        "'{pattern}': the column '{name}' goes into the stream's column '{target}', and {effect} the FORMAT and the \
         ZONE of that column; to decide otherwise, convert it with strptime or AT TIME ZONE"
    )
}
