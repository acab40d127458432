//! What `cortado events publish` reads: JSON as it is, and tables as the events that `INSERT` would make of them.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use cortado_engine::MaxRejects;
use cortado_engine::{Compression, Format};
use cortado_protocol::JobId;
use cortado_stream::StreamPlan;
use tempfile::NamedTempFile;

use super::read_options::ReadOption;
use super::sql_progress::SqlProgress;
use crate::dataset::{Charset, unpack};
use crate::publish::Input;
use crate::sql::{Options, Reading, session_here};
use crate::{Cluster, Error, stream};

/// The extensions of files with tables.
const TABLES: [&str; 4] = ["csv", "tsv", "parquet", "xlsx"];

/// A file or standard input, with the options for it.
pub(super) enum Origin {
    Json(Input),
    /// A pattern for SQL.
    Table(String, Options),
}

/// The events of a table.
pub(super) struct Converted {
    /// It has them until it is dropped.
    file: NamedTempFile,
    /// The rows that gave no event.
    pub(super) rejected: u64,
}

impl Converted {
    pub(super) fn is_empty(&self) -> bool {
        self.file.as_file().metadata().is_ok_and(|file| file.len() == 0)
    }

    pub(super) fn input(&self) -> Input {
        Input { path: Some(self.file.path().to_owned()), ..Input::default() }
    }
}

impl Origin {
    pub(super) fn of(
        from: PathBuf,
        read: &[String],
        types: Vec<(String, String)>,
    ) -> Result<Self, Error> {
        let readings = read.iter().map(|option| option.parse::<ReadOption>().map(Reading::from));
        let readings = readings.collect::<Result<Vec<_>, _>>()?;
        let is_for_tables =
            |reading: &Reading| !["encoding", "compression"].contains(&&*reading.key);
        let is_table = match readings.iter().rfind(|reading| reading.key == "format") {
            Some(format) => format.value.as_str() != Some(Format::Ndjson.key()),
            None => {
                !types.is_empty() || readings.iter().any(is_for_tables) || looks_like_table(&from)
            }
        };
        if !is_table {
            return json_input(from, read, &types).map(Self::Json);
        }
        let pattern = from.into_os_string().into_string().map_err(|name| {
            Error::bad_input(format!("{}: the name is not UTF-8; rename the file", name.display()))
        })?;
        Ok(Self::Table(pattern, Options { types, read: readings, ..Options::default() }))
    }
}

/// Whether a file has the name or the first bytes of a table, and does not begin like JSON.
fn looks_like_table(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    // A compression may have added an extension.
    let is_named = name.rsplit('.').take(2).any(|extension| TABLES.contains(&extension));
    let mut head = Vec::new();
    if path.is_file() {
        // An error shows when the file is read.
        let text = File::open(path).and_then(|file| Charset::default().decode(unpack(file, None)?));
        let _ = text.and_then(|text| text.take(64).read_to_end(&mut head));
    }
    head.starts_with(b"PAR1") || is_named && !matches!(head.trim_ascii_start(), [b'{' | b'[', ..])
}

fn json_input(from: PathBuf, read: &[String], types: &[(String, String)]) -> Result<Input, Error> {
    if !types.is_empty() {
        return Err(Error::bad_input("--types is for CSV, Parquet and workbooks"));
    }
    let mut input = Input { path: (from.as_os_str() != "-").then_some(from), ..Input::default() };
    for option in read {
        let wrong = |expected| Error::bad_input(format!("--read {option}: expected {expected}"));
        match option.split_once('=').map(|(key, value)| (key, value.trim_matches(['"', '\'']))) {
            Some(("encoding", label)) => {
                let labels = "a WHATWG label such as utf-16le, latin1, windows-1252 or shift_jis";
                input.charset = Charset::for_label(label).ok_or_else(|| wrong(labels))?;
            }
            Some(("compression", name)) => {
                let known = Compression::ALL.into_iter().find(|(known, _)| *known == name);
                input.compression =
                    Some(known.ok_or_else(|| wrong("none, gzip, zstd, bzip2 or xz"))?.1);
            }
            Some(("format", _)) => {}
            _ => return Err(wrong("encoding=LABEL or compression=NAME")),
        }
    }
    Ok(input)
}

/// Makes events of a table's rows. The same files always give the same events, so a publisher can continue with them.
pub(super) async fn convert(
    cluster: &Cluster,
    (job, plan): (JobId, &StreamPlan),
    pattern: &str,
    (options, max_rejects): (Options, MaxRejects),
) -> Result<Converted, Error> {
    if !plan.has_columns() {
        return Err(Error::bad_input(format!(
            "this stream has no columns for the rows of '{pattern}', because a TOML plan has made it: publish JSON, which \
             `cortado sql \"COPY (FROM 'FILE') TO 'events.ndjson'\"` makes"
        )));
    }
    let columns =
        plan.columns_in(&stream::schemas(cluster, job).await?.files).map_err(Error::incomplete)?;
    let file =
        NamedTempFile::new().map_err(|source| Error::io("write", &options.temporary, source))?;
    let (mut session, progress) =
        (session_here(options).rejecting(max_rejects), SqlProgress::new());
    let rejected = session.write_events(pattern, &columns, file.path(), &progress).await;
    progress.finish();
    Ok(Converted { rejected: rejected?, file })
}
