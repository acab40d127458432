//! Jobs: their coordinator, and the clients that wait for them.

use std::collections::BTreeSet;
use std::time::Duration;

use cortado_protocol::backup::EntryRequest;
use cortado_protocol::client::{ClientError, ClientRequest, ClientResponse};
use cortado_protocol::job::JobEntry;
use cortado_protocol::part::BlockRequest;
use cortado_protocol::{JobId, NodeId};

use super::Core;
use crate::clients::answers::{self, JobRequest, answer};
use crate::coordinator::Event;
use crate::jobs::coordination;
use crate::jobs::log::{job_log_entry, up_to};
use crate::jobs::notices;
use crate::jobs::purpose::{Asked, Origin};
use crate::storage::replicate::Asker;
use crate::tables::upkeep;
use crate::tables::waiting::Waiter;
use crate::tables::{blocks, entries};

impl Core {
    /// The admission controller sends the place of a job.
    pub(crate) fn on_admitted(&mut self, job: JobId, place: u32) {
        let next = self.coordination.on_admitted(&self.facts, &mut self.out, job, place);
        self.lead_coordination(next);
    }

    /// A mapper asks whether a job takes batches.
    pub(super) fn on_job_wanted(&mut self, from: NodeId, job: JobId, client: u64, tail: &[u8]) {
        if cortado_protocol::frame::from_postcard(tail)
            .is_ok_and(|needs| self.streams.admit(&self.facts, &mut self.out, from, job, &needs))
        {
            return;
        }
        let next = self.coordination.on_job_wanted(&self.facts, &mut self.out, from, job, client);
        self.lead_coordination(next);
    }

    /// Carries out what coordination returned.
    pub(super) fn lead_coordination(&mut self, next: coordination::Next) {
        match next {
            coordination::Next::Nothing => {}
            coordination::Next::Replicate(entries) => {
                for entry in entries {
                    self.replicate(entry, Asker::Coordinator);
                }
            }
            coordination::Next::Gather { job, attempt, ends } => {
                self.gather(job, attempt, up_to(&ends))
            }
            coordination::Next::News(job) => self.tell_clients(job),
            coordination::Next::Ended { job, mappers, freed, news } => {
                self.job_ended(job, mappers, freed, news)
            }
            coordination::Next::Resigned(job) => self.answers.resigned(&mut self.out, job),
        }
    }

    /// A job has ended. Its clients are answered first, and its place goes to the next job last. The clients of a
    /// load wait for its commit.
    fn job_ended(&mut self, job: JobId, mappers: BTreeSet<NodeId>, freed: bool, news: bool) {
        match upkeep::of_done(&self.facts, job) {
            Some(duty) => self.keep_up(job, duty),
            None => self.tell_clients(job),
        }
        if news {
            notices::ended_to_all(&self.facts, &mut self.out, job);
            self.keep_failure(job);
        }
        for mapper in mappers {
            let next = self.coordination.tell_mapper(&self.facts, &mut self.out, mapper, job);
            self.lead_coordination(next);
        }
        if freed {
            self.coordination.report(&self.facts, &mut self.out);
        }
    }

    pub(super) fn tell_clients(&mut self, job: JobId) {
        let progress = |job| self.coordination.progress(&self.facts, job);
        self.answers.end_waits(&self.facts, &mut self.out, &progress, job, Duration::MAX);
    }

    /// A client of some node asks this coordinator.
    pub(super) fn on_ask(&mut self, origin: Origin, asked: Asked) {
        if let ClientRequest::Blocks(BlockRequest::Read(wanted)) = asked.request {
            return blocks::serve(&self.facts, &mut self.out, origin, &asked.caller, wanted);
        }
        if let ClientRequest::Entries(EntryRequest::Read { job, extent, offset }) = &asked.request {
            return entries::serve(&self.facts, &mut self.out, origin, *job, extent, *offset);
        }
        if let Some(job) =
            asked.request.job().filter(|job| job.is_query() && self.facts.knows(*job))
        {
            self.facts.jobs.seen(job, self.facts.now, false);
        }
        let progress = |job| self.coordination.progress(&self.facts, job);
        let next = self.answers.on_ask(&self.facts, &mut self.out, &progress, origin, asked);
        self.lead_answers(next);
    }

