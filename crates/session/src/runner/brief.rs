//! Runs the steps of transactions as [brief plans](cortado_engine::brief). Each function gives `None` if the step needs stages.

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_engine::Space;
use cortado_engine::blocks::Written;
use cortado_engine::brief::{BriefPlan, Halt, Made, Parameters, shape_of, values_of};
use cortado_engine::sql::{AtSnapshot, Catalog, StoredTable, Unprepared, Work};
use cortado_protocol::catalog::{Keys, ObjectKind};
use cortado_sdk::Error;

use super::placement::{TABLE_BYTES, can_be_stored};
use crate::csv::Csv;
use crate::local::scratch::TemporaryFiles;
use crate::local::{BRIEF_MEMORY, failed};
use crate::remote::blocks::read_all;
use crate::shared::briefs::{Known, Template, Verdict};
use crate::system::Layout;
use crate::tables::Table;
use crate::{Rows, Run, StatementContext};

/// Most times that a plan asks for blocks. Each table takes one for its parts, and one for its masks.
const FETCHES: usize = 12;

/// A plan with all that it needs beside blocks.
struct Brief {
    plan: Arc<BriefPlan>,
    parameters: Parameters,
    /// The tables that it names, each also as the statement reads it.
    named: Named,
}

type Named = BTreeMap<String, (Table, StoredTable)>;

