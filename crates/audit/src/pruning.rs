//! Drops from a file what its stream has retired, so that the plan's retention limits the file, too.

use rusqlite::OptionalExtension;

use crate::error::AuditError;
use crate::file::AuditFile;

impl AuditFile {
    /// Drops the events of windows that end by `retired_ms` (milliseconds since the Unix epoch), and the
    /// metrics that have no event left. Events within the horizon of other windows stay: they decide whether
    /// later ones count. SQLite uses the space again; the file does not shrink.
    ///
    /// It reads the whole file if `retired_ms` is later than the last time, and does nothing otherwise.
    ///
    /// # Errors
    /// If SQLite can't write the file: then nothing was dropped.
    pub fn prune(&mut self, retired_ms: i64) -> Result<(), AuditError> {
        if self.number("retired")?.is_some_and(|done| done >= retired_ms) {
            return Ok(());
        }
        let open_ms = self.plan.window_start(retired_ms);
        let horizon_ms = if self.plan.has_horizon() { self.plan.horizon_ms() } else { 0 };
        let before_ms = self.plan.window_start(open_ms.saturating_sub(horizon_ms));
        let (pruned, span) = (self.pruned()?, self.ids.span_of(before_ms));
        let transaction = self.sql(self.db.unchecked_transaction())?;
        self.sql(transaction.execute_batch(&format!(
            "DELETE FROM events_in WHERE at_ms < {before_ms};
             INSERT OR REPLACE INTO audit VALUES ('pruned', {pruned} + changes()), ('retired', {retired_ms});
             DELETE FROM ids WHERE span < {span};
             DELETE FROM event_metrics WHERE event NOT IN (SELECT event FROM events_in);
             DELETE FROM metric_names WHERE metric NOT IN (SELECT metric FROM event_metrics);
             DELETE FROM metrics_out WHERE metric_id NOT IN (SELECT metric_id FROM metric_names);"
        )))?;
        if self.sql(transaction.table_exists(None, "exceptions"))? {
            let pruned = "DELETE FROM exceptions WHERE event NOT IN (SELECT event FROM events_in) AND event IS NOT NULL";
            self.sql(transaction.execute_batch(pruned))?;
        }
        self.sql(transaction.commit())
    }

    /// The number of events that were dropped.
    pub(crate) fn pruned(&self) -> Result<u64, AuditError> {
        Ok(self.number("pruned")?.map_or(0, i64::unsigned_abs))
    }

    fn number(&self, key: &str) -> Result<Option<i64>, AuditError> {
        let get = "SELECT CAST(value AS INTEGER) FROM audit WHERE key = ?1";
        self.sql(self.db.query_row(get, [key], |row| row.get(0)).optional())
    }
}
