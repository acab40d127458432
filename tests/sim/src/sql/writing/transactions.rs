//! Runs a transaction in a session, and keeps what its caller has seen, whenever the process dies.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use cortado_engine::sql::SqlState;
use cortado_sdk::{Error, Observer, Progress};
use cortado_session::{Event, Listener, Script, Session};
use rand::RngExt;
use rand::rngs::StdRng;

use super::answer::Answer;
use super::journal::Journal;
use super::model::Statement;
use super::moments::{Backup, snapshot};
use super::parameters;
use super::script::Intent;
use super::serial::{Effect, Observed};
use super::tables::Action;
use crate::hosted::{Connection, elapsed};

/// How a caller sends the statements of a transaction.
#[derive(Clone, Copy, Default)]
pub(super) enum Manner {
    /// Each as a text of its own.
    #[default]
    Plain,
    /// All in one script, as an idempotency key needs it.
    Script,
    /// Each with parameters.
    Prepared,
}

/// One attempt of a writer. The session may make several of its own.
#[derive(Default)]
pub(super) struct Attempt {
    manner: Manner,
    /// A statement that takes longer is cancelled.
    limit: Option<Duration>,
    began: Duration,
    /// `None` if its process has died.
    ended: Option<Duration>,
    /// When the last of the answers came.
    heard_at: Duration,
    answers: Vec<(Statement, Answer)>,
    pub(super) effect: Effect,
    is_in_block: bool,
    repeats: Repeats,
    merges: usize,
    of_snapshot: Vec<Observed>,
    backup: Option<Backup>,
}

/// Counts how often a session begins a statement again.
#[derive(Default)]
struct Repeats(AtomicUsize);

impl Observer for Repeats {
    fn note(&self, _: Progress<'_>) {}
}

impl Listener for Repeats {
    fn tell(&self, event: Event<'_>) {
        self.0.fetch_add(matches!(event, Event::Again).into(), Ordering::Relaxed);
    }
}

impl Attempt {
    pub(super) fn new(manner: Manner) -> Self {
        Self { manner, ..Self::default() }
    }

    /// The same, and with this probability its statements are cancelled unless they are quick.
    pub(super) fn impatient(self, rng: &mut StdRng, share: f64) -> Self {
        let limit = Duration::from_millis(1 << rng.random_range(2..9));
        Self { limit: rng.random_bool(share).then_some(limit), ..self }
    }

    pub(super) async fn run(
        &mut self,
        session: &mut Session,
        connection: &Arc<Connection>,
        intent: &Intent,
    ) -> Result<(), Error> {
        self.began = elapsed();
        let outcome = self.carry_out(session, connection, intent).await;
        self.ended = Some(elapsed());
        outcome
    }

    async fn carry_out(
        &mut self,
        session: &mut Session,
        connection: &Arc<Connection>,
        intent: &Intent,
    ) -> Result<(), Error> {
        if session.is_in_transaction() {
            self.execute(session, "ROLLBACK").await?;
        }
        match intent {
            Intent::Run(statements) => match &statements[..] {
                [statement] => self.run_alone(session, statement).await,
                statements => self.run_block(session, statements).await,
            },
            Intent::Define(sql) => self.execute(session, sql).await.map(drop),
            Intent::Vacuum(table) => {
                self.execute(session, &format!("VACUUM {table}")).await.map(|_| self.merges += 1)
            }
            Intent::Snapshot(scope) => {
                snapshot(session, *scope).await.map(|seen| self.of_snapshot = seen)
            }
            Intent::Backup(scope) => Backup::create(Arc::clone(connection), *scope)
                .await
                .map(|made| self.backup = Some(made)),
            Intent::Compact => {
                for table in session.due_tables(&mut BTreeMap::new()).await? {
                    Box::pin(session.compact(table)).await?;
                    self.merges += 1;
                }
                Ok(())
            }
        }
    }

    async fn run_alone(
        &mut self,
        session: &mut Session,
        statement: &Statement,
    ) -> Result<(), Error> {
        if statement.is_change() {
            (self.effect, self.answers) =
                (Effect::Unknown, vec![(statement.clone(), Answer::Unheard)]);
        }
        let answer = Answer::of(self.execute(session, &statement.sql()).await);
        // A load commits without its client.
        let is_load = matches!(statement, Statement::Table(_, Action::Load(_)));
        if !answer.as_ref().is_err_and(|error| is_open(error) || is_load && !error.is_stale()) {
            (self.effect, self.answers) = (Effect::None, Vec::new());
        }
        if self.hear(statement, answer?) && statement.is_change() {
            self.effect = Effect::Committed;
        }
        Ok(())
    }

