//! `CREATE VIEW`, `DROP TABLE` and `DROP VIEW`. No statement may leave a plain view that can't be read.

use std::collections::BTreeMap;

use cortado_engine::sql::{
    self, Catalog, HIDDEN, NamedQuery, OnCommit, Query, SqlError, SqlState, TEMPORARY, Unprepared,
};
use cortado_protocol::catalog::{Keys, Object, ObjectKind};
use cortado_sdk::Error;

use super::names::{
    check_lasting, drop_temporary, hand_over, note_owner, nothing_to_drop, replaced, take_name,
};
use crate::context::work::{PLAN, all_of, columns_of, work_of};
use crate::planner::pins::pins_of;
use crate::tables::definition_of;
use crate::transaction::links::Dropped;
use crate::views::plain::PlainView;
use crate::{Answer, Kind, Run, Transaction};
use cortado_rights::Rights;

pub(super) async fn create_plain_view(
    run: &mut Run<'_>,
    name: &str,
    is_temporary: bool,
    names: &[String],
    query: &Query,
) -> Result<Answer, Error> {
    let work = work_of(query);
    let unbound = |catalog: &Catalog| Catalog { parameters: Vec::new(), ..catalog.clone() };
    let prepare = |catalog: &Catalog| match sql::prepare(PLAN, &work, &unbound(catalog)) {
        Err(Unprepared::NeedsFiles(pattern)) => {
            let message = format!(
                "a view can't read the files '{pattern}'; store them with CREATE TABLE first"
            );
            Err(SqlError::new(message, query.place).coded(SqlState::UNSUPPORTED).into())
        }
        prepared => prepared,
    };
    let (prepared, mut sources) = run.plan(&prepare).await?;
    if is_temporary {
        let own = sources.catalog.stored.keys().chain(sources.catalog.queries.keys());
        for (key, bare) in own.filter_map(|key| Some((key, key.strip_prefix(TEMPORARY)?))) {
            sources.full_names.insert(bare.to_owned(), key.clone());
        }
    } else {
        check_lasting(&sources)?;
    }
    sources.full_names.retain(|key, _| !sources.delegated.contains_key(key));
    run.cx.warn_all(prepared.plan.warnings());
    let own = columns_of(&prepared).into_iter().map(|(name, _)| name).enumerate();
    let columns =
        Vec::from_iter(own.map(|(at, own)| (own.clone(), names.get(at).cloned().unwrap_or(own))));
    if names.len() > columns.len() {
        let message =
            format!("the query has {} columns, but {} are named", columns.len(), names.len());
        return Err(Error::coded(SqlState::SYNTAX, message));
    }
    if let Some(twice) = (0..columns.len())
        .find(|at| columns[..*at].iter().any(|earlier| earlier.1 == columns[*at].1))
    {
        let message = format!("two columns are named '{}'; rename one with AS", columns[twice].1);
        return Err(Error::coded(SqlState::DUPLICATE_COLUMN, message));
    }
    let (pins, old) = (pins_of(&sources), replaced(run.txn, name).await?.filter(|_| !is_temporary));
    let (access, owner) = (
        run.txn.access().await?,
        old.as_ref().map_or_else(|| run.txn.me(), |old| old.owner.clone()),
    );
    let of_tables = sources.tables.values().map(|table| &table.owner);
    let reads_others = !sources.catalog.queries.is_empty()
        || of_tables
            .chain(sources.all_streams().values().map(|stream| &stream.listed.owner))
            .any(|other| *other != owner);
    let query = NamedQuery {
        text: query.text.clone(),
        columns,
        sources: sources.full_names,
        settings: sources.catalog.settings,
        ..NamedQuery::default()
    };
    let mut view = PlainView { query, pins, comments: Vec::new() };
    if let Some(old) = old.as_ref().filter(|old| old.kind == ObjectKind::View) {
        let old = definition_of::<PlainView>(&run.txn.object(old.id, &Keys::NONE).await?)
            .unwrap_or_default();
        let name = |own: &PlainView, number: u16| {
            Some(own.query.columns.get(usize::from(number).checked_sub(1)?)?.1.clone())
        };
        let kept =
            old.comments.iter().filter(|(number, _)| name(&old, *number) == name(&view, *number));
        view.comments = kept.cloned().collect();
    }
    let content = Some(view.content());
    let (id, kind) = (run.txn.new_id().await?.job(), ObjectKind::View);
    let object =
        Object { id, name: name.to_owned(), owner, kind, exists: true, changed: 0, content };
    let full_name = if is_temporary { format!("{TEMPORARY}{name}") } else { object.full_name() };
    if view.query.sources.values().any(|source| *source == full_name) {
        let message = format!("the view '{name}' would read itself");
        return Err(Error::coded(SqlState::INVALID_DEFINITION, message));
    }
    if is_temporary {
        drop_temporary(run.txn, name).await?;
        run.txn.catalog().await?.temporary.put(object, OnCommit::PreserveRows);
        return Ok(Answer::Defined { kind: Kind::PlainView, name: name.to_owned() });
    }
    // Another admin may grant the view, and it then needs the rights of this one.
    let is_admins = access.is_admin()
        && object.owner == access.name()
        && reads_others
        && *access.rights != Rights::default();
    hand_over(run.txn, old.as_ref(), &object, is_admins).await?;
    let replaced = take_name(run.txn, name).await?;
    run.txn.catalog().await?.put(object.clone());
    inspect_view(run, &object.full_name()).await?;
    check_views(run, replaced, false).await?;
    Ok(Answer::Defined { kind: Kind::PlainView, name: name.to_owned() })
}

