//! Gives the names of a statement their schemas, by the search path. The planner does that for the names in its queries.

use cortado_engine::sql::{PUBLIC, SqlState, Statement};
use cortado_sdk::Error;

use crate::Run;

/// The statement with whole names; `None` if it stays as it is. The right to create something is checked, too.
pub(super) async fn qualify(run: &mut Run<'_>) -> Result<Option<Statement>, Error> {
    let (written, path) =
        (run.cx.statement().filter(|_| run.cx.qualified.is_none()), run.cx.search_path());
    let Some(written) = written.filter(|written| path.is_some() || written.definition().is_some())
    else {
        return Ok(None);
    };
    let (mut statement, creates, is_of_streams) =
        (written.clone(), creates(written), written.changes_streams());
    for name in statement.names_mut() {
        *name = match (name.strip_prefix(PUBLIC), &path) {
            // No temporary table hides these.
            (Some(bare), _) if creates || is_of_streams => bare.to_owned(),
            (None, Some(path)) if creates && !name.contains('.') => {
                run.txn.in_each(path, name).await?.into_iter().next().ok_or_else(|| {
                    let message =
                        "the search_path has no schema that you may use, so the new name needs one";
                    Error::coded(SqlState::NO_SUCH_SCHEMA, message)
                })?
            }
            _ => run.txn.in_path(path.as_deref(), name).await?.into_owned(),
        };
        // The stream of a materialized view decides about that name.
        if creates && !matches!(written, Statement::CreateView(_)) {
            run.txn.check_create(name).await?;
        }
    }
    Ok(Some(statement))
}

const fn creates(statement: &Statement) -> bool {
    matches!(
        statement,
        Statement::CreateTable(_)
            | Statement::CreateSequence { .. }
            | Statement::CreateQuery { .. }
            | Statement::CreateStream(_)
            | Statement::CreateView(_)
    )
}
