//! Collects what a task makes into sections, by the stage and the partition that will read it.

use std::collections::BTreeMap;

use cortado_protocol::{Slot, SlotSet};

use super::piece::{Content, Output};
use crate::spill::{Run, ScratchError, Space};
use crate::tally::Tally;
use crate::wire::{put_bytes, put_uint};

/// The stage and the partition that read some entries, and what the entries are.
pub(super) type Address = (u8, Slot, Content);

/// See the module's description.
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
        let (to, partition, content) = address;
        let mut section = Vec::with_capacity(bytes.len() + 32);
        put_uint(&mut section, content.number());
        put_uint(&mut section, entries);
        put_bytes(&mut section, &bytes);
        let (tally, run) = self.made.entry((to, partition)).or_default();
        tally.add(entries, &section);
        run.push(space.keep(&section)?);
        Ok(())
    }

    /// The output of the task that computed these partitions of a stage.
    pub(super) fn finish(
        mut self,
        (stage, covers): (u8, SlotSet),
        scanned: Vec<Tally>,
        space: &Space<'_>,
    ) -> Result<Output, ScratchError> {
        self.close_all(space)?;
        Ok(Output { stage, covers, scanned, made: self.made })
    }
}
