//! `CREATE TABLE` and `INSERT`.
//!
//! A statement that only filters and computes the rows of one file pattern is a *load*: a job that keeps its batches, and
//! commits without its client. All other rows become parts that the transaction commits.

use cortado_engine::blocks::Written;
use cortado_engine::sql::{
    self, Catalog, Choice, Constraints, Declared, Duplicates, Insert, Loaded, NewTable, OnConflict,
    Query, SqlState, StoredColumn, Work,
};
use cortado_protocol::catalog::{Content, ObjectKind, Stripes};
use cortado_protocol::part::Part;

use super::Rest;
use super::writing::warn;
use super::{Lookup, Session, Turn, columns_of, compat};
use crate::answer::Answer;
use crate::error::Error;
use crate::job::{Job, Purpose};
use crate::listener::{Event, Warnings};
use crate::tables::Table;

impl Session {
    pub(super) async fn create(&mut self, turn: Turn<'_>, new: &NewTable) -> Result<Answer, Error> {
        let NewTable { name, if_not_exists, replaces, query, constraints, temporary } = new;
        let has_room = match temporary {
            Some(_) => self.make_temporary_room(turn, name, *if_not_exists, *replaces)?,
            None if *replaces && self.backend.temporary().named(name).is_some() => {
                return Err(Error::BadInput(format!(
                    "'{name}' is a temporary table; write CREATE OR REPLACE TEMP TABLE, or drop it before you replace the stored one"
                )));
            }
            None => {
                self.make_room(turn, ObjectKind::Table, name, *if_not_exists, *replaces).await?
            }
        };
        if !has_room {
            return Ok(Answer::Unchanged);
        }
        let load = self.load_id().await?;
        let mut table = Table {
            id: load.job(),
            name: name.clone(),
            owner: self.backend.me(),
            temporary: *temporary,
            ..Table::default()
        };
        if !replaces
            && constraints.iter().all(|of| of.are_none())
            && let Some(answer) = self.load(turn, &mut table, &[], query).await?
        {
            return Ok(answer);
        }
        let step = table.new_rows(load, Vec::new(), query.clone());
        let rest = Rest::Create { replaces: *replaces, constraints: constraints.clone() };
        let new = self.write(Turn { rest: Some(&rest), ..turn }, &mut table, step).await?;
        self.create_with(turn, table, constraints, &new).await
    }

    /// Creates a table from staged rows.
    pub(super) async fn create_with(
        &mut self,
        turn: Turn<'_>,
        mut table: Table,
        constraints: &[Constraints],
        new: &Written,
    ) -> Result<Answer, Error> {
        table
            .columns
            .iter_mut()
            .zip(constraints)
            .for_each(|(column, own)| column.constraints = self.with_settings(own.clone()));
        self.check_defaults(turn, &table).await?;
        self.describe_own_load(&table, new);
        table.append_load(new);
        let replaced = match table.temporary {
            Some(_) => self.drop_temporary(&table.name).await.map(|_| Vec::new())?,
            None => self.take_name(&table.name).await?,
        };
        self.backend.transaction().await?.write(&table, Stripes::ALL);
        self.check_views(turn, replaced, false).await?;
        Ok(self.detached_or(Answer::Created { table: table.name, rows: new.rows.rows }))
    }

