//! The ids of events. From rules 3 on, the id has the value of each typed column of the key, not its spelling.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt::Write;

use cortado_engine::view::ValueReader;
use cortado_engine::{CompileError, Type};
use cortado_json::{Node, Plain};
use cortado_protocol::{Rules, content_hash};
use toml::Value;

use super::columns::{Column, Columns, named};
use super::field::{Field, Reading};
use crate::defect::Defect;
use crate::row_id::push_segment;

/// Most fields of an id.
const ID_FIELDS: usize = 8;

/// The bits of the hash of a content that depend on the event's time.
const TIME_BITS: u32 = 16;

/// Longest id of an event, or part of one, in bytes.
fn id_bytes(rules: Rules) -> usize {
    if rules >= Rules::V4 { 2 << 10 } else { 256 }
}

/// Why a stream of rules 1 can't have a key of a plan.
pub(super) fn needs_upgrade(what: &str) -> String {
    format!("{what} needs rules 2, and this stream has older ones")
}

/// The fields that together identify an event; none if events have no id.
#[derive(Debug)]
pub(crate) struct EventId {
    fields: Vec<Field>,
    /// For each field its column's reader, unless it is a text. These are the types with which the stream began,
    /// so an event keeps its id when a column is widened.
    readers: Vec<Option<ValueReader>>,
    /// The rules of the plan. No batch has older ones.
    began: Rules,
}

impl EventId {
    /// Reads the key `id`. A column stands for its path.
    pub(super) fn new(id: &Value, columns: &[Column], rules: Rules) -> Result<Self, CompileError> {
        let expected = || {
            format!(
                "'id' names a field, or a list of 1 to {ID_FIELDS} fields; id = false says that events have none"
            )
        };
        let field = |name: &Value| {
            let name = name.as_str().filter(|name| !name.is_empty()).ok_or_else(expected)?;
            let Some(column) = named(columns, name).map(|at| &columns[at]) else {
                return Ok((Field::under(name, rules, Reading::Key)?, None));
            };
            if column.defaults_to_now() {
                let why = "can't be part of an id, because a retry would get another time";
                return Err(format!("the column '{name}' has DEFAULT now(), and {why}").into());
            }
            if column.default_number().is_some() {
                let why = "has a DEFAULT, and can't be part of an id";
                return Err(format!("the column '{name}' {why}").into());
            }
            let reader = match column.ty() {
                Type::Float | Type::Bool | Type::Decimal(1..) | Type::Numeric(_) | Type::Json => {
                    let why = "can't be part of an id: ids are texts or integers";
                    return Err(format!("the column '{name}' {why}").into());
                }
                Type::Text => None,
                _ => Some(column.reader.clone()),
            };
            Ok((column.field.clone(), reader))
        };
        let names = match id {
            Value::String(_) => std::slice::from_ref(id),
            _ if rules == Rules::V1 => return Err(needs_upgrade("this form of 'id'").into()),
            Value::Boolean(false) => &[],
            Value::Array(names) if (1..=ID_FIELDS).contains(&names.len()) => names,
            _ => return Err(expected().into()),
        };
        let (fields, readers) = names.iter().map(field).collect::<Result<_, CompileError>>()?;
        Ok(Self { fields, readers, began: rules })
    }

    pub(crate) fn fields(&self) -> &[Field] {
        &self.fields
    }

    fn typed_fields(&self) -> impl Iterator<Item = &Field> {
        let all = self.fields.iter().zip(&self.readers);
        all.filter(|(_, reader)| reader.is_some()).map(|(field, _)| field)
    }

    /// Whether stored ids may have the spelling of a typed column.
    pub(crate) fn may_be_spelled(&self) -> bool {
        !self.began.compares_values() && self.typed_fields().next().is_some()
    }

    /// Whether a column has different values for two spellings of one key.
    pub(crate) fn is_spelled_in(&self, column: &Column) -> bool {
        column.ty() == Type::Text
            && self.typed_fields().any(|field| field.path().starts_with(column.field.path()))
    }

    /// Appends the id of an event. The parts of a compound id have slashes between them.
    pub(crate) fn write(
        &self,
        event: Node<'_>,
        rules: Rules,
        buffer: &mut Vec<u8>,
        to: &mut String,
    ) -> Result<(), Defect> {
        let limit = id_bytes(rules);
        for (at, field) in self.fields.iter().enumerate() {
            let (part, is_last) = (field.find(event, rules), at + 1 == self.fields.len());
            if rules.compares_values()
                && let Some(text) =
                    part.and_then(|part| part.text().map(str::as_bytes).or(part.spelling()))
                && let Some(value) = self.value_of(at, text, buffer)
            {
                push_segment(to, value, is_last);
                continue;
            }
            match part.and_then(Node::plain) {
                Some(Plain::Text(id)) if (1..=limit).contains(&id.len()) => {
                    push_segment(to, &canonical(id), is_last);
                }
                // Other numbers are floats, and different ids could be read as one.
                Some(Plain::Number(id)) if rules > Rules::V1 && !id.is_f64() => {
                    // Writing to memory does not fail.
                    let _ = write!(to, "{id}{}", if is_last { "" } else { "/" });
                }
                _ if rules == Rules::V1 => {
                    return Err(Defect::Id { field: field.name().to_owned(), limit });
                }
                _ => return Err(Defect::IdField { path: field.path().to_vec(), limit }),
            }
        }
        Ok(())
    }

