//! Writes the answers of statements: rows to standard output or a file, everything else to standard error.

use std::fs::{self, File};
use std::io::{self, BufWriter, IsTerminal, LineWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use cortado_backup::error_of;
use cortado_engine::Type;
use cortado_engine::csv::FormulaGuard;
use cortado_engine::sql::Statement;
use cortado_s3::{Bucket, SCHEME};
use cortado_session::{Answer, Rows, Script, Stage};
use serde_json::json;

use crate::cli::args::{RowFormat, SqlArguments};
use crate::cli::output::{self, Output, grouped, row_count};
use crate::result::{ResultFormat, write_report};
use crate::{Error, files};

/// Rows that a terminal shows, unless `--format table` asks for all.
const SHOWN_ROWS: usize = 100;

/// Where rows go, and in which format.
#[derive(Clone)]
pub(super) struct Printer {
    out: Option<PathBuf>,
    format: Option<RowFormat>,
    spreadsheet: bool,
    output: Output,
    /// How often the user has stopped the printing. A print ends when this changes.
    stops: Arc<AtomicU64>,
}

impl Printer {
    pub(super) fn new(arguments: &SqlArguments, output: Output) -> Result<Self, Error> {
        let out = arguments.out.clone().filter(|out| out.as_os_str() != "-");
        let (format, spreadsheet) = (arguments.format, arguments.spreadsheet);
        let printer = Self { out, format, spreadsheet, output, stops: Arc::default() };
        match &printer.out {
            None if format == Some(RowFormat::Parquet) => Err(Error::bad_input(
                "--format parquet writes a file, and none is named; say --out FILE",
            )),
            out => printer
                .check_destination(out.as_deref(), printer.format_of(out.as_deref()))
                .map(|()| printer),
        }
    }

    /// Checks that the rows of a script, or of a prompt, fit `--out`.
    pub(super) fn check(&self, script: Option<&Script>) -> Result<(), Error> {
        let results = script.map(|script| {
            script.statements().iter().filter(|statement| statement.has_rows()).count()
        });
        let found = match results {
            _ if self.out.is_none() => return Ok(()),
            Some(1) => return Ok(()),
            Some(count) => format!("{count} statements have rows to show"),
            None => "the prompt may have many".to_owned(),
        };
        Err(Error::bad_input(format!(
            "--out takes the rows of one statement, and {found}; COPY (query) TO 'name.csv' names its own file"
        )))
    }

    /// Checks before a statement runs that its rows can be written.
    pub(super) fn check_statement(&self, statement: &Statement) -> Result<(), Error> {
        match statement {
            Statement::Copy { to, .. } => {
                self.check_destination(Some(to.as_ref()), self.format_of_copy(to.as_ref()))
            }
            _ => Ok(()),
        }
    }

    fn check_destination(&self, file: Option<&Path>, format: RowFormat) -> Result<(), Error> {
        if self.spreadsheet && format != RowFormat::Csv {
            return Err(Error::bad_input("--spreadsheet is for CSV, and no other format"));
        }
        let Some(path) = file.filter(|path| !is_device(path)) else { return Ok(()) };
        let name = path.display();
        let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
        if path.is_dir() || path.as_os_str().is_empty() || name.to_string().ends_with('/') {
            return Err(Error::bad_input(format!("'{name}' is a folder; expected a file's name")));
        }
        if ["gz", "zst", "bz2", "xz", "zip", "xlsx", "tsv"].iter().any(|known| extension == *known)
        {
            let message = format!("{name}: rows are written as .csv, .ndjson or .parquet");
            return Err(Error::bad_input(message));
        }
        if object_at(path)?.is_some() {
            return Ok(());
        }
        let probe = files::temporary(path);
        let made = File::create(&probe).and_then(|_| fs::remove_file(&probe));
        made.map_err(|source| Error::io("write", path, source))
    }

    /// The format of a file, or of standard output.
    fn format_of(&self, file: Option<&Path>) -> RowFormat {
        self.format.or(file.and_then(named_format)).unwrap_or(match file {
            None if self.output.json => RowFormat::Ndjson,
            None if !self.spreadsheet && io::stdout().is_terminal() => RowFormat::Table,
            _ => RowFormat::Csv,
        })
    }

    /// The format of the file of a `COPY`. `--format` is for what is printed, so it only stands in for an extension.
    fn format_of_copy(&self, file: &Path) -> RowFormat {
        named_format(file).unwrap_or_else(|| self.format_of(Some(file)))
    }

    /// Ends the print that is under way.
    pub(super) fn stop(&self) {
        self.stops.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn print(&self, answer: &Answer, is_local: bool) -> Result<(), Error> {
        let note = match answer {
            Answer::Rows(rows) => {
                return self.rows(rows, self.out.as_deref(), self.format_of(self.out.as_deref()));
            }
            Answer::Copy { rows, to } => {
                return self.rows(rows, Some(to.as_ref()), self.format_of_copy(to.as_ref()));
            }
            Answer::Plan(stages) => return self.plan(stages),
            Answer::Created { table, rows } => {
                let until =
                    if is_local { "; without a cluster, it ends with this command" } else { "" };
                format!("created the table {table} with {}{until}", row_count(*rows))
            }
            Answer::Inserted { table, rows } => {
                format!("inserted {} into {table}", row_count(*rows))
            }
            Answer::Updated { table, rows } => format!("updated {} of {table}", row_count(*rows)),
            Answer::Deleted { table, rows } => format!("deleted {} from {table}", row_count(*rows)),
            Answer::AlteredTable(table) => format!("altered the table {table}"),
            Answer::Vacuumed => {
                "compacted; the old parts are deleted once nobody reads them".to_owned()
            }
            Answer::Done(what) => what.clone(),
            Answer::Committed => "committed".to_owned(),
            Answer::RolledBack => "rolled back".to_owned(),
            Answer::Defined { kind, name } => format!("created the {kind} {name}"),
            Answer::AlteredView(view) => format!("altered the view {view}"),
            Answer::Altered(stream) => format!("altered the stream {stream}"),
            Answer::Dropped { kind, name } => format!("dropped the {kind} {name}"),
            Answer::Detached(job) => {
                let advice = match job.writes_table() {
                    true => format!("follow the load with: cortado status {job}"),
                    false => format!("fetch the rows with: cortado result {job} --format csv"),
                };
                output::note(&format!("everything is uploaded; {advice}"));
                return self.output.show(&json!({ "job": job }), |_| job.to_string());
            }
            // The session has said why nothing has changed.
            _ => return Ok(()),
        };
        output::note(&note);
        Ok(())
    }

    /// Prints the stages as text, unless a format for programs is asked for.
    fn plan(&self, stages: &[Stage]) -> Result<(), Error> {
        let is_text = self.format.map_or(!self.output.json, |format| format == RowFormat::Table);
        if is_text && self.out.is_none() {
            let blocks: Vec<_> = stages.iter().map(block).collect();
            return self.output.line(&blocks.join("\n"));
        }
        let file = self.out.as_deref();
        self.rows(&Stage::table(stages, &std::env::temp_dir())?, file, self.format_of(file))
    }

    /// Writes rows to a file, which appears when it is complete, or to standard output.
    fn rows(&self, rows: &Rows, file: Option<&Path>, format: RowFormat) -> Result<(), Error> {
        let Some(path) = file else {
            let mut out = LineWriter::with_capacity(1 << 20, StandardOutput(self.output));
            let mut out = BufWriter::with_capacity(1 << 16, &mut out);
            return match self.write(rows, format, &mut out, "standard output".as_ref()) {
                Err(Error::Io { source, .. }) if source.kind() == io::ErrorKind::BrokenPipe => {
                    Err(Error::BrokenPipe)
                }
                written => written,
            };
        };
        if let Some((bucket, key)) = object_at(path)? {
            let copy = tempfile::NamedTempFile::new()
                .map_err(|source| Error::io("write", &std::env::temp_dir(), source))?;
            self.write(rows, format, &mut BufWriter::new(copy.as_file()), copy.path())?;
            tokio::runtime::Handle::current()
                .block_on(bucket.upload(copy.path(), key))
                .map_err(error_of)?;
        } else {
            let failed = |source| Error::io("write", path, source);
            let part = if is_device(path) { path.to_owned() } else { files::temporary(path) };
            let mut out = BufWriter::new(File::create(&part).map_err(failed)?);
            let written = self.write(rows, format, &mut out, path);
            if part == path {
                return written;
            }
            if let Err(error) = written.and_then(|()| fs::rename(&part, path).map_err(failed)) {
                let _ = fs::remove_file(&part);
                return Err(error);
            }
        }
        output::note(&format!("wrote {} to {}", row_count(rows.count), path.display()));
        Ok(())
    }

    fn write(
        &self,
        rows: &Rows,
        format: RowFormat,
        out: &mut (dyn Write + Send),
        to: &Path,
    ) -> Result<(), Error> {
        let failed = |source| Error::io("write", to, source);
        let texts =
            rows.columns.iter().map(|(_, ty)| *ty == Type::Text || ty.is_compound()).collect();
        let mut out = Guarded {
            out,
            formulas: (format == RowFormat::Csv).then(|| FormulaGuard::new(texts)),
            defuses: self.spreadsheet,
            safe: Vec::new(),
            stops: (&self.stops, self.stops.load(Ordering::Relaxed)),
        };
        match format {
            RowFormat::Csv => write_report(ResultFormat::Csv, &rows.report(), &mut out, to)?,
            RowFormat::Ndjson => write_report(ResultFormat::Ndjson, &rows.report(), &mut out, to)?,
            RowFormat::Parquet => {
                write_report(ResultFormat::Parquet, &rows.report(), &mut out, to)?
            }
            RowFormat::Table => {
                let most = if self.format.is_some() { usize::MAX } else { SHOWN_ROWS };
                writeln!(out, "{}", table(rows, most)?).map_err(failed)?;
            }
        }
        out.flush().map_err(failed)?;
        match out.formulas.map_or(0, |guard| guard.cells()) {
            0 => {}
            cells => output::formulas(&grouped(cells), self.spreadsheet),
        }
        Ok(())
    }
}

/// The bucket and the key, if a path is a URL of S3.
fn object_at(path: &Path) -> Result<Option<(Bucket, &str)>, Error> {
    let Some(url) = path.to_str().filter(|url| url.starts_with(SCHEME)) else { return Ok(None) };
    match Bucket::of(url).map_err(error_of)? {
        (_, "") => Err(Error::bad_input(format!("'{url}' is a bucket; expected s3://BUCKET/KEY"))),
        object => Ok(Some(object)),
    }
}

/// The format that a file's extension names.
fn named_format(file: &Path) -> Option<RowFormat> {
    match file.extension()?.to_ascii_lowercase().to_str()? {
        "csv" => Some(RowFormat::Csv),
        "parquet" => Some(RowFormat::Parquet),
        "ndjson" | "jsonl" | "json" => Some(RowFormat::Ndjson),
        _ => None,
    }
}

/// Whether a path is a pipe, a device or a link, which a new file must not replace.
fn is_device(path: &Path) -> bool {
    !path.is_dir() && fs::symlink_metadata(path).is_ok_and(|data| !data.is_file())
}

/// A stage, with its rows and its time behind its first line.
fn block(stage: &Stage) -> String {
    let text = stage.text.trim_end();
    let Some(rows) = stage.rows else { return text.to_owned() };
    let (head, rest) = text.split_at(text.find('\n').unwrap_or(text.len()));
    let time = stage.millis.map_or(String::new(), |millis| format!(", {} ms", grouped(millis)));
    format!("{head}  [{}{time}]{rest}", row_count(rows))
}

/// The first rows as a table, and how many there are.
fn table(rows: &Rows, most: usize) -> Result<String, Error> {
    let names: Vec<_> = rows.columns.iter().map(|(name, _)| name.as_str()).collect();
    let is_number = |at: &usize| rows.columns[*at].1.is_number();
    let right: Vec<_> = (0..names.len()).filter(is_number).collect();
    let shown = |value: Option<String>| value.unwrap_or_else(|| "NULL".to_owned());
    let values = rows.values(most)?.into_iter().map(|row| row.into_iter().map(shown).collect());
    let count = match (most as u64) < rows.count {
        true => format!("{most} of {}; --format table shows all", row_count(rows.count)),
        false => row_count(rows.count),
    };
    Ok(format!("{}\n({count})", output::table(&names, &right, values.collect())))
}

/// Standard output, where a terminal gets no control characters. Each write must hold whole characters.
struct StandardOutput(Output);

impl Write for StandardOutput {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self.0.bytes(bytes) {
            Ok(()) => Ok(bytes.len()),
            Err(Error::Io { source, .. }) => Err(source),
            Err(_) => Err(io::ErrorKind::BrokenPipe.into()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Passes bytes on until the user stops the print, and finds the formulas in CSV.
struct Guarded<'a> {
    out: &'a mut (dyn Write + Send),
    formulas: Option<FormulaGuard>,
    defuses: bool,
    safe: Vec<u8>,
    /// The printer's count, and its value when the print began.
    stops: (&'a AtomicU64, u64),
}

impl Write for Guarded<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.stops.0.load(Ordering::Relaxed) != self.stops.1 {
            return Err(io::Error::other("interrupted"));
        }
        self.safe.clear();
        if let Some(guard) = &mut self.formulas {
            guard.push(bytes, &mut self.safe);
        }
        self.out.write_all(if self.defuses { &self.safe } else { bytes })?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}
