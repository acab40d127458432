//! The mapper alone: what a batch waits for, and that each one is answered.

use cortado_protocol::client::{BatchReply, ErrorKind};
use cortado_protocol::expiry::Forgotten;
use cortado_protocol::job::JobEntry;
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::stream::SchemaFile;
use cortado_protocol::stream::StreamHeader;

use super::*;
use crate::effect::Effect;
use crate::jobs::task::{TaskOutput, execute};
use crate::outbox::Out;
use crate::testing::{FIRST_BATCH, facts_of, node, plan_all, reach, spec_of};

const JOB: JobId = JobId(1);

/// What the mapper does, by the ticket of the batch.
#[derive(Debug, PartialEq)]
enum Did {
    /// It asked the coordinator for the job.
    Ask,
    Map(u64),
    Retry(u64),
    Refuse(u64, ErrorKind),
}

/// Node `a` of three, to which a client sends batches of a job.
struct Bench {
    facts: Facts,
    out: Outbox,
    mapper: Mapper,
}

impl Bench {
    fn new() -> Self {
        let mut facts = facts_of(&["a", "b", "c"]);
        facts.now = Duration::from_secs(10);
        Self { facts, out: Outbox::new(1), mapper: Mapper::default() }
    }

    /// The coordinator has just answered that the job takes batches.
    fn running() -> Self {
        let mut bench = Self::new();
        bench.send(0);
        bench.is_running(&spec_of(JOB), &Sets::new());
        assert_eq!(bench.did(), [Did::Ask, Did::Map(0)]);
        bench
    }

    fn send(&mut self, ticket: u64) {
        self.send_as(ticket, header(0, 0, ticket));
    }

    fn send_as(&mut self, ticket: u64, header: BatchHeader) {
        let caller = Arc::new(Caller::new("me", Role::Client));
        let batch = Batch { ticket, job: JOB, caller, header, payload: Bytes::from_static(b"1\n") };
        self.mapper.on_batch(&self.facts, &mut self.out, batch);
    }

    /// The coordinator's answer.
    fn hear(&mut self, admission: Admission, tail: &Bytes) {
        self.mapper.on_job_is(&self.facts, &mut self.out, JOB, admission, tail);
        while plan_all(&mut self.facts, &mut self.out) {
            self.mapper.on_planned(&self.facts, &mut self.out, JOB);
        }
    }

    fn is_running(&mut self, spec: &JobSpec, schemas: &Sets) {
        self.hear(Admission::Running(Rules::V1), &frame::to_postcard(&(spec, schemas)));
    }

    /// What the mapper did since the last call, in order.
    fn did(&mut self) -> Vec<Did> {
        let did = |out| match out {
            Out::Send(_, PeerMessage::JobWanted { job: JOB, .. }, _) => Did::Ask,
            Out::Run(_, _, Purpose::Map(mapping)) => Did::Map(mapping.ticket),
            Out::Effect(Effect::BatchReply(ticket, BatchReply { outcome, .. })) => match outcome {
                BatchOutcome::Retry { .. } => Did::Retry(ticket),
                BatchOutcome::Refused(error) => Did::Refuse(ticket, error.kind),
                BatchOutcome::Held { .. } => panic!("no stream holds it"),
                BatchOutcome::Durable { .. } => panic!("it was only mapped"),
            },
            _ => panic!("a mapper does nothing else"),
        };
        std::iter::from_fn(|| self.out.next()).map(did).collect()
    }
}

fn header(table: u16, file: u32, number: u64) -> BatchHeader {
    BatchHeader { table, number, file, first_line: 2, ..FIRST_BATCH }
}

#[test]
fn a_batch_waits_for_the_coordinator_s_answer_and_is_answered_in_the_end() {
    let mut bench = Bench::new();
    bench.send(1);
    bench.send(2);
    assert_eq!(bench.did(), [Did::Ask], "one question is enough");
    let until = bench.facts.now + PATIENCE;
    while bench.facts.now + ASK_EVERY < until {
        bench.facts.now += ASK_EVERY;
        bench.mapper.tick(&bench.facts, &mut bench.out);
        assert_eq!(bench.did(), [Did::Ask]);
    }
    bench.facts.now = until;
    bench.mapper.tick(&bench.facts, &mut bench.out);
    assert_eq!(bench.did(), [Did::Retry(1), Did::Retry(2)]);
    // An answer that arrives now is of use to the next batch only.
    bench.is_running(&spec_of(JOB), &Sets::new());
    bench.send(3);
    assert_eq!(bench.did(), [Did::Map(3)]);
}

#[test]
fn the_coordinator_is_asked_again_when_its_answer_is_old() {
    let mut bench = Bench::running();
    bench.facts.now += TRUST_FOR / 2;
    bench.send(1);
    assert_eq!(bench.did(), [Did::Map(1)]);
    bench.facts.now += TRUST_FOR / 2;
    bench.send(2);
    assert_eq!(bench.did(), [Did::Map(2), Did::Ask]);
}

