//! Runs statements in transactions, and runs them again after a conflict.
//!
//! The statements since `BEGIN` run again at `COMMIT`. If each gives the answer that the caller has seen, the caller can't
//! tell.

use cortado_engine::sql::{Lifetime, SqlState, Statement};
use cortado_protocol::JobId;
use cortado_protocol::job::{JobState, JobStatus};
use cortado_sdk::{Error, Reply};
use futures_util::future::OptionFuture;

use super::block::{Block, Given, fingerprint};
use super::{Call, Session};
use crate::idempotency::{Answers, check_repeatable, recall, remember};
use crate::remote::catalog::unknown_outcome;
use crate::runner::Intake;
use crate::statements::tables::compaction::compact_crowded;
use crate::statements::tables::integrity::check_suspects;
use crate::statements::tables::returning::refuse_returning;
use crate::statements::vacuum::vacuum;
use crate::transaction::attempts::Attempts;
use crate::{Answer, Event, StatementContext};

const OVERTAKEN: &str = "what this transaction has read has changed; nothing was stored, so run it again. It helps to read streams, views and rows FOR UPDATE first";
const LATE: &str = "the statement has taken longer than its statement_timeout";

impl Session {
    /// Whether `BEGIN` waits for its end.
    #[must_use]
    pub const fn is_in_transaction(&self) -> bool {
        self.block.is_some()
    }

