//! Puts the lists, maps and structs of a column together from its leaves, as texts: arrays of SQL, or JSON.

use std::io::Write;

use cortado_engine::Type;
use cortado_engine::columns::{Kind, Values};
use cortado_protocol::limits::RECORD_BYTES;
use parquet::errors::{ParquetError, Result};

use super::fields::{Field, Node, Shape};
use super::values::{Column, Entries};

/// A leaf of the column.
pub(super) struct Leaf {
    entries: Box<dyn Entries>,
    /// Whether JSON writes its values without quotes.
    is_bare: bool,
    /// Its next value, and the text of that.
    value: Values<'static>,
    text: Vec<u8>,
}

impl Leaf {
    pub(super) fn new(entries: Box<dyn Entries>, kind: Kind, ty: Option<Type>) -> Self {
        let is_bare = ty.is_some_and(|ty| ty.is_number() || ty == Type::Bool);
        Self { entries, is_bare, value: Values::new(kind), text: Vec::new() }
    }

    /// Writes its next value as JSON, or as an item of an array.
    fn write(&mut self, (shape, is_key): (Shape, bool), out: &mut Vec<u8>) -> Result<()> {
        self.text.clear();
        if !self.entries.take(Some(&mut self.value)) {
            return Err(uneven());
        }
        self.value.take_first(&mut self.text);
        let (text, bytes) = (&mut self.text, std::str::from_utf8);
        if bytes(text).is_err() {
            let digits = String::from_iter(text.iter().map(|byte| format!("{byte:02x}")));
            *text = format!("\\x{digits}").into_bytes();
        }
        if self.is_bare && shape == Shape::List && text == b"NaN" {
            // As in a plain column: no float of an array is NaN, and data frames mean null by it.
            out.extend_from_slice(b"null");
        } else if self.is_bare && !is_key && !matches!(&text[..], b"NaN" | b"inf" | b"-inf") {
            out.extend_from_slice(text);
        } else if shape == Shape::Json {
            write_string(&String::from_utf8_lossy(text), out);
        } else {
            out.push(b'"');
            for byte in text {
                out.extend(matches!(byte, b'"' | b'\\').then_some(b'\\'));
                out.push(*byte);
            }
            out.push(b'"');
        }
        // A longer value is rejected with its row anyway.
        out.truncate(RECORD_BYTES + 1);
        Ok(())
    }
}

fn write_string(text: &str, out: &mut Vec<u8>) {
    let _ = write!(out, "{}", serde_json::Value::from(text));
}

fn uneven() -> ParquetError {
    ParquetError::General("the leaves of a nested column do not fit together".to_owned())
}

/// A column that is no leaf.
pub(super) struct Nested {
    field: Field,
    leaves: Leaves,
    /// The texts of the rows that are read, and not appended yet.
    rows: std::vec::IntoIter<Option<Vec<u8>>>,
}

struct Leaves {
    all: Vec<Leaf>,
    /// The number of the first one in the schema.
    first: usize,
    shape: Shape,
}

impl Nested {
    pub(super) fn new(field: Field, all: Vec<Leaf>) -> Self {
        let leaves = Leaves { all, first: field.leaves.start, shape: field.shape() };
        Self { field, leaves, rows: Vec::new().into_iter() }
    }
}

impl Column for Nested {
    fn weight(&self) -> usize {
        Kind::Text.weight()
    }

    fn read(&mut self, weights: &mut [usize]) -> Result<()> {
        self.leaves.all.iter_mut().try_for_each(|leaf| leaf.entries.read_entries(weights.len()))?;
        let row = |weight: &mut usize| {
            let mut text = Vec::new();
            let is_present = self.leaves.write(&self.field, &mut text)?;
            *weight += text.len();
            Ok(is_present.then_some(text))
        };
        self.rows = weights.iter_mut().map(row).collect::<Result<Vec<_>>>()?.into_iter();
        let is_even = self.leaves.all.iter().all(|leaf| leaf.entries.levels().is_none());
        if is_even { Ok(()) } else { Err(uneven()) }
    }

    fn append(&mut self, rows: usize, to: &mut Values<'_>) {
        self.rows.by_ref().take(rows).for_each(|text| to.push(text.as_deref()));
    }
}

impl Leaves {
    fn of(&mut self, field: &Field) -> &mut [Leaf] {
        &mut self.all[field.leaves.start - self.first..field.leaves.end - self.first]
    }

    /// The levels of a field's next entry.
    fn levels(&mut self, field: &Field) -> Option<(i16, i16)> {
        self.of(field).first()?.entries.levels()
    }

    /// Passes the one entry that each leaf has for a null or an empty list.
    fn pass(&mut self, field: &Field) {
        self.of(field).iter_mut().for_each(|leaf| _ = leaf.entries.take(None));
    }

    /// Writes the next value of a field; returns false for a null, and writes nothing then.
    fn write(&mut self, field: &Field, out: &mut Vec<u8>) -> Result<bool> {
        if field.leaves.is_empty() || self.levels(field).ok_or_else(uneven)?.0 < field.present {
            self.pass(field);
            return Ok(false);
        }
        let shape = self.shape;
        match &field.node {
            Node::Leaf => self.of(field)[0].write((shape, false), out)?,
            Node::Struct(members) => {
                for (at, (name, member)) in members.iter().enumerate() {
                    out.push(if at == 0 { b'{' } else { b',' });
                    write_string(name, out);
                    out.push(b':');
                    self.write_or_null(member, out)?;
                }
                out.push(b'}');
            }
            Node::List(item, depth) => {
                let brackets = if shape == Shape::Json { *b"[]" } else { *b"{}" };
                self.repeat((field, *depth), brackets, out, |leaves, out| {
                    leaves.write_or_null(item, out)
                })?;
            }
            Node::Map(pair, depth) => {
                self.repeat((field, *depth), *b"{}", out, |leaves, out| {
                    leaves.write_key(&pair[0], out)?;
                    out.push(b':');
                    leaves.write_or_null(&pair[1], out)
                })?
            }
        }
        Ok(true)
    }

    fn write_or_null(&mut self, field: &Field, out: &mut Vec<u8>) -> Result<()> {
        if !self.write(field, out)? && out.len() <= RECORD_BYTES {
            out.extend_from_slice(b"null");
        }
        Ok(())
    }

    /// Any key is a string in JSON.
    fn write_key(&mut self, key: &Field, out: &mut Vec<u8>) -> Result<()> {
        if matches!(key.node, Node::Leaf)
            && self.levels(key).is_some_and(|(level, _)| level >= key.present)
        {
            return self.of(key)[0].write((Shape::Json, true), out);
        }
        let mut json = Vec::new();
        self.write_or_null(key, &mut json)?;
        write_string(&String::from_utf8_lossy(&json), out);
        Ok(())
    }

    /// Writes the entries of a list or a map that is there.
    fn repeat(
        &mut self,
        (field, depth): (&Field, i16),
        [open, close]: [u8; 2],
        out: &mut Vec<u8>,
        write: impl Fn(&mut Self, &mut Vec<u8>) -> Result<()>,
    ) -> Result<()> {
        out.push(open);
        if self.levels(field).is_some_and(|(level, _)| level == field.present) {
            self.pass(field);
        } else {
            write(self, out)?;
            while self.levels(field).is_some_and(|(_, continued)| continued == depth) {
                out.truncate(RECORD_BYTES + 1);
                out.push(b',');
                write(self, out)?;
            }
        }
        out.push(close);
        Ok(())
    }
}