    async fn run_block(
        &mut self,
        session: &mut Session,
        statements: &[Statement],
    ) -> Result<(), Error> {
        self.is_in_block = true;
        let texts = statements.iter().map(Statement::sql);
        let block = Vec::from_iter(
            ["BEGIN".to_owned()].into_iter().chain(texts).chain(["COMMIT".to_owned()]),
        );
        let commit = block.len() - 1;
        self.execute_in(session, &block, 0).await?;
        for (at, statement) in (1..).zip(statements) {
            let answer = Answer::of(self.execute_in(session, &block, at).await)?;
            if !self.hear(statement, answer) {
                return self.execute(session, "ROLLBACK").await.map(drop);
            }
        }
        if !statements.iter().any(Statement::is_change) {
            return self.execute_in(session, &block, commit).await.map(drop);
        }
        self.effect = Effect::Unknown;
        let outcome = self.execute_in(session, &block, commit).await;
        self.effect = match &outcome {
            Ok(_) => Effect::Committed,
            Err(error) if is_open(error) => Effect::Unknown,
            Err(_) => Effect::None,
        };
        outcome.map(drop)
    }

    /// Returns whether the transaction goes on.
    fn hear(&mut self, statement: &Statement, answer: Answer) -> bool {
        let goes_on = !answer.is_error();
        self.answers.push((statement.clone(), answer));
        self.heard_at = elapsed();
        goes_on
    }

    async fn execute(
        &self,
        session: &mut Session,
        sql: &str,
    ) -> Result<cortado_session::Answer, Error> {
        self.execute_in(session, &[sql.to_owned()], 0).await
    }

    /// Runs one of the statements of a transaction.
    async fn execute_in(
        &self,
        session: &mut Session,
        all: &[String],
        at: usize,
    ) -> Result<cortado_session::Answer, Error> {
        let sql = &all[at];
        let (text, at) = match self.manner {
            Manner::Plain => (sql.clone(), 0),
            Manner::Script => (all.join("; "), at),
            Manner::Prepared => {
                let (text, values) = parameters::extract(sql);
                session.bind(values);
                (text, 0)
            }
        };
        let (script, cancelled) =
            (Script::parse(&text)?, tokio::time::sleep(self.limit.unwrap_or(Duration::MAX)));
        let outcome = Box::pin(session.execute_until(&script, at, &self.repeats, cancelled)).await;
        if let Manner::Prepared = self.manner {
            // The PostgreSQL port does this after each statement.
            let _ = session.cancel().await;
        }
        outcome.inspect_err(|error| tracing::trace!("{sql}: {error}"))
    }

    /// A node whose clock is behind refuses events with the same code as retired ones. That says only that none is stored.
    pub(super) fn excuse_refusal(&mut self) {
        self.answers.pop_if(|(statement, answer)| {
            *answer == Answer::Retired && statement.changed_stream().is_some()
        });
    }

    /// Tells the journal what it has done, and returns what it has seen.
    pub(super) fn end(self, journal: &mut Journal) -> Vec<Observed> {
        let Self { began, heard_at, answers, effect, is_in_block, repeats, merges, .. } = self;
        journal.backups.extend(self.backup);
        journal.changes.snapshots += usize::from(!self.of_snapshot.is_empty());
        let mut seen = self.of_snapshot;
        journal.changes.merges += merges;
        journal.changes.conflicts += repeats.0.into_inner();
        if is_in_block {
            // Whatever becomes of a block, it has read one moment. But a change of a stream may look its ids up at a newer
            // cut, which only the commit validates.
            let read =
                answers.iter().take_while(|(statement, _)| statement.changed_stream().is_none());
            let (during, answers) = (began..=heard_at, read.cloned().collect());
            seen.push(Observed { during, answers, effect: Effect::None });
        }
        if !is_in_block || effect != Effect::None {
            let during = began..=self.ended.unwrap_or_else(elapsed);
            seen.push(Observed { during, answers, effect });
        }
        seen
    }
}

/// Whether an error leaves open that its statement has taken effect. All others promise that it has not.
fn is_open(error: &Error) -> bool {
    error.code() == SqlState::OUTCOME_UNKNOWN
}
