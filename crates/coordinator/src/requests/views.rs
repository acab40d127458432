//! Answers the requests of clients about views.

use bytes::Bytes;
use cortado_core::coordinator::{
    Answer, Facts, JobLog, NotReady, Origin, Outbox, Purpose, StreamLog, StreamTask, ViewTask,
    names,
};
use cortado_engine::Budget;
use cortado_engine::sql::SqlState;
use cortado_protocol::catalog::NameId;
use cortado_protocol::client::{ClientError, ClientResponse, ErrorKind};
use cortado_protocol::job::JobEntry;
use cortado_protocol::stream::{SchemaFile, StreamResponse, Vacuum};
use cortado_protocol::view::{Acknowledgement, VIEWS, ViewId, ViewRequest, ViewResponse, ViewSpec};
use cortado_protocol::{JobId, NodeId, SlotSet};
use cortado_stream::{Columns, SchemaSet, StreamPlan, Webhook};
use cortado_views::{Hosts, Manifest, Pinned};

use super::answer::{later, not_ended, now, once_planned};
use super::changes;
use super::checks::{check_definition, check_inputs};
use crate::barrier::{Kind, Scope};
use crate::errors::{is_to_end, just_begun};
use crate::hosts::ShardHosts;
use crate::pages::Read;
use crate::stream::Stream;
use crate::{Streams, reading, snapshots, unmatched};

pub(super) fn response(response: ViewResponse) -> ClientResponse {
    ClientResponse::Stream(StreamResponse::View(response))
}

fn no_view() -> ClientError {
    ClientError::not_found("the stream has no such view: see SHOW VIEWS")
}

fn no_columns() -> ClientError {
    ClientError::bad_input("the stream has no columns: only one made by CREATE STREAM has views")
}

impl Streams {
    pub(super) fn on_view_request(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (origin, job): (Origin, JobId),
        request: ViewRequest,
    ) -> Result<Answer, ClientError> {
        let log = &facts.jobs[job];
        let views = &log.stream().views;
        Ok(match request {
            // The catalog is about to list the successor, which the client then finds.
            ViewRequest::Definition(view) | ViewRequest::Options(view)
                if views.heir(view).is_some() && !names::unreported(facts, job).is_empty() =>
            {
                return Err(ClientError::unavailable("the view is being replaced"));
            }
            ViewRequest::Current(view) => {
                now(response(ViewResponse::Current(current(facts, job, view)?)))
            }
            ViewRequest::Gaps => {
                let (late, views) = self.running(log, job)?.gaps(log.stream())?;
                now(response(ViewResponse::Gaps { late, views }))
            }
            // The rows of an ended stream's views fail, too, and nothing else can end that.
            ViewRequest::Acknowledge(gaps @ Acknowledgement::Failures(..)) if log.is_done() => {
                Answer::Record(JobEntry::Acknowledged(gaps).into())
            }
            ViewRequest::Acknowledge(gaps) => {
                let entry = self.running(log, job)?.acknowledge(log.stream(), gaps)?;
                Answer::Record(entry.into())
            }
            ViewRequest::Alter(view, options) => {
                changes::alter(facts, log, views.get(view).ok_or_else(no_view)?, options)?
            }
            ViewRequest::Replace(succession, options, definition) => {
                let (stream, change) =
                    (self.with_columns(log, job)?, (succession, options, definition));
                once_planned(changes::replace(facts, out, job, stream, change))
            }
            ViewRequest::Definition(view) => {
                let definition = views.get(view).ok_or_else(no_view)?.spec.definition.clone();
                Answer::Now(Box::new(response(ViewResponse::Definition)), definition)
            }
            ViewRequest::Options(view) => {
                let spec = views.get(view).ok_or_else(no_view)?.spec.clone();
                let webhook = spec.webhook.as_deref().map(Webhook::without_secrets);
                let shown = ViewSpec { definition: Bytes::new(), webhook, ..spec };
                now(response(ViewResponse::Options(shown)))
            }
            ViewRequest::Workers => {
                now(response(ViewResponse::Workers(self.running(log, job)?.workers(facts, job))))
            }
            ViewRequest::Page { .. } | ViewRequest::Shards(_) | ViewRequest::LookUps { .. } => {
                self.read_snapshot(facts, out, (origin, job), request)
            }
            ViewRequest::List
            | ViewRequest::Snapshot { .. }
            | ViewRequest::SnapshotForKeys { .. }
            | ViewRequest::Unmatched(_)
                if log.is_done() =>
            {
                let purpose = Purpose::EndedViews { origin, job, request: Box::new(request) };
                run(out, job, ViewTask::End(reading::last_outputs(facts, job)), purpose)
            }
            ViewRequest::Unmatched(view) => {
                views.get(view).ok_or_else(no_view)?;
                let events = self.running(log, job)?.unmatched(log.stream(), view)?;
                now(response(ViewResponse::Unmatched(events)))
            }
            ViewRequest::List => {
                let (manifest, new) =
                    (self.with_columns(log, job)?.state.manifest(), Manifest::default());
                let views = snapshots::statuses(log.stream(), manifest.unwrap_or(&new));
                now(response(ViewResponse::Views(views)))
            }
            ViewRequest::Snapshot { query, mut views, times } => {
                views.truncate(VIEWS);
                let scope = Scope { views, times, ..Scope::default() };
                self.running(log, job)?.begin_query(facts, out, (origin, job), query, scope)?
            }
            ViewRequest::SnapshotForKeys { query, mut views } => {
                views.truncate(VIEWS);
                let scope = Scope { views, kind: Kind::Keys, ..Scope::default() };
                self.running(log, job)?.begin_query(facts, out, (origin, job), query, scope)?
            }
            ViewRequest::Create(spec) => {
                once_planned(create(facts, out, job, self.with_columns(log, job)?, spec))
            }
            ViewRequest::Drop(view)
                if views.get(view).is_none()
                    && !views.is_gone(view)
                    && names::listed(facts, NameId { stream: job, view: Some(view) }).is_none() =>
            {
                return Err(no_view());
            }
            ViewRequest::Drop(view) => {
                not_ended(log).map(|()| Answer::Record(Box::new(JobEntry::DropView(view))))?
            }
        })
    }

