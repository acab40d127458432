//! Defines `CHECK` constraints, and keeps them right when their columns change.
//!
//! A stored condition has the exact names of its columns, without their table. So neither a new column nor a new name of
//! the table changes its meaning.

use std::collections::{BTreeMap, BTreeSet};

use cortado_expr::fuel::{self, Budget};
use cortado_expr::identifier;
use cortado_logical::Check;
use cortado_types::{Field, SqlState};
use sqlparser::tokenizer::{Location, Token};

use crate::binder::checks::bind_check;
use crate::error::SqlError;
use crate::syntax::{self, Offsets};

/// Most constraints of a table or a stream. Each write plans them all.
const CHECKS: usize = 128;

/// Adds a constraint to those of a table or a stream. They are named and ordered as in PostgreSQL.
///
/// # Errors
/// If its name is taken, or its condition is wrong or reads more than its row.
pub fn add_check(
    all: &mut Vec<Check>,
    new: &Check,
    table: &str,
    columns: &[Field],
) -> Result<(), SqlError> {
    let mut new = respelled(new, table, columns, columns)?;
    let is_taken = |name: &str| all.iter().any(|check| check.name == name);
    if is_taken(&new.name) {
        let message =
            format!("'{table}' has a constraint '{}' already; choose another name", new.name);
        return Err(SqlError::new(message, None).coded(SqlState::DUPLICATE_OBJECT));
    }
    if all.len() >= CHECKS {
        let message = format!("'{table}' can have {CHECKS} CHECK constraints; join some with AND");
        return Err(SqlError::new(message, None).coded(SqlState::LIMIT));
    }
    if new.name.is_empty() {
        let stem = match &new.columns[..] {
            [column] => format!("{table}_{column}_check"),
            _ => format!("{table}_check"),
        };
        let numbered = (1..=CHECKS).map(|number| format!("{stem}{number}"));
        new.name.extend([stem.clone()].into_iter().chain(numbered).find(|name| !is_taken(name)));
    }
    all.insert(all.partition_point(|check| check.name < new.name), new);
    Ok(())
}

/// The same constraint for columns that have got `new` names.
///
/// # Errors
/// If its condition is wrong with either names.
pub fn respelled(
    check: &Check,
    table: &str,
    old: &[Field],
    new: &[Field],
) -> Result<Check, SqlError> {
    let respell = || {
        let reads = bind_check(check, table, old)?.reads;
        let names = reads.iter().map(|(at, column)| (*at, &*new[*column].name)).collect();
        let read = BTreeSet::from_iter(reads.iter().map(|(_, column)| *column));
        let check = Check {
            condition: with_names(&check.condition, &names)?,
            columns: read.into_iter().map(|at| new[at].name.clone()).collect(),
            ..check.clone()
        };
        bind_check(&check, "", new).map(|_| check)
    };
    fuel::run(Budget::NEW, respell)?
}

/// Replaces the names that begin at some places, with all their dotted parts.
fn with_names(text: &str, names: &BTreeMap<Location, &str>) -> Result<String, SqlError> {
    let mut tokens = syntax::words(text)?.into_iter().peekable();
    let (offsets, mut done, mut new) = (Offsets::of(text), 0, String::new());
    while let Some(first) = tokens.next() {
        let Some(name) = names.get(&first.span.start) else { continue };
        let mut end = first.span.end;
        while tokens.next_if(|next| next.token == Token::Period).is_some() {
            end = tokens.next().map_or(end, |last| last.span.end);
        }
        new += &text[done..offsets.at(first.span.start)];
        done = offsets.at(end);
        // A name in quotes may touch a keyword.
        let is_word = |c: char| c.is_alphanumeric() || c == '_';
        new.extend(new.ends_with(is_word).then_some(' '));
        new.push_str(&identifier(name));
        new.extend(text[done..].starts_with(is_word).then_some(' '));
    }
    Ok(new + &text[done..])
}
