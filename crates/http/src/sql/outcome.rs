//! The response to statements that have run.

use std::io::{self, Read, Write};
use std::path::Path;

use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::http::{HeaderMap, HeaderValue};
use cortado_engine::Type;
use cortado_engine::csv::FormulaGuard;
use cortado_sdk::Error;
use cortado_session::{Answer, JsonRows, Rows, Stage, type_name};
use serde::Serialize;
use utoipa::ToSchema;

use super::format::Format;
use super::pipe::PIECE_BYTES;

/// What the statements of a request have reported.
#[derive(Default, Serialize, ToSchema)]
pub(super) struct Remarks {
    /// The job of the last statement, if it has one.
    pub(super) job: Option<String>,
    /// The summary of that job's receipt.
    pub(super) receipt: Option<String>,
    /// The cut of each stream that the last statement has read, itself or through views.
    pub(super) cuts: Vec<SqlCut>,
    /// The records of files that were malformed, and did not count.
    pub(super) rejected_rows: u64,
    /// What the files were taken for, and what was left as it is.
    pub(super) notes: Vec<String>,
    /// Why rows were rejected, what a stream or view lacks, and what may be meant otherwise than it is read.
    pub(super) warnings: Vec<String>,
}

/// The batches of a stream that a result includes: at least all that were acknowledged before the request.
#[derive(Serialize, ToSchema)]
pub(super) struct SqlCut {
    /// The stream's name.
    pub(super) stream: String,
    /// The hash of the cut, as published rows have it.
    pub(super) cut: String,
    /// Its number of batches.
    pub(super) batches: u64,
}

/// A column of a result.
#[derive(Serialize, ToSchema)]
struct SqlColumn {
    /// Its name.
    name: String,
    /// Its type, as `CAST` spells it.
    r#type: String,
}

/// The result of the last statement.
#[derive(Serialize, ToSchema)]
pub(crate) struct SqlResult {
    #[serde(flatten)]
    remarks: Remarks,
    /// The columns.
    columns: Vec<SqlColumn>,
    /// The number of rows of the whole result.
    row_count: u64,
    /// Whether `max_rows` has left rows out.
    truncated: bool,
    /// The values of each row. A column of exact numbers has texts if one of them has more than 15 digits.
    // This is the last field, and stays empty: the rows are written between its brackets.
    rows: Vec<Vec<serde_json::Value>>,
}

/// The rows of the last statement, and all that is said about them.
pub(super) struct Outcome {
    rows: Rows,
    remarks: Remarks,
}

impl Outcome {
    /// Every answer is a table, so that it has every format. Its file is made in `folder`.
    pub(super) fn of(answer: Answer, remarks: Remarks, folder: &Path) -> Result<Self, Error> {
        let changed = |outcome: &str, table: Option<String>, rows: Option<u64>| {
            let columns = [("outcome", Type::Text), ("table", Type::Text), ("rows", Type::Int)];
            let row = vec![Some(outcome.to_owned()), table, rows.map(|rows| rows.to_string())];
            Rows::of(folder, &columns, [row])
        };
        let rows = match answer {
            Answer::Rows(rows) | Answer::Copy { rows, .. } => rows,
            Answer::Plan(stages) => Stage::table(&stages, folder)?,
            Answer::Created { table, rows } => changed("created", Some(table), Some(rows))?,
            Answer::Inserted { table, rows } => changed("inserted", Some(table), Some(rows))?,
            Answer::Defined { name, .. } => changed("created", Some(name), None)?,
            Answer::Updated { table, rows } => changed("updated", Some(table), Some(rows))?,
            Answer::Deleted { table, rows } => changed("deleted", Some(table), Some(rows))?,
            Answer::Done(what) => changed(&what, None, None)?,
            Answer::Set => changed("set", None, None)?,
            Answer::Vacuumed => changed("vacuumed", None, None)?,
            Answer::Committed => changed("committed", None, None)?,
            Answer::RolledBack => changed("rolled back", None, None)?,
            Answer::Altered(name) | Answer::AlteredView(name) | Answer::AlteredTable(name) => {
                changed("altered", Some(name), None)?
            }
            Answer::Dropped { name, .. } => changed("dropped", Some(name), None)?,
            _ => changed("unchanged", None, None)?,
        };
        Ok(Self { rows, remarks })
    }

    /// The headers, which say what CSV and NDJSON have no place for.
    pub(super) fn headers(&self, format: Format) -> HeaderMap {
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(format.content_type()));
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        headers.insert("cortado-rows", self.rows.count.into());
        headers.insert("cortado-rejected-rows", self.remarks.rejected_rows.into());
        headers.insert("cortado-warnings", self.remarks.warnings.len().into());
        if let Some(Ok(job)) = self.remarks.job.as_deref().map(HeaderValue::from_str) {
            headers.insert("cortado-job", job);
        }
        let cuts: Vec<_> =
            self.remarks.cuts.iter().map(|read| format!("{}={}", read.stream, read.cut)).collect();
        if !cuts.is_empty()
            && let Ok(cuts) = HeaderValue::from_bytes(cuts.join(", ").as_bytes())
        {
            headers.insert("cortado-cut", cuts);
        }
        headers
    }

    /// Whether its body is small in every format. Each row of NDJSON repeats the names.
    pub(super) fn is_small(&self) -> bool {
        let names: usize = self.rows.columns.iter().map(|(name, _)| name.len() + 8).sum();
        let names = names * self.rows.count as usize;
        self.rows.bytes_in_memory().is_some_and(|bytes| bytes + names <= PIECE_BYTES)
    }

    /// Writes the body. JSON has at most `most` rows.
    pub(super) fn write(self, format: Format, most: u64, out: &mut dyn Write) -> Result<(), Error> {
        let (Self { rows, remarks }, to) = (self, Path::new("the response"));
        let failed = |source| Error::io("write", to, source);
        let report = rows.report();
        match format {
            Format::Csv => io::copy(&mut report.open()?, out).map(drop).map_err(failed)?,
            Format::Spreadsheet => {
                let guard = FormulaGuard::of_types(rows.columns.iter().map(|(_, ty)| *ty));
                copy_guarded(report.open()?, guard, out).map_err(failed)?;
            }
            Format::Ndjson => JsonRows::of(&report)?.write_objects(out, to)?,
            Format::Json => {
                let column = |(name, ty)| SqlColumn { name, r#type: type_name(ty) };
                let columns = rows.columns.iter().cloned().map(column).collect();
                let (row_count, truncated) = (rows.count, rows.count > most);
                let frame = SqlResult { remarks, columns, row_count, truncated, rows: Vec::new() };
                let frame = serde_json::to_string(&frame).expect("a result serializes to memory");
                let (start, end) = frame.split_at(frame.len() - "]}".len());
                write!(out, "{start}").map_err(failed)?;
                JsonRows::of(&report)?.write_arrays(most, out, to)?;
                writeln!(out, "{end}").map_err(failed)?;
            }
        }
        out.flush().map_err(failed)
    }
}

/// Copies CSV through a guard, a piece at a time.
fn copy_guarded(
    mut csv: impl Read,
    mut guard: FormulaGuard,
    out: &mut dyn Write,
) -> io::Result<()> {
    let (mut piece, mut safe) = (Vec::new(), Vec::new());
    while csv.by_ref().take(PIECE_BYTES as u64).read_to_end(&mut piece)? > 0 {
        guard.push(&piece, &mut safe);
        out.write_all(&safe)?;
        piece.clear();
        safe.clear();
    }
    Ok(())
}