    /// Carries out what answers returned.
    pub(super) fn lead_answers(&mut self, next: answers::Next) {
        match next {
            answers::Next::Nothing => {}
            answers::Next::Record(client, job, entry) => self.record(job, &entry, Some(client)),
            answers::Next::Coordinate(job) => {
                self.coordination.open(self.facts.now, job);
            }
            answers::Next::Delete(job) => {
                self.coordination.open(self.facts.now, job);
                self.expiry.delete(&self.facts, &mut self.out, job);
            }
            answers::Next::Catalog(change, origin, asked) => {
                self.ask_catalog(Some(change.clone()), Waiter::Coordinator(origin, asked, change))
            }
            answers::Next::Deleted(job, client) => self.confirm_deleted(job, vec![client]),
            answers::Next::Chunk(client, job, chunk) => self.send_held_chunk(client, job, chunk),
            answers::Next::Profile(job, client) => {
                let profile = ClientResponse::Profile(self.coordination.profile(job));
                answer(&mut self.out, client, profile);
            }
            answers::Next::Stream(origin, job, caller, request) => {
                self.on_stream_request((origin, job), caller, *request)
            }
            answers::Next::Drain(origin) => {
                self.start_draining();
                answer(&mut self.out, origin, ClientResponse::Accepted);
            }
            answers::Next::CaughtUp(job, requests) => self.on_caught_up(job, requests),
        }
    }

    /// Writes an entry to a job's log. A client waits for its number, so it has to ask again if another entry with that
    /// number is being written.
    pub(super) fn record(&mut self, job: JobId, says: &JobEntry, client: Option<Origin>) {
        let entry = job_log_entry(job, says);
        if let Some(client) = client {
            if self.replicator.has_rival(&entry.head) {
                let error = ClientError::unavailable("a rival request is being stored: try again");
                return self.out.refuse(client, error);
            }
            self.answers.wait_for_entry(client, job, says.number());
        }
        self.coordination.open(self.facts.now, job);
        self.replicate(entry, Asker::Coordinator);
    }

    /// This node has what the members know of a job: the requests that waited for that are handled.
    fn on_caught_up(&mut self, job: JobId, requests: Vec<(Origin, Asked)>) {
        if self.facts.knows(job) {
            self.coordination.open(self.facts.now, job);
        }
        for (origin, asked) in requests {
            let (facts, out) = (&self.facts, &mut self.out);
            let progress = |job| self.coordination.progress(facts, job);
            let request = JobRequest { origin, job, asked, searched: true };
            let next = self.answers.on_job_request(facts, out, &progress, request);
            self.lead_answers(next);
        }
    }

    pub(super) fn tick_catch_up(&mut self) {
        for job in self.answers.searched() {
            let next = self.answers.go_on(&self.facts, &mut self.out, job);
            self.lead_answers(next);
        }
    }

    pub(super) fn tick_coordination(&mut self) {
        self.tick_planning();
        for job in self.coordination.jobs() {
            let progress = |job| self.coordination.progress(&self.facts, job);
            self.answers.end_waits(&self.facts, &mut self.out, &progress, job, self.facts.now);
            let next = self.coordination.drive(&self.facts, &mut self.out, job);
            self.lead_coordination(next);
        }
        self.tell_streams(Event::Tick);
        for job in self.streams.jobs() {
            self.drive_stream(job);
        }
        self.coordination.retire(&self.facts, |job| self.answers.waits(job));
        self.answers.retire(|job| self.coordination.has(job));
    }
}
