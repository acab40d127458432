//! Streams: their coordinator, and the clients that ask about them.

use cortado_protocol::client::ClientRequest;
use cortado_protocol::rights::Caller;
use cortado_protocol::stream::StreamRequest;
use cortado_protocol::{JobId, NodeId, frame};

use super::Core;
use crate::clients::answers;
use crate::coordinator::{Answer, Event, Next};
use crate::jobs::purpose::{Asked, Origin};
use crate::storage::replicate::Asker;

impl Core {
    /// Passes an event to the coordinator of streams, and carries out what it returns.
    pub(super) fn tell_streams(&mut self, event: Event<'_>) {
        match self.streams.handle(&self.facts, &mut self.out, event) {
            Next::Nothing => {}
            Next::Replicate(entry) => self.replicate(*entry, Asker::Coordinator),
            Next::Gather { job, attempt, needs } => self.gather(job, attempt, needs),
        }
    }

    /// A member answers at the read barrier.
    pub(super) fn on_held(&mut self, from: NodeId, job: JobId, round: u64, tail: &[u8]) {
        if let Ok(answer) = frame::from_postcard(tail) {
            self.tell_streams(Event::Held { from, job, round, answer: &answer });
        }
    }

    /// The tail of a request may say what its entry node holds of the stream.
    pub(super) fn on_held_ahead(&mut self, origin: Origin, job: Option<JobId>, tail: &[u8]) {
        if let Some((job, (era, answer))) = job.zip(frame::from_postcard(tail).ok()) {
            self.tell_streams(Event::HeldAhead { origin, job, era, answer: &answer });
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
            Answer::AfterSteps => self.drive_stream(job),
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
