//! `INSERT`, `UPDATE` and `DELETE` on a stream. A query computes the rows, which become the lines of events.

use std::sync::Arc;

use cortado_engine::sql::{
    Assignment, Change, Declared, Insert, Query, SqlState, StoredColumn, StreamTarget, Target,
    TargetColumn, Work, quoted,
};
use cortado_engine::view::ValueReader;
use cortado_engine::{Field, Type};
use cortado_protocol::Rules;
use cortado_protocol::rights::Right;
use cortado_sdk::publisher::newest_rules;
use cortado_stream::{Column, hidden_columns};

use super::returning::refuse_returning;
use super::{NewEvents, PLAN, Session, Turn, unrounded};
use crate::answer::Answer;
use crate::blocking::blocking;
use crate::input::Input;
use crate::kind::Kind;
use crate::listener::Event;
use crate::rows::Rows;
use crate::sources::EVENTS_OF;
use crate::streams::lines::{Form, Lines};
use crate::streams::port::StreamPort;
use crate::views::named::{NamedStream, StreamSchema};
use crate::{Error, streams};

/// A stream that a statement may change.
pub(super) struct Changed {
    stream: NamedStream,
    port: StreamPort,
    schema: StreamSchema,
}

impl Session {
    /// The stream that has a name, unless that stands for something else.
    pub(super) async fn changed_stream(&mut self, name: &str) -> Result<Option<Changed>, Error> {
        if self.backend.kind_of(name).await? != Some(Kind::Stream) {
            return Ok(None);
        }
        let (port, directory) = self.backend.streams().await?;
        let Some(stream) = directory.readable_stream(&*port, name).await? else { return Ok(None) };
        self.check_direct()?;
        port.caller().may_with(Right::Change, &stream.listed.owner)?;
        stream.check_running()?;
        self.backend.require_catalog().await?;
        let ((schema, set), port) =
            (stream.typed_schema(&*port).await?, StreamPort(port, stream.job()));
        // Only the newest rules compare the values of keys.
        if newest_rules(&port).await? < Rules::V3 {
            streams::put_schemas(&*port.0, stream.job(), set.saturating_add(1), schema.files)
                .await?;
            return Err(Error::stale());
        }
        Ok(Some(Changed { stream, port, schema }))
    }

    /// Checks that nothing expects a change of a stream or of its views to be part of a transaction.
    pub(super) fn check_outside_of_transactions(&self) -> Result<(), Error> {
        if self.block.is_some() {
            let message = "ROLLBACK could not take a change of a stream back; run it outside of the transaction";
            return Err(Error::coded(SqlState::IN_TRANSACTION, message));
        }
        self.check_direct()
    }

    fn check_direct(&self) -> Result<(), Error> {
        if self.idempotency_key.is_some() || self.options.detach {
            let message = "a change of a stream takes no idempotency key and no --detach; an event with a key counts once anyway";
            return Err(Error::coded(SqlState::UNSUPPORTED, message));
        }
        Ok(())
    }

    pub(super) async fn insert_events(
        &mut self,
        turn: Turn<'_>,
        changed: Changed,
        insert: &Insert,
    ) -> Result<Answer, Error> {
        refuse_returning(turn, "for a stream")?;
        if insert.on_conflict.as_ref().is_some_and(|conflict| !conflict.assignments.is_empty()) {
            return Err(Error::coded(
                SqlState::UNSUPPORTED,
                "a stream keeps the first event with a key; change that one with UPDATE",
            ));
        }
        insert
            .on_conflict
            .iter()
            .try_for_each(|conflict| check_key(&conflict.key, &changed.schema))?;
        if insert.query.is_none() {
            return Err(Error::coded(SqlState::UNSUPPORTED, "an event needs VALUES or a query"));
        }
        let copy = self.as_copy(insert, &changed.schema).await?;
        let mut results = Vec::from_iter(self.input.clone().map(Input::into_events).transpose()?);
        let queries = copy.as_ref().map_or(insert.queries(), std::slice::from_ref);
        for query in if results.is_empty() { queries } else { &[] } {
            let work = if query.is_list() && !insert.by_name {
                Work::Rows(target_of(insert, &changed.schema), query.clone())
            } else {
                let stream = stream_target(insert, &changed.schema);
                Work::Rows(Target { stream, ..Target::default() }, query.clone())
            };
            results.push(Arc::new(self.work_aside(turn, work).await?));
        }
        let given = results.first().map_or(&[][..], |rows| &rows.columns);
        let form = match copy {
            Some(_) => Form::Copies,
            None => Form::Values(named(
                insert,
                Vec::from_iter(given.iter().map(|(name, _)| name.clone())),
                &changed.schema,
            )?),
        };
        let (Changed { stream, schema, .. }, zone) = (changed, self.variables.zone());
        let (set, table, rows) =
            (schema.set, stream.name.clone(), results.iter().map(|of| of.count).sum());
        let lines = match self.block.as_ref().and_then(|block| block.events.as_ref()) {
            None => Lines::new(&self.options.temporary)?,
            Some(earlier) if earlier.stream.job() != stream.job() => return Err(not_atomic()),
            Some(earlier) if earlier.set != set => return Err(Error::stale()),
            Some(earlier) => earlier.lines.clone(),
        };
        let events = NewEvents {
            stream,
            set,
            lines: blocking(move || lines.with(&results, &form, &schema, &zone)).await?,
        };
        match &mut self.block {
            Some(block) => block.events = Some(events),
            None => self.store_events(turn, events).await?,
        }
        Ok(Answer::Inserted { table, rows })
    }