    /// Begins a vacuum, or tells its outcome.
    pub(super) fn vacuum(
        &mut self,
        facts: &Facts,
        job: JobId,
        request: Vacuum,
    ) -> Result<ClientResponse, ClientError> {
        let stream = self.running(&facts.jobs[job], job)?;
        changes::may_checkpoint(facts, job, stream)?;
        if request.letters.text.as_ref().is_some_and(String::is_empty) {
            return Err(ClientError::bad_input("the text of the dead letters is empty"));
        }
        let outcome = stream.vacuums.ask(&stream.state, request);
        Ok(ClientResponse::Stream(StreamResponse::Vacuumed(outcome)))
    }

    pub(super) fn running(&mut self, log: &JobLog, job: JobId) -> Result<&mut Stream, ClientError> {
        not_ended(log)?;
        self.all.get_mut(&job).ok_or_else(just_begun)
    }

    fn with_columns(&mut self, log: &JobLog, job: JobId) -> Result<&mut Stream, ClientError> {
        let stream = self.running(log, job)?;
        if stream.plan.has_columns() { Ok(stream) } else { Err(no_columns()) }
    }

    /// The host of a read can't get the logged segments of some shards, for example because its disk is full. The coordinator
    /// passes these shards on, and the client begins again.
    pub(crate) fn read_elsewhere(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        read: &Read,
        host: NodeId,
        shards: SlotSet,
    ) {
        let &Read { job, snapshot, .. } = read;
        if !facts.is_coordinator(job) {
            snapshot.into_iter().for_each(|snapshot| self.pins.give_back(job, snapshot));
            return read.fail(out, false);
        }
        let shards = shards.minus(SlotSet::META);
        let at_host = |hosts: &Hosts| {
            hosts.sharing(shards).find(|(node, _)| *node == host).map_or_default(|(_, share)| share)
        };
        // Several reads may fail at one host.
        let unmoved = at_host(self.shard_hosts(job).wanted(facts, job));
        match self.all.get_mut(&job) {
            Some(stream) => stream.pass_shards_on(unmoved),
            None => self.shard_hosts(job).pass_on(unmoved),
        }
        let known = self.shard_hosts(job);
        let has_moved = at_host(known.wanted(facts, job)) != shards;
        read.fail(out, has_moved && !known.turns().have_come_round(facts, shards));
    }

    /// The hosts for runs that are in the log.
    pub(super) fn hosts_of(&mut self, facts: &Facts, job: JobId) -> Hosts {
        self.shard_hosts(job).wanted(facts, job).clone()
    }

    fn shard_hosts(&mut self, job: JobId) -> &mut ShardHosts {
        match self.all.get_mut(&job) {
            Some(stream) => &mut stream.hosts,
            None => &mut self.ended.entry(job).or_default().hosts,
        }
    }