pub(super) async fn drop_objects(
    run: &mut Run<'_>,
    kind: ObjectKind,
    names: &[String],
    if_exists: bool,
    cascade: bool,
) -> Result<Answer, Error> {
    let (mut dropped, mut gone, mut linked) = (Vec::new(), Vec::new(), Dropped::default());
    // A repeated name must not reach the table that a temporary one has hidden.
    let hiding = Vec::from_iter(
        names
            .iter()
            .map(|name| run.txn.temporary().named(name).is_some_and(|own| own.kind == kind)),
    );
    for (name, is_temporary) in names.iter().zip(hiding) {
        if is_temporary {
            if let Some(id) = run.txn.temporary().named(name).map(|table| table.id) {
                run.txn.drop_object(id, &mut linked).await?;
                dropped.push(name.as_str());
            }
            continue;
        }
        let found = run.txn.resolve(name).await?.filter(|object| object.kind == kind);
        match &found {
            Some(object) if object.exists || run.txn.unfinished(name).await?.is_some() => {
                dropped.push(name.as_str())
            }
            _ => drop(nothing_to_drop(run, kind.into(), name, if_exists).await?),
        }
        let Some(object) = found else { continue };
        run.txn.check_definer((&object).into(), true).await?;
        note_owner(run, name, &object);
        run.txn.drop_object(object.id, &mut linked).await?;
        gone.push(object.full_name());
    }
    run.txn.release(linked, cascade).await?.iter().for_each(|note| run.cx.note(note));
    check_views(run, gone, cascade).await?;
    Ok(if dropped.is_empty() {
        Answer::Unchanged
    } else {
        Answer::Dropped { kind: kind.into(), name: dropped.join(", ") }
    })
}

/// A view is bound whenever it is read. So a table gets no column that could change what one of its views means.
pub(super) async fn check_meanings(
    txn: &mut Transaction,
    table: &str,
    column: &str,
) -> Result<(), Error> {
    for (name, id) in txn.dependents().await? {
        let view = txn.query(id).await?;
        if view.sources.values().any(|source| source == table) && may_see(&view.text, column) {
            return Err(has_dependents(format!(
                "this could change what the view '{name}' means; drop the view, alter the table, and \
                 create the view again, all in one transaction"
            )));
        }
    }
    Ok(())
}

/// Checks the views that read the objects with these full names. With `cascade`, the broken ones are dropped.
pub(super) async fn check_views(
    run: &mut Run<'_>,
    mut changed: Vec<String>,
    cascade: bool,
) -> Result<(), Error> {
    if changed.is_empty() {
        return Ok(());
    }
    run.txn.catalog().await?.read_names();
    let mut views = BTreeMap::new();
    for (name, id) in run.txn.dependents().await? {
        views.insert(id, (name, run.txn.query(id).await?.sources));
    }
    while let Some(source) = changed.pop() {
        let readers = Vec::from_iter(
            views.extract_if(.., |_, (_, sources)| sources.values().any(|read| *read == source)),
        );
        for (id, (name, _)) in readers {
            let full_name = run.txn.object(id, &Keys::NONE).await?.full_name();
            match inspect_view(run, &full_name).await {
                Err(Error::Mistake { .. }) if cascade => {
                    run.cx.note(&format!("the view '{name}' is dropped, too"));
                    run.txn.catalog().await?.remove(id);
                }
                Err(Error::Mistake { error, .. }) => {
                    let why = error.message.split(';').next().unwrap_or_default();
                    let message = format!(
                        "the view '{name}' could not be read any more ({why}); replace or drop it first"
                    );
                    return Err(has_dependents(message));
                }
                checked => checked?,
            }
            changed.push(full_name);
        }
    }
    Ok(())
}

/// Checks that a view can be read, whatever the caller's rights to it and to its sources.
async fn inspect_view(run: &mut Run<'_>, full_name: &str) -> Result<(), Error> {
    let outer = run.txn.inspect().await?;
    let planned = run.aside().plan_query(&all_of(full_name)).await;
    run.txn.act_as_before(outer);
    planned.map(drop)
}

/// Whether a query may name a column, or may depend on all columns of a table. It errs toward yes.
pub(super) fn may_see(query: &str, column: &str) -> bool {
    let is_gap = |c: char| !c.is_alphanumeric() && c != '_';
    let words = |text: &str| Vec::from_iter(text.to_lowercase().split(is_gap).map(str::to_owned));
    let all = words(query);
    let count = |word: &str| all.iter().filter(|other| *other == word).count();
    let has_wildcard = query.replace("(*)", "").contains('*') || count("from") > count("select");
    let compares_rows =
        ["distinct", "union", "intersect", "except", "all"].iter().any(|word| count(word) > 0);
    let is_named = !column.starts_with(HIDDEN) && words(column).iter().all(|word| count(word) > 0);
    is_named || count("natural") > 0 || has_wildcard && compares_rows
}

/// The error of a statement that would break a plain view.
pub(super) fn has_dependents(message: String) -> Error {
    Error::Conflict(SqlState::DEPENDENTS.with(message))
}
