//! `CREATE STREAM`, `ALTER STREAM`, `DROP STREAM` and `SHOW STREAMS`.

pub(super) mod changed;
pub(super) mod correct;
pub(crate) mod files;
pub(super) mod insert;
mod retention;
pub(super) mod warnings;

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_engine::Type;
use cortado_engine::sql::{self, SqlState, StreamChange};
use cortado_protocol::catalog::schema_of;
use cortado_protocol::client::ClientRequest;
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::stream::StreamRequest;
use cortado_sdk::{Error, requests};

use self::retention::warn_of_dropped_windows;
use super::checks::new_checks;
use super::dependents::{NewColumns, check_readers, drop_readers};
use super::names::{
    check_new_name, claim_name, free_name, has_twin, may_create, not_created, nothing_to_drop,
    warn_if_hidden,
};
use super::views::retype::widen_views;
use crate::planner::pins::pin_views;
use crate::planner::sources::EVENTS_OF;
use crate::streams::{self, NewStream, Started};
use crate::views::named::NamedStream;
use crate::{Answer, Kind, Run};

/// Nodes remember for so long which stream has a name.
const NAMES_KEPT: Duration = Duration::from_millis(2_600);
/// Running publishers learn of a new schema set within this time.
const PUBLISHERS_LOOK: Duration = Duration::from_millis(1_100);
/// A stream with an event that is younger gets more such events.
const LIVE_MS: i64 = 60_000;

pub(super) async fn create_stream(
    run: &mut Run<'_>,
    statement: &sql::NewStream,
) -> Result<Answer, Error> {
    let name = &statement.name;
    let checks = new_checks(run, &statement.checks);
    let text = cortado_stream::plan_of(&sql::NewStream { checks, ..statement.clone() })?;
    let (port, directory) = run.txn.streams().await?;
    let access = run.txn.access().await?;
    let is_interrupted = match directory.stream(name).filter(|stream| access.keeps(stream.target()))
    {
        Some(stream) => !streams::confirm_first_set(&*port, stream.job()).await?,
        None => false,
    };
    if !is_interrupted && !may_create(run, Kind::Stream, name, statement.if_not_exists).await? {
        return Ok(Answer::Unchanged);
    }
    if statement.primary_key.is_empty()
        && !statement.options.iter().any(|option| option.key == "id")
    {
        let message = "the stream has no PRIMARY KEY, so an event that is sent twice would count twice; add a key, \
                       or WITH (id = false) if that is meant";
        return Err(Error::bad_input(message));
    }
    free_name(run.txn, name).await?;
    let taken = || {
        let advice = format!("choose another name, or DROP STREAM {name} first");
        let message = format!("another statement has begun to create the stream '{name}'");
        Error::Conflict(SqlState::DUPLICATE_TABLE.with(format!("{message}; {advice}")))
    };
    // The nodes take a session of theirs for an admin, whose streams have no prefix.
    let role = if access.is_admin() { Role::Admin } else { Role::Client };
    let full = Caller::new(access.name(), role).stream_name(name);
    let error =
        match streams::start(&*port, NewStream { name: &full, text: &text, schemas: &[] }).await {
            Ok(Started::Running(_)) if !is_interrupted => taken(),
            Ok(Started::New(job)) if has_twin(run.txn, name).await? => {
                requests::drop_stream(&*port, job).await?;
                return Err(taken());
            }
            // That has begun a new transaction, and the schema may be gone in it.
            Ok(Started::New(job))
                if let Some(schema) = schema_of(name)
                    && let Err(gone) = run.txn.access().await?.schema(schema) =>
            {
                requests::drop_stream(&*port, job).await?;
                return Err(gone.into());
            }
            Ok(Started::New(_) | Started::Running(_)) => {
                return Ok(Answer::Defined { kind: Kind::Stream, name: name.clone() });
            }
            Ok(Started::OtherPlan) if is_interrupted => return Err(taken()),
            Ok(Started::OtherPlan) => taken(),
            Err(error) => error,
        };
    not_created(run, Kind::Stream, name, statement.if_not_exists, error).await
}

