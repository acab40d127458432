//! `INSERT` into a stream. It looks its keys up, so that it stores only new events.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use cortado_engine::Field;
use cortado_engine::sql::{
    Declared, Insert, Query, SqlState, StoredColumn, StreamTarget, Target, Work, describe,
};
use cortado_sdk::{Error, terms};
use cortado_stream::Column;

use super::changed::ChangedStream;
use super::correct::upsert;
use super::files::{target_by_name, target_column};
use crate::context::input::Input;
use crate::context::work::work_of;
use crate::planner::sources::EVENTS_OF;
use crate::streams::events::{Effect, Event, Events, Form, add_probe};
use crate::streams::lines::{Lines, Taken};
use crate::transaction::stored_snapshot::EventForm;
use crate::views::named::StreamSchema;
use crate::{Answer, Kind, Rows, Run, StatementContext, lock};

pub(crate) async fn insert_events(
    run: &mut Run<'_>,
    changed: ChangedStream,
    insert: &Insert,
) -> Result<Answer, Error> {
    let events = events_of(run, &changed, insert).await?;
    let has_key = !changed.validator.schema.plan.id_fields().is_empty();
    let changed =
        match insert.on_conflict.as_ref().filter(|conflict| !conflict.assignments.is_empty()) {
            Some(conflict) if has_key => {
                Box::pin(upsert(run, changed, events, insert, conflict)).await?
            }
            Some(_) => {
                return Err(Error::coded(
                    SqlState::NO_SUCH_KEY,
                    "ON CONFLICT takes the primary key, and the stream has none",
                ));
            }
            None if has_key => insert_new(run, changed, events, insert).await?,
            // Such an event is named by its place, which the later statements of its transaction can't know.
            None if run.cx.is_in_block => {
                let statement = [terms::random(), terms::random()];
                changed
                    .write(events, move |lines, event| {
                        event.target.id = format!(
                            "{:016x}{:016x}",
                            statement[0],
                            statement[1].wrapping_add(lines.events)
                        );
                        event.effect = Effect::Outranks;
                        Ok(true)
                    })
                    .await?
            }
            None => changed.write(events, |_, _| Ok(true)).await?,
        };
    changed.finish(run, |table, rows| Answer::Inserted { table, rows }).await
}

/// Writes the events whose keys are free. A post with such a key is then a repeat like any other, unless the statement
/// returns its events: these outrank posts, so they count even if one comes between the look-up and the commit.
async fn insert_new(
    run: &mut Run<'_>,
    changed: ChangedStream,
    events: Events,
    insert: &Insert,
) -> Result<ChangedStream, Error> {
    // Most keys are new, so the events are written as if all were, and once more if that was wrong.
    let (probes, mut admit) =
        (Arc::new(Mutex::new(Vec::new())), admitting(&changed, insert, [].into()));
    let noted = Arc::clone(&probes);
    let note = move |lines: &Lines, event: &mut Event| {
        add_probe(&mut lock(&noted), &event.target)?;
        admit(lines, event)
    };
    let changed = changed.write(events.clone(), note).await?;
    let probes = std::mem::take(&mut *lock(&probes));
    let taken = run.txn.taken_ids(&changed.stream, &probes).await?;
    if taken.is_empty() {
        return Ok(changed);
    }
    let (stream, validator) = (changed.stream.clone(), Arc::clone(&changed.validator));
    drop((changed, probes));
    let changed = ChangedStream::begin(run, stream, validator).await?;
    let admit = admitting(&changed, insert, taken);
    changed.write(events, admit).await
}

/// Decides of each row in turn whether it is written, given the rows whose keys are `taken` in the stream.
fn admitting(
    changed: &ChangedStream,
    insert: &Insert,
    taken: BTreeMap<usize, Taken>,
) -> impl FnMut(&Lines, &mut Event) -> Result<bool, Error> + Send + use<> {
    let (skips, returns) = (insert.on_conflict.is_some(), insert.returning.is_some());
    let (validator, mut row) = (Arc::clone(&changed.validator), 0);
    move |lines, event| {
        let own = lines.taken(&event.target.id, validator.horizon(&event.target))?;
        let taken = own.or(taken.get(&row).copied());
        row += 1;
        if returns || taken.is_some() {
            event.effect = Effect::Outranks;
        }
        match taken {
            // So no retry undoes a refund or an erasure.
            Some(_) if skips => Ok(false),
            None | Some(Taken::ByTombstone) => Ok(true),
            Some(Taken::ByEvent) => {
                let message = format!(
                    "row {row}: the stream has an event with this key; nothing was stored. ON CONFLICT DO \
                         NOTHING skips such rows"
                );
                Err(Error::coded(SqlState::UNIQUE, message))
            }
        }
    }
}

