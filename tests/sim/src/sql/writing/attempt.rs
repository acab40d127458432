//! Runs statements in one [`CatalogTransaction`], with the steps and the reads of the shipped session.

use cortado_engine::blocks::Written;
use cortado_engine::sql::{
    self, Assignment, Duplicates, Insert, NewTable, Origin, Query, RESULT_FILE, Work,
};
use cortado_protocol::catalog::{Object, Stripes};
use cortado_protocol::client::ClientRequest;
use cortado_protocol::part::{Part, PartId, PartKind};
use cortado_session::shared::Listed;
use cortado_session::tables::{CatalogTransaction, Step, Table, compaction};

use super::computing::Computer;
use super::journal::OWNER;
use super::line::{Call, Line, Stop};
use super::model::{Answer, Statement};
use crate::data::SLOTS;

pub(super) struct Attempt<'l> {
    line: &'l Line,
    pub(super) transaction: CatalogTransaction,
    pub(super) computer: Computer<'l>,
    pub(super) answers: Vec<(Statement, Answer)>,
}

impl<'l> Attempt<'l> {
    pub(super) fn new(line: &'l Line, listed: Listed) -> Self {
        let (transaction, computer) = (CatalogTransaction::new(listed), Computer::new(line));
        Self { line, transaction, computer, answers: Vec::new() }
    }

