//! Answers the requests of clients to a stream's coordinator.

use std::sync::Arc;

use cortado_core::StoredSet;
use cortado_core::coordinator::{
    Answer, Blame, Facts, JobLog, NotReady, Origin, Outbox, OutputRun, Purpose, RowsWanted,
    StreamTask,
};
use cortado_core::task::Task;
use cortado_engine::{Budget, mebi};
use cortado_protocol::client::{ClientError, ClientResponse};
use cortado_protocol::crash::Crash;
use cortado_protocol::job::JobEntry;
use cortado_protocol::limits::NAME_BYTES;
use cortado_protocol::stream::{
    Cursor, Floors, Place, Publisher, SchemaFile, StreamRequest, StreamResponse,
};
use cortado_protocol::{Coverage, Edge, JobId, Rules, SlotSet};

use super::errors::{is_to_end, just_begun};
use super::state::State;
use super::status::{live_status, summaries};
use super::stream::Stream;
use super::{Streams, reading};
use crate::barrier::{Kind, Scope};
use crate::outbox;

mod answer;
mod changes;
mod checks;
mod followers;
mod image;
mod rows;
mod transactions;
mod views;

pub(crate) use answer::refused;
use answer::{later, not_ended, now, once_planned};

/// Most entries that are searched for the pieces of one row.
const PIECES: u64 = 1_024;

