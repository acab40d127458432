//! Finds the brief plan of some work in the cache, or makes it.

use std::sync::{Arc, Mutex};

use cortado_engine::brief::{BriefPlan, Parameters, shape_of, values_of};
use cortado_engine::sql::{self, AtSnapshot, Catalog, Parameter, StoredTable, Unprepared, Work};
use cortado_engine::view::Ranges;
use cortado_protocol::catalog::{Keys, ObjectKind};
use cortado_sdk::Error;

use crate::lock::lock;
use crate::planner::Lookup;
use crate::planner::definers::{AS, add_plain_view};
use crate::planner::lookup::{add_cached, begin_lookup};
use crate::planner::sources::{Sources, look_up_of};
use crate::planner::system::context_of;
use crate::planner::wanted::Wanted;
use crate::planner::wanted::searched;
use crate::shared::briefs::{Known, LastView, Template, Verdict};
use crate::system::Layout;
use crate::{Run, StatementContext};

/// A plan with all that it needs beside blocks and pages.
pub(super) struct Brief {
    pub(super) plan: Arc<BriefPlan>,
    pub(super) parameters: Parameters,
    pub(super) ranges: Ranges,
    /// The tables and the views that it names.
    pub(super) sources: Sources,
    /// What the cache has had for it.
    pub(super) known: Option<Arc<Known>>,
}

/// What a brief plan may read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// Tables, in a transaction that has listed the catalog.
    Step,
    /// Tables and views, for a query that is a transaction of its own.
    LookUp,
    /// The same, but it must read a view, or look up the rows of all tables by key.
    LookUpByKey,
    /// It must read a view.
    LookUpInView,
}

impl Scope {
    fn admits(self, sources: &Sources, is_by_key: bool) -> bool {
        match self {
            Self::Step | Self::LookUp => true,
            Self::LookUpByKey => is_by_key || !sources.views.is_empty(),
            Self::LookUpInView => !sources.views.is_empty(),
        }
    }
}

