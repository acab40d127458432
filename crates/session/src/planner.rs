//! Plans a statement: binds its text again and again, and each time looks up what the binder has missed.

mod changes;
pub(crate) mod copies;
pub(crate) mod definers;
mod dumps;
pub(crate) mod gaps;
pub(crate) mod lookup;
pub(crate) mod pins;
pub(crate) mod snapshots;
pub(crate) mod sources;
pub(crate) mod system;
pub(crate) mod wanted;

use std::collections::BTreeSet;

use cortado_dataset::Depth;
use cortado_engine::sql::{
    self, Catalog, Description, Optimizer, SqlError, Statement, Unprepared, Work,
};
use cortado_protocol::rights::{Right, Role};
use cortado_sdk::Error;

use self::pins::why_gone;
use self::sources::Sources;
use self::wanted::searched;
use crate::context::work::not_planned;
use crate::files::machine::Machine;
use crate::files::{Files, Seen};
use crate::{Kind, StatementContext, Transaction};

/// The planner of a session. It remembers the files that statements have named.
#[derive(Default)]
pub(crate) struct Planner {
    pub(crate) machine: Machine,
    pub(crate) seen: Seen,
    /// The columns of the tables, streams and views that statements have named.
    stored_columns: BTreeSet<String>,
}

/// Plans a statement with the names that a catalog has.
pub(crate) type Prepare<'p, T> = dyn Fn(&Catalog) -> Result<T, Unprepared> + Sync + 'p;

/// How the name of a view is looked up.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lookup {
    /// In the cache first, for a statement whose snapshot will confirm the view.
    Cached,
    /// In the cluster.
    Fresh,
}

impl Planner {
    /// The columns that statements have met.
    pub(crate) fn known_columns(&self) -> impl Iterator<Item = &String> {
        self.seen.columns.iter().chain(&self.stored_columns)
    }

    /// Calls `prepare` until the catalog has all that it needs, and begins with the `expected` names. There is no plan for
    /// a load whose query has to run first.
    pub(crate) async fn try_plan<T>(
        &mut self,
        txn: &mut Transaction,
        cx: StatementContext<'_>,
        mut lookup: Lookup,
        expected: &[String],
        prepare: &Prepare<'_, T>,
    ) -> Result<Option<(T, Sources)>, Error> {
        txn.check_alone()?;
        if !cx.only_binds {
            txn.note_stages();
        }
        let options = &cx.env.options;
        let mut catalog = Catalog {
            parameters: options.parameters.clone(),
            settings: cx.settings(),
            stored: cx.sources.cloned().unwrap_or_default(),
            temporary: hiding_names(txn, cx),
            has_search_path: searched(txn, cx).await?.is_some(),
            ..Catalog::default()
        };
        if let Some(with) = cx.with {
            catalog.with.clone_from(&with.part.clause);
            catalog.stored.extend(with.earlier.changed.clone());
        }
        let mut sources = Sources { catalog, ..Sources::default() };
        let mut files = Files::new(options, cx.env.max_rejects.is_zero());
        let is_query = !options.detach && matches!(cx.statement(), Some(Statement::Query(_)));
        for name in expected {
            self.look_up(txn, cx, name, lookup, &mut sources).await?;
        }
        let planned = loop {
            sources.catalog.optimizer = optimizer_for(&sources.catalog);
            match prepare(&sources.catalog) {
                // Such a look-up needs no request beside that for its cut.
                Ok(planned) if is_query && sources.has_only_views() => break Ok(planned),
                // All else waits until the cluster has formed.
                Ok(planned) => break Ok(txn.slots().await.map(|_| planned)?),
                Err(Unprepared::NeedsContext) => self.add_context(txn, cx, &mut sources).await?,
                Err(Unprepared::Indirect) => return Ok(None),
                // Another view may have the name by now.
                Err(Unprepared::Wrong(_)) if sources.is_cached => {
                    sources.views.clear();
                    sources.catalog.views.clear();
                    (sources.is_cached, lookup) = (false, Lookup::Fresh);
                }
                Err(Unprepared::Wrong(error)) => break Err(cx.script.mistake(&error)),
                Err(Unprepared::NeedsFiles(pattern) | Unprepared::NeedsAllRows(pattern)) => {
                    check_files(txn)?;
                    txn.enter_slow_queue().await?;
                    self.seen.has_files = true;
                    let is_sampled = sources.catalog.sampled.contains(&pattern);
                    let depth = if is_sampled { Depth::AllRows } else { cx.depth };
                    files.add(pattern, depth, &mut self.machine, &mut sources.catalog).await?;
                }
                Err(Unprepared::NeedsTable(name, error)) => {
                    if !self.look_up(txn, cx, &name, lookup, &mut sources).await? {
                        let (name, path) = (sources.name_of(&name), cx.search_path());
                        let message = match why_gone(name) {
                            Some(why) => why,
                            None => {
                                let name = txn.in_path(path.as_deref(), name).await?;
                                txn.missing_message(Kind::Table, &name).await?
                            }
                        };
                        return Err(cx.script.mistake(&SqlError { message, ..error }));
                    }
                }
            }
        };
        self.learn_columns(&sources.catalog);
        // How the files were read may explain a mistake.
        files.tell(&mut self.seen, cx.listener);
        let planned = planned?;
        let is_last_part = cx.with.is_none_or(|with| with.changed.is_none());
        match self.seen.unused(options).filter(|_| !cx.is_aside && is_last_part) {
            Some(unused) if cx.env.is_open_ended && !files.is_empty() => {
                cx.warn(&unused);
            }
            Some(unused) if !cx.env.is_open_ended && !cx.script.may_name_files_after(cx.at) => {
                return Err(Error::bad_input(unused));
            }
            _ => {}
        }
        if files.root != options.data && txn.port().is_some() && sources.views.is_empty() {
            let root = files.root.display();
            cx.note(&format!("the job's dataset is the folder {root}"));
        }
        Ok(Some((planned, Sources { root: files.root, ..sources })))
    }

