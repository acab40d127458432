//! Adds, renames and drops indexes and foreign keys. The caller writes the table.

use cortado_engine::sql::{
    Choice, Constraints, IndexKind, NewForeignKey, NewIndex, SqlState, StoredColumn, key_of,
};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Keys, schema_of};
use cortado_sdk::Error;

use super::integrity::{check_all_rows, keyed_by, update_index};
use crate::statements::plain_views::may_see;
use crate::tables::Table;
use crate::tables::delta::Delta;
use crate::tables::extras::{ForeignKey, Index, are_same_columns, companion_name};
use crate::transaction::links::dropped_with;
use crate::{Kind, Run};

/// Most indexes, foreign keys and identities of a table.
const MOST: usize = 256;

/// A companion without rows, which the transaction does not have yet.
async fn new_companion(
    run: &mut Run<'_>,
    table: &Table,
    columns: Vec<StoredColumn>,
) -> Result<Table, Error> {
    let id = run.txn.new_id().await?.job();
    let (name, owner) = (companion_name(table.id, id), table.owner.clone());
    let Table { began_empty, temporary, .. } = *table;
    Ok(Table { id, name, owner, columns, began_empty, temporary, ..Table::default() })
}

/// Checks that a table can get another constraint. Unfinished loads would escape it, so they are given up.
pub(super) async fn admit(run: &mut Run<'_>, table: &Table) -> Result<(), Error> {
    run.txn.catalog().await?.write(table, &Keys::NONE).ends_loads = true;
    check_count(table)
}

fn check_count(Table { extras, .. }: &Table) -> Result<(), Error> {
    if extras.indexes.len() + extras.foreign_keys.len() + extras.identities.len() < MOST {
        return Ok(());
    }
    Err(Error::coded(
        SqlState::LIMIT,
        format!("a table has at most {MOST} indexes, foreign keys and identities"),
    ))
}

fn places(table: &Table, names: &[String]) -> Result<Vec<usize>, Error> {
    let places = names.iter().map(|name| table.place(name)).collect::<Result<Vec<_>, _>>()?;
    match (0..places.len()).find(|at| places[..*at].contains(&places[*at])) {
        Some(at) => Err(Error::coded(
            SqlState::DUPLICATE_COLUMN,
            format!("a key names '{}' twice", names[at]),
        )),
        None => Ok(places),
    }
}

/// The names of a table's constraints and indexes.
fn names_of(table: &Table) -> impl Iterator<Item = String> {
    let checks = table.checks.iter().map(|check| &check.name);
    let indexes = table.extras.indexes.iter().map(|index| &index.name);
    let foreign = table.extras.foreign_keys.iter().map(|key| &key.name);
    checks.chain(indexes).chain(foreign).cloned().chain(table.key_name())
}

/// The names that a new index of a table can't have: the table's own, and those of the indexes in its schema.
pub(crate) async fn taken_names(run: &mut Run<'_>, table: &Table) -> Result<Vec<String>, Error> {
    let (schema, mut all) = (schema_of(&table.name), Vec::from_iter(names_of(table)));
    if table.temporary.is_none() {
        let others = run.txn.all_extras(|other| {
            other.id != table.id
                && schema_of(&other.name) == schema
                && (schema.is_some() || other.owner == table.owner)
        });
        all.extend(others.await?.into_iter().flat_map(|(_, extras)| {
            extras.indexes.into_iter().map(|index| index.name).chain(extras.key_name)
        }));
    }
    Ok(all)
}

/// The written name, or else a free one as PostgreSQL makes it.
fn choose_name(
    written: Option<&String>,
    (table, columns, suffix): (&Table, &[usize], &str),
    taken: &[String],
) -> Result<String, Error> {
    if let Some(name) = written {
        let code =
            if suffix == "fkey" { SqlState::DUPLICATE_OBJECT } else { SqlState::DUPLICATE_TABLE };
        let message = format!("a constraint or an index '{name}' exists; choose another name");
        return if taken.contains(name) {
            Err(Error::Conflict(code.with(message)))
        } else {
            Ok(name.clone())
        };
    }
    let words =
        [table.bare_name()].into_iter().chain(columns.iter().map(|at| &*table.columns[*at].name));
    let stem = Vec::from_iter(words).join("_");
    let numbered = |number: usize| {
        let end =
            format!("_{suffix}{}", if number == 0 { String::new() } else { number.to_string() });
        format!("{}{end}", &stem[..stem.floor_char_boundary(63 - end.len())])
    };
    (0..=taken.len()).map(numbered).find(|name| !taken.contains(name)).ok_or_else(Error::unexpected)
}

