//! Handles the requests of clients that a job's coordinator answers.

use std::time::Duration;

use cortado_catalog::Change;
use cortado_engine::sql::quoted;
use cortado_protocol::catalog::NameId;
use cortado_protocol::client::{ClientError, ClientRequest, ClientResponse, ErrorKind};
use cortado_protocol::expiry::Reason;
use cortado_protocol::job::{JobEntry, JobStatus, Manifest};
use cortado_protocol::limits::{BATCHES, JOBS_PER_ANSWER};
use cortado_protocol::rights::{Caller, Right};
use cortado_protocol::stream::StreamRequest;
use cortado_protocol::view::ViewRequest;
use cortado_protocol::{Edge, JobId, SlotSet};

use super::catch_up::{finds_all, not_found};
use super::reply::answer_spec;
use super::status::{self, coverage};
use super::{Answers, JobRequest, MOVING, Next, respond};
use super::{kept, loads};
use crate::cluster::placement::names_of;
use crate::config::PlantedBug;
use crate::facts::Facts;
use crate::facts::grants::Need;
use crate::jobs::log::{JobLog, dropped, up_to};
use crate::jobs::progress::{ProgressOf, Step};
use crate::jobs::purpose::{Asked, Origin, Purpose};
use crate::jobs::queries;
use crate::jobs::task::Task;
use crate::outbox::Outbox;
use crate::tables::names;

/// Most intervals of missing batches that a listing names for each table.
const MISSING_IN_LISTS: usize = 10;

impl Answers {
    /// A node passes on a client's request.
    pub(crate) fn on_ask(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        progress: ProgressOf<'_>,
        origin: Origin,
        asked: Asked,
    ) -> Next {
        match (&asked.request, asked.request.job()) {
            (ClientRequest::Jobs { after }, _) => {
                let jobs = page(facts, &asked.caller, *after);
                let jobs = jobs.filter_map(|job| status_in_list(facts, progress, job));
                respond(out, origin, ClientResponse::Jobs(jobs.collect()))
            }
            (ClientRequest::JobStates { after }, _) => {
                let jobs = page(facts, &asked.caller, *after);
                let jobs = jobs.filter_map(|job| status::listed(facts, progress, job));
                respond(out, origin, ClientResponse::JobStates(jobs.collect()))
            }
            (ClientRequest::Drain(node), _) if *node == facts.config.node => Next::Drain(origin),
            (_, Some(job)) if facts.is_coordinator(job) => {
                let request = JobRequest { origin, job, asked, searched: false };
                self.on_job_request(facts, out, progress, request)
            }
            _ => respond(out, origin, ClientResponse::error(ErrorKind::Unavailable, MOVING)),
        }
    }

    /// A request about a job that this node coordinates.
    pub(crate) fn on_job_request(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        progress: ProgressOf<'_>,
        request: JobRequest,
    ) -> Next {
        let origin = request.origin;
        let served = self.serve(facts, out, progress, request);
        served.unwrap_or_else(|refused| respond(out, origin, ClientResponse::Error(refused)))
    }

