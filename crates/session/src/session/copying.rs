//! Brings the rows of views to the nodes. A transient query reads a copy in a part that no table lists, which goes with the
//! transaction's lease. A job uploads the rows like files.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cortado_engine::sql::{self, FileTable, Prepared, Query, StoredColumn, ViewTable};
use cortado_engine::view::pack_pages;
use cortado_engine::{Block, FinalError, Spool, Tally};
use cortado_protocol::client_key;
use cortado_protocol::part::{Part, PartKind};

use super::queries::{Ready, prepare_again};
use super::{PLAN, Session, Turn, columns_of, unrounded};
use crate::blocking::blocking;
use crate::input::Copied;
use crate::job::Job;
use crate::local::scratch::TemporaryFiles;
use crate::sources::Sources;
use crate::staging::{self, Staging};
use crate::tables::Table;
use crate::views::pages::Pages;
use crate::{Error, local};

/// The name under which the user's files appear beside the rows of views.
const FILES: &str = "files";

impl Session {
    /// The plan of a transient query that reads copies of its views.
    pub(super) async fn copy_views(
        &mut self,
        turn: Turn<'_>,
        ready: Ready,
    ) -> Result<Prepared, Error> {
        let Ready { prepared, work, sources: Sources { mut catalog, .. }, pages } = ready;
        if pages.is_empty() {
            return Ok(prepared);
        }
        self.backend.lengthen().await?;
        for (name, pages) in pages {
            let Some(view) = catalog.views.get_mut(&name) else { continue };
            let copy = self.pack_view(view, self.backend.me(), pages).await?.stored();
            catalog.stored.insert(view.copy.insert(key_of(&name)).clone(), copy);
        }
        prepare_again(turn, prepared.plan.name(), &work, &catalog)
    }

    /// The rows of a view as a table of this owner, which the catalog does not list.
    pub(super) async fn pack_view(
        &mut self,
        view: &ViewTable,
        owner: String,
        pages: Pages,
    ) -> Result<Table, Error> {
        let (id, slots) =
            (self.backend.new_id().await?.with(PartKind::Rows), self.backend.terms().await?.0);
        let fields = view.columns.clone();
        let (scratch, key) =
            (TemporaryFiles::new(&self.options.temporary, self.backend.port()), client_key(&owner));
        let mut part = Part { id, slots, width: fields.len() as u16, ..Part::default() };
        let packed = blocking(move || {
            let (mut blocks, spool) = (BTreeMap::new(), Spool::default());
            let mut keep = |tally: Tally, bytes: Bytes| -> Result<(), FinalError> {
                let block = Block::from(bytes);
                spool.evict(&scratch, &block)?;
                local::add_block(&mut part, &mut blocks, tally, block);
                Ok(())
            };
            pack_pages(&pages.blocks, &fields, key, &mut keep).map_err(local::failed)?;
            Ok((part, blocks))
        });
        let (part, blocks) = packed.await?;
        self.backend.keep([(id, blocks)].into()).await?;
        let columns = view.columns.iter().map(|of| StoredColumn::new(&of.name, of.ty)).collect();
        let mut table = Table { name: view.name.clone(), owner, columns, ..Table::default() };
        table.append(part);
        Ok(table)
    }

    /// The rows of a `COPY` as a table that only this session has.
    pub(super) async fn input_table(
        &mut self,
        name: &str,
        copied: &Copied,
    ) -> Result<Table, Error> {
        let (id, width) = (self.backend.new_id().await?.with(PartKind::Rows), copied.fields.len());
        let mut part = Part { id, slots: local::SLOTS, width: width as u16, ..Part::default() };
        let mut blocks = BTreeMap::new();
        for (tally, block) in &copied.blocks {
            local::add_block(&mut part, &mut blocks, *tally, block.clone());
        }
        self.backend.keep_private([(id, blocks)].into());
        // The list of the columns may have a name twice.
        let columns = copied.fields.iter().zip(1..);
        let columns = columns.map(|(of, at)| StoredColumn::new(format!("#{at}"), of.ty)).collect();
        let mut table =
            Table { name: name.to_owned(), owner: self.backend.me(), columns, ..Table::default() };
        table.append(part);
        Ok(table)
    }

    /// A job that uploads its files, and the rows of its views.
    pub(super) async fn job_of(&mut self, turn: Turn<'_>, ready: Ready) -> Result<Job, Error> {
        let Ready { prepared, work, sources: Sources { mut catalog, root, .. }, pages } = ready;
        let Some(port) = self.backend.port().filter(|_| !pages.is_empty()) else {
            return Job::new(prepared, root, &*self.finder).await;
        };
        let staging = Staging::new(&self.options.temporary)?;
        if !catalog.files.is_empty() {
            staging.link(FILES, &root)?;
        }
        for table in catalog.files.values_mut() {
            table.pattern = format!("{FILES}/{}", table.pattern);
        }
        for (number, (view, pages)) in pages.into_iter().enumerate() {
            let all = Query::generated(format!("FROM {}", sql::quoted(&view)));
            let all = prepare_again(turn, PLAN, &unrounded(all), &catalog)?;
            let (columns, pages) = (columns_of(&all), [(view.clone(), pages)].into());
            let rows =
                local::in_place(Arc::clone(&port), all, pages, Default::default(), &self.options)
                    .await?
                    .into_rows(columns);
            let (key, file) = (key_of(&view), format!("view-{number}.ndjson"));
            let table = FileTable { rows: rows.count, ..staging::table(&file, &rows.columns) };
            staging.write(&file, rows, Some(Arc::clone(&port))).await?;
            catalog.files.insert(key.clone(), table);
            catalog.views.entry(view).and_modify(|table| table.file = Some(key));
        }
        let prepared = prepare_again(turn, prepared.plan.name(), &work, &catalog)?;
        Job::staged(prepared, staging, &*self.finder).await
    }
}

/// The key of a view's rows in a catalog. No pattern that a query may write has `://`.
fn key_of(view: &str) -> String {
    format!("view://{view}")
}
