//! `cortado sql`.

mod completion;
mod printer;
mod prompt;
mod shortcuts;
mod vanishing;

use std::collections::BTreeSet;
use std::io::{self, IsTerminal};
use std::path::Path;
use std::sync::Arc;

use cortado_engine::sql::{SqlState, Statement};
use cortado_protocol::job::JobState;
use cortado_session::connection::Preferences;
use cortado_session::{Options, Script};
use serde_json::json;

use self::printer::Printer;
use self::prompt::Prompt;
use self::shortcuts::statement_for;
use super::args::SqlArguments;
use super::confirm;
use super::output::{self, Output};
use super::signals::{Interruption, Signals, interrupted};
use super::sql_progress::SqlProgress;
use crate::sql::Backend;
use crate::{Cluster, Error};

pub(super) async fn run(
    cluster: Option<Arc<Cluster>>,
    arguments: SqlArguments,
    output: Output,
    asks: bool,
) -> Result<(), Error> {
    let printer = Printer::new(&arguments, output)?;
    let SqlArguments { statements, file, data, detach, idempotency_key, .. } = arguments;
    if !data.is_dir() {
        let message =
            format!("--data {}: expected the folder that holds the files", data.display());
        return Err(Error::bad_input(message));
    }
    let asks = asks && file.is_none();
    let script = match (statements, file) {
        (Some(text), _) if text.ends_with(".sql") && !text.contains(char::is_whitespace) => {
            return Err(Error::bad_input(format!("a file needs -f: cortado sql -f {text}")));
        }
        (Some(text), _) => Some(Script::parse(&statement_for(&text).unwrap_or(text))),
        (None, Some(path)) if path.as_os_str() != "-" => Some(Script::load(&path)),
        (None, None) if io::stdin().is_terminal() => None,
        (None, _) => Some(Script::read(io::stdin().lock(), "standard input".as_ref())),
    };
    let script = script.transpose().inspect_err(|error| tell_code(error, output))?;
    printer.check(script.as_ref())?;
    if let Some(script) = &script {
        check(script, detach)?;
        script.check_closed().inspect_err(|error| tell_code(error, output))?;
    } else if idempotency_key.is_some() {
        return Err(Error::bad_input("--idempotency-key is for one script, not for the prompt"));
    }
    let options = Options {
        data: data.clone(),
        types: arguments.types.into_iter().flat_map(|types| types.pairs).collect(),
        read: arguments.read.into_iter().map(Into::into).collect(),
        detach,
        ..Options::default()
    };
    let is_local = cluster.is_none();
    if is_local {
        output::note("no cluster is configured, so this process computes (see --cluster)");
    }
    let (mut session, is_open_ended) = (Backend::new(cluster, options), script.is_none());
    *session.preferences() = Preferences {
        max_rejects: arguments.max_rejects,
        keeps_nothing: arguments.no_keep,
        is_open_ended,
        dialect: arguments.dialect,
        idempotency_key,
    };
    let signals = Signals::catch()?;
    let mut command =
        Command { session, printer, output, signals, is_local, asks, must_end: false };
    match script {
        Some(script) => {
            command.run(&script).await?;
            if is_local { vanishing::check(script.statements()) } else { Ok(()) }
        }
        None => command.converse(&data).await,
    }
}

/// Checks that a script has statements, and that `--detach` can leave its job to the cluster.
fn check(script: &Script, detach: bool) -> Result<(), Error> {
    use Statement::{Copy, CreateTable, Insert, Query};
    let refused = |message: &str| Err(Error::bad_input(message));
    match script.statements() {
        [] => refused("there is no statement; try: cortado sql \"SELECT * FROM 'sales.csv'\""),
        [Query(_) | Copy { .. } | CreateTable(_) | Insert(_)] => Ok(()),
        _ if detach => refused("--detach is for one query, one CREATE TABLE or one INSERT"),
        _ => Ok(()),
    }
}

/// Gives programs the SQLSTATE of an error. Standard output has only rows.
fn tell_code(error: &Error, output: Output) {
    if output.json {
        output::note(
            &json!({ "error": error.to_string(), "code": error.code().to_string() }).to_string(),
        );
    }
}

struct Command {
    session: Backend,
    printer: Printer,
    output: Output,
    signals: Signals,
    is_local: bool,
    /// Whether the user confirms a statement that deletes views for good.
    asks: bool,
    /// Whether the system has asked the process to end.
    must_end: bool,
}

