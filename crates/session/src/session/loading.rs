//! `CREATE TABLE`, `INSERT` and `DROP TABLE`.
//!
//! A load reads one pattern of files. Any other query runs first, and its result is loaded from a temporary file.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;

use cortado_engine::Type;
use cortado_engine::sql::{
    self, Catalog, FileTable, Prepared, Query, SqlError, Target, Unprepared, Work,
};
use cortado_protocol::limits::RECORD_BYTES;
use tempfile::TempDir;

use super::{Session, Turn, not_planned};
use crate::answer::Answer;
use crate::backend::Backend;
use crate::blocking::blocking;
use crate::job::{Job, Purpose};
use crate::json::JsonRows;
use crate::listener::Event;
use crate::rows::Rows;
use crate::{Error, temporary};

/// Most loads of a table. Each query names all of them.
const LOADS: usize = 1_000;
/// The file from which the result of a query is loaded. NDJSON tells null from the empty text.
const PASSAGE: &str = "rows.ndjson";

impl Session {
    pub(super) async fn create(
        &mut self,
        turn: Turn<'_>,
        name: &str,
        if_not_exists: bool,
        query: &Query,
    ) -> Result<Answer, Error> {
        if self.backend.table_names().await?.iter().any(|table| table == name) {
            let exists = format!("the table '{name}' exists");
            if !if_not_exists {
                let advice =
                    format!("add rows with INSERT INTO {name}, or DROP TABLE {name} first");
                return Err(Error::Conflict(format!("{exists}; {advice}")));
            }
            turn.listener.tell(Event::Note(&format!("{exists}, and stays as it is")));
            return Ok(Answer::Unchanged);
        }
        let target = Target { name: name.to_owned(), ..Target::default() };
        self.load(turn, target, query, (Purpose::Create, String::new())).await
    }

    pub(super) async fn insert(
        &mut self,
        turn: Turn<'_>,
        name: &str,
        given: &[String],
        query: &Query,
    ) -> Result<Answer, Error> {
        let table = self.backend.table(name).await?;
        let Some((head, table)) = table.and_then(|of| Some((of.loads.first()?.job, of))) else {
            return Err(Error::BadInput(self.no_table(name).await?));
        };
        if table.loads.len() >= LOADS {
            return Err(Error::BadInput(format!(
                "the table '{name}' has {LOADS} loads, and takes no more; CREATE TABLE other AS SELECT * FROM \
                 {name} puts its rows into one"
            )));
        }
        let target = Target { name: table.name, columns: table.columns, given: given.to_vec() };
        self.load(turn, target, query, (Purpose::Insert(head), table.owner)).await
    }

    pub(super) async fn drop_table(
        &mut self,
        turn: Turn<'_>,
        name: &str,
        if_exists: bool,
    ) -> Result<Answer, Error> {
        if self.backend.drop_table(name, turn.listener).await? {
            return Ok(Answer::Dropped(name.to_owned()));
        }
        if !if_exists {
            return Err(Error::BadInput(self.no_table(name).await?));
        }
        turn.listener.tell(Event::Note(&format!("there is no table '{name}'")));
        Ok(Answer::Unchanged)
    }

    async fn load(
        &mut self,
        turn: Turn<'_>,
        target: Target,
        query: &Query,
        (purpose, owner): (Purpose, String),
    ) -> Result<Answer, Error> {
        let work = Work::Load(target.clone(), query.clone());
        let (prepared, root, mut passage) = match self.plan(turn, &target.name, &work).await? {
            (Some(prepared), root) => (prepared, root, None),
            (None, _) => {
                let (prepared, folder) = self.pass(turn, &target, query).await?;
                (prepared, folder.path().to_owned(), Some(folder))
            }
        };
        let job = Job { owner, ..Job::new(prepared, root, &*self.finder).await? };
        if self.options.detach {
            return self.backend.detach(&job, purpose, turn.listener).await.map(Answer::Detached);
        }
        let done = self.backend.run(job, purpose, turn.listener).await;
        if let (Backend::Remote(remote), Some(folder)) = (&self.backend, &mut passage) {
            // The job can be resumed from this folder.
            folder.disable_cleanup(remote.has_running_job());
        }
        let (table, rows) = (target.name, done?.table()?.rows());
        Ok(match purpose {
            Purpose::Insert(_) => Answer::Inserted { table, rows },
            Purpose::Create | Purpose::Query => Answer::Created { table, rows },
        })
    }