impl Run<'_> {
    /// The rows of a query, without a receipt.
    pub(crate) async fn brief_rows(&mut self, work: &Work) -> Result<Option<Rows>, Error> {
        let Some(brief) = self.plan_brief(work).await? else { return Ok(None) };
        let Some(Made::Rows(report)) = self.run_brief(work, &brief, None).await? else {
            return Ok(None);
        };
        let file = Csv::Memory(report.content.read().map_err(|error| failed(error.into()))?);
        Ok(Some(Rows {
            columns: brief.plan.columns.clone(),
            count: report.rows,
            job: None,
            receipt: None,
            file,
        }))
    }

    /// New parts, whose blocks the transaction gets. It depends on the keys that are `searched` in a table.
    pub(super) async fn brief_parts(
        &mut self,
        work: &Work,
        searched: Option<(&str, &Table)>,
    ) -> Result<Option<Written>, Error> {
        let Some(brief) = self.plan_brief(work).await? else { return Ok(None) };
        let Some(Made::Parts(written, blocks)) = self.run_brief(work, &brief, searched).await?
        else {
            return Ok(None);
        };
        self.txn.keep(blocks).await.map(|()| Some(*written))
    }

    /// Fails if a query has a mistake.
    pub(crate) async fn check_query(&mut self, work: &Work) -> Result<(), Error> {
        match self.plan_brief(work).await? {
            Some(_) => Ok(()),
            None => Box::pin(self.describe_work(work)).await.map(drop),
        }
    }

    async fn plan_brief(&mut self, work: &Work) -> Result<Option<Brief>, Error> {
        let (cx, shared) = (self.cx, Arc::clone(self.txn.shared()));
        if !cx.env.is_plain() || cx.alias.is_some() || !self.txn.takes_brief_plans() {
            return Ok(None);
        }
        let mut catalog = Catalog {
            parameters: cx.env.options.parameters.clone(),
            settings: cx.settings.cloned().unwrap_or_else(|| cx.env.variables.settings()),
            stored: hidden_tables(cx)
                .map(|(key, table)| (key.clone(), shape_of(key, table)))
                .collect(),
            with: cx.with.and_then(|with| with.part.clause.clone()),
            ..Catalog::default()
        };
        let Some(parameters) = values_of(work, &catalog, self.txn.now().as_micros() as i64) else {
            return Ok(None);
        };
        let given = std::mem::take(&mut catalog.parameters);
        let Some(mut template) = Template::new(work, catalog, parameters.signature()) else {
            return Ok(None);
        };
        let (key, mut named) = (template.key(&self.txn.me()), Named::new());
        let known = shared.briefs.get(key);
        let mut names = known.as_ref().map(|known| known.names.clone()).unwrap_or_default();
        for name in &names {
            if !self.add_table(name, &mut template.catalog, &mut named).await? {
                return Ok(None);
            }
        }
        let verdict =
            known.filter(|known| known.template == template).map(|known| known.verdict.clone());
        let signature = match &verdict {
            Some(Verdict::Stages) => return Ok(None),
            Some(Verdict::Generic(plan)) => {
                return Ok(Some(Brief { plan: Arc::clone(plan), parameters, named }));
            }
            Some(Verdict::Seen) => Some(&template.signature[..]),
            Some(Verdict::Custom) | None => None,
        };
        (template.catalog.parameters, template.catalog.context) =
            (given, Some(cx.facts(self.txn.now(), self.txn.me())));
        let plan = loop {
            match BriefPlan::new(work, &template.catalog, signature) {
                Ok(plan) => break plan.map(Arc::new),
                Err(Unprepared::NeedsTable(name, _)) if !names.contains(&name) => {
                    names.push(name.clone());
                    if !self.add_table(&name, &mut template.catalog, &mut named).await? {
                        break None;
                    }
                }
                // Other values may be right.
                Err(Unprepared::Wrong(_)) => return Ok(None),
                Err(_) => break None,
            }
        };
        let verdict = match (&plan, verdict) {
            (None, _) => Verdict::Stages,
            (Some(plan), _) if plan.is_generic => Verdict::Generic(Arc::clone(plan)),
            (_, None) => Verdict::Seen,
            (_, Some(_)) => Verdict::Custom,
        };
        (template.catalog.parameters, template.catalog.context) = Default::default();
        shared.briefs.insert(key, Known { template, names, verdict });
        Ok(plan.map(|plan| Brief { plan, parameters, named }))
    }

    /// Looks a name up. Returns whether it is that of a table.
    async fn add_table(
        &mut self,
        name: &str,
        to: &mut Catalog,
        named: &mut Named,
    ) -> Result<bool, Error> {
        if Layout::named(name).is_some() || AtSnapshot::of(name).is_some() || name.starts_with('#')
        {
            return Ok(false);
        }
        let found = self.txn.resolve_public(name).await?;
        let Some(found) = found.filter(|object| object.exists && object.kind == ObjectKind::Table)
        else {
            return Ok(false);
        };
        let table = self.txn.table(found.id, &Keys::NONE).await?;
        let stored = self.cx.original(table.id).unwrap_or(&table).stored();
        to.stored.insert(name.to_owned(), shape_of(name, &stored));
        named.insert(name.to_owned(), (table, stored));
        Ok(true)
    }

    async fn run_brief(
        &mut self,
        work: &Work,
        brief: &Brief,
        searched: Option<(&str, &Table)>,
    ) -> Result<Option<Made>, Error> {
        let mut read = BTreeMap::new();
        let made = match self.compute_brief(work, brief, &mut read).await? {
            Ok(Made::Rows(report)) if report.content.len() > Csv::MEMORY_BYTES => return Ok(None),
            Ok(Made::Parts(_, blocks)) if !can_be_stored(&blocks) => return Ok(None),
            Ok(made) => Ok(Some(made)),
            Err(Halt::Refused(error)) => Err(failed(error)),
            Err(Halt::Declined | Halt::Lacks(_)) => return Ok(None),
        };
        let mut keys_of = |name: &str, table: &Table| {
            read.remove(name).filter(|_| table.has_key_hashes()).unwrap_or(Keys::All)
        };
        for (name, (table, _)) in &brief.named {
            self.note_read(table.id, keys_of(name, table)).await?;
        }
        if let Some((name, table)) = searched {
            self.note_search(table.id, keys_of(name, table)).await?;
        }
        self.cx.warn_all(&brief.plan.warnings);
        made
    }

    /// Runs a plan, and fetches the blocks that it asks for.
    async fn compute_brief<'b>(
        &mut self,
        work: &Work,
        brief: &'b Brief,
        read: &mut BTreeMap<&'b str, Keys>,
    ) -> Result<Result<Made, Halt>, Error> {
        let named = brief.named.iter().map(|(name, (_, stored))| (name, stored));
        let tables =
            hidden_tables(self.cx).chain(named).map(|(key, table)| (&**key, table)).collect();
        let (port, txn) = (Arc::clone(&self.txn.remote()?.port), &*self.txn);
        // The cache may not keep them.
        let (mut fetched, mut bytes_left) = (BTreeMap::new(), TABLE_BYTES);
        for _ in 0..FETCHES {
            let block = |part, number| {
                fetched.get(&(part, number)).cloned().or_else(|| txn.open_block(part, number))
            };
            let scratch = TemporaryFiles::new("".as_ref(), None).brief();
            let made = brief.plan.run(
                (work, &brief.parameters),
                (&tables, &block),
                read,
                &Space::new(BRIEF_MEMORY, &scratch),
            );
            let Err(Halt::Lacks(wanted)) = made else { return Ok(made) };
            let has_all = read_all(&*port, wanted, bytes_left, |key, bytes| {
                bytes_left = bytes_left.saturating_sub(bytes.len() as u64);
                fetched.insert(key, txn.shared().blocks.open(key, bytes).map_err(failed)?);
                Ok(())
            });
            if !has_all.await? {
                break;
            }
        }
        Ok(Err(Halt::Declined))
    }
}

/// The tables that a step reads under hidden names.
fn hidden_tables(cx: StatementContext<'_>) -> impl Iterator<Item = (&String, &StoredTable)> {
    cx.sources.into_iter().chain(cx.with.map(|with| &with.earlier.changed)).flatten()
}
