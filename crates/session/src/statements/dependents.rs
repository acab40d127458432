//! Keeps a change of a stream or a materialized view from breaking the plain views that read it, or from changing what
//! they mean.

use std::collections::BTreeMap;

use cortado_engine::sql::{self, Catalog, HIDDEN, Unprepared, Work};
use cortado_engine::view::View;
use cortado_engine::{Field, Plan};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Keys, NameId};
use cortado_sdk::Error;

use super::plain_views::{check_views, has_dependents, may_see};
use crate::Run;
use crate::context::work::{PLAN, all_of, work_of};
use crate::planner::pins::{pin_views, pins_of};
use crate::tables::definition_of;
use crate::views::plain::{PlainView, have_one_origin};

/// A plain view that reads some streams or materialized views.
struct Reader {
    id: JobId,
    name: String,
    full_name: String,
    text: String,
    /// A query that reads all of it, and what that needs.
    work: Work,
    catalog: Catalog,
    /// The names that those objects have in the catalog.
    sources: Vec<String>,
}

/// What a change of its sources would do to a plain view. Each text follows the view's name.
#[derive(Debug, thiserror::Error)]
enum Breakage {
    #[error("could not be read any more ({0})")]
    Unreadable(String),
    #[error("would mean something else, because of the column '{0}'")]
    OtherColumn(String),
    #[error("may depend on the order of the columns")]
    OtherOrder,
}

/// The columns that a stream or a materialized view is to have.
#[derive(Clone, Copy)]
pub(super) enum NewColumns<'c> {
    OfStream(&'c [Field]),
    OfView(&'c View),
}

/// Lets the plain views that still follow names keep what these mean now. It ends the transaction that there is.
pub(super) async fn pin_readers(run: &mut Run<'_>) -> Result<(), Error> {
    if run.txn.dependents().await?.is_empty() {
        return Ok(());
    }
    pin_views(run.txn, &mut BTreeMap::new()).await
}

/// The plain views that read what `is_wanted` of some streams. It ends the transaction that there is.
async fn find_readers(
    run: &mut Run<'_>,
    streams: &[JobId],
    is_wanted: impl Fn(NameId) -> bool,
) -> Result<Vec<Reader>, Error> {
    pin_readers(run).await?;
    let mut readers = Vec::new();
    for (name, id) in run.txn.dependents().await? {
        let object = run.txn.object(id, &Keys::NONE).await?;
        let Ok(PlainView { query, pins, .. }) = definition_of(&object) else { continue };
        let may_read =
            |pin: &NameId| streams.iter().any(|stream| have_one_origin(*stream, pin.stream));
        if !pins.values().any(may_read) {
            continue;
        }
        let full_name = object.full_name();
        let work = work_of(&all_of(&full_name));
        let prepare = |catalog: &Catalog| sql::prepare(PLAN, &work, catalog);
        let outer = run.txn.inspect().await?;
        let planned = run.aside().plan(&prepare).await;
        run.txn.act_as_before(outer);
        let found = match planned {
            // It can't be read as it is.
            Err(Error::Mistake { .. }) => continue,
            planned => planned?.1,
        };
        let read = pins_of(&found).into_iter();
        let read = read.filter(|(_, id)| streams.contains(&id.stream) && is_wanted(*id));
        let (sources, catalog) = (Vec::from_iter(read.map(|(name, _)| name)), found.catalog);
        if !sources.is_empty() {
            let text = query.text;
            readers.push(Reader { id, name, full_name, text, work, catalog, sources });
        }
    }
    Ok(readers)
}

/// Lets streams with their views be dropped, or only one `view`. With `cascade`, the plain views that read these go first.
pub(super) async fn drop_readers(
    run: &mut Run<'_>,
    streams: &[JobId],
    view: Option<NameId>,
    cascade: bool,
) -> Result<(), Error> {
    let readers = find_readers(run, streams, |id| view.is_none_or(|view| view == id)).await?;
    let Some(first) = readers.first() else { return Ok(()) };
    if !cascade {
        let message = format!(
            "the view '{}' reads '{}'; replace or drop it first, or write DROP … CASCADE, which drops it, too",
            first.name, first.sources[0]
        );
        return Err(has_dependents(message));
    }
    let mut gone = Vec::new();
    for Reader { id, name, full_name, .. } in readers {
        run.cx.note(&format!("the view '{name}' is dropped, too"));
        run.txn.catalog().await?.remove(id);
        gone.push(full_name);
    }
    check_views(run, gone, true).await?;
    run.txn.commit().await?;
    run.txn.end();
    Ok(())
}

/// Checks that the plain views will read the same columns of a stream or a materialized view as they do now.
pub(super) async fn check_readers(
    run: &mut Run<'_>,
    changed: NameId,
    new: NewColumns<'_>,
) -> Result<(), Error> {
    for reader in find_readers(run, &[changed.stream], |id| id == changed).await? {
        if let Err(why) = reader.takes(new) {
            let message = format!("the view '{}' {why}; replace or drop it first", reader.name);
            return Err(has_dependents(message));
        }
    }
    Ok(())
}

impl Reader {
    /// Fails if it would not stay what it is.
    fn takes(&self, new: NewColumns<'_>) -> Result<(), Breakage> {
        let mut changed = self.catalog.clone();
        for name in &self.sources {
            match new {
                NewColumns::OfView(view) => {
                    drop(changed.views.insert(name.clone(), view.table(name)))
                }
                NewColumns::OfStream(columns) => {
                    let stream = changed.streams.entry(name.clone());
                    stream.and_modify(|stream| stream.columns = columns.to_vec());
                }
            }
        }
        let (before, after) = (self.columns_read(&self.catalog)?, self.columns_read(&changed)?);
        let mut different = before.iter().chain(&after);
        match different.find(|name| before.contains(name) != after.contains(name)) {
            Some(name) => Err(Breakage::OtherColumn(name.clone())),
            None if before != after && may_see(&self.text, &HIDDEN.to_string()) => {
                Err(Breakage::OtherOrder)
            }
            None => Ok(()),
        }
    }

    /// The names of the columns that it reads of its sources, in their order.
    fn columns_read(&self, catalog: &Catalog) -> Result<Vec<String>, Breakage> {
        let prepared = sql::prepare(PLAN, &self.work, catalog).map_err(|error| {
            let why = match error {
                Unprepared::Wrong(error) => error.message,
                other => other.to_string(),
            };
            Breakage::Unreadable(why.split(';').next().unwrap_or_default().to_owned())
        })?;
        Ok(self.sources.iter().flat_map(|name| names_read(&prepared.plan, catalog, name)).collect())
    }
}

fn names_read(plan: &Plan, catalog: &Catalog, source: &str) -> Vec<String> {
    let of_stream = catalog.streams.get(source).map(|stream| &stream.columns);
    let columns = of_stream.or_else(|| Some(&catalog.views.get(source)?.columns));
    let read =
        columns.into_iter().flatten().enumerate().filter(|(at, _)| plan.reads_column(source, *at));
    read.map(|(_, column)| column.name.clone()).collect()
}
