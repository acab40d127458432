//! Packs rows of texts into the blocks of a copy while they arrive.

use std::borrow::Cow;

use bytes::Bytes;
use cortado_exec::chunk::Builder;
use cortado_exec::error::FinalError;
use cortado_types::wire::Cell;
use cortado_types::zoned::TimeZone;
use cortado_types::{Field, Item, Tally, Type};

use super::page::{BLOCK_BYTES, block_of};

/// The rows of the next block. Each column has texts, or values that are numbers.
pub struct TextRows {
    columns: Vec<Field>,
    zone: TimeZone,
    rows: Builder,
}

impl TextRows {
    /// An instant without an offset is a time of the zone.
    #[must_use]
    pub fn new(columns: Vec<Field>, zone: TimeZone) -> Self {
        Self { rows: Builder::new(&columns), columns, zone }
    }

    /// Adds a row. Returns whether the block is full.
    ///
    /// # Errors
    /// The place of a value that its column can't hold. The rows are of no use then.
    pub fn push(&mut self, texts: &[Option<Cow<'_, str>>]) -> Result<bool, usize> {
        let mut misfit = None;
        self.rows.push(texts.iter().zip(&self.columns).enumerate().map(|(at, (text, column))| {
            let text = text.as_ref()?.as_bytes();
            if column.ty == Type::Text {
                return Some(Cell::Text(text));
            }
            let Some(Item::Number(number)) = column.ty.read(text, &self.zone) else {
                misfit = Some(at);
                return None;
            };
            Some(Cell::Number(number))
        }));
        misfit.map_or(Ok(self.rows.bytes() >= BLOCK_BYTES), Err)
    }

    /// Moves its rows into a block of this owner, if it has any.
    ///
    /// # Errors
    /// If a row is too wide.
    pub fn take(&mut self, owner: u64) -> Result<Option<(Tally, Bytes)>, FinalError> {
        (self.rows.rows() > 0)
            .then(|| block_of(&self.rows.take(), &self.columns, owner))
            .transpose()
    }
}