impl Streams {
    /// Handles a request of a client about a stream that this node coordinates.
    pub(crate) fn on_request(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (origin, job): (Origin, JobId),
        request: StreamRequest,
    ) -> Result<Answer, ClientError> {
        let log = &facts.jobs[job];
        let reads_batches = matches!(
            request,
            StreamRequest::Events { .. } | StreamRequest::Dead(_) | StreamRequest::Image
        );
        if reads_batches {
            facts.check_nothing_lost()?;
        }
        // A publisher that goes on compares its input with these contents.
        let reads_contents = matches!(request, StreamRequest::Coverage { edge, whole: true, .. }
            if facts.ledger.edge(job, edge).is_some_and(|index| !index.meta().is_empty()));
        if (reads_batches || reads_contents)
            && let Some(why) = self.doubt(facts, out, job)
        {
            return Err(ClientError::unavailable(why));
        }
        let stream = self.all.get(&job);
        let state = stream.map(|stream| &stream.state);
        let record = |entry| Answer::Record(Box::new(entry));
        Ok(match request {
            StreamRequest::Status if log.is_done() => {
                let summaries = summaries(facts, job);
                if summaries.is_empty() {
                    return Err(ClientError::unavailable("this node lacks the stream's summary"));
                }
                out.run(Task::Read(summaries), Purpose::StreamSummary(origin));
                Answer::Later
            }
            StreamRequest::Status => self.status(facts, job)?,
            StreamRequest::Schemas
                if log.stream().schemas.is_empty() && facts.misses_too_many() =>
            {
                let message = "the stream's schemas may be on members that are away";
                return Err(ClientError::unavailable(message));
            }
            StreamRequest::Schemas => schemas(log.stream().schemas.last_key_value())?,
            StreamRequest::SchemaSet(set) => schemas(log.stream().schemas.get_key_value(&set))?,
            StreamRequest::View(request) => {
                self.on_view_request(facts, out, (origin, job), request)?
            }
            StreamRequest::Outbox(request) => {
                self.on_outbox_request(facts, out, (origin, job), request)?
            }
            StreamRequest::Resume
                if log.stream().is_paused()
                    && log.blame().and_then(Blame::suspension).is_none() =>
            {
                record(JobEntry::Resumed)
            }
            StreamRequest::Image => image::answer(facts, out, origin, job, stream)?,
            StreamRequest::Resume
                if let Some(change) = stream.and_then(|own| own.give_up_lost(facts, job)) =>
            {
                Answer::Catalog(change.into())
            }
            StreamRequest::Resume => {
                record(self.forced_verdicts(facts, job).map_or_else(|| pardon(log), Ok)?)
            }
            StreamRequest::WebhookSecret(output) => {
                let secret = self.running(log, job)?.secret_of(log.stream(), &output)?;
                Answer::Now(Box::new(ClientResponse::Chunk), secret.into())
            }
            StreamRequest::Rename(name) => record(changes::rename(facts, log, name)?),
            // The floors have to be those of the checkpoint by which this coordinator lists publishers.
            StreamRequest::Parts => {
                let floors = facts.retention.floors(job).cloned();
                let before_ms = floors.as_ref().map(|floors| floors.before_ms);
                if state.is_some_and(|state| state.checkpoint_ballot() != before_ms) {
                    let message = "the stream's newest checkpoint is on its way";
                    return Err(ClientError::unavailable(message));
                }
                let slots = log.slots(&facts.config);
                now(ClientResponse::Stream(StreamResponse::Parts { floors, slots }))
            }
            StreamRequest::Part(part, slot) => {
                let answer = self.reads.begin_part(facts, out, (origin, job), (part, slot));
                answer.map_or(Answer::Later, now)
            }
            StreamRequest::Vacuum(request) => now(self.vacuum(facts, job, request)?),
            StreamRequest::Rows { output, after } => {
                facts.check_nothing_lost()?;
                let known = log.plan.as_ref().and_then(|plan| plan.stream.as_ref());
                let views = log.stream().views.current().map(|view| view.spec.name.as_str());
                let names = known.map(|plan| views.chain(plan.outputs()).collect::<Vec<_>>());
                if let Some(names) = names.filter(|names| !names.contains(&output.as_str())) {
                    let names = names.join(", ");
                    let message = format!("there is no output '{output}': expected {names}");
                    return Err(ClientError::not_found(message));
                }
                if !state.is_some_and(|state| state.has_all_rows())
                    && let Some(answer) =
                        followers::begin(facts, out, (origin, job), &output, &after)
                {
                    return Ok(answer);
                }
                let wanted = rows(facts, (job, output), after, stream);
                later(out, job, StreamTask::Rows(Box::new(wanted)), Purpose::Rows(origin))
            }
            StreamRequest::Latest { windows } => {
                let cursor = self.latest(facts, job, windows.into());
                now(ClientResponse::Stream(StreamResponse::Rows { ended: false, cursor, gone: 0 }))
            }
            StreamRequest::Dead(place) => {
                later(out, job, dead_letter(facts, job, state, place)?, Purpose::Rows(origin))
            }
            StreamRequest::Deliver(place) => {
                let task = dead_letter(facts, job, state, place)?;
                later(out, job, task, Purpose::DeliverAgain(origin, job))
            }
            StreamRequest::Events { edge, from, batches } => {
                let answer = self.reads.begin(facts, out, (origin, job), (edge, from, batches));
                answer.map_or(Answer::Later, now)
            }
            StreamRequest::Cut { edge, batch } => {
                let (edge, batch) = followers::batch_with_cut(facts, job, edge, batch);
                let task = match facts.located_at(job, edge, batch).filter(|_| edge.is_output()) {
                    Some(found) => StreamTask::Cut(found),
                    None => reading::parts(facts, job, state)
                        .map(|parts| StreamTask::CompactedCut(parts, edge, batch))
                        .ok_or_else(|| {
                            ClientError::not_found("nothing was published under this number")
                        })?,
                };
                later(out, job, task, Purpose::Rows(origin))
            }
            StreamRequest::Coverage { edge, from, whole: true } => {
                self.reads.check(facts, out, (origin, job), (edge, from)).map_or(Answer::Later, now)
            }
            StreamRequest::Coverage { edge, from, whole: false }
                if log.ended().is_none() && facts.recovering().next().is_some() =>
            {
                let scope = Scope { kind: Kind::Coverage(edge, from), ..Scope::default() };
                let query = out.fresh_id();
                self.running(log, job)?.begin_query(facts, out, (origin, job), query, scope)?
            }
            StreamRequest::Coverage { edge, from, whole: false } => {
                now(ClientResponse::Coverage(facts.coverage((job, edge), from, None)))
            }
            StreamRequest::PutSchemas(rules, set, files) => {
                once_planned(put(facts, out, job, (set, files), rules))
            }
            StreamRequest::Open(publisher) => {
                may_open(facts, job, &publisher, state)?;
                changes::may_write(log, &publisher)?;
                record(JobEntry::Publisher(publisher))
            }
            // It may have ended before the answer to the first request arrived.
            StreamRequest::Stop => match log.manifest() {
                Some(manifest) => record(JobEntry::Manifest(manifest.clone())),
                None => not_ended(log).map(|()| record(JobEntry::Stop))?,
            },
        })
    }

    /// The position before the rows of the newest windows. For a stream that has columns or has ended, or that this node has
    /// just begun to coordinate, it is a position before the newest batches of each coordinator.
    fn latest(&self, facts: &Facts, job: JobId, windows: usize) -> Cursor {
        if let Some(stream) = self.all.get(&job)
            && stream.is_settled_here(facts, job)
            && !stream.plan.has_columns()
        {
            return stream.state.windows.latest(&stream.state.outputs, windows);
        }
        let mut cursor = Cursor::default();
        for (edge, index) in facts.ledger.edges(job, Edge::is_output) {
            cursor.advance(edge, index.meta().end().saturating_sub(windows as u64), 0);
        }
        cursor
    }

