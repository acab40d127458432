//! Answers alone: what a client's request waits for, and what the client receives then.

use cortado_protocol::client::{ClientRequest, ErrorKind};
use cortado_protocol::entry::Entry;
use cortado_protocol::job::{JobState, JobStatus, ListedJob, Manifest};
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::stream::{StreamResponse, StreamStatus};
use cortado_protocol::{Edge, NodeId};

use super::*;
use crate::jobs::purpose::Purpose;
use crate::jobs::task::TaskOutput;
use crate::outbox::Out;
use crate::testing::{facts_of, node, own_jobs, reach, restore, sent, spec_of};

/// Node `a` of three, the coordinator of a job. Clients ask it through `b`.
struct Bench {
    facts: Facts,
    out: Outbox,
    answers: Answers,
    job: JobId,
    /// The step of the job.
    step: Step,
    /// The answers, by the number of the request.
    answered: Vec<(u64, ClientResponse)>,
}

impl Bench {
    /// It has just become the coordinator.
    fn new() -> Self {
        let mut facts = facts_of(&["a", "b", "c"]);
        let job = own_jobs(&facts).next().unwrap();
        facts.jobs.apply(job, Duration::ZERO, 0, JobEntry::Spec(spec_of(job)));
        let (out, answers, answered) = (Outbox::new(1), Answers::default(), Vec::new());
        Self { facts, out, answers, job, step: Step::Collect, answered }
    }

    /// The members have sent what they know of the job.
    fn fresh() -> Self {
        let mut bench = Self::new();
        assert!(matches!(bench.ask(0, status(bench.job, 0)), Next::Nothing));
        assert_eq!(bench.catch_up(), [0]);
        bench.answered();
        bench
    }

    fn progress(&self) -> Progress {
        let (step, missing) = (self.step.clone(), Vec::new());
        Progress { place: Some(0), silent_for: None, missing, lack: None, step }
    }

