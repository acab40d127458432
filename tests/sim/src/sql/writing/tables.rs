//! Statements that change tables, each as SQL and as plain loops.

use std::collections::BTreeMap;

use super::answer::{Answer, Row};

/// The names of the tables. All writers use the same ones.
pub(super) const TABLES: [&str; 2] = ["checking", "savings"];
/// The table whose values are balances, which must not fall below zero.
pub(super) const CREDITS: &str = "credits";
/// Its values are unique.
pub(super) const ACCOUNTS: &str = "accounts";
/// Its values follow the keys of the accounts.
pub(super) const ORDERS: &str = "orders";
/// Its values are those of accounts. The model lacks its key, which is a `serial`: a number that is given twice fails a statement.
pub(super) const NOTES: &str = "notes";
pub(super) const LINKED: [&str; 3] = [ACCOUNTS, ORDERS, NOTES];
/// The file that has the rows of a load.
pub(super) const FILE: &str = "rows.csv";

/// All tables, by their names.
pub(super) type Tables = BTreeMap<&'static str, Rows>;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rows {
    has_key: bool,
    pub(super) sorted: Vec<Row>,
}

impl Rows {
    /// Takes an amount from the balance of a key, and returns its row.
    pub(super) fn charge(&mut self, key: i64, amount: i64) -> Answer {
        match self.sorted.iter_mut().find(|(k, v)| *k == key && *v >= amount) {
            Some(row) => {
                row.1 -= amount;
                Answer::Rows(vec![*row])
            }
            None => Answer::Overdrawn,
        }
    }
}

/// What an `INSERT` does with a row whose key is taken.
#[derive(Clone, Copy, Debug)]
pub(super) enum OnTaken {
    Fail,
    Skip,
    Add,
}

/// What a statement does with its table.
#[derive(Clone, Debug)]
pub(super) enum Action {
    Create {
        has_key: bool,
    },
    Drop,
    Truncate,
    /// The rows have different keys.
    Insert(Vec<Row>, OnTaken),
    /// Inserts the rows of a file. That is a load unless the table has a key.
    Load(Vec<Row>),
    /// Adds to the values of the keys up to this one.
    Add {
        up_to: i64,
        amount: i64,
    },
    /// Subtracts from the value of one key, and may return its row.
    Charge {
        key: i64,
        amount: i64,
        returns: bool,
    },
    Rekey {
        from: i64,
        to: i64,
    },
    Delete(i64),
    Select,
    /// Reads one key, perhaps `FOR UPDATE`.
    Find {
        key: i64,
        locks: bool,
    },
}

impl Action {
    pub(super) fn sql(&self, table: &str) -> String {
        match self {
            Self::Create { has_key } => {
                let key = if *has_key { " PRIMARY KEY" } else { "" };
                let check = if table == CREDITS { " CHECK (v >= 0)" } else { clauses(table) };
                format!("CREATE TABLE {table} (k bigint{key}, v bigint{check})")
            }
            Self::Load(_) => format!("INSERT INTO {table} SELECT k, v FROM '{FILE}'"),
            Self::Drop => format!("DROP TABLE {table}"),
            Self::Truncate => format!("TRUNCATE {table}"),
            Self::Insert(rows, on_taken) => {
                let rows = Vec::from_iter(rows.iter().map(|(k, v)| format!("({k}, {v})")));
                let clause = match on_taken {
                    OnTaken::Fail => "",
                    OnTaken::Skip => " ON CONFLICT DO NOTHING",
                    OnTaken::Add => " ON CONFLICT (k) DO UPDATE SET v = t.v + excluded.v",
                };
                format!("INSERT INTO {table} AS t VALUES {}{clause}", rows.join(", "))
            }
            Self::Add { up_to, amount } => {
                format!("UPDATE {table} SET v = v + {amount} WHERE k <= {up_to}")
            }
            Self::Charge { key, amount, returns } => {
                let (sign, amount) = (if *amount < 0 { '+' } else { '-' }, amount.abs());
                let clause = if *returns { " RETURNING k, v" } else { "" };
                format!("UPDATE {table} SET v = v {sign} {amount} WHERE k = {key}{clause}")
            }
            Self::Find { key, locks } => {
                let clause = if *locks { " FOR UPDATE" } else { "" };
                format!("SELECT k, v FROM {table} WHERE k = {key}{clause}")
            }
            Self::Rekey { from, to } => format!("UPDATE {table} SET k = {to} WHERE k = {from}"),
            Self::Delete(key) => format!("DELETE FROM {table} WHERE k = {key}"),
            Self::Select => format!("SELECT k, v FROM {table}"),
        }
    }

    /// After an error, the tables are of no more use.
    pub(super) fn apply(&self, table: &'static str, tables: &mut Tables) -> Answer {
        let Some(Rows { has_key, sorted: rows }) = tables.get_mut(table) else {
            let Self::Create { has_key } = *self else { return Answer::NoTable };
            tables.insert(table, Rows { has_key, sorted: Vec::new() });
            return Answer::Changed(0);
        };
        let with_key =
            |rows: &[Row], key| Vec::from_iter(rows.iter().copied().filter(|(k, _)| *k == key));
        let mut changed = 0;
        match self {
            Self::Create { .. } => return Answer::NameTaken,
            Self::Select => return Answer::Rows(rows.clone()),
            Self::Find { key, .. } => return Answer::Rows(with_key(rows, *key)),
            Self::Charge { key, amount, returns } => {
                rows.iter_mut().filter(|(k, _)| k == key).for_each(|(_, v)| *v -= amount);
                let charged = with_key(rows, *key);
                if table == CREDITS && charged.iter().any(|(_, v)| *v < 0) {
                    return Answer::Overdrawn;
                } else if *returns {
                    return Answer::Rows(charged);
                }
                changed = charged.len();
            }
            Self::Drop => {
                tables.remove(table);
                return Answer::Changed(0);
            }
            Self::Truncate => changed = std::mem::take(rows).len(),
            Self::Delete(key) => changed = rows.extract_if(.., |(k, _)| k == key).count(),
            Self::Load(new) => {
                rows.extend(new);
                changed = new.len();
            }
            Self::Insert(_, OnTaken::Add) if !*has_key => return Answer::NoKey,
            Self::Insert(new, on_taken) => {
                for (key, value) in new {
                    match (rows.iter_mut().find(|(k, _)| *has_key && k == key), on_taken) {
                        (Some(_), OnTaken::Skip) => continue,
                        (Some((_, v)), OnTaken::Add) => *v += value,
                        _ => rows.push((*key, *value)),
                    }
                    changed += 1;
                }
            }
            Self::Add { up_to, amount } => {
                for (_, v) in rows.iter_mut().filter(|(k, _)| k <= up_to) {
                    (*v, changed) = (*v + amount, changed + 1);
                }
            }
            Self::Rekey { from, to } => {
                for (k, _) in rows.iter_mut().filter(|(k, _)| k == from) {
                    (*k, changed) = (*to, changed + 1);
                }
            }
        }
        rows.sort_unstable();
        match *has_key && rows.windows(2).any(|pair| pair[0].0 == pair[1].0) {
            true => Answer::KeyTaken,
            false => Answer::Changed(changed as u64),
        }
    }
}

/// What follows the type of a table's values.
fn clauses(table: &str) -> &'static str {
    match table {
        ACCOUNTS => " UNIQUE",
        ORDERS => " REFERENCES accounts ON DELETE CASCADE ON UPDATE CASCADE",
        NOTES => " REFERENCES accounts (v), id bigserial PRIMARY KEY",
        _ => "",
    }
}
