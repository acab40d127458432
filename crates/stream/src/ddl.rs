//! What `CREATE STREAM` and `ALTER STREAM` make: a plan, and the files of a schema set. And the way back.

use cortado_engine::CompileError;
use cortado_engine::sql::{
    Check, NewStream, Parameter, Setting, StreamChange, StreamColumn, add_check, quoted,
    quoted_text,
};
use cortado_engine::view::EventColumn;
use cortado_protocol::stream::SchemaFile;
use serde::Serialize;
use toml::{Table, Value};

use crate::plan::{
    CHANGING, Column, ColumnTable, Columns, NOW, StreamPlan, UNLIMITED, unchangeable,
};
use crate::schema::SchemaSet;

/// The options whose values are texts, and those whose values are numbers of bytes. Both are keys of `[stream]`.
const TEXTS: [&str; 9] =
    ["retention", "horizon", "lateness", "idle", "skew", "future", "seal", "pane", "events_at"];
const SIZES: [&str; 2] = ["retention_bytes", "quota_bytes"];

#[derive(Serialize)]
struct Written<'w> {
    name: &'w str,
    stream: Table,
    columns: Vec<ColumnTable>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    checks: Vec<Check>,
}

impl Written<'_> {
    /// Its text, and the plan that nodes read from that.
    fn checked(&self) -> Result<(String, StreamPlan), CompileError> {
        let text = toml::to_string(self).map_err(|error| error.to_string())?;
        let plan = StreamPlan::parse(&text).map_err(|error| error.message)?;
        Ok((text, plan))
    }
}

/// The plan of a new stream.
///
/// # Errors
/// A sentence that says what is wrong with the statement.
pub fn plan_of(new: &NewStream) -> Result<String, CompileError> {
    let (mut stream, mut time) = (Table::new(), Table::new());
    for Setting { key, value, .. } in &new.options {
        let (table, name, value) = match key.as_str() {
            "time" | "time.field" => (&mut time, "field", text(key, value)?),
            "time.format" | "format" => (&mut time, "format", text(key, value)?),
            "time.zone" | "zone" => (&mut time, "zone", text(key, value)?),
            "time.arrival" | "arrival" => match value {
                Parameter::Bool(arrival) => (&mut time, "arrival", Value::Boolean(*arrival)),
                _ => return Err(format!("the option '{key}' is true or false").into()),
            },
            "id" if new.primary_key.is_empty() && *value == Parameter::Bool(false) => continue,
            "id" => return Err("name the columns of the id in PRIMARY KEY (…)".into()),
            key if TEXTS.contains(&key) => (&mut stream, key, text(key, value)?),
            key if SIZES.contains(&key) => (&mut stream, key, size(key, value)?.into()),
            _ => {
                let known = [&TEXTS[..], &SIZES].concat().join(", ");
                let why =
                    format!("a stream has no option '{key}': expected time, arrival, {known}");
                return Err(why.into());
            }
        };
        if table.insert(name.to_owned(), value).is_some() {
            return Err(format!("the option '{key}' is given twice").into());
        }
    }
    let columns = Vec::from_iter(new.columns.iter().map(table_of));
    if let Some(column) = new.columns.iter().find(|column| column.defaults_to_now) {
        time.entry("field").or_insert_with(|| column.name.as_str().into());
    }
    if let Some(Value::String(name)) = time.get_mut("field") {
        name.clone_from(&columns[place_of(&columns, name)?].name);
    } else if time.get("arrival") != Some(&Value::Boolean(true)) {
        return Err("the stream needs the time of its events: add WITH (time = 'COLUMN') for a timestamp column, \
                    and arrival = true if that column is to get the time of arrival".into());
    }
    let id = if new.primary_key.is_empty() { false.into() } else { new.primary_key.clone().into() };
    stream.extend([("id".to_owned(), id), ("time".to_owned(), Value::Table(time))]);
    let mut written = Written { name: &new.name, stream, columns, checks: Vec::new() };
    let typed = written.checked()?.1.columns().typed();
    for check in &new.checks {
        add_check(&mut written.checks, check, &new.name, &typed).map_err(|error| error.message)?;
    }
    Ok(written.checked()?.0)
}

