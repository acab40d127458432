//! Resumable statements: those that upload files, and that a session commits.
//!
//! Their parts stay without a lease until they are closed. So another client can finish such a statement, and only one
//! of all that try commits it.

use cortado_protocol::JobId;
use cortado_protocol::catalog::Fate;

use super::State;
use crate::change::Conflict;

impl State {
    /// The statements that can still commit.
    pub fn writers(&self) -> impl Iterator<Item = JobId> {
        self.writers.keys().copied()
    }

    /// The client that a load or such a statement belongs to.
    #[must_use]
    pub fn owner_of(&self, job: JobId) -> Option<&str> {
        self.writers.get(&job).or_else(|| Some(&self.table_of(job)?.owner)).map(String::as_str)
    }

    /// Whether a written part belongs to such a statement.
    #[must_use]
    pub fn awaits(&self, part: JobId) -> bool {
        self.writers.contains_key(&part.writer())
    }

    /// Whether a written part can still be committed. Once this is false, it stays false.
    #[must_use]
    pub fn is_open(&self, part: JobId) -> bool {
        let is_purged = part.has_events() && part.version() < self.purged;
        !is_purged && (self.leases.is_open(part.version()) || self.awaits(part))
    }

    pub(super) fn has_opened(&self, writer: JobId) -> Result<bool, Conflict> {
        if self.writers.contains_key(&writer) {
            return Ok(true);
        }
        let is_new = writer.is_writer() && self.unused(writer).is_some() && self.is_open(writer);
        is_new.then_some(false).ok_or(Conflict::Closed(writer))
    }

    pub(super) fn close(&mut self, writer: JobId, fate: Fate) {
        self.writers.remove(&writer);
        self.remember(writer, fate);
    }
}
