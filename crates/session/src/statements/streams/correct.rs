//! `UPDATE`, `DELETE` and `ON CONFLICT DO UPDATE` on a stream. Each writes corrections of the events that a query finds.

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_engine::Type;
use cortado_engine::sql::{
    Assignment, Change, Insert, OnConflict, Query, SqlState, quoted, quoted_text,
};
use cortado_sdk::{Error, blocking};
use cortado_stream::hidden_columns;
use cortado_stream::parse_time;
use cortado_stream::time_text;

use super::changed::{ChangedStream, into_table, new_part};
use crate::planner::sources::EVENTS_OF;
use crate::streams::events::{Events, Form};
use crate::streams::lines::Taken;
use crate::streams::typed::Packer;
use crate::tables::clauses_of;
use crate::views::named::StreamSchema;
use crate::{Answer, Run};

/// The name under which queries read the new events of an upsert.
const NEW: &str = "\0new events";
/// Its queries list the ids of at most so many.
const LISTED_IDS: usize = 100;

pub(crate) async fn correct_events(
    run: &mut Run<'_>,
    changed: ChangedStream,
    change: &Change,
) -> Result<Answer, Error> {
    let answer = |stream, rows| Answer::of_change(change, stream, rows);
    correct(run, changed, change).await?.finish(run, answer).await
}

async fn correct(
    run: &mut Run<'_>,
    changed: ChangedStream,
    change: &Change,
) -> Result<ChangedStream, Error> {
    let query = correction(change, &changed.validator.schema)?;
    let form = Form::Corrections(change.assignments.iter().map(|set| set.column.clone()).collect());
    let rows = Arc::new(Box::pin(run.rows_aside(query)).await?);
    let events = changed.events(run, vec![rows], form);
    changed.write(events, |_, _| Ok(true)).await
}

/// Updates the events that count and have the ids of new ones, within the horizon. The other new events outrank all
/// others, so they also take the place of deleted ones.
pub(super) async fn upsert(
    run: &mut Run<'_>,
    changed: ChangedStream,
    events: Events,
    insert: &Insert,
    conflict: &OnConflict,
) -> Result<ChangedStream, Error> {
    let schema = &changed.validator.schema;
    let mut new =
        new_part(run, schema.columns.typed().into_iter().chain(hidden_columns()).collect()).await?;
    let new = blocking(move || {
        let mut packer = Packer::new(&mut new, &events.validator.schema.columns)?;
        let (mut times, mut ids) = ([i64::MAX, i64::MIN], Vec::new());
        events.visit(|event| {
            times = [times[0].min(event.target.at_ms), times[1].max(event.target.at_ms)];
            ids.extend((ids.len() <= LISTED_IDS).then(|| event.target.id.clone()));
            packer.push(&event)
        })?;
        packer.flush()?;
        drop(packer);
        Ok((new, times, ids))
    });
    let (new, times, ids) = new.await?;
    let sources = BTreeMap::from([(NEW.to_owned(), into_table(run, NEW, new).stored())]);
    let run = &mut run.reading(&sources);
    let (name, alias, usual) =
        (insert.name.clone(), insert.alias.clone(), schema.plan.horizon_ms());
    let ([id, time, horizon, line], [old_id, old_time, old_horizon, _]) =
        (hidden_of("excluded"), hidden_of(&alias));
    let (new, horizon_ms) =
        (format!("{} AS excluded", quoted(NEW)), format!("coalesce({horizon}, {usual})"));

    let is_near =
        format!("{time} - lag({time}) OVER (PARTITION BY {id} ORDER BY {time}) <= {horizon_ms}");
    let twice = format!(
        "SELECT 1 FROM (SELECT {is_near} AS is_near FROM {new}) AS pairs WHERE is_near LIMIT 1"
    );
    if Box::pin(run.rows_aside(Query::generated(twice))).await?.count > 0 {
        let message = "ON CONFLICT DO UPDATE has several rows with one key; nothing was stored, so give each key once";
        return Err(Error::coded(SqlState::CARDINALITY, message));
    }
    let meet = format!(
        "{id} = {old_id} AND {old_time} - {time} BETWEEN -{horizon_ms} AND coalesce({old_horizon}, {usual})"
    );
    let meet = meet + &near(schema, &alias, times).unwrap_or_default();
    let meet = meet + &among(&old_id, &ids).unwrap_or_default();
    let old = format!("{} AS {}", quoted(&format!("{EVENTS_OF}{name}")), quoted(&alias));
    let (events, row) = (format!("count({old_id})"), format!("{id}, {time}, {horizon}, {line}"));
    let unmatched = format!(
        "SELECT {events}, {row} FROM {new} LEFT JOIN {old} ON {meet} GROUP BY {row} HAVING {events} <> 1 ORDER BY 1 DESC"
    );
    let unmatched = Box::pin(run.rows_aside(Query::generated(unmatched))).await?;
    if unmatched.values(1)?.iter().any(|first| first[0].as_deref() != Some("0")) {
        let message = "a row is within the horizon of two events with its key; nothing was stored, so give it the time of one";
        return Err(Error::coded(SqlState::CARDINALITY, message));
    }
    let unmatched = changed.events(run, vec![Arc::new(unmatched)], Form::Checked);
    check_no_retired_twin(run, &changed, unmatched.clone()).await?;
    let condition =
        Some(format!("{meet} AND ({})", conflict.condition.as_deref().unwrap_or("true")));
    let update = Change {
        name,
        alias,
        assignments: conflict.assignments.clone(),
        others: Some(new),
        condition,
        returning: None,
    };
    correct(run, changed, &update).await?.write(unmatched, |_, _| Ok(true)).await
}