    fn serve(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        progress: ProgressOf<'_>,
        request: JobRequest,
    ) -> Result<Next, ClientError> {
        let JobRequest { origin, job, ref asked, searched } = request;
        let record = |entry: JobEntry| Next::Record(origin, job, entry.into());
        let drops = matches!(asked.request, ClientRequest::DropStream(_));
        let deletes = drops || matches!(asked.request, ClientRequest::Delete(_));
        if deletes && loads::is_lost(facts, &asked.caller, job, searched) {
            return Ok(request.after(Change::Remove(job)));
        }
        if let Some(report) = names::report(facts, job, opens_stream(&asked.request)) {
            return Ok(request.after(report));
        }
        match facts.ledger.tombstone(job).map(|proof| proof.reason) {
            Some(Reason::Deleted) if deletes => return Ok(Next::Deleted(job, origin)),
            Some(reason) => return Err(dropped(job, reason)),
            None => {}
        }
        let is_new_writer = job.is_writer() && asked.request.right() == Right::Submit;
        if let Some(record) = kept::located(facts, job).filter(|_| !is_new_writer) {
            let purpose = Purpose::Kept(origin, Box::new((request.asked, searched)));
            out.run(Task::Read(vec![record]), purpose);
            return Ok(Next::Nothing);
        }
        if let ClientRequest::Submit(rules, spec) | ClientRequest::Restore(rules, spec, _) =
            &asked.request
        {
            let (rules, spec) = (*rules, spec.clone());
            return self.submit(facts, out, request, spec, rules);
        }
        if job.keeps_nothing() && !facts.knows(job) {
            let message =
                format!("there is no query {job}: it has ended, or its coordinator has changed");
            return Err(ClientError::not_found(message));
        }
        if !searched && (self.may_be_stale(facts, job) || !facts.knows(job)) {
            return Ok(self.search(facts, out, request));
        }
        let log = facts.jobs.get(job);
        let Some((log, brief)) = log.and_then(|log| Some((log, log.brief.as_ref()?))) else {
            // A stream whose log is lost can give its name up.
            let gives_up = drops && facts.away() == 0;
            let removal = names::removal(facts, &asked.caller, job).filter(|_| gives_up);
            return removal
                .map(|removal| request.after(removal))
                .ok_or_else(|| not_found(facts, job));
        };
        let check = |wanted| match brief.is_stream {
            true => facts.check_right(&asked.caller, (job, brief.owner()), wanted),
            false => asked.caller.may_with(wanted.0, brief.owner()),
        };
        check((asked.request.right(), Need::of(&asked.request)))?;
        Ok(match request.asked.request {
            ClientRequest::Spec(_) | ClientRequest::Stream(..) | ClientRequest::Rejects { .. }
                if log.uncompiled.is_some() =>
            {
                self.unplanned.park(facts.now, job, origin, request.asked);
                Next::Nothing
            }
            ClientRequest::Spec(_) => {
                let is_whole = check((Right::Change, Need::Own)).is_ok();
                if let Some(plan) = &log.plan {
                    answer_spec(out, origin, (plan.spec.clone(), brief.rules), is_whole);
                    return Ok(Next::Nothing);
                }
                let read = facts
                    .located_at(job, Edge::JOB, JobEntry::SPEC)
                    .map(|record| (Task::Read(vec![record]), Purpose::Spec { origin, is_whole }));
                let missing = "no live node has the job's specification";
                self.read_or_search(facts, out, request, read, missing)
            }
            ClientRequest::Rules(_) => {
                let of_set = log.stream().schemas.last_key_value().map(|(_, set)| set.rules);
                respond(out, origin, ClientResponse::Rules(of_set.unwrap_or(brief.rules)))
            }
            ClientRequest::Profile(_) => Next::Profile(job, origin),
            ClientRequest::Stream(..) | ClientRequest::DropStream(_) if !brief.is_stream => {
                return Err(ClientError::bad_input(format!("job {job} is no stream")));
            }
            ClientRequest::Stream(..) if names::is_dropped(facts, NameId::of(job)) => {
                return Err(dropped(job, Reason::Deleted));
            }
            ClientRequest::Stream(_, ref wanted) if takes_numbers(wanted) && !finds_all(facts) => {
                let message = format!(
                    "{} of {} nodes are away, and may have acknowledged what the others lack: publishers \
                     can't start and schemas and views can't change until more are back (or cortado forget NODE)",
                    facts.away(),
                    facts.expected_members()
                );
                return Err(ClientError::unavailable(message));
            }
            ClientRequest::Stream(_, wanted) => {
                Next::Stream(origin, job, request.asked.caller, wanted.into())
            }
            ClientRequest::Coverage { table, from, .. } => {
                let coverage = coverage(facts, job, table.into(), from);
                respond(out, origin, ClientResponse::Coverage(coverage))
            }
            ClientRequest::Status { wait_ms, .. } => {
                if let Some(manifest) = loads::unconfirmed(facts, job) {
                    return Ok(record(JobEntry::Manifest(manifest.clone())));
                }
                if facts.is_uncommitted(job) {
                    return Ok(request.after(Change::Commit(job)));
                }
                let wait = Duration::from_millis(u64::from(wait_ms));
                self.wait_for_news(facts, out, progress, (origin, job), wait);
                Next::Coordinate(job)
            }
            ClientRequest::EndTable { table, batches, .. } => {
                ended(facts, job, table, batches)?;
                record(JobEntry::TableEnd { table, batches })
            }
            ClientRequest::Cancel(_) if job.is_query() => {
                queries::check_own(&asked.caller, brief.owner())?;
                record(JobEntry::Cancel)
            }
            ClientRequest::Cancel(_) if facts.config.planted == Some(PlantedBug::DropCancel) => {
                self.tell(facts, out, progress, job, vec![origin]);
                Next::Nothing
            }
            ClientRequest::Cancel(_) => {
                // On this disk alone, a cancellation would hide an end that other nodes have.
                facts.replicas_suffice()?;
                record(cancellation(log))
            }
            ClientRequest::DropStream(_) if log.is_running_stream() => {
                facts.replicas_suffice()?;
                record(JobEntry::Cancel)
            }
            ClientRequest::Delete(_) if brief.is_stream => {
                return Err(keeps_events(job, brief.plan_name()));
            }
            // While views differ, another coordinator may have just ended the job.
            ClientRequest::Delete(_) if !searched && log.ended().is_none() => {
                self.search(facts, out, request)
            }
            ClientRequest::Delete(_) if job.is_load() => {
                deletable(facts, progress, job)?;
                loads::check_not_committing(facts, job)?;
                // This changes nothing if a table has the load, and the answer follows from the catalog.
                request.after(Change::Abort(job))
            }
            ClientRequest::Delete(_) | ClientRequest::DropStream(_) => {
                deletable(facts, progress, job)?;
                match names::removal(facts, &asked.caller, job) {
                    Some(removal) => request.after(removal),
                    None => self.delete(facts, origin, job),
                }
            }
            ClientRequest::Result { chunk, .. } if job.keeps_nothing() => {
                Next::Chunk(origin, job, chunk)
            }
            ClientRequest::Result { .. } if !searched && log.may_end_otherwise() => {
                self.search(facts, out, request)
            }
            ClientRequest::Result { chunk, .. } => {
                check_chunk(facts, log, chunk)?;
                self.read_chunk(facts, out, request, chunk)
            }
            ClientRequest::Rejects { table, .. } => {
                let table = usize::from(table);
                if table >= brief.tables.len() {
                    return Err(no_such_table());
                }
                if let Some(chunks) = log.manifest().and_then(|manifest| manifest.rejects(table)) {
                    let chunks = chunks.map(|chunk| facts.located_at(job, Edge::RESULT, chunk));
                    let chunks: Option<Vec<_>> = chunks.collect();
                    let read =
                        chunks.map(|chunks| (Task::KeptRejects(chunks), Purpose::Rejects(origin)));
                    let missing = "no live node has all of the rejected rows";
                    return Ok(self.read_or_search(facts, out, request, read, missing));
                }
                let Some(plan) = log.plan.clone() else {
                    let message = "this node can't read the job's plan";
                    return Err(ClientError::unavailable(message));
                };
                if !plan.uploads() {
                    return Ok(respond(out, origin, ClientResponse::Rejects(Vec::new())));
                }
                let batches = up_to(&log.known_ends());
                let summaries = facts.located(job, batches.get(table).into_iter(), SlotSet::META);
                out.run(Task::Rejects { plan, table, summaries }, Purpose::Rejects(origin));
                Next::Nothing
            }
            ClientRequest::Submit(..)
            | ClientRequest::Restore(..)
            | ClientRequest::Entries(_)
            | ClientRequest::Upload(_)
            | ClientRequest::Session
            | ClientRequest::Cluster
            | ClientRequest::Jobs { .. }
            | ClientRequest::JobStates { .. }
            | ClientRequest::Catalog(_)
            | ClientRequest::Blocks(_)
            | ClientRequest::Keep(_)
            | ClientRequest::Ring
            | ClientRequest::Time
            | ClientRequest::Log { .. }
            | ClientRequest::Chaos(_)
            | ClientRequest::Forget(_)
            | ClientRequest::Copies(_)
            | ClientRequest::Access(_)
            | ClientRequest::Drain(_) => Next::Nothing,
        })
    }

