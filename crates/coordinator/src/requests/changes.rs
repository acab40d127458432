//! Answers the requests that change a stream or a view in place.
//!
//! Publishers open and schemas change on one side of a partition only: the side that lacks fewer
//! than W members. That side finds everything that was acknowledged, and no other side can
//! acknowledge anything.

use bytes::Bytes;
use cortado_core::coordinator::{Answer, Facts, JobLog, NotReady, Outbox, StoredView};
use cortado_protocol::JobId;
use cortado_protocol::catalog::Name;
use cortado_protocol::client::{ClientError, ClientResponse};
use cortado_protocol::job::JobEntry;
use cortado_protocol::limits::NAME_BYTES;
use cortado_protocol::stream::{Publisher, StreamResponse};
use cortado_protocol::view::{Succession, ViewOptions, ViewResponse, ViewSpec};
use cortado_stream::Webhook;

use super::answer::{not_ended, now};
use super::checks::{check_definition, check_webhook, is_name};
use crate::errors::{is_to_end, just_begun};
use crate::stream::Stream;

/// The entry that gives a stream another name, behind the prefix of its client.
pub(super) fn rename(facts: &Facts, log: &JobLog, name: String) -> Result<JobEntry, ClientError> {
    not_ended(log)?;
    let name =
        [log.brief.as_ref().map_or("", |brief| Name::prefix(brief.plan_name())), &name].concat();
    if name.len() > NAME_BYTES || !is_name(&name[Name::prefix(&name).len()..]) || name.is_empty() {
        return Err(ClientError::bad_input(format!(
            "the name of a stream has 1 to {NAME_BYTES} letters, digits and '_'"
        )));
    }
    let known = log.stream().name.as_ref().filter(|(_, known)| *known == name);
    let version = known.map_or_else(|| next_version(facts, log), |(version, _)| *version);
    Ok(JobEntry::Rename(version, name))
}

fn next_version(facts: &Facts, log: &JobLog) -> u32 {
    log.stream().next_version(facts.roster.all().filter(|node| *node < facts.config.node).count())
}

/// Checks that the stream takes the batches of a publisher, if they are those of a statement.
pub(super) fn may_write(log: &JobLog, publisher: &Publisher) -> Result<(), ClientError> {
    let plan = log.plan.as_ref().and_then(|plan| plan.stream.as_ref());
    if publisher.edge().is_statement() && !plan.is_some_and(|plan| plan.has_columns()) {
        return Err(ClientError::bad_input("only a stream with columns takes SQL statements"));
    }
    Ok(())
}

/// Checks that work can end which needs a checkpoint.
pub(super) fn may_checkpoint(
    facts: &Facts,
    job: JobId,
    stream: &Stream,
) -> Result<(), ClientError> {
    if facts.jobs[job].stream().stopping {
        return Err(is_to_end());
    }
    let why = match stream.next_ballot(facts, job) {
        Some(_) if !stream.is_suspended() => return Ok(()),
        Some(_) => "the stream is suspended: see `cortado events status`",
        None if facts.misses_too_many() => {
            "too many members are away: start them, or cortado forget"
        }
        None => "the stream's watermark has to advance first: send it a newer event",
    };
    Err(ClientError::unavailable(why))
}

fn with_options(spec: &ViewSpec, options: ViewOptions) -> Result<ViewSpec, ClientError> {
    let ViewOptions { name, retention_ms, refresh_ms, webhook } = options;
    let webhook = match webhook {
        Some(keys) => {
            Webhook::changed(spec.webhook.as_deref(), &keys).map_err(ClientError::bad_input)?
        }
        None => spec.webhook.clone(),
    };
    Ok(ViewSpec {
        name: name.unwrap_or_else(|| spec.name.clone()),
        definition: spec.definition.clone(),
        retention_ms: retention_ms.or(spec.retention_ms),
        refresh_ms: refresh_ms.unwrap_or(spec.refresh_ms),
        webhook,
    })
}

