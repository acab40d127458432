//! `CREATE INDEX`, `DROP INDEX` and `ANALYZE`. No answer depends on them, so they are checked and change nothing.

use cortado_engine::sql::{Query, SqlState};
use cortado_sdk::Error;

use crate::work::work_of;
use crate::{Answer, Run, StatementContext};

const NO_INDEXES: &str = "tables have no indexes beside their primary keys";

pub(super) async fn create_index(run: &mut Run<'_>, indexed: &Query) -> Result<Answer, Error> {
    run.describe_work(&work_of(indexed)).await?;
    run.cx.warn(&format!("{NO_INDEXES}, so nothing was made"));
    Ok(Answer::Unchanged)
}

/// Each write keeps the statistics of its table up to date.
pub(super) async fn analyze(run: &mut Run<'_>, tables: &[Query]) -> Result<Answer, Error> {
    for table in tables {
        run.describe_work(&work_of(table)).await?;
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
