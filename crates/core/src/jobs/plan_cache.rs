//! The texts that tasks are planning, and the recent outcomes. The state machine plans nothing itself.
//!
//! A component that needs a plan asks here. If the plan is not ready, a task begins, and the component gets
//! [`NotReady::Planning`]. When the task has ended, the router lets the components ask again.
//!
//! The author of a statement chooses how long its planning takes. So nodes plan jobs, views and schemas on four
//! threads of their own, of which one serves only the plans that events wait for.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_engine::Budget;
use cortado_engine::view::EventColumn;
use cortado_protocol::client::ClientError;
use cortado_protocol::job::JobSpec;
use cortado_protocol::stream::SchemaFile;
use cortado_protocol::{JobId, Rules};
use cortado_stream::{SchemaSet, StreamPlan};

use crate::jobs::log::BoundPlan;
use crate::jobs::purpose::Purpose;
use crate::jobs::task::{PlanKey, Planned, Planning, Task, Text};
use crate::outbox::Outbox;

/// How long an outcome is kept: until its request has come again, or its entry is durable.
const KEPT_FOR: Duration = Duration::from_secs(5);
/// Most new texts that are being planned. The clients of further ones ask again.
const NEW_TEXTS: usize = 32;

/// Why something that needs a plan can't be done now.
#[derive(Debug)]
pub enum NotReady {
    /// A task is at work.
    Planning,
    /// The text is refused.
    Refused(ClientError),
}

impl From<ClientError> for NotReady {
    fn from(error: ClientError) -> Self {
        Self::Refused(error)
    }
}

/// The plannings of this node.
#[derive(Default)]
pub struct PlanCache {
    running: BTreeSet<PlanKey>,
    /// With the time of their end.
    done: BTreeMap<PlanKey, (Duration, Result<Planned, ClientError>)>,
}

impl PlanCache {
    /// The plan of a specification.
    pub(crate) fn job(
        &self,
        out: &mut Outbox,
        spec: Arc<JobSpec>,
        rules: Rules,
        budget: Budget,
    ) -> Result<Arc<BoundPlan>, NotReady> {
        let planning = Planning { job: spec.job, text: Text::Job(spec, rules), budget };
        let Planned::Job(plan) = self.get(out, planning)? else { return Err(collision()) };
        Ok(plan)
    }

    /// A schema set of a stream.
    pub fn schemas(
        &self,
        out: &mut Outbox,
        job: JobId,
        plan: &Arc<StreamPlan>,
        files: Vec<SchemaFile>,
        rules: Rules,
        budget: Budget,
    ) -> Result<Arc<SchemaSet>, NotReady> {
        let planning =
            Planning { job, text: Text::Schemas(Arc::clone(plan), files, rules), budget };
        let Planned::Schemas(set) = self.get(out, planning)? else { return Err(collision()) };
        Ok(set)
    }

    /// The columns that a view reads of its stream.
    pub fn view_inputs(
        &self,
        out: &mut Outbox,
        job: JobId,
        definition: &Bytes,
        budget: Budget,
    ) -> Result<Vec<EventColumn>, NotReady> {
        let planning = Planning { job, text: Text::View(definition.clone()), budget };
        let Planned::View(inputs) = self.get(out, planning)? else { return Err(collision()) };
        Ok(inputs)
    }

    fn get(&self, out: &mut Outbox, planning: Planning) -> Result<Planned, NotReady> {
        let key = planning.key();
        // A budget never changes a plan, so the coordinator plans a job only once.
        let as_new = self
            .done
            .get(&PlanKey { budget: Budget::NEW, ..key })
            .filter(|(_, outcome)| outcome.is_ok());
        if let Some((_, outcome)) = as_new.or_else(|| self.done.get(&key)) {
            return outcome.clone().map_err(NotReady::Refused);
        }
        if !self.running.contains(&key) {
            let is_new = |key: &PlanKey| key.budget == Budget::NEW;
            if is_new(&key) && self.running.iter().copied().filter(is_new).count() >= NEW_TEXTS {
                let message = "many statements are being planned: try again";
                return Err(ClientError::unavailable(message).into());
            }
            out.run(Task::Plan(planning), Purpose::Plan(key));
        }
        Err(NotReady::Planning)
    }

    /// A task is about to begin. Returns false if an equal one runs.
    pub(crate) fn begin(&mut self, key: PlanKey) -> bool {
        self.running.insert(key)
    }

    /// A task has ended.
    pub(crate) fn end(
        &mut self,
        now: Duration,
        key: PlanKey,
        outcome: Result<Planned, ClientError>,
    ) {
        self.running.remove(&key);
        self.done.insert(key, (now, outcome));
    }

    /// Drops old outcomes. A request may need several, so those of accepted texts wait for the job's other tasks.
    pub(crate) fn expire(&mut self, now: Duration) {
        let busy: BTreeSet<_> = self.running.iter().map(|key| key.job).collect();
        self.done.retain(|key, (ended, _)| {
            if key.budget == Budget::ACCEPTED && busy.contains(&key.job) {
                *ended = now;
            }
            now < *ended + KEPT_FOR
        });
    }
}

fn collision() -> NotReady {
    ClientError::unavailable("another text of the job has the same hash: try again").into()
}