/// Gives a new primary key another name if that of a renamed table has its usual one.
pub(super) async fn name_key(run: &mut Run<'_>, table: &mut Table) -> Result<(), Error> {
    let Some(usual) = table.key_name().filter(|_| run.cx.settings().has(Choice::Revised)) else {
        return Ok(());
    };
    let taken = taken_names(run, table).await?;
    if taken.iter().filter(|name| **name == usual).count() > 1 {
        table.extras.key_name = Some(choose_name(None, (table, &[], "pkey"), &taken)?);
    }
    Ok(())
}

pub(crate) async fn add_index(
    run: &mut Run<'_>,
    table: &mut Table,
    new: &NewIndex,
) -> Result<(), Error> {
    let NewIndex { name, kind, method, items, clauses } = new.clone();
    let mut index =
        Index { name: String::new(), kind, method, items: Vec::new(), clauses, companion: None };
    for (column, rest) in items {
        index.items.push((column.map(|name| table.place(&name)).transpose()?, rest));
    }
    let suffix = if kind == IndexKind::Constraint { "key" } else { "idx" };
    index.name = choose_name(
        name.as_ref(),
        (table, &index.columns(), suffix),
        &taken_names(run, table).await?,
    )?;
    check_count(table)?;
    if kind != IndexKind::Plain {
        places(table, &Vec::from_iter(new.items.iter().flat_map(|(column, _)| column.clone())))?;
        admit(run, table).await?;
        index.companion = Some(build_index(run, table, &index).await?);
    }
    table.extras.indexes.push(index);
    Ok(())
}

/// Makes a companion with the keys of all rows.
async fn build_index(run: &mut Run<'_>, table: &Table, index: &Index) -> Result<JobId, Error> {
    let column = |(place, at): (usize, usize)| StoredColumn {
        constraints: Constraints { key: Some(place), not_null: true, ..Constraints::default() },
        ..table.columns[at].clone()
    };
    let keyed =
        new_companion(run, table, index.columns().into_iter().enumerate().map(column).collect())
            .await?;
    let catalog = run.txn.catalog().await?;
    catalog.write(&keyed, &Keys::All);
    catalog.read(table.id, &Keys::All);
    update_index(run, table, (index, keyed.id), &Delta::all(table)).await.map(|()| keyed.id)
}

pub(super) async fn add_foreign_key(
    run: &mut Run<'_>,
    table: &mut Table,
    new: &NewForeignKey,
) -> Result<(), Error> {
    admit(run, table).await?;
    let name = run.txn.in_path(run.cx.search_path().as_deref(), &new.table).await?;
    let Some(found) = run.txn.resolve_table(&name).await? else {
        let Some(kind) = run.txn.kind_of(&name).await? else {
            return run.txn.undefined(Kind::Table, &name).await;
        };
        return Err(Error::coded(
            SqlState::WRONG_KIND,
            format!("'{name}' is a {kind}; a foreign key references a table"),
        ));
    };
    run.txn.check_definer((&found).into(), false).await?;
    let mut parent = run.txn.table(found.id, &Keys::NONE).await?;
    if parent.temporary != table.temporary {
        let message =
            "a foreign key joins two stored tables, or two temporary ones with the same ON COMMIT";
        return Err(Error::coded(SqlState::INVALID_DEFINITION, message));
    }
    let columns = places(table, &new.columns)?;
    let referenced = if new.referenced.is_empty() {
        key_of(&parent.columns)
    } else {
        places(&parent, &new.referenced)?
    };
    if referenced.len() != columns.len() || keyed_by(run, &parent, &referenced).await?.is_none() {
        let message = format!(
            "a foreign key references as many columns as it has, which are the primary key or a unique one of the table '{}'",
            parent.name
        );
        return Err(Error::coded(SqlState::INVALID_FOREIGN_KEY, message));
    }
    let name = choose_name(
        new.name.as_ref(),
        (table, &columns, "fkey"),
        &Vec::from_iter(names_of(table)),
    )?;
    let key = ForeignKey { name, columns, table: parent.id, referenced, rules: new.rules };
    check_types(table, &key, &parent)?;
    check_all_rows(run, table, &key).await?;
    table.extras.foreign_keys.push(key);
    if parent.id == table.id {
        table.extras.referrers.insert(table.id);
    } else if parent.extras.referrers.insert(table.id) {
        run.txn.catalog().await?.write(&parent, &Keys::NONE);
    }
    Ok(())
}

