//! Planning: tasks plan the texts of users, and what has waited for a plan goes on.

use cortado_engine::Budget;
use cortado_protocol::job::JobEntry;
use cortado_protocol::{Edge, EntryKey, JobId};

use super::Core;
use crate::jobs::log::JobLog;
use crate::jobs::plan_cache::NotReady;
use crate::jobs::task::{PlanKey, TaskOutput};

impl Core {
    /// Gives a job's log its plan, or has the plan made. Returns whether the log has got it now.
    pub(super) fn plan_job(&mut self, job: JobId) -> bool {
        self.inherit_promises(job);
        let Some((spec, rules)) = self.facts.jobs.get(job).and_then(JobLog::unplanned) else {
            return false;
        };
        let plan = match self.facts.plans.job(&mut self.out, spec, rules, Budget::ACCEPTED) {
            Ok(plan) => Ok(plan),
            Err(NotReady::Refused(error)) => Err(error),
            Err(NotReady::Planning) => return false,
        };
        self.facts.jobs.get_mut(job).map(|log| log.planned(job, plan)).is_some()
    }

    /// Has the plans of restored jobs made, first for those that have not ended.
    pub(super) fn plan_restored(&mut self) {
        let mut jobs =
            Vec::from_iter(self.facts.jobs.iter().map(|(job, log)| (log.ended().is_some(), job)));
        jobs.sort_unstable();
        for (_, job) in jobs {
            self.plan_job(job);
        }
    }

    /// A text is planned. The job's coordinators begin before the requests that need them come again.
    pub(super) fn on_planned(&mut self, key: PlanKey, output: TaskOutput) {
        let (TaskOutput::Planned(outcome), job) = (output, key.job) else { return };
        self.facts.plans.end(self.facts.now, key, outcome);
        if self.plan_job(job) && self.facts.jobs[job].ended().is_none() {
            let spec = EntryKey { job, edge: Edge::JOB, number: JobEntry::SPEC };
            let next = self.coordination.appended(&self.facts, &mut self.out, spec);
            self.lead_coordination(next);
            self.drive_stream(job);
        }
        self.slot_tasks.after_append(&self.facts, &mut self.out, job);
        self.mapper.on_planned(&self.facts, &mut self.out, job);
        for (origin, asked) in self.answers.unplanned.take(job) {
            self.on_ask(origin, asked);
        }
    }

    pub(super) fn tick_planning(&mut self) {
        self.facts.plans.expire(self.facts.now);
        self.answers.unplanned.tick(self.facts.now, &mut self.out);
    }
}
