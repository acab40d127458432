//! What a stream takes, keeps in memory, and says when it stands still. The cluster has one node.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use cortado_coordinator::Streams;
use cortado_core::coordinator::{Answer, StreamCoordinator};
use cortado_core::task::{Task, execute};
use cortado_core::testing::{Out, config, enrol, facts_of, hear_of, node, outbox, reach};
use cortado_core::{Budget, Config, Core, Effect, Input, Members, RecordRef};
use cortado_protocol::client::{BatchOutcome, ClientRequest, ClientResponse, ErrorKind};
use cortado_protocol::crash::{Cause, Crash};
use cortado_protocol::job::{BatchHeader, JobEntry, JobSpec};
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::stream::{
    Publisher, SchemaFile, StallCause, StreamHeader, StreamRequest, StreamResponse, StreamStatus,
};
use cortado_protocol::{JobId, Rules, content_hash};
use cortado_stream::time_text;

mod events;

/// The client whose stream it is.
const ME: &str = "me";

const JOB: JobId = JobId(0x0189_0a5d_ac96_774b_bcce_b302_099a_8057);
/// The node's clock, in milliseconds since the Unix epoch.
const NOW_MS: i64 = 1_000_000_000;

/// A request of that client, which has all rights.
fn request_of(ticket: u64, request: ClientRequest) -> Input {
    Input::Request { ticket, caller: Caller::new(ME, Role::Admin), request }
}

/// A node whose disk and workers take no time, with a stream and its publisher `p`.
struct Single {
    core: Core,
    now: Duration,
    records: Vec<Bytes>,
    reply: Option<(ClientResponse, Bytes)>,
    outcome: Option<BatchOutcome>,
    /// The number of the publisher's next batch.
    next: u64,
    /// The schema set that its batches name.
    set: u32,
    /// The tickets of the state files that wait for the disk, while it holds them back.
    unsaved: Option<Vec<u64>>,
    /// The tasks that plan, while it holds them back.
    plannings: Option<Vec<(u64, Box<Task>)>>,
}

/// A batch is to be sent again.
#[derive(Debug, PartialEq)]
struct Retry {
    reason: String,
}

impl Single {
    /// `keys` are further keys of the plan's `[stream]`, and `streams` is the memory for all streams.
    fn new(keys: &str, streams: usize) -> Self {
        let plan = format!(
            "name = 's'\n[stream]\nid = 'i'\ntime = 't'\nlateness = '0s'\n{keys}\n\
             [[windows]]\noutput = 'w'\nevery = '1s'\ngroup_by = ['g']\n\
             [[rollups]]\noutput = 'r'\nevery = '2s'\nper = ['g']\nby = 'g'\n"
        );
        Self::with_plan(plan, streams)
    }

    fn with_plan(plan_toml: String, streams: usize) -> Self {
        let mut single = Self::without_schemas(plan_toml, streams);
        single.tell(StreamRequest::PutSchemas(Rules::NEWEST, 0, Vec::new()));
        single.tell(StreamRequest::Open(Publisher { name: "p".into(), ..Publisher::default() }));
        single
    }

    fn without_schemas(plan_toml: String, streams: usize) -> Self {
        let memory = Budget { streams, ..Budget::of(1 << 30, 1) };
        let config =
            Config { replicas: 1, min_copies: 1, expected_nodes: 1, memory, ..config("a", 1) };
        let (core, now) = (Core::new(config, Streams::default()), Duration::from_secs(1));
        let (records, reply, outcome, unsaved, plannings) = Default::default();
        let mut single =
            Self { core, now, records, reply, outcome, next: 0, set: 0, unsaved, plannings };
        single.input(Input::Members(Members { version: 1, ..Members::alone(node("a")) }));
        single.wait(2);
        let (owner, plan_name) = (ME.to_owned(), "s".to_owned());
        let spec = JobSpec { job: JOB, owner, plan_name, plan_toml, slots: 2, tables: Vec::new() };
        single.takes(ClientRequest::Submit(Rules::NEWEST, spec));
        single
    }