    /// Runs a query, and writes its rows into a temporary folder. Returns the plan that loads them.
    async fn pass(
        &mut self,
        turn: Turn<'_>,
        target: &Target,
        query: &Query,
    ) -> Result<(Prepared, TempDir), Error> {
        let job = self.job_of(turn, query).await?;
        let columns = job.prepared.plan.columns_of(super::RESULT).into_iter();
        let columns: Vec<_> = columns.map(|(name, of)| (name, of.ty)).collect();
        // Mistakes show before the query runs.
        let prepared = load_of(target, &columns).map_err(|unprepared| match unprepared {
            Unprepared::Wrong(error) => {
                turn.script.mistake(&SqlError { place: query.place, ..error })
            }
            _ => not_planned(),
        })?;
        let rows = self.rows(turn, job).await?;
        let within = &self.options.temporary;
        let (rows, bytes) = blocking(move || measure(&rows).map(|bytes| (rows, bytes))).await?;
        self.backend.check_room(bytes).map_err(temporary::failed(within))?;
        let folder = temporary::folder(within)?;
        let path = folder.path().join(PASSAGE);
        blocking(move || write_passage(rows, &path)).await?;
        Ok((prepared, folder))
    }
}

/// The name of a column in the [`PASSAGE`], where the user's names might be taken for paths.
fn key(column: usize) -> String {
    format!("c{column}")
}

/// Plans the load of a [`PASSAGE`] with these columns.
fn load_of(target: &Target, columns: &[(&str, Type)]) -> Result<Prepared, Unprepared> {
    let mut file = FileTable { pattern: PASSAGE.to_owned(), ..FileTable::default() };
    file.options.insert("format".to_owned(), "ndjson".into());
    let mut values = Vec::new();
    for (at, (name, ty)) in columns.iter().enumerate() {
        // Files have no columns of some types.
        let (read_as, value) = match ty {
            Type::Time => (Type::Text, format!("CAST({} AS time)", key(at))),
            Type::YearMonth | Type::YearHalf => (Type::Text, key(at)),
            _ => (*ty, key(at)),
        };
        file.columns.push((key(at), format!("{read_as}?").into()));
        values.push(format!("{value} AS \"{}\"", name.replace('"', "\"\"")));
    }
    let query =
        Query { text: format!("SELECT {} FROM '{PASSAGE}'", values.join(", ")), place: None };
    let catalog = Catalog { files: [(PASSAGE.to_owned(), file)].into(), ..Catalog::default() };
    sql::prepare(&target.name, &Work::Load(target.clone(), query), &catalog)
}

/// About how many bytes the [`PASSAGE`] will have. Fails for a row that a load would reject.
fn measure(rows: &Rows) -> Result<u64, Error> {
    let (mut longest, mut all) = (0, 0);
    rows.visit(usize::MAX, |row| {
        // Each value has a few more bytes than its text.
        let bytes: usize = row.fields().map(|of| of.map_or(0, <[u8]>::len) + 16).sum();
        (longest, all) = (longest.max(bytes), all + bytes as u64);
    })?;
    if longest > RECORD_BYTES {
        return Err(Error::Ended(format!(
            "a row of the query has about {longest} bytes, and a table's rows have at most {RECORD_BYTES}; \
             nothing was stored"
        )));
    }
    Ok(all)
}

fn write_passage(mut rows: Rows, path: &Path) -> Result<(), Error> {
    rows.columns.iter_mut().enumerate().for_each(|(at, (name, _))| *name = key(at));
    let failed = |source| Error::io("write", path, source);
    let mut file = BufWriter::new(File::create(path).map_err(failed)?);
    JsonRows::of(&rows.report())?.write_objects(&mut file, path)?;
    file.flush().map_err(failed)
}