    pub(super) async fn insert(
        &mut self,
        turn: Turn<'_>,
        insert: &Insert,
    ) -> Result<Answer, Error> {
        let mut table = self.target(turn, &insert.name, Stripes::NONE).await?;
        self.input.as_ref().map_or(Ok(()), |input| input.check(&table, &insert.columns))?;
        let conflict = conflict_of(&table, insert)?;
        let (given, query) = match &insert.query {
            None => (
                table.names().take(1).map(str::to_owned).collect(),
                &Query::generated("VALUES (DEFAULT)".to_owned()),
            ),
            Some(query) if insert.by_name => {
                // The load plans the query again, and says how its files are read.
                let prepared = self.plan_query(turn.aside(), query).await?;
                (columns_of(&prepared).into_iter().map(|(name, _)| name).collect(), query)
            }
            Some(query) => (insert.columns.clone(), query),
        };
        if insert.returning.is_none()
            && !(query.is_list() && self.backend.has_catalog().await?)
            && let Some(answer) = self.load(turn, &mut table, &given, query).await?
        {
            return Ok(answer);
        }
        let duplicates = match conflict {
            None => Duplicates::Refuse,
            Some(conflict) if conflict.assignments.is_empty() => Duplicates::KeepFirst,
            Some(_) => Duplicates::Ambiguous,
        };
        let queries =
            if insert.query.is_some() { insert.queries() } else { std::slice::from_ref(query) };
        let rest = Rest::Insert {
            table: table.id,
            alias: insert.alias.clone(),
            conflict: conflict.cloned(),
        };
        let staging = Turn { rest: Some(&rest), ..turn };
        let new = self.stage(staging, &mut table, given, queries, duplicates).await?;
        self.describe_own_load(&table, &new);
        let answer = self.add(turn, &mut table, &new, &insert.alias, conflict).await?;
        Ok(self.detached_or(answer))
    }

    fn detached_or(&self, answer: Answer) -> Answer {
        self.intake
            .load
            .filter(|_| self.options.detach)
            .map_or(answer, |load| Answer::Detached(load.job()))
    }

    /// Makes one part of the rows of some queries.
    async fn stage(
        &mut self,
        turn: Turn<'_>,
        table: &mut Table,
        given: Vec<String>,
        queries: &[Query],
        duplicates: Duplicates,
    ) -> Result<Written, Error> {
        let (load, mut pieces, mut misfits) =
            (self.load_id().await?, Vec::<Written>::new(), Vec::new());
        let later = Turn { listener: &Warnings::new(turn.listener), ..turn.aside() };
        for query in queries {
            let step = table.new_rows(load, given.clone(), query.clone()).with(duplicates);
            let mut piece =
                self.write(if pieces.is_empty() { turn } else { later }, table, step).await?;
            piece.misfits.retain(|misfit| !misfits.contains(misfit));
            misfits.append(&mut piece.misfits);
            pieces.push(piece);
        }
        warn(turn, table, &misfits);
        if pieces.len() == 1 {
            return Ok(Written { misfits, ..pieces.remove(0) });
        }
        let mut staged = Table { content: Content::default(), ..table.clone() };
        pieces.into_iter().for_each(|piece| staged.append(piece.rows));
        let all = self.write(turn.aside(), table, staged.copy(false).with(duplicates)).await?;
        Ok(Written { misfits, ..all })
    }

    /// Puts staged rows into their table. The answer counts or shows the rows that are inserted or updated.
    pub(super) async fn add(
        &mut self,
        turn: Turn<'_>,
        table: &mut Table,
        new: &Written,
        alias: &str,
        conflict: Option<&OnConflict>,
    ) -> Result<Answer, Error> {
        let mut written = if table.has_stripes() { new.stripes } else { Stripes::ALL };
        let (mut inserted, mut updated, mut is_checked) = (new.clone(), Part::default(), false);
        if let Some(conflict) = conflict {
            (inserted, is_checked) =
                (self.write(turn.aside(), table, table.unmatched(new)).await?, true);
            if !conflict.assignments.is_empty() {
                let step = table.upsert(new, alias, conflict)?;
                updated = self.replace_rows(turn, table, step, &conflict.assignments).await?.rows;
                is_checked = !table.is_key_among(&conflict.assignments);
            }
        }
        if !is_checked {
            self.check_keys(turn, table, &inserted).await?;
        }
        if updated.rows > 0 {
            written = Stripes::ALL;
        }
        table.append_load(&inserted);
        self.backend
            .transaction()
            .await?
            .read(table.id, if table.key().is_empty() { Stripes::NONE } else { written });
        let returned = self.returned(turn, table, &[updated, inserted.rows]).await?;
        self.store(turn, table, written).await?;
        let (table, rows) = (table.name.clone(), inserted.rows.rows + updated.rows);
        Ok(returned.unwrap_or(Answer::Inserted { table, rows }))
    }

