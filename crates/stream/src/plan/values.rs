//! Writes the values of an `INSERT` or an `UPDATE` into the JSON of an event, so that its columns read them back.

use cortado_engine::view::{Value, ValueReader};
use cortado_engine::{CompileError, Json, Type};
use cortado_json::{Document, Node};
use cortado_protocol::Rules;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::columns::{Column, Columns};
use super::field;

/// Puts values into some columns of events.
pub struct Assigner<'c> {
    /// Each column, the type of the values that it gets, and how it reads the texts of these.
    columns: Vec<(&'c Column, Type, ValueReader)>,
}

/// Why an event can't have the values that a statement gives it. `column` is the name of a column, and `ty` its type.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the fields")]
pub enum ValueError {
    /// The event is no JSON.
    #[error(transparent)]
    NotJson(#[from] serde_json::Error),
    /// An assigned value does not fit its column.
    #[error(
        "the value '{value:.80}' does not fit the column '{column}' of type {ty}; round it or cast it"
    )]
    Misfit { value: String, column: String, ty: String },
    /// A required column is assigned null.
    #[error("the column '{column}' requires a value")]
    Null { column: String },
    /// A column would read another value than it was assigned.
    #[error(
        "the column '{column}' would not read its value back, because of its format or of another column with its path"
    )]
    NotReadBack { column: String },
    /// An update changes the JSON at a column's path, so that it does not fit.
    #[error("the value {json:.80} at {path} does not fit the column '{column}' of type {ty}")]
    MisfitAt { json: String, path: String, column: String, ty: String },
    /// An update removes the value at the path of a required column.
    #[error("the column '{column}' requires a value at {path}")]
    NullAt { column: String, path: String },
    /// The event violates the `CHECK` constraint with this name.
    #[error("the event violates the CHECK constraint '{0}'")]
    Check(String),
}

/// A path, and the JSON that belongs there.
type Member<'m> = (&'m [String], &'m str);

impl<'c> Assigner<'c> {
    /// An assigner for the columns with these names, whose values have these types.
    ///
    /// # Errors
    /// If the stream lacks one of them, or one is named twice.
    pub fn new(columns: &'c Columns, wanted: &[(&str, Type)]) -> Result<Self, CompileError> {
        let mut all: Vec<(&Column, _, _)> = Vec::new();
        for (name, ty) in wanted {
            let column = columns.find(name)?;
            if all.iter().any(|(other, ..)| other.name() == column.name()) {
                return Err(format!("the column '{name}' is named twice").into());
            }
            let reader = ValueReader::new(&column.table.ty, None, None);
            all.push((column, *ty, reader.map_err(|error| error.to_string())?));
        }
        Ok(Self { columns: all })
    }

    /// The event that has these values, and otherwise is the `old` one. Values are texts, as a result has them.
    ///
    /// # Errors
    /// If a value does not fit its column.
    pub fn event<'v>(
        &self,
        old: &[u8],
        values: impl Iterator<Item = Option<&'v [u8]>>,
    ) -> Result<Vec<u8>, ValueError> {
        let (mut document, mut event) = (Document::exact(), Vec::new());
        let old = document.read(old)?;
        let mut assigned = Vec::new();
        for ((column, ty, reader), text) in self.columns.iter().zip(values) {
            let misfit = || ValueError::Misfit {
                value: String::from_utf8_lossy(text.unwrap_or_default()).into_owned(),
                column: column.name().to_owned(),
                ty: column.spelling().to_owned(),
            };
            let read = |text| {
                let may_have_format = *ty == Type::Text || ty.is_number();
                reader.read(text).or_else(|| column.reader.read(text).filter(|_| may_have_format))
            };
            let value = text.map_or(Some(Value::Null), read).ok_or_else(misfit)?;
            // In an event, JSON's null is no value.
            let value =
                if value == Value::Spelled(Type::Json, b"null") { Value::Null } else { value };
            if value == Value::Null && column.is_required() && column.default().is_none() {
                return Err(ValueError::Null { column: column.name().to_owned() });
            }
            // A key with dots is read before a path.
            let path = match old.get(column.field.name()) {
                Some(_) => vec![column.field.name().to_owned()],
                None => column.field.path().to_vec(),
            };
            assigned.push((column, value, path, column.json_of(value).ok_or_else(misfit)?));
        }
        let members = assigned.iter().filter(|(column, value, ..)| {
            *value != Value::Null || column.field.find(old, Rules::V2).is_some()
        });
        let members = Vec::from_iter(members.map(|(_, _, path, json)| (&path[..], &**json)));
        write_object(Some(old), &members, &mut event);
        let (mut document, mut buffer) = (Document::exact(), Vec::new());
        let new = document.read(&event)?;
        for (column, value, ..) in &assigned {
            if *value == Value::Null && column.default_number().is_some() {
                continue;
            }
            let read = column.read(new, &mut buffer);
            if read.is_none_or(|read| read.cell(&mut Vec::new()) != value.cell(&mut Vec::new())) {
                return Err(ValueError::NotReadBack { column: column.name().to_owned() });
            }
        }
        Ok(event.clone())
    }
}

