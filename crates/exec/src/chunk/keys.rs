//! The rows of a chunk as hashes, as sort keys and as records.

use cortado_logical::SortKey;
use cortado_protocol::content_hash;
use cortado_types::batch::{Column, VALUE, Values};
use cortado_types::wire::{Cell, put_nullable};

use super::Chunk;
use super::width::check_encoded;
use crate::error::FinalError;
use crate::group::mix;
use crate::sort_key;

/// What a null adds to a hash.
const OF_NULL: u64 = 0x5bd1_e995_5bd1_e995;

impl Chunk {
    /// A hash of each row's values in these columns. It is the same on every node, since it decides partitions.
    pub fn hashes(&self, columns: &[usize]) -> Vec<u64> {
        let mut hashes = vec![0; self.rows];
        for vector in columns.iter().map(|column| &self.vectors[*column]) {
            if let Some(values) = vector.plain() {
                hashes
                    .iter_mut()
                    .zip(values)
                    .for_each(|(hash, value)| *hash = mix(*hash ^ *value as u64));
                continue;
            }
            if let Column { values: Values::Numbers(values), states } = &vector.column {
                for ((hash, value), state) in hashes.iter_mut().zip(values).zip(states) {
                    *hash = mix(*hash ^ if *state == VALUE { *value as u64 } else { OF_NULL });
                }
                continue;
            }
            for (row, hash) in hashes.iter_mut().enumerate() {
                *hash = Self::add_to_hash(*hash, Self::value_hash(vector.cell(row)));
            }
        }
        hashes
    }

    /// What a value adds to the [hash](Self::hashes) of its row.
    #[inline]
    pub fn value_hash(value: Option<Cell<'_>>) -> u64 {
        match value {
            None => OF_NULL,
            Some(Cell::Text(text)) => content_hash(text),
            Some(Cell::Number(number)) => i64::try_from(number)
                .map_or_else(|_| number as u64 ^ mix((number >> 64) as u64), i64::cast_unsigned),
        }
    }

    /// The hash of a row with one more column. That of no columns is 0.
    #[inline]
    pub fn add_to_hash(row: u64, value_hash: u64) -> u64 {
        mix(row ^ value_hash)
    }

    /// Appends bytes that compare as the rows do in this order, whose columns are places in the chunk. No such key
    /// begins with another one.
    #[inline]
    pub(crate) fn put_sort_key(
        &self,
        order: &[SortKey],
        row: usize,
        out: &mut Vec<u8>,
    ) -> Result<(), FinalError> {
        for by in order {
            let start = out.len();
            // No value begins with the byte of a null, in either direction.
            match self.vectors[by.column].cell(row) {
                None => {
                    out.push(if by.nulls_first { u8::MIN } else { u8::MAX });
                    continue;
                }
                Some(Cell::Number(number)) => sort_key::put_number(out, number),
                Some(Cell::Text(text)) => {
                    out.push(0x80);
                    sort_key::put_text(out, text);
                    check_encoded("sort key", out)?;
                }
            }
            if by.descending {
                out[start..].iter_mut().for_each(|byte| *byte = !*byte);
            }
        }
        Ok(())
    }

    /// Appends a row for [`Builder::push_row`](super::Builder::push_row).
    pub(crate) fn put_row(&self, row: usize, out: &mut Vec<u8>) {
        for vector in &self.vectors {
            put_nullable(out, vector.cell(row));
        }
    }
}
