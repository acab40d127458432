//! What names stand for, and what a bound query is.

use cortado_expr::{NodeId, fuel};
use cortado_logical::{ColumnId, Relation, SortKey, Top};
use cortado_types::{SqlState, Type};
use sqlparser::ast::{Cte, Ident};
use sqlparser::tokenizer::Span;

use super::error::{Binding, coded, unknown, wrong};
use crate::Unprepared;

/// The greatest `LIMIT` or `OFFSET`. Their sum can't overflow.
const ALL_ROWS: u64 = i64::MAX.cast_unsigned();

/// A bound query.
pub(super) struct Rows {
    /// It also has the columns of `order`.
    pub(super) relation: Relation,
    pub(super) columns: Vec<Column>,
    pub(super) order: Vec<SortKey>,
    /// Not yet a part of the relation.
    pub(super) offset: u64,
    /// Not yet a part of the relation.
    pub(super) limit: Option<u64>,
}

/// A column of a query.
#[derive(Clone)]
pub(super) struct Column {
    pub(super) name: String,
    pub(super) id: ColumnId,
    /// The `NULL` or text that it has in every row. Such a column takes the type of what it meets.
    pub(super) literal: Option<NodeId>,
}

impl Rows {
    pub(super) const fn new(relation: Relation, columns: Vec<Column>) -> Self {
        Self { relation, columns, order: Vec::new(), offset: 0, limit: None }
    }

    pub(super) fn ids(&self) -> Vec<ColumnId> {
        self.columns.iter().map(|column| column.id).collect()
    }

    /// Its order, and then all other columns.
    pub(super) fn total_order(&self) -> Vec<SortKey> {
        fuel::spend(self.columns.len() * self.order.len() / 32);
        let others = self.ids().into_iter();
        let others = others.filter(|id| self.order.iter().all(|key| key.column != *id));
        self.order.iter().copied().chain(others.map(SortKey::ascending)).collect()
    }

    /// The same rows, with `LIMIT` and `OFFSET` in the relation.
    pub(super) fn cut(self) -> Self {
        if self.limit.is_none() && self.offset == 0 {
            return self;
        }
        let by = self.total_order();
        self.cut_by(by, false)
    }

    pub(super) fn cut_by(self, by: Vec<SortKey>, all_ties: bool) -> Self {
        let n = self.limit.unwrap_or(ALL_ROWS);
        let top = Top { per: Vec::new(), by, offset: self.offset, n, all_ties };
        let relation = Relation::Top { input: Box::new(self.relation), top };
        Self { relation, offset: 0, limit: None, ..self }
    }
}

/// A column, and where an expression names it.
#[derive(Clone, Copy)]
pub(super) struct Read {
    pub(super) column: ColumnId,
    pub(super) at: Span,
}

/// Whether one of these reads is of a column of the relation.
pub(super) fn depends(reads: &[Read], on: &Relation) -> bool {
    let mut columns = on.columns();
    columns.sort_unstable();
    reads.iter().any(|read| columns.binary_search(&read.column).is_ok())
}

/// The candidates that a name stands for. If none has exactly this name and it has no quotes, case does not count.
pub(super) fn matching<T>(
    name: &Ident,
    candidates: impl IntoIterator<Item = T>,
    name_of: impl Fn(&T) -> &str,
) -> Vec<T> {
    let alike = candidates.into_iter().filter(|other| are_alike(name_of(other), &name.value));
    let (exact, alike): (Vec<_>, Vec<_>) = alike.partition(|other| name_of(other) == name.value);
    if exact.is_empty() && name.quote_style.is_none() { alike } else { exact }
}

fn are_alike(one: &str, other: &str) -> bool {
    fuel::spend(1 + one.len().min(other.len()) / 32);
    match one.is_ascii() && other.is_ascii() {
        true => one.eq_ignore_ascii_case(other),
        false => {
            one.chars().flat_map(char::to_lowercase).eq(other.chars().flat_map(char::to_lowercase))
        }
    }
}

/// The columns of a `FROM` clause, or of a part of one.
#[derive(Clone, Default)]
pub(super) struct Scope(pub(super) Vec<Entry>);

/// A column of a scope.
#[derive(Clone, Default)]
pub(super) struct Entry {
    /// Empty if it has no table with a name.
    pub(super) table: String,
    pub(super) written: Written,
    pub(super) name: String,
    pub(super) id: ColumnId,
    /// Whether `USING` has replaced it, so that it needs the name of its table.
    pub(super) is_merged: bool,
    /// Whether it is the only value of a function, so that the name of its table stands for it.
    pub(super) is_whole: bool,
}

/// How the table of a column has got its name.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) enum Written {
    /// By `AS`, or as the target of a change.
    #[default]
    Alias,
    Bare,
    /// With a schema, as the start of its keys.
    In(String),
}

impl Entry {
    pub(super) fn new(name: &str, id: ColumnId) -> Self {
        Self { name: name.to_owned(), id, ..Self::default() }
    }
}

