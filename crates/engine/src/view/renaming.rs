//! Recognizes joined tables and their columns under new names.
//!
//! A name has replaced another one if it has that one's place, neither list has both, and the two views have copied the same
//! values under these names.

use cortado_expr::fuel::{self, Budget};
use cortado_logical::Table;
use cortado_protocol::wide_hash;
use cortado_sql::Query;
use cortado_types::Field;
use cortado_types::wire::put_nullable;

use super::View;
use super::bound::BoundView;
use super::definition::Frozen;
use super::meaning::Meanings;

/// The meanings of a view, with the names that a later view has for its joined tables and their columns.
pub(super) fn meanings(old: &View, new: &View) -> Meanings {
    let renamed = fuel::run(Budget::ACCEPTED, || renamed(old, new));
    renamed.ok().flatten().unwrap_or_else(|| old.plan.meanings.clone())
}

fn renamed(old: &View, new: &View) -> Option<Meanings> {
    let copies = [old, new].map(|view| Vec::from_iter(view.definition.copies()));
    if copies[0].is_empty() {
        return None;
    }
    let catalog = old.definition.catalog();
    let bound = match &old.definition.plan {
        Some(plan) => BoundView::from_json(plan).ok()?,
        None => BoundView::new(&Query::new(old.query()), &catalog).ok()?,
    };
    let names = copies.each_ref().map(|all| Vec::from_iter(all.iter().map(|copy| &copy.name)));
    let mut tables = bound.tables(&catalog).ok()?;
    for table in &mut tables {
        let Table::Stored(table) = table else { continue };
        let name = new_name(&table.name, &names);
        let before = copies[0].iter().find(|copy| copy.name == table.name);
        let Some((before, after)) = before.zip(copies[1].iter().find(|copy| copy.name == name))
        else {
            continue;
        };
        let columns = [column_names(before), column_names(after)];
        // Another table or column may just have taken the place of this one.
        let read = before.kept.iter().map(|field| (field, new_name(&field.name, &columns)));
        let pairs = read.filter_map(|(old, name)| {
            Some((old.clone(), after.kept.iter().find(|new| new.name == name)?.clone()))
        });
        let (old_fields, new_fields): (Vec<_>, Vec<_>) = pairs.unzip();
        if digest(before, &old_fields)? == digest(after, &new_fields)? {
            table.name = name;
            table
                .columns
                .iter_mut()
                .for_each(|column| column.name = new_name(&column.name, &columns));
        }
    }
    Some(Meanings::of(&bound.halves, &bound.scalars, &tables))
}

/// A hash of some columns of a copy, whatever order its rows have.
fn digest(copy: &Frozen, fields: &[Field]) -> Option<u128> {
    let chunk = copy.rows.decode(&copy.kept).ok()?.pick(fields).ok()?;
    let of_row = |row| {
        let mut bytes = Vec::new();
        chunk.vectors.iter().for_each(|vector| put_nullable(&mut bytes, vector.cell(row)));
        wide_hash(&bytes)
    };
    Some((0..chunk.rows).map(of_row).fold(0, u128::wrapping_add))
}

fn column_names(copy: &Frozen) -> Vec<&String> {
    copy.columns.iter().map(|column| &column.name).collect()
}

fn new_name(name: &String, [before, after]: &[Vec<&String>; 2]) -> String {
    let in_its_place = before.iter().position(|other| *other == name).and_then(|at| after.get(at));
    let new = in_its_place.filter(|new| !before.contains(new) && !after.contains(&name));
    new.map_or(name, |new| new).clone()
}