/// A key is searched as a value of the referenced column, which must not round it.
fn check_types(child: &Table, key: &ForeignKey, parent: &Table) -> Result<(), Error> {
    for (own, other) in key.columns.iter().zip(&key.referenced) {
        let [from, to] = [&child.columns[*own], &parent.columns[*other]];
        let may_widen =
            child.can_widen(*own) && !parent.can_widen(*other) && to.ty.shown_scale().is_some();
        if from.ty != to.ty || may_widen {
            let (name, ty) = (&from.name, to.type_name());
            let message = format!(
                "the column '{name}' needs the type {ty} for the foreign key \"{}\"; declare it with ALTER COLUMN … TYPE",
                key.name
            );
            return Err(Error::coded(SqlState::TYPE_MISMATCH, message));
        }
    }
    Ok(())
}

/// Builds the indexes of a column again whose values have changed, and checks the foreign keys that have it.
pub(super) async fn after_rewrite(
    run: &mut Run<'_>,
    table: &mut Table,
    column: usize,
) -> Result<(), Error> {
    for at in 0..table.extras.indexes.len() {
        let index = table.extras.indexes[at].clone();
        if let Some(old) = index.companion.filter(|_| index.columns().contains(&column)) {
            run.txn.catalog().await?.remove(old);
            table.extras.indexes[at].companion = Some(build_index(run, table, &index).await?);
        }
    }
    run.txn.catalog().await?.write(table, &Keys::NONE);
    for id in table.extras.referrers.iter().chain([&table.id]) {
        let Some(child) = run.txn.linked_table(*id).await? else { continue };
        for key in &child.extras.foreign_keys {
            if (child.id == table.id && key.columns.contains(&column)
                || key.table == table.id && key.referenced.contains(&column))
                && let Some(parent) = run.txn.linked_table(key.table).await?
            {
                check_types(&child, key, &parent)?;
                check_all_rows(run, &child, key).await?;
            }
        }
    }
    Ok(())
}

/// Drops the primary key, a unique constraint or a foreign key. Returns whether one has the name.
pub(super) async fn drop_constraint(
    run: &mut Run<'_>,
    table: &mut Table,
    name: &str,
    cascade: bool,
) -> Result<bool, Error> {
    let is_unique = |index: &Index| index.kind == IndexKind::Constraint && index.name == name;
    if table.key_name().is_some_and(|own| own == name) {
        drop_key(table);
    } else if table.extras.indexes.iter().any(is_unique) {
        drop_indexes(run, table, is_unique).await?;
    } else {
        return drop_foreign_keys(run, table, |key| key.name == name)
            .await
            .map(|dropped| !dropped.is_empty());
    }
    release_keys(run, table, &format!("the constraint '{name}'"), cascade).await.map(|()| true)
}

fn drop_key(table: &mut Table) {
    table.columns.iter_mut().for_each(|column| column.constraints.key = None);
    table.extras.key_name = None;
}

