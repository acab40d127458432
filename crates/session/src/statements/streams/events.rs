//! `INSERT`, `UPDATE` and `DELETE` on a stream. A query computes the rows, which become the lines of events.

use std::sync::Arc;

use cortado_engine::Field;
use cortado_engine::sql::{
    Assignment, Change, Declared, Insert, Query, SqlState, StoredColumn, StreamTarget, Target,
    TargetColumn, Work, quoted,
};
use cortado_protocol::Rules;
use cortado_protocol::rights::Right;
use cortado_sdk::publisher::newest_rules;
use cortado_sdk::{Error, blocking};
use cortado_stream::{Column, hidden_columns};

use crate::input::Input;
use crate::sources::EVENTS_OF;
use crate::statements::tables::returning::refuse_returning;
use crate::streams::lines::{Form, Lines};
use crate::streams::port::StreamPort;
use crate::tables::clauses_of;
use crate::transaction::{NewEvents, Transaction};
use crate::views::named::{NamedStream, StreamSchema};
use crate::{Answer, Kind, Rows, Run, streams};

/// A stream that a statement may change.
pub(crate) struct ChangedStream {
    stream: NamedStream,
    port: StreamPort,
    schema: StreamSchema,
}

/// The stream that has a name, unless that stands for something else.
pub(crate) async fn changed_stream(
    run: &mut Run<'_>,
    name: &str,
) -> Result<Option<ChangedStream>, Error> {
    if run.txn.kind_of(name).await? != Some(Kind::Stream) {
        return Ok(None);
    }
    let (port, directory) = run.txn.streams().await?;
    let Some(stream) = directory.readable_stream(&*port, name).await? else { return Ok(None) };
    run.cx.check_direct()?;
    port.caller().may_with(Right::Change, &stream.listed.owner)?;
    stream.check_running()?;
    let ((schema, set), port) =
        (stream.typed_schema(&*port).await?, StreamPort(port, stream.job()));
    // Only the newest rules compare the values of keys.
    if newest_rules(&port).await? < Rules::V3 {
        streams::put_schemas(&*port.0, stream.job(), set.saturating_add(1), schema.files).await?;
        return Err(Error::stale());
    }
    Ok(Some(ChangedStream { stream, port, schema }))
}

pub(crate) async fn insert_events(
    run: &mut Run<'_>,
    changed: ChangedStream,
    insert: &Insert,
) -> Result<Answer, Error> {
    refuse_returning(run.cx, "for a stream")?;
    if insert.on_conflict.as_ref().is_some_and(|conflict| !conflict.assignments.is_empty()) {
        let message = "a stream keeps the first event with a key; change that one with UPDATE";
        return Err(Error::coded(SqlState::UNSUPPORTED, message));
    }
    insert.on_conflict.iter().try_for_each(|conflict| check_key(&conflict.key, &changed.schema))?;
    if insert.query.is_none() {
        return Err(Error::coded(SqlState::UNSUPPORTED, "an event needs VALUES or a query"));
    }
    let copy = as_copy(run.txn, insert, &changed.schema).await?;
    let mut results = Vec::from_iter(run.cx.env.input.clone().map(Input::into_events).transpose()?);
    let queries = copy.as_ref().map_or(insert.queries(), std::slice::from_ref);
    for query in if results.is_empty() { queries } else { &[] } {
        let work = if query.is_list() && !insert.by_name {
            Work::Rows(target_of(insert, &changed.schema), query.clone())
        } else {
            let stream = stream_target(insert, &changed.schema);
            Work::Rows(Target { stream, ..Target::default() }, query.clone())
        };
        results.push(Arc::new(run.work_aside(work).await?));
    }
    let form = match copy {
        Some(_) => Form::Copies,
        None => Form::Values(named(insert, &results, &changed.schema)?),
    };
    let (ChangedStream { stream, schema, .. }, zone) = (changed, run.cx.env.variables.zone());
    let (set, table, rows) =
        (schema.set, stream.name.clone(), results.iter().map(|rows| rows.count).sum());
    let lines =
        run.txn.pending_lines(&stream, set)?.map_or_else(|| Lines::new(run.cx.folder()), Ok)?;
    let lines = blocking(move || lines.with(&results, &form, &schema, &zone)).await?;
    let events = NewEvents { stream, set, lines };
    match run.cx.is_in_block {
        true => run.txn.hold_events(events),
        false => run.txn.store_events(run.cx, events).await?,
    }
    Ok(Answer::Inserted { table, rows })
}

