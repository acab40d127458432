//! `CREATE TABLE`, `INSERT` and `DROP TABLE`.
//!
//! A load reads one pattern of files. Any other query runs first, and its result is loaded from a temporary file.

use cortado_engine::Type;
use cortado_engine::sql::{
    self, Catalog, Language, Loaded, Misfit, Prepared, Query, SqlError, SqlState, StoredColumn,
    Target, Unprepared, Work,
};

use super::{Lookup, PLAN, Session, Turn, columns_of, not_planned};
use crate::Error;
use crate::answer::Answer;
use crate::job::{Job, Purpose};
use crate::kind::Kind;
use crate::listener::{Event, Unresumable};
use crate::staging::{self, Staging, key};

/// Most loads of a table. Each query names all of them.
const LOADS: usize = 1_000;
/// The file from which the result of a query is loaded.
const PASSAGE: &str = "rows.ndjson";

impl Session {
    pub(super) async fn create(
        &mut self,
        turn: Turn<'_>,
        name: &str,
        if_not_exists: bool,
        query: &Query,
    ) -> Result<Answer, Error> {
        if !self.may_create(turn, Kind::Table, name, if_not_exists).await? {
            return Ok(Answer::Unchanged);
        }
        let target = Target { name: name.to_owned(), ..Target::default() };
        match self.load(turn, target, query, (Purpose::Create, String::new())).await {
            // Another statement was faster.
            Err(error) if error.code() == SqlState::DUPLICATE_TABLE => {
                match self.may_create(turn, Kind::Table, name, if_not_exists).await? {
                    true => Err(error),
                    false => Ok(Answer::Unchanged),
                }
            }
            created => created,
        }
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
            return Err(Error::BadInput(match self.backend.kind_of(name).await? {
                Some(Kind::Stream) => format!(
                    "'{name}' is a stream; send its events with `cortado events publish --stream {name} --from FILE`, \
                     or POST /api/v1/streams/{name}/events"
                ),
                Some(Kind::View) => {
                    format!("'{name}' is a view; only the events of its stream change its rows")
                }
                _ => SqlState::UNDEFINED_TABLE.tag(self.missing(Kind::Table, name).await?),
            }));
        };
        if table.loads.len() >= LOADS {
            return Err(Error::BadInput(format!(
                "the table '{name}' has {LOADS} loads, and takes no more; CREATE TABLE other AS SELECT * FROM \
                 {name} puts its rows into one"
            )));
        }
        let began_empty = table.loads[0].rows == 0;
        let target =
            Target { name: table.name, columns: table.columns, given: given.to_vec(), began_empty };
        self.load(turn, target, query, (Purpose::Insert(head), table.owner)).await
    }

    pub(super) async fn insert_by_name(
        &mut self,
        turn: Turn<'_>,
        name: &str,
        query: &Query,
    ) -> Result<Answer, Error> {
        // The load plans the query again, and says how its files are read.
        let prepared = self.plan_query(Turn { listener: &(), ..turn }, query).await?;
        let given = Vec::from_iter(columns_of(&prepared).into_iter().map(|(name, _)| name));
        self.insert(turn, name, &given, query).await
    }

    pub(super) async fn drop_table(
        &mut self,
        turn: Turn<'_>,
        name: &str,
        if_exists: bool,
    ) -> Result<Answer, Error> {
        if self.backend.drop_table(name, turn.listener).await? {
            return Ok(Answer::Dropped { kind: Kind::Table, name: name.to_owned() });
        }
        self.nothing_to_drop(turn, Kind::Table, name, if_exists).await
    }

    async fn load(
        &mut self,
        turn: Turn<'_>,
        target: Target,
        query: &Query,
        (purpose, owner): (Purpose, String),
    ) -> Result<Answer, Error> {
        let work = Work::Load(target.clone(), query.clone());
        let prepare = |catalog: &Catalog| sql::prepare(&target.name, &work, catalog);
        let job = match self.plan(turn, Lookup::Fresh, prepare).await? {
            Some((prepared, sources)) => Job::new(prepared, sources.root, &*self.finder).await?,
            None => self.pass(turn, &target, query).await?,
        };
        let job = Job { owner, ..job };
        turn.warn(job.prepared.plan.warnings());
        if self.options.detach && job.prepared.plan.checks_values() {
            turn.listener.tell(Event::Warning("values that do not fit their columns are not reported here; the job's result lists such columns"));
        }
        if self.options.detach {
            return self.backend.detach(&job, purpose, turn.listener).await.map(Answer::Detached);
        }
        let done = self.backend.run(job, purpose, turn.listener).await?;
        let Loaded { table, misfits } = done.loaded()?;
        for (column, misfit) in
            misfits.iter().filter_map(|(at, misfit)| Some((table.columns.get(*at)?, *misfit)))
        {
            turn.listener.tell(Event::Warning(&warning(&table.name, column, misfit)));
        }
        let (table, rows) = (target.name, table.rows());
        Ok(match purpose {
            Purpose::Insert(_) => Answer::Inserted { table, rows },
            Purpose::Create | Purpose::Query => Answer::Created { table, rows },
        })
    }

    /// Runs a query, and writes its rows into a temporary folder. Returns the job that loads them.
    async fn pass(&mut self, turn: Turn<'_>, target: &Target, query: &Query) -> Result<Job, Error> {
        let ready = self.ready(turn, PLAN, Work::Rows(target.clone(), query.clone())).await?;
        let language = Language::of(self.backend.rules().await?);
        let mut target = target.clone();
        if target.columns.is_empty() {
            target.columns = ready.prepared.plan.target_columns().iter().map(storable).collect();
        }
        let columns = columns_of(&ready.prepared);
        // Mistakes show before the query runs.
        let prepared =
            load_of(&target, &columns, language).map_err(|unprepared| match unprepared {
                Unprepared::Wrong(error) => {
                    turn.script.mistake(&SqlError { place: query.place, ..error })
                }
                _ => not_planned(),
            })?;
        let rows = self.rows(Turn { listener: &Unresumable(turn.listener), ..turn }, ready).await?;
        let staging = Staging::new(&self.options.temporary)?;
        staging.write(PASSAGE, rows, self.backend.port()).await?;
        Job::staged(prepared, staging, &*self.finder).await
    }
}

