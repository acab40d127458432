//! `CREATE INDEX`, `DROP INDEX` and `ANALYZE`. No answer depends on them, so they are checked and change nothing.

use cortado_engine::sql::{Query, SqlState};
use cortado_sdk::Error;

use crate::work::work_of;
use crate::{Answer, Planner, StatementContext, Transaction};

const NO_INDEXES: &str = "tables have no indexes beside their primary keys";

pub(super) async fn create_index(
    txn: &mut Transaction,
    planner: &mut Planner,
    cx: StatementContext<'_>,
    indexed: &Query,
) -> Result<Answer, Error> {
    planner.describe_work(txn, cx, &work_of(indexed)).await?;
    cx.warn(&format!("{NO_INDEXES}, so nothing was made"));
    Ok(Answer::Unchanged)
}

/// Each write keeps the statistics of its table up to date.
pub(super) async fn analyze(
    txn: &mut Transaction,
    planner: &mut Planner,
    cx: StatementContext<'_>,
    tables: &[Query],
) -> Result<Answer, Error> {
    for table in tables {
        planner.describe_work(txn, cx, &work_of(table)).await?;
    }
    Ok(Answer::Unchanged)
}

pub(super) fn drop_index(cx: StatementContext<'_>, if_exists: bool) -> Result<Answer, Error> {
    if !if_exists {
        let message = format!("{NO_INDEXES}; write DROP INDEX IF EXISTS");
        return Err(Error::coded(SqlState::UNDEFINED_OBJECT, message));
    }
    cx.note(&format!("{NO_INDEXES}, so nothing was dropped"));
    Ok(Answer::Unchanged)
}
