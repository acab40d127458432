//! The statements since `BEGIN`: their savepoints, and what lets them run again after a conflict.

use std::hash::Hasher;
use std::io::BufRead;

use cortado_engine::sql::{Parameter, SqlState, Statement, Variables};
use cortado_protocol::ContentHasher;
use cortado_sdk::Error;
use serde_json::{Value, json};

use crate::context::Environment;
use crate::context::input::Input;
use crate::idempotency::Answers;
use crate::runner::effects::Performed;
use crate::runner::{Intake, Runner};
use crate::shared::draft::Saved;
use crate::transaction::Transaction;
use crate::{Answer, Script, StatementContext};

/// Most savepoints of a transaction that are not released.
const SAVEPOINTS: usize = 1_000;
/// Most bytes of the statements that are kept to run again.
const REPEATED_BYTES: usize = 16 << 20;
/// What the open file of a `COPY` counts as.
const INPUT_BYTES: usize = 1 << 20;

/// A transaction block.
#[derive(Default)]
pub(super) struct Block {
    pub(super) is_read_only: bool,
    pub(super) has_failed: bool,
    /// Those of the session before it, to which a rollback returns.
    pub(super) variables: Variables,
    savepoints: Vec<Savepoint>,
    /// Whether the caller has seen more than `ran` has, so that a conflict fails it.
    is_unrepeatable: bool,
    /// The place of `BEGIN` in its script.
    pub(super) at: usize,
    ran: Vec<Ran>,
    /// About their size.
    ran_bytes: usize,
    /// What its idempotency key is to keep, and what that has kept of an earlier request.
    pub(super) answers: Answers,
    recalled: Option<Answers>,
}

/// The state of a session at `SAVEPOINT`.
struct Savepoint {
    name: String,
    saved: Saved,
    variables: Variables,
}

/// A statement that can run again after a conflict, and what its caller has seen of it.
pub(super) struct Ran {
    pub(super) script: Script,
    pub(super) at: usize,
    pub(super) given: Given,
    pub(super) intake: Intake,
    /// JSON, or a hash of its rows.
    pub(super) answer: Value,
}

/// What a statement has got beside its text, and gets again when it runs again.
#[derive(Clone)]
pub(super) struct Given {
    parameters: Vec<Parameter>,
    variables: Variables,
    input: Option<Input>,
    performed: Performed,
}

impl Given {
    pub(super) fn of(env: &Environment, runner: &Runner) -> Self {
        let (parameters, variables) = (env.options.parameters.clone(), env.variables.clone());
        Self {
            parameters,
            variables,
            input: env.input.clone(),
            performed: runner.performed.clone(),
        }
    }

    pub(super) fn restore(&self, env: &mut Environment, runner: &mut Runner) {
        let Self { parameters, variables, input, performed } = self.clone();
        (env.options.parameters, env.variables) = (parameters, variables);
        (env.input, runner.performed) = (input, performed);
    }
}

impl Block {
    /// The block that this `BEGIN` opens.
    pub(super) fn new(
        cx: StatementContext<'_>,
        is_read_only: bool,
        recalled: Option<Answers>,
    ) -> Self {
        let variables = cx.env.variables.clone();
        Self { is_read_only, at: cx.at, recalled, variables, ..Self::default() }
    }

    /// What stands in for it while it commits or runs again, in case its caller gives that up.
    pub(super) fn stand_in(&self) -> Self {
        Self {
            has_failed: true,
            is_read_only: self.is_read_only,
            variables: self.variables.clone(),
            ..Self::default()
        }
    }

    /// Takes the savepoints that its statements have made when they ran again.
    pub(super) fn take_savepoints(&mut self, stand_in: Self) {
        self.savepoints = stand_in.savepoints;
    }

    /// The block that a statement about savepoints needs.
    pub(super) fn required(block: &mut Option<Self>) -> Result<&mut Self, Error> {
        let message = "a savepoint needs a transaction; write BEGIN first";
        block.as_mut().ok_or_else(|| Error::coded(SqlState::NO_TRANSACTION, message))
    }

    /// Whether an earlier request with the same idempotency key has committed it.
    pub(super) const fn is_recalled(&self) -> bool {
        self.recalled.is_some()
    }

    /// Its statements, if these are all that the caller has seen.
    pub(super) fn repeatable(&self) -> Option<&[Ran]> {
        (!self.is_unrepeatable).then_some(&self.ran)
    }

