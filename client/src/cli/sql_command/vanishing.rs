//! Without a cluster, tables end with the command. So a script may use them only as steps towards a result.

use std::collections::BTreeSet;

use cortado_engine::sql::{NewTable, OUTLINE_BYTES, Statement, TableChange, outline};

use crate::Error;

/// Checks that a script which has run without a cluster has shown or exported what it has stored.
pub(super) fn check(statements: &[Statement]) -> Result<(), Error> {
    let Some(name) = vanishing(statements) else { return Ok(()) };
    Err(Error::bad_input(format!(
        "nothing is stored: without a cluster, '{name}' ends with this command, and no later statement shows or \
         exports it. Name a cluster with --cluster or CORTADO_CLUSTER, or write CREATE TEMPORARY TABLE"
    )))
}

/// The last change that leads to no result. Rows need a later result that reads them; any one serves a definition.
fn vanishing(statements: &[Statement]) -> Option<String> {
    let steps = Vec::from_iter(committed(statements).into_iter().map(Step::of));
    // Nobody counts on these.
    let mut passing = BTreeSet::from_iter(steps.iter().filter_map(|step| step.temporary.clone()));
    let (mut shown, mut has_result) = (BTreeSet::new(), false);
    for step in steps.iter().rev() {
        match step.statement {
            Statement::Drop { .. } | Statement::DropSequence { .. } => {
                passing.extend(step.targets.iter().cloned());
            }
            Statement::ShowTables => {
                has_result = true;
                shown.extend(steps.iter().flat_map(|step| step.targets.iter().cloned()));
            }
            statement if statement.is_change() => {
                let is_used = |name: &String| {
                    passing.contains(name)
                        || has_result && (!step.has_rows() || shown.contains(name))
                };
                if let Some(name) = step.targets.iter().find(|name| !is_used(name)) {
                    return Some(name.clone());
                }
            }
            statement if statement.has_rows() || matches!(statement, Statement::Copy { .. }) => {
                has_result = true;
                show(&steps, step, &mut shown);
            }
            _ => {}
        }
    }
    None
}

/// Those that no `ROLLBACK` takes back, and all that only show.
fn committed(statements: &[Statement]) -> Vec<&Statement> {
    let (mut kept, mut begun) = (Vec::new(), None);
    for statement in statements {
        match statement {
            Statement::Begin { .. } => begun = begun.or(Some(kept.len())),
            Statement::Commit => begun = None,
            Statement::Rollback => {
                let block: Vec<&Statement> = kept.split_off(begun.take().unwrap_or(kept.len()));
                kept.extend(block.into_iter().filter(|statement| !statement.is_change()));
            }
            _ => kept.push(statement),
        }
    }
    kept
}

/// Adds the names that a result reads, and those that the script has used to make these.
fn show(steps: &[Step<'_>], result: &Step<'_>, shown: &mut BTreeSet<String>) {
    let mut open = Vec::from_iter(result.words.iter().chain(&result.targets));
    while let Some(name) = open.pop() {
        if shown.insert(name.clone()) {
            open.extend(
                steps
                    .iter()
                    .filter(|step| step.makes(name))
                    .flat_map(|step| step.words.iter().chain(&step.targets)),
            );
        }
    }
}

/// A statement with its names, which are in lower case and have no schema.
struct Step<'s> {
    statement: &'s Statement,
    /// What it creates, changes or drops.
    targets: BTreeSet<String>,
    /// The temporary table or view that it creates.
    temporary: Option<String>,
    /// All that may name something that it reads or references.
    words: BTreeSet<String>,
}

impl<'s> Step<'s> {
    fn of(statement: &'s Statement) -> Self {
        let targets = statement.clone().names_mut().into_iter().map(|name| bare(name)).collect();
        let temporary = match statement {
            Statement::CreateTable(NewTable { name, temporary: Some(_), .. })
            | Statement::CreateQuery { name, is_temporary: true, .. } => Some(bare(name)),
            _ => None,
        };
        let mut step = Self { statement, targets, temporary, words: BTreeSet::new() };
        step.read(statement);
        step
    }

