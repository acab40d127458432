//! Tables with a unique key, foreign keys and a sequence.

use rand::RngExt;
use rand::rngs::StdRng;

use super::answer::Answer;
use super::model::Statement;
use super::tables::{Action, OnTaken, Rows, Tables};

/// Its values are unique.
const ACCOUNTS: &str = "accounts";
/// Its values follow the keys of the accounts.
const ORDERS: &str = "orders";
/// Its values are those of accounts. The model lacks its key, which is a `serial`: a number that is given twice fails a statement.
const NOTES: &str = "notes";
pub(super) const LINKED: [&str; 3] = [ACCOUNTS, ORDERS, NOTES];
/// Keys and values are below this.
const FEW: i64 = 5;

/// What follows the type of a table's values.
pub(super) fn clauses(table: &str) -> &'static str {
    match table {
        ACCOUNTS => " UNIQUE",
        ORDERS => " REFERENCES accounts ON DELETE CASCADE ON UPDATE CASCADE",
        NOTES => " REFERENCES accounts (v), id bigserial PRIMARY KEY",
        _ => "",
    }
}

pub(super) fn create() -> Vec<Statement> {
    let accounts = Action::Insert((0..FEW).step_by(2).map(|k| (k, k)).collect(), OnTaken::Fail);
    let tables =
        LINKED.map(|table| Statement::Table(table, Action::Create { has_key: table != NOTES }));
    tables.into_iter().chain([Statement::Table(ACCOUNTS, accounts)]).collect()
}

pub(super) fn read() -> Vec<Statement> {
    LINKED.map(|table| Statement::Table(table, Action::Select)).into()
}

/// A transaction that may violate a constraint, alone or together with another one.
pub(super) fn drawn(rng: &mut StdRng) -> Vec<Statement> {
    let (count, reads) = (rng.random_range(0..4_usize).max(1), rng.random_bool(0.15));
    let change = |_| {
        let (k, v) = (rng.random_range(0..FEW), rng.random_range(0..FEW));
        let insert = |on_taken| Action::Insert(vec![(k, v)], on_taken);
        let (table, action) = match rng.random_range(0..14) {
            0..2 => (ACCOUNTS, insert(OnTaken::Fail)),
            2 => (ACCOUNTS, insert(OnTaken::Skip)),
            3 => (ACCOUNTS, Action::Charge { key: k, amount: v - FEW / 2, returns: false }),
            4 => (ACCOUNTS, Action::Rekey { from: k, to: v }),
            5..7 => (ACCOUNTS, Action::Delete(k)),
            7..9 => (ORDERS, insert(OnTaken::Skip)),
            9..12 => (NOTES, insert(OnTaken::Fail)),
            _ => (NOTES, Action::Delete(k)),
        };
        Statement::Table(table, action)
    };
    if reads { read() } else { (0..count).map(change).collect() }
}

/// Like [`Action::apply`], for one of these tables.
pub(super) fn apply(action: &Action, table: &'static str, tables: &mut Tables) -> Answer {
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
