//! Formats of result files. Nodes make CSV; the client turns it into the other ones after it has
//! checked the bytes, so receipts and `verify` know only the CSV.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;

use cortado_engine::Plan;
use cortado_protocol::job::ResultFile;
use cortado_session::{JsonRows, Report};

use super::parquet;
use super::sink::RECEIPT;
use crate::{Error, files};

/// The format of result files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum ResultFormat {
    /// The bytes that the receipt names.
    #[default]
    Csv,
    /// A JSON object on each line.
    Ndjson,
    /// Apache Parquet.
    Parquet,
}

impl ResultFormat {
    fn extension(self) -> &'static str {
        match self {
            Self::Csv => "csv",
            Self::Ndjson => "ndjson",
            Self::Parquet => "parquet",
        }
    }

    /// The name of a result in this format: `best.csv` becomes `best.parquet`.
    pub(crate) fn rename(self, name: &str) -> String {
        if self == Self::Csv || name == RECEIPT {
            return name.to_owned();
        }
        format!("{}.{}", name.strip_suffix(".csv").unwrap_or(name), self.extension())
    }
}

/// Writes a report, which is CSV, in another format under the temporary name of `path`; returns its new
/// description.
///
/// # Errors
/// If the file can't be written, or a value has no place in the format.
pub(super) fn convert(
    format: ResultFormat,
    plan: &Plan,
    file: &ResultFile,
    (csv, path): (&Path, &Path),
) -> Result<ResultFile, Error> {
    let temporary = files::temporary(path);
    let report = Report {
        csv,
        in_memory: None,
        typed: None,
        columns: plan.columns_of(&file.name),
        marks_nulls: plan.is_sql(),
    };
    let written = write(format, &report, &temporary);
    if written.is_err() {
        let _ = std::fs::remove_file(&temporary);
    }
    Ok(ResultFile { name: format.rename(&file.name), bytes: written?, rows: file.rows })
}

fn write(format: ResultFormat, report: &Report<'_>, to: &Path) -> Result<u64, Error> {
    let failed = |source| Error::io("write", to, source);
    let mut out = BufWriter::new(File::create(to).map_err(failed)?);
    write_report(format, report, &mut out, to)?;
    out.flush().map_err(failed)?;
    let data = out.get_ref().metadata().map_err(failed)?;
    Ok(data.len())
}

/// Writes a report in a format. `to` names the destination in errors.
pub(crate) fn write_report(
    format: ResultFormat,
    report: &Report<'_>,
    out: &mut (dyn Write + Send),
    to: &Path,
) -> Result<(), Error> {
    let failed = |source| Error::io("write", to, source);
    match format {
        ResultFormat::Csv => std::io::copy(&mut report.open()?, out).map(drop).map_err(failed),
        ResultFormat::Ndjson => JsonRows::of(report)?.write_objects(out, to),
        ResultFormat::Parquet => parquet::write(report, out, to),
    }
}

#[cfg(test)]
mod tests;
