//! Streams: their coordinator, and the clients that ask about them.

use cortado_protocol::client::ClientRequest;
use cortado_protocol::rights::Caller;
use cortado_protocol::stream::StreamRequest;
use cortado_protocol::{Coverage, Edge, JobId, NodeId, SlotSet};

use super::Core;
use crate::clients::answers;
use crate::effect::NotTaken;
use crate::jobs::purpose::{Asked, Follower, Origin};
use crate::jobs::slot_tasks::{Kind, SlotRequest};
use crate::jobs::task::TaskOutput;
use crate::storage::replicate::Asker;
use crate::streams::coordinator;
use crate::streams::coordinator::barrier::Held;
use crate::streams::coordinator::requests::{self, Answer};
use crate::streams::task::StreamOutput;

impl Core {
    /// Carries out what streams returned.
    pub(super) fn lead_streams(&mut self, next: coordinator::Next) {
        match next {
            coordinator::Next::Nothing => {}
            coordinator::Next::Replicate(entry) => self.replicate(*entry, Asker::Coordinator),
            coordinator::Next::Gather { job, attempt, needs } => {
                let wanted = SlotRequest { job, slots: SlotSet::META, needs, kind: Kind::Gather };
                self.start_work((self.facts.config.node, attempt), wanted);
            }
        }
    }

    /// A client asks about a stream that this node coordinates. If the request has to be recorded,
    /// the client is answered once that is durable.
    pub(super) fn on_stream_request(
        &mut self,
        (origin, job): (Origin, JobId),
        caller: Caller,
        request: StreamRequest,
    ) {
        let answer =
            self.streams.on_request(&self.facts, &mut self.out, (origin, job), request.clone());
        let asked = Asked { caller, request: ClientRequest::Stream(job, request) };
        match answer {
            Answer::Now(response, tail) => self.out.answer(origin, *response, tail),
            Answer::Later => {}
            Answer::Planning => self.answers.unplanned.park(self.facts.now, job, origin, asked),
            Answer::Catalog(change) => {
                self.lead_answers(answers::Next::Catalog(*change, origin, asked.into()))
            }
            Answer::Record(entry) => {
                let next = self.answers.record(origin, job, *entry);
                self.lead_answers(next);
            }
        }
    }

    /// A mapper reports batches of a stream that are on W nodes.
    pub(super) fn on_committed(&mut self, job: JobId, batches: Vec<(Edge, Coverage)>) {
        let next = self.streams.on_committed(&self.facts, &mut self.out, job, batches);
        self.lead_streams(next);
    }

    /// A member says which batches of a stream it holds.
    pub(super) fn on_held(&mut self, from: NodeId, job: JobId, round: u64, held: &Held) {
        self.streams.on_held(&self.facts, from, job, round, held);
        self.drive_stream(job);
    }

    /// The views of a stream that has ended were read for a client.
    pub(super) fn on_ended_views(
        &mut self,
        of: (Origin, JobId),
        is_list: bool,
        output: TaskOutput,
    ) {
        match output {
            TaskOutput::Stream(StreamOutput::End(end)) => {
                self.streams.on_ended_views(&self.facts, &mut self.out, of, end, is_list)
            }
            failed => answers::on_rows(&mut self.out, of.0, failed),
        }
    }

    /// The checkpoint was read for a new follower of a view.
    pub(super) fn on_baseline(&mut self, follower: Follower, output: TaskOutput) {
        match output {
            TaskOutput::Stream(StreamOutput::Baseline(baseline)) => {
                requests::on_baseline(&self.facts, &mut self.out, follower, baseline)
            }
            failed => answers::on_rows(&mut self.out, follower.origin, failed),
        }
    }

    /// Performs the steps of a stream that are possible now.
    pub(super) fn drive_stream(&mut self, job: JobId) {
        let next = self.streams.drive(&self.facts, &mut self.out, job);
        self.lead_streams(next);
    }

    /// An attempt to deliver a row to a webhook has ended.
    pub(super) fn on_delivered(&mut self, of: (JobId, u64), result: Result<(), NotTaken>) {
        self.streams.on_delivered(&self.facts, &mut self.out, of, result);
        self.drive_stream(of.0);
    }

    /// Whether a coordinator here works on a job: then the job is alive, however long the work
    /// takes.
    pub(super) fn works(&self, job: JobId) -> bool {
        self.coordination.works(job) || self.streams.works(job)
    }
}