#[test]
fn batches_of_a_job_in_the_queue_come_again_later_and_those_of_an_ended_job_never() {
    let mut bench = Bench::running();
    bench.hear(Admission::Queued { position: 1 }, &Bytes::new());
    bench.send(1);
    assert_eq!(bench.did(), [Did::Ask], "the job may have a place by now");
    bench.hear(Admission::Queued { position: 1 }, &Bytes::new());
    bench.send(2);
    assert_eq!(bench.did(), [Did::Retry(1), Did::Ask]);
    let error = ClientError::ended("the job was cancelled");
    bench.hear(Admission::Ended(error), &Bytes::new());
    bench.send(3);
    assert_eq!(bench.did(), [2, 3].map(|ticket| Did::Refuse(ticket, ErrorKind::Ended)));
}

#[test]
fn a_batch_that_contradicts_what_was_declared_is_refused() {
    let mut bench = Bench::running();
    let end = JobEntry::TableEnd { table: 0, batches: 5 };
    bench.facts.jobs.apply(JOB, bench.facts.now, 0, end);
    let wrong = [header(1, 0, 0), header(0, 1, 0), header(0, 0, 5), header(0, 0, limits::BATCHES)];
    for (ticket, header) in (1..).zip(wrong) {
        bench.send_as(ticket, header);
        assert_eq!(bench.did(), [Did::Refuse(ticket, ErrorKind::BadInput)]);
    }
    bench.send(4);
    assert_eq!(bench.did(), [Did::Map(4)], "the last one");
}

/// A slot without a delta of the batch would count as one that lacks the batch.
#[test]
fn the_entry_of_a_batch_speaks_for_all_slots_of_the_job() {
    let mut bench = Bench::running();
    bench.send(1);
    let Some(Out::Run(_, task, Purpose::Map(mapping))) = bench.out.next() else { panic!("a task") };
    let TaskOutput::Mapped(outcome) = execute(*task, &Vec::new()) else { panic!("a batch") };
    let (entry, ticket, rejected) = mapped(&mut bench.out, mapping, outcome).unwrap();
    assert_eq!((ticket, rejected), (1, 0));
    assert_eq!(entry.head.slots, SlotSet::first(4).or(SlotSet::META));
    assert!(entry.deltas().count() < 5, "one row is in one slot");
    assert_eq!((entry.head.key.number, entry.head.source.rows), (1, 1));

    let too_large = Err(MapError::Output(1));
    assert!(mapped(&mut bench.out, mapping, too_large).is_none());
    assert_eq!(bench.did(), [Did::Refuse(1, ErrorKind::BadInput)]);
}

#[test]
fn a_batch_of_events_waits_for_its_schema_set() {
    let plan = "name = 's'\n[stream]\nid = 'i'\ntime = 't'\n[schemas]\nenvelope = 'e.json'\n\
                [[windows]]\noutput = 'w'\nevery = '1s'\ngroup_by = ['g']\n";
    let spec = JobSpec { plan_toml: plan.to_owned(), tables: Vec::new(), ..spec_of(JOB) };
    let set =
        |number| (number, vec![SchemaFile { name: "e.json".to_owned(), text: "{}".to_owned() }]);
    let events = |schema_set, number| {
        let (generation, low_watermark_ms, sent_at_ms, last) = (0, 0, 0, false);
        let publisher = "p".to_owned();
        let stream =
            StreamHeader { publisher, generation, schema_set, low_watermark_ms, sent_at_ms, last };
        BatchHeader::of_events(stream, number, 0, 0)
    };
    let mut bench = Bench::new();
    bench.send_as(1, events(0, 1));
    bench.is_running(&spec, &vec![set(0)]);
    assert_eq!(bench.did(), [Did::Ask, Did::Map(1)]);
    // The next set was put in force a moment ago.
    bench.send_as(2, events(1, 2));
    assert_eq!(bench.did(), [Did::Ask], "although its answer is recent");
    bench.is_running(&spec, &vec![set(0), set(1)]);
    assert_eq!(bench.did(), [Did::Map(2)]);
    bench.send_as(3, events(2, 3));
    bench.is_running(&spec, &vec![set(0), set(1)]);
    assert_eq!(bench.did(), [Did::Ask, Did::Retry(3)]);
}

#[test]
fn no_batch_is_mapped_while_too_few_nodes_are_there_to_store_it() {
    let mut bench = Bench::running();
    reach(&mut bench.facts, &["a"]);
    bench.send(1);
    assert_eq!(bench.did(), [Did::Retry(1)]);
    reach(&mut bench.facts, &["a", "b"]);
    bench.send(1);
    assert_eq!(bench.did(), [Did::Map(1)]);
}

#[test]
fn batches_of_a_job_that_is_dropped_are_refused_and_those_that_wait_too() {
    let mut bench = Bench::new();
    bench.send(1);
    let (by, accepted) = (node("b"), vec![node("b"), node("c")]);
    let reason = Reason::Deleted;
    let proof = Forgotten { by, number: 1, accepted, known: 3, min_copies: 2, reason };
    bench.facts.ledger.forget(JOB, proof);
    bench.mapper.forget(&bench.facts, &mut bench.out, JOB, reason);
    bench.send(2);
    let refused = |ticket| Did::Refuse(ticket, ErrorKind::NotFound);
    assert_eq!(bench.did(), [Did::Ask, refused(1), refused(2)]);
}
