//! `ON CONFLICT`: the keys that it means, and the new rows that are free of conflicts in unique indexes.

use cortado_engine::blocks::Written;
use cortado_engine::sql::{Duplicates, IndexKind, OnConflict, SqlState, key_of};
use cortado_sdk::Error;

use super::integrity::{keyed_by, search_keys};
use crate::Run;
use crate::tables::Table;
use crate::tables::delta::Delta;
use crate::tables::extras::{are_same_columns, column_list};

/// The columns of each key whose conflicts a clause takes.
pub(super) fn arbiters(table: &Table, conflict: &OnConflict) -> Result<Vec<Vec<usize>>, Error> {
    let primary = table.key_name().map(|name| (Some(name), key_of(&table.columns)));
    let uniques = table.extras.uniques().map(|(index, _)| {
        ((index.kind == IndexKind::Constraint).then(|| index.name.clone()), index.columns())
    });
    let all = Vec::from_iter(primary.into_iter().chain(uniques));
    let named = conflict.key.iter().map(|name| table.place(name)).collect::<Result<Vec<_>, _>>()?;
    let found = match &conflict.constraint {
        Some(name) => {
            Some(all.iter().find(|(own, _)| own.as_ref() == Some(name)).ok_or_else(|| {
                let message = format!(
                    "the table '{}' has no primary key or unique constraint '{name}'",
                    table.name
                );
                Error::coded(SqlState::UNDEFINED_OBJECT, message)
            })?)
        }
        None if !named.is_empty() => all.iter().find(|(_, own)| are_same_columns(own, &named)),
        None if conflict.assignments.is_empty() => {
            return Ok(all.into_iter().map(|(_, own)| own).collect());
        }
        None => all.first().filter(|_| !table.key().is_empty()),
    };
    found.map(|(_, own)| vec![own.clone()]).ok_or_else(|| {
        let lists = Vec::from_iter(
            all.iter().map(|(_, own)| format!("({})", column_list(&table.columns, own))),
        );
        let advice = match lists.is_empty() {
            true => "has none; add one with ALTER TABLE … ADD PRIMARY KEY".to_owned(),
            false => format!("has {}", lists.join(" and ")),
        };
        let message = format!(
            "ON CONFLICT takes the primary key or a unique one, and the table '{}' {advice}",
            table.name
        );
        Error::coded(SqlState::NO_SUCH_KEY, message)
    })
}

/// The staged rows that a statement inserts, as a table [in their order](Table::in_order). If it `updates` the others, no
/// two may have one key.
pub(super) async fn free_rows(
    run: &mut Run<'_>,
    table: &Table,
    staged: &Written,
    keys: &[Vec<usize>],
    updates: bool,
) -> Result<Table, Error> {
    let (run, ordered) = (&mut run.aside(), table.in_order());
    let mut open = ordered.with_only(staged.rows);
    for columns in keys {
        let keyed = keyed_by(run, table, columns).await?.ok_or_else(Error::unexpected)?;
        let names = columns.iter().map(|at| table.columns[*at].name.clone()).collect();
        let mut step = keyed.for_keys().keys_from(names, &Delta::all(&open), table, columns);
        step.write.target.name.clone_from(&table.name);
        let step = step.with(if updates { Duplicates::Ambiguous } else { Duplicates::KeepFirst });
        let step = open.absent_from(&keyed, columns, &search_keys(run, &keyed, step).await?);
        open = ordered.with_only(run.write(&mut open, step).await?.rows);
    }
    if updates || open.stored().rows() <= 1 {
        return Ok(open);
    }
    // A row that is left out takes no key from a later one.
    let mut free = ordered.with_only(Default::default());
    while let rows @ 1.. = open.stored().rows() {
        let step = open.first_rows(keys);
        let first = run.write(&mut open, step).await?.rows;
        free.append(first);
        if first.rows == rows || keys.len() == 1 {
            break;
        }
        let step = open.later_rows(keys, &ordered.with_only(first));
        open = ordered.with_only(run.write(&mut open, step).await?.rows);
    }
    Ok(free)
}
