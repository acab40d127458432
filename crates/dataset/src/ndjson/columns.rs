//! Finds the values of a table's columns in a JSON object.

use std::fmt;

use cortado_engine::{Filler, TableSchema};
use serde::de::{DeserializeSeed, IgnoredAny, MapAccess, Visitor};
use serde_json::value::RawValue;

/// Where the objects of a file have the columns of a table.
pub(super) struct Columns {
    /// The keys of an object that matter. The first ones are the names of the columns.
    keys: Vec<String>,
    all: Vec<Column>,
}

struct Column {
    /// If its name is a path: the number of its first key, and the further keys.
    path: Option<(usize, Vec<String>)>,
    filler: Filler,
}

impl Columns {
    /// For the file with this name.
    pub(super) fn new(name: &str, table: &TableSchema) -> Self {
        let mut keys: Vec<_> = table.columns.iter().map(|column| column.name.clone()).collect();
        let mut path = |name: &str| {
            let mut path = Some(path_of(name))
                .filter(|path| path.len() > 1 && table.files.rules.checks_files())?;
            let first = path.remove(0);
            let known = keys.iter().position(|key| *key == first);
            keys.extend(known.is_none().then_some(first));
            Some((known.unwrap_or(keys.len() - 1), path))
        };
        let all = table
            .columns
            .iter()
            .map(|column| Column { path: path(&column.name), filler: table.filler(name, column) });
        Self { all: all.collect(), keys }
    }

    /// For each column the JSON of its value in a line, or else what stands in for it. A key with the whole name
    /// wins over a path.
    pub(super) fn values<'l>(
        &self,
        line: &'l [u8],
    ) -> serde_json::Result<impl Iterator<Item = Result<&'l RawValue, &Filler>>> {
        let mut json = serde_json::Deserializer::from_slice(line);
        let values = Object(&self.keys).deserialize(&mut json)?;
        json.end()?;
        Ok(self.all.iter().enumerate().map(move |(at, Column { path, filler })| {
            let within = || {
                path.as_ref()
                    .and_then(|(first, rest)| rest.iter().try_fold(values[*first]?, member))
            };
            values[at].or_else(within).ok_or(filler)
        }))
    }
}

/// The keys of `user.city`. One with a point stands in double quotes: `resource."service.name"`.
fn path_of(name: &str) -> Vec<String> {
    let mut is_quoted = false;
    let ends_key = |c: char| {
        is_quoted ^= c == '"';
        c == '.' && !is_quoted
    };
    name.split(ends_key).map(|key| key.trim_matches('"').to_owned()).collect()
}

/// The value of a key, if the JSON is an object that has it.
fn member<'j>(json: &'j RawValue, key: &String) -> Option<&'j RawValue> {
    Object(std::slice::from_ref(key))
        .deserialize(&mut serde_json::Deserializer::from_str(json.get()))
        .ok()?[0]
}

/// Reads of an object the values of some keys. Of equal keys the last one counts.
struct Object<'c>(&'c [String]);

impl<'de> DeserializeSeed<'de> for Object<'_> {
    type Value = Vec<Option<&'de RawValue>>;

    fn deserialize<D: serde::Deserializer<'de>>(self, from: D) -> Result<Self::Value, D::Error> {
        from.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for Object<'_> {
    type Value = Vec<Option<&'de RawValue>>;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a JSON object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut values = vec![None; self.0.len()];
        while let Some(column) = map.next_key_seed(Key(self.0))? {
            match column {
                Some(column) => values[column] = Some(map.next_value()?),
                None => _ = map.next_value::<IgnoredAny>()?,
            }
        }
        Ok(values)
    }
}

/// Finds the column that a key names.
struct Key<'c>(&'c [String]);

impl<'de> DeserializeSeed<'de> for Key<'_> {
    type Value = Option<usize>;

    fn deserialize<D: serde::Deserializer<'de>>(self, from: D) -> Result<Self::Value, D::Error> {
        from.deserialize_str(self)
    }
}

impl Visitor<'_> for Key<'_> {
    type Value = Option<usize>;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a key")
    }

    fn visit_str<E: serde::de::Error>(self, key: &str) -> Result<Self::Value, E> {
        Ok(self.0.iter().position(|column| column == key))
    }
}