    pub(super) fn read_chunk(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        request: JobRequest,
        chunk: u64,
    ) -> Next {
        let record = facts.located_at(request.job, Edge::RESULT, chunk);
        let read = record.map(|record| (Task::Read(vec![record]), Purpose::Chunk(request.origin)));
        self.read_or_search(facts, out, request, read, "no live node has this part of the result")
    }

    /// Reads entries for a client. If some are not here, this node first asks all members for them.
    /// If no member has them, the client gets the error `missing`.
    fn read_or_search(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        request: JobRequest,
        read: Option<(Task, Purpose)>,
        missing: &str,
    ) -> Next {
        let JobRequest { origin, job, searched, .. } = request;
        match read {
            Some((task, purpose)) => out.run(task, purpose),
            // Each node drops a kept result by itself, so its outcome may outlast its rows. The session runs the query again.
            None if searched && job.is_query() && finds_all(facts) => {
                out.refuse(origin, not_found(facts, job))
            }
            None if searched => {
                out.refuse(origin, ClientError::unavailable(missing));
            }
            None => return self.search(facts, out, request),
        }
        Next::Nothing
    }
}

/// The first jobs with an id above `after` that this node knows and the caller may look at.
fn page(facts: &Facts, caller: &Caller, after: Option<JobId>) -> impl Iterator<Item = JobId> {
    let sees = |job, log: &JobLog| {
        log.brief.as_ref().is_some_and(|brief| match brief.is_stream {
            true => {
                facts.check_right(caller, (job, brief.owner()), (Right::Look, Need::Know)).is_ok()
            }
            false => caller.sees(brief.owner()),
        })
    };
    let jobs = facts
        .jobs
        .after(after)
        .filter(move |(job, log)| sees(*job, log) && !(job.is_query() && log.ended().is_some()));
    jobs.take(JOBS_PER_ANSWER).map(|(job, _)| job)
}