    fn learn_columns(&mut self, Catalog { stored, streams, views, .. }: &Catalog) {
        let of_tables =
            stored.values().flat_map(|table| table.visible()).map(|column| &column.name);
        let of_streams = streams.values().flat_map(|stream| &stream.columns);
        let typed = of_streams.chain(views.values().flat_map(|view| &view.columns));
        let names = of_tables.chain(typed.map(|column| &column.name));
        self.stored_columns.extend(names.filter(|name| !name.starts_with('#')).cloned());
    }

    /// The types of the columns and of the parameters of some work.
    pub(crate) async fn describe_work(
        &mut self,
        txn: &mut Transaction,
        cx: StatementContext<'_>,
        work: &Work,
    ) -> Result<Description, Error> {
        let cx = StatementContext { only_binds: true, ..cx };
        let describe = |known: &Catalog| sql::describe(work, known);
        Ok(self.try_plan(txn, cx, Lookup::Fresh, &[], &describe).await?.ok_or_else(not_planned)?.0)
    }
}

/// Checks that a statement can read files.
fn check_files(txn: &Transaction) -> Result<(), Error> {
    let caller = txn.principal().caller;
    if caller.role == Role::Member {
        caller.may(Right::Submit)?;
    }
    Ok(())
}

/// The optimizer for a statement. A job over files keeps the first one, because its rules fix what
/// its batches map to.
fn optimizer_for(catalog: &Catalog) -> Optimizer {
    let Catalog { files, stored, streams, views, .. } = catalog;
    let has_rows = !(stored.is_empty() && streams.is_empty() && views.is_empty());
    if has_rows && files.is_empty() { Optimizer::V3 } else { Optimizer::V1 }
}

/// The names that mean temporary tables. These hide nothing from the queries that the session makes for itself.
fn hiding_names(txn: &Transaction, cx: StatementContext<'_>) -> BTreeSet<String> {
    let is_given = |name: &String| {
        cx.settings.is_some()
            || cx.sources.is_some_and(|all| all.contains_key(name))
            || cx.alias.is_some_and(|(alias, _)| alias == name)
    };
    let names = txn.temporary().objects().map(|table| table.name.clone());
    names.filter(|name| !is_given(name)).collect()
}
