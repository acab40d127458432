//! A stream that runs on takes no more memory in the core than when its oldest events were retired first.
//!
//! This is the only test in its process, because the counter counts all allocations of the process.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::collections::VecDeque;
use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_core::task::{Records, execute};
use cortado_core::{Budget, Config, Core, Effect, Input, Members, RecordRef};
use cortado_protocol::client::{BatchOutcome, ClientRequest, ClientResponse};
use cortado_protocol::job::{BatchHeader, JobSpec};
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::stream::{Publisher, StreamHeader, StreamRequest, StreamResponse};
use cortado_protocol::version::Protocols;
use cortado_protocol::{JobId, LogId, content_hash};
use cortado_stream::{EVENTS, time_text};
use peak_alloc::PeakAlloc;

#[global_allocator]
static MEMORY: PeakAlloc = PeakAlloc;

const START_MS: u64 = 1_700_000_000_000;
/// A batch comes every two seconds.
const BATCH_EVERY: Duration = Duration::from_secs(2);
const EVENTS_PER_BATCH: u64 = 10;
/// Events are kept for a minute, so many batches.
const KEPT: u64 = 30;
/// The publisher begins anew after so many batches, and so often.
const GENERATION: u64 = 150;
const GENERATIONS: u64 = 12;
/// Most bytes that may be added after the second generation: 8 for each batch.
const MORE: usize = 12_000;

/// The built-in plan, without schemas, and with little to keep.
fn plan() -> String {
    let (before, after) = EVENTS.split_once("[schemas]").unwrap();
    let (_, after) = after.split_once("[[windows]]").unwrap();
    let before = before.replace("horizon = \"10m\"", "horizon = \"10s\"");
    let plan = format!("{before}[[windows]]{after}");
    assert!(plan.contains("retention = \"7d\"") && plan.contains("horizon = \"10s\""));
    let alerts = "window = \"analytics.window\"";
    plan.replace("retention = \"7d\"", "retention = \"1m\"")
        .replace(alerts, &format!("{alerts}\nhistory = 6\nleast = 2"))
}

/// What was appended, in order. Its bytes are not the core's.
#[derive(Default)]
struct Disk {
    records: Vec<Box<[u8]>>,
    bytes: usize,
}

impl Records for Disk {
    fn read(&self, record: RecordRef) -> Option<Bytes> {
        self.records.get(record.offset as usize).map(|bytes| Bytes::copy_from_slice(bytes))
    }
}

/// A node that is alone, with its disk.
struct Node {
    core: Core,
    disk: Disk,
    now: Duration,
    caller: Arc<Caller>,
    job: JobId,
    generation: u32,
    opened_ms: i64,
}

impl Node {
    fn new() -> Self {
        let node = "node-1".parse().unwrap();
        let config = Config {
            node,
            cluster: "c".to_owned(),
            boot: 1,
            log: LogId(1),
            replicas: 1,
            min_copies: 1,
            slots: 4,
            expected_nodes: 1,
            max_running_jobs: 4,
            upload_idle: Duration::from_secs(30),
            zone: None,
            pg_addr: None,
            rereplicate_after: Duration::from_secs(60),
            memory: Budget::of(1 << 30, 1),
            program: String::new(),
            protocols: Protocols::ALL,
            job_ttl: Duration::from_secs(86_400),
            streams: cortado_core::StreamLimits::default(),
            planted: None,
        };
        let (caller, job) = (Arc::new(Caller::new("me", Role::Admin)), JobId::v7(START_MS, 1));
        let disk = Disk { records: Vec::with_capacity(100_000), bytes: 0 };
        let (core, now) = (Core::new(config), Duration::from_secs(1));
        let mut node = Self { core, disk, now, caller, job, generation: 0, opened_ms: 0 };
        node.input(Input::Members(Members::alone("node-1".parse().unwrap())));
        node
    }

    fn wall_ms(&self) -> u64 {
        START_MS + self.now.as_millis() as u64
    }