    /// For each column of a `COPY` into a stream, what reads its times by its format and its zone.
    pub(super) async fn time_readers(
        &mut self,
        name: &str,
        columns: &[(String, Type)],
    ) -> Result<Vec<Vec<ValueReader>>, Error> {
        if self.backend.kind_of(name).await? != Some(Kind::Stream) {
            return Ok(Vec::new());
        }
        let (port, directory) = self.backend.streams().await?;
        let Some(stream) = directory.readable_stream(&*port, name).await? else {
            return Ok(Vec::new());
        };
        let (schema, _) = stream.complete_schema(&*port).await?;
        let readers =
            |name: &str| schema.columns.find(name).map(Column::time_readers).unwrap_or_default();
        Ok(columns.iter().map(|(name, _)| readers(name)).collect())
    }

    /// The query for the whole events, if an `INSERT` selects `*` from a stream with the same columns.
    async fn as_copy(
        &mut self,
        insert: &Insert,
        to: &StreamSchema,
    ) -> Result<Option<Query>, Error> {
        let Some(rows) = insert.whole_rows.as_ref().filter(|_| insert.columns.is_empty()) else {
            return Ok(None);
        };
        let name = &rows.name;
        if self.backend.kind_of(name).await? != Some(Kind::Stream) {
            return Ok(None);
        }
        let (port, directory) = self.backend.streams().await?;
        let Some(from) = directory.stream(name) else { return Ok(None) };
        let from = from.schema(&*port).await?;
        let is_alike = from.columns.reads_like(&to.columns)
            && from.plan.has_arrival_times() == to.plan.has_arrival_times();
        Ok(is_alike.then(|| rows.of(&format!("{EVENTS_OF}{name}"))))
    }

    pub(super) async fn correct(
        &mut self,
        turn: Turn<'_>,
        changed: Changed,
        change: &Change,
    ) -> Result<Answer, Error> {
        self.check_outside_of_transactions()?;
        let (Changed { stream, port, schema }, deletes) = (changed, change.assignments.is_empty());
        let query = correction(change, &schema)?;
        let form =
            Form::Corrections(change.assignments.iter().map(|of| of.column.clone()).collect());
        let statement = if deletes { "DELETE" } else { "UPDATE" };
        let rows = self.store_corrections(turn, (port, schema), (statement, query, form)).await?;
        let table = stream.name;
        Ok(if deletes { Answer::Deleted { table, rows } } else { Answer::Updated { table, rows } })
    }

    /// The rows of a query whose result the cluster does not keep.
    pub(super) async fn rows_aside(&mut self, turn: Turn<'_>, query: Query) -> Result<Rows, Error> {
        self.work_aside(turn, unrounded(query)).await
    }

    async fn work_aside(&mut self, turn: Turn<'_>, work: Work) -> Result<Rows, Error> {
        let (listener, turn) = (turn.listener, Turn { is_aside: true, ..turn });
        let ready = self.ready(turn, PLAN, work).await?;
        let rows = self.rows(turn, ready).await?;
        if let Some(job) = rows.job.filter(|job| !job.keeps_nothing())
            && let Err(error) =
                crate::requests::delete(&*self.backend.remote()?.port, job, true).await
        {
            listener.tell(Event::Warning(&format!("the result of job {job} has these rows, too ({error}); `cortado delete {job}` removes it")));
        }
        rows.receipt.as_deref().map_or(Ok(()), crate::rejects::check_accepted)?;
        Ok(rows)
    }
}