/// The `CREATE STREAM` that gives the text of a plan again, with the columns that the stream has now. `None` if only a
/// plan can say that.
#[must_use]
pub fn statement_of(name: &str, plan: &str, columns: &Columns) -> Option<String> {
    let (mut plan, file) = (plan.parse::<Table>().ok()?, columns.to_file());
    let mut options: Table = plan.remove("stream")?.try_into().ok()?;
    let time: Table = options.remove("time")?.try_into().ok()?;
    let id = options.remove("id")?;
    file.options.iter().for_each(|changed| changed.apply(&mut options));
    let is_option = |key: &String| TEXTS.contains(&&**key) || SIZES.contains(&&**key);
    let is_part = |key: &String| ["name", "columns", "checks"].contains(&&**key);
    if !plan.keys().all(is_part) || !options.keys().all(is_option) {
        return None;
    }
    let items = columns.iter().zip(&file.columns);
    let mut items = Vec::from_iter(items.map(|(column, table)| column_text(table, column)));
    if id == Value::Boolean(false) {
        options.insert("id".to_owned(), id);
    } else {
        let key: Vec<String> = id.try_into().ok()?;
        let key = key.iter().map(|name| place_of(&file.columns, name).ok().map(|_| quoted(name)));
        items.push(format!("PRIMARY KEY ({})", key.collect::<Option<Vec<_>>>()?.join(", ")));
    }
    items.extend(file.checks.iter().map(Check::to_string));
    options.extend(time.into_iter().map(|(key, value)| (key.replace("field", "time"), value)));
    options.extend(
        file.quota_bytes.map(|bytes| ("quota_bytes".to_owned(), bytes.cast_signed().into())),
    );
    Some(format!("CREATE STREAM {} ({}){}", quoted(name), items.join(", "), with_options(&options)))
}

fn column_text(table: &ColumnTable, column: &Column) -> String {
    let (ColumnTable { name, path, format, zone, default, .. }, required) =
        (table, column.is_required());
    let details = [
        path.as_ref().map(|path| format!(" AS ({})", quoted_text(path))),
        format.as_ref().map(|format| format!(" FORMAT {}", quoted_text(format))),
        zone.as_ref().map(|zone| format!(" ZONE {}", quoted_text(zone))),
        required.then(|| " NOT NULL".to_owned()),
        (!required && default.is_none() && column.ty().is_number()).then(|| " NULL".to_owned()),
        default.as_ref().map(|default| format!(" DEFAULT {default}")),
    ];
    let details = String::from_iter(details.into_iter().flatten());
    format!("{} {}{details}", quoted(name), column.spelling())
}

/// ` WITH (…)`, or nothing if there are no options.
#[must_use]
pub fn with_options(options: &Table) -> String {
    let option = |(key, value): (_, &Value)| {
        format!("{key} = {}", value.as_str().map_or_else(|| value.to_string(), quoted_text))
    };
    match Vec::from_iter(options.iter().map(option)).join(", ") {
        all if all.is_empty() => all,
        all => format!(" WITH ({all})"),
    }
}