/// No query sees a retired event, and nothing can take it back. So a new event within its horizon would count twice.
async fn check_no_retired_twin(
    run: &mut Run<'_>,
    changed: &ChangedStream,
    new: Events,
) -> Result<(), Error> {
    let Some(retired_ms) = run.txn.retired_ms(changed.stream.job()) else { return Ok(()) };
    let probes =
        blocking(move || new.probes(|target| *new.validator.horizon(target).start() < retired_ms))
            .await?;
    // Without a horizon, all rows are looked up, and only a kept repeat tells of a retired event.
    let has_horizon = changed.validator.schema.plan.has_horizon();
    let mut taken = run.txn.taken_ids(&changed.stream, &probes).await?.into_iter();
    let Some((at, _)) = taken.find(|(_, by)| has_horizon || matches!(by, Taken::ByEvent)) else {
        return Ok(());
    };
    let time = probes.get(at).map(|probe| time_text(probe.at_ms)).unwrap_or_default();
    let message = format!(
        "the row of {time} may have the key of a retired event, which nothing can change; nothing was stored, so leave it out"
    );
    Err(Error::coded(SqlState::INVALID_ARGUMENT, message))
}

/// The condition that lets a scan skip the panes that are out of reach of these times.
fn near(schema: &StreamSchema, alias: &str, [first, last]: [i64; 2]) -> Option<String> {
    let reach_ms = schema.plan.with_options(&schema.columns).ok()?.reach_ms();
    let [from, to] = [first.saturating_sub(reach_ms), last.saturating_add(reach_ms)]
        .map(|ms| Some(time_text(ms)).filter(|text| parse_time(text) == Some(ms)));
    let time = schema
        .columns
        .find(schema.columns.time()?)
        .ok()
        .filter(|time| time.ty() == Type::Timestamp)?;
    Some(format!(
        " AND {}.{} BETWEEN TIMESTAMPTZ '{}' AND TIMESTAMPTZ '{}'",
        quoted(alias),
        quoted(time.name()),
        from?,
        to?
    ))
}

/// The same for the panes that have none of a few ids.
fn among(column: &str, ids: &[String]) -> Option<String> {
    let texts = Vec::from_iter(ids.iter().map(|id| quoted_text(id)));
    ((1..=LISTED_IDS).contains(&ids.len()) && !ids.iter().any(|id| id.contains('\0')))
        .then(|| format!(" AND {column} IN ({})", texts.join(", ")))
}

fn hidden_of(alias: &str) -> [String; 4] {
    hidden_columns().map(|column| format!("{}.{}", quoted(alias), quoted(&column.name)))
}

/// The query for the events that a statement corrects. See [`Form::Corrections`].
fn correction(change: &Change, schema: &StreamSchema) -> Result<Query, Error> {
    let Change { name, alias, assignments, others, .. } = change;
    let mut values = Vec::new();
    for Assignment { column, value } in assignments {
        let undefined = |why| Error::coded(SqlState::UNDEFINED_COLUMN, why);
        let own = schema.columns.find(column).map_err(undefined)?;
        if own.identifies(&schema.plan) {
            let message = format!(
                "the column '{column}' belongs to the key or the time of an event; DELETE the event, and INSERT one with another key"
            );
            return Err(Error::coded(SqlState::UNSUPPORTED, message));
        }
        values.push(format!("({})", value.as_deref().or(own.default_number()).unwrap_or("NULL")));
    }
    let [id, time, horizon, line] = hidden_of(alias);
    let order = others.as_ref().map(|_| format!(" ORDER BY {id}, {time}")).unwrap_or_default();
    values.extend([
        id,
        time,
        horizon,
        if assignments.is_empty() && change.returning.is_none() { "''".to_owned() } else { line },
    ]);
    let named = values.iter().enumerate().map(|(at, value)| format!("{value} AS \"#{at}\""));
    let from = clauses_of(change, &format!("{EVENTS_OF}{name}"));
    Ok(Query::generated(format!("SELECT {} {from}{order}", Vec::from_iter(named).join(", "))))
}
