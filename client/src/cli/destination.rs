//! The destination and the format of a job's reports: `--out`, `--format`, `--show` and `--spreadsheet`.

use std::fmt;
use std::fs::{self, DirBuilder};
use std::io::{self, IsTerminal};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use clap::ValueEnum;
use cortado_protocol::JobId;

use super::args::{ReportArguments, ReportFormat};
use super::output::{Output, quoted};
use crate::result::ResultFormat;
use crate::{Error, files};

/// Rows of each report that `--format table` shows.
const TABLE_ROWS: u32 = 20;

pub(super) struct Destination {
    pub(super) out: Option<PathBuf>,
    pub(super) reports: ReportArguments,
}

impl Destination {
    /// On a terminal, reports are shown if nothing says what to do with them.
    pub(super) fn new(out: Option<PathBuf>, reports: ReportArguments, output: Output) -> Self {
        let is_said = out.is_some() || reports.format.is_some() || reports.show.is_some();
        let format = match is_said {
            false if reports.spreadsheet => Some(ReportFormat::Csv),
            false if !output.json && io::stdout().is_terminal() => Some(ReportFormat::Table),
            _ => reports.format,
        };
        Self { out, reports: ReportArguments { format, ..reports } }
    }

    /// Whether a report goes to standard output as it is, and everything else to standard error.
    pub(super) fn is_pipe(&self) -> bool {
        let text = matches!(self.reports.format, Some(ReportFormat::Csv | ReportFormat::Ndjson));
        self.out.is_none() && text
    }

    /// The format of files.
    pub(super) fn format(&self) -> ResultFormat {
        match self.reports.format {
            None | Some(ReportFormat::Csv | ReportFormat::Table) => ResultFormat::Csv,
            Some(ReportFormat::Ndjson) => ResultFormat::Ndjson,
            Some(ReportFormat::Parquet) => ResultFormat::Parquet,
        }
    }

    /// Whether reports are written as CSV, to files or to standard output.
    pub(super) fn writes_csv(&self) -> bool {
        self.format() == ResultFormat::Csv && (self.out.is_some() || self.is_pipe())
    }

    /// How many rows of each report are shown as a table, if any.
    pub(super) fn shown(&self) -> Option<usize> {
        let usual = (self.reports.format == Some(ReportFormat::Table)).then_some(TABLE_ROWS);
        self.reports.show.or(usual).map(|rows| rows as usize)
    }

    /// Checks that this number of reports fits the destination; `json` says that the command prints
    /// JSON.
    ///
    /// # Errors
    /// [`Error::BadInput`] with what to do.
    pub(super) fn check(&self, reports: usize, json: bool) -> Result<(), Error> {
        let refused = |why: String| Err(Error::bad_input(format!("{why}; say --out DIR")));
        match (&self.out, self.reports.format) {
            _ if self.reports.spreadsheet && !self.writes_csv() => Err(Error::bad_input(
                "--spreadsheet is for CSV: say --format csv or --out DIR, and no other format",
            )),
            (Some(out), _) => files::check_folder(out),
            (None, Some(ReportFormat::Parquet)) => {
                refused("--format parquet writes files, and no folder is named for them".to_owned())
            }
            (None, _) if self.is_pipe() && json => {
                refused("--json and the report can't both go to standard output".to_owned())
            }
            (None, _) if self.is_pipe() && reports != 1 => {
                refused(format!("there are {reports} reports, and standard output takes one"))
            }
            (None, _) => Ok(()),
        }
    }
}

impl fmt::Display for Destination {
    /// The arguments as they are typed, each with a blank before.
    fn fmt(&self, text: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(out) = &self.out {
            write!(text, " --out {}", quoted(out))?;
        }
        if let Some(format) = self.reports.format.and_then(|format| format.to_possible_value()) {
            write!(text, " --format {}", format.get_name())?;
        }
        if self.reports.spreadsheet {
            write!(text, " --spreadsheet")?;
        }
        self.reports.show.map_or(Ok(()), |rows| write!(text, " --show {rows}"))
    }
}

/// A folder for a report that goes to standard output once it is complete and checked. Dropping this
/// deletes the folder.
pub(super) struct Passage(PathBuf);

impl Passage {
    pub(super) fn new(job: JobId) -> Result<Self, Error> {
        let name = format!("cortado-{job}-{}", std::process::id());
        let folder = std::env::temp_dir().join(name);
        let made = DirBuilder::new().mode(0o700).create(&folder);
        made.map_err(|source| Error::io("create", &folder, source))?;
        Ok(Self(folder))
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for Passage {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn to(out: Option<&Path>, format: Option<ReportFormat>, show: Option<u32>) -> Destination {
        Destination {
            out: out.map(Path::to_owned),
            reports: ReportArguments { format, show, spreadsheet: false },
        }
    }

    #[test]
    fn only_one_report_as_text_goes_to_standard_output() {
        let folder = tempfile::tempdir().unwrap();
        let out = Some(folder.path());
        for (destination, reports, json, expected) in [
            (to(None, None, None), 4, true, ""),
            (to(None, Some(ReportFormat::Table), None), 4, true, ""),
            (to(None, Some(ReportFormat::Csv), None), 1, false, ""),
            (to(None, Some(ReportFormat::Csv), None), 4, false, "there are 4 reports"),
            (to(None, Some(ReportFormat::Ndjson), None), 1, true, "--json and the report"),
            (to(None, Some(ReportFormat::Parquet), None), 1, false, "parquet writes files"),
            (to(out, Some(ReportFormat::Parquet), None), 4, true, ""),
            (to(out, Some(ReportFormat::Ndjson), None), 4, true, ""),
        ] {
            match destination.check(reports, json) {
                Ok(()) => assert_eq!(expected, "", "{destination}"),
                Err(error) => {
                    let text = error.to_string();
                    assert!(!expected.is_empty() && text.contains(expected), "{text}");
                    assert!(text.ends_with("; say --out DIR"), "{text}");
                }
            }
        }
    }

    #[test]
    fn arguments_are_printed_as_they_are_typed() {
        let all = to(Some(Path::new("my out")), Some(ReportFormat::Table), Some(3));
        assert_eq!(all.to_string(), " --out 'my out' --format table --show 3");
        assert_eq!((all.shown(), all.format()), (Some(3), ResultFormat::Csv));
        let usual = to(None, None, None);
        assert_eq!((usual.to_string().as_str(), usual.shown()), ("", None));
        assert_eq!(to(None, Some(ReportFormat::Table), None).shown(), Some(20));
    }
}
