//! The file and its tables.
//!
//! While it is written, the file has a write-ahead log (<https://sqlite.org/wal.html>), so readers do not block
//! the writer. Closing makes it one plain file again, unless a reader still has it open.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cortado_protocol::stream::Cursor;
use cortado_stream::StreamPlan;
use rusqlite::{Connection, OptionalExtension, TransactionBehavior, params};

use crate::error::AuditError;
use crate::ids::Ids;

/// Version of the tables.
const FORMAT: u32 = 3;
/// Pause between two attempts to lock the file.
const LOCK_PAUSE: Duration = Duration::from_millis(20);
/// The log grows while a reader is slow, and shrinks to `journal_size_limit` afterwards.
const WRITING: &str = "PRAGMA journal_mode = WAL; PRAGMA journal_size_limit = 67108864;
                       PRAGMA synchronous = NORMAL; PRAGMA cache_size = -65536;";

/// An audit file that is open for writing.
pub struct AuditFile {
    pub(crate) db: Connection,
    pub(crate) path: PathBuf,
    pub(crate) plan: StreamPlan,
    pub(crate) ids: Ids,
    /// Whether `payload_json` is the whole event, whatever the plan says.
    pub(crate) keeps_whole_events: bool,
}

impl AuditFile {
    /// Opens the audit file of a stream, or makes it. `stream` is the stream's job id. This and all
    /// changes wait for as long as another program has locked the file.
    ///
    /// # Errors
    /// If the file is that of another stream, or none at all.
    pub fn open(path: &Path, stream: &str, plan: &StreamPlan) -> Result<Self, AuditError> {
        let failed = |source| AuditError::Sqlite { path: path.to_owned(), source };
        let mut db = Connection::open(path).map_err(failed)?;
        db.busy_handler(Some(wait_for_lock)).map_err(failed)?;
        // SQLite does not wait for a lock in a transaction that has read already.
        db.set_transaction_behavior(TransactionBehavior::Immediate);
        // A file that does not exist, or is empty, has no tables.
        let tables = "SELECT count(*) FROM sqlite_schema";
        let tables: i64 = db.query_row(tables, [], |row| row.get(0)).map_err(failed)?;
        if tables == 0 {
            db.execute_batch(&Self::schema(stream, plan)).map_err(failed)?;
        }
        let get = "SELECT value FROM audit WHERE key = 'stream'";
        let Ok(owner) = db.query_row(get, [], |row| row.get::<_, String>(0)).optional() else {
            return Err(AuditError::Other(format!("{} is no audit file", path.display())));
        };
        let owner = owner.unwrap_or_default();
        let Some(found) = owner.strip_prefix(&format!("{stream} ")) else {
            let message =
                format!("{} is the audit file of another stream: {owner}", path.display());
            return Err(AuditError::Other(message));
        };
        if found != FORMAT.to_string() {
            let path = path.display();
            let cure = match found.parse().is_ok_and(|found: u32| found > FORMAT) {
                true => "continue it with the newer program that wrote it",
                false => "keep it, and go on in a new file",
            };
            let message = format!(
                "{path} has tables of version {found}, and this program writes version {FORMAT}; \
                 nothing was changed: {cure}"
            );
            return Err(AuditError::Other(message));
        }
        db.execute_batch(WRITING).map_err(failed)?;
        Ok(Self {
            db,
            path: path.to_owned(),
            plan: plan.clone(),
            ids: Ids::new(plan),
            keeps_whole_events: false,
        })
    }

    fn schema(stream: &str, plan: &StreamPlan) -> String {
        let (events, metrics) = (columns(plan.audit_columns()), columns(&plan.rollup_fields()));
        format!(
            "PRAGMA page_size = 16384;
             BEGIN;
             CREATE TABLE audit (key TEXT PRIMARY KEY, value TEXT NOT NULL);
             INSERT INTO audit VALUES ('stream', '{stream} {FORMAT}');
             CREATE TABLE publishers (publisher TEXT, generation INTEGER, next_batch INTEGER NOT NULL,
                 PRIMARY KEY (publisher, generation));
             CREATE TABLE events_in (event_id TEXT NOT NULL, timestamp TEXT NOT NULL, {events}
                 payload_json TEXT NOT NULL, publisher TEXT NOT NULL, batch INTEGER NOT NULL,
                 position INTEGER NOT NULL, generation INTEGER NOT NULL,
                 contribution_type TEXT NOT NULL, window_ms INTEGER NOT NULL,
                 at_ms INTEGER NOT NULL, content INTEGER NOT NULL, repeated INTEGER NOT NULL,
                 event INTEGER PRIMARY KEY);
             CREATE INDEX events_by_id ON events_in (event_id, at_ms) WHERE repeated;
             CREATE TABLE ids (span INTEGER NOT NULL, pairs BLOB NOT NULL);
             CREATE INDEX ids_by_span ON ids (span);
             CREATE TABLE metric_names (metric INTEGER PRIMARY KEY, metric_id TEXT NOT NULL UNIQUE);
             CREATE TABLE event_metrics (metric INTEGER NOT NULL, event INTEGER NOT NULL,
                 PRIMARY KEY (metric, event)) WITHOUT ROWID;
             CREATE VIEW trace AS SELECT event_id, metric_id, contribution_type
                 FROM metric_names JOIN event_metrics USING (metric) JOIN events_in USING (event);
             CREATE TABLE metrics_out (metric_id TEXT NOT NULL, date TEXT NOT NULL, {metrics}
                 revision INTEGER NOT NULL, cut TEXT NOT NULL, metrics_json TEXT NOT NULL,
                 UNIQUE (metric_id, cut));
             COMMIT;"
        )
    }

    /// The position up to which the rows of an output were read.
    ///
    /// # Errors
    /// If SQLite can't read the file.
    pub fn cursor(&self, output: &str) -> Result<Cursor, AuditError> {
        let key = format!("cursor {output}");
        let get = "SELECT value FROM audit WHERE key = ?1";
        let text = self.db.query_row(get, params![key], |row| row.get::<_, String>(0)).optional();
        let text = self.sql(text)?;
        Ok(text.and_then(|text| Cursor::from_text(&text)).unwrap_or_default())
    }

    /// Names the file in an error.
    pub(crate) fn sql<T>(&self, result: rusqlite::Result<T>) -> Result<T, AuditError> {
        result.map_err(|source| AuditError::Sqlite { path: self.path.clone(), source })
    }
}

impl Drop for AuditFile {
    fn drop(&mut self) {
        // If a reader has the file open, this fails at once, and the log stays as a valid part of the file.
        let _ = self.db.busy_timeout(Duration::ZERO);
        let _ =
            self.db.execute_batch("PRAGMA wal_checkpoint(PASSIVE); PRAGMA journal_mode = DELETE;");
    }
}

/// SQLite calls this when the file is locked, and tries again.
fn wait_for_lock(_attempts: i32) -> bool {
    std::thread::sleep(LOCK_PAUSE);
    true
}

/// Notes the position up to which the rows of an output were read.
pub(crate) fn put_cursor(db: &Connection, output: &str, cursor: &Cursor) -> rusqlite::Result<()> {
    let put = "INSERT OR REPLACE INTO audit VALUES (?1, ?2)";
    db.execute(put, (format!("cursor {output}"), cursor.to_text())).map(drop)
}

/// Names of columns, quoted, with a comma behind each one.
pub(crate) fn columns(names: &[impl AsRef<str>]) -> String {
    let quoted = |name: &str| format!("\"{}\", ", name.replace('"', "\"\""));
    names.iter().map(|name| quoted(name.as_ref())).collect()
}