/// The status of a job, with fewer intervals of missing batches than an answer about that job alone has.
fn status_in_list(facts: &Facts, progress: ProgressOf<'_>, job: JobId) -> Option<JobStatus> {
    let mut status = status::of(facts, progress, job)?;
    for table in &mut status.tables {
        let _ = table.missing.split_off(MISSING_IN_LISTS);
    }
    Some(status)
}

/// Whether a request takes the next generation or schema set of a stream, or asks for the next batch number. If
/// both sides of a cut answered it, they would acknowledge different entries under one number.
fn takes_numbers(request: &StreamRequest) -> bool {
    // Set 0 is a part of the stream's start.
    matches!(
        request,
        StreamRequest::Open(_)
            | StreamRequest::PutSchemas(_, 1.., _)
            | StreamRequest::Coverage { whole: false, .. }
            | StreamRequest::View(ViewRequest::Create(_) | ViewRequest::Drop(_))
    )
}

/// Whether a request lets a stream take its first events. The stream must be sure of its name by then.
const fn opens_stream(request: &ClientRequest) -> bool {
    matches!(request, ClientRequest::Stream(_, StreamRequest::PutSchemas(_, 0, _)))
}

fn no_such_table() -> ClientError {
    ClientError::not_found("the plan has no such table")
}