/// Computes the rows of the statement.
async fn events_of(
    run: &mut Run<'_>,
    changed: &ChangedStream,
    insert: &Insert,
) -> Result<Events, Error> {
    let schema = &changed.validator.schema;
    insert.on_conflict.iter().try_for_each(|conflict| check_key(&conflict.key, schema))?;
    if insert.query.is_none() {
        return Err(Error::coded(SqlState::UNSUPPORTED, "an event needs VALUES or a query"));
    }
    let copy = as_copy(run, insert, changed).await?;
    let mut results = Vec::from_iter(run.cx.env.input.clone().map(Input::into_events).transpose()?);
    let queries = copy.as_ref().map_or(insert.queries(), std::slice::from_ref);
    let restored = (copy.is_none() && insert.columns.is_empty()).then_some(&changed.stream);
    for query in if results.is_empty() { queries } else { &[] } {
        let work = if query.is_list() && !insert.by_name {
            Work::Rows(target_of(insert, schema), query.clone())
        } else {
            let stream = stream_target(insert, schema);
            Work::Rows(Target { stream, ..Target::default() }, query.clone())
        };
        results.push(Arc::new(
            run.with(StatementContext { restored, ..run.cx }).work_aside(work).await?,
        ));
    }
    let form = match copy {
        Some(_) => Form::Copies,
        None => Form::Values(named(insert, &results, schema)?),
    };
    Ok(changed.events(run, results, form))
}

/// The query for the whole events, if an `INSERT` selects `*` from its own stream or from one with the same columns, also
/// at a snapshot.
async fn as_copy(
    run: &mut Run<'_>,
    insert: &Insert,
    to: &ChangedStream,
) -> Result<Option<Query>, Error> {
    let Some(rows) = insert.whole_rows.as_ref().filter(|_| insert.columns.is_empty()) else {
        return Ok(None);
    };
    let (name, schema) = (&rows.name, &to.validator.schema);
    let whole = rows.of(&format!("{EVENTS_OF}{name}"));
    if !rows.is_at_snapshot {
        if run.txn.kind_of(name).await? != Some(Kind::Stream) {
            return Ok(None);
        }
        let (port, directory) = run.txn.streams().await?;
        let Some(from) = directory.stream(name) else { return Ok(None) };
        return Ok(EventForm::of(&from.schema(&*port).await?).fits(schema).then_some(whole));
    }
    let work = work_of(&whole);
    let (_, sources) = Box::pin(run.plan(&|catalog| describe(&work, catalog))).await?;
    let Some(member) = sources.copied.filter(|member| member.kind == Kind::Stream) else {
        return Ok(None);
    };
    let Some(form) = member.events else {
        let message = format!(
            "the snapshot has only the columns of '{name}', so the events would lose their undeclared fields; nothing \
             was stored. To confirm that, name the columns: INSERT INTO {} (…) SELECT …",
            insert.name
        );
        return Err(Error::coded(SqlState::UNSUPPORTED, message));
    };
    Ok((member.id == to.stream.job() || form.fits(schema)).then_some(whole))
}

/// The columns by which a list of `VALUES` reads values of different types. None of them rounds a number.
fn target_of(insert: &Insert, schema: &StreamSchema) -> Target {
    let column = |field: Field| {
        let default = schema.columns.find(&field.name).ok().and_then(Column::default_number);
        let mut column = StoredColumn::new(field.name, field.ty);
        column.declared = (!field.ty.is_number()).then_some(Declared::Type);
        column.constraints.default = default.map(str::to_owned);
        column
    };
    Target {
        columns: schema.columns.typed().into_iter().map(column).collect(),
        given: insert.columns.clone(),
        ..Target::default()
    }
}

/// The columns whose types, formats and zones decide how the files of an `INSERT` are read.
fn stream_target(insert: &Insert, schema: &StreamSchema) -> StreamTarget {
    let columns = match &insert.columns[..] {
        [] if insert.by_name => return target_by_name(&schema.columns),
        [] => schema.columns.iter().map(target_column).collect(),
        // An unknown name refuses the statement later.
        names => names
            .iter()
            .map_while(|name| schema.columns.find(name).ok())
            .map(target_column)
            .collect(),
    };
    StreamTarget { columns, by_name: insert.by_name, keeps_misfits: false }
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
        _ if insert.by_name => {
            let own = |name: &String| {
                schema.columns.receiving(name).map_or(&**name, Column::name).to_owned()
            };
            return Ok(given.iter().map(|(name, _)| own(name)).collect());
        }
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
