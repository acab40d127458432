//! Collects what a task makes into sections, by the stage and the partition that will read it.

use std::collections::BTreeMap;

use cortado_exec::chunk::{Builder, CHUNK_ROWS, COPY_BYTES, Chunk};
use cortado_exec::error::FinalError;
use cortado_exec::spill::{Run, ScratchError, Space};
use cortado_protocol::{Slot, SlotSet};
use cortado_types::wire::{put_bytes, put_uint};
use cortado_types::{Field, Tally};

use super::piece::Output;

/// A partition that has got so many rows is likely to fill a section.
const FEW_ROWS: usize = 256;

/// The stage and the partition that read some entries, and their exchange.
pub(super) type Address = (u8, Slot, usize);

/// The sections that a task has made so far, by the stage and the partition that will read them.
#[derive(Default)]
pub(super) struct Sink {
    /// The entries that are in no section yet, and their number.
    open: BTreeMap<Address, (u64, Vec<u8>)>,
    open_bytes: usize,
    made: BTreeMap<(u8, Slot), (Tally, Run)>,
}

impl Sink {
    /// Adds so many encoded entries. Those for one address keep their order.
    pub(super) fn put(
        &mut self,
        address: Address,
        entries: u64,
        encoded: &[u8],
        space: &Space<'_>,
    ) -> Result<(), ScratchError> {
        let (count, bytes) = self.open.entry(address).or_default();
        *count = count.saturating_add(entries);
        bytes.extend_from_slice(encoded);
        self.open_bytes += encoded.len();
        if bytes.len() >= space.block_bytes() {
            self.close(address, space)?;
        }
        // The buffers may have twice this capacity, and the task's operator needs memory too.
        if self.open_bytes > space.working() / 8 { self.close_all(space) } else { Ok(()) }
    }

    fn close_all(&mut self, space: &Space<'_>) -> Result<(), ScratchError> {
        while let Some((address, _)) = self.open.first_key_value() {
            self.close(*address, space)?;
        }
        Ok(())
    }

    fn close(&mut self, address: Address, space: &Space<'_>) -> Result<(), ScratchError> {
        let Some((entries, bytes)) = self.open.remove(&address) else { return Ok(()) };
        self.open_bytes -= bytes.len();
        self.put_section(address, entries, &bytes, space)
    }

    fn put_section(
        &mut self,
        address: Address,
        entries: u64,
        bytes: &[u8],
        space: &Space<'_>,
    ) -> Result<(), ScratchError> {
        let (to, partition, exchange) = address;
        let mut section = Vec::with_capacity(bytes.len() + 32);
        put_uint(&mut section, exchange as u64);
        put_uint(&mut section, entries);
        put_bytes(&mut section, bytes);
        let (tally, run) = self.made.entry((to, partition)).or_default();
        tally.add(entries, &section);
        run.push(space.keep(section)?);
        Ok(())
    }

    /// The output of the task that computed these partitions of a stage.
    pub(super) fn finish(
        mut self,
        (stage, covers): (u8, SlotSet),
        scanned: Vec<Option<Tally>>,
        space: &Space<'_>,
    ) -> Result<Output, ScratchError> {
        self.close_all(space)?;
        Ok(Output { stage, covers, scanned, made: self.made })
    }
}

/// Deals rows to partitions by the hashes of their keys. Each chunk of a partition is a section.
pub(super) struct Scatter {
    partitions: Vec<(Address, Builder)>,
    /// By partition, the rows of the current chunk.
    rows: Vec<Vec<u32>>,
    encoded: Vec<u8>,
}

impl Scatter {
    pub(super) fn new(fields: &[Field], addresses: impl IntoIterator<Item = Address>) -> Self {
        let partitions: Vec<_> =
            addresses.into_iter().map(|address| (address, Builder::new(fields))).collect();
        Self { rows: vec![Vec::new(); partitions.len()], partitions, encoded: Vec::new() }
    }

    pub(super) fn add(
        &mut self,
        chunk: &Chunk,
        keys: &[usize],
        sink: &mut Sink,
        space: &Space<'_>,
    ) -> Result<(), FinalError> {
        let (count, full) = (self.partitions.len(), space.block_bytes() / 2);
        for (row, hash) in chunk.hashes(keys).into_iter().enumerate() {
            // The highest bits decide, so that the others are left to the tables of joins.
            self.rows[(((hash >> 32) * count as u64) >> 32) as usize].push(row as u32);
        }
        let at_once = chunk.rows_within(COPY_BYTES.min(4 * full));
        for partition in 0..count {
            let mut rows = std::mem::take(&mut self.rows[partition]);
            for rows in rows.chunks(at_once) {
                let builder = &mut self.partitions[partition].1;
                let had_few = builder.rows() < FEW_ROWS;
                builder.append_rows(chunk, rows);
                if had_few && builder.rows() >= FEW_ROWS {
                    builder.reserve(CHUNK_ROWS / 2 + 2 * rows.len(), full);
                }
                if builder.rows() >= CHUNK_ROWS / 2 || builder.bytes() >= full {
                    self.flush(partition, sink, space)?;
                }
            }
            rows.clear();
            self.rows[partition] = rows;
        }
        Ok(())
    }

    fn flush(
        &mut self,
        partition: usize,
        sink: &mut Sink,
        space: &Space<'_>,
    ) -> Result<(), FinalError> {
        let (address, builder) = &mut self.partitions[partition];
        builder.emit_rest(&mut |chunk| {
            self.encoded.clear();
            chunk.encode(&mut self.encoded);
            Ok(sink.put_section(*address, chunk.rows as u64, &self.encoded, space)?)
        })
    }

    pub(super) fn finish(mut self, sink: &mut Sink, space: &Space<'_>) -> Result<(), FinalError> {
        (0..self.partitions.len()).try_for_each(|partition| self.flush(partition, sink, space))
    }
}