/// Drops all that has a column, before the column goes.
pub(super) async fn drop_of_column(
    run: &mut Run<'_>,
    table: &mut Table,
    at: usize,
    cascade: bool,
) -> Result<(), Error> {
    let name = table.columns[at].name.clone();
    if table.columns[at].constraints.key.is_some() {
        drop_key(table);
    }
    let mut gone =
        drop_indexes(run, table, |index| index.columns().contains(&at) || is_in_text(index, &name))
            .await?;
    gone.extend(drop_foreign_keys(run, table, |key| key.columns.contains(&at)).await?);
    gone.iter().for_each(|own| run.cx.note(&format!("'{own}' is dropped with the column")));
    table.extras.comments.remove(&(at as u16 + 1));
    release_keys(run, table, &format!("the column '{name}'"), cascade).await
}

/// Whether an expression or a clause of an index may name a column.
pub(super) fn is_in_text(index: &Index, column: &str) -> bool {
    let expressions = index.items.iter().filter(|(at, _)| at.is_none()).map(|(_, text)| text);
    expressions.chain([&index.clauses]).any(|text| may_see(text, column))
}

/// Returns their names. [`release_keys`] has to follow.
pub(crate) async fn drop_indexes(
    run: &mut Run<'_>,
    table: &mut Table,
    which: impl Fn(&Index) -> bool + Send,
) -> Result<Vec<String>, Error> {
    let (catalog, mut names) = (run.txn.catalog().await?, Vec::new());
    for Index { name, companion, .. } in table.extras.indexes.extract_if(.., |index| which(index)) {
        companion.into_iter().for_each(|id| catalog.remove(id));
        names.push(name);
    }
    Ok(names)
}

async fn drop_foreign_keys(
    run: &mut Run<'_>,
    table: &mut Table,
    which: impl Fn(&ForeignKey) -> bool + Send,
) -> Result<Vec<String>, Error> {
    let dropped = Vec::from_iter(table.extras.foreign_keys.extract_if(.., |key| which(key)));
    for ForeignKey { table: parent, .. } in &dropped {
        if table.extras.foreign_keys.iter().any(|key| key.table == *parent) {
            continue;
        }
        match *parent == table.id {
            true => _ = table.extras.referrers.remove(parent),
            false => run.txn.set_referrer(*parent, table.id, false).await?,
        }
    }
    Ok(dropped.into_iter().map(|key| key.name).collect())
}

/// Fails if a foreign key references columns of a table that are no key any more. With `cascade`, it drops that foreign key.
pub(crate) async fn release_keys(
    run: &mut Run<'_>,
    table: &mut Table,
    needed: &str,
    cascade: bool,
) -> Result<(), Error> {
    let keys = Vec::from_iter(
        table.extras.uniques().map(|(index, _)| index.columns()).chain([key_of(&table.columns)]),
    );
    run.txn.catalog().await?.write(table, &Keys::NONE);
    for id in table.extras.referrers.clone() {
        let Some(mut child) = run.txn.linked_table(id).await? else { continue };
        let is_loose = |key: &ForeignKey| {
            key.table == table.id && !keys.iter().any(|own| are_same_columns(own, &key.referenced))
        };
        for name in drop_foreign_keys(run, &mut child, is_loose).await? {
            run.cx.note(&dropped_with(
                &format!("the foreign key \"{name}\""),
                &child.name,
                needed,
                cascade,
            )?);
            run.txn.catalog().await?.write(&child, &Keys::NONE);
        }
    }
    run.txn.table(table.id, &Keys::NONE).await.map(|now| *table = now)
}

/// Renames a constraint or an index. Returns whether one has the name.
pub(crate) async fn rename_constraint(
    run: &mut Run<'_>,
    table: &mut Table,
    name: &str,
    to: &str,
) -> Result<bool, Error> {
    let to = choose_name(Some(&to.to_owned()), (table, &[], ""), &taken_names(run, table).await?)?;
    if table.key_name().is_some_and(|own| own == name) {
        table.extras.key_name = Some(to);
        return Ok(true);
    }
    let checks = table.checks.iter_mut().map(|check| &mut check.name);
    let indexes = table.extras.indexes.iter_mut().map(|index| &mut index.name);
    let foreign = table.extras.foreign_keys.iter_mut().map(|key| &mut key.name);
    let is_found = checks
        .chain(indexes)
        .chain(foreign)
        .find(|own| *own == name)
        .map(|own| *own = to)
        .is_some();
    table.checks.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(is_found)
}
