//! The core of a node that is alone, with a disk in memory.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_coordinator::Streams;
use cortado_core::task::{Records, execute};
use cortado_core::{Budget, Config, Core, Effect, Input, Members, RecordRef};
use cortado_protocol::Rules;
use cortado_protocol::client::{BatchOutcome, ClientRequest, ClientResponse};
use cortado_protocol::job::{BatchHeader, JobSpec};
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::stream::{
    Publisher, StreamHeader, StreamRequest, StreamResponse, StreamStatus,
};
use cortado_protocol::{JobId, LogId, content_hash};

const START_MS: u64 = 1_700_000_000_000;
/// The job of the node's stream.
pub(crate) fn stream() -> JobId {
    JobId::v7(START_MS, 1)
}

/// What was appended, in order. Its bytes are not the core's.
pub(crate) struct Disk {
    records: Vec<Box<[u8]>>,
    pub(crate) bytes: usize,
}

impl Records for Disk {
    fn read(&self, record: RecordRef) -> Option<Bytes> {
        self.records.get(record.offset as usize).map(|bytes| Bytes::copy_from_slice(bytes))
    }
}

pub(crate) struct Node {
    pub(crate) core: Core,
    pub(crate) disk: Disk,
    now: Duration,
    caller: Arc<Caller>,
}

impl Node {
    pub(crate) fn new(memory: Budget) -> Self {
        let node = "node-1".parse().unwrap();
        let config = Config {
            node,
            cluster: "c".to_owned(),
            boot: 1,
            log: LogId(1),
            replicas: 1,
            min_copies: 1,
            first_nodes: None,
            slots: 4,
            expected_nodes: 1,
            max_running_jobs: 4,
            upload_idle: Duration::from_secs(30),
            zone: None,
            pg_addr: None,
            rereplicate_after: Duration::from_secs(60),
            memory,
            program: String::new(),
            job_ttl: Duration::from_secs(86_400),
            streams: cortado_core::StreamLimits::default(),
            planted: None,
        };
        let mut alone = Self {
            core: Core::new(config, Streams::default()),
            disk: Disk { records: Vec::with_capacity(100_000), bytes: 0 },
            now: Duration::from_secs(1),
            caller: Arc::new(Caller::new("me", Role::Admin)),
        };
        alone.input(Input::Members(Members::alone(node)));
        alone
    }

    pub(crate) fn wall_ms(&self) -> i64 {
        (START_MS + self.now.as_millis() as u64).cast_signed()
    }

    /// Takes an input, and everything that follows from it at once. Returns the client's answer, and its tail.
    fn input(&mut self, input: Input) -> Option<(ClientResponse, Bytes)> {
        let (mut inputs, mut effects, mut heard) = (VecDeque::from([input]), Vec::new(), None);
        while let Some(input) = inputs.pop_front() {
            self.core.handle(self.now, self.wall_ms().cast_unsigned(), input, &mut effects);
            self.core.check_invariants().unwrap();
            for effect in effects.drain(..) {
                match effect {
                    Effect::Append { ticket, bytes, .. } => {
                        let (offset, len) = (self.disk.records.len() as u32, bytes.len() as u32);
                        self.disk.bytes += bytes.len();
                        self.disk.records.push(bytes.as_ref().into());
                        let record = RecordRef { segment: 1, offset, len };
                        inputs.push_back(Input::Appended(vec![(ticket, record)]));
                    }
                    Effect::Run(id, task) => {
                        inputs.push_back(Input::TaskDone(id, execute(*task, &self.disk)));
                    }
                    Effect::Save { ticket, .. } => inputs.push_back(Input::Saved(ticket)),
                    Effect::Reply(_, response, tail) => heard = Some((*response, tail)),
                    Effect::BatchReply(_, reply) => {
                        let is_durable = matches!(reply.outcome, BatchOutcome::Durable { .. });
                        assert!(is_durable, "{:?}", reply.outcome);
                    }
                    _ => {}
                }
            }
        }
        heard
    }

    /// Lets some time pass, in so many ticks.
    pub(crate) fn pass(&mut self, time: Duration, ticks: u32) {
        for _ in 0..ticks {
            self.now += time / ticks;
            self.input(Input::Tick);
        }
    }

    /// Sends a request, and lets time pass until it is answered.
    pub(crate) fn ask(&mut self, request: ClientRequest) -> ClientResponse {
        self.ask_with_tail(request).0
    }

    pub(crate) fn ask_with_tail(&mut self, request: ClientRequest) -> (ClientResponse, Bytes) {
        let caller = Caller::clone(&self.caller);
        let mut heard = self.input(Input::Request { ticket: 1, caller, request });
        for _ in 0..1_000 {
            if let Some(response) = heard {
                return response;
            }
            self.now += Duration::from_millis(50);
            heard = self.input(Input::Tick);
        }
        panic!("no answer")
    }

    /// Sends a request that has to succeed.
    pub(crate) fn order(&mut self, request: ClientRequest) {
        let response = self.ask(request);
        assert!(!matches!(response, ClientResponse::Error(_)), "{response:?}");
    }

    pub(crate) fn send_batch(&mut self, job: JobId, header: BatchHeader, payload: Bytes) {
        let caller = Arc::clone(&self.caller);
        self.input(Input::Batch { ticket: 2, job, caller, header, payload });
    }

    pub(crate) fn start_stream(&mut self, plan_toml: String) {
        let (job, plan_name, owner) = (stream(), "events".to_owned(), String::new());
        let spec = JobSpec { job, owner, plan_name, plan_toml, slots: 4, tables: Vec::new() };
        self.order(ClientRequest::Submit(Rules::V1, spec));
        let schemas = StreamRequest::PutSchemas(Rules::V1, 0, Vec::new());
        self.order(ClientRequest::Stream(job, schemas));
    }

    pub(crate) fn status(&mut self) -> StreamStatus {
        match self.ask(ClientRequest::Stream(stream(), StreamRequest::Status)) {
            ClientResponse::Stream(StreamResponse::Status(status)) => *status,
            other => panic!("{other:?}"),
        }
    }

    /// Opens the next generation of a publisher.
    pub(crate) fn open(&mut self, name: &str) -> Publisher {
        let (generation, opened_ms) = (self.status().next_generation(name), self.wall_ms());
        let opened =
            Publisher { name: name.to_owned(), generation, opened_ms, ..Publisher::default() };
        self.order(ClientRequest::Stream(stream(), StreamRequest::Open(opened.clone())));
        opened
    }

    /// Sends a batch of events of the present time.
    pub(crate) fn publish(&mut self, by: &Publisher, number: u64, lines: String, last: bool) {
        let header = StreamHeader {
            publisher: by.name.clone(),
            generation: by.generation,
            schema_set: 0,
            low_watermark_ms: self.wall_ms(),
            sent_at_ms: self.wall_ms(),
            last,
        };
        let payload = Bytes::from(lines);
        let header = BatchHeader::of_events(header, number, content_hash(&payload), number);
        self.send_batch(stream(), header, payload);
    }
}