impl Columns {
    /// Checks all values that differ between an event and its new form: a column may be read from inside another one.
    /// A value that stays need not fit, since its column may be newer than the event.
    ///
    /// # Errors
    /// If a changed value does not fit its column, or the new event with this time violates a constraint.
    pub fn check_update(&self, old: &[u8], new: &[u8], at_ms: i64) -> Result<(), ValueError> {
        let (mut before, mut after, mut buffer) =
            (Document::exact(), Document::exact(), Vec::new());
        let old = before.read(old)?;
        let new = after.read(new)?;
        for column in self.iter() {
            let is_missing = match column.read(new, &mut buffer) {
                Some(Value::Null) if column.is_required() => true,
                Some(_) => continue,
                None => false,
            };
            let (was, is) = (column.json_in(old), column.json_in(new));
            if was == is {
                continue;
            }
            let (path, ty) = (column.path().to_owned(), column.spelling().to_owned());
            let column = column.name().to_owned();
            return Err(match is.filter(|_| !is_missing) {
                None => ValueError::NullAt { column, path },
                Some(json) => ValueError::MisfitAt { json, path, column, ty },
            });
        }
        self.violated(new, at_ms).map_or(Ok(()), |check| Err(ValueError::Check(check.name.clone())))
    }

    /// Whether other columns read the same values from each event, in the same order.
    #[must_use]
    pub fn reads_like(&self, other: &Self) -> bool {
        self.layout() == other.layout() && self.time() == other.time()
    }

    /// The column that gets a column of a file or a query by its name: the one with that name, or else with that path.
    #[must_use]
    pub fn receiving(&self, name: &str) -> Option<&Column> {
        let by_path = || self.iter().find(|column| column.path().eq_ignore_ascii_case(name));
        self.find(name).ok().or_else(by_path)
    }

    /// The column with a name, in any case.
    ///
    /// # Errors
    /// A sentence that lists the columns.
    pub fn find(&self, name: &str) -> Result<&Column, String> {
        self.iter().find(|column| column.name().eq_ignore_ascii_case(name)).ok_or_else(|| {
            let names = Vec::from_iter(self.iter().map(Column::name)).join(", ");
            format!("the stream has no column '{name}': it has {names}")
        })
    }
}

impl Column {
    /// Its `FORMAT`.
    #[must_use]
    pub fn format(&self) -> Option<&str> {
        self.table.format.as_deref()
    }

    /// Its `ZONE`.
    #[must_use]
    pub fn zone(&self) -> Option<&str> {
        self.table.zone.as_deref()
    }

    /// What reads the times of a file by its format or its zone, in this order. None if it has neither.
    #[must_use]
    pub fn time_readers(&self) -> Vec<ValueReader> {
        let own = self.format().map(|_| self.reader.clone());
        let iso =
            self.zone().and_then(|zone| ValueReader::new(&self.table.ty, None, Some(zone)).ok());
        own.into_iter().chain(iso).collect()
    }