    fn input(&mut self, input: Input) {
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            let mut effects = Vec::new();
            self.core.handle(self.now, NOW_MS as u64, input, &mut effects);
            self.core.check_invariants().expect("the invariants hold");
            inputs.extend(effects.into_iter().filter_map(|effect| self.carry_out(effect)));
        }
    }

    fn carry_out(&mut self, effect: Effect) -> Option<Input> {
        match effect {
            Effect::Append { ticket, bytes, .. } => {
                let (offset, len) = (self.records.len() as u32, bytes.len() as u32);
                self.records.push(bytes);
                return Some(Input::Appended(vec![(
                    ticket,
                    RecordRef { segment: 1, offset, len },
                )]));
            }
            Effect::Save { ticket, .. } => match &mut self.unsaved {
                Some(unsaved) => unsaved.push(ticket),
                None => return Some(Input::Saved(ticket)),
            },
            Effect::Run(id, task) => match &mut self.plannings {
                Some(held) if matches!(*task, Task::Plan(_)) => held.push((id, task)),
                _ => return Some(Input::TaskDone(id, execute(*task, &self.records))),
            },
            Effect::Reply(_, response, tail) => self.reply = Some((*response, tail)),
            Effect::BatchReply(_, reply) => self.outcome = Some(reply.outcome),
            _ => {}
        }
        None
    }

    fn wait(&mut self, seconds: u32) {
        for _ in 0..4 * seconds {
            self.now += Duration::from_millis(250);
            self.input(Input::Tick);
        }
    }

    fn ask(&mut self, request: ClientRequest) -> (ClientResponse, Bytes) {
        self.input(request_of(1, request));
        self.reply.take().expect("it is answered at once")
    }

    fn takes(&mut self, request: ClientRequest) {
        let (answer, _) = self.ask(request);
        assert!(matches!(answer, ClientResponse::Status(_)), "{answer:?}");
    }

    fn tell(&mut self, request: StreamRequest) {
        self.takes(ClientRequest::Stream(JOB, request));
    }

    fn status(&mut self) -> StreamStatus {
        match self.ask(ClientRequest::Stream(JOB, StreamRequest::Status)) {
            (ClientResponse::Stream(StreamResponse::Status(status)), tail) => {
                status.with_tail(&tail)
            }
            other => panic!("{other:?}"),
        }
    }

    /// Sends events in one second of event time, each with its own key, and lets a second pass. Returns why the
    /// batch is to be sent again, if it is.
    fn send(&mut self, publisher: &str, second: i64, events: u64) -> Result<(), Retry> {
        let (number, at) = (self.next, time_text(second * 1_000));
        let line =
            |n| format!("{{\"i\":\"{number}-{n}\",\"t\":\"{at}\",\"g\":\"key {number}-{n}\"}}\n");
        let payload = Bytes::from((0..events).map(line).collect::<String>());
        let stream = StreamHeader {
            publisher: publisher.to_owned(),
            generation: 0,
            schema_set: self.set,
            low_watermark_ms: second * 1_000,
            sent_at_ms: NOW_MS,
            last: false,
        };
        let header = BatchHeader::of_events(stream, number, content_hash(&payload), number);
        let caller = Caller::new(ME, Role::Admin).into();
        self.input(Input::Batch { ticket: number, caller, job: JOB, header, payload });
        self.wait(1);
        match self.outcome.take() {
            Some(BatchOutcome::Durable { .. }) => self.next += 1,
            Some(BatchOutcome::Retry { reason } | BatchOutcome::Held { reason }) => {
                return Err(Retry { reason });
            }
            other => panic!("{other:?}"),
        }
        Ok(())
    }
}

#[test]
fn a_publisher_that_was_never_opened_gets_no_batch_stored() {
    let mut single = Single::new("", 1 << 30);
    let records = single.records.len();
    assert_eq!(
        single.send("q", 0, 1),
        Err(Retry { reason: "the batch's publisher was not opened".to_owned() })
    );
    assert_eq!(single.records.len(), records);
    assert_eq!(single.send("p", 0, 1), Ok(()));
}

#[test]
fn the_memory_of_a_stream_with_retention_does_not_grow_with_the_keys_that_it_has_seen() {
    let mut single = Single::new("horizon = '1s'\nretention = '4s'", 1 << 30);
    let mut most = |seconds: std::ops::Range<i64>| {
        let bytes = seconds.map(|second| {
            single.send("p", second, 200).unwrap();
            single.core.parts().1.bytes()
        });
        bytes.max().unwrap()
    };
    let (early, late) = (most(0..20), most(20..100));
    assert!(early > 50_000 && late < early * 5 / 4, "{early} and {late}");
}