/// Checks whether a table can end with so many batches.
fn ended(facts: &Facts, job: JobId, table: u16, batches: u64) -> Result<(), ClientError> {
    let (ends, table) = (&facts.jobs[job].ends, usize::from(table));
    match ends.of(table) {
        _ if table >= ends.tables() => Err(no_such_table()),
        _ if batches > BATCHES => {
            let message = format!("a table has at most {BATCHES} batches");
            Err(ClientError::bad_input(message))
        }
        Some(before) if before != batches => {
            let message = format!(
                "the table was declared to have {before} batches before, now {batches}: the dataset changed"
            );
            Err(ClientError::conflict(message))
        }
        _ => Ok(()),
    }
}

/// The entry that answers a cancellation.
fn cancellation(log: &JobLog) -> JobEntry {
    match log.outcome() {
        // It is too late to cancel. The client gets the job's outcome when that is durable.
        Some(outcome) => outcome,
        // A cancelled job keeps nothing, so a stream ends in order.
        None if log.is_running_stream() => JobEntry::Halt,
        None => JobEntry::Cancel,
    }
}

/// Why a stream is not deleted like a job.
fn keeps_events(job: JobId, name: &str) -> ClientError {
    ClientError::conflict(format!(
        "job {job} is the stream '{name}', which keeps its events until it is dropped: DROP STREAM {} deletes \
         all streams of that name, and DROP STREAM \"{job}\" only this one",
        quoted(name)
    ))
}

/// Checks whether a job can be deleted now.
fn deletable(facts: &Facts, progress: ProgressOf<'_>, job: JobId) -> Result<(), ClientError> {
    // If too many members are away, the job may also have ended without this node's knowledge.
    if let Some(away) = facts.lacks_members() {
        let message = format!(
            "a job is deleted when a majority agrees, and one of the holders of all it had; too many \
             members are away: {}",
            names_of(&away)
        );
        return Err(ClientError::unavailable(message));
    }
    if progress(job).is_some_and(|progress| progress.step == Step::Close) {
        // Another node may have reported the job as ended already.
        let message = "the job's end is being written to the replicas";
        return Err(ClientError::unavailable(message));
    }
    if facts.jobs.closed_by(job).is_some() {
        // Another coordinator knew that the job has ended.
        let message = "the job is being dropped";
        return Err(ClientError::unavailable(message));
    }
    if facts.jobs[job].ended().is_none() {
        // A coordinator that restarts reports a manifest that may be on its own disk only.
        let may_have_finished = facts.away() > 0 && facts.jobs[job].all_ends().is_some();
        if facts.misses_too_many() || may_have_finished {
            let message =
                "members that are away, or have lost their logs, may know that the job has ended";
            return Err(ClientError::unavailable(message));
        }
        let message = format!(
            "job {job} has not ended, and only an ended one can be deleted: `cortado cancel {job}` \
             ends it"
        );
        return Err(ClientError::conflict(message));
    }
    Ok(())
}

/// Checks that the job's result has this chunk.
fn check_chunk(facts: &Facts, log: &JobLog, chunk: u64) -> Result<(), ClientError> {
    if log.may_end_otherwise() && !finds_all(facts) {
        let message = "members that are away, or have lost their logs, may have the job's result";
        return Err(ClientError::unavailable(message));
    }
    match log.manifest() {
        Some(Manifest::Done { chunks, .. }) if chunk < *chunks => Ok(()),
        Some(Manifest::Done { chunks, .. }) => {
            Err(ClientError::not_found(format!("the result has {chunks} chunks")))
        }
        _ => Err(log.ended().unwrap_or_else(|| {
            let message = "the job is not done yet; see `cortado status`";
            ClientError::unavailable(message)
        })),
    }
}
