//! The rows that only a session has: those of its temporary tables, of a `COPY`, and of the system relations that it reads.
//!
//! They lie in its memory and in files without names, so they end with the process. The nodes get copies in parts that no
//! table lists, which go with the transaction's lease.

use std::collections::BTreeMap;
use std::path::Path;

use cortado_engine::blocks::{Blocks, Written};
use cortado_engine::sql::{Catalog, StoredTable};
use cortado_engine::{Plan, Spool};
use cortado_protocol::part::PartKind;
use cortado_sdk::Error;

use super::Transaction;
use crate::files::scratch::TemporaryFiles;
use crate::remote::blocks;
use crate::system::{Packed, Sheet};
use crate::tables::TemporaryTables;

/// Most bytes of temporary tables that stay in memory.
const MEMORY_BYTES: usize = 4 << 20;

impl Transaction {
    /// The temporary tables, as the transaction has changed them.
    pub(crate) fn temporary(&self) -> &TemporaryTables {
        self.catalog.as_ref().map_or(&self.temporary, |catalog| &catalog.temporary)
    }

    /// Drops all temporary tables. A transaction that has begun can take that back.
    pub(crate) fn discard_temporary(&mut self) {
        *self.catalog.as_mut().map_or(&mut self.temporary, |catalog| &mut catalog.temporary) =
            TemporaryTables::default();
    }

    /// Takes blocks until the statement ends, or for as long as a temporary table has them.
    pub(crate) fn keep_private(&mut self, blocks: Blocks) {
        self.private.extend(blocks);
    }

    /// The rows of a sheet as a table that only the present statement has.
    pub(crate) fn keep_sheet(&mut self, sheet: Sheet) -> Result<StoredTable, Error> {
        let Packed { table, blocks } = sheet.pack(&self.me())?;
        self.keep_private(blocks);
        Ok(table)
    }

    /// Takes the new parts of a temporary table. The nodes have those that are not among the `blocks`.
    pub(crate) async fn keep_temporary(
        &mut self,
        written: &Written,
        blocks: Blocks,
        folder: &Path,
    ) -> Result<(), Error> {
        self.keep_private(blocks);
        if let Some(port) = self.port() {
            let parts = [written.rows, written.mask].into_iter();
            let missing = Vec::from_iter(
                parts.filter(|part| part.blocks > 0 && !self.private.contains_key(&part.id)),
            );
            self.keep_private(blocks::fetch_parts(&port, &missing, folder).await?);
        }
        let mut resident =
            self.private.values().flat_map(BTreeMap::values).filter(|block| block.is_resident());
        if resident.clone().map(|block| block.len()).sum::<usize>() > MEMORY_BYTES {
            let (scratch, spool) = (TemporaryFiles::new(folder, self.port()), Spool::default());
            resident.try_for_each(|block| scratch.evict(&spool, block))?;
        }
        Ok(())
    }

    /// The bytes of the private parts that a plan reads.
    pub(crate) fn private_bytes(&self, plan: &Plan) -> u64 {
        let read = plan.wanted_blocks().into_iter();
        read.filter(|(wanted, _)| self.private.contains_key(&wanted.part))
            .map(|(_, bytes)| bytes)
            .sum()
    }

    /// Lets a catalog name copies of its private parts, which a job can read. Returns whether it has any.
    pub(crate) async fn copy_private(&mut self, catalog: &mut Catalog) -> Result<bool, Error> {
        let mut copies = BTreeMap::new();
        let tables = catalog.stored.values_mut();
        let parts = tables.flat_map(|table| table.loads.iter_mut().chain(&mut table.masks));
        for part in Vec::from_iter(parts) {
            let Some(blocks) = self.private.get(&part.job).cloned() else { continue };
            let (new, kind) =
                (self.new_id().await?, part.job.part_kind().unwrap_or(PartKind::Rows));
            let id = if part.job.has_events() { new.of_events() } else { new.with(kind) };
            (part.job, part.slots) = (*copies.entry(part.job).or_insert(id), self.slots().await?);
            self.blocks.insert(part.job, blocks);
        }
        Ok(!copies.is_empty())
    }
}
