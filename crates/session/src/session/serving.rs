//! What the PostgreSQL port needs beside running statements: their types beforehand, and a way in for values and rows.

use cortado_engine::Type;
use cortado_engine::sql::{
    self, Change, Constraints, Description, Insert, Parameter, Query, SqlState, Statement,
    StoredColumn, Target, Work, quoted,
};
use cortado_protocol::catalog::Stripes;
use cortado_protocol::client_key;

use super::{Lookup, Session, Turn, not_planned, work_of};
use crate::answer::{Answer, Stage};
use crate::error::Error;
use crate::input::{InputWriter, fields_for};
use crate::kind::Kind;
use crate::local::scratch::TemporaryFiles;
use crate::rows::RowsWriter;
use crate::script::Script;

impl Session {
    /// The same for a caller that carries the rows of `COPY`. Its queries keep no results.
    #[must_use]
    pub fn served(self) -> Self {
        Self { is_served: true, keeps: false, ..self }
    }

    /// Sets the values of `$1`, `$2` and so on.
    pub fn bind(&mut self, parameters: Vec<Parameter>) {
        self.options.parameters = parameters;
    }

    /// A writer for rows of so many texts.
    ///
    /// # Errors
    /// If no temporary file can be made.
    pub fn new_rows(&self, width: usize) -> Result<RowsWriter, Error> {
        RowsWriter::new(&self.options.temporary, width, self.backend.port())
    }

    /// The columns that a `COPY … FROM STDIN` carries, and the writer for its rows.
    ///
    /// # Errors
    /// Like [`Session::execute`].
    pub async fn new_input(
        &mut self,
        script: &Script,
        at: usize,
    ) -> Result<(Vec<(String, Type)>, InputWriter), Error> {
        let columns = self.description(script, at).await?.columns;
        let writer = self.input_writer(Turn::new(script, at, &()), &columns).await;
        self.end_unless_in_block();
        Ok((columns, writer?))
    }

    async fn input_writer(
        &mut self,
        turn: Turn<'_>,
        columns: &[(String, Type)],
    ) -> Result<InputWriter, Error> {
        let Some(Statement::CopyIn(insert, _)) = turn.statement() else {
            return Err(Error::BadInput("only COPY … FROM STDIN takes rows".to_owned()));
        };
        if self.backend.kind_of(&insert.name).await? == Some(Kind::Table) {
            let fields =
                fields_for(&self.target(turn, &insert.name, Stripes::NONE).await?, &insert.columns);
            let scratch = TemporaryFiles::new(&self.options.temporary, self.backend.port());
            return Ok(InputWriter::of_blocks(
                fields,
                self.variables.zone(),
                client_key(&self.backend.me()),
                scratch,
            ));
        }
        let times = self.time_readers(&insert.name, columns).await?;
        Ok(InputWriter::of_events(self.new_rows(columns.len())?, times))
    }

    /// Takes these rows for the next statement.
    ///
    /// # Errors
    /// If the disk has no room.
    pub fn feed(&mut self, rows: InputWriter) -> Result<(), Error> {
        rows.finish().map(|input| self.input = Some(input))
    }

    /// Describes a statement, and changes nothing. The columns of `COPY` are those that it carries.
    ///
    /// # Errors
    /// Like [`Session::execute`].
    pub async fn description(&mut self, script: &Script, at: usize) -> Result<Description, Error> {
        self.end_unless_in_block();
        self.begin_statement();
        let described = self.describe_statement(Turn::new(script, at, &())).await;
        self.end_unless_in_block();
        described
    }

    async fn describe_statement(&mut self, turn: Turn<'_>) -> Result<Description, Error> {
        let (mut works, mut all) = (Vec::new(), Description::default());
        let is_open = self.options.parameters.contains(&Parameter::Open);
        match turn.statement() {
            Some(Statement::Query(query)) => {
                return self.describe_work(turn, &work_of(query)).await;
            }
            Some(Statement::Explain { query, .. }) => {
                works.push(work_of(query));
                all.columns = Stage::line_columns();
            }
            Some(Statement::CopyIn(insert, _)) => {
                all.columns = self.copied_columns(turn, insert).await?
            }
            Some(Statement::Declare(_, query)) if is_open => works.push(work_of(query)),
            Some(Statement::CreateTable(new)) if is_open => works.push(work_of(&new.query)),
            Some(Statement::Insert(insert)) if is_open => {
                works = self.works_of_insert(turn, insert).await?
            }
            Some(Statement::Change(change)) if is_open => {
                works.push(work_of_change(self.any_target(turn, &change.name).await?, change))
            }
            Some(shown) if shown.has_rows() && !shown.is_change() => {
                if let Answer::Rows(rows) = self.attempt(turn).await? {
                    all.columns = rows.columns;
                }
            }
            _ => {}
        }
        if let Some(
            Statement::Insert(Insert { returning: Some(returning), name, alias, .. })
            | Statement::Change(Change { returning: Some(returning), name, alias, .. }),
        ) = turn.statement()
        {
            all =
                self.describe_work(turn, &work_of(&returning.query(&quoted(name), alias))).await?;
        }
        for work in works.iter().rev() {
            all.parameters.extend(self.describe_work(turn, work).await?.parameters);
        }
        Ok(all)
    }

