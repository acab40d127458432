//! Finds the brief plan of some work in the cache, or makes it.

use std::sync::Arc;

use cortado_engine::brief::{BriefPlan, Parameters, shape_of, values_of};
use cortado_engine::sql::{self, AtSnapshot, Catalog, Parameter, StoredTable, Unprepared, Work};
use cortado_protocol::catalog::{Keys, ObjectKind};
use cortado_sdk::Error;

use crate::planner::Lookup;
use crate::planner::lookup::add_cached;
use crate::shared::briefs::{Known, Template, Verdict};
use crate::sources::Sources;
use crate::system::Layout;
use crate::{Run, StatementContext};

/// A plan with all that it needs beside blocks and pages.
pub(super) struct Brief {
    pub(super) plan: Arc<BriefPlan>,
    pub(super) parameters: Parameters,
    /// The tables and the views that it names.
    pub(super) sources: Sources,
}

/// What a brief plan may read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// Tables, in a transaction that has listed the catalog.
    Step,
    /// Tables and materialized views, for a query that is a transaction of its own.
    LookUp,
    /// The same, but it must read a view.
    LookUpInView,
}

impl Scope {
    fn admits(self, sources: &Sources) -> bool {
        self != Self::LookUpInView || !sources.views.is_empty()
    }
}

impl Run<'_> {
    /// `None` if the work needs stages.
    pub(super) async fn plan_brief(
        &mut self,
        work: &Work,
        scope: Scope,
    ) -> Result<Option<Brief>, Error> {
        let (cx, shared) = (self.cx, Arc::clone(self.txn.shared()));
        let may_list = scope != Scope::Step || self.txn.has_listed();
        let with = cx.with.and_then(|with| with.part.clause.as_ref());
        let is_plain = cx.env.is_plain() && cx.alias.is_none() && Template::fits(work, with);
        if !(is_plain && may_list && self.txn.takes_brief_plans()) {
            return Ok(None);
        }
        let given = &cx.env.options.parameters;
        let shape = (given.is_empty() && with.is_none()).then(|| shape(work)).flatten();
        let is_shape = shape.is_some();
        let (general, values) = shape.unwrap_or_else(|| (work.clone(), given.clone()));
        let mut catalog = Catalog {
            parameters: values,
            settings: cx.settings.cloned().unwrap_or_else(|| cx.env.variables.settings()),
            stored: hidden_tables(cx)
                .map(|(key, table)| (key.clone(), shape_of(key, table)))
                .collect(),
            with: with.cloned(),
            ..Catalog::default()
        };
        let Some(parameters) = values_of(work, &catalog, self.txn.now().as_micros() as i64) else {
            return Ok(None);
        };
        catalog.parameters.clear();
        let mut template = Template::new(general, is_shape, catalog, parameters.signature());
        let (key, mut sources) = (template.key(&self.txn.me()), Sources::default());
        let known = shared.briefs.get(key);
        for name in known.iter().flat_map(|known| &known.names) {
            if !self.add_source(name, scope, &mut template.catalog, &mut sources).await? {
                return Ok(None);
            }
        }
        let verdict = known.as_ref().filter(|known| known.template == template);
        let plan = match verdict.map(|known| &known.verdict) {
            Some(Verdict::Stages) => None,
            Some(_) if !scope.admits(&sources) => None,
            Some(Verdict::Generic(plan)) => Some(Arc::clone(plan)),
            verdict => {
                let names = known.as_ref().map(|known| known.names.clone()).unwrap_or_default();
                let planning =
                    self.plan_anew(work, scope, (key, template), names, verdict, &mut sources);
                Box::pin(planning).await?.filter(|_| scope.admits(&sources))
            }
        };
        Ok(plan
            .and_then(|plan| Some(Brief { parameters: plan.complete(parameters)?, plan, sources })))
    }

    /// Plans some work, looks up the names that are still missing, and puts the verdict into the cache.
    async fn plan_anew(
        &mut self,
        work: &Work,
        scope: Scope,
        (key, mut template): (u64, Template),
        mut names: Vec<String>,
        before: Option<&Verdict>,
        sources: &mut Sources,
    ) -> Result<Option<Arc<BriefPlan>>, Error> {
        let (cx, Template { work: general, catalog, signature, .. }) = (self.cx, &mut template);
        let generic = matches!(before, Some(Verdict::Seen)).then_some((&*general, &signature[..]));
        catalog.parameters.clone_from(&cx.env.options.parameters);
        catalog.context = Some(cx.facts(self.txn.now(), self.txn.me()));
        let plan = loop {
            match BriefPlan::new(work, catalog, generic) {
                Ok(plan) => break plan.map(Arc::new),
                Err(Unprepared::NeedsTable(name, _)) if !names.contains(&name) => {
                    names.push(name.clone());
                    if !self.add_source(&name, scope, catalog, sources).await? {
                        break None;
                    }
                }
                // Other values may be right.
                Err(Unprepared::Wrong(_)) => return Ok(None),
                Err(_) => break None,
            }
        };
        let verdict = match (&plan, before) {
            (None, _) => Verdict::Stages,
            (Some(plan), _) if plan.is_generic => Verdict::Generic(Arc::clone(plan)),
            (_, None) => Verdict::Seen,
            (_, Some(_)) => Verdict::Custom,
        };
        (catalog.parameters, catalog.context) = Default::default();
        self.txn.shared().briefs.insert(key, Known { template, names, verdict });
        Ok(plan)
    }

    /// Looks a name up. Returns whether it is that of a table, or of a view that the cache has and the scope allows.
    async fn add_source(
        &mut self,
        name: &str,
        scope: Scope,
        to: &mut Catalog,
        sources: &mut Sources,
    ) -> Result<bool, Error> {
        if Layout::named(name).is_some() || AtSnapshot::of(name).is_some() || name.starts_with('#')
        {
            return Ok(false);
        }
        if scope != Scope::Step && add_cached(self.txn, name, Lookup::Cached, None, sources) {
            to.views.extend(sources.catalog.views.remove_entry(name));
            return Ok(true);
        }
        let found = self.txn.resolve_public(name).await?;
        let Some(found) = found.filter(|object| object.exists && object.kind == ObjectKind::Table)
        else {
            return Ok(false);
        };
        let table = self.txn.table(found.id, &Keys::NONE).await?;
        let stored = self.cx.original(table.id).unwrap_or(&table).stored();
        to.stored.insert(name.to_owned(), shape_of(name, &stored));
        sources.catalog.stored.insert(name.to_owned(), stored);
        sources.tables.insert(name.to_owned(), table);
        Ok(true)
    }
}

/// The [shape](sql::shape) of a query, and the values of its parameters.
fn shape(work: &Work) -> Option<(Work, Vec<Parameter>)> {
    let Work::Reports(reports) = work else { return None };
    let [(name, query)] = &reports[..] else { return None };
    let (query, values) = sql::shape(query)?;
    Some((Work::Reports(vec![(name.clone(), query)]), values))
}

/// The tables that a step reads under hidden names.
pub(super) fn hidden_tables(
    cx: StatementContext<'_>,
) -> impl Iterator<Item = (&String, &StoredTable)> {
    cx.sources.into_iter().chain(cx.with.map(|with| &with.earlier.changed)).flatten()
}
