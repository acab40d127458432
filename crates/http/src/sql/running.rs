//! Runs the statements of a request and writes their response. It begins on the [thread](super::threads) of its connection.

use std::io::BufWriter;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Extension;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use cortado_engine::MaxRejects;
use cortado_engine::sql::Statement;
use cortado_protocol::rights::{Caller, Right};
use cortado_sdk::Error;
use cortado_session::{Answer, Keeping, Options, Script, Session, lock};
use tokio::sync::oneshot;

use super::abandoned;
use super::failure::{FILE_OPTIONS, SqlProblem};
use super::format::Format;
use super::notes::Notes;
use super::outcome::Outcome;
use super::permits::RequestPermit;
use super::pipe::{PIECE_BYTES, Pipe};
use super::port::{Paths, session_of};
use super::request::Choices;
use super::threads::leave_connection;
use crate::answer::Refused;
use crate::request_id::Routine;
use crate::site::Site;

/// A request that has its permit.
pub(super) struct Running {
    pub(super) site: Arc<Site>,
    pub(super) caller: Caller,
    pub(super) choices: Choices,
    pub(super) format: Format,
    pub(super) idempotency_key: Option<String>,
    pub(super) max_rejects: MaxRejects,
    pub(super) permit: Arc<RequestPermit>,
    pub(super) began: Instant,
    /// Takes the response. It closes when the caller goes away.
    pub(super) respond: oneshot::Sender<Response>,
}

impl Running {
    /// Ends when the response has begun, or when the caller is gone and its job is cancelled.
    pub(super) async fn answer(mut self, sql: &str, options: Options) {
        let known = self.site.shared.known_script(sql);
        if known.is_none() || self.choices.dataset.is_some() {
            leave_connection().await;
        }
        let script = known.map_or_else(|| self.site.shared.script(sql), Ok);
        let is_change = script.iter().flat_map(Script::statements).any(Statement::is_change);
        let ran = match script {
            Ok(script) => self.run(&script, options).await,
            Err(error) => Err(error.into()),
        };
        self.site.meters.request(if is_change { "change" } else { "query" }, self.began.elapsed());
        let outcome = match ran {
            Ok(outcome) => outcome,
            Err(problem) => return drop(self.respond.send(problem.into_response())),
        };
        let head = (outcome.headers(self.format), (!is_change).then_some(Extension(Routine)));
        let most = self.choices.max_rows.map_or(u64::MAX, u64::from);
        if outcome.is_small() {
            let mut body = Vec::new();
            let written = outcome.write(self.format, most, &mut body).map_err(SqlProblem::from);
            return drop(self.respond.send(written.map(|()| (head, body)).into_response()));
        }
        leave_connection().await;
        self.permit.end_upload();
        // If the slow queue is full, it stays in the fast one.
        let _ = self.permit.enter_slow_queue().await;
        let (pipe, body) = Pipe::open(self.permit);
        if self.respond.send((head, body).into_response()).is_ok() {
            let span = tracing::Span::current();
            tokio::task::spawn_blocking(move || {
                span.in_scope(|| write_rows(outcome, self.format, most, pipe))
            });
        }
    }