pub(super) async fn alter_stream(
    run: &mut Run<'_>,
    name: &str,
    change: &StreamChange,
) -> Result<Answer, Error> {
    let (port, directory) = run.txn.streams().await?;
    let Some(stream) = directory.stream(name) else {
        return Err(Error::bad_input(run.txn.missing_message(Kind::Stream, name).await?));
    };
    run.txn.check_definer(stream.target(), false).await?;
    stream.check_running()?;
    if let StreamChange::Rename(new) = change {
        let schema = schema_of(stream.listed.bare()).filter(|_| stream.is_in_schema);
        let new = schema.map_or_else(|| new.clone(), |schema| format!("{schema}.{new}"));
        return rename_stream(run, &stream, &new).await.map(Answer::Altered);
    }
    let (schema, set) = stream.typed_schema(&*port).await?;
    let mut views = Vec::new();
    for named in directory.views_of(stream.job()) {
        views.extend(named.open(&*port).await?);
    }
    if let StreamChange::Retype { column, .. } = change {
        let files = cortado_stream::alter(&schema.plan, &schema.files, change, &[], i64::MIN);
        let columns = files
            .map_err(String::from)
            .and_then(|files| schema.plan.columns_in(&files))
            .map_err(Error::bad_input)?;
        let retyped = columns.typed().into_iter().find(|new| new.name.eq_ignore_ascii_case(column));
        if let Some(wider) = retyped.filter(|new| new.ty.is_number()) {
            widen_views(run, &mut views, &wider).await?;
        }
    }
    let names = Vec::from_iter(views.iter().map(|view| view.named.name()));
    let inputs = views.iter().map(|open| open.view.inputs());
    let readers: Vec<_> = names.iter().map(String::as_str).zip(inputs).collect();
    let has_horizon = matches!(change, StreamChange::Set(options) if options.iter().any(|option| option.key == "horizon"));
    let from_ms = if has_horizon { time_after_all(run, name).await? } else { i64::MIN };
    let files = cortado_stream::alter(&schema.plan, &schema.files, change, &readers, from_ms)?;
    let columns = schema.plan.columns_in(&files).map_err(Error::bad_input)?;
    let typed = columns.typed();
    if typed != schema.columns.typed() {
        check_readers(run, stream.listed.id, NewColumns::OfStream(&typed)).await?;
    }
    let [old, new] = [&schema.columns, &columns]
        .map(|columns| schema.plan.with_options(columns).map_err(Error::bad_input));
    warn_of_dropped_windows(run, &views, [old?.retention_ms(), new?.retention_ms()]).await?;
    streams::put_schemas(&*port, stream.job(), set.saturating_add(1), files).await?;
    run.txn.fence_schemas(stream.job(), set.saturating_add(1)).await?;
    if from_ms > i64::MIN {
        run.cx.note(&format!(
            "the new horizon applies to events from {} on",
            cortado_stream::time_text(from_ms)
        ));
    }
    if has_horizon {
        tokio::time::sleep(PUBLISHERS_LOOK).await;
    }
    Ok(Answer::Altered(name.to_owned()))
}

/// Returns the name by which the caller finds the stream now.
pub(super) async fn rename_stream(
    run: &mut Run<'_>,
    stream: &NamedStream,
    new: &str,
) -> Result<String, Error> {
    check_new_name(run.txn, stream, new).await?;
    claim_name(run, Kind::Stream, &stream.name_of(new)).await?;
    pin_views(run.txn, &mut BTreeMap::new()).await?;
    let rename = ClientRequest::Stream(stream.job(), StreamRequest::Rename(new.to_owned()));
    requests::status_after(&*run.txn.remote()?.port, rename).await?;
    run.cx.note("publishers, and tokens that name the stream, have to use the new name");
    tokio::time::sleep(NAMES_KEPT).await;
    Ok(stream.name_of(new))
}

/// A time after that of every event that a stream has, or that its live publishers send before they learn of a change.
async fn time_after_all(run: &mut Run<'_>, name: &str) -> Result<i64, Error> {
    let [_, time, ..] = cortado_stream::hidden_columns();
    let events = sql::quoted(&format!("{EVENTS_OF}{name}"));
    let query = format!("SELECT max({}) FROM {events}", sql::quoted(&time.name));
    let rows = run.aside().rows_aside(sql::Query::generated(query)).await?.values(1)?;
    let Some(newest_ms) =
        rows.into_iter().flatten().flatten().find_map(|ms| ms.parse::<i64>().ok())
    else {
        return Ok(i64::MIN);
    };
    let now_ms = cortado_sdk::publisher::now_ms();
    Ok(if now_ms - newest_ms < LIVE_MS { newest_ms.max(now_ms) + LIVE_MS } else { newest_ms + 1 })
}

/// Also deletes the earlier streams of the name, which would otherwise get it back.
pub(super) async fn drop_stream(
    run: &mut Run<'_>,
    name: &str,
    if_exists: bool,
    cascade: bool,
) -> Result<Answer, Error> {
    let (port, directory) = run.txn.streams().await?;
    let (views, jobs) = (directory.views_under(name), directory.history(name));
    for listed in &jobs {
        run.txn.check_definer((*listed).into(), true).await?;
    }
    if !cascade && !views.is_empty() {
        return Err(Error::conflict(format!(
            "the stream '{name}' has views: {}; drop them first, or add CASCADE to delete their rows, too",
            views.join(", ")
        )));
    }
    if jobs.is_empty() {
        return nothing_to_drop(run, Kind::Stream, name, if_exists).await;
    }
    let ids = Vec::from_iter(jobs.iter().map(|listed| listed.id.stream));
    drop_readers(run, &ids, None, cascade).await?;
    if let Some(stream) = directory.stream(name).filter(|stream| stream.is_running() && !cascade) {
        run.txn.fence_views(stream.job()).await?;
    }
    for job in ids {
        requests::drop_stream(&*port, job).await?;
    }
    Ok(Answer::Dropped { kind: Kind::Stream, name: name.to_owned() })
}

pub(super) async fn show_streams(run: &mut Run<'_>) -> Result<Answer, Error> {
    let (port, directory) = run.txn.streams().await?;
    let (access, mut rows) = (run.txn.access().await?, Vec::new());
    for stream in directory.streams() {
        let columns = match stream.schema(&*port).await {
            Err(Error::NotFound(_) | Error::Ended(_)) => continue,
            schema => schema?.columns.typed().len().to_string(),
        };
        warn_if_hidden(run, &stream.name, stream.listed.id).await?;
        let views = directory.views_of(stream.job()).len().to_string();
        let state = if stream.is_running() { "running" } else { "ended" }.to_owned();
        let job = stream.job().to_string();
        let owner = access.rights.owner_of(stream.target()).to_owned();
        rows.push([stream.name, owner, state, columns, views, job].map(Some).to_vec());
    }
    rows.sort();
    let texts = ["name", "owner", "state"].map(|name| (name, Type::Text));
    let rest = [("columns", Type::Int), ("views", Type::Int), ("job", Type::Text)];
    run.show(&[texts, rest].concat(), rows)
}