    /// The views of a stream that has ended were read, if its end has them. The client wants their list, a snapshot, or
    /// the events without a partner.
    pub(crate) fn on_ended_views(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (origin, job): (Origin, JobId),
        end: Option<Box<Pinned>>,
        request: &ViewRequest,
    ) {
        let answer = match (end, request) {
            (None, ViewRequest::List) => ClientResponse::Error(no_columns()),
            (None, _) => {
                let why = "the stream has no columns, and has ended under an earlier release: `cortado events audit` reads its events";
                ClientResponse::error(ErrorKind::BadInput, why)
            }
            (Some(end), ViewRequest::List) => response(ViewResponse::Views(end.snapshot.views)),
            (Some(mut end), ViewRequest::Unmatched(view))
                if let Some(log) = facts.jobs.get(job) =>
            {
                let events = end.unmatched.remove(view).into_iter().flatten();
                let events = events.map(|events| unmatched::marked(log.stream(), *view, events));
                response(ViewResponse::Unmatched(events.collect()))
            }
            (Some(_), ViewRequest::Unmatched(_)) => ClientResponse::Error(no_view()),
            (Some(mut end), _) => {
                end.snapshot.ended = true;
                let hosts = self.hosts_of(facts, job);
                self.pins.answer(facts, out, job, (*end, false), hosts, &[origin]);
                return;
            }
        };
        out.answer(origin, answer, Bytes::new());
    }
}

pub(super) fn run(out: &mut Outbox, job: JobId, task: ViewTask, purpose: Purpose) -> Answer {
    later(out, job, StreamTask::Views(Box::new(task)), purpose)
}

/// The id that a view has now, once the catalog lists that id.
fn current(facts: &Facts, job: JobId, first: ViewId) -> Result<Option<ViewId>, ClientError> {
    let views = &facts.jobs[job].stream().views;
    let last = views.last_heir(first);
    match (views.get(last), names::listed(facts, NameId { stream: job, view: Some(last) })) {
        (None, _) => Ok(None),
        (Some(_), Some(_)) => Ok(Some(last)),
        (Some(_), None) => Err(ClientError::unavailable("the view is being replaced")),
    }
}

/// Reserves the name of a view, and then records its entry. A request that is repeated gets the same entry.
fn create(
    facts: &Facts,
    out: &mut Outbox,
    job: JobId,
    stream: &mut Stream,
    spec: ViewSpec,
) -> Result<Answer, NotReady> {
    let log = &facts.jobs[job];
    let views = &log.stream().views;
    let unrecorded = stream.new_views.unrecorded(views);
    let all = || views.current().map(|view| (&view.id, &view.spec)).chain(unrecorded);
    let has_lost =
        |view: &ViewId| names::is_dropped(facts, NameId { stream: job, view: Some(*view) });
    match all().find(|(view, known)| known.name == spec.name && !has_lost(view)) {
        Some((view, known)) if *known == spec => {
            return Ok(Answer::Record(JobEntry::View(*view, spec).into()));
        }
        Some(_) => {
            let message = format!("the view '{}' exists", spec.name);
            return Err(ClientError::conflict(SqlState::DUPLICATE_TABLE.with(message)).into());
        }
        None if log.stream().stopping
            || facts.applied_catalog().is_some_and(|catalog| catalog.is_stopped(job)) =>
        {
            return Err(is_to_end().into());
        }
        None if all().count() >= VIEWS => {
            let message = format!("a stream has at most {VIEWS} views: drop one");
            return Err(ClientError::bad_input(message).into());
        }
        None => names::check_share(facts, job)?,
    }
    check_definition(facts, out, job, stream, &spec)?;
    let view = stream.new_views.id_for(facts, job, &spec.name);
    if let Some(reserve) = names::reserve_view(facts, job, view, &spec.name) {
        stream.new_views.reserve(view, spec.name);
        return Ok(Answer::Catalog(reserve.into()));
    }
    stream.new_views.write(view, spec.clone());
    Ok(Answer::Record(JobEntry::View(view, spec).into()))
}

/// Lets the schema set with this number keep the columns of the one before it, unless it names others.
pub(super) fn keep_columns(log: &StreamLog, set: u32, files: &mut Vec<SchemaFile>) {
    let has_columns = |file: &&SchemaFile| file.name == SchemaSet::COLUMNS_FILE;
    if !files.iter().any(|file| has_columns(&file)) {
        let before = log.schemas.range(..set).next_back();
        files.extend(before.and_then(|(_, before)| before.files.iter().find(has_columns)).cloned());
    }
}

/// Checks that the stored events and the views can be read with the columns of a new schema set.
pub(super) fn check_columns(
    facts: &Facts,
    out: &mut Outbox,
    job: JobId,
    plan: &StreamPlan,
    columns: &Columns,
) -> Result<(), NotReady> {
    let log = facts.jobs[job].stream();
    if log.schemas.is_empty() || !plan.has_columns() {
        return Ok(());
    }
    let before = log.columns(plan).map_err(ClientError::from)?;
    before.check_change(columns).map_err(ClientError::bad_input)?;
    let checks = log.views.all().map(|view| {
        let inputs = facts.plans.view_inputs(out, job, &view.spec.definition, Budget::ACCEPTED)?;
        Ok(check_inputs(&inputs, &view.spec.name, |input| columns.can_read(input))?)
    });
    // All views are asked for, so that their tasks begin together.
    Vec::from_iter(checks).into_iter().collect()
}
