//! `statement_timeout`.

use cortado_engine::Type;
use cortado_engine::sql::{SqlState, Statement};
use cortado_protocol::job::JobState;

use super::{Session, Turn};
use crate::answer::Answer;
use crate::error::Error;
use crate::remote::catalog::unknown_outcome;
use crate::rows::Rows;

const LATE: &str = "the statement has taken longer than its statement_timeout";

impl Session {
    /// `COMMIT` is never interrupted.
    pub(super) async fn transact_in_time(&mut self, turn: Turn<'_>) -> Result<Answer, Error> {
        let statement = turn.statement();
        if self.timeout.is_zero() || statement == Some(&Statement::Commit) {
            return self.transact(turn).await;
        }
        if let Ok(answer) = tokio::time::timeout(self.timeout, self.transact(turn)).await {
            return answer;
        }
        let has_loaded =
            self.cancel().await?.is_some_and(|of| of.state == JobState::Done && of.job.is_load());
        if has_loaded || statement.is_some_and(Statement::changes_streams) {
            return Err(unknown_outcome(LATE));
        }
        let late =
            Error::Ended(SqlState::CANCELLED.tag(format!("{LATE}, and has changed nothing")));
        Err(self.give_up(late).await)
    }

    /// The limit in its largest whole unit, as PostgreSQL shows it.
    pub(super) fn show_timeout(&self) -> Result<Answer, Error> {
        let units = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "min"), (1_000, "s"), (1, "ms")];
        let millis = self.timeout.as_millis();
        let unit = units.into_iter().find(|(size, _)| millis > 0 && millis.is_multiple_of(*size));
        let text = unit.map_or("0".to_owned(), |(size, name)| format!("{}{name}", millis / size));
        Rows::of(&self.options.temporary, &[("statement_timeout", Type::Text)], [vec![Some(text)]])
            .map(Answer::Rows)
    }
}
