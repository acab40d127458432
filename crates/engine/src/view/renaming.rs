//! Recognizes joined tables and their columns under new names.
//!
//! A name has replaced another one if it has that one's place, and neither list has both.

use cortado_expr::fuel::{self, Budget};
use cortado_logical::Table;
use cortado_sql::Query;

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
        // Another table may just have taken the place of this one.
        if name == table.name || columns[0] == columns[1] {
            table.name = name;
            table
                .columns
                .iter_mut()
                .for_each(|column| column.name = new_name(&column.name, &columns));
        }
    }
    Some(Meanings::of(&bound.halves, &bound.scalars, &tables))
}

fn column_names(copy: &Frozen) -> Vec<&String> {
    copy.columns.iter().map(|column| &column.name).collect()
}

fn new_name(name: &String, [before, after]: &[Vec<&String>; 2]) -> String {
    let in_its_place = before.iter().position(|other| *other == name).and_then(|at| after.get(at));
    let new = in_its_place.filter(|new| !before.contains(new) && !after.contains(&name));
    new.map_or(name, |new| new).clone()
}