#[test]
fn a_stream_that_has_used_up_its_memory_takes_no_events_and_publishes_those_that_it_took() {
    let mut single = Single::new("", 200_000);
    let refusal = (0..100).find_map(|second| single.send("p", second, 200).err()).unwrap().reason;
    assert!(refusal.contains("raise memory_mib"), "{refusal}");
    assert!(single.core.parts().1.bytes() < 400_000);
    single.wait(15);
    let status = single.status();
    assert_eq!((status.events.counted, status.events.open), (200 * single.next, 0));
    assert_eq!(status.stall.unwrap().cause, StallCause::Full);
}

#[test]
fn a_stream_that_has_crashed_two_nodes_keeps_its_data_and_waits_until_it_is_resumed() {
    let mut single = Single::new("", 1 << 30);
    single.send("p", 0, 5).unwrap();
    for generation in [1, 2] {
        let (task, cause) = ("publish".to_owned(), Cause::Memory { taken: 0 });
        let crash = Crash { node: node("a"), generation, task, suspects: 1, cause };
        single.core.parts().0.jobs.apply(JOB, single.now, 0, JobEntry::Crash(crash));
    }
    single.wait(15);
    let status = single.status();
    assert_eq!((status.events.open, status.stall.unwrap().cause), (5, StallCause::Suspended));
    // With this batch the mapper learns of the suspension.
    single.send("p", 1, 0).unwrap();
    assert!(single.send("p", 1, 5).unwrap_err().reason.contains("cortado events resume"));

    single.tell(StreamRequest::Resume);
    single.wait(3);
    single.send("p", 1, 0).unwrap();
    single.send("p", 1, 5).unwrap();
    let status = single.status();
    assert_eq!((status.events.received, status.events.counted, status.stall), (10, 5, None));
}

#[test]
fn a_publisher_whose_time_stands_still_is_named_as_the_cause_of_a_stall() {
    let mut single = Single::new("", 1 << 30);
    (0..25).for_each(|_| single.send("p", 0, 1).unwrap());
    let stall = single.status().stall.unwrap();
    assert_eq!(stall.cause, StallCause::Watermark);
    assert!(stall.why.starts_with("p sends events"), "{}", stall.why);
    single.send("p", 1, 1).unwrap();
    assert_eq!(single.status().stall, None);
}

#[test]
fn a_mapper_gets_the_schema_sets_that_its_batches_name_however_many_there_are() {
    let mut single = Single::new("", 1 << 30);
    let text = format!("{{\"description\":\"{}\"}}", "x".repeat(500_000));
    for set in 1..=40 {
        let files = vec![SchemaFile { name: "e.json".to_owned(), text: text.clone() }];
        single.tell(StreamRequest::PutSchemas(Rules::NEWEST, set, files));
    }
    single.set = 40;
    assert_eq!(single.send("p", 0, 1), Ok(()));
    let needs = cortado_protocol::peer::StreamNeeds { sets: vec![40], publishers: Vec::new() };
    let mut out = outbox();
    let (facts, streams) = single.core.parts();
    assert!(streams.admit(facts, &mut out, node("b"), JOB, &needs));
    let Some(Out::Send(_, _, tail)) = out.next() else { panic!("it answers") };
    assert!((500_000..600_000).contains(&tail.len()), "{}", tail.len());
}

#[test]
fn a_coordinator_that_is_cut_off_does_not_deny_a_schema_set() {
    let (mut facts, mut streams) = (facts_of(&["a", "b", "c"]), Streams::default());
    enrol(&mut facts);
    hear_of(&mut facts, JOB);
    for (reached, kind) in
        [(&["a", "b"][..], ErrorKind::NotFound), (&["a"], ErrorKind::Unavailable)]
    {
        reach(&mut facts, reached);
        let answer =
            streams.request(&facts, &mut outbox(), (node("a"), 1), JOB, StreamRequest::Schemas);
        let Answer::Now(response, _) = answer else { panic!("it is answered at once") };
        assert!(matches!(*response, ClientResponse::Error(error) if error.kind == kind));
    }
}
