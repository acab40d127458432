//! Gives a statement up at its `statement_timeout`, or when it is cancelled.

use cortado_engine::sql::{SqlState, Statement};
use cortado_protocol::job::JobState;
use futures_util::future::OptionFuture;

use super::{Session, Turn};
use crate::answer::Answer;
use crate::error::Error;
use crate::remote::catalog::unknown_outcome;

const LATE: &str = "the statement has taken longer than its statement_timeout";

impl Session {
    /// `COMMIT` is never interrupted.
    pub(super) async fn transact_in_time(
        &mut self,
        turn: Turn<'_>,
        cancelled: impl Future<Output = ()>,
    ) -> Result<Answer, Error> {
        let statement = turn.statement();
        let (may_end, limit) = (statement != Some(&Statement::Commit), self.variables.timeout());
        let why = tokio::select! {
            biased;
            answer = self.transact(turn) => return answer,
            Some(()) = OptionFuture::from(limit.map(tokio::time::sleep)), if may_end => LATE,
            () = cancelled, if may_end => "the statement was cancelled",
        };
        self.fail_transaction();
        let has_loaded =
            self.cancel().await?.is_some_and(|of| of.state == JobState::Done && of.job.is_load());
        if has_loaded || statement.is_some_and(Statement::changes_streams) {
            return Err(unknown_outcome(why));
        }
        let late = Error::Ended(SqlState::CANCELLED.tag(format!("{why}, and has changed nothing")));
        Err(self.give_up(late).await)
    }
}