    fn status(&self, facts: &Facts, job: JobId) -> Result<Answer, ClientError> {
        let log = &facts.jobs[job];
        not_ended(log)?;
        let stream = self.all.get(&job).ok_or_else(just_begun)?;
        if !stream.has_status() {
            let message = "the stream's coordinator still reads batches that were published before";
            return Err(ClientError::unavailable(message));
        }
        let status = Box::new(live_status(facts, job, (log, stream)));
        let tail = status.tail();
        Ok(Answer::Now(ClientResponse::Stream(StreamResponse::Status(status)).into(), tail))
    }
}

/// The task that reads a dead letter, or a row of an output batch that was not delivered.
fn dead_letter(
    facts: &Facts,
    job: JobId,
    state: Option<&State>,
    place: Place,
) -> Result<StreamTask, ClientError> {
    let Place { edge, batch, position } = place;
    let Some(located) = facts.located_at(job, edge, batch) else {
        if !facts.retention.floors(job).is_some_and(|floors| floors.is_gone(edge, batch)) {
            return Err(ClientError::not_found("there is no such dead letter"));
        }
        let gone = "it is deleted, or older than the stream's retention: only its row may be left";
        let parts =
            reading::parts(facts, job, state).ok_or_else(|| ClientError::not_found(gone))?;
        return Ok(StreamTask::Compacted(parts, place));
    };
    if !edge.is_output() {
        let sets = facts.jobs[job].stream().schemas.clone();
        return Ok(StreamTask::Dead { located, position, sets });
    }
    let before = (edge, Coverage::range(batch.saturating_sub(PIECES), batch + 1));
    let entries = facts.located(job, [before].iter(), SlotSet::META);
    Ok(StreamTask::Row { entries, row: position })
}

/// The rows behind a reader's position. `stream` is what this node knows as coordinator. Rounds that are not on
/// enough disks yet are left out, and so are all rounds until the newest checkpoint is read, which may make one void.
pub(super) fn rows(
    facts: &Facts,
    (job, output): (JobId, String),
    mut after: Cursor,
    stream: Option<&Stream>,
) -> RowsWanted {
    let past = facts.retention.floors(job).and_then(Floors::past);
    let (mut gone, mut runs, mut parts) =
        (past.map_or(0, |past| after.pass(past)), Vec::new(), None);
    let has_ended = facts.jobs.get(job).is_some_and(JobLog::is_done);
    let retired = facts.retention.floors(job).map(|floors| floors.before_ms);
    let lacks_checkpoint = facts.is_running_stream(job)
        && retired > stream.and_then(|stream| stream.state.checkpoint_ballot());
    for (edge, index) in facts.ledger.edges(job, Edge::is_output) {
        let (read, floor) = (after.of(edge).0, index.floor());
        if read < floor && parts.is_none() {
            parts = reading::parts(facts, job, stream.map(|stream| &stream.state));
        }
        if read < floor && parts.is_none() {
            gone += floor - read;
            after.advance(edge, floor, 0);
        }
        let writes = stream.and_then(Stream::writes).filter(|(written, _)| *written == edge);
        let awaited = stream.and_then(|stream| stream.state.awaited(edge));
        let hidden = writes.map(|(_, first)| first).or(awaited).unwrap_or(u64::MAX);
        let hidden = if lacks_checkpoint { 0 } else { hidden };
        runs.push(reading::run(facts, job, edge, read.max(floor), hidden));
    }
    let last = |run: &OutputRun| facts.located_at(job, run.edge, run.held.saturating_sub(1));
    let ends = has_ended.then(|| runs.iter().filter_map(last).collect());
    let fence = stream.and_then(|stream| stream.state.fence());
    let view = facts.jobs.get(job).and_then(|log| log.stream().views.named(&output));
    let view = view.map(|view| view.rows_of);
    RowsWanted { output, view, after, gone, runs, ends, fence, parts, is_delivery: false }
}

/// The answer with a schema set.
fn schemas(found: Option<(&u32, &Arc<StoredSet>)>) -> Result<Answer, ClientError> {
    let none = "the stream has no such schema set yet: `cortado events reload` puts one in force";
    let (set, stored) = found.ok_or_else(|| ClientError::not_found(none))?;
    let response =
        StreamResponse::Schemas { set: *set, files: stored.files.clone(), rules: stored.rules };
    Ok(now(ClientResponse::Stream(response)))
}

/// The entry that pardons the crashes of a stream.
fn pardon(log: &JobLog) -> Result<JobEntry, ClientError> {
    not_ended(log)?;
    Ok(JobEntry::Pardon(log.blame().into_iter().flat_map(Blame::open).map(Crash::number).collect()))
}