/// The query for the whole events, if an `INSERT` selects `*` from a stream with the same columns.
async fn as_copy(
    txn: &mut Transaction,
    insert: &Insert,
    to: &StreamSchema,
) -> Result<Option<Query>, Error> {
    let Some(rows) = insert.whole_rows.as_ref().filter(|_| insert.columns.is_empty()) else {
        return Ok(None);
    };
    let name = &rows.name;
    if txn.kind_of(name).await? != Some(Kind::Stream) {
        return Ok(None);
    }
    let (port, directory) = txn.streams().await?;
    let Some(from) = directory.stream(name) else { return Ok(None) };
    let from = from.schema(&*port).await?;
    let is_alike = from.columns.reads_like(&to.columns)
        && from.plan.has_arrival_times() == to.plan.has_arrival_times();
    Ok(is_alike.then(|| rows.of(&format!("{EVENTS_OF}{name}"))))
}

pub(crate) async fn correct_events(
    run: &mut Run<'_>,
    changed: ChangedStream,
    change: &Change,
) -> Result<Answer, Error> {
    run.cx.check_outside_of_transactions()?;
    let (ChangedStream { stream, port, schema }, deletes) =
        (changed, change.assignments.is_empty());
    let query = correction(change, &schema)?;
    let form = Form::Corrections(change.assignments.iter().map(|set| set.column.clone()).collect());
    let statement = if deletes { "DELETE" } else { "UPDATE" };
    // The query runs under the lock of corrections.
    let mut lane = run.txn.open_lane(port, 0..1, schema.set).await?;
    let lines = lane.during(async {
        let rows = Arc::new(run.rows_aside(query).await?);
        let (lines, zone) = (Lines::new(run.cx.folder())?, run.cx.env.variables.zone());
        blocking(move || lines.with(&[rows], &form, &schema, &zone)).await
    });
    let lines = lines.await;
    let rows = run.txn.publish(lane, lines, statement).await?;
    let table = stream.name;
    Ok(if deletes { Answer::Deleted { table, rows } } else { Answer::Updated { table, rows } })
}

/// The columns by which a list of `VALUES` reads values of different types. None of them rounds a number.
fn target_of(insert: &Insert, schema: &StreamSchema) -> Target {
    let column = |field: Field| StoredColumn {
        declared: (!field.ty.is_number()).then_some(Declared::Type),
        ..StoredColumn::new(field.name, field.ty)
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
    let message = format!("ON CONFLICT takes the primary key, and the stream has {own}");
    Err(Error::coded(SqlState::NO_SUCH_KEY, message))
}

/// The columns that get the columns of an `INSERT`'s query.
fn named(insert: &Insert, rows: &[Arc<Rows>], schema: &StreamSchema) -> Result<Vec<String>, Error> {
    let given = rows.first().map_or(&[][..], |rows| &rows.columns);
    let names = match &insert.columns[..] {
        _ if insert.by_name => return Ok(given.iter().map(|(name, _)| name.clone()).collect()),
        [] => {
            schema.columns.iter().take(given.len()).map(|column| column.name().to_owned()).collect()
        }
        names => names.to_vec(),
    };
    if names.len() == given.len() {
        return Ok(names);
    }
    let message =
        format!("INSERT gives {} values for the columns {}", given.len(), names.join(", "));
    Err(Error::coded(SqlState::SYNTAX, message))
}

/// The query for the events that a statement corrects. See [`Form::Corrections`].
fn correction(change: &Change, schema: &StreamSchema) -> Result<Query, Error> {
    let Change { name, alias, assignments, others, .. } = change;
    let mut values = Vec::new();
    for Assignment { column, value } in assignments {
        let undefined = |why| Error::coded(SqlState::UNDEFINED_COLUMN, why);
        if schema.columns.find(column).map_err(undefined)?.identifies(&schema.plan) {
            let message = format!(
                "the column '{column}' belongs to the key or the time of an event; DELETE the event, and INSERT one with another key"
            );
            return Err(Error::coded(SqlState::UNSUPPORTED, message));
        }
        values.push(format!("({})", value.as_deref().unwrap_or("NULL")));
    }
    let [id, time, horizon, line] =
        hidden_columns().map(|column| format!("{}.{}", quoted(alias), quoted(&column.name)));
    let order = others.as_ref().map(|_| format!(" ORDER BY {id}, {time}")).unwrap_or_default();
    values.extend([id, time, horizon, if assignments.is_empty() { "''".to_owned() } else { line }]);
    let named = values.iter().enumerate().map(|(at, value)| format!("{value} AS \"#{at}\""));
    let from = clauses_of(change, &format!("{EVENTS_OF}{name}"));
    Ok(Query::generated(format!("SELECT {} {from}{order}", Vec::from_iter(named).join(", "))))
}