    /// Calls the component with the job's progress.
    fn with<T>(
        &mut self,
        call: impl FnOnce(&mut Answers, &Facts, &mut Outbox, ProgressOf<'_>) -> T,
    ) -> T {
        let progress = self.progress();
        call(&mut self.answers, &self.facts, &mut self.out, &|_| Some(progress.clone()))
    }

    fn ask(&mut self, number: u64, request: ClientRequest) -> Next {
        let asked = Asked { caller: Caller::new("me", Role::Client), request };
        let next = self.with(|answers, facts, out, progress| {
            answers.on_ask(facts, out, progress, (node("b"), number), asked)
        });
        if let Next::Record(client, job, entry) = &next {
            self.answers.wait_for_entry(*client, *job, entry.number());
        }
        next
    }

    /// Takes the messages out of the outbox. Returns the members that are asked for the job's log, and the
    /// round of the question.
    fn fetches(&mut self) -> Vec<(NodeId, u64)> {
        let mut asked = Vec::new();
        for (to, message) in sent(&mut self.out) {
            match message {
                PeerMessage::Fetch { round, .. } => asked.push((to, round)),
                PeerMessage::Answer { id, response } => self.answered.push((id, *response)),
                other => panic!("{other:?}"),
            }
        }
        asked
    }

    fn answered(&mut self) -> Vec<(u64, ClientResponse)> {
        assert_eq!(self.fetches(), []);
        std::mem::take(&mut self.answered)
    }

    /// The numbers of the requests that were answered with the job's status.
    fn with_status(&mut self) -> Vec<u64> {
        let is_status = |(number, response)| match response {
            ClientResponse::Status(_) => number,
            other => panic!("{other:?}"),
        };
        self.answered().into_iter().map(is_status).collect()
    }

    /// The requests that were answered with an error.
    fn errors(&mut self) -> Vec<(u64, ErrorKind)> {
        let error = |(number, response)| match response {
            ClientResponse::Error(error) => (number, error.kind),
            other => panic!("{other:?}"),
        };
        self.answered().into_iter().map(error).collect()
    }

    /// A member has sent all it has.
    fn fetched(&mut self, (from, round): (NodeId, u64)) -> Next {
        let (facts, out) = (&self.facts, &mut self.out);
        self.answers.fetched(facts, out, (from, true), self.job, round).unwrap()
    }

    /// All members that were asked answer. The requests that waited for this are handled; returns their
    /// numbers.
    fn catch_up(&mut self) -> Vec<u64> {
        let mut numbers = Vec::new();
        for asked in self.fetches() {
            let Next::CaughtUp(job, requests) = self.fetched(asked) else { continue };
            for (origin, asked) in requests {
                numbers.push(origin.1);
                let request = JobRequest { origin, job, asked, searched: true };
                let _ = self.with(|answers, facts, out, progress| {
                    answers.on_job_request(facts, out, progress, request)
                });
            }
        }
        numbers
    }

    /// An entry of the job's log is durable.
    fn durable(&mut self, entry: JobEntry) {
        let key = EntryKey { job: self.job, edge: Edge::JOB, number: entry.number() };
        self.facts.jobs.apply(self.job, self.facts.now, 0, entry);
        self.with(|answers, facts, out, progress| {
            let clients = answers.entry_durable(facts, progress, key);
            answers.tell(facts, out, progress, key.job, clients);
        });
    }
}

fn status(job: JobId, wait_ms: u32) -> ClientRequest {
    ClientRequest::Status { job, wait_ms }
}

fn done(chunks: u64) -> JobEntry {
    let (files, tables) = (Vec::new(), Vec::new());
    JobEntry::Manifest(Manifest::Done { files, chunks, hash: 0, tables })
}

#[test]
fn a_new_coordinator_asks_every_member_once_before_it_answers_any_client() {
    let mut bench = Bench::new();
    for number in [1, 2] {
        assert!(matches!(bench.ask(number, status(bench.job, 0)), Next::Nothing));
    }
    let asked = bench.fetches();
    assert_eq!(asked.iter().map(|(member, _)| *member).collect::<Vec<_>>(), ["b", "c"].map(node));
    assert!(matches!(bench.fetched(asked[0]), Next::Nothing));
    assert_eq!(bench.answered(), []);
    let Next::CaughtUp(_, requests) = bench.fetched(asked[1]) else { panic!("all answered") };
    assert_eq!(requests.iter().map(|((_, number), _)| *number).collect::<Vec<_>>(), [1, 2]);
    assert!(matches!(bench.ask(3, status(bench.job, 0)), Next::Coordinate(_)));
    assert_eq!(bench.with_status(), [3]);
}

#[test]
fn clients_have_to_ask_again_while_a_member_does_not_send_what_it_knows() {
    let mut bench = Bench::new();
    for number in [1, 2] {
        assert!(matches!(bench.ask(number, status(bench.job, 0)), Next::Nothing));
        let asked = bench.fetches();
        assert_eq!(asked.len(), 2);
        assert!(matches!(bench.fetched(asked[0]), Next::Nothing));
        bench.facts.now += Duration::from_secs(2);
        let next = bench.answers.go_on(&bench.facts, &mut bench.out, bench.job);
        assert!(matches!(next, Next::CaughtUp(_, requests) if requests.is_empty()));
        assert_eq!(bench.errors(), [(number, ErrorKind::Unavailable)]);
    }
}

#[test]
fn a_client_that_waits_for_news_is_answered_once_with_news_or_when_its_time_is_over() {
    let mut bench = Bench::fresh();
    let job = bench.job;
    let wait = |bench: &mut Bench, number| {
        assert!(matches!(bench.ask(number, status(job, u32::MAX)), Next::Coordinate(_)));
        assert!(bench.with_status().is_empty());
    };
    let overdue = |bench: &mut Bench, later| {
        bench.facts.now += later;
        bench.with(|answers, facts, out, progress| {
            answers.end_waits(facts, out, progress, job, facts.now)
        });
        bench.with_status()
    };
    wait(&mut bench, 1);
    let moment = Duration::from_millis(1);
    assert!(overdue(&mut bench, LONGEST_WAIT - moment).is_empty());
    assert_eq!(overdue(&mut bench, moment), [1]);
    wait(&mut bench, 2);
    bench.with(|answers, facts, out, progress| {
        answers.end_waits(facts, out, progress, job, Duration::MAX)
    });
    assert_eq!(bench.with_status(), [2]);
    assert!(overdue(&mut bench, LONGEST_WAIT).is_empty());
}

#[test]
fn a_cancellation_that_comes_too_late_is_answered_with_the_outcome_of_the_job() {
    let mut bench = Bench::fresh();
    assert!(matches!(bench.ask(1, ClientRequest::Cancel(bench.job)), Next::Record(..)));
    bench.step = Step::Close;
    bench.durable(JobEntry::Cancel);
    assert_eq!(bench.answered(), [], "the manifest is being written");
    bench.step = Step::Collect;
    bench.durable(done(0));
    let [(1, ClientResponse::Status(status))] = &bench.answered()[..] else { panic!("an answer") };
    assert_eq!(status.state, JobState::Done);
}

/// Seed 125011501.
#[test]
fn a_node_alone_records_no_cancellation() {
    let mut bench = Bench::fresh();
    reach(&mut bench.facts, &["a"]);
    assert!(matches!(bench.ask(1, ClientRequest::Cancel(bench.job)), Next::Nothing));
    assert_eq!(bench.errors(), [(1, ErrorKind::Unavailable)]);
}

/// Seed 125011501.
#[test]
fn the_result_of_a_cancelled_job_is_denied_only_if_no_member_can_have_one() {
    let mut bench = Bench::fresh();
    bench.facts.config.expected_nodes = 3;
    bench.durable(JobEntry::Cancel);
    let answer = |bench: &mut Bench| {
        let request = ClientRequest::Result { job: bench.job, chunk: 0 };
        assert!(matches!(bench.ask(1, request), Next::Nothing));
        assert_eq!(bench.catch_up(), [1], "the members are asked for a manifest");
        bench.errors()
    };
    assert_eq!(answer(&mut bench), [(1, ErrorKind::Ended)]);
    // Two of five are away, and have been for long.
    bench.facts.config.expected_nodes = 5;
    bench.facts.began = Some(Duration::ZERO);
    bench.facts.now += Duration::from_secs(60);
    assert_eq!(answer(&mut bench), [(1, ErrorKind::Unavailable)]);
}

#[test]
fn a_job_is_not_shown_as_done_before_its_manifest_is_durable_on_enough_nodes() {
    let mut bench = Bench::fresh();
    bench.facts.jobs.apply(bench.job, bench.facts.now, 0, done(0));
    for (step, is_done) in [(Step::Close, false), (Step::Collect, true)] {
        let progress = Progress { step, ..bench.progress() };
        let status = status_of(&bench.facts, &|_| Some(progress.clone()), bench.job).unwrap();
        assert_eq!((status.state == JobState::Done, status.manifest.is_some()), (is_done, is_done));
    }
}

#[test]
fn of_several_summaries_of_a_stream_the_one_with_most_events_is_shown() {
    let mut bench = Bench::fresh();
    let summary = |received| {
        let mut status = StreamStatus::default();
        status.events.received = received;
        let key = EntryKey { job: bench.job, edge: Edge::RESULT, number: received };
        Entry::meta(key, serde_json::to_vec(&status).unwrap().into())
    };
    let read = TaskOutput::Entries([3, 7, 5].map(summary).into());
    on_stream_summary(&mut bench.out, (node("b"), 1), read);
    let [(1, ClientResponse::Stream(StreamResponse::Status(status)))] = &bench.answered()[..]
    else {
        panic!("the client is answered")
    };
    assert_eq!(status.events.received, 7);
}

#[test]
fn both_lists_of_jobs_show_the_same_state() {
    let mut bench = Bench::fresh();
    let state = |bench: &mut Bench| {
        let _ = bench.ask(1, ClientRequest::Jobs { after: None });
        let _ = bench.ask(2, ClientRequest::JobStates { after: None });
        let answers = bench.answered();
        let [(1, ClientResponse::Jobs(whole)), (2, ClientResponse::JobStates(short))] =
            &answers[..]
        else {
            panic!("{answers:?}")
        };
        let JobStatus { job, owner, plan, state, coordinator, .. } = whole[0].clone();
        assert_eq!(
            short[..],
            [ListedJob { job, owner, plan, is_stream: false, state, coordinator }]
        );
        short[0].state.clone()
    };
    assert_eq!(state(&mut bench), JobState::Uploading);
    bench.facts.jobs.apply(bench.job, Duration::ZERO, 0, done(1));
    assert_eq!(state(&mut bench), JobState::Done);
    bench.step = Step::Close;
    assert!(!state(&mut bench).is_final(), "the manifest is not on enough nodes");
}

#[test]
fn the_end_of_a_table_may_be_declared_twice_but_not_changed() {
    let mut bench = Bench::fresh();
    let job = bench.job;
    let end = |table, batches| ClientRequest::EndTable { job, table, batches };
    for number in [1, 2] {
        let Next::Record(.., entry) = bench.ask(number, end(0, 3)) else { panic!("it is new") };
        bench.durable(*entry);
        assert_eq!(bench.with_status(), [number]);
    }
    assert!(matches!(bench.ask(3, end(0, 4)), Next::Nothing));
    assert!(matches!(bench.ask(4, end(1, 3)), Next::Nothing));
    assert_eq!(bench.errors(), [(3, ErrorKind::Conflict), (4, ErrorKind::NotFound)]);
}

#[test]
fn a_part_of_the_result_that_is_not_here_is_fetched_before_it_is_read() {
    let mut bench = Bench::fresh();
    let job = bench.job;
    bench.facts.jobs.apply(job, bench.facts.now, 0, done(2));
    let part = |chunk| ClientRequest::Result { job, chunk };
    let key = |number| EntryKey { job, edge: Edge::RESULT, number };
    let is_read = |bench: &mut Bench, number| {
        let read = bench.out.next();
        matches!(read, Some(Out::Run(_, _, Purpose::Chunk((_, answered)))) if answered == number)
    };
    restore(&mut bench.facts, key(0));
    assert!(matches!(bench.ask(1, part(0)), Next::Nothing));
    assert!(is_read(&mut bench, 1));
    assert!(matches!(bench.ask(2, part(1)), Next::Nothing));
    assert_eq!(bench.catch_up(), [2]);
    assert_eq!(bench.errors(), [(2, ErrorKind::Unavailable)], "no member has it");
    assert!(matches!(bench.ask(3, part(1)), Next::Nothing));
    restore(&mut bench.facts, key(1));
    assert_eq!(bench.catch_up(), [3]);
    assert!(is_read(&mut bench, 3));
}

#[test]
fn clients_of_a_job_that_moves_to_another_coordinator_have_to_ask_again() {
    let mut bench = Bench::fresh();
    let job = bench.job;
    assert!(matches!(bench.ask(1, status(job, 5_000)), Next::Coordinate(_)));
    assert!(matches!(bench.ask(2, ClientRequest::Cancel(job)), Next::Record(..)));
    assert!(bench.answers.waits(job));
    bench.answers.resigned(&mut bench.out, job);
    assert_eq!(bench.errors(), [(1, ErrorKind::Unavailable), (2, ErrorKind::Unavailable)]);
    // When it is back, it may lack entries that the other coordinator has written.
    assert!(matches!(bench.ask(3, status(job, 0)), Next::Nothing));
    assert_eq!(bench.fetches().len(), 2);
}