    /// Runs a statement as a load, if it is one.
    async fn load(
        &mut self,
        turn: Turn<'_>,
        table: &mut Table,
        given: &[String],
        query: &Query,
    ) -> Result<Option<Answer>, Error> {
        let is_alone = self.block.is_none() && self.idempotency_key.is_none();
        let is_strict = self.variables.settings().has(Choice::StrictLength);
        let is_checked = |of: &StoredColumn| {
            of.constraints.not_null || is_strict && matches!(of.declared, Some(Declared::Length(_)))
        };
        if !is_alone
            || table.temporary.is_some()
            || self.input.is_some()
            || table.columns.iter().any(is_checked)
        {
            return Ok(None);
        }
        let (target, has_catalog) =
            (table.target(given.to_vec()), self.backend.has_catalog().await?);
        if !has_catalog {
            compat::check_room(table)?;
        }
        let work = Work::Load(target.clone(), query.clone());
        let prepare = |catalog: &Catalog| sql::prepare(&target.name, &work, catalog);
        let mut job = match self.plan(turn, Lookup::Fresh, &[], prepare).await? {
            Some((prepared, sources)) => Job::new(prepared, sources.root, &*self.finder).await?,
            None if has_catalog => return Ok(None),
            None => self.pass(turn, &target, query).await?,
        };
        let mut purpose = Purpose::Create;
        if !table.columns.is_empty() {
            job.owner.clone_from(&table.owner);
            purpose = Purpose::Insert { version: self.backend.confirmed_version().await? };
        }
        turn.warn(job.prepared.plan.warnings());
        if !self.options.detach {
            return self.run_load(turn, table, job, purpose).await.map(Some);
        }
        if job.prepared.plan.checks_values() {
            let warning = "values that do not fit their columns are not reported here; the job's result lists such columns";
            turn.listener.tell(Event::Warning(warning));
        }
        Ok(Some(Answer::Detached(self.backend.detach(&job, purpose, turn.listener).await?)))
    }

    async fn run_load(
        &mut self,
        turn: Turn<'_>,
        table: &mut Table,
        job: Job,
        purpose: Purpose,
    ) -> Result<Answer, Error> {
        let done = self.backend.run(job, purpose, &self.options, turn.listener).await?;
        let Loaded { table: loaded, misfits } = done.loaded()?;
        table.adopt(&loaded)?;
        warn(turn, table, &misfits);
        // A cluster has committed it.
        if self.backend.port().is_none() {
            self.backend.keep(done.blocks).await?;
            self.backend.transaction().await?.write(table, Stripes::ALL);
        }
        let (table, rows) = (table.name.clone(), loaded.rows());
        Ok(if purpose == Purpose::Create {
            Answer::Created { table, rows }
        } else {
            Answer::Inserted { table, rows }
        })
    }
}

/// The `ON CONFLICT` of a statement, if it can apply.
fn conflict_of<'i>(table: &Table, insert: &'i Insert) -> Result<Option<&'i OnConflict>, Error> {
    let (Some(conflict), key) = (&insert.on_conflict, table.key()) else { return Ok(None) };
    let named: Vec<_> = conflict
        .key
        .iter()
        .map(|name| Ok(&*table.columns[table.place(name)?].name))
        .collect::<Result<_, Error>>()?;
    let advice = match key.is_empty() {
        true if named.is_empty() && conflict.assignments.is_empty() => return Ok(None),
        true => "has none; add one with ALTER TABLE … ADD PRIMARY KEY".to_owned(),
        false
            if named.is_empty()
                || named.len() == key.len() && key.iter().all(|name| named.contains(name)) =>
        {
            return Ok(Some(conflict));
        }
        false => format!("has ({})", key.join(", ")),
    };
    Err(Error::coded(
        SqlState::NO_SUCH_KEY,
        format!("ON CONFLICT takes the primary key, and the table '{}' {advice}", table.name),
    ))
}
