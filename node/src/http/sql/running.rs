//! Runs the statements of a request and writes their response. It blocks one of the [threads](super::threads).

use std::path::Path;
use std::sync::{Arc, Mutex};

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use cortado_engine::sql::Statement;
use cortado_protocol::rights::{Caller, Right};
use cortado_session::{Answer, Error, Options, Script, Session};
use tempfile::TempDir;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use super::abandoned;
use super::failure::SqlProblem;
use super::format::Format;
use super::notes::Notes;
use super::outcome::Outcome;
use super::pipe::Pipe;
use super::port::SessionPort;
use super::request::Choices;
use crate::http::answer::Refused;
use crate::http::datasets::queried::Queried;
use crate::http::site::Site;
use crate::system::lock::lock;

/// A request that has its turn.
pub(super) struct Running {
    pub(super) site: Arc<Site>,
    pub(super) caller: Caller,
    pub(super) choices: Choices,
    pub(super) format: Format,
    pub(super) idempotency_key: Option<String>,
    /// Takes the response. It closes when the caller goes away.
    pub(super) respond: oneshot::Sender<Response>,
}

impl Running {
    /// Returns when the response is written, or when the caller is gone and its job is cancelled.
    pub(super) fn answer(mut self, sql: &str, options: Options) {
        let (outcome, _folder) = match self.run(sql, options) {
            Ok(done) => done,
            Err(problem) => return drop(self.respond.send(problem.into_response())),
        };
        let most = self.choices.max_rows.map_or(u64::MAX, u64::from);
        let (mut pipe, body) = Pipe::open();
        if self.respond.send((outcome.headers(self.format), body).into_response()).is_ok() {
            match outcome.write(self.format, most, &mut pipe) {
                Ok(()) => pipe.finish(),
                Err(error) => tracing::info!(%error, "the rows of a statement broke off"),
            }
        }
    }

    fn run(&mut self, sql: &str, options: Options) -> Result<(Outcome, TempDir), SqlProblem> {
        let script = Script::parse(sql)?;
        check(&script)?;
        check_rights(&script, &self.caller)?;
        script.check_closed()?;
        let folder = abandoned::new_folder(self.site.data()?).map_err(Refused::from)?;
        let mut session = self.session(options, folder.path())?;
        let (notes, mut answer) = (Notes::default(), Answer::Unchanged);
        for at in 0..script.statements().len() {
            notes.begin_statement();
            let ran = Handle::current().block_on(self.execute(&mut session, (&script, at), &notes));
            let next = ran.map_err(|error| {
                let mut problem = match error {
                    Error::Forbidden(_) if self.caller.name.is_empty() => needs_token().into(),
                    error => SqlProblem::from(error),
                };
                (problem.statement, problem.job) = (Some(at + 1), lock(&notes.remarks).job.take());
                problem
            })?;
            answer = answer.then(next);
        }
        let remarks = std::mem::take(&mut *lock(&notes.remarks));
        Ok((Outcome::of(answer, remarks, folder.path())?, folder))
    }

    fn session(&self, options: Options, folder: &Path) -> Result<Session, SqlProblem> {
        let (datasets, chosen) = (self.site.datasets()?, self.choices.dataset.clone());
        let queried = Arc::new(Queried::new(Arc::clone(&datasets), self.caller.clone(), chosen));
        let options = Options { data: queried.folder()?, temporary: folder.to_owned(), ..options };
        let port = SessionPort {
            inside: self.site.inside()?.of(self.caller.clone()),
            datasets,
            queried: Arc::clone(&queried),
            turns: Arc::clone(&self.site.turns),
            folder: folder.to_owned(),
            hold: Mutex::default(),
        };
        Ok(Session::new(Arc::new(port), queried, options)
            .sharing(self.site.views.clone())
            .idempotent(self.idempotency_key.clone()))
    }

    /// Runs one statement. Nobody could continue its job, so that is cancelled unless it is done.
    async fn execute(
        &mut self,
        session: &mut Session,
        (script, at): (&Script, usize),
        notes: &Notes,
    ) -> Result<Answer, Error> {
        let answer = tokio::select! {
            biased;
            () = self.respond.closed() => Err(Error::Ended("the caller has gone".to_owned())),
            answer = session.execute(script, at, notes) => answer,
        };
        if let Err(error) = session.cancel().await {
            tracing::warn!(%error, "the job of a statement can't be cancelled");
        }
        if script.statements()[at].is_change() || lock(&notes.remarks).job.is_some() {
            self.site.cache.job_changed();
        }
        lock(&notes.failure).take().map_or(answer, Err)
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
    Ok(caller.may(Right::Submit).map_err(Error::from)?)
}
