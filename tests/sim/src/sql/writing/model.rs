//! Statements that change tables, each as SQL and as plain loops.

use std::collections::BTreeMap;

/// The names of the tables. All writers use the same ones.
pub(super) const TABLES: [&str; 2] = ["checking", "savings"];

/// A row of the columns `k` and `v`.
pub(super) type Row = (i64, i64);

/// All tables, by their names.
pub(super) type Database = BTreeMap<&'static str, Rows>;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rows {
    has_key: bool,
    sorted: Vec<Row>,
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
    /// Adds to the values of the keys up to this one.
    Add {
        up_to: i64,
        amount: i64,
    },
    Rekey {
        from: i64,
        to: i64,
    },
    Delete(i64),
    Select,
}

#[derive(Clone, Debug)]
pub(super) struct Statement {
    pub(super) table: &'static str,
    pub(super) action: Action,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    /// So many rows have changed.
    Changed(u64),
    /// Sorted.
    Rows(Vec<Row>),
    NoTable,
    NameTaken,
    KeyTaken,
}

impl Answer {
    /// Whether it rolls its transaction back.
    pub(super) fn is_error(&self) -> bool {
        !matches!(self, Self::Changed(_) | Self::Rows(_))
    }
}

impl Statement {
    pub(super) fn sql(&self) -> String {
        let table = self.table;
        match &self.action {
            Action::Create { has_key } => {
                let key = if *has_key { " PRIMARY KEY" } else { "" };
                format!("CREATE TABLE {table} (k bigint{key}, v bigint)")
            }
            Action::Drop => format!("DROP TABLE {table}"),
            Action::Truncate => format!("TRUNCATE {table}"),
            Action::Insert(rows, on_taken) => {
                let rows = Vec::from_iter(rows.iter().map(|(k, v)| format!("({k}, {v})")));
                let clause = match on_taken {
                    OnTaken::Fail => "",
                    OnTaken::Skip => " ON CONFLICT DO NOTHING",
                    OnTaken::Add => " ON CONFLICT (k) DO UPDATE SET v = t.v + excluded.v",
                };
                format!("INSERT INTO {table} AS t VALUES {}{clause}", rows.join(", "))
            }
            Action::Add { up_to, amount } => {
                format!("UPDATE {table} SET v = v + {amount} WHERE k <= {up_to}")
            }
            Action::Rekey { from, to } => format!("UPDATE {table} SET k = {to} WHERE k = {from}"),
            Action::Delete(key) => format!("DELETE FROM {table} WHERE k = {key}"),
            Action::Select => format!("SELECT k, v FROM {table}"),
        }
    }

    /// After an error, the database is of no more use.
    pub(super) fn apply(&self, database: &mut Database) -> Answer {
        let Some(Rows { has_key, sorted: rows }) = database.get_mut(self.table) else {
            let Action::Create { has_key } = self.action else { return Answer::NoTable };
            database.insert(self.table, Rows { has_key, sorted: Vec::new() });
            return Answer::Changed(0);
        };
        let mut changed = 0;
        match &self.action {
            Action::Create { .. } => return Answer::NameTaken,
            Action::Select => return Answer::Rows(rows.clone()),
            Action::Drop => {
                database.remove(self.table);
                return Answer::Changed(0);
            }
            Action::Truncate => changed = std::mem::take(rows).len(),
            Action::Delete(key) => changed = rows.extract_if(.., |(k, _)| k == key).count(),
            Action::Insert(new, on_taken) => {
                for (key, value) in new {
                    match (rows.iter_mut().find(|(k, _)| *has_key && k == key), on_taken) {
                        (Some(_), OnTaken::Skip) => continue,
                        (Some((_, v)), OnTaken::Add) => *v += value,
                        _ => rows.push((*key, *value)),
                    }
                    changed += 1;
                }
            }
            Action::Add { up_to, amount } => {
                for (_, v) in rows.iter_mut().filter(|(k, _)| k <= up_to) {
                    (*v, changed) = (*v + amount, changed + 1);
                }
            }
            Action::Rekey { from, to } => {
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
