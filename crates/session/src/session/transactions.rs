//! Runs statements in transactions, and runs them again after a conflict.
//!
//! The statements since `BEGIN` run again at `COMMIT`. If each gives the answer that the caller has seen, the caller can't
//! tell. From the third attempt on, a transaction reserves its tables, so that short ones can't starve it.

use std::hash::Hasher;
use std::io::BufRead;
use std::time::Instant;

use cortado_engine::sql::{Lifetime, Parameter, SqlState, Statement};
use cortado_protocol::{ContentHasher, JobId};
use serde_json::{Value, json};

use super::correcting::not_atomic;
use super::returning::refuse_returning;
use super::{Block, Intake, Ran, Session, Turn};
use crate::answer::Answer;
use crate::error::Error;
use crate::listener::Event;

/// The attempts without a reservation.
const OPTIMISTIC: usize = 2;
/// So many attempts are made however long they take.
const ATTEMPTS: usize = 5;

/// Most bytes of the statements that are kept to run again.
const REPEATED_BYTES: usize = 16 << 20;
/// What the open file of a `COPY` counts as.
const INPUT_BYTES: usize = 1 << 20;

/// The attempts of one transaction.
pub(super) struct Attempts {
    made: usize,
    began: Instant,
    may_reserve: bool,
}

