//! Plans what users have written: the plan of a job, a schema set, or the query of a view.

use std::sync::Arc;

use bytes::Bytes;
use cortado_engine::Budget;
use cortado_engine::view::{EventColumn, View};
use cortado_protocol::client::ClientError;
use cortado_protocol::job::JobSpec;
use cortado_protocol::stream::SchemaFile;
use cortado_protocol::{JobId, Rules, content_hash, frame};
use cortado_stream::{SchemaSet, StreamPlan};

use crate::jobs::log::BoundPlan;

/// What a user has written.
#[derive(Debug)]
pub(crate) enum Text {
    Job(Arc<JobSpec>, Rules),
    Schemas(Arc<StreamPlan>, Vec<SchemaFile>, Rules),
    /// The definition of a view.
    View(Bytes),
}

/// The task that plans a text.
#[derive(Debug)]
pub struct Planning {
    pub(crate) job: JobId,
    pub(crate) text: Text,
    pub(crate) budget: Budget,
}

/// Plannings with equal keys have equal outcomes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PlanKey {
    pub(crate) job: JobId,
    pub(crate) text_hash: u64,
    pub(crate) budget: Budget,
}

/// What a text is planned to.
#[derive(Clone, Debug)]
pub enum Planned {
    /// The plan of a job or a stream.
    Job(Arc<BoundPlan>),
    /// A schema set.
    Schemas(Arc<SchemaSet>),
    /// The stream's columns that a view reads.
    View(Vec<EventColumn>),
}

impl Planning {
    /// Whether the events of a running stream may wait for it.
    #[must_use]
    pub fn holds_events(&self) -> bool {
        let is_of_events = match &self.text {
            Text::Job(spec, _) => spec.tables.is_empty(),
            Text::Schemas(..) => true,
            Text::View(_) => false,
        };
        is_of_events && self.budget == Budget::ACCEPTED
    }

    pub(crate) fn key(&self) -> PlanKey {
        let encoded = match &self.text {
            Text::Job(spec, rules) => frame::to_postcard(&("job", &**spec, rules)),
            Text::Schemas(_, files, rules) => frame::to_postcard(&("schemas", files, rules)),
            Text::View(definition) => frame::to_postcard(&("view", content_hash(definition))),
        };
        PlanKey { job: self.job, text_hash: content_hash(&encoded), budget: self.budget }
    }

    /// Plans the text, or refuses it as bad input.
    pub(crate) fn run(self) -> Result<Planned, ClientError> {
        match self.text {
            Text::Job(spec, rules) => {
                BoundPlan::within(Arc::unwrap_or_clone(spec), rules, self.budget)
                    .map(|plan| Planned::Job(Arc::new(plan)))
            }
            Text::Schemas(plan, files, rules) => {
                SchemaSet::compile_within(&plan, &files, rules, self.budget)
                    .map(|set| Planned::Schemas(Arc::new(set)))
                    .map_err(bad_input)
            }
            Text::View(definition) => View::open_within(&definition, self.budget)
                .map(|view| Planned::View(view.inputs().to_vec()))
                .map_err(bad_input),
        }
    }
}

fn bad_input(why: impl ToString) -> ClientError {
    ClientError::bad_input(why.to_string())
}