/// The files of the schema set that follows `files` with a change. `views` has the name and the
/// inputs of each view of the stream.
///
/// # Errors
/// If stored events may not fit the new columns, or a view needs the old ones.
pub fn alter(
    plan: &StreamPlan,
    files: &[SchemaFile],
    change: &StreamChange,
    views: &[(&str, &[EventColumn])],
    horizon_from_ms: i64,
) -> Result<Vec<SchemaFile>, CompileError> {
    if !plan.has_columns() {
        return Err("the stream has no columns: its plan counts in [[windows]]".into());
    }
    let old = plan.columns_in(files)?;
    let mut file = old.to_file();
    let tables = &mut file.columns;
    match change {
        StreamChange::Add(column) => tables.push(table_of(column)),
        StreamChange::Drop(name) => {
            let dropped = tables.remove(place_of(tables, name)?);
            file.checks.retain(|check| !check.columns.contains(&dropped.name));
            let path = dropped.path.unwrap_or(dropped.name);
            if plan.id_fields().iter().any(|field| field.name() == path) {
                return Err(
                    format!("the column '{name}' is in the primary key, and must stay").into()
                );
            }
        }
        StreamChange::Retype { column, ty, format, zone } => {
            let at = place_of(tables, column)?;
            let (ty, format, zone) = (ty.clone(), format.clone(), zone.clone());
            tables[at] = ColumnTable { ty, format, zone, ..tables[at].clone() };
        }
        StreamChange::AllowNull(name) => {
            let at = place_of(tables, name)?;
            tables[at].required = None;
        }
        StreamChange::DropCheck(name) => {
            let at = file.checks.iter().position(|check| check.name == *name);
            let missing =
                || format!("the stream has no constraint '{name}'; SHOW CREATE STREAM names them");
            file.checks.remove(at.ok_or_else(missing)?);
        }
        StreamChange::Set(options) => {
            for Setting { key, value, .. } in options {
                let is_unlimited =
                    key.starts_with("retention") && *value == Parameter::Text(UNLIMITED.to_owned());
                let value = match key.as_str() {
                    "quota_bytes" => {
                        file.quota_bytes = Some(size(key, value)?.unsigned_abs());
                        continue;
                    }
                    "retention_bytes" if !is_unlimited => size(key, value)?.into(),
                    key if CHANGING.contains(&key) => text(key, value)?,
                    _ => return Err(unchangeable(key)),
                };
                let changed = file.options.get_or_insert_default();
                if let Some(span) = value.as_str().filter(|_| key == "horizon") {
                    let earlier = changed.horizons.iter().map(|(from_ms, _)| *from_ms);
                    let from_ms = earlier.fold(horizon_from_ms, i64::max);
                    changed.horizons.push((from_ms, crate::parse_span(span)?));
                }
                changed.changed.insert(key.clone(), value);
            }
        }
        StreamChange::Rename(_) => {}
    }
    let new = Columns::of_file(file)?;
    old.check_change(&new)?;
    plan.with_options(&new)?;
    for (view, inputs) in views {
        if let Some(lost) = inputs.iter().find(|input| new.input(input).is_err()) {
            return Err(format!(
                "the view '{view}' reads the column '{}': first replace the view by one that does not, with CREATE OR \
                 REPLACE MATERIALIZED VIEW, or drop it",
                lost.name
            ).into());
        }
    }
    let schemas = files.iter().filter(|file| file.name != SchemaSet::COLUMNS_FILE).cloned();
    let columns = SchemaFile { name: SchemaSet::COLUMNS_FILE.to_owned(), text: new.to_text() };
    Ok(schemas.chain([columns]).collect())
}

fn table_of(column: &StreamColumn) -> ColumnTable {
    let StreamColumn { name, ty, path, not_null, default, defaults_to_now, format, zone } =
        column.clone();
    let default = defaults_to_now.then(|| NOW.to_owned()).or(default);
    ColumnTable { name, ty, path, required: not_null, format, zone, default }
}

fn place_of(columns: &[ColumnTable], name: &str) -> Result<usize, CompileError> {
    columns.iter().position(|column| column.name.eq_ignore_ascii_case(name)).ok_or_else(|| {
        let names: Vec<_> = columns.iter().map(|column| column.name.as_str()).collect();
        format!("the stream has no column '{name}': it has {}", names.join(", ")).into()
    })
}

fn text(key: &str, value: &Parameter) -> Result<Value, CompileError> {
    match value {
        Parameter::Text(text) => Ok(text.as_str().into()),
        _ => Err(format!("the option '{key}' is a text in single quotes").into()),
    }
}

fn size(key: &str, value: &Parameter) -> Result<i64, CompileError> {
    let bytes = match value {
        Parameter::Number(digits) | Parameter::Text(digits) => digits.replace('_', "").parse().ok(),
        _ => None,
    };
    let bytes = bytes.filter(|bytes| *bytes > 0);
    bytes.ok_or_else(|| {
        format!("the option '{key}' is a number of bytes, such as 1000000000").into()
    })
}