    /// The JSON at its path, unless that is null.
    fn json_in(&self, event: Node<'_>) -> Option<String> {
        self.field.find(event, Rules::V2).filter(|value| !value.is_null()).map(field::Json::to_json)
    }

    pub(super) fn json_of(&self, value: Value<'_>) -> Option<String> {
        let quoted = |text: &str| serde_json::Value::from(text).to_string();
        let mut text = Vec::new();
        match value {
            Value::Null => return Some("null".to_owned()),
            Value::Spelled(Type::Json, given) => Json::parse(given)?.write(None, &mut text),
            Value::Text(given) | Value::Spelled(_, given) => text.extend_from_slice(given),
            Value::Number(number) => self.ty().write(number, &mut text),
        }
        let text = String::from_utf8(text).ok()?;
        Some(match self.ty() {
            Type::Date | Type::Timestamp => {
                let rest = if self.ty() == Type::Date { "T00:00:00Z" } else { "Z" };
                let iso = text.replacen(' ', "T", 1) + rest;
                let seconds = |scale| {
                    iso.parse().ok().map(|at: Timestamp| decimal(at.as_nanosecond(), scale))
                };
                match self.table.format.as_deref() {
                    None => quoted(if self.ty() == Type::Date { &text } else { &iso }),
                    Some("unix") => seconds(9)?,
                    Some("unix_ms") => seconds(6)?,
                    Some(pattern) => {
                        let zone = self.zone().map_or(Ok(TimeZone::UTC), TimeZone::get).ok()?;
                        let time = iso.parse::<Timestamp>().ok()?.to_zoned_datetime(zone);
                        quoted(&jiff::fmt::strtime::format(pattern, &time).ok()?)
                    }
                }
            }
            Type::Text | Type::Uuid => quoted(&text),
            Type::Json => text,
            _ if Document::exact().read(text.as_bytes()).is_ok() => text,
            _ => quoted(&text),
        })
    }
}

/// A number with so many digits behind the point, without its trailing zeros.
fn decimal(mantissa: i128, scale: usize) -> String {
    let digits = format!("{:0width$}", mantissa.unsigned_abs(), width = scale + 1);
    let (whole, fraction) = digits.split_at(digits.len() - scale);
    let sign = if mantissa < 0 { "-" } else { "" };
    format!("{sign}{whole}.{}", fraction.trim_end_matches('0')).trim_end_matches('.').to_owned()
}

/// Writes an object with the members of `old`, if that is one, and with these in the place of their namesakes.
fn write_object(old: Option<Node<'_>>, members: &[Member<'_>], out: &mut Vec<u8>) {
    let mut keys = Vec::new();
    for key in members.iter().filter_map(|(path, _)| path.first()) {
        if !keys.contains(&key) {
            keys.push(key);
        }
    }

    let begin = |key: &str, out: &mut Vec<u8>| {
        out.extend(out.last().is_some_and(|last| *last != b'{').then_some(b','));
        out.extend(format!("{}:", serde_json::Value::from(key)).into_bytes());
    };
    out.push(b'{');
    for (key, value) in old.into_iter().flat_map(Node::members) {
        if keys.iter().all(|changed| *changed != key) {
            begin(key, out);
            value.write(out);
        }
    }
    for key in keys {
        begin(key, out);
        let below = members.iter().filter(|(path, _)| path.first() == Some(key));
        let below = Vec::from_iter(below.map(|(path, json)| (&path[1..], *json)));
        let Some((_, json)) = below.iter().find(|(path, _)| path.is_empty()) else {
            write_object(old.and_then(|old| old.get(key)), &below, out);
            continue;
        };
        // A text column with other columns below it has the JSON of an object.
        let object = serde_json::from_str::<String>(json).ok().filter(|text| {
            below.len() > 1 && text.starts_with('{') && !text.contains(['\n', '\r'])
        });
        out.extend(object.as_deref().unwrap_or(json).bytes());
    }
    out.push(b'}');
}
