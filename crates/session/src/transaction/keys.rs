//! The keys that statements read and write of tables. When in doubt, these are all keys.

use std::sync::Arc;
use std::time::Duration;

use cortado_engine::keys::keys_in;
use cortado_engine::sql::{Privileges, StoredTable};
use cortado_engine::{Block, CachedBlock, Plan};
use cortado_protocol::JobId;
use cortado_protocol::catalog::Keys;
use cortado_protocol::part::Part;
use cortado_sdk::Error;

use super::Transaction;
use crate::tables::{CatalogTransaction, Table};
use cortado_rights::Target;

impl Transaction {
    /// The keys of some new rows of a table.
    pub(crate) fn keys_of(&self, table: &Table, rows: Part) -> Keys {
        match table.has_key_hashes() {
            true => keys_in(&table.stored_in(&[rows]), &|part, number| self.block(part, number)),
            false => Keys::All,
        }
    }

    /// The keys that a plan reads of a table, which it knows as `stored`.
    pub(crate) fn keys_read(
        &self,
        plan: &Plan,
        table: &Table,
        stored: Option<&StoredTable>,
    ) -> Keys {
        stored.filter(|_| table.has_key_hashes()).map_or(Keys::All, |stored| {
            plan.keys_read(stored, &|part, number| self.block(part, number))
        })
    }

    /// Waits for the rows that the last statement has read `FOR UPDATE`. Returns whether they are unchanged; `None` if it has
    /// nothing to reserve.
    pub(crate) async fn lock_rows(&mut self) -> Result<Option<bool>, Error> {
        let mut locks =
            self.catalog.as_mut().map(CatalogTransaction::take_locks).unwrap_or_default();
        if locks.is_empty() {
            return Ok(None);
        }
        let access = self.access().await?;
        let (Some(catalog), Some(remote)) = (&self.catalog, &mut self.remote) else {
            return Ok(None);
        };
        locks.retain(|id, _| catalog.object(*id).is_some());
        let mut tables = locks.keys().filter_map(|id| catalog.object(*id)).map(Target::from);
        if tables.any(|table| {
            (access.privileges(table) & (Privileges::UPDATE | Privileges::DELETE)).is_empty()
        }) {
            return Err(access.denied("a table that the query locks", Privileges::UPDATE).into());
        }
        if locks.is_empty() {
            return Ok(None);
        }
        remote.catalog.reserve_keys(locks, catalog.version()).await.map(Some)
    }

    /// Limits each wait for keys.
    pub(crate) fn set_lock_timeout(&mut self, limit: Option<Duration>) {
        self.remote.iter_mut().for_each(|remote| remote.catalog.lock_timeout = limit);
    }

    /// Ends its reservations.
    pub(crate) async fn free(&mut self) {
        if let Some(remote) = &mut self.remote {
            remote.catalog.free().await;
        }
    }

    /// A block or its head, if this process has it.
    pub(crate) fn open_block(&self, part: JobId, number: u64) -> Option<Arc<CachedBlock>> {
        let cache = &self.shared.blocks;
        cache.get((part, number)).or_else(|| {
            let bytes = self.block(part, number)?.read().ok()?;
            match self.private.contains_key(&part) {
                true => CachedBlock::open(bytes).map(Arc::new).ok(),
                false => cache.open((part, number), bytes).ok(),
            }
        })
    }

    fn block(&self, part: JobId, number: u64) -> Option<Block> {
        self.blocks.get(&part).or(self.private.get(&part))?.get(&number).cloned()
    }
}
