//! Checks sorted rows against the constraints of their table, and packs them into the blocks of a part.

use cortado_logical::{Duplicates, HIDDEN, Packing, SortKey, bound_of};
use cortado_protocol::catalog::Stripes;
use cortado_protocol::limits::RECORD_BYTES;
use cortado_protocol::part::Span;
use cortado_types::packed::extremes;
use cortado_types::wire::{Cell, Reader};
use cortado_types::{Field, SqlState, Tally};

use super::expressions::example;
use crate::chunk::{Builder, Chunk, Coding};
use crate::error::FinalError;
use crate::spill::{Block, Merge, Space};
use crate::stored::{self, Bounds};

/// A block ends with so many rows.
const BLOCK_ROWS: usize = 32 << 10;
/// Or with so many bytes. With one more row, it still fits a request.
const BLOCK_BYTES: usize = 896 << 10;
const FIRST_BLOCK_BYTES: usize = 64 << 10;

/// The blocks of a part, and what is known of their rows.
#[derive(Debug, Default)]
pub struct Packed {
    pub blocks: Vec<Block>,
    pub tally: Tally,
    /// See [`stored::Head::range`].
    pub ranges: Vec<Option<(i64, i64)>>,
    /// The values that the columns of the key have.
    pub spans: Vec<Span>,
    pub stripes: Stripes,
    /// The sum of the hashes of the rows, without their hidden columns.
    pub fingerprint: u64,
    /// For each column behind the stored ones, whether it is true in any row.
    pub flags: Vec<bool>,
}

struct Packer<'p> {
    packing: &'p Packing,
    fields: &'p [Field],
    /// The key of the last row.
    last: Vec<u8>,
    packed: Packed,
}

/// Packs the records that [`Chunk::put_row`] has written.
pub(super) fn pack(
    packing: &Packing,
    fields: &[Field],
    mut records: Merge,
    space: &Space<'_>,
) -> Result<Packed, FinalError> {
    let (ranges, flags) = (vec![None; packing.stored], vec![false; fields.len() - packing.stored]);
    let mut packer = Packer {
        packing,
        fields,
        last: Vec::new(),
        packed: Packed { ranges, flags, ..Packed::default() },
    };
    let (mut rows, mut bytes) = (Builder::new(fields), 0);
    while let Some((_, record)) = records.peek() {
        if packing.duplicates != Duplicates::Keep && record.len() > RECORD_BYTES {
            return Err(refusal(
                SqlState::LIMIT,
                &format!(
                    "a row of the query has about {} bytes, and a table's rows have at most {RECORD_BYTES}",
                    record.len()
                ),
            ));
        }
        rows.push_row(&mut Reader(record))?;
        bytes += record.len();
        if rows.rows() >= BLOCK_ROWS || bytes.max(rows.bytes()) >= packer.block_bytes() {
            packer.add(rows.take(), space)?;
            bytes = 0;
        }
        records.advance()?;
    }
    packer.add(rows.take(), space).map(|()| packer.packed)
}