    pub(super) async fn describe_work(
        &mut self,
        turn: Turn<'_>,
        work: &Work,
    ) -> Result<Description, Error> {
        Ok(self
            .plan(Turn { only_binds: true, ..turn }, Lookup::Fresh, &[], |catalog| {
                sql::describe(work, catalog)
            })
            .await?
            .ok_or_else(not_planned)?
            .0)
    }

    /// A table or a stream as a target of which any column may be left out.
    async fn any_target(&mut self, turn: Turn<'_>, name: &str) -> Result<Target, Error> {
        let all = self
            .describe_work(turn, &work_of(&Query::generated(format!("FROM {}", quoted(name)))))
            .await?;
        let constraints =
            Constraints { default: Some("NULL".to_owned()), ..Constraints::default() };
        let column = |(name, ty)| StoredColumn {
            constraints: constraints.clone(),
            declared: Some(sql::Declared::Type),
            ..StoredColumn::new(name, ty)
        };
        Ok(Target {
            name: name.to_owned(),
            columns: all.columns.into_iter().map(column).collect(),
            ..Target::default()
        })
    }

    async fn copied_columns(
        &mut self,
        turn: Turn<'_>,
        insert: &Insert,
    ) -> Result<Vec<(String, Type)>, Error> {
        let all = Vec::from_iter(
            self.any_target(turn, &insert.name)
                .await?
                .columns
                .into_iter()
                .map(|of| (of.name, of.ty)),
        );
        let find = |name: &String| {
            let found = all
                .iter()
                .filter(|(of, _)| of.to_lowercase() == name.to_lowercase())
                .max_by_key(|(of, _)| of == name);
            found.cloned().ok_or_else(|| {
                Error::coded(
                    SqlState::UNDEFINED_COLUMN,
                    format!("'{}' has no column '{name}'", insert.name),
                )
            })
        };
        if insert.columns.is_empty() { Ok(all) } else { insert.columns.iter().map(find).collect() }
    }

    async fn works_of_insert(
        &mut self,
        turn: Turn<'_>,
        insert: &Insert,
    ) -> Result<Vec<Work>, Error> {
        let target =
            Target { given: insert.columns.clone(), ..self.any_target(turn, &insert.name).await? };
        let work = |query: &Query| {
            if insert.by_name { work_of(query) } else { Work::Load(target.clone(), query.clone()) }
        };
        let update = insert.on_conflict.clone().map(|conflict| Change {
            name: insert.name.clone(),
            alias: insert.alias.clone(),
            assignments: conflict.assignments,
            others: Some(format!("{} AS excluded", quoted(&insert.name))),
            condition: conflict.condition,
            returning: None,
        });
        Ok(insert
            .queries()
            .iter()
            .map(work)
            .chain(update.map(|change| work_of_change(target.clone(), &change)))
            .collect())
    }
}

/// A query with all expressions of an `UPDATE` or a `DELETE`.
fn work_of_change(
    target: Target,
    Change { name, alias, assignments, others, condition, .. }: &Change,
) -> Work {
    let (given, values): (_, Vec<_>) = assignments
        .iter()
        .map(|of| (of.column.clone(), of.value.as_deref().unwrap_or("NULL")))
        .unzip();
    let others = others.as_ref().map(|others| format!(", {others}")).unwrap_or_default();
    let (values, condition) = (
        if values.is_empty() { "NULL".to_owned() } else { values.join(", ") },
        condition.as_deref().unwrap_or("true"),
    );
    Work::Load(
        Target { given, ..target },
        Query::generated(format!(
            "SELECT {values} FROM {} AS {}{others} WHERE {condition}",
            quoted(name),
            quoted(alias)
        )),
    )
}