impl Command {
    /// Runs statements until one fails.
    async fn run(&mut self, script: &Script) -> Result<(), Error> {
        for (at, statement) in script.statements().iter().enumerate() {
            self.printer.check_statement(statement)?;
            if self.asks {
                self.confirm(script, at).await?;
            }
            let progress = SqlProgress::new();
            let answer = tokio::select! {
                biased;
                interruption = self.signals.next() => Err(interruption),
                answer = self.session.execute(script, at, &progress) => Ok(answer),
            };
            progress.finish();
            let count = script.statements().len();
            if count > 1 && matches!(answer, Err(_) | Ok(Err(Error::Unreachable(_)))) {
                let (number, outline) = (at + 1, script.outline(at));
                output::note(&format!(
                    "the script has stopped at statement {number} of {count}: {outline}"
                ));
            }
            let answer = match answer {
                Ok(answer) => answer.inspect_err(|error| tell_code(error, self.output))?,
                Err(interruption) => return Err(self.cancel(interruption).await),
            };
            // A reader that takes no more must not keep the command from being interrupted.
            let (printer, is_local) = (self.printer.clone(), self.is_local);
            let printed = tokio::task::spawn_blocking(move || printer.print(&answer, is_local));
            tokio::select! {
                printed = printed => printed.map_err(|error| Error::incomplete(error.to_string()))??,
                interruption = self.signals.next() => {
                    self.must_end = interruption == Interruption::System;
                    self.printer.stop();
                    return Err(interrupted("what was written so far stays"));
                }
            }
        }
        Ok(())
    }

    async fn confirm(&mut self, script: &Script, at: usize) -> Result<(), Error> {
        let asked = async { confirm::ask(self.session.loss_of(script, at).await?).await };
        tokio::select! {
            answer = asked => answer,
            _ = self.signals.next() => {
                // The question still waits, and would take the prompt's next line.
                self.must_end = true;
                Err(interrupted("the statement has not run"))
            }
        }
    }

    /// Cancels the job of the interrupted statement, unless another signal comes. Tells the user the outcome.
    async fn cancel(&mut self, interruption: Interruption) -> Error {
        self.must_end = interruption == Interruption::System;
        let cancelled = tokio::select! {
            cancelled = self.session.cancel() => Some(cancelled),
            interruption = self.signals.next() => {
                self.must_end |= interruption == Interruption::System;
                None
            }
        };
        interrupted(&match cancelled {
            Some(Ok(None)) => "no job is left".to_owned(),
            Some(Ok(Some(status))) if status.state == JobState::Cancelled => {
                format!("job {} is cancelled", status.job)
            }
            Some(Ok(Some(status))) => {
                format!("job {} had ended: {}", status.job, status.state.name())
            }
            Some(Err(error)) if error.code() == SqlState::OUTCOME_UNKNOWN => error.to_string(),
            _ => "the job may still run; see `cortado jobs` and `cortado cancel`".to_owned(),
        })
    }

    /// Runs what the user types, until the input ends. A mistake ends only its own statements.
    async fn converse(&mut self, data: &Path) -> Result<(), Error> {
        let mut prompt = Prompt::new(data)?;
        prompt.learn(self.names().await?);
        if self.is_local {
            output::warn("without a cluster, tables end with this prompt");
        }
        output::note("End statements with ';'. Tab completes, Ctrl-C cancels, Ctrl-D leaves.");
        loop {
            let Some(text) = prompt.read(&mut self.signals).await? else {
                if self.session.is_in_transaction() {
                    output::warn("the transaction has had no COMMIT, and is rolled back");
                }
                return Ok(());
            };
            let ran = match Script::parse(&text) {
                Ok(script) => self.run(&script).await,
                Err(error) => {
                    self.session.fail_transaction();
                    Err(error)
                }
            };
            let names = match ran {
                Err(error) if self.must_end || matches!(error, Error::BrokenPipe) => {
                    return Err(error);
                }
                Err(error) => Err(error),
                Ok(()) => self.names().await,
            };
            match names {
                Ok(names) => prompt.learn(names),
                Err(error) if self.must_end => return Err(error),
                Err(Error::Interrupted) => {}
                Err(error) => output::error(&error.to_string()),
            }
        }
    }

    async fn names(&mut self) -> Result<BTreeSet<String>, Error> {
        tokio::select! {
            names = self.session.names() => names,
            interruption = self.signals.next() => Err(self.cancel(interruption).await),
        }
    }
}