/// Records new options of a view. A request that is repeated gets the same entry.
pub(super) fn alter(
    facts: &Facts,
    log: &JobLog,
    view: &StoredView,
    options: ViewOptions,
) -> Result<Answer, ClientError> {
    not_ended(log)?;
    if log.stream().views.all().any(|other| log.stream().views.awaited(other) == Some(view.id)) {
        return Err(being_replaced());
    }
    let spec = with_options(&view.spec, ViewOptions { name: None, ..options })?;
    check_webhook(facts, log, &spec)?;
    let version =
        if spec == view.spec && view.version > 0 { view.version } else { next_version(facts, log) };
    let spec = ViewSpec { definition: Bytes::new(), ..spec };
    Ok(Answer::Record(JobEntry::ViewOptions { view: view.id, version, spec }.into()))
}

fn being_replaced() -> ClientError {
    ClientError::unavailable("another statement is replacing the view: try again when it has ended")
}

/// Records the successor of a view, and then tells how far it is.
pub(super) fn replace(
    facts: &Facts,
    out: &mut Outbox,
    job: JobId,
    stream: &mut Stream,
    (mut succession, options, definition): (Succession, ViewOptions, Bytes),
) -> Result<Answer, NotReady> {
    let views = &facts.jobs[job].stream().views;
    let unrecorded = stream.new_views.unrecorded_successor(views, succession.statement);
    if let Some(new) = views.all().find(|view| {
        view.succession.as_ref().is_some_and(|known| known.statement == succession.statement)
    }) {
        if views.awaited(new).is_none() {
            return Ok(Answer::Record(JobEntry::Succeeded(new.id, succession.of).into()));
        }
        may_checkpoint(facts, job, stream)?;
        let batches =
            stream.state.manifest().and_then(|manifest| manifest.status(new.id, "").filling);
        let filling = StreamResponse::View(ViewResponse::Filling(batches.unwrap_or(0)));
        return Ok(now(ClientResponse::Stream(filling)));
    }
    let old = views
        .get(succession.of)
        .ok_or_else(|| ClientError::not_found("the view was dropped or replaced"))?;
    if let Some(entry) = unrecorded {
        return Ok(Answer::Record(entry.into()));
    }
    if views.all().any(|other| views.awaited(other) == Some(old.id)) {
        return Err(being_replaced().into());
    }
    if stream.pinned_cuts.keeps_views() {
        let message = "a snapshot is copying the view: try again when it has ended";
        return Err(ClientError::unavailable(message).into());
    }
    may_checkpoint(facts, job, stream)?;
    let manifest = stream.state.manifest().ok_or_else(just_begun)?;
    if !succession.has_same_keys && manifest.has_retired_events(old.id) {
        return Err(ClientError::bad_input(format!("the view '{}' keeps rows of retired events, which the new query would lose because it groups by other keys; keep the keys and their order, or create a view with another name", old.spec.name)).into());
    }
    let mut spec = with_options(&old.spec, options)?;
    if !definition.is_empty() {
        spec.definition = definition;
    }
    if spec.name != old.spec.name && views.all().any(|other| other.spec.name == spec.name) {
        return Err(ClientError::conflict(format!("the view '{}' exists", spec.name)).into());
    }
    check_definition(facts, out, job, stream, &spec)?;
    succession.forgotten.sort_unstable();
    let view = stream.new_views.successor_id(facts, job);
    // Readers that are new, or whose keys change, get all rows.
    let goes_on = succession.has_same_keys
        && spec.name == old.spec.name
        && (old.webhook.is_some() || spec.webhook.is_none());
    let (statement, rows_of) = (succession.statement, if goes_on { old.rows_of } else { view });
    let entry = JobEntry::Successor { view, spec, rows_of, succession };
    stream.new_views.write_successor(statement, entry.clone());
    Ok(Answer::Record(entry.into()))
}
