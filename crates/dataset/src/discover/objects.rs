//! Collects the columns and values of NDJSON files: the keys in the order of their appearance, and the keys of nested
//! objects as paths.

use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap};
use std::fmt;
use std::path::Path;

use cortado_engine::{TableSchema, Type};
use serde::Deserialize;
use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::alone::Alone;
use super::columns::{Column, Columns, Contents};
use super::excerpt::{self, Depth, Piece};
use super::times;
use super::witnesses::Place;
use crate::Error;
use crate::sniff::sample::Findings;
use crate::source::Source;

/// An object with more keys is a map. It stays one column with its JSON.
const NESTED_KEYS: usize = 128;
/// So does an object that lies deeper.
const DEPTH: usize = 8;

/// Reads the keys and values of some lines.
pub(super) fn read(
    root: &Path,
    table: &TableSchema,
    names: &[String],
    depth: Depth,
    found: &mut Findings,
) -> Result<Contents, Error> {
    let size = |name| Source::size(root, name, table);
    let sizes = names.iter().map(|name| Ok((name.as_str(), size(name)?)));
    let sizes: Vec<_> = sizes.collect::<Result<_, Error>>()?;
    let mut contents = collect((root, table), (0, &sizes), depth, found)?;
    let has_days =
        |column: &Column| times::find(column.values()).iter().any(|own| own.day().is_some());
    if names.len() > 1 && contents.is_whole && contents.columns.all().iter().any(has_days) {
        let (alone, told) = (Alone::new(table)?, &mut Findings::default());
        for (file, size) in sizes.chunks(1).enumerate() {
            let own = collect((root, table), (file, size), depth, told)?.columns;
            for (at, reading, witness) in alone.readings(own.all()) {
                let Some(column) = contents.columns.named(&own.all()[at].name) else { continue };
                column.alone.entry(reading).or_insert(witness);
            }
        }
    }
    Ok(contents)
}

/// Reads some files with their sizes, of which the first one has this number.
fn collect(
    (root, table): (&Path, &TableSchema),
    (first_file, sizes): (usize, &[(&str, u64)]),
    depth: Depth,
    found: &mut Findings,
) -> Result<Contents, Error> {
    let mut top = Key::default();
    let add = |file: usize, piece: &Piece| {
        let lines = (0..).zip(piece.text.split_inclusive(|byte| *byte == b'\n'));
        let objects = lines.filter_map(|(at, line)| {
            let place = Place { file: first_file + file, line: piece.line.map(|first| first + at) };
            Some((serde_json::from_slice(line).ok()?, place))
        });
        let rows = objects.map(|(object, place)| top.add_members(object, (table, place), 0)).count()
            as u64;
        (rows, memchr::memrchr(b'\n', &piece.text).map_or(0, |end| end + 1))
    };
    let (rows, is_whole) = excerpt::read((root, table), sizes, BTreeSet::new(), depth, add)?;
    let mut columns = Columns::default();
    for member in top.members {
        match member.column.name.clone() {
            name if name.is_empty() => found.words.push("without the empty key".to_owned()),
            name => member.flatten(name.clone(), in_path(&name), &mut columns),
        }
    }
    Ok(Contents { rows, is_whole, ..Contents::of(columns) })
}

/// A key as a part of a path; `None` if no path can name it.
fn in_path(key: &str) -> Option<String> {
    let quote = if key.contains('.') { "\"" } else { "" };
    (!key.is_empty() && !key.contains('"')).then(|| format!("{quote}{key}{quote}"))
}

/// What the objects have under a key.
#[derive(Default)]
struct Key {
    /// The key, and its values that are no objects.
    column: Column,
    /// Whether there are such values, apart from null.
    has_values: bool,
    has_objects: bool,
    /// Whether its objects stay JSON.
    is_map: bool,
    members: Vec<Key>,
    places: HashMap<String, usize>,
}

impl Key {
    fn add_members(
        &mut self,
        Object(members): Object<'_>,
        within: (&TableSchema, Place),
        depth: usize,
    ) {
        for (position, (Text(key), value)) in members.into_iter().enumerate() {
            // Most objects have their keys in the same order.
            let usual = self.members.get(position).filter(|member| member.column.name == key);
            let at = usual.map(|_| position).or_else(|| self.places.get(&*key).copied());
            let at = at.unwrap_or_else(|| {
                let mut column = Column::named(&key);
                column.is_quoted = true;
                self.places.insert(key.into_owned(), self.members.len());
                self.members.push(Self { column, ..Self::default() });
                self.members.len() - 1
            });
            self.members[at].add(value.get(), within, depth + 1);
        }
    }

    fn add(&mut self, json: &str, (table, place): (&TableSchema, Place), depth: usize) {
        let nulls = table.files.null.as_deref().unwrap_or_default();
        match json.as_bytes().first() {
            Some(b'n') => return,
            Some(b'{') => {
                self.has_objects = true;
                self.is_map |= depth > DEPTH;
                if !self.is_map
                    && let Ok(object) = serde_json::from_str(json)
                {
                    self.add_members(object, (table, place), depth);
                    self.is_map = self.members.len() > NESTED_KEYS;
                }
                return;
            }
            Some(b'[') => self.column.declare(Some(Type::Text)),
            Some(b'"') => {
                let Text(text) = serde_json::from_str(json).unwrap_or(Text(json.into()));
                let text = if table.files.trims() { text.trim_matches([' ', '\t']) } else { &text };
                self.column.add(text.as_bytes(), nulls, place);
            }
            _ => {
                self.column.is_quoted = false;
                self.column.add(json.as_bytes(), nulls, place);
            }
        }
        self.has_values = true;
    }

    /// Adds its column, and those of its members if a `path` leads to them.
    fn flatten(mut self, name: String, path: Option<String>, columns: &mut Columns) {
        let own = |member: &Self| in_path(&member.column.name);
        let opens = !self.is_map && !self.members.is_empty();
        let path =
            path.filter(|_| opens && self.members.iter().all(|member| own(member).is_some()));
        if self.has_objects {
            self.column.declare(Some(Type::Text));
        }
        if self.has_values || path.is_none() {
            self.column.name = name;
            columns.unite(self.column);
        }
        let Some(path) = path else { return };
        for member in self.members {
            let path = format!("{path}.{}", own(&member).unwrap_or_default());
            member.flatten(path.clone(), Some(path), columns);
        }
    }
}

/// A string of JSON, which is copied only if it has escapes.
#[derive(Deserialize)]
struct Text<'j>(#[serde(borrow)] Cow<'j, str>);

/// The members of an object in their order.
struct Object<'j>(Vec<(Text<'j>, &'j RawValue)>);

impl<'j> Deserialize<'j> for Object<'j> {
    fn deserialize<D: Deserializer<'j>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_map(Object(Vec::new()))
    }
}

impl<'j> Visitor<'j> for Object<'j> {
    type Value = Self;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a JSON object")
    }

    fn visit_map<A: MapAccess<'j>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some(member) = map.next_entry()? {
            self.0.push(member);
        }
        Ok(self)
    }
}
