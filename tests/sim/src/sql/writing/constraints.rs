//! Transactions on tables with a unique key, foreign keys and a sequence.

use rand::RngExt;
use rand::rngs::StdRng;

use super::model::Statement;
use super::tables::{ACCOUNTS, Action, LINKED, NOTES, ORDERS, OnTaken};

/// Keys and values are below this.
const FEW: i64 = 5;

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
