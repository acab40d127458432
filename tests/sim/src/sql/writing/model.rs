//! The serial model: a database that runs one transaction at a time.

use std::collections::BTreeMap;

use super::answer::{Answer, Row};
use super::events::{self, CUSTOMERS, Events, KEPT, OnEvents, STREAMS};
use super::tables::{ACCOUNTS, Action, CREDITS, LINKED, NOTES, ORDERS, OnTaken, Rows, Tables};

#[derive(Clone, Debug)]
pub(super) enum Statement {
    Table(&'static str, Action),
    Stream(&'static str, OnEvents),
    /// Inserts an event into the first stream. If it is new, its customer pays, and the new balance is returned.
    Spend(Row),
    Savepoint,
    RollbackToSavepoint,
}

impl Statement {
    pub(super) fn sql(&self) -> String {
        match self {
            Self::Table(table, action) => action.sql(table),
            Self::Stream(stream, action) => action.sql(stream),
            Self::Spend(event) => format!(
                "WITH fresh AS ({} ON CONFLICT DO NOTHING RETURNING k, cost), \
                 paid AS (UPDATE {CREDITS} SET v = v - cost FROM fresh WHERE {CREDITS}.k = fresh.k RETURNING {CREDITS}.k, v) \
                 SELECT k, v FROM fresh LEFT JOIN paid USING (k)",
                events::insert(STREAMS[0], &[*event])
            ),
            Self::Savepoint => "SAVEPOINT mark".to_owned(),
            Self::RollbackToSavepoint => "ROLLBACK TO mark".to_owned(),
        }
    }

    pub(super) const fn is_change(&self) -> bool {
        match self {
            Self::Table(_, action) => !matches!(action, Action::Select | Action::Find { .. }),
            _ => self.changed_stream().is_some(),
        }
    }

    pub(super) const fn changed_stream(&self) -> Option<&'static str> {
        match self {
            Self::Stream(stream, action) if action.is_change() => Some(stream),
            Self::Spend(_) => Some(STREAMS[0]),
            _ => None,
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Database {
    tables: Tables,
    streams: BTreeMap<&'static str, Events>,
    /// Whether the streams have a short retention.
    retires: bool,
}

impl Database {
    pub(super) fn new(retires: bool) -> Self {
        Self { retires, ..Self::default() }
    }

    /// The database after a transaction, if that can give these answers.
    pub(super) fn replay(&self, answers: &[(Statement, Answer)]) -> Option<Self> {
        let (mut now, mut saved) = (self.clone(), None);
        for (statement, heard) in answers {
            match statement {
                Statement::Savepoint => saved = Some(now.clone()),
                Statement::RollbackToSavepoint => now = saved.clone()?,
                _ => now = now.after(statement, heard)?,
            }
        }
        Some(now)
    }

    /// No client knows when events are retired. So any bound will do that the retention allows.
    fn after(&self, statement: &Statement, heard: &Answer) -> Option<Self> {
        let stream = match statement {
            Statement::Stream(stream, _) => Some(*stream),
            _ => statement.changed_stream(),
        };
        let newest = stream.and_then(|stream| self.streams.get(stream)?.keys().next_back());
        let bound = newest.filter(|_| self.retires).map_or(0, |newest| newest - KEPT);
        (0..=bound.max(0)).find_map(|kept_from| {
            let mut after = self.clone();
            let answer = after.apply(statement, kept_from);
            let fits = match heard {
                Answer::Unheard => !answer.is_error(),
                // It has two faults. The commit refuses a retired event, and the check of the credit comes before.
                Answer::Overdrawn if answer == Answer::Retired => self.lacks_credit(statement),
                _ => answer == *heard,
            };
            fits.then_some(after)
        })
    }

    /// Whether a statement spends more than its customer has.
    fn lacks_credit(&self, statement: &Statement) -> bool {
        let (Statement::Spend((id, cost)), Some(credits)) = (statement, self.tables.get(CREDITS))
        else {
            return false;
        };
        credits.clone().charge(id % CUSTOMERS, *cost) == Answer::Overdrawn
    }

    /// After an error, the database is of no more use.
    fn apply(&mut self, statement: &Statement, kept_from: i64) -> Answer {
        match statement {
            Statement::Table(table, action) if LINKED.contains(table) => {
                apply_linked(action, table, &mut self.tables)
            }
            Statement::Table(table, action) => action.apply(table, &mut self.tables),
            Statement::Stream(stream, action) => {
                action.apply(self.streams.entry(stream).or_default(), kept_from)
            }
            Statement::Spend(event @ (id, cost)) => {
                let Some(credits) = self.tables.get_mut(CREDITS) else { return Answer::NoTable };
                let events = self.streams.entry(STREAMS[0]).or_default();
                match OnEvents::InsertFresh(vec![*event]).apply(events, kept_from) {
                    Answer::Rows(fresh) if !fresh.is_empty() => {
                        credits.charge(id % CUSTOMERS, *cost)
                    }
                    other => other,
                }
            }
            Statement::Savepoint | Statement::RollbackToSavepoint => Answer::Changed(0),
        }
    }
}

/// Like [`Action::apply`], for one of the tables with constraints.
fn apply_linked(action: &Action, table: &'static str, tables: &mut Tables) -> Answer {
    let column = |tables: &Tables, table, is_key: bool| {
        let rows = tables.get(table).into_iter().flat_map(|own: &Rows| &own.sorted);
        Vec::from_iter(rows.map(|(k, v)| if is_key { *k } else { *v }))
    };
    if let (ACCOUNTS, Action::Insert(new, OnTaken::Skip)) = (table, action)
        && column(tables, ACCOUNTS, false).contains(&new[0].1)
    {
        return Answer::Changed(0);
    }
    let answer = action.apply(table, tables);
    if let (ACCOUNTS, Some(orders)) = (table, tables.get_mut(ORDERS)) {
        match *action {
            Action::Delete(key) => orders.sorted.retain(|(_, v)| *v != key),
            Action::Rekey { from, to } => {
                orders.sorted.iter_mut().filter(|(_, v)| *v == from).for_each(|(_, v)| *v = to)
            }
            _ => {}
        }
    }
    let (keys, values) = (column(tables, ACCOUNTS, true), column(tables, ACCOUNTS, false));
    let dangles =
        |table, parents: &[i64]| column(tables, table, false).iter().any(|v| !parents.contains(v));
    match answer {
        _ if answer.is_error() => answer,
        _ if (0..values.len()).any(|at| values[..at].contains(&values[at])) => Answer::KeyTaken,
        _ if dangles(ORDERS, &keys) || dangles(NOTES, &values) => Answer::Dangling,
        _ => answer,
    }
}
