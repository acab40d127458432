//! Checks a new view, and new options of one.

use cortado_core::coordinator::{Facts, JobLog, NotReady, Outbox};
use cortado_engine::view::{EventColumn, View};
use cortado_engine::{Budget, mebi};
use cortado_protocol::client::ClientError;
use cortado_protocol::limits::NAME_BYTES;
use cortado_protocol::rights::Caller;
use cortado_protocol::view::{DEFINITION_BYTES, ViewSpec};
use cortado_protocol::{JobId, Rules};
use cortado_stream::Webhook;

use crate::stream::Stream;

/// Routes of a stream have these names beside those of its outputs.
const RESERVED: [&str; 3] = ["events", "metrics", "status"];
/// Most bytes of a webhook's options, which the state machine reads itself. A statement has no more.
const WEBHOOK_BYTES: usize = 128 << 10;

pub(super) fn check_definition(
    facts: &Facts,
    out: &mut Outbox,
    job: JobId,
    stream: &Stream,
    spec: &ViewSpec,
) -> Result<(), NotReady> {
    let log = &facts.jobs[job];
    check(facts, log, spec)?;
    View::check_rules(&spec.definition, Rules::V3)
        .map_err(|error| ClientError::bad_input(error.message))?;
    let inputs = facts.plans.view_inputs(out, job, &spec.definition, Budget::NEW)?;
    let columns = log.stream().columns(&stream.plan).map_err(ClientError::from)?;
    check_inputs(&inputs, &spec.name, |input| columns.can_read(input))?;
    Ok(check_webhook(facts, log, spec)?)
}

/// Whether a name has only letters, digits and `_`, and so does the schema before it.
pub(super) fn is_name(name: &str) -> bool {
    let mut parts = name.splitn(2, '.');
    parts.all(|part| part.chars().all(|c| c.is_alphanumeric() || c == '_'))
}

fn check(facts: &Facts, log: &JobLog, spec: &ViewSpec) -> Result<(), ClientError> {
    let ViewSpec { name, definition, .. } = spec;
    let is_plain = (1..=NAME_BYTES).contains(&name.len()) && is_name(name);
    if !is_plain || RESERVED.contains(&name.as_str()) {
        return Err(ClientError::bad_input(format!(
            "the name of a view has 1 to {NAME_BYTES} letters, digits and '_', and is none of {}",
            RESERVED.join(", ")
        )));
    }
    let room = (facts.config.memory.jobs / 4)
        .saturating_sub(log.stream().views.bytes())
        .min(DEFINITION_BYTES);
    if definition.len() > room {
        return Err(ClientError::bad_input(format!(
            "the view and its tables take {}, and {} are left for it: join fewer rows, or drop a view",
            mebi(definition.len()),
            mebi(room)
        )));
    }
    Ok(())
}

/// Checks that the view with this name can read its inputs.
pub(super) fn check_inputs(
    inputs: &[EventColumn],
    name: &str,
    is_readable: impl Fn(&EventColumn) -> bool,
) -> Result<(), ClientError> {
    inputs.iter().find(|input| !is_readable(input)).map_or(Ok(()), |input| {
        let EventColumn { name: column, ty, .. } = input;
        Err(ClientError::bad_input(format!(
            "the view '{name}' needs the column '{column}' of the type {ty}"
        )))
    })
}

pub(super) fn check_webhook(
    facts: &Facts,
    log: &JobLog,
    spec: &ViewSpec,
) -> Result<(), ClientError> {
    let Some(keys) = &spec.webhook else { return Ok(()) };
    if keys.len() > WEBHOOK_BYTES {
        return Err(ClientError::bad_input(format!(
            "the options of a webhook have at most {WEBHOOK_BYTES} bytes"
        )));
    }
    let webhook = Webhook::of_view(&spec.name, keys).map_err(ClientError::bad_input)?;
    let brief = log.brief.as_ref();
    let is_admins =
        brief.is_some_and(|brief| Caller::is_admins_stream(brief.owner(), brief.plan_name()));
    facts.config.streams.check_webhook(&webhook, is_admins)
}
