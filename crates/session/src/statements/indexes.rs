//! The statements about indexes, and `ANALYZE`. A plain index is only recorded, since no answer depends on it.

use cortado_engine::sql::{IndexKind, NewIndex, PUBLIC, Query, SqlState, TEMPORARY};
use cortado_protocol::catalog::{Keys, Object, ObjectKind, schema_of};
use cortado_sdk::Error;

use super::names::target_table;
use super::tables::constraints::{
    add_index, drop_indexes, release_keys, rename_constraint, taken_names,
};
use crate::context::work::work_of;
use crate::tables::extras::Index;
use crate::tables::{Extras, Table};
use crate::{Answer, Run};

pub(super) async fn create_index(
    run: &mut Run<'_>,
    name: &str,
    index: &NewIndex,
    if_not_exists: bool,
    query: &Query,
) -> Result<Answer, Error> {
    run.describe_work(&work_of(query)).await?;
    let is_plain = index.kind == IndexKind::Plain;
    let (found, access) = (run.txn.resolve(name).await?, run.txn.access().await?);
    let is_own =
        found.is_some_and(|found| found.kind == ObjectKind::Table && access.owns((&found).into()));
    if is_plain && !is_own {
        run.cx.warn("only your own tables have indexes, so nothing was made");
        return Ok(Answer::Unchanged);
    }
    let mut table = target_table(run, name, &Keys::NONE).await?;
    let taken = taken_names(run, &table).await?;
    if let Some(own) =
        index.name.as_ref().filter(|own| taken.contains(own) && (is_plain || if_not_exists))
    {
        let exists = format!("the index '{own}' exists, and stays as it is");
        if if_not_exists {
            run.cx.note(&exists)
        } else {
            run.cx.warn(&exists)
        }
        return Ok(Answer::Unchanged);
    }
    add_index(run, &mut table, index).await?;
    altered(run, table).await
}

pub(super) async fn drop_index(
    run: &mut Run<'_>,
    names: &[String],
    if_exists: bool,
    cascade: bool,
) -> Result<Answer, Error> {
    let mut answer = Answer::Unchanged;
    for name in names {
        let Some((mut table, name)) = table_with(run, name, if_exists).await? else { continue };
        let is_meant = |index: &Index| index.name == name && index.kind != IndexKind::Constraint;
        if drop_indexes(run, &mut table, is_meant).await?.is_empty() {
            let message = format!(
                "'{name}' is a constraint; write ALTER TABLE {} DROP CONSTRAINT {name}",
                table.name
            );
            return Err(Error::Conflict(SqlState::DEPENDENTS.with(message)));
        }
        release_keys(run, &mut table, &format!("the index '{name}'"), cascade).await?;
        answer = altered(run, table).await?;
    }
    Ok(answer)
}

pub(super) async fn rename_index(
    run: &mut Run<'_>,
    name: &str,
    if_exists: bool,
    to: &str,
) -> Result<Answer, Error> {
    let Some((mut table, name)) = table_with(run, name, if_exists).await? else {
        return Ok(Answer::Unchanged);
    };
    if !rename_constraint(run, &mut table, name, to).await? {
        return Err(Error::coded(
            SqlState::UNDEFINED_OBJECT,
            format!("there is no index '{name}'"),
        ));
    }
    altered(run, table).await
}

async fn altered(run: &mut Run<'_>, table: Table) -> Result<Answer, Error> {
    run.txn.catalog().await?.write(&table, &Keys::NONE);
    Ok(Answer::AlteredTable(table.name))
}

/// The table that has an index, and the name of the index without its schema.
async fn table_with<'n>(
    run: &mut Run<'_>,
    name: &'n str,
    if_exists: bool,
) -> Result<Option<(Table, &'n str)>, Error> {
    let (access, written) = (run.txn.access().await?, name.split_once('.'));
    let bare = written.map_or(name, |(_, bare)| bare);
    let path = run.cx.search_path().unwrap_or_else(|| vec!["public"]);
    let path = access.searched(&path).into_iter().map(str::to_owned).collect();
    let schemas = written.map_or(path, |(schema, _)| vec![schema.to_owned()]);
    let temporary = Vec::from_iter(run.txn.temporary().objects().map(|table| table.id));
    let place = |table: &Object| match temporary.contains(&table.id) {
        true => (written.is_none() || name.starts_with(TEMPORARY)).then_some(0),
        false => schemas
            .iter()
            .position(|own| own == schema_of(&table.name).unwrap_or("public"))
            .map(|at| at + 1),
    };
    let all =
        run.txn.all_extras(|table| place(table).is_some() && access.finds(table.into())).await?;
    let has_it = |(table, extras): &&(Object, Extras)| {
        let is_usual = || bare.strip_suffix("_pkey") == table.name.rsplit('.').next();
        extras.indexes.iter().any(|index| index.name == bare)
            || extras.key_name.as_deref().map_or_else(is_usual, |own| own == bare)
    };
    let found = all
        .iter()
        .filter(has_it)
        .min_by_key(|(table, _)| (place(table), table.owner != access.name()));
    let Some((table, _)) = found else {
        let missing = format!("there is no index '{}'", name.strip_prefix(PUBLIC).unwrap_or(name));
        if !if_exists {
            return Err(Error::coded(SqlState::UNDEFINED_OBJECT, missing));
        }
        run.cx.note(&missing);
        return Ok(None);
    };
    run.txn.check_definer(table.into(), false).await?;
    Ok(Some((run.txn.table(table.id, &Keys::NONE).await?, bare)))
}

/// Each write keeps the statistics of its table up to date.
pub(super) async fn analyze(run: &mut Run<'_>, tables: &[Query]) -> Result<Answer, Error> {
    for table in tables {
        run.describe_work(&work_of(table)).await?;
    }
    Ok(Answer::Unchanged)
}
