//! Submissions: checks a new job, and has its specification written. A load or a stream begins in the catalog first.
//! A restored stream, and a load with an id of release 0.1.2, wait for a catch-up, because their logs may be there already.

use std::sync::Arc;

use cortado_catalog::{Change, Table};
use cortado_engine::Budget;
use cortado_protocol::client::{ClientError, ClientRequest, ErrorKind};
use cortado_protocol::job::{JobEntry, JobSpec};
use cortado_protocol::limits::NAME_BYTES;
use cortado_protocol::rights::{Caller, Right, Role};
use cortado_protocol::table::LoadId;
use cortado_protocol::{JobId, Rules};
use cortado_stream::StreamPlan;

use super::{Answers, JobRequest, Next};
use crate::facts::Facts;
use crate::facts::grants::Need;
use crate::jobs::log::{BoundPlan, hash_of};
use crate::jobs::plan_cache::NotReady;
use crate::jobs::{queries, room};
use crate::outbox::Outbox;
use crate::tables::names;
use crate::tables::requests::check_outside_of_schemas;

impl Answers {
    /// A client submits a job with these rules.
    pub(super) fn submit(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        request: JobRequest,
        spec: JobSpec,
        rules: Rules,
    ) -> Result<Next, ClientError> {
        let JobRequest { origin, job, ref asked, searched } = request;
        let heritage = match &asked.request {
            ClientRequest::Restore(.., heritage) => Some(heritage.clone()),
            _ => None,
        };
        let caller = if heritage.is_some() {
            &Caller::new(&spec.owner, asked.caller.role)
        } else {
            &asked.caller
        };
        let checked = match submitted(facts, out, caller, spec, rules) {
            Ok(accepted) => Ok(accepted),
            Err(NotReady::Refused(refused)) => Err(refused),
            Err(NotReady::Planning) => {
                self.unplanned.park(facts.now, job, origin, request.asked);
                return Ok(Next::Nothing);
            }
        };
        let is_unknown_load = LoadId::of(job).is_some() && !facts.knows(job);
        if (is_unknown_load || heritage.is_some()) && !searched {
            return Ok(self.search(facts, out, request));
        }
        let Accepted { rules, spec, new_stream, new_writer } = checked?;
        if let Some(open) = new_writer.filter(|open| !facts.has_applied(open)) {
            return Ok(request.after(open));
        }
        if let Some(reserve) = new_stream.and_then(|plan| {
            names::reserve_stream(facts, &spec, plan.has_columns() && heritage.is_none())
        }) {
            return Ok(request.after(reserve));
        }
        if facts.is_catalogued(job) || is_unknown_load {
            let table = Table { name: spec.plan_name.clone(), owner: spec.owner.clone() };
            let begin = Change::Begin { load: job, table, spec: hash_of(&spec) };
            if !facts.has_applied(&begin) {
                return Ok(request.after(begin));
            }
        }
        let entry = match heritage {
            Some(heritage) => JobEntry::Restored(rules, spec, heritage),
            None => JobEntry::spec(rules, spec),
        };
        Ok(Next::Record(origin, job, entry.into()))
    }
}

/// A job that can be submitted.
struct Accepted {
    /// A job that is submitted again keeps the rules that it has.
    rules: Rules,
    /// Its specification with its owner.
    spec: JobSpec,
    new_stream: Option<Arc<StreamPlan>>,
    /// Opens it, if it is a new statement that can be resumed.
    new_writer: Option<Change>,
}