    /// Whether a transaction waits for `ROLLBACK`.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        self.block.as_ref().is_some_and(|block| block.has_failed)
    }

    /// A script could not be parsed. So a transaction that has begun can only be rolled back.
    pub fn fail_transaction(&mut self) {
        self.block.iter_mut().for_each(|block| block.has_failed = true);
    }

    /// Gives a statement up at its `statement_timeout`, or when it is cancelled. `COMMIT` is never interrupted.
    pub(super) async fn transact_in_time(
        &mut self,
        call: Call<'_>,
        cancelled: impl Future<Output = ()>,
    ) -> Result<Answer, Error> {
        let Some(statement) = call.statement() else { return Ok(Answer::Unchanged) };
        let (may_end, limit) = (*statement != Statement::Commit, self.env.variables.timeout());
        self.txn.set_lock_timeout(self.env.variables.lock_timeout());
        let why = tokio::select! {
            biased;
            answer = self.transact_boxed(call, statement) => return answer,
            Some(()) = OptionFuture::from(limit.map(tokio::time::sleep)), if may_end => LATE,
            () = cancelled, if may_end => "the statement was cancelled",
        };
        self.fail_transaction();
        let has_loaded = |status: JobStatus| status.state == JobState::Done && status.job.is_load();
        if self.cancel().await?.is_some_and(has_loaded) || statement.changes_streams() {
            return Err(unknown_outcome(why));
        }
        let late =
            Error::Ended(SqlState::CANCELLED.with(format!("{why}, and has changed nothing")));
        Err(self.runner.give_up(&mut self.txn, late).await)
    }

    fn transact_boxed<'a>(
        &'a mut self,
        call: Call<'a>,
        statement: &'a Statement,
    ) -> Reply<'a, Answer> {
        Box::pin(self.transact(call, statement))
    }

    async fn transact(&mut self, call: Call<'_>, statement: &Statement) -> Result<Answer, Error> {
        let in_vain = |why| {
            call.listener.tell(Event::Warning(why));
            Ok(Answer::Unchanged)
        };
        self.end_unless_in_block();
        self.runner.performed = Default::default();
        if !matches!(statement, Statement::Rollback | Statement::Set(..) | Statement::Discard(_)) {
            self.runner.effects.locks.check().inspect_err(|_| self.fail_transaction())?;
        }
        if statement.is_change() {
            self.txn.check_writer().inspect_err(|_| self.fail_transaction())?;
        }
        let cx = self.lend(call).cx;
        check_repeatable(cx)?;
        if cx.env.options.detach {
            refuse_returning(cx, "with --detach")?;
        }
        if self.block.is_none()
            && statement.is_change()
            && let Some(answer) = Box::pin(self.autocommit_in_group(call)).await?
        {
            return Ok(answer);
        }
        if statement.is_change() || matches!(statement, Statement::Vacuum(_)) {
            self.txn.enter_slow_queue().await?;
        }
        match (statement, &self.block) {
            (Statement::Begin { .. }, Some(_)) => in_vain("a transaction has begun already"),
            (Statement::Commit | Statement::Rollback, None) => in_vain("no transaction has begun"),
            (Statement::Begin { is_read_only }, None) => self.begin(call, *is_read_only).await,
            (Statement::Commit, Some(block)) if !block.has_failed => self.commit(call).await,
            (Statement::Commit | Statement::Rollback, Some(block)) => {
                (self.env.variables, self.block) = (block.variables.clone(), None);
                self.txn.end();
                self.txn.free().await;
                let failed = "a statement has failed, so the transaction is rolled back";
                (*statement == Statement::Rollback)
                    .then_some(Answer::RolledBack)
                    .ok_or_else(|| Error::coded(SqlState::FAILED_TRANSACTION, failed))
            }
            (_, Some(_)) => self.run_in_block(call, statement).await,
            (Statement::Vacuum(name), None) => vacuum(&mut self.lend(call), name.as_deref()).await,
            (_, None) => self.autocommit(call, statement.is_change()).await,
        }
    }

    /// Runs a statement in a transaction of its own.
    async fn autocommit(&mut self, call: Call<'_>, is_change: bool) -> Result<Answer, Error> {
        let mut attempts = Attempts::new(is_change);
        loop {
            let outcome = match self.run_and_commit(call, is_change).await {
                Err(error) => Err(self.runner.give_up(&mut self.txn, error).await),
                outcome => outcome,
            };
            let error = outcome.as_ref().err();
            if !attempts.again(&mut self.txn, error).await? {
                // Its job may have reported a complete result.
                let has_failed = error.is_some_and(|error| !matches!(error, Error::Unreachable(_)));
                if has_failed && self.runner.intake.files != 0 {
                    call.listener.tell(Event::Note("the statement has stored none of these rows"));
                }
                let (answer, crowded) = outcome?;
                compact_crowded(&mut self.lend(call), crowded).await;
                return Ok(answer);
            }
            call.listener.tell(Event::Again);
        }
    }

    /// Also returns the tables whose compaction is behind.
    async fn run_and_commit(
        &mut self,
        call: Call<'_>,
        is_change: bool,
    ) -> Result<(Answer, Vec<JobId>), Error> {
        self.runner.begin_statement(Intake::default());
        if !is_change {
            return Ok((self.run(call).await?, Vec::new()));
        }
        let run = &mut self.lend(call);
        if let Some(mut answers) = recall(run, call.at).await? {
            return Ok((answers.take(run.cx)?.unwrap_or(Answer::Unchanged), Vec::new()));
        }
        let (answer, mut answers) = (self.run(call).await?, Answers::default());
        let run = &mut self.lend(call);
        answers.add(run.cx, &answer)?;
        remember(run, call.at, &answers).await?;
        Ok((answer, run.commit_alone().await?))
    }

    async fn begin(&mut self, call: Call<'_>, is_read_only: bool) -> Result<Answer, Error> {
        let run = &mut self.lend(call);
        run.txn.begin_statement();
        run.txn.expect_busy_streams();
        run.txn.catalog().await?;
        self.block = Some(Block::new(run.cx, is_read_only, recall(run, call.at).await?));
        if is_read_only {
            self.env.variables.set_read_only();
        }
        Ok(Answer::Began)
    }

    async fn run_in_block(
        &mut self,
        call: Call<'_>,
        statement: &Statement,
    ) -> Result<Answer, Error> {
        let cx = StatementContext::new(&self.env, call.script, call.at);
        let recalled = self.block.get_or_insert_default().admit(cx, statement)?;
        self.runner.begin_statement(Intake::default());
        let mut answer = match recalled {
            Some(answer) => answer,
            None => match self.run(call).await {
                Err(error) if error.is_stale() && self.txn.has_streams() => {
                    Box::pin(self.run_at_later_moment(call)).await?
                }
                answer => answer?,
            },
        };
        // A block that begins with a lock sees all that the earlier holders have done, also to other rows.
        if let Some(is_unchanged) = self.txn.lock_rows().await?
            && (!is_unchanged || self.block.as_ref().is_some_and(Block::is_blank))
        {
            answer = Box::pin(self.run_at_later_moment(call)).await?;
            self.txn.catalog().await?.take_locks();
        }
        self.txn.drop_unlisted();
        let cx = StatementContext::new(&self.env, call.script, call.at);
        self.block.get_or_insert_default().record(cx, &self.runner, &answer)?;
        Ok(answer)
    }

    /// Moves a block whose cuts or locked rows are gone or ahead of it to a new moment, and runs its next statement there.
    async fn run_at_later_moment(&mut self, call: Call<'_>) -> Result<Answer, Error> {
        let (mut block, mut attempts) =
            (self.block.take().unwrap_or_default(), Attempts::new(false));
        let given = Given::of(&self.env, &self.runner);
        let mut outcome = Err(Error::stale());
        self.block = Some(block.stand_in());
        while outcome.as_ref().is_err_and(Error::is_stale)
            && attempts.again(&mut self.txn, outcome.as_ref().err()).await?
        {
            let is_same = if block.is_recalled() { Ok(true) } else { self.replay(&block).await };
            given.restore(&mut self.env, &mut self.runner);
            self.runner.begin_statement(Intake::default());
            outcome = match is_same {
                Ok(true) => self.run(call).await,
                Err(error) if error.is_stale() => Err(error),
                other => {
                    self.block = Some(block.stand_in());
                    return Err(other.err().unwrap_or_else(|| {
                        Error::Conflict(SqlState::SERIALIZATION.with(OVERTAKEN))
                    }));
                }
            };
        }
        // The savepoints of a moment that is given up are no place to return to.
        let replayed = self.block.take().filter(|_| !outcome.as_ref().is_err_and(Error::is_stale));
        block.take_savepoints(replayed.unwrap_or_default());
        self.block = Some(block);
        outcome
    }

    async fn commit(&mut self, call: Call<'_>) -> Result<Answer, Error> {
        let block = self.block.take().unwrap_or_default();
        self.block = Some(block.stand_in());
        let variables = self.env.variables.clone();
        let crowded = self.commit_block(call, &block).await;
        self.block = None;
        self.env.variables = if crowded.is_ok() { variables } else { block.variables };
        self.env.variables.end(Lifetime::Transaction);
        self.txn.end();
        compact_crowded(&mut self.lend(call), crowded?).await;
        Ok(Answer::Committed)
    }

    async fn commit_block(&mut self, call: Call<'_>, block: &Block) -> Result<Vec<JobId>, Error> {
        if Box::pin(self.commit_block_in_group(call, block)).await?.is_some() {
            return Ok(Vec::new());
        }
        let mut attempts = Attempts::new(true);
        loop {
            let outcome = self.try_commit(call, block, !attempts.is_first()).await;
            if !attempts.again(&mut self.txn, outcome.as_ref().err()).await? {
                return outcome?.ok_or_else(Error::stale);
            }
        }
    }

    /// `None` if a statement gives another answer now.
    async fn try_commit(
        &mut self,
        call: Call<'_>,
        block: &Block,
        replays: bool,
    ) -> Result<Option<Vec<JobId>>, Error> {
        let run = &mut self.lend(call);
        if block.is_recalled() {
            return Ok(Some(Vec::new()));
        }
        // The block may have moved to a moment that has its key. Its caller must have seen the rows of that request.
        if let Some(first) = recall(run, block.at).await? {
            return Ok(first.has_rows_of(&block.answers).then(Vec::new));
        }
        if replays && !self.replay(block).await? {
            return Ok(None);
        }
        self.check_deferred(call).await?;
        remember(&mut self.lend(call), block.at, &block.answers).await?;
        self.txn.commit().await.map(Some)
    }

    /// Checks the foreign keys that have waited for the commit.
    pub(super) async fn check_deferred(&mut self, call: Call<'_>) -> Result<(), Error> {
        if !self.txn.has_suspects() {
            return Ok(());
        }
        let checked = Box::pin(check_suspects(&mut self.lend(call), false)).await;
        checked.map_err(|error| self.txn.censored(error))
    }

    /// Runs the statements of a block again. Returns whether each gives the answer that the caller has seen.
    pub(super) async fn replay(&mut self, block: &Block) -> Result<bool, Error> {
        let Some(statements) = block.repeatable() else { return Ok(false) };
        self.block = Some(block.stand_in());
        for ran in statements {
            ran.given.restore(&mut self.env, &mut self.runner);
            self.runner.begin_statement(Intake { files: 0, ..ran.intake });
            match self.run(Call::silent(&ran.script, ran.at)).await {
                Ok(answer)
                    if fingerprint(&answer)? == ran.answer && self.runner.intake == ran.intake =>
                {
                    self.txn.drop_unlisted()
                }
                Err(error) if error.is_stale() || matches!(error, Error::Unreachable(_)) => {
                    return Err(error);
                }
                _ => return Ok(false),
            }
        }
        Ok(true)
    }
}