    async fn run(&mut self, script: &Script, options: Options) -> Result<Outcome, SqlProblem> {
        check(script)?;
        check_rights(script, &self.caller)?;
        script.check_closed()?;
        let folder = abandoned::folder(self.site.data()?);
        let dataset = self.choices.dataset.clone();
        let mut session =
            session_of(&self.site, &self.caller, Paths::Datasets(dataset), &self.permit, options)?
                .keeping(match self.choices.keep {
                    None => Keeping::Queries,
                    Some(true) => Keeping::LookUps,
                    Some(false) => Keeping::Nothing,
                })
                .without_receipts()
                .rejecting(self.max_rejects)
                .idempotent(self.idempotency_key.clone());
        let (notes, mut answer) = (Notes::default(), Answer::Unchanged);
        for at in 0..script.statements().len() {
            notes.begin_statement();
            let ran = self.execute(&mut session, script, at, &notes).await;
            let next = ran.map_err(|error| {
                let mut problem = match error {
                    Error::Forbidden(_) if self.caller.name.is_empty() => needs_token().into(),
                    error => SqlProblem::from(error),
                };
                problem.statement = Some(at + 1);
                problem.job = lock(&notes.remarks).job.take().map(Box::from);
                problem.hint = session.concerns_files().then_some(FILE_OPTIONS);
                problem
            })?;
            answer = answer.then(next);
        }
        let remarks = std::mem::take(&mut *lock(&notes.remarks));
        Ok(Outcome::of(answer, remarks, &folder)?)
    }

    /// Runs one statement. Nobody could continue its job, so that is cancelled unless it is done.
    async fn execute(
        &mut self,
        session: &mut Session,
        script: &Script,
        at: usize,
        notes: &Notes,
    ) -> Result<Answer, Error> {
        let began = Instant::now();
        let answer = tokio::select! {
            biased;
            () = self.respond.closed() => Err(Error::ended("the caller has gone")),
            answer = session.execute(script, at, notes) => answer,
        };
        if let Err(error) = session.cancel().await {
            tracing::warn!(%error, "the job of a statement can't be cancelled");
        }
        let (job, error) = (lock(&notes.remarks).job.clone(), answer.as_ref().err());
        note_end(&self.site, &self.caller, script, at, began.elapsed(), job.as_deref(), error);
        answer
    }
}

/// Writes a long body, and blocks while the caller does not read.
fn write_rows(outcome: Outcome, format: Format, most: u64, mut pipe: Pipe) {
    let written =
        outcome.write(format, most, &mut BufWriter::with_capacity(PIECE_BYTES, &mut pipe));
    match written {
        Ok(()) => pipe.finish(),
        Err(error) => tracing::info!(%error, "the rows of a statement broke off"),
    }
}

/// Logs a statement that was slow, and lets the caches know of a change.
pub(crate) fn note_end(
    site: &Site,
    caller: &Caller,
    script: &Script,
    at: usize,
    took: Duration,
    job: Option<&str>,
    error: Option<&Error>,
) {
    if took >= site.config.slow_statement && !site.config.slow_statement.is_zero() {
        let (took_ms, statement) = (took.as_millis() as u64, script.outline(at));
        let code = error.map(|error| error.code().to_string());
        tracing::warn!(client = caller.name, took_ms, job, code, statement, "a slow statement");
    }
    if script.statements().get(at).is_some_and(Statement::is_change) || job.is_some() {
        site.cache.job_changed();
    }
}

fn needs_token() -> Refused {
    let message = "this statement takes a token: send `Authorization: Bearer TOKEN`; `cortado init token NAME \
                   --role client` makes one";
    Refused::new(StatusCode::UNAUTHORIZED, message)
}

/// Refuses a script before any of it runs.
fn check(script: &Script) -> Result<(), Refused> {
    let statements = script.statements();
    if statements.is_empty() {
        return Err(Refused::bad(
            "there is no statement: send it as the body. For a file use curl's --data-binary, because -d joins \
             the lines, and a comment then hides the rest",
        ));
    }
    if statements.iter().any(|statement| matches!(statement, Statement::Copy { .. })) {
        return Err(Refused::bad(
            "COPY writes a file, which only `cortado sql` does: send its query alone with `Accept: text/csv`, and \
             save the response",
        ));
    }
    Ok(())
}

fn check_rights(script: &Script, caller: &Caller) -> Result<(), SqlProblem> {
    if !script.statements().iter().any(Statement::is_change) {
        return Ok(());
    }
    if caller.name.is_empty() {
        return Err(needs_token().into());
    }
    Ok(caller.may(Right::Write).map_err(Error::from)?)
}