/// Checks whether a job can be accepted.
fn submitted(
    facts: &Facts,
    out: &mut Outbox,
    caller: &Caller,
    spec: JobSpec,
    rules: Rules,
) -> Result<Accepted, NotReady> {
    let job = spec.job;
    let spec = match spec.tables.is_empty() {
        true => JobSpec { plan_name: caller.stream_name(&spec.plan_name), ..spec },
        false => spec,
    };
    let refuse = |kind, message: String| Err(ClientError::new(kind, message).into());
    if let Some(brief) = facts.jobs.brief(job) {
        queries::check_own(caller, brief.owner())?;
        let spec = JobSpec { owner: brief.owner().to_owned(), ..spec };
        if brief.is_of(&spec) {
            // This node has the entry, but perhaps fewer than W nodes: the owners are asked again.
            return Ok(Accepted { rules: brief.rules, spec, new_stream: None, new_writer: None });
        }
        let message = format!("job {job} was submitted before with another plan or file list");
        return refuse(ErrorKind::Conflict, message);
    }
    if job == JobId(0) {
        let message = "the nil UUID stands for no job; choose another id".to_owned();
        return refuse(ErrorKind::BadInput, message);
    }
    let complement = JobId(!job.0);
    if complement.is_load() || complement.part_kind().is_some() || complement.is_query() {
        // Its records would share their groups with those of a load.
        return refuse(ErrorKind::BadInput, format!("the id {job} is reserved; choose another id"));
    }
    let (seen, expected) = (facts.roster.size(), facts.expected_members());
    if seen < expected {
        let message = format!("the cluster is forming: {seen} of {expected} nodes seen");
        return refuse(ErrorKind::Unavailable, message);
    }
    if !job.keeps_nothing() {
        facts.replicas_suffice().map_err(ClientError::from)?;
    }
    rules.check().map_err(ClientError::bad_input)?;
    let spec = JobSpec { owner: owner_of(caller, &spec)?, ..spec };
    let bound = facts.plans.job(out, Arc::new(spec.clone()), rules, Budget::NEW)?;
    check_webhooks(facts, &bound)?;
    // The catalog adopts any load with a `LoadId` under the name of its plan.
    let takes_name =
        bound.stream.is_some() || LoadId::of(job).is_some() || job.is_load() && job.creates_table();
    if caller.role != Role::Admin && takes_name {
        check_outside_of_schemas(facts, &spec.plan_name)?;
    }
    bound.plan.write().map_or(Ok(()), |write| caller.may_with(Right::Change, &write.owner))?;
    let tables = bound.plan.stored().iter().map(|table| ("table", &table.name, &table.owner));
    let streams = bound.plan.streams().iter().map(|stream| ("stream", &stream.name, &stream.owner));
    let views = bound
        .plan
        .views()
        .iter()
        .filter_map(|view| Some(("view", &view.name, &view.hosted.as_ref()?.owner)));
    for (kind, name, owner) in tables.chain(streams).chain(views) {
        caller.may_with(Right::Look, owner).map_err(|refused| {
            ClientError::new(refused.kind, format!("the {kind} '{name}': {refused}"))
        })?;
    }
    let hosted = bound.plan.views().iter().filter_map(|view| view.hosted.as_ref());
    let of_events = bound.plan.streams().iter().map(|stream| (stream.job, &*stream.owner));
    for stream in of_events.chain(hosted.map(|view| (view.job, &*view.owner))) {
        facts.check_right(caller, stream, (Right::Look, Need::Own))?;
    }
    let resumable = bound.plan.write().filter(|write| write.rest.is_some());
    let new_writer =
        resumable.map(|write| Change::Open { writer: job, owner: write.owner.clone() });
    if job.is_query() {
        queries::check_new(facts, caller, &bound)?;
        return Ok(Accepted { rules, spec, new_stream: None, new_writer: None });
    }
    room::check(facts, &spec.owner, bound.bytes)?;
    Ok(Accepted { rules, spec, new_stream: bound.stream.clone(), new_writer })
}

/// The owner of a new job: the caller, or the one that the specification names. That is the table's owner for an `INSERT`, or a name
/// in parentheses for a job that its caller must not see.
fn owner_of(caller: &Caller, spec: &JobSpec) -> Result<String, ClientError> {
    let is_insert = spec.job.is_load() && !spec.job.creates_table();
    let owner = if is_insert && !spec.owner.is_empty() || spec.owner.starts_with('(') {
        &spec.owner
    } else {
        &caller.name
    };
    if owner.len() > caller.name.len().max(NAME_BYTES) {
        let message = format!("the name of an owner has at most {NAME_BYTES} bytes");
        return Err(ClientError::bad_input(message));
    }
    queries::check_own(caller, owner).map(|()| owner.clone())
}

/// Refuses a stream whose webhooks this node would not send to.
fn check_webhooks(
    facts: &Facts,
    BoundPlan { spec, stream, .. }: &BoundPlan,
) -> Result<(), ClientError> {
    let is_admins = Caller::is_admins_stream(&spec.owner, &spec.plan_name);
    let mut webhooks = stream.iter().flat_map(|plan| plan.webhooks());
    webhooks.try_for_each(|webhook| facts.config.streams.check_webhook(webhook, is_admins))
}