    fn read(&mut self, statement: &Statement) {
        match statement {
            Statement::Describe(query)
            | Statement::Explain { query, .. }
            | Statement::CreateQuery { query, .. } => self.read_text(&query.text),
            Statement::Change(change) => change.others.iter().for_each(|text| self.read_text(text)),
            Statement::With(with) => {
                for part in with.parts() {
                    part.clause.iter().for_each(|text| self.read_text(text));
                    self.read(&part.statement);
                }
            }
            Statement::CreateTable(NewTable { later: changes, .. })
            | Statement::AlterTable { changes, .. } => {
                for change in changes {
                    match change {
                        TableChange::AddForeignKey(key) => _ = self.words.insert(bare(&key.table)),
                        TableChange::Rename(to) => _ = self.targets.insert(bare(to)),
                        _ => {}
                    }
                }
            }
            _ => {}
        }
        statement.clone().texts_mut().into_iter().for_each(|text| self.read_text(text));
    }

    fn read_text(&mut self, text: &str) {
        // An outline has no literals and no comments.
        let text = if text.len() <= OUTLINE_BYTES { outline(text, 0) } else { text.to_owned() };
        let quoted = text.split('"').skip(1).step_by(2);
        let plain = text.split(|c: char| !c.is_alphanumeric() && c != '_');
        self.words.extend(plain.chain(quoted).map(bare));
    }

    fn makes(&self, name: &String) -> bool {
        self.statement.is_change()
            && (self.targets.contains(name) || self.temporary.as_ref() == Some(name))
    }

    /// Whether it stores rows.
    fn has_rows(&self) -> bool {
        match self.statement {
            Statement::CreateTable(new) => new.constraints.is_empty(),
            Statement::Insert(_) | Statement::Change(_) | Statement::With(_) => true,
            _ => false,
        }
    }
}

fn bare(name: &str) -> String {
    name.rsplit(['.', ':']).next().unwrap_or(name).to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_leads_to_a_result_may_vanish() {
        let vanishes = |rest: &str| {
            let script = format!("CREATE TABLE t (n int PRIMARY KEY); {rest}");
            vanishing(&cortado_engine::sql::parse(&script).unwrap()).is_some()
        };
        for rest in [
            "",
            "INSERT INTO t VALUES (1)",
            "INSERT INTO t VALUES (1) RETURNING n",
            "BEGIN; INSERT INTO t VALUES (1); COMMIT",
            "INSERT INTO t FROM 't.csv'; SELECT 't is loaded', count(*) FROM 't.csv'",
            "INSERT INTO t VALUES (1); FROM t; UPDATE t SET n = 2",
            "CREATE TABLE u AS SELECT 1; FROM t",
            "INSERT INTO t VALUES (1); CREATE TABLE u AS FROM t; DROP TABLE t",
            "DROP TABLE t; CREATE TABLE t AS SELECT 1",
            "FROM t; CREATE VIEW v AS FROM t",
        ] {
            assert!(vanishes(rest), "{rest}");
        }
        for rest in [
            "DESCRIBE t",
            "SELECT * FROM information_schema.columns",
            "INSERT INTO t VALUES (1); SELECT * FROM public.\"T\"",
            "INSERT INTO t VALUES (1); COPY (FROM t) TO 'out.csv'; DROP TABLE t",
            "INSERT INTO t VALUES (1); CREATE TEMP TABLE u AS FROM t; FROM u",
            "CREATE VIEW v AS FROM t; INSERT INTO t VALUES (1); FROM v",
            "INSERT INTO t VALUES (1); ALTER TABLE t RENAME TO u; FROM u",
            "CREATE TABLE u (n int REFERENCES t); INSERT INTO t VALUES (1); INSERT INTO u VALUES (1); FROM u",
            "FROM t; BEGIN; INSERT INTO t VALUES (1); ROLLBACK",
            "FROM t; CREATE TEMP TABLE u (n int); INSERT INTO u VALUES (1)",
        ] {
            assert!(!vanishes(rest), "{rest}");
        }
    }
}
