//! The totals of an audit file.

use crate::error::AuditError;
use crate::file::AuditFile;
use crate::labels;

/// The totals of an audit file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AuditCounts {
    /// Events that count.
    pub counted: u64,
    /// Copies of them.
    pub duplicates: u64,
    /// Events that contradict one of them.
    pub conflicts: u64,
    /// Events that came after their window was retired.
    pub too_late: u64,
    /// Events that statements have deleted or replaced, and whose values the file has.
    pub deleted: u64,
    /// Rows of metrics.
    pub metrics: u64,
    /// Events that [`AuditFile::prune`] has dropped. They are in none of the other numbers.
    pub pruned: u64,
}

impl AuditCounts {
    /// All events that were ever added to the file.
    #[must_use]
    pub fn events(&self) -> u64 {
        self.counted + self.duplicates + self.conflicts + self.too_late + self.deleted + self.pruned
    }
}

impl AuditFile {
    /// Counts the content of the file.
    ///
    /// # Errors
    /// If SQLite can't read the file.
    pub fn counts(&self) -> Result<AuditCounts, AuditError> {
        let mut counts = AuditCounts { pruned: self.pruned()?, ..AuditCounts::default() };
        let all = "SELECT contribution_type, count(*) FROM events_in GROUP BY contribution_type";
        let mut statement = self.sql(self.db.prepare(all))?;
        let rows = statement.query_map([], |row| Ok((row.get::<_, String>(0)?, row.get(1)?)));
        for row in self.sql(rows)? {
            let (kind, count) = self.sql(row)?;
            match kind.as_str() {
                labels::COUNTED => counts.counted = count,
                labels::DUPLICATE => counts.duplicates = count,
                labels::DELETED => counts.deleted = count,
                labels::TOO_LATE => counts.too_late = count,
                _ => counts.conflicts = count,
            }
        }
        let metrics = "SELECT count(*) FROM metrics_out";
        counts.metrics = self.sql(self.db.query_row(metrics, [], |row| row.get(0)))?;
        Ok(counts)
    }
}