    /// Whether its caller has seen nothing that another moment could change.
    pub(super) fn is_blank(&self) -> bool {
        let is_blank = |ran: &Ran| {
            matches!(ran.script.statements()[ran.at], Statement::Set(..) | Statement::Savepoint(_))
        };
        self.repeatable().is_some_and(|ran| ran.iter().all(is_blank))
    }

    /// Whether it can only be rolled back as a whole.
    pub(super) const fn is_doomed(&self) -> bool {
        self.has_failed && self.savepoints.is_empty()
    }

    /// Checks that a statement may run, and returns its answer if it has had one under the same idempotency key. The
    /// block counts as failed until [`Block::record`], since the caller may give the statement up.
    pub(super) fn admit(
        &mut self,
        cx: StatementContext<'_>,
        statement: &Statement,
    ) -> Result<Option<Answer>, Error> {
        let text = cx.script.text();
        let is_known = self.ran.last().is_some_and(|last| std::ptr::eq(last.script.text(), text));
        self.ran_bytes += 2 * size_of::<Ran>()
            + if is_known { 0 } else { text.len() }
            + cx.env.options.parameters.iter().map(bytes_of).sum::<usize>()
            + cx.env.input.as_ref().map_or(0, |_| INPUT_BYTES);
        self.is_unrepeatable |= self.has_failed || self.ran_bytes > REPEATED_BYTES;
        let had_failed = std::mem::replace(&mut self.has_failed, true);
        if had_failed && !matches!(statement, Statement::RollbackTo(_)) {
            let message = "a statement of this transaction has failed; end it with ROLLBACK";
            return Err(Error::coded(SqlState::FAILED_TRANSACTION, message));
        }
        if statement.changes_streams() || matches!(statement, Statement::Vacuum(_)) {
            let message =
                "ROLLBACK could not take this statement back; run it outside of the transaction";
            return Err(Error::coded(SqlState::IN_TRANSACTION, message));
        }
        if statement.is_change() && (self.is_read_only || cx.env.variables.is_read_only()) {
            return Err(Error::coded(SqlState::READ_ONLY, "this transaction is READ ONLY"));
        }
        self.recalled.as_mut().map_or(Ok(None), |answers| answers.take(cx))
    }

    /// Takes note of a statement that has ended well.
    pub(super) fn record(
        &mut self,
        cx: StatementContext<'_>,
        runner: &Runner,
        answer: &Answer,
    ) -> Result<(), Error> {
        self.answers.add(cx, answer)?;
        if !self.is_unrepeatable {
            self.ran.push(Ran {
                script: cx.script.clone(),
                at: cx.at,
                given: Given::of(cx.env, runner),
                intake: runner.intake,
                answer: fingerprint(answer)?,
            });
        }
        self.has_failed = false;
        Ok(())
    }

    pub(super) fn save(
        &mut self,
        name: &str,
        saved: Saved,
        variables: Variables,
    ) -> Result<(), Error> {
        if self.savepoints.len() >= SAVEPOINTS {
            let message =
                format!("a transaction has at most {SAVEPOINTS} savepoints; RELEASE some");
            return Err(Error::coded(SqlState::LIMIT, message));
        }
        self.savepoints.push(Savepoint { name: name.to_owned(), saved, variables });
        Ok(())
    }

    /// Removes a savepoint and all later ones.
    pub(super) fn release(&mut self, name: &str) -> Result<(), Error> {
        self.place_of(name).map(|at| self.savepoints.truncate(at))
    }

    /// Returns to a savepoint, and removes all later ones.
    pub(super) fn roll_back_to(
        &mut self,
        name: &str,
        txn: &mut Transaction,
        variables: &mut Variables,
    ) -> Result<(), Error> {
        let at = self.place_of(name)?;
        self.savepoints.truncate(at + 1);
        variables.clone_from(&self.savepoints[at].variables);
        txn.rewind(self.savepoints[at].saved.clone());
        Ok(())
    }

    fn place_of(&self, name: &str) -> Result<usize, Error> {
        self.savepoints.iter().rposition(|savepoint| savepoint.name == name).ok_or_else(|| {
            Error::coded(SqlState::NO_SUCH_SAVEPOINT, format!("there is no savepoint '{name}'"))
        })
    }
}

/// What tells an answer from another one.
pub(super) fn fingerprint(answer: &Answer) -> Result<Value, Error> {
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
