//! Rows of metrics.

use cortado_protocol::stream::{Cursor, Row};
use rusqlite::params_from_iter;
use serde_json::{Map, Value};

use crate::error::AuditError;
use crate::events::sql_of;
use crate::file::{AuditFile, columns, put_cursor};

impl AuditFile {
    /// Adds rows of a roll-up. `cursor` is the reader's position after them.
    ///
    /// # Errors
    /// If SQLite can't write the file.
    pub fn add_rows(
        &mut self,
        output: &str,
        rows: &[Row],
        cursor: &Cursor,
    ) -> Result<(), AuditError> {
        let Self { db, path, plan, .. } = self;
        let failed = |source| AuditError::Sqlite { path: path.clone(), source };
        let fields = plan.rollup_fields();
        let names = columns(&fields);
        let put = format!(
            "INSERT OR IGNORE INTO metrics_out (metric_id, date, {names} revision, cut, metrics_json)
             VALUES (?, ?{}, ?, ?, ?)",
            ", ?".repeat(fields.len())
        );
        let transaction = db.transaction().map_err(failed)?;
        let mut insert = transaction.prepare(&put).map_err(failed)?;
        for row in rows {
            let Ok(row) = serde_json::from_str::<Map<String, Value>>(&row.json) else { continue };
            let metrics = row.get("metrics").map(Value::to_string).map(Value::String);
            let value_of = |field: &str| sql_of(row.get(field));
            let date = row.get("date").or_else(|| row.get("start"));
            let values = [value_of("metric_id"), sql_of(date)];
            let values = values.into_iter().chain(fields.iter().map(|field| value_of(field)));
            let last = [value_of("revision"), value_of("cut"), sql_of(metrics.as_ref())];
            insert.execute(params_from_iter(values.chain(last))).map_err(failed)?;
        }
        drop(insert);
        put_cursor(&transaction, output, cursor).map_err(failed)?;
        transaction.commit().map_err(failed)
    }
}