/// Gives a plan its values, and finds what it reads with these.
fn bind(plan: &BriefPlan, given: Parameters) -> Option<(Parameters, Ranges)> {
    let parameters = plan.complete(given)?;
    plan.ranges(&parameters).map(|ranges| (parameters, ranges))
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
            settings: cx.settings(),
            stored: hidden_tables(cx)
                .map(|(key, table)| (key.clone(), shape_of(key, table)))
                .collect(),
            with: with.cloned(),
            has_search_path: searched(self.txn, cx).await?.is_some(),
            ..Catalog::default()
        };
        let (now_us, subject) = (self.txn.now().as_micros() as i64, self.txn.subject.as_deref());
        let Some(parameters) = values_of(work, &catalog, now_us, subject) else {
            return Ok(None);
        };
        catalog.parameters.clear();
        let mut template = Template::new(general, is_shape, catalog, parameters.signature());
        let (key, mut sources) = (template.key(&self.txn.me()), Sources::default());
        let known = shared.briefs.get(&key);
        if !known.as_ref().is_some_and(|known| matches!(known.verdict, Verdict::Generic(_))) {
            self.txn.leave_connection().await;
        }
        let mut bound = None;
        if let Some(known) = known.as_ref().filter(|_| scope != Scope::Step)
            && let Some(LastView { key, view, lists }) = { lock(&known.last_view).clone() }
            && let Some(view) = view.upgrade()
        {
            if let Verdict::Generic(plan) = &known.verdict
                && known.template.signature == template.signature
            {
                bound = bind(plan, parameters.clone());
            }
            let wish = bound.as_ref().and_then(|(_, ranges)| look_up_of(ranges, &key, &view));
            if lists || wish.is_some() {
                self.txn.begin_look_up(&view.named, wish, lists).await?;
            }
        }
        let mut names = Vec::new();
        for name in known.iter().flat_map(|known| &known.names) {
            // A view that was replaced may have read it.
            if name.contains(AS) && !sources.delegated.contains_key(name) {
                continue;
            }
            names.push(name);
            if !self.add_source(name, scope, &mut template.catalog, &mut sources).await? {
                return Ok(None);
            }
        }
        let fitting = known.as_ref().filter(|known| known.template == template);
        let plan = match fitting.map(|known| (&known.verdict, known.is_by_key)) {
            Some((Verdict::Stages, _)) => None,
            Some((_, is_by_key)) if !scope.admits(&sources, is_by_key) => None,
            Some((Verdict::Generic(plan), _)) => Some(Arc::clone(plan)),
            before => {
                bound = None;
                self.txn.leave_connection().await;
                let (names, before) =
                    (names.into_iter().cloned().collect(), before.map(|(verdict, _)| verdict));
                let planning =
                    self.plan_anew(work, scope, (key, template), names, before, &mut sources);
                Box::pin(planning).await?.filter(|plan| scope.admits(&sources, plan.is_by_key()))
            }
        };
        Ok(plan.and_then(|plan| {
            let (parameters, ranges) = bound.or_else(|| bind(&plan, parameters))?;
            Some(Brief { plan, parameters, ranges, sources, known })
        }))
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
        catalog.context = Some(context_of(self.txn, cx).await?);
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
        let is_by_key = plan.as_ref().is_some_and(|plan| plan.is_by_key());
        let known =
            Arc::new(Known { template, names, verdict, is_by_key, last_view: Mutex::default() });
        self.txn.shared().briefs.insert(key, Arc::clone(&known), known.bytes());
        Ok(plan)
    }

    /// Looks a key up. Returns whether it is that of a table, of a plain view, or of a materialized view that the cache has and the
    /// scope allows.
    async fn add_source(
        &mut self,
        key: &str,
        scope: Scope,
        to: &mut Catalog,
        sources: &mut Sources,
    ) -> Result<bool, Error> {
        let name = sources.name_of(key);
        if Layout::named(name).is_some() || AtSnapshot::of(name).is_some() || name.starts_with('#')
        {
            return Ok(false);
        }
        let (name, outer) = begin_lookup(self.txn, self.cx, key, sources).await?;
        let is_added = self.add_named(Wanted::new(self.cx, key, &name), scope, to, sources).await;
        outer.into_iter().for_each(|outer| self.txn.act_as_before(outer));
        is_added
    }

    async fn add_named(
        &mut self,
        wanted @ Wanted { key, name, .. }: Wanted<'_>,
        scope: Scope,
        to: &mut Catalog,
        sources: &mut Sources,
    ) -> Result<bool, Error> {
        if scope != Scope::Step && add_cached(self.txn, wanted, Lookup::Cached, sources).await? {
            to.views.extend(sources.catalog.views.remove_entry(key));
            return Ok(true);
        }
        let found = self.txn.resolve_public(name).await?;
        let Some(found) = found.filter(|object| object.exists && !sources.pinned.contains_key(key))
        else {
            return Ok(false);
        };
        wanted.check(self.txn, (&found).into()).await?;
        match found.kind {
            ObjectKind::Table => {
                let table = self.txn.table(found.id, &Keys::NONE).await?;
                if table.extras.numbering.is_some() {
                    return Ok(false);
                }
                let stored = self.cx.original(table.id).unwrap_or(&table).stored();
                to.stored.insert(key.to_owned(), shape_of(key, &stored));
                sources.catalog.stored.insert(key.to_owned(), stored);
                sources.tables.insert(key.to_owned(), table);
            }
            ObjectKind::View if scope != Scope::Step => {
                Box::pin(add_plain_view(self.txn, key, &found, sources)).await?;
                to.queries.extend(sources.catalog.queries.remove_entry(key));
            }
            ObjectKind::View | ObjectKind::Snapshot => return Ok(false),
        }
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