    /// Runs statements up to the first error. Returns whether there was none.
    pub(super) async fn run(&mut self, statements: &[Statement]) -> Result<bool, Stop> {
        for statement in statements {
            let answer = match self.execute(statement).await {
                Err(Stop::KeyTaken) => Answer::KeyTaken,
                answer => answer?,
            };
            self.answers.push((statement.clone(), answer.clone()));
            if answer.is_error() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Merges the parts that are due, or else any. If the table has loads, it only turns these into parts. Returns
    /// whether it has merged.
    pub(super) async fn compact(&mut self, name: &str) -> Result<bool, Stop> {
        let Some(mut table) = self.table(name).await? else { return Ok(false) };
        if self
            .object(name)
            .and_then(|object| object.content)
            .is_some_and(|content| !content.loads.is_empty())
        {
            self.transaction.write(&table, Stripes::ALL);
            return Ok(false);
        }
        let mut parts = compaction::tier(&table.content.parts);
        if parts.is_empty() {
            parts.extend(table.content.parts.iter().filter(|_| self.line.chance(0.75)));
        }
        if !parts.is_empty() {
            self.merge(&mut table, &parts).await?;
            self.transaction.write(&table, Stripes::NONE).frees_loads = self.line.chance(0.5);
        }
        Ok(!parts.is_empty())
    }

    pub(super) async fn table(&self, name: &str) -> Result<Option<Table>, Stop> {
        let Some(object) = self.object(name) else { return Ok(None) };
        let mut loads = Vec::new();
        for job in object.content.iter().flat_map(|content| &content.loads).copied() {
            let (_, result) =
                self.line.call(Call::Ask(ClientRequest::Result { job, chunk: 0 })).await?;
            // The receipt follows the description.
            let first = serde_json::Deserializer::from_slice(&result).into_iter().next();
            loads.push(
                first
                    .and_then(Result::ok)
                    .ok_or_else(|| Stop::of("a load does not describe itself"))?,
            );
        }
        Table::of(&object, &loads).map(Some).map_err(Stop::of)
    }

    pub(super) fn new_id(&self) -> PartId {
        let (version, random) = (self.transaction.version(), self.line.random());
        PartId { version, kind: PartKind::Writer, creates: false, random }
    }

    fn object(&self, name: &str) -> Option<Object> {
        self.transaction.objects().find(|object| object.name == name).cloned()
    }

    async fn execute(&mut self, statement: &Statement) -> Result<Answer, Stop> {
        let parsed = sql::parse(&statement.sql()).expect("the statement is valid").remove(0);
        let rows = match (parsed, self.table(statement.table).await?) {
            (sql::Statement::CreateTable(new), None) => self.create(new).await?,
            (sql::Statement::CreateTable(_), Some(_)) => return Ok(Answer::NameTaken),
            (_, None) => return Ok(Answer::NoTable),
            (sql::Statement::Query(query), Some(table)) => return self.select(&table, query).await,
            (sql::Statement::Insert(insert), Some(table)) => self.insert(table, insert).await?,
            (sql::Statement::Change(change), Some(mut table)) => {
                self.transaction.read(table.id, Stripes::ALL);
                let step = table.change(&change).map_err(Stop::of)?;
                let rows = self.replace_rows(&mut table, step, &change.assignments).await?;
                if rows > 0 {
                    self.store(table, Stripes::ALL).await?;
                }
                rows
            }
            (sql::Statement::Truncate(_), Some(mut table)) => {
                let rows = table.stored().rows();
                self.transaction.truncate(&mut table);
                rows
            }
            (sql::Statement::Drop { .. }, Some(table)) => {
                self.transaction.remove(table.id);
                0
            }
            (other, _) => unreachable!("no script has {other:?}"),
        };
        Ok(Answer::Changed(rows))
    }

    async fn select(&mut self, table: &Table, query: Query) -> Result<Answer, Stop> {
        self.transaction.read(table.id, Stripes::ALL);
        let work = Work::Reports(vec![(RESULT_FILE.to_owned(), query)]);
        let csv =
            self.computer.compute(&work, [(table.name.clone(), table.stored())].into()).await?;
        let csv = String::from_utf8_lossy(&csv);
        let row =
            |line: &str| line.split_once(',').and_then(|(k, v)| k.parse().ok().zip(v.parse().ok()));
        let rows: Option<Vec<_>> = csv.lines().skip(1).map(row).collect();
        let mut rows = rows.ok_or_else(|| Stop::Wrong(format!("these are no rows: {csv}")))?;
        rows.sort_unstable();
        Ok(Answer::Rows(rows))
    }

    async fn create(&mut self, new: NewTable) -> Result<u64, Stop> {
        let (load, owner) = (self.new_id(), OWNER.to_owned());
        let mut table = Table { id: load.job(), name: new.name, owner, ..Table::default() };
        let written = self.write(table.new_rows(load, Vec::new(), new.query), &mut table).await?;
        table
            .columns
            .iter_mut()
            .zip(new.constraints)
            .for_each(|(column, own)| column.constraints = own);
        table.append_load(&written);
        self.store(table, Stripes::ALL).await.map(|()| written.rows.rows)
    }

    async fn insert(&mut self, mut table: Table, insert: Insert) -> Result<u64, Stop> {
        let (query, has_key) = (insert.query.expect("it has values"), !table.key().is_empty());
        let step = table.new_rows(self.new_id(), insert.columns, query).with(Duplicates::Refuse);
        let new = self.write(step, &mut table).await?;
        let (mut inserted, mut updated) = (new.clone(), 0);
        if let Some(conflict) = insert.on_conflict.filter(|_| has_key) {
            inserted = self.write(table.unmatched(&new), &mut table).await?;
            if !conflict.assignments.is_empty() {
                let step = table.upsert(&new, &insert.alias, &conflict).map_err(Stop::of)?;
                updated = self.replace_rows(&mut table, step, &conflict.assignments).await?;
            }
        } else {
            self.check_keys(&mut table, &new).await?;
        }
        let written = if table.has_stripes() && updated == 0 { new.stripes } else { Stripes::ALL };
        table.append_load(&inserted);
        self.transaction.read(table.id, if has_key { written } else { Stripes::NONE });
        self.store(table, written).await.map(|()| inserted.rows.rows + updated)
    }

    async fn replace_rows(
        &mut self,
        table: &mut Table,
        step: Step,
        assignments: &[Assignment],
    ) -> Result<u64, Stop> {
        let written = self.write(step, table).await?;
        table.append(written.mask);
        if table.is_key_among(assignments) {
            self.check_keys(table, &written).await?;
        }
        table.append(written.rows);
        Ok(written.mask.rows)
    }

    async fn check_keys(&mut self, table: &mut Table, new: &Written) -> Result<(), Stop> {
        if table.key().is_empty() || table.content.parts.is_empty() || new.rows.rows == 0 {
            return Ok(());
        }
        self.write(table.check_keys(new), table).await.map(drop)
    }

    /// Now and then it merges its own parts first, as a long transaction does.
    async fn store(&mut self, mut table: Table, written: Stripes) -> Result<(), Stop> {
        let own = self.transaction.own_parts(&table);
        if own.len() > 2 && self.line.chance(0.5) {
            self.transaction.read(table.id, Stripes::ALL);
            self.merge(&mut table, &own).await?;
        }
        self.transaction.write(&table, written);
        Ok(())
    }

    async fn merge(&mut self, table: &mut Table, parts: &[Part]) -> Result<(), Stop> {
        let written = self.write(table.merge(parts, "true"), table).await?;
        table.replace(parts, [written.rows, written.mask]);
        Ok(())
    }

    async fn write(
        &mut self,
        Step { mut write, sources }: Step,
        table: &mut Table,
    ) -> Result<Written, Stop> {
        write.writer = if let Origin::New(load) = write.origin { load } else { self.new_id() };
        write.slots = SLOTS;
        let result = self.computer.compute(&Work::Write(Box::new(write)), sources).await?;
        let written: Written = serde_json::from_slice(&result).map_err(Stop::of)?;
        for part in
            [written.rows, written.mask].iter().filter(|stored| !self.computer.is_unsent(stored.id))
        {
            self.line.journal.borrow_mut().stored(part.id, part.blocks);
        }
        table.widen(&written.columns).map_err(Stop::of).map(|()| written)
    }
}
