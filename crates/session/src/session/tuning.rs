//! `CREATE INDEX`, `DROP INDEX` and `ANALYZE`. No answer depends on them, so they are checked and change nothing.

use cortado_engine::sql::{Query, SqlState};

use super::{Session, Turn, work_of};
use crate::answer::Answer;
use crate::error::Error;
use crate::listener::Event;

const NO_INDEXES: &str = "tables have no indexes beside their primary keys";

impl Session {
    pub(super) async fn create_index(
        &mut self,
        turn: Turn<'_>,
        indexed: &Query,
    ) -> Result<Answer, Error> {
        self.describe_work(turn, &work_of(indexed)).await?;
        turn.listener.tell(Event::Warning(&format!("{NO_INDEXES}, so nothing was made")));
        Ok(Answer::Unchanged)
    }

    /// Each write keeps the statistics of its table up to date.
    pub(super) async fn analyze(
        &mut self,
        turn: Turn<'_>,
        tables: &[Query],
    ) -> Result<Answer, Error> {
        for table in tables {
            self.describe_work(turn, &work_of(table)).await?;
        }
        Ok(Answer::Unchanged)
    }

    pub(super) fn drop_index(turn: Turn<'_>, if_exists: bool) -> Result<Answer, Error> {
        if !if_exists {
            return Err(Error::coded(
                SqlState::UNDEFINED_OBJECT,
                format!("{NO_INDEXES}; write DROP INDEX IF EXISTS"),
            ));
        }
        turn.listener.tell(Event::Note(&format!("{NO_INDEXES}, so nothing was dropped")));
        Ok(Answer::Unchanged)
    }
}
