//! The words that end the answer to a statement. Drivers read their counts of rows from them.

use cortado_engine::sql::{Discarded, Statement};
use cortado_session::Answer;

pub(super) fn of_answer(statement: &Statement, answer: &Answer) -> String {
    match answer {
        Answer::RolledBack => "ROLLBACK".to_owned(),
        Answer::Rows(rows) => with_rows(statement, rows.count),
        Answer::Created { rows, .. }
        | Answer::Inserted { rows, .. }
        | Answer::Updated { rows, .. }
        | Answer::Deleted { rows, .. } => with_rows(statement, *rows),
        _ => with_rows(statement, 0),
    }
}

pub(super) fn with_rows(statement: &Statement, rows: u64) -> String {
    let words = match statement.main() {
        _ if matches!(statement, Statement::With(with) if with.is_merge) => {
            return format!("MERGE {rows}");
        }
        Statement::Lock { .. } => "LOCK TABLE",
        Statement::Insert(_) => return format!("INSERT 0 {rows}"),
        Statement::Change(change) if change.assignments.is_empty() => {
            return format!("DELETE {rows}");
        }
        Statement::Change(_) => return format!("UPDATE {rows}"),
        Statement::CopyIn(..) | Statement::CopyOut(..) => return format!("COPY {rows}"),
        Statement::Fetch(..) => return format!("FETCH {rows}"),
        Statement::Move(..) => return format!("MOVE {rows}"),
        Statement::Declare { .. } => "DECLARE CURSOR",
        Statement::Close(_) => "CLOSE CURSOR",
        Statement::DiscardTemporary => "DISCARD TEMP",
        Statement::CreateTable(new) if new.constraints.is_empty() => {
            return format!("SELECT {rows}");
        }
        other if let Some(words) = other.definition() => words,
        Statement::Truncate { .. } => "TRUNCATE TABLE",
        Statement::SetConstraints { .. } => "SET CONSTRAINTS",
        Statement::Analyze(_) => "ANALYZE",
        Statement::KeepExtension => "CREATE EXTENSION",
        Statement::Vacuum(_) => "VACUUM",
        Statement::Begin { .. } => "BEGIN",
        Statement::Commit => "COMMIT",
        Statement::Rollback | Statement::RollbackTo(_) => "ROLLBACK",
        Statement::Savepoint(_) => "SAVEPOINT",
        Statement::Release(_) => "RELEASE",
        Statement::Set(..) => "SET",
        Statement::Show(_) => "SHOW",
        Statement::Explain { .. } => "EXPLAIN",
        Statement::Discard(Discarded::Variables) => "RESET",
        Statement::Discard(Discarded::Portals) => "CLOSE CURSOR ALL",
        Statement::Discard(Discarded::Channels) => "UNLISTEN",
        Statement::Discard(Discarded::Prepared(None)) => "DEALLOCATE ALL",
        Statement::Discard(Discarded::Prepared(_)) => "DEALLOCATE",
        Statement::Discard(Discarded::All) => "DISCARD ALL",
        _ => return format!("SELECT {rows}"),
    };
    words.to_owned()
}