pub(super) fn not_atomic() -> Error {
    Error::coded(
        SqlState::IN_TRANSACTION,
        "a transaction can change tables or insert into one stream, but nothing more would be atomic; COMMIT first",
    )
}

/// The columns by which a list of `VALUES` reads values of different types. None of them rounds a number.
fn target_of(insert: &Insert, schema: &StreamSchema) -> Target {
    let column = |of: Field| StoredColumn {
        declared: (!of.ty.is_number()).then_some(Declared::Type),
        ..StoredColumn::new(of.name, of.ty)
    };
    Target {
        columns: schema.columns.typed().into_iter().map(column).collect(),
        given: insert.columns.clone(),
        ..Target::default()
    }
}

/// The columns whose types, formats and zones decide how the files of an `INSERT` are read.
fn stream_target(insert: &Insert, schema: &StreamSchema) -> StreamTarget {
    let described = |column: &Column| TargetColumn {
        name: column.name().to_owned(),
        ty: column.ty(),
        format: column.format().map(str::to_owned),
        zone: column.zone().map(str::to_owned),
    };
    let columns = match &insert.columns[..] {
        [] => schema.columns.iter().map(described).collect(),
        // An unknown name refuses the statement later.
        names => {
            names.iter().map_while(|name| schema.columns.find(name).ok()).map(described).collect()
        }
    };
    StreamTarget { columns, by_name: insert.by_name }
}

/// Checks that `ON CONFLICT` names no columns, or those by which the stream tells its events apart.
fn check_key(names: &[String], schema: &StreamSchema) -> Result<(), Error> {
    let key = Vec::from_iter(
        schema.columns.iter().filter(|column| column.is_key(&schema.plan)).map(Column::name),
    );
    let is_named = |column: &&str| names.iter().any(|name| name.eq_ignore_ascii_case(column));
    if names.is_empty() || names.len() == key.len() && key.iter().all(is_named) {
        return Ok(());
    }
    let own = if key.is_empty() { "none".to_owned() } else { format!("({})", key.join(", ")) };
    Err(Error::coded(
        SqlState::NO_SUCH_KEY,
        format!("ON CONFLICT takes the primary key, and the stream has {own}"),
    ))
}

/// The columns that get the columns of an `INSERT`'s query.
fn named(insert: &Insert, given: Vec<String>, schema: &StreamSchema) -> Result<Vec<String>, Error> {
    let names = match &insert.columns[..] {
        _ if insert.by_name => return Ok(given),
        [] => {
            schema.columns.iter().take(given.len()).map(|column| column.name().to_owned()).collect()
        }
        names => names.to_vec(),
    };
    if names.len() == given.len() {
        return Ok(names);
    }
    Err(Error::coded(
        SqlState::SYNTAX,
        format!("INSERT gives {} values for the columns {}", given.len(), names.join(", ")),
    ))
}

/// The query for the events that a statement corrects. See [`Form::Corrections`].
fn correction(
    Change { name, alias, assignments, others, condition, .. }: &Change,
    schema: &StreamSchema,
) -> Result<Query, Error> {
    let mut values = Vec::new();
    for Assignment { column, value } in assignments {
        if schema
            .columns
            .find(column)
            .map_err(|why| Error::coded(SqlState::UNDEFINED_COLUMN, why))?
            .identifies(&schema.plan)
        {
            let message = format!(
                "the column '{column}' belongs to the key or the time of an event; DELETE the event, and INSERT one with another key"
            );
            return Err(Error::coded(SqlState::UNSUPPORTED, message));
        }
        values.push(format!("({})", value.as_deref().unwrap_or("NULL")));
    }
    let [id, time, horizon, line] =
        hidden_columns().map(|column| format!("{}.{}", quoted(alias), quoted(&column.name)));
    let (joined, order) = others
        .as_ref()
        .map(|others| (format!(", {others}"), format!(" ORDER BY {id}, {time}")))
        .unwrap_or_default();
    values.extend([id, time, horizon, if assignments.is_empty() { "''".to_owned() } else { line }]);
    let values = Vec::from_iter(
        values.iter().enumerate().map(|(at, value)| format!("{value} AS \"#{at}\"")),
    )
    .join(", ");
    let (events, condition) =
        (quoted(&format!("{EVENTS_OF}{name}")), condition.as_deref().unwrap_or("true"));
    Ok(Query::generated(format!(
        "SELECT {values} FROM {events} AS {}{joined} WHERE {condition}{order}",
        quoted(alias)
    )))
}
