//! Runs look-ups and the steps of transactions as [brief plans](cortado_engine::brief). Each function gives `None` if the work
//! needs stages. It has then told the listener nothing.

mod planning;

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_engine::Space;
use cortado_engine::blocks::Written;
use cortado_engine::brief::{Halt, Inputs, Made};
use cortado_engine::sql::{StoredTable, Work};
use cortado_protocol::catalog::Keys;
use cortado_sdk::Error;

use self::planning::{Brief, Scope, hidden_tables};
use super::compute::can_be_stored;
use super::placement::TABLE_BYTES;
use crate::context::Keeping;
use crate::files::scratch::TemporaryFiles;
use crate::local::{BRIEF_MEMORY, failed};
use crate::lock::lock;
use crate::planner::sources::{Read, ViewRows};
use crate::remote::blocks::read_all;
use crate::shared::briefs::LastView;
use crate::tables::Table;
use crate::{Rows, Run, StatementContext};

/// Most times that a plan asks for blocks. Each table takes one for its parts, and one for its masks.
const FETCHES: usize = 12;

impl Run<'_> {
    /// The rows of the user's query, unless somebody expects its receipt.
    pub(crate) async fn look_up(&mut self, work: &Work) -> Result<Option<Rows>, Error> {
        let scope = match self.cx {
            cx if cx.with.is_none() && !cx.env.omits_receipts => return Ok(None),
            cx if cx.needs_one_moment() => return self.brief_rows(work).await,
            // A kept result has a receipt, and that of a view is never kept.
            cx if self.may_keep() && cx.env.keeping == Keeping::LookUps => Scope::LookUpInView,
            _ if self.may_keep() => Scope::LookUpByKey,
            _ => Scope::LookUp,
        };
        self.txn.cluster().into_iter().for_each(|remote| remote.catalog.defer_lease());
        let rows = self.rows_in(work, scope).await;
        if !matches!(rows, Ok(Some(_))) {
            self.resume_lease();
        }
        rows
    }

    fn resume_lease(&mut self) {
        self.txn.cluster().into_iter().for_each(|remote| remote.catalog.resume_lease());
    }

    /// The rows of a step, without a receipt.
    pub(crate) async fn brief_rows(&mut self, work: &Work) -> Result<Option<Rows>, Error> {
        self.rows_in(work, Scope::Step).await
    }

    async fn rows_in(&mut self, work: &Work, scope: Scope) -> Result<Option<Rows>, Error> {
        let Some(mut brief) = self.plan_brief(work, scope).await? else { return Ok(None) };
        let Some(Made::Rows(rows)) = self.run_brief(work, &mut brief, None).await? else {
            return Ok(None);
        };
        let (columns, port) = (brief.plan.columns.clone(), self.txn.port());
        let rows = Rows::of_typed(columns, rows, (self.cx.folder(), port.as_deref()))?;
        Ok(Some(Rows { digits: brief.plan.digits().clone(), ..rows }))
    }

    /// New parts, whose blocks the transaction gets. It depends on the keys that are `searched` in a table.
    pub(super) async fn brief_parts(
        &mut self,
        work: &Work,
        searched: Option<(&str, &Table)>,
    ) -> Result<Option<Written>, Error> {
        let Some(mut brief) = self.plan_brief(work, Scope::Step).await? else { return Ok(None) };
        let Some(Made::Parts(written, blocks)) = self.run_brief(work, &mut brief, searched).await?
        else {
            return Ok(None);
        };
        self.txn.keep(blocks).await.map(|()| Some(*written))
    }

    /// Fails if a query has a mistake.
    pub(crate) async fn check_query(&mut self, work: &Work) -> Result<(), Error> {
        match self.plan_brief(work, Scope::Step).await? {
            Some(_) => Ok(()),
            None => Box::pin(self.describe_work(work)).await.map(drop),
        }
    }

    async fn run_brief(
        &mut self,
        work: &Work,
        Brief { plan, parameters, ranges, sources, known }: &mut Brief,
        searched: Option<(&str, &Table)>,
    ) -> Result<Option<Made>, Error> {
        if let Some(known) = known {
            *lock(&known.last_view) = sources.sole_view(ranges).map(|(key, view)| LastView {
                key: key.as_str().into(),
                view: Arc::downgrade(view),
                lists: self.txn.has_needed_rights(),
            });
        }
        let mut views = Read::default();
        if !sources.views.is_empty() {
            if !plan.may_take(&sources.catalog.stored) {
                return Ok(None);
            }
            // Only the parts of tables need a lease.
            if !sources.catalog.stored.is_empty() {
                self.resume_lease();
            }
            let read = Box::pin(sources.read(self.txn, self.cx, ranges, ViewRows::Fetched));
            let Some(read) = read.await? else { return Ok(None) };
            views = read;
        }
        let (tables, mut keys) = (tables_of(self.cx, &sources.catalog.stored), BTreeMap::new());
        let port = Arc::clone(&self.txn.remote()?.port);
        let pages = |view: &str| views.pages.get(view).map(|pages| &pages.blocks[..]);
        // The cache may not keep them.
        let (mut fetched, mut bytes_left, mut fetches) = (BTreeMap::new(), TABLE_BYTES, 0);
        let made = loop {
            let block = |part, number| {
                fetched.get(&(part, number)).cloned().or_else(|| self.txn.open_block(part, number))
            };
            let is_tiny = port.is_on_connection();
            let scratch = if is_tiny { TemporaryFiles::tiny() } else { TemporaryFiles::brief() };
            let made = scratch.watched(|| {
                let inputs = Inputs { parameters, tables: &tables, block: &block, pages: &pages };
                plan.run(work, &inputs, &mut keys, &Space::new(BRIEF_MEMORY, &scratch))
            });
            let made = made.unwrap_or(Err(Halt::Declined));
            if is_tiny && made.is_err() {
                port.leave_connection().await;
                keys.clear();
                continue;
            }
            let wanted = match made {
                Ok(Made::Parts(_, blocks)) if !can_be_stored(&blocks) => return Ok(None),
                Ok(made) => break Ok(Some(made)),
                Err(Halt::Refused(error)) => break Err(failed(error)),
                Err(Halt::Lacks(wanted)) if fetches < FETCHES => wanted,
                Err(Halt::Declined | Halt::Lacks(_)) => return Ok(None),
            };
            fetches += 1;
            self.resume_lease();
            let cache = &self.txn.shared().blocks;
            let has_all = read_all(&*port, wanted, bytes_left, |key, bytes| {
                bytes_left = bytes_left.saturating_sub(bytes.len() as u64);
                fetched.insert(key, cache.open(key, bytes).map_err(failed)?);
                Ok(())
            });
            if !has_all.await? {
                return Ok(None);
            }
        };
        let mut keys_of = |name: &str, table: &Table| {
            keys.remove(name).filter(|_| table.has_key_hashes()).unwrap_or(Keys::All)
        };
        for (name, table) in &sources.tables {
            self.note_read(table.id, keys_of(name, table)).await?;
        }
        if let Some((name, table)) = searched {
            self.note_search(table.id, keys_of(name, table)).await?;
        }
        self.cx.warn_all(&plan.warnings);
        sources.tell(&views, ranges, self.cx.listener);
        self.warn_of_views(sources).await?;
        made
    }
}

/// The tables that a plan names, and those that it reads under hidden names.
fn tables_of<'t>(
    cx: StatementContext<'t>,
    named: &'t BTreeMap<String, StoredTable>,
) -> BTreeMap<&'t str, &'t StoredTable> {
    hidden_tables(cx).chain(named).map(|(key, table)| (&**key, table)).collect()
}
