//! Exports: the events of a stream as lines of JSON. A later event can change the label of an earlier one, so
//! all events pass through an audit file first.

use std::path::Path;

use cortado_json::Document;
use cortado_stream::StreamPlan;
use serde_json::Value;

use crate::error::AuditError;
use crate::file::AuditFile;

/// The publisher of an event, its generation, batch and position, its label, and its JSON.
type Exported = (String, u32, u64, u32, String, String);

impl AuditFile {
    /// Makes a file for [`AuditFile::export`]: it keeps whole events, whatever payload the plan names.
    ///
    /// # Errors
    /// Like [`AuditFile::open`].
    pub fn for_export(path: &Path, stream: &str, plan: &StreamPlan) -> Result<Self, AuditError> {
        let mut file = Self::open(path, stream, plan)?;
        file.keeps_whole_events = true;
        Ok(file)
    }

    /// Visits the line of each event, in the order in which the events were added. The inner error is the first
    /// one of `visit`.
    ///
    /// # Errors
    /// If SQLite can't read the file, or an event is no JSON.
    pub fn export<E>(
        &self,
        mut visit: impl FnMut(String) -> Result<(), E>,
    ) -> Result<Result<(), E>, AuditError> {
        let mut all = self.sql(self.db.prepare(
            "SELECT publisher, generation, batch, position, contribution_type, payload_json
             FROM events_in ORDER BY event",
        ))?;
        for row in self.sql(all.query_map([], |row| row.try_into()))? {
            let (publisher, generation, batch, position, kind, raw): Exported = self.sql(row)?;
            let (kind, publisher) = (Value::from(kind), Value::from(publisher));
            let event = compact(&raw)?;
            let line = format!(
                "{{\"batch\":{batch},\"contribution_type\":{kind},\"event\":{event},\
                 \"generation\":{generation},\"position\":{position},\"publisher\":{publisher}}}"
            );
            if let Err(error) = visit(line) {
                return Ok(Err(error));
            }
        }
        Ok(Ok(()))
    }
}

/// An event on one line, with its numbers as they were sent.
fn compact(raw: &str) -> Result<String, AuditError> {
    let (mut document, mut json) = (Document::exact(), Vec::with_capacity(raw.len()));
    let unreadable = |error| AuditError::Other(format!("an event can't be read: {error}"));
    document.read(raw.as_bytes()).map_err(unreadable)?.write(&mut json);
    Ok(String::from_utf8_lossy(&json).into_owned())
}
