//! The statements that run in this process, for `SHOW QUERIES`.

use std::collections::BTreeMap;
use std::sync::Mutex;

use cortado_protocol::JobId;
use tokio::time::Instant;

use crate::lock::lock;
use crate::script::Script;

/// They are listed by the numbers of their sessions.
#[derive(Default)]
pub(crate) struct Running(Mutex<BTreeMap<u64, Statement>>);

#[derive(Clone)]
pub(crate) struct Statement {
    pub(crate) owner: String,
    pub(crate) began: Instant,
    pub(crate) script: Script,
    /// Its index in the script.
    pub(crate) at: usize,
    /// The last job that it has submitted.
    pub(crate) job: Option<JobId>,
}

/// Keeps a statement in the list.
pub(crate) struct Listed<'r>(&'r Running, u64);

impl Running {
    pub(crate) fn add(&self, session: u64, statement: Statement) -> Listed<'_> {
        lock(&self.0).insert(session, statement);
        Listed(self, session)
    }

    pub(crate) fn submitted(&self, session: u64, job: JobId) {
        lock(&self.0).entry(session).and_modify(|statement| statement.job = Some(job));
    }

    /// The statements of all other sessions.
    pub(crate) fn beside(&self, session: u64) -> Vec<Statement> {
        lock(&self.0)
            .iter()
            .filter(|(other, _)| **other != session)
            .map(|(_, statement)| statement.clone())
            .collect()
    }
}

impl Drop for Listed<'_> {
    fn drop(&mut self) {
        lock(&self.0.0).remove(&self.1);
    }
}