/// Checks whether a publisher can be opened with its generation. The publisher's earlier generation must have
/// ended, so that none of its batches can arrive after the stream's end.
fn may_open(
    facts: &Facts,
    job: JobId,
    publisher: &Publisher,
    state: Option<&State>,
) -> Result<(), ClientError> {
    let (log, lowest) = (&facts.jobs[job], facts.retention.generation(job));
    not_ended(log)?;
    let Publisher { name, generation, .. } = publisher;
    if name.is_empty() || name.len() > NAME_BYTES || name.chars().any(char::is_control) {
        return Err(ClientError::bad_input(format!(
            "the name of a publisher has 1 to {NAME_BYTES} bytes, and no control characters"
        )));
    }
    if let Some(known) = log.stream().publishers.get(&publisher.edge()) {
        if known == publisher {
            return Ok(());
        }
        return Err(ClientError::conflict(format!(
            "publisher '{name}' was opened before, with other options"
        )));
    }
    if log.stream().stopping {
        return Err(is_to_end());
    }
    outbox::check_opening(facts, job, state, publisher)?;
    if publisher.edge().is_outbox() {
        return Ok(());
    }
    let newest = log.stream().newest_of(name);
    // A publisher that goes on under newer schemas opens the next generation first, so that no window is closed
    // in between.
    let follows = |before: &Publisher| {
        before.opened_ms == publisher.opened_ms && before.schema_set < publisher.schema_set
    };
    let has_ended = |before| state.is_some_and(|state| state.has_ended(before));
    if let Some(newest) = newest.filter(|&newest| !has_ended(newest) && !follows(newest)) {
        let message = format!("publisher '{name}' is open: generation {}", newest.generation);
        return Err(ClientError::unavailable(message));
    }
    let next = newest.map_or(0, |newest| newest.generation + 1).max(lowest);
    if next >= Edge::FIRST_OUTBOX {
        let message = "the stream has had too many generations of publishers: start another one";
        return Err(ClientError::bad_input(message));
    }
    if *generation != next {
        return Err(ClientError::conflict(format!(
            "the next generation of publisher '{name}' is {next}"
        )));
    }
    let most = facts.config.memory.publishers;
    if log.stream().publishers.len() >= most {
        return Err(ClientError::bad_input(format!("a stream has at most {most} publishers")));
    }
    Ok(())
}

/// Checks whether a schema set can be put in force; returns its entry. A set that is put again keeps the rules
/// that it has.
fn put(
    facts: &Facts,
    out: &mut Outbox,
    job: JobId,
    (set, mut files): (u32, Vec<SchemaFile>),
    rules: Rules,
) -> Result<Answer, NotReady> {
    let log = &facts.jobs[job];
    not_ended(log)?;
    let plan = log.plan.as_ref().and_then(|plan| plan.stream.as_ref());
    let stream = plan.ok_or_else(|| ClientError::unavailable("this node can't read the plan"))?;
    if stream.has_columns() {
        views::keep_columns(log.stream(), set, &mut files);
    }
    if let Some(known) = log.stream().schemas.get(&set) {
        if known.files == files {
            return Ok(Answer::Record(JobEntry::schemas(known.rules, set, files).into()));
        }
        let message = format!("schema set {set} is there already, with other content");
        return Err(ClientError::conflict(message).into());
    }
    let next = log.stream().newest_set().map_or(0, |newest| newest + 1);
    if set != next {
        return Err(ClientError::conflict(format!("the next schema set is {next}")).into());
    }
    rules.check().map_err(ClientError::bad_input)?;
    // The plan may have keys that earlier rules do not know.
    let rules = log.brief.as_ref().map_or(rules, |brief| rules.max(brief.rules));
    // No request undoes an upgrade of the rules.
    let rules = log.stream().schemas.values().map(|set| set.rules).fold(rules, Rules::max);
    let (taken, limit) = (log.stream().schema_bytes(), facts.config.memory.jobs / 4);
    if taken > limit {
        let message = format!(
            "the {next} schema sets of the stream take {}, and {} are allowed: raise memory_mib of the nodes",
            mebi(taken),
            mebi(limit)
        );
        return Err(ClientError::bad_input(message).into());
    }
    let planned = facts.plans.schemas(out, job, stream, files.clone(), rules, Budget::NEW)?;
    views::check_columns(facts, out, job, stream, planned.columns(stream))?;
    stream.with_options(planned.columns(stream)).map_err(ClientError::bad_input)?;
    Ok(Answer::Record(JobEntry::schemas(rules, set, files).into()))
}