impl Packer<'_> {
    /// A look-up by key reads the heads of all blocks, and one block of each part. So small parts have small blocks.
    fn block_bytes(&self) -> usize {
        match self.packing.key.is_empty() {
            true => BLOCK_BYTES,
            false => BLOCK_BYTES
                .min(FIRST_BLOCK_BYTES + self.packed.blocks.len() * (FIRST_BLOCK_BYTES / 4)),
        }
    }

    fn add(&mut self, chunk: Chunk, space: &Space<'_>) -> Result<(), FinalError> {
        self.check_nulls(&chunk)?;
        self.check_conditions(&chunk)?;
        let chunk = self.unique(chunk)?;
        if chunk.rows == 0 {
            return Ok(());
        }
        let (stored, flags) = chunk.vectors.split_at(self.packing.stored);
        for (any, flag) in self.packed.flags.iter_mut().zip(flags) {
            *any |= (0..chunk.rows).any(|row| flag.cell(row) == Some(Cell::Number(1)));
        }
        let bounds = Bounds::from_iter(stored.iter().map(|vector| {
            if let Some(numbers) = vector.plain() {
                let bound = |number: i64| bound_of(Cell::Number(number.into()));
                return extremes(numbers).map(|(least, most)| (bound(least), bound(most)));
            }
            let values = || (0..chunk.rows).filter_map(|row| vector.cell(row));
            values().min().map(bound_of).zip(values().max().map(bound_of))
        }));
        self.note_keys(&chunk, &bounds);
        let shown = Vec::from_iter(
            (0..stored.len()).filter(|at| !self.fields[*at].name.starts_with(HIDDEN)),
        );
        self.packed.fingerprint =
            chunk.hashes(&shown).into_iter().fold(self.packed.fingerprint, u64::wrapping_add);
        let columns = stored::typed(stored, self.fields);
        let (tally, block) = stored::pack_within(
            (chunk.rows, Coding::Compact),
            columns,
            bounds,
            &mut self.packed.ranges,
        )
        .ok_or_else(|| refusal(SqlState::LIMIT, "a row is too long for a block"))?;
        let block = stored::owned_by(block, self.packing.owner);
        self.packed.tally.merge(tally);
        self.packed.blocks.push(space.keep(&*block)?);
        Ok(())
    }

    fn note_keys(&mut self, chunk: &Chunk, bounds: &Bounds) {
        let Packed { spans, stripes, .. } = &mut self.packed;
        chunk.hashes(&self.packing.key).into_iter().for_each(|hash| *stripes |= Stripes::of(hash));
        for (at, column) in self.packing.key.iter().copied().enumerate() {
            let (from, to) = bounds[column].clone().unzip();
            match spans.get_mut(at) {
                Some(span) => {
                    (span.from, span.to) = (span.from.take().min(from), span.to.take().max(to))
                }
                None => spans.push(Span { column, from, to }),
            }
        }
    }

    fn check_nulls(&self, chunk: &Chunk) -> Result<(), FinalError> {
        for column in &self.packing.required {
            if let Some(row) =
                (0..chunk.rows).find(|row| chunk.vectors[*column].cell(*row).is_none())
            {
                let (name, table) = (&self.fields[*column].name, &self.packing.table);
                let row = self.example(chunk, row, 0..self.packing.stored);
                let message = format!(
                    "the column '{name}' of the table '{table}' is NOT NULL, and has no value{row}"
                );
                return Err(refusal(SqlState::NOT_NULL, &message));
            }
        }
        Ok(())
    }

    fn check_conditions(&self, chunk: &Chunk) -> Result<(), FinalError> {
        let Packing { table, checks, key, stored, .. } = self.packing;
        for (check, holds) in checks.iter().zip(&chunk.vectors[self.fields.len() - checks.len()..])
        {
            if let Some(row) = (0..chunk.rows).find(|row| holds.cell(*row) == Some(Cell::Number(0)))
            {
                let is_shown =
                    |at: &usize| key.contains(at) || check.columns.contains(&self.fields[*at].name);
                let row = self.example(chunk, row, (0..*stored).filter(is_shown));
                let message = format!("the table '{table}' has {check}, which is false{row}");
                return Err(refusal(SqlState::CHECK, &message));
            }
        }
        Ok(())
    }

    /// The rows that are stored.
    fn unique(&mut self, chunk: Chunk) -> Result<Chunk, FinalError> {
        let Packing { table, key, duplicates, .. } = self.packing;
        if key.is_empty() || *duplicates == Duplicates::Keep {
            return Ok(chunk);
        }
        let order = Vec::from_iter(key.iter().copied().map(SortKey::ascending));
        let (mut kept, mut own) = (Vec::new(), Vec::new());
        for row in 0..chunk.rows {
            own.clear();
            chunk.put_sort_key(&order, row, &mut own)?;
            let named = || self.example(&chunk, row, key.iter().copied());
            let (code, message) = match duplicates {
                Duplicates::RefuseAll => (
                    SqlState::UNIQUE,
                    format!("the table '{table}' already has the key{}", named()),
                ),
                _ if own != self.last => {
                    std::mem::swap(&mut own, &mut self.last);
                    kept.push(row as u32);
                    continue;
                }
                Duplicates::KeepFirst | Duplicates::Keep => continue,
                Duplicates::Refuse => (
                    SqlState::UNIQUE,
                    format!("the table '{table}' would have the key{} twice", named()),
                ),
                Duplicates::Ambiguous => (
                    SqlState::CARDINALITY,
                    format!(
                        "the statement has several new rows{} for one row of the table '{table}'; let it choose one",
                        named().replacen(" for a row", "", 1)
                    ),
                ),
            };
            return Err(refusal(code, &message));
        }
        Ok(chunk.select(&kept))
    }

    fn example(&self, chunk: &Chunk, row: usize, columns: impl Iterator<Item = usize>) -> String {
        let columns = columns.map(|at| (&self.fields[at], &chunk.vectors[at]));
        example(columns.filter(|(field, _)| !field.name.starts_with(HIDDEN)), row)
    }
}

fn refusal(code: SqlState, why: &str) -> FinalError {
    FinalError::Rows(code.with(format!("{why}; nothing was stored")))
}
