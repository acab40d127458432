//! Places in the queue: what a coordinator reports to the admission controller and answers to mappers.

use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::peer::{Admission, PeerMessage, PlaceWish};
use cortado_protocol::{JobId, NodeId, frame};

use super::active_job::ActiveJob;
use super::{Coordination, Next};
use crate::facts::Facts;
use crate::jobs::log::{BoundPlan, JobLog};
use crate::outbox::Outbox;
use crate::streams::log::Sets;

/// Pause between two reports.
const REPORT_EVERY: Duration = Duration::from_secs(1);

impl Coordination {
    /// Reports to the admission controller which jobs hold a place or want one.
    pub(crate) fn report(&mut self, facts: &Facts, out: &mut Outbox) {
        let (now, idle) = (facts.now, facts.config.upload_idle);
        let wish = |(job, active): (&JobId, &ActiveJob)| {
            let log = facts.jobs.get(*job).filter(|_| !job.is_query())?;
            // Without a specification there is no time of submission, by which the queue is ordered.
            log.brief.as_ref().filter(|brief| !brief.is_stream)?;
            let wants = log.ended().is_none() && !active.is_idle(now, idle, log);
            wants.then(|| PlaceWish {
                job: *job,
                client: active.client,
                submitted_ms: log.submitted_ms,
                running: active.runs(),
            })
        };
        let jobs: Vec<_> = self.active.iter().filter_map(wish).collect();
        if jobs.is_empty() && !self.reported_any {
            return;
        }
        self.reported_any = !jobs.is_empty();
        self.reported_at = now;
        out.send(facts.admission_controller(), PeerMessage::Admit { jobs });
    }

    pub(crate) fn tick_report(&mut self, facts: &Facts, out: &mut Outbox) {
        if facts.now >= self.reported_at + REPORT_EVERY {
            self.report(facts, out);
        }
    }

    /// The members changed, and perhaps the admission controller with them.
    pub(crate) fn report_after_change(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        new_controller: bool,
    ) {
        // A new controller waits for a report of every member, even an empty one.
        self.reported_any |= new_controller;
        self.report(facts, out);
    }

    /// A mapper has batches of the job and asks for its specification.
    pub(crate) fn on_job_wanted(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        from: NodeId,
        job: JobId,
        client: u64,
    ) -> Next {
        if let Some(active) = self.active.get_mut(&job) {
            (active.client, active.client_at) = (client, facts.now);
        }
        self.tell_mapper(facts, out, from, job)
    }

    /// Answers a mapper: the job's specification, and whether it takes batches.
    pub(crate) fn tell_mapper(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        to: NodeId,
        job: JobId,
    ) -> Next {
        let ended = facts.jobs.get(job).and_then(JobLog::ended);
        let plan = facts.plan_of(job);
        let (admission, tail) = if let Some(error) = ended {
            (Admission::Ended(error), Bytes::new())
        } else if let Some(plan) = plan.filter(|_| facts.is_coordinator(job)) {
            let active = self.open(facts.now, job);
            let place = if plan.stream.is_some() { Some(0) } else { active.place };
            match place {
                Some(0) => running(&plan),
                Some(position) => (Admission::Queued { position }, Bytes::new()),
                None => {
                    active.wanted_by.insert(to);
                    return self.drive(facts, out, job);
                }
            }
        } else {
            (Admission::Unknown, Bytes::new())
        };
        out.send_with(to, PeerMessage::JobIs { job, admission }, tail);
        Next::Nothing
    }

    /// The admission controller has given the job a place.
    pub(crate) fn on_admitted(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        place: u32,
    ) -> Next {
        let Some(active) = self.active.get_mut(&job) else { return Next::Nothing };
        if active.is_queued() {
            active.client_at = facts.now;
        }
        // A running job never returns to the queue.
        if active.place != Some(0) {
            active.place = Some(place);
        }
        for mapper in std::mem::take(&mut active.wanted_by) {
            let next = self.tell_mapper(facts, out, mapper, job);
            debug_assert!(
                matches!(next, Next::Nothing),
                "it has a place: nobody else is to hear of it"
            );
        }
        self.drive(facts, out, job)
    }
}

/// What a mapper needs of a job that takes batches. A stream's mapper asks for the schema sets that it needs.
fn running(plan: &BoundPlan) -> (Admission, Bytes) {
    (Admission::Running(plan.plan.rules()), frame::to_postcard(&(&plan.spec, Sets::new())))
}
