//! Packs rows of texts into the blocks of a copy while they arrive.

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
    /// Those of the row that is being added.
    numbers: Vec<i128>,
}

impl TextRows {
    /// An instant without an offset is a time of the zone.
    #[must_use]
    pub fn new(columns: Vec<Field>, zone: TimeZone) -> Self {
        Self { rows: Builder::new(&columns), numbers: vec![0; columns.len()], columns, zone }
    }

    /// Adds a row whose texts are UTF-8. Returns whether the block is full.
    ///
    /// # Errors
    /// The place of a value that its column can't hold. The row is not added then.
    pub fn push<'t>(
        &mut self,
        texts: impl Iterator<Item = Option<&'t [u8]>> + Clone,
    ) -> Result<bool, usize> {
        let all = texts.zip(&self.columns).enumerate();
        for (at, (text, column)) in all.clone() {
            let Some(text) = text.filter(|_| column.ty != Type::Text) else { continue };
            let Some(Item::Number(number)) = column.ty.read(text, &self.zone) else {
                return Err(at);
            };
            self.numbers[at] = number;
        }
        self.rows.push(all.map(|(at, (text, column))| {
            text.map(|text| {
                if column.ty == Type::Text {
                    Cell::Text(text)
                } else {
                    Cell::Number(self.numbers[at])
                }
            })
        }));
        Ok(self.rows.bytes() >= BLOCK_BYTES)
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