impl Attempts {
    pub(super) fn new(may_reserve: bool) -> Self {
        Self { made: 0, began: Instant::now(), may_reserve }
    }
}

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

    pub(super) async fn transact(&mut self, turn: Turn<'_>) -> Result<Answer, Error> {
        let Some(statement) = turn.statement() else {
            return Ok(Answer::Unchanged);
        };
        let in_vain = |why| {
            turn.listener.tell(Event::Warning(why));
            Ok(Answer::Unchanged)
        };
        self.end_unless_in_block();
        self.check_repeatable(turn)?;
        if self.options.detach {
            refuse_returning(turn, "with --detach")?;
        }
        if statement.is_change() || matches!(statement, Statement::Vacuum(_)) {
            self.backend.lengthen().await?;
        }
        match (statement, &self.block) {
            (Statement::Begin { .. }, Some(_)) => in_vain("a transaction has begun already"),
            (Statement::Commit | Statement::Rollback, None) => in_vain("no transaction has begun"),
            (Statement::Begin { is_read_only }, None) => self.begin(turn, *is_read_only).await,
            (Statement::Commit, Some(block)) if !block.has_failed => self.commit(turn).await,
            (Statement::Commit | Statement::Rollback, Some(block)) => {
                (self.variables, self.block) = (block.variables.clone(), None);
                self.backend.end();
                let failed = "a statement has failed, so the transaction is rolled back";
                (*statement == Statement::Rollback)
                    .then_some(Answer::RolledBack)
                    .ok_or_else(|| Error::coded(SqlState::FAILED_TRANSACTION, failed))
            }
            (_, Some(_)) => self.in_block(turn, statement).await,
            (Statement::Vacuum(name), None) => self.vacuum(turn, name.as_deref()).await,
            (_, None) => self.alone(turn, statement.is_change()).await,
        }
    }

    /// Ends an attempt. Returns whether another one follows.
    pub(super) async fn again(
        &mut self,
        attempts: &mut Attempts,
        error: Option<&Error>,
    ) -> Result<bool, Error> {
        let touched = self.backend.end();
        let Some(remote) = self.backend.cluster() else { return Ok(false) };
        attempts.made += 1;
        let has_time =
            attempts.made < ATTEMPTS || attempts.began.elapsed() < remote.port.patience();
        if !(has_time && error.is_some_and(Error::is_stale)) {
            // A reservation also ends by itself.
            let _ = remote.catalog.reserve(Vec::new()).await;
            return Ok(false);
        }
        if attempts.may_reserve && attempts.made >= OPTIMISTIC {
            remote.catalog.reserve(touched).await?;
        }
        Ok(true)
    }

    async fn alone(&mut self, turn: Turn<'_>, is_change: bool) -> Result<Answer, Error> {
        let mut attempts = Attempts::new(is_change);
        loop {
            let outcome = match self.run_and_commit(turn, is_change).await {
                Err(error) => Err(self.give_up(error).await),
                outcome => outcome,
            };
            if !self.again(&mut attempts, outcome.as_ref().err()).await? {
                // Its job may have reported a complete result.
                if self.intake.files != 0
                    && outcome.as_ref().is_err_and(|error| !matches!(error, Error::Unreachable(_)))
                {
                    turn.listener.tell(Event::Note("the statement has stored none of these rows"));
                }
                let (answer, crowded) = outcome?;
                self.relieve(turn, crowded).await;
                return Ok(answer);
            }
            turn.listener.tell(Event::Again);
        }
    }

    async fn run_and_commit(
        &mut self,
        turn: Turn<'_>,
        is_change: bool,
    ) -> Result<(Answer, Vec<JobId>), Error> {
        (self.intake, self.own_load) = Default::default();
        if !is_change {
            return Ok((self.run(turn).await?, Vec::new()));
        }
        if let Some(mut answers) = self.recall(turn, turn.at).await? {
            return Ok((answers.remove(&turn.at).unwrap_or(Answer::Unchanged), Vec::new()));
        }
        let answer = self.run(turn).await?;
        self.remember(turn, turn.at, vec![(turn.at, seen(&answer)?)]).await?;
        Ok((answer, self.commit_alone(turn).await?))
    }

    async fn begin(&mut self, turn: Turn<'_>, is_read_only: bool) -> Result<Answer, Error> {
        self.begin_statement();
        self.backend.require_catalog().await?;
        let repeats = self.recall(turn, turn.at).await?;
        self.block = Some(Block {
            is_read_only,
            at: turn.at,
            repeats,
            variables: self.variables.clone(),
            ..Block::default()
        });
        Ok(Answer::Began)
    }

    /// The transaction counts as failed until the statement has ended well, since its caller may give it up.
    async fn in_block(&mut self, turn: Turn<'_>, statement: &Statement) -> Result<Answer, Error> {
        let block = self.block.get_or_insert_default();
        let is_known = block
            .ran
            .last()
            .is_some_and(|last| std::ptr::eq(last.script.text(), turn.script.text()));
        block.ran_bytes += 2 * size_of::<Ran>()
            + if is_known { 0 } else { turn.script.text().len() }
            + self.options.parameters.iter().map(bytes_of).sum::<usize>()
            + self.input.as_ref().map_or(0, |_| INPUT_BYTES);
        block.is_unrepeatable |= block.has_failed || block.ran_bytes > REPEATED_BYTES;
        if std::mem::replace(&mut block.has_failed, true)
            && !matches!(statement, Statement::RollbackTo(_))
        {
            return Err(Error::coded(
                SqlState::FAILED_TRANSACTION,
                "a statement of this transaction has failed; end it with ROLLBACK",
            ));
        }
        if statement.changes_streams() || matches!(statement, Statement::Vacuum(_)) {
            return Err(Error::coded(
                SqlState::IN_TRANSACTION,
                "ROLLBACK could not take this statement back; run it outside of the transaction",
            ));
        }
        if statement.is_change() && block.is_read_only {
            return Err(Error::coded(SqlState::READ_ONLY, "this transaction is READ ONLY"));
        }
        self.intake = Intake::default();
        let answer = match block.repeats.as_mut().filter(|_| statement.is_change()) {
            Some(answers) => answers.remove(&turn.at).unwrap_or(Answer::Unchanged),
            None => self.run(turn).await?,
        };
        self.backend.drop_unlisted();
        let block = self.block.get_or_insert_default();
        if block.events.is_some() && self.backend.transaction().await?.commit().is_some() {
            return Err(not_atomic());
        }
        if !block.is_unrepeatable || self.idempotency_key.is_some() {
            block.ran.push(Ran {
                script: turn.script.clone(),
                at: turn.at,
                parameters: self.options.parameters.clone(),
                variables: self.variables.clone(),
                input: self.input.take(),
                intake: self.intake,
                answer: seen(&answer)?,
            });
        }
        block.has_failed = false;
        Ok(answer)
    }

    async fn commit(&mut self, turn: Turn<'_>) -> Result<Answer, Error> {
        let block =
            self.block.replace(Block { has_failed: true, ..Block::default() }).unwrap_or_default();
        let variables = self.variables.clone();
        let crowded = match block.events.clone() {
            Some(events) => match self.store_events(turn, events).await {
                // Beside events, a transaction can have changed only temporary tables.
                Ok(()) => self.backend.commit().await,
                Err(error) => Err(error),
            },
            None => self.commit_block(turn, &block).await,
        };
        (self.variables, self.block) =
            (if crowded.is_ok() { variables } else { block.variables }, None);
        self.variables.end(Lifetime::Transaction);
        self.backend.end();
        self.relieve(turn, crowded?).await;
        Ok(Answer::Committed)
    }

    async fn commit_block(&mut self, turn: Turn<'_>, block: &Block) -> Result<Vec<JobId>, Error> {
        let mut attempts = Attempts::new(true);
        loop {
            let outcome = self.try_commit(turn, block, attempts.made > 0).await;
            if !self.again(&mut attempts, outcome.as_ref().err()).await? {
                return outcome?.ok_or_else(Error::stale);
            }
        }
    }

    /// `None` if a statement gives another answer now.
    async fn try_commit(
        &mut self,
        turn: Turn<'_>,
        block: &Block,
        replays: bool,
    ) -> Result<Option<Vec<JobId>>, Error> {
        if block.repeats.is_some() || replays && self.recall(turn, block.at).await?.is_some() {
            return Ok(Some(Vec::new()));
        }
        if replays && block.is_unrepeatable {
            return Ok(None);
        }
        self.block = Some(Block { has_failed: true, ..Block::default() });
        for ran in if replays { &block.ran[..] } else { &[] } {
            self.intake = Intake { files: 0, ..ran.intake };
            (self.options.parameters, self.variables, self.input) =
                (ran.parameters.clone(), ran.variables.clone(), ran.input.clone());
            match self.run(Turn::new(&ran.script, ran.at, &())).await {
                Ok(answer) if seen(&answer)? == ran.answer && self.intake == ran.intake => {
                    self.backend.drop_unlisted()
                }
                Err(error) if error.is_stale() || matches!(error, Error::Unreachable(_)) => {
                    return Err(error);
                }
                _ => return Ok(None),
            }
        }
        let changes = block.ran.iter().filter(|ran| ran.script.statements()[ran.at].is_change());
        let answers = changes.map(|ran| (ran.at, ran.answer.clone())).collect();
        self.remember(turn, block.at, answers).await?;
        self.backend.commit().await.map(Some)
    }
}

/// What tells an answer from another one.
fn seen(answer: &Answer) -> Result<Value, Error> {
    let (Answer::Rows(rows) | Answer::Copy { rows, .. }) = answer else {
        return Ok(serde_json::to_value(answer).unwrap_or_default());
    };
    let (failed, mut hash) =
        (|source| Error::io("read", rows.path(), source), ContentHasher::new());
    let mut file = rows.report().open()?;
    while let bytes @ [_, ..] = file.fill_buf().map_err(failed)? {
        let length = bytes.len();
        hash.write(bytes);
        file.consume(length);
    }
    Ok(json!(hash.finish()))
}

fn bytes_of(parameter: &Parameter) -> usize {
    size_of::<Parameter>()
        + match parameter {
            Parameter::Text(text) | Parameter::Number(text) | Parameter::Typed(_, Some(text)) => {
                text.len()
            }
            _ => 0,
        }
}