fn warning(table: &str, column: &StoredColumn, misfit: Misfit) -> String {
    let (name, ty) = (&column.name, column.type_name());
    let what = match misfit {
        Misfit::Widened(_) => {
            "records no declared scale, and now keeps the further digits of the new values"
                .to_owned()
        }
        Misfit::Rounded => {
            format!("is {ty}, so some values were rounded; a cast in the query ends this warning")
        }
        Misfit::TooLong => format!("is {ty}, and has got longer texts; they are stored whole"),
        Misfit::LostTime => {
            "has dates, so the times of day were left out; a cast in the query ends this warning"
                .to_owned()
        }
    };
    format!("the column '{name}' of the table '{table}' {what}")
}

/// Months and halves of years become texts in a [`PASSAGE`].
fn storable(column: &StoredColumn) -> StoredColumn {
    let is_period = matches!(column.ty, Type::YearMonth | Type::YearHalf);
    StoredColumn { ty: if is_period { Type::Text } else { column.ty }, ..column.clone() }
}

/// Plans the load of a [`PASSAGE`] with these columns.
fn load_of(
    target: &Target,
    columns: &[(String, Type)],
    language: Language,
) -> Result<Prepared, Unprepared> {
    let (file, mut values) = (staging::table(PASSAGE, columns), Vec::new());
    for (at, (name, ty)) in columns.iter().enumerate() {
        let value = if *ty == Type::Time { format!("CAST({} AS time)", key(at)) } else { key(at) };
        values.push(format!("{value} AS \"{}\"", name.replace('"', "\"\"")));
    }
    let query =
        Query { text: format!("SELECT {} FROM '{PASSAGE}'", values.join(", ")), place: None };
    let catalog =
        Catalog { files: [(PASSAGE.to_owned(), file)].into(), language, ..Catalog::default() };
    sql::prepare(&target.name, &Work::Load(target.clone(), query), &catalog)
}