    /// See [`StreamPlan::ids_of_keys`](super::StreamPlan::ids_of_keys).
    pub(crate) fn of_keys<'v>(
        &self,
        columns: &Columns,
        listed: impl Fn(usize) -> Option<&'v BTreeSet<String>>,
        most: usize,
    ) -> Option<Vec<String>> {
        if self.fields.is_empty() || self.may_be_spelled() {
            return None;
        }
        let (mut ids, mut buffer) = (vec![String::new()], Vec::new());
        for (at, (field, reader)) in self.fields.iter().zip(&self.readers).enumerate() {
            // In a column of another type, one value could have several ids.
            let is_part = |(_, column): &(usize, &Column)| {
                column.field.path() == field.path()
                    && (column.ty() == Type::Text
                        || reader.as_ref().is_some_and(|reader| reader.ty() == column.ty()))
            };
            let values =
                columns.iter().enumerate().filter(is_part).find_map(|(place, _)| listed(place))?;
            if ids.len() * values.len() > most {
                return None;
            }
            let mut longer = Vec::new();
            for value in values {
                let typed = self.value_of(at, value.as_bytes(), &mut buffer);
                let part = typed.map_or_else(|| canonical(value), Cow::Borrowed);
                longer.extend(ids.iter().cloned().map(|mut id| {
                    push_segment(&mut id, &part, at + 1 == self.fields.len());
                    id
                }));
            }
            ids = longer;
        }
        Some(ids)
    }

    /// The id under rules 3 of an event that has this id under rules 2.
    pub(crate) fn by_value(&self, spelled: &str) -> String {
        let (mut id, mut buffer) = (String::new(), Vec::new());
        for (at, part) in spelled.splitn(self.fields.len(), '/').enumerate() {
            let is_last = at + 1 == self.fields.len();
            let text = match !is_last && part.contains('%') {
                true => Cow::Owned(part.replace("%2F", "/").replace("%25", "%")),
                false => Cow::Borrowed(part),
            };
            let value = self.value_of(at, text.as_bytes(), &mut buffer);
            push_segment(&mut id, value.unwrap_or(&text), is_last);
        }
        id
    }

    /// The canonical spelling of the part with this index, if that part is typed and fits its type.
    fn value_of<'b>(&self, at: usize, text: &[u8], buffer: &'b mut Vec<u8>) -> Option<&'b str> {
        buffer.clear();
        self.readers[at].as_ref()?.write_canonical(text, buffer)?;
        std::str::from_utf8(buffer).ok()
    }

    /// The hash that tells a duplicate from a conflict. It leaves out the fields that are compared by value. The field
    /// `time` changes only the bits that [`untimed`] drops.
    pub(crate) fn content(
        &self,
        event: Node<'_>,
        time: Option<&Field>,
        rules: Rules,
        buffer: &mut Vec<u8>,
    ) -> u64 {
        let (mut omitted, mut len) = ([event; ID_FIELDS + 1], 0);
        let by_value = self.typed_fields().filter(|_| rules.compares_values());
        let time = time.and_then(|field| field.find(event, rules));
        for part in by_value.filter_map(|field| field.find(event, rules)).chain(time) {
            omitted[len] = part;
            len += 1;
        }
        buffer.clear();
        event.write_without(&omitted[..len], buffer);
        let time = time.and_then(|time| time.text().map(str::as_bytes).or(time.spelling()));
        content_hash(buffer) ^ time.map_or(0, |time| content_hash(time) >> (u64::BITS - TIME_BITS))
    }
}

/// What the hashes of two events have in common that differ only in their times, in a stream without a horizon.
#[must_use]
pub fn untimed(content: u64) -> u64 {
    content >> TIME_BITS
}

/// The same id for all spellings of a UUID (RFC 9562 §4: letters of either case).
fn canonical(id: &str) -> Cow<'_, str> {
    let is_uuid = |id: &str| {
        let fits = |(at, byte): (usize, u8)| match at {
            8 | 13 | 18 | 23 => byte == b'-',
            _ => byte.is_ascii_hexdigit(),
        };
        id.len() == 36 && id.bytes().enumerate().all(fits)
    };
    let has_capitals = id.bytes().any(|byte| byte.is_ascii_uppercase());
    if has_capitals && is_uuid(id) { id.to_ascii_lowercase().into() } else { id.into() }
}
