//! Streams: their coordinator, and the clients that ask about them.

use cortado_protocol::client::ClientRequest;
use cortado_protocol::rights::Caller;
use cortado_protocol::stream::StreamRequest;
use cortado_protocol::view::ViewRequest;
use cortado_protocol::{JobId, SlotSet};

use super::Core;
use crate::clients::answers;
use crate::coordinator::{Answer, Event, Next};
use crate::jobs::purpose::{Asked, Follower, Origin};
use crate::jobs::slot_tasks::{Kind, SlotRequest};
use crate::jobs::task::TaskOutput;
use crate::storage::replicate::Asker;
use crate::streams::task::StreamOutput;

impl Core {
    /// Passes an event to the coordinator of streams, and carries out what it returns.
    pub(super) fn tell_streams(&mut self, event: Event<'_>) {
        match self.streams.handle(&self.facts, &mut self.out, event) {
            Next::Nothing => {}
            Next::Replicate(entry) => self.replicate(*entry, Asker::Coordinator),
            Next::Gather { job, attempt, needs } => {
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
        let answer = self.streams.request(&self.facts, &mut self.out, origin, job, request.clone());
        let asked = Asked { caller, request: ClientRequest::Stream(job, request) };
        match answer {
            Answer::Now(response, tail) => self.out.answer(origin, *response, tail),
            Answer::Later => {}
            Answer::Planning => self.answers.unplanned.park(self.facts.now, job, origin, asked),
            Answer::Catalog(change) => {
                self.lead_answers(answers::Next::Catalog(*change, origin, asked.into()))
            }
            Answer::Record(entry) => self.record(job, &entry, Some(origin)),
        }
    }

    /// A client reads a page of a snapshot that this node has borrowed. If that fails, the request goes to the coordinator.
    pub(super) fn read_borrowed(&mut self, ticket: u64, asked: Asked) {
        let id = self.forwarding.open(&self.facts, &mut self.out, ticket, asked.clone());
        if let ClientRequest::Stream(job, request) = asked.request {
            self.on_stream_request(((self.facts.config.node, id), job), asked.caller, request);
        }
    }

    /// The views of a stream that has ended were read for a client.
    pub(super) fn on_ended_views(
        &mut self,
        (origin, job): (Origin, JobId),
        request: Box<ViewRequest>,
        output: TaskOutput,
    ) {
        match output {
            TaskOutput::Stream(StreamOutput::End(end)) => {
                self.tell_streams(Event::EndedViews { origin, job, end, request })
            }
            failed => answers::on_rows(&mut self.out, origin, failed),
        }
    }

    /// The checkpoint was read for a new follower of a view.
    pub(super) fn on_baseline(&mut self, follower: Follower, output: TaskOutput) {
        match output {
            TaskOutput::Stream(StreamOutput::Baseline(baseline)) => {
                self.tell_streams(Event::Baseline(follower, baseline))
            }
            failed => answers::on_rows(&mut self.out, follower.origin, failed),
        }
    }

    /// Performs the steps of a stream that are possible now.
    pub(super) fn drive_stream(&mut self, job: JobId) {
        self.tell_streams(Event::Drive(job));
    }

    /// Whether a coordinator here works on a job: then the job is alive, however long the work
    /// takes.
    pub(super) fn works(&self, job: JobId) -> bool {
        self.coordination.works(job) || self.streams.works(job)
    }
}