impl Scope {
    /// A table without a name.
    pub(super) fn of_columns(columns: &[Column]) -> Self {
        Self(columns.iter().map(|column| Entry::new(&column.name, column.id)).collect())
    }

    /// The columns of `table.*` or of `*`.
    pub(super) fn of(&self, table: Option<&Ident>) -> Vec<&Entry> {
        match table {
            Some(table) => matching(table, &self.0, |entry| &entry.table),
            None => self.0.iter().filter(|entry| !entry.is_merged).collect(),
        }
    }

    pub(super) fn find(&self, table: Option<&Ident>, name: &Ident) -> Binding<Option<ColumnId>> {
        fuel::check().map_err(|message| wrong(message, name.span))?;
        let mut found = matching(name, self.of(table), |entry| &entry.name);
        if found.is_empty() && table.is_none() {
            found =
                matching(name, self.0.iter().filter(|entry| entry.is_whole), |entry| &entry.table);
        }
        match found[..] {
            [] => Ok(None),
            [entry] => Ok(Some(entry.id)),
            [first, second, ..] => {
                let hint = match first.table.is_empty() || first.table == second.table {
                    true => "give the columns or their tables different names with AS".to_owned(),
                    false => format!("write its table, as in {}.{name}", first.table),
                };
                let message = format!("column '{}' is ambiguous; {hint}", name.value);
                Err(coded(SqlState::AMBIGUOUS_COLUMN, message, name.span))
            }
        }
    }

    /// The column, which must be there.
    pub(super) fn get(&self, table: Option<&Ident>, name: &Ident) -> Binding<ColumnId> {
        self.find(table, name)?.ok_or_else(|| Env::Tables(self, &Env::Root).lacks(table, name))
    }
}

/// A query of `WITH RECURSIVE` that is being bound.
pub(super) struct OpenQuery {
    /// The address of its syntax, which tells it from others of its name.
    pub(super) address: usize,
    /// Where it may read itself: its number and its columns.
    pub(super) previous: Option<(usize, Vec<(String, Type)>)>,
}

/// What a part of a query can name, from the inside out.
#[derive(Clone, Copy)]
pub(super) enum Env<'e> {
    Root,
    Tables(&'e Scope, &'e Env<'e>),
    With(&'e [Cte], &'e Env<'e>),
    /// Queries that can name themselves and each other.
    Recursive(&'e [Cte], &'e Env<'e>),
}

impl<'e> Env<'e> {
    fn levels(self) -> impl Iterator<Item = Self> {
        std::iter::successors(Some(self), |env| match *env {
            Self::Root => None,
            Self::Tables(_, outer) | Self::With(_, outer) | Self::Recursive(_, outer) => {
                Some(*outer)
            }
        })
    }

    pub(super) fn scopes(self) -> impl Iterator<Item = &'e Scope> {
        self.levels().filter_map(|env| match env {
            Self::Tables(scope, _) => Some(scope),
            Self::Root | Self::With(..) | Self::Recursive(..) => None,
        })
    }

    pub(super) fn entries(self) -> impl Iterator<Item = &'e Entry> {
        self.scopes().flat_map(|scope| &scope.0)
    }

    /// The `WITH` queries from the inside out, each with what it can name itself.
    pub(super) fn queries(self) -> impl Iterator<Item = (&'e Cte, Self)> {
        let lists = self.levels().filter_map(|env| match env {
            Self::With(list, _) | Self::Recursive(list, _) => Some((list, env)),
            Self::Root | Self::Tables(..) => None,
        });
        lists.flat_map(|(list, env)| {
            list.iter().enumerate().map(move |(at, query)| match env {
                Self::With(_, outer) => (query, Self::With(&list[..at], outer)),
                _ => (query, env),
            })
        })
    }

    /// The innermost column of this name.
    pub(super) fn find(self, table: Option<&Ident>, name: &Ident) -> Binding<Option<ColumnId>> {
        self.scopes().find_map(|scope| scope.find(table, name).transpose()).transpose()
    }

    /// The error for a column that is not found.
    pub(super) fn lacks(self, table: Option<&Ident>, name: &Ident) -> Unprepared {
        let columns = self.scopes().flat_map(|scope| scope.of(table));
        let columns: Vec<_> = columns.map(|entry| entry.name.as_str()).collect();
        match table {
            Some(table) if columns.is_empty() => {
                let mut tables: Vec<_> = self.entries().map(|entry| entry.table.as_str()).collect();
                tables.retain(|table| !table.is_empty());
                tables.dedup();
                unknown("table", &table.value, &tables, table.span)
            }
            _ => unknown("column", &name.value, &columns, name.span),
        }
    }
}

/// One use of a stored table.
pub(super) struct Scanned {
    /// Its first column, by which scopes know it.
    pub(super) first: Option<ColumnId>,
    /// Its place in the plan.
    pub(super) table: usize,
    /// The column with the ids of its rows, if that is read.
    pub(super) row: Option<ColumnId>,
}