    /// Takes an input, and everything that follows from it at once. Returns the client's answer.
    fn input(&mut self, input: Input) -> Option<ClientResponse> {
        let (mut inputs, mut effects, mut heard) = (VecDeque::from([input]), Vec::new(), None);
        while let Some(input) = inputs.pop_front() {
            self.core.handle(self.now, self.wall_ms(), input, &mut effects);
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
                    Effect::Reply(_, response, _) => heard = Some(*response),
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

    fn ask(&mut self, request: ClientRequest) -> ClientResponse {
        let caller = Caller::clone(&self.caller);
        self.input(Input::Request { ticket: 1, caller, request }).unwrap()
    }

    fn ask_stream(&mut self, request: StreamRequest) -> ClientResponse {
        self.ask(ClientRequest::Stream(self.job, request))
    }

    fn publisher(&self) -> Publisher {
        let Self { generation, opened_ms, .. } = *self;
        Publisher { name: "p".to_owned(), generation, opened_ms, ..Publisher::default() }
    }

    /// A batch of new events, and some time.
    fn publish(&mut self, batch: u64) {
        let number = batch % GENERATION;
        if number == 0 {
            self.opened_ms = self.wall_ms() as i64;
            let request = StreamRequest::Open(self.publisher());
            let response = self.ask_stream(request);
            assert!(matches!(response, ClientResponse::Status(_)), "{response:?}");
        }
        let (now_ms, mut text) = (self.wall_ms() as i64, String::new());
        for event in 0..EVENTS_PER_BATCH {
            let (id, at) = (batch * EVENTS_PER_BATCH + event, time_text(now_ms));
            let (region, severity) = (id % 4, id % 3);
            writeln!(
                text,
                "{{\"event_id\":\"e{id}\",\"timestamp\":\"{at}\",\"region\":\"r{region}\",\
                 \"source\":\"security.incident\",\"payload\":{{\"severity\":\"s{severity}\",\
                 \"crime_type\":\"theft\"}}}}"
            )
            .unwrap();
        }
        let last = number == GENERATION - 1;
        let header = StreamHeader {
            publisher: "p".to_owned(),
            generation: self.generation,
            schema_set: 0,
            low_watermark_ms: now_ms,
            sent_at_ms: now_ms,
            last,
        };
        let payload = Bytes::from(text);
        let header = BatchHeader::of_events(header, number, content_hash(&payload), number);
        let (job, caller) = (self.job, Arc::clone(&self.caller));
        self.input(Input::Batch { ticket: 2, job, caller, header, payload });
        self.generation += u32::from(last);
        for _ in 0..4 {
            self.now += BATCH_EVERY / 4;
            self.input(Input::Tick);
        }
    }
}

#[test]
fn a_stream_that_runs_on_takes_no_more_memory() {
    let mut node = Node::new();
    let (job, plan_name, plan_toml) = (node.job, "events".to_owned(), plan());
    let (owner, tables) = (String::new(), Vec::new());
    let spec = JobSpec { job, owner, plan_name, plan_toml, slots: 4, tables };
    let response = node.ask(ClientRequest::Submit(spec));
    assert!(matches!(response, ClientResponse::Status(_)), "{response:?}");
    node.ask_stream(StreamRequest::PutSchemas { set: 0, files: Vec::new() });

    let mut taken = Vec::new();
    for batch in 0..GENERATIONS * GENERATION {
        node.publish(batch);
        if batch % GENERATION == GENERATION - 1 {
            taken.push(MEMORY.current_usage() - node.disk.bytes);
        }
    }
    let ClientResponse::Stream(StreamResponse::Status(status)) =
        node.ask_stream(StreamRequest::Status)
    else {
        panic!("no status")
    };
    let batches = GENERATIONS * GENERATION;
    assert_eq!(status.events.received, batches * EVENTS_PER_BATCH);
    assert!(status.retired.unwrap().counted > (batches - 2 * KEPT) * EVENTS_PER_BATCH);
    println!("bytes after each generation of the publisher: {taken:?}");
    let more = taken.last().unwrap().saturating_sub(taken[1]);
    assert!(more <= MORE, "{more} bytes more: {taken:?}");
}
