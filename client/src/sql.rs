//! Runs SQL, on a cluster or in this process.

mod backend;
mod objects;
mod port;

use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use cortado_protocol::job::JobStatus;
use cortado_sdk::{Observer, Progress};
pub use cortado_session::{Answer, Kind, Options, Reading, Rows, Stage};
use cortado_session::{Event, Listener, Script, lock};

pub(crate) use self::backend::Backend;
pub use self::port::backup_session;
pub(crate) use self::port::{connect, session_here};
use crate::{Cluster, Error};

/// Runs statements. A transaction may span several calls, and is rolled back if the session is dropped.
pub struct Session {
    session: Backend,
    warnings: Warnings,
    /// The folder for the files of rows.
    temporary: PathBuf,
}

#[derive(Default)]
struct Warnings(Mutex<Vec<String>>);

impl Observer for Warnings {
    fn note(&self, _: Progress<'_>) {}
}

impl Listener for Warnings {
    fn tell(&self, event: Event<'_>) {
        if let Event::Warning(warning) = event {
            lock(&self.0).push(warning.to_owned());
        }
    }
}

impl Session {
    /// A session in a node of a cluster. It reads the files of this machine.
    #[must_use]
    pub fn new(cluster: Arc<Cluster>, options: Options) -> Self {
        Self::at(Some(cluster), options)
    }

    /// A session that computes in this process. Its tables are in memory, and end with it.
    #[must_use]
    pub fn in_process(options: Options) -> Self {
        Self::at(None, options)
    }

    fn at(cluster: Option<Arc<Cluster>>, options: Options) -> Self {
        let temporary = options.temporary.clone();
        Self { session: Backend::new(cluster, options), warnings: Warnings::default(), temporary }
    }

    /// Whether the cluster keeps the results of queries under the ids of their jobs. By default it does.
    #[must_use]
    pub fn keeping(mut self, keeps: bool) -> Self {
        self.session.preferences().keeps_nothing = !keeps;
        self
    }

    /// If a text runs again with this key within a day, its changes happen once.
    #[must_use]
    pub fn idempotent(mut self, key: Option<String>) -> Self {
        self.session.preferences().idempotency_key = key;
        self
    }

    /// Runs all statements of a text, and returns the answer of the last one. After dropping the future, call
    /// [`Session::cancel`].
    ///
    /// # Errors
    /// [`Error::BadInput`] for a mistake in a statement or its files, [`Error::Ended`] if its job fails.
    /// The statements before the failed one have run.
    pub async fn run(&mut self, text: &str) -> Result<Answer, Error> {
        lock(&self.warnings.0).clear();
        let script = Script::parse(text).inspect_err(|_| self.session.fail_transaction())?;
        let mut answer = Answer::Unchanged;
        for at in 0..script.statements().len() {
            answer = answer.then(self.session.execute(&script, at, &self.warnings).await?);
        }
        if let Answer::Rows(rows) | Answer::Copy { rows, .. } = &mut answer {
            rows.spill(&self.temporary)?;
        }
        Ok(answer)
    }

    /// The warnings of the last [`Session::run`].
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        lock(&self.warnings.0).clone()
    }

    /// Cancels the job of a statement that was given up. Returns its state, if a cluster has it: it may be done.
    ///
    /// # Errors
    /// [`Error::Unreachable`] if no node answers.
    pub async fn cancel(&mut self) -> Result<Option<JobStatus>, Error> {
        self.session.cancel().await
    }
}
