//! Brings the rows of views to the nodes. A transient query reads a copy in a part that no table lists, which goes with the
//! transaction's lease. A job uploads the rows like files.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::sync::Arc;

use bytes::Bytes;
use cortado_engine::sql::{FileTable, Optimizer, Prepared, ViewTable};
use cortado_engine::view::pack_pages;
use cortado_engine::{Block, FinalError, Spool, Tally};
use cortado_protocol::client_key;
use cortado_protocol::part::{Part, PartKind};
use cortado_sdk::{Error, blocking};

use super::ready::Ready;
use crate::client::Question;
use crate::context::work::{PLAN, all_of, columns_of, prepare_again, unrounded};
use crate::files::machine::Machine;
use crate::files::scratch::TemporaryFiles;
use crate::files::staging;
use crate::files::staging::{FILES, Staging};
use crate::job::Job;
use crate::planner::sources::Sources;
use crate::tables::Table;
use crate::views::pages::Pages;
use crate::{Run, local};

impl Run<'_> {
    /// A job that uploads its files, and the rows of its views. A client gets these rows if it has the files, or if it
    /// `submits` the job itself.
    pub(crate) async fn job_of(&mut self, ready: Ready, submits: bool) -> Result<Job, Error> {
        let Ready { prepared, work, sources: Sources { mut catalog, root, .. }, pages } = ready;
        let files = (!catalog.files.is_empty()).then_some(&root);
        let client = self.runner.client().filter(|_| files.is_some() || submits).cloned();
        if client.is_some() {
            self.txn.check_own_job()?;
        }
        let Some(port) = self.txn.port().filter(|_| !pages.is_empty()) else {
            return Job::new(prepared, root, &self.runner.planner.machine).await;
        };
        let mut views = Vec::new();
        for table in catalog.files.values_mut() {
            table.pattern = format!("{FILES}/{}", table.pattern);
        }
        for (number, (view, pages)) in pages.into_iter().enumerate() {
            let all = prepare_again(self.cx, PLAN, &unrounded(all_of(&view)), &catalog)?;
            let (columns, pages) = (columns_of(&all), [(view.clone(), pages)].into());
            let task = local::Task::of(&all, String::new(), pages);
            let rows = task.run(Arc::clone(&port), &self.cx.env.options).await?.into_rows(columns);
            let (key, file) = (key_of(&view), format!("view-{number}.ndjson"));
            let table = FileTable { rows: rows.count, ..staging::table(&file, &rows.columns) };
            views.push((file, rows));
            catalog.files.insert(key.clone(), table);
            catalog.views.entry(view).and_modify(|table| table.file = Some(key));
        }
        // It is a job over files now.
        catalog.optimizer = Optimizer::V1;
        let prepared = prepare_again(self.cx, prepared.plan.name(), &work, &catalog)?;
        let machine = &self.runner.planner.machine;
        if let Some(client) = client {
            let heads = views.iter().map(|(name, rows)| (name.clone(), rows.head())).collect();
            let question = Question::Stage { files: files.map(Into::into), views: heads };
            let rows = views.into_iter().map(|(_, rows)| rows).collect();
            let root: OsString = client.ask(question, rows).await?;
            return Job::new(prepared, root.into(), machine).await;
        }
        let staging =
            Staging::of(self.cx.folder(), files.map(|root| &**root), views, Some(port)).await?;
        let own = Machine::default();
        let machine = if machine.client().is_some() { &own } else { machine };
        let job = Job::new(prepared, staging.path.clone(), machine).await?;
        Ok(Job { staging: Some(staging), ..job })
    }
}

/// The plan of a transient query that reads copies of its views.
pub(super) async fn copy_views(run: &mut Run<'_>, ready: Ready) -> Result<Prepared, Error> {
    let Ready { prepared, work, sources: Sources { mut catalog, .. }, pages } = ready;
    if pages.is_empty() {
        return Ok(prepared);
    }
    run.txn.enter_slow_queue().await?;
    for (name, pages) in pages {
        let Some(view) = catalog.views.get_mut(&name) else { continue };
        let copy = pack_view(run, view, run.txn.me(), pages).await?.stored();
        catalog.stored.insert(view.copy.insert(key_of(&name)).clone(), copy);
    }
    prepare_again(run.cx, prepared.plan.name(), &work, &catalog)
}

/// The rows of a view as a table of this owner, which the catalog does not list.
pub(crate) async fn pack_view(
    run: &mut Run<'_>,
    view: &ViewTable,
    owner: String,
    pages: Pages,
) -> Result<Table, Error> {
    let (id, slots) = (run.txn.new_id().await?.with(PartKind::Rows), run.txn.slots().await?);
    let fields = view.columns.clone();
    let (scratch, key) = (TemporaryFiles::new(run.cx.folder(), run.txn.port()), client_key(&owner));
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
    run.txn.keep([(id, blocks)].into()).await?;
    Ok(Table::of_part(&view.name, &owner, &view.columns, part))
}

/// The key of a view's rows in a catalog. No pattern that a query may write has `://`.
fn key_of(view: &str) -> String {
    format!("view://{view}")
}
