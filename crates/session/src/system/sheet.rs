//! Turns the rows of a system relation into a table.

use std::collections::BTreeMap;
use std::fmt::Display;

use cortado_engine::blocks::Blocks;
use cortado_engine::sql::{Load, StoredColumn, StoredTable};
use cortado_engine::view::pack_chunks;
use cortado_engine::{Block, Field, FinalError, ResultChunks, Type};
use cortado_protocol::client_key;
use cortado_protocol::part::{Part, PartId, PartKind};
use cortado_sdk::Error;

use super::layout::Layout;
use crate::local;
use crate::results::csv::write_row;

/// The rows of a relation while they are written.
pub(crate) struct Sheet {
    layout: &'static Layout,
    /// The rows before the last one, behind a header.
    csv: Vec<u8>,
    last: Vec<Option<String>>,
    /// The values of the columns that a row does not set.
    blank: Vec<Option<String>>,
}

/// A system relation as queries read it.
#[derive(Clone)]
pub(crate) struct Packed {
    pub(crate) table: StoredTable,
    pub(crate) blocks: Blocks,
}

impl Sheet {
    pub(crate) fn new(layout: &'static Layout) -> Self {
        let last = layout.columns.iter().map(|column| Some(column.name.clone())).collect();
        Self { layout, csv: Vec::new(), last, blank: layout.columns.iter().map(blank).collect() }
    }

    /// Begins a row. Its values are null, or else zero, false or empty.
    pub(super) fn row(&mut self) -> &mut Self {
        write_row(self.last.iter().map(Option::as_ref), &mut self.csv);
        self.last.clone_from(&self.blank);
        self
    }

    /// Sets a value of the row.
    pub(super) fn set(&mut self, column: &str, value: impl Display) -> &mut Self {
        self.set_some(column, Some(value))
    }

    /// Gives several columns of the row one value.
    pub(super) fn set_all(&mut self, columns: &[&str], value: impl Display) -> &mut Self {
        columns.iter().fold(self, |sheet, column| sheet.set(column, &value))
    }

    /// Sets a value that may be null.
    pub(super) fn set_some(&mut self, column: &str, value: Option<impl Display>) -> &mut Self {
        let at = self.layout.columns.iter().position(|field| field.name == column);
        debug_assert!(at.is_some(), "{} has no column {column}", self.layout.name);
        if let Some(at) = at {
            self.last[at] = value.map(|value| value.to_string());
        }
        self
    }

    /// The table of this owner. Its part is named by its hash, so a plan is taken again only for the same rows.
    pub(crate) fn pack(mut self, owner: &str) -> Result<Packed, Error> {
        self.row();
        let columns = self.layout.columns.clone();
        let fields = Vec::from_iter(
            columns.iter().map(|column| Field { name: column.name.clone(), ty: column.ty }),
        );
        let unread = |error: std::io::Error| FinalError::Rows(error.to_string().into());
        let mut part = Part { slots: local::SLOTS, width: fields.len() as u16, ..Part::default() };
        let mut blocks = BTreeMap::new();
        let chunks =
            ResultChunks::new(&self.csv[..], fields.iter().map(|field| field.ty)).map_err(unread);
        let packed = pack_chunks(
            |take| chunks?.try_for_each(|chunk| take(chunk.map_err(unread)?)),
            &fields,
            client_key(owner),
            |tally, bytes| {
                local::add_block(&mut part, &mut blocks, tally, Block::from(bytes));
                Ok(())
            },
        );
        packed.map_err(local::failed)?;
        let (version, random) = (self.layout.oid.cast_unsigned(), part.hash.cast_unsigned());
        part.id = PartId { version, random, ..PartId::default() }.with(PartKind::Rows);
        let (name, loads) =
            (self.layout.full_name(), Vec::from_iter((part.rows > 0).then(|| Load::from(&part))));
        let table =
            StoredTable { name, owner: owner.to_owned(), columns, loads, ..StoredTable::default() };
        Ok(Packed { table, blocks: [(part.id, blocks)].into() })
    }
}

fn blank(column: &StoredColumn) -> Option<String> {
    let text = match column.ty.plain() {
        Type::Text => "",
        Type::Bool => "false",
        Type::NamedOid => "-",
        Type::Array(_) => "{}",
        _ => "0",
    };
    column.constraints.not_null.then(|| text.to_owned())
}

/// A truth value of `information_schema`.
pub(super) const fn yes_or_no(holds: bool) -> &'static str {
    if holds { "YES" } else { "NO" }
}
