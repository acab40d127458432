//! The rows of `COPY … FROM STDIN`. A table gets them as blocks, whose numbers and times are read as they arrive.

use std::borrow::Cow;
use std::sync::Arc;

use cortado_engine::sql::{Declared, SqlState, StoredColumn};
use cortado_engine::view::{TextRows, ValueReader};
use cortado_engine::zoned::TimeZone;
use cortado_engine::{Block, Field, Spool, Tally, Type};
use cortado_sdk::Error;

use crate::files::scratch::TemporaryFiles;
use crate::local;
use crate::results::rows::{Rows, RowsWriter};
use crate::tables::Table;

#[derive(Clone)]
pub(crate) enum Input {
    Events(Arc<Rows>),
    Blocks(Arc<Copied>),
}

pub(crate) struct Copied {
    pub(crate) fields: Vec<Field>,
    pub(crate) blocks: Vec<(Tally, Block)>,
}

impl Input {
    pub(crate) fn into_events(self) -> Result<Arc<Rows>, Error> {
        if let Self::Events(rows) = self { Ok(rows) } else { Err(changed()) }
    }

    /// Checks that the rows were read for such columns.
    pub(crate) fn check(&self, table: &Table, given: &[String]) -> Result<(), Error> {
        match self {
            Self::Blocks(copied) if copied.fields == fields_for(table, given) => Ok(()),
            _ => Err(changed()),
        }
    }
}

fn changed() -> Error {
    Error::Ended(SqlState::SERIALIZATION.with(
        "the target's columns have changed during the COPY; nothing was stored, so run it again",
    ))
}

/// The types in which values travel to some columns, or to all. A column that would widen gets texts.
pub(crate) fn fields_for(table: &Table, given: &[String]) -> Vec<Field> {
    let all = || table.columns.iter().filter(|column| !column.is_dropped());
    let find = |name: &String| {
        all()
            .filter(|column| column.name.to_lowercase() == name.to_lowercase())
            .max_by_key(|column| column.name == *name)
    };
    let field = |column: &StoredColumn| {
        let is_declared = matches!(
            column.declared,
            Some(Declared::Type | Declared::Digits(_) | Declared::Bits(_))
        );
        Field {
            name: column.name.clone(),
            ty: if is_declared && !column.ty.is_bytes() { column.ty } else { Type::Text },
        }
    };
    if given.is_empty() {
        all().map(field).collect()
    } else {
        given.iter().filter_map(find).map(field).collect()
    }
}

/// Takes any number of rows for a `COPY`.
pub struct InputWriter(Writer);

enum Writer {
    /// With the readers of each column's times, if it has a format or a zone.
    Events(RowsWriter, Vec<Vec<ValueReader>>),
    Blocks(Packer),
}

struct Packer {
    open: TextRows,
    done: Copied,
    owner: u64,
    spool: Spool,
    scratch: TemporaryFiles,
}

impl InputWriter {
    pub(crate) const fn of_events(rows: RowsWriter, times: Vec<Vec<ValueReader>>) -> Self {
        Self(Writer::Events(rows, times))
    }

    pub(crate) fn of_blocks(
        fields: Vec<Field>,
        zone: TimeZone,
        owner: u64,
        scratch: TemporaryFiles,
    ) -> Self {
        let (open, done) =
            (TextRows::new(fields.clone(), zone), Copied { fields, blocks: Vec::new() });
        Self(Writer::Blocks(Packer { open, done, owner, spool: Spool::default(), scratch }))
    }

    /// A time in RFC 3339, if the column with this place has a format or a zone that reads the text.
    #[must_use]
    pub fn time_of(&self, column: usize, text: &[u8]) -> Option<String> {
        let Writer::Events(_, times) = &self.0 else { return None };
        let mut time = Vec::new();
        times.get(column)?.iter().find_map(|reader| reader.write_canonical(text, &mut time))?;
        String::from_utf8(time).ok()
    }

    /// Whether the column with this place has a format or a zone.
    #[must_use]
    pub fn reads_times(&self, column: usize) -> bool {
        matches!(&self.0, Writer::Events(_, times) if times.get(column).is_some_and(|own| !own.is_empty()))
    }

    /// Adds a row whose values need no other spelling, and says whether it has. `is_plain` checks the values that stay texts.
    ///
    /// # Errors
    /// If the disk has no room.
    pub fn try_push<'t>(
        &mut self,
        row: impl ExactSizeIterator<Item = Option<&'t [u8]>> + Clone,
        is_plain: impl Fn(usize, &[u8]) -> bool,
    ) -> Result<bool, Error> {
        let Writer::Blocks(packer) = &mut self.0 else { return Ok(false) };
        // The reader of floats also takes the spellings of spreadsheets.
        let mut unread = row
            .clone()
            .zip(&packer.done.fields)
            .enumerate()
            .filter(|(_, (_, field))| matches!(field.ty, Type::Text | Type::Float));
        if row.len() != packer.done.fields.len()
            || !unread.all(|(at, (text, _))| text.is_none_or(|text| is_plain(at, text)))
        {
            return Ok(false);
        }
        match packer.open.push(row) {
            Ok(true) => packer.flush().map(|()| true),
            added => Ok(added.is_ok()),
        }
    }

    /// Adds a row with a text for each column.
    ///
    /// # Errors
    /// If a value is beyond its column, or the disk has no room.
    pub fn push(&mut self, row: &[Option<Cow<'_, str>>]) -> Result<(), Error> {
        match &mut self.0 {
            Writer::Events(rows, _) => rows.push(row),
            Writer::Blocks(packer) if row.len() != packer.done.fields.len() => Err(changed()),
            Writer::Blocks(packer) => {
                match packer.open.push(row.iter().map(|text| text.as_deref().map(str::as_bytes))) {
                    Ok(false) => Ok(()),
                    Ok(true) => packer.flush(),
                    Err(at) => {
                        let (value, name) =
                            (row[at].as_deref().unwrap_or_default(), &packer.done.fields[at].name);
                        Err(Error::coded(
                            SqlState::OUT_OF_RANGE,
                            format!("'{value:.80}' is out of range for the column '{name}'"),
                        ))
                    }
                }
            }
        }
    }

    pub(crate) fn finish(self) -> Result<Input, Error> {
        match self.0 {
            Writer::Events(rows, _) => rows.finish().map(|rows| Input::Events(rows.into())),
            Writer::Blocks(mut packer) => {
                packer.flush().map(|()| Input::Blocks(packer.done.into()))
            }
        }
    }
}

impl Packer {
    fn flush(&mut self) -> Result<(), Error> {
        let Some((tally, bytes)) = self.open.take(self.owner).map_err(local::failed)? else {
            return Ok(());
        };
        let block = Block::from(bytes);
        self.scratch.evict(&self.spool, &block)?;
        self.done.blocks.push((tally, block));
        Ok(())
    }
}
