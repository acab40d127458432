//! When a stream may end, and how clients read its events.

mod views;

use std::collections::BTreeSet;

use cortado_core::coordinator::{
    Answer, Brief, Event, Promised, Proposal, PublishedBatch, Purpose, Reasons, StreamCoordinator,
    StreamTask, Vote, job_entry,
};
use cortado_core::task::{Task, execute};
use cortado_core::testing::{
    Out, enrol, facts_of, hear_clocks, outbox, own_jobs, reach, restore, restore_at, retire,
};
use cortado_core::{Effect, RecordRef};
use cortado_protocol::client::{ClientResponse, ErrorKind};
use cortado_protocol::job::JobSpec;
use cortado_protocol::peer::{EdgeCoverage, PeerMessage, Work};
use cortado_protocol::stream::{
    Cursor, Publisher, Row, Seal, StoredEvent, StreamRequest, StreamResponse, StreamStatus,
};
use cortado_protocol::{META_SLOT, Rules, frame};
use cortado_stream::{Cut, OutputRow, PublishedWindow, WindowCount};

use super::*;

/// What the clocks of the members show: more than the time of any event.
const NOW_MS: u64 = 1_000_000;

/// Node `a` of three, the coordinator of a stream that is to end: its only publisher has ended.
struct Bench {
    facts: Facts,
    out: Outbox,
    streams: Streams,
    job: JobId,
    /// An answer to a client.
    answer: Option<Out>,
}

impl Bench {
    fn new() -> Self {
        let last = |brief: Brief| Brief { low_watermark_ms: i64::MAX, last: true, ..brief };
        Self::of(cortado_stream::EVENTS, vec![JobEntry::Stop], vec![last(brief(0, 0))])
    }

    /// The same of another plan, and of other batches without events; `more` follows in the job's log.
    fn of(plan: &str, more: Vec<JobEntry>, briefs: Vec<Brief>) -> Self {
        Self::under(Rules::V1, plan, more, briefs)
    }

    fn under(rules: Rules, plan: &str, more: Vec<JobEntry>, briefs: Vec<Brief>) -> Self {
        let mut facts = facts_of(&["a", "b", "c"]);
        // No member answers a comparison here; the simulator tests those.
        facts.config.planted = Some(cortado_core::PlantedBug::TrustOwnCopy);
        facts.wall_ms = NOW_MS;
        hear_clocks(&mut facts, &["b", "c"]);
        let job = own_jobs(&facts).next().unwrap();
        let (plan_name, plan_toml) = ("s".to_owned(), plan.to_owned());
        let owner = "me".to_owned();
        let spec = JobSpec { job, owner, plan_name, plan_toml, slots: 2, tables: Vec::new() };
        let publisher = Publisher { name: "p".into(), ..Publisher::default() };
        for Brief { edge, number, .. } in &briefs {
            restore(&mut facts, EntryKey { job, edge: *edge, number: *number });
        }
        let log = [JobEntry::SpecUnder(rules, spec), JobEntry::Publisher(publisher)];
        let log = log.into_iter().chain(more);
        log.for_each(|entry| facts.jobs.apply(job, Duration::ZERO, 0, entry));
        let (out, streams) = (outbox(), Streams::default());
        let mut bench = Self { facts, out, streams, job, answer: None };
        // It has just begun, and asks which of the batches are committed.
        assert!(matches!(bench.drive(), Next::Nothing));
        let works = asked_whole(&mut bench.out);
        answer_whole(&mut bench, works);
        assert!(matches!(bench.drive(), Next::Nothing));
        assert!(matches!(bench.out.next(), Some(Out::Run(_, _, Purpose::Stream(_)))));
        let next = bench.done(StreamOutput::Summaries(briefs));
        assert!(matches!(next, Next::Nothing), "what others hold may still come");
        bench.facts.now += SETTLE;
        bench
    }

    /// A task has ended.
    fn done(&mut self, output: StreamOutput) -> Next {
        let output = TaskOutput::Stream(output);
        self.streams.on_task(&self.facts, &mut self.out, self.job, output)
    }

    fn drive(&mut self) -> Next {
        self.streams.drive(&self.facts, &mut self.out, self.job)
    }

    /// The next thing that the coordinator has the node do, within some seconds.
    fn next_step(&mut self) -> Next {
        for _ in 0..10 {
            match self.drive() {
                Next::Nothing => self.facts.now += RETRY_AFTER,
                next => return next,
            }
        }
        Next::Nothing
    }
}

/// A batch of the publisher without events.
fn brief(number: u64, low_watermark_ms: i64) -> Brief {
    let (edge, sent_at_ms) = (Edge::publisher("p", 0), low_watermark_ms);
    let (last, received, dead, bytes, windows) = (false, 0, 0, 0, Vec::new());
    let reasons = Reasons::new();
    Brief {
        edge,
        number,
        low_watermark_ms,
        sent_at_ms,
        last,
        received,
        dead,
        reasons,
        bytes,
        letters_bytes: 0,
        schema_set: 0,
        publisher: "p".into(),
        windows,
    }
}

/// The first window, with one event.
fn first_window() -> PublishedWindow {
    let (key, counted, duplicates, conflicts) = ((0, 0), 1, 0, 0);
    let (paths, groups, alerts) = (Vec::new(), Vec::new(), Vec::new());
    PublishedWindow { key, counted, duplicates, conflicts, paths, groups, alerts }
}

#[test]
fn only_batches_that_are_committed_are_read() {
    let mut bench = Bench::of(cortado_stream::EVENTS, Vec::new(), vec![brief(0, 0)]);
    let (job, edge) = (bench.job, Edge::publisher("p", 0));
    while bench.out.next().is_some() {}
    let read = |bench: &mut Bench| {
        std::iter::from_fn(|| bench.out.next()).find_map(|out| match out {
            Out::Run(_, task, _) => match *task {
                Task::Stream(_, StreamTask::Summaries(batches)) => Some(batches.len()),
                _ => None,
            },
            _ => None,
        })
    };
    for number in [1, 2] {
        let key = EntryKey { job, edge, number };
        restore(&mut bench.facts, key);
        let next = bench.streams.appended(&bench.facts, &mut bench.out, key);
        assert!(matches!(next, Next::Nothing));
    }
    assert_eq!(read(&mut bench), None);
    let committed = vec![(edge, Coverage::range(1, 2))];
    let next = bench.streams.handle(
        &bench.facts,
        &mut bench.out,
        Event::Committed { job, batches: committed },
    );
    assert!(matches!(next, Next::Nothing));
    assert_eq!(read(&mut bench), Some(1));
    let next = bench.done(StreamOutput::Summaries(vec![brief(1, 0)]));
    assert!(matches!(next, Next::Nothing));
    assert_eq!(read(&mut bench), None);

    // Nothing comes about the other one: the owners are asked.
    let mut works = Vec::new();
    for _ in 0..3 {
        bench.facts.now += Duration::from_secs(1);
        assert!(matches!(bench.drive(), Next::Nothing));
        works.extend(asked_whole(&mut bench.out));
    }
    assert_eq!(works.len(), 3, "both slots, and the summary");
    answer_whole(&mut bench, works);
    assert!(matches!(bench.drive(), Next::Nothing));
    assert_eq!(read(&mut bench), Some(1));
}

#[test]
fn a_watermark_from_the_future_retires_only_what_is_old_by_the_clocks_of_a_majority() {
    let plan = "name = 's'\n[stream]\nid = 'i'\ntime = 't'\nretention = '4s'\n\
                [[windows]]\noutput = 'w'\nevery = '1s'\ngroup_by = ['g']\n";
    let asked = |own_ms| {
        let mut bench = Bench::of(plan, Vec::new(), vec![brief(0, 500 * NOW_MS.cast_signed())]);
        enrol(&mut bench.facts);
        // Five members are expected, so the two others are no majority without this node.
        bench.facts.config.expected_nodes = 5;
        bench.facts.wall_ms = own_ms;
        bench.streams.all.values_mut().for_each(|stream| stream.retiring = None);
        while bench.out.next().is_some() {}
        let _ = bench.drive();
        std::iter::from_fn(|| bench.out.next()).find_map(|out| match out {
            Out::Send(_, PeerMessage::Retire { before_ms, due_ms, .. }, _) => {
                Some((before_ms, due_ms))
            }
            _ => None,
        })
    };
    assert_eq!(asked(NOW_MS), Some((996_000, Some(1_000_000))));
    assert_eq!(asked(500 * NOW_MS), None);
}

#[test]
fn no_retirement_begins_that_would_hold_all_rows_up_while_too_many_members_are_away() {
    let plan = "name = 's'\n[stream]\nid = 'i'\ntime = 't'\nretention = '4s'\n\
                [[windows]]\noutput = 'w'\nevery = '1s'\ngroup_by = ['g']\n";
    for (expected_nodes, begins) in [(3, true), (5, false)] {
        let mut bench = Bench::under(Rules::V4, plan, Vec::new(), vec![brief(0, 20_000)]);
        enrol(&mut bench.facts);
        bench.facts.config.expected_nodes = expected_nodes;
        bench.streams.all.values_mut().for_each(|stream| stream.retiring = None);
        let _ = bench.drive();
        let (facts, stream) = (&bench.facts, &bench.streams.all[&bench.job]);
        assert_eq!(stream.row_ballot(facts, bench.job).is_none(), begins);
        assert_eq!(stream.waits_to_retire(facts, facts.jobs[bench.job].stream()), !begins);
    }
}

#[test]
fn windows_are_retired_once_all_members_have_promised_it_and_what_they_hold_was_read() {
    let plan = "name = 's'\n[stream]\nid = 'i'\ntime = 't'\nretention = '4s'\n\
                [[windows]]\noutput = 'w'\nevery = '1s'\ngroup_by = ['g']\n";
    let mut bench = Bench::of(plan, Vec::new(), vec![brief(0, 5_000), brief(1, 20_000)]);
    enrol(&mut bench.facts);
    while bench.out.next().is_some() {}
    assert!(matches!(bench.drive(), Next::Nothing));
    let asked = std::iter::from_fn(|| bench.out.next()).map(|out| match out {
        Out::Send(to, PeerMessage::Retire { before_ms, .. }, _) => (to, before_ms),
        _ => panic!("members are asked"),
    });
    let asked: Vec<_> = asked.collect();
    assert_eq!(asked, ["a", "b", "c"].map(|name| (name.parse().unwrap(), 16_000)));
    let (job, other) = (bench.job, Edge::output("c".parse().unwrap(), 9));
    let promises = |bench: &mut Bench, name: &str, before_ms: i64, outputs: &[(Edge, u64)]| {
        let (generation, outputs, publishers) = (0, outputs.to_vec(), Coverage::default());
        let promised =
            Promised { before_ms, generation, outputs, publishers, granted_ms: Some(before_ms) };
        if let Some(Stream { retiring: Some(retiring), .. }) = bench.streams.all.get_mut(&job) {
            retiring.heard(name.parse().unwrap(), &promised);
        }
        bench.drive()
    };
    for name in ["a", "b"] {
        assert!(matches!(promises(&mut bench, name, 16_000, &[]), Next::Nothing));
    }
    assert!(matches!(promises(&mut bench, "c", 15_000, &[]), Next::Nothing), "not enough");
    // The last one holds something that another coordinator has published.
    let next = promises(&mut bench, "c", 16_000, &[(other, 1)]);
    let next = if matches!(next, Next::Nothing) { bench.next_step() } else { next };
    let Next::Gather { needs, attempt, .. } = next else { panic!("it is fetched") };
    assert_eq!(needs, [(other, Coverage::range(0, 1))]);
    restore(&mut bench.facts, EntryKey { job, edge: other, number: 0 });
    let work = (job, attempt, cortado_protocol::META_SLOT);
    let next = bench.streams.on_output(&bench.facts, &mut bench.out, work, (0, 1), &Bytes::new());
    assert!(matches!(next, Next::Nothing));
    let batch = OutputBatch::new([(Edge::publisher("p", 0), 1)].into_iter().collect(), 0);
    let batch = PublishedBatch::new(other, 0..=0, batch);
    let next = bench.done(StreamOutput::Published(vec![batch]));
    let Next::Replicate(entry) = next else { panic!("now it is published") };
    let written = OutputBatch::decode(&entry.delta(META_SLOT).unwrap()).unwrap();
    let left = written.retired.unwrap();
    assert_eq!((left.before_ms, left.sources[0].floor), (16_000, 1));
    assert_eq!(left.outputs[0].edge, other);
}

/// A batch has events in two windows. The first one is retired at some step of the sealing of the batch's
/// publisher. Returns the seal.
fn seal_while_a_window_is_retired(step: usize) -> Option<JobEntry> {
    let plan = "name = 's'\n[stream]\nid = 'i'\ntime = 't'\nretention = '4s'\n\
                [[windows]]\noutput = 'w'\nevery = '1s'\ngroup_by = ['g']\n";
    let windows = [0, 5_000].map(|start_ms| WindowCount { key: (0, start_ms), events: 1 });
    let batch = Brief { received: 2, windows: windows.to_vec(), ..brief(0, 5_500) };
    let mut bench = Bench::of(plan, vec![JobEntry::Stop], vec![batch]);
    enrol(&mut bench.facts);
    let (job, edge) = (bench.job, Edge::publisher("p", 0));
    let publish = |bench: &mut Bench, number: u64, batch: OutputBatch| {
        let batch =
            PublishedBatch::new(Edge::output("c".parse().unwrap(), 9), number..=number, batch);
        let stream = bench.streams.all.get_mut(&job).unwrap();
        stream.state.published(bench.facts.now, &Arc::clone(&stream.plan), batch);
    };
    let batch = || OutputBatch::new([(edge, 1)].into_iter().collect(), 5_500);
    publish(&mut bench, 0, OutputBatch { windows: vec![first_window()], ..batch() });
    // Another publisher has just begun, so the second window stays open.
    bench.facts.now += Duration::from_secs(60);
    let begins = Publisher { name: "q".into(), ..Publisher::default() };
    bench.facts.jobs.apply(job, Duration::ZERO, 0, JobEntry::Publisher(begins));
    for at in 0..10 {
        let mut next = bench.drive();
        if let Next::Gather { attempt, .. } = next {
            let work = (job, attempt, META_SLOT);
            next =
                bench.streams.on_output(&bench.facts, &mut bench.out, work, (0, 1), &Bytes::new());
        }
        if let Next::Replicate(entry) = next {
            return job_entry(&entry);
        }
        let asked = std::iter::from_fn(|| bench.out.next()).filter_map(|out| match out {
            Out::Send(to, PeerMessage::Freeze { from, round, .. }, tail) => {
                Some((to, from, round, tail))
            }
            _ => None,
        });
        for (member, from, round, tail) in asked.collect::<Vec<_>>() {
            let Proposal { ballot, seal } = frame::from_postcard(&tail).unwrap();
            let vote = Vote { promised: ballot, accepted: seal.map(|seal| (ballot, seal)) };
            let coverage = Coverage::range(from, 1);
            let held = vec![EdgeCoverage { edge, slots: SlotSet::ALL, coverage }];
            if let Some(Stream { sealing: Some(sealing), .. }) = bench.streams.all.get_mut(&job) {
                sealing.heard(member, round, held, Some(vote));
            }
        }
        if at == step {
            let stream = &bench.streams.all[&job];
            let log = bench.facts.jobs.get(job).unwrap().stream();
            let left = stream.state.next_checkpoint((log, &stream.plan), 1_000, Some(0));
            publish(&mut bench, 1, OutputBatch { retired: Some(Box::new(left)), ..batch() });
        }
    }
    None
}

#[test]
fn a_seal_leaves_no_batch_out_because_windows_are_retired_meanwhile() {
    for step in 0..4 {
        let all = Seal { end: 1, void: Coverage::default() };
        let seal = JobEntry::Seal { edge: Edge::publisher("p", 0), seal: all };
        assert_eq!(seal_while_a_window_is_retired(step), Some(seal), "{step}");
    }
}

#[test]
fn rows_that_are_missing_here_are_fetched_and_delivered_before_a_stream_ends() {
    let plan = "name = 's'\n[stream]\nid = 'i'\ntime = 't'\n[[windows]]\noutput = 'w'\n\
                every = '1s'\ngroup_by = ['g']\n[[webhooks]]\noutput = 'w'\nwebhook = 'http://h'\n";
    let last = Brief { last: true, ..brief(0, i64::MAX) };
    let seed = JobEntry::WebhookSeed(cortado_protocol::stream::WebhookSeed([7; 32]));
    let mut bench = Bench::of(plan, vec![JobEntry::Stop, seed], vec![last]);
    let (job, edge) = (bench.job, Edge::output("c".parse().unwrap(), 9));
    // This node wrote it to others, and had no room for it.
    let stream = bench.streams.all.get_mut(&job).unwrap();
    let batch =
        PublishedBatch::new(edge, 0..=0, OutputBatch::new(cortado_stream::Cut::default(), 0));
    stream.state.published(bench.facts.now, &Arc::clone(&stream.plan), batch);
    let Next::Gather { needs, attempt, .. } = bench.drive() else { panic!("it is fetched") };
    assert_eq!(needs, [(edge, Coverage::range(0, 1))]);
    restore(&mut bench.facts, EntryKey { job, edge, number: 0 });
    while bench.out.next().is_some() {}
    let work = (job, attempt, META_SLOT);
    let next = bench.streams.on_output(&bench.facts, &mut bench.out, work, (0, 1), &Bytes::new());
    assert!(matches!(next, Next::Nothing));
    let Some(Out::Run(_, _, Purpose::Deliver(_, number))) = bench.out.next() else {
        panic!("it is read")
    };
    // The row is sent, and the stream waits for the answer.
    let row = |json: &str| Row { edge, batch: 0, row: 0, json: json.to_owned() };
    let rows = vec![row("{\"window_start\":\"x\",\"cut\":\"a\"}")];
    let mut cursor = Cursor::default();
    cursor.advance(edge, 1, 0);
    let read = StreamOutput::Rows { rows, cursor, ended: false, gone: 0 };
    let (facts, out) = (&bench.facts, &mut bench.out);
    bench.streams.on_delivery_rows(facts, out, (job, number), TaskOutput::Stream(read));
    let sent = std::iter::from_fn(|| bench.out.next()).find_map(|out| match out {
        Out::Effect(Effect::Deliver { ticket, key, .. }) => Some((ticket, key)),
        _ => None,
    });
    let (ticket, key) = sent.unwrap();
    assert_eq!(key, "w/x/a");
    assert!(matches!(bench.drive(), Next::Nothing));
    let (facts, out) = (&bench.facts, &mut bench.out);
    bench.streams.on_delivered(facts, out, (job, ticket), Ok(()));
    let Next::Replicate(entry) = bench.next_step() else { panic!("how far it is, is written") };
    let written = OutputBatch::decode(&entry.delta(META_SLOT).unwrap()).unwrap();
    assert_eq!(written.delivered[0].1.of(edge), (1, 0));
}

/// During a cut each side has a coordinator. Seed 100436195 of the simulator.
#[test]
fn readers_of_a_stream_that_has_ended_get_only_rows_that_its_coordinator_knew() {
    let mut bench = Bench::new();
    let (job, mut records) = (bench.job, Vec::new());
    let edge_of = |node: &str| Edge::output(node.parse().unwrap(), 1);
    let append = |bench: &mut Bench, records: &mut Vec<Bytes>, edge, number, batch: OutputBatch| {
        let entry = Entry::meta(EntryKey { job, edge, number }, batch.encode());
        let record = RecordRef { segment: 1, offset: records.len() as u32, len: 1 };
        restore_at(&mut bench.facts, &entry, record);
        records.push(entry.encode());
    };
    let batch = || OutputBatch::new(Cut::default(), 0);
    for (node, number, json) in [("b", 0, "b0"), ("b", 1, "on one disk"), ("c", 0, "c0")] {
        let row = OutputRow { output: "analytics.window".to_owned(), json: json.to_owned() };
        let batch = OutputBatch { rows: vec![row], ..batch() };
        append(&mut bench, &mut records, edge_of(node), number, batch);
    }
    let read = |bench: &Bench, records: &Vec<Bytes>, writes: Option<&Stream>| {
        let output = (job, "analytics.window".to_owned());
        let wanted = requests::rows(&bench.facts, output, Cursor::default(), writes);
        match execute(Task::Stream(job, StreamTask::Rows(Box::new(wanted))), records) {
            TaskOutput::Stream(StreamOutput::Rows { rows, ended, .. }) => {
                Some((rows.into_iter().map(|row| row.json).collect::<BTreeSet<_>>(), ended))
            }
            _ => None,
        }
    };
    let some = BTreeSet::from(["b0", "c0"].map(str::to_owned));
    // Its coordinator does not show it either while it is written.
    let stream = bench.streams.all.get_mut(&job).unwrap();
    stream.write_batch(&bench.facts, job, batch());
    let Step::Write { entry, first, .. } = &mut stream.step else { panic!("it is written") };
    (entry.head.key.edge, *first) = (edge_of("b"), 1);
    let writes = &bench.streams.all[&job];
    assert_eq!(read(&bench, &records, Some(writes)), Some((some.clone(), false)));
    assert_eq!(read(&bench, &records, None).unwrap().0.len(), 3);
    let (files, tables) = (Vec::new(), Vec::new());
    let done = Manifest::Done { files, chunks: 1, hash: 0, tables };
    bench.facts.jobs.apply(job, Duration::ZERO, 0, JobEntry::Manifest(done));
    assert_eq!(read(&bench, &records, None), None, "the last batch has to arrive first");
    let last = OutputBatch { end: Some(vec![(edge_of("b"), 1), (edge_of("c"), 2)]), ..batch() };
    append(&mut bench, &mut records, edge_of("c"), 1, last);
    assert_eq!(read(&bench, &records, None), Some((some, true)));
}

#[test]
fn the_time_that_windows_wait_to_be_published_is_noted() {
    let plan = "name = 's'\n[stream]\nid = 'i'\ntime = 't'\n[[windows]]\noutput = 'w'\n\
                every = '1s'\ngroup_by = ['g']\n";
    let windows = [0, 1_000, 9_000].map(|start| WindowCount { key: (0, start), events: 1 });
    let read = Brief { received: 3, windows: windows.to_vec(), ..brief(0, 5_000) };
    let mut bench = Bench::of(plan, Vec::new(), vec![read]);
    let metrics = |bench: &Bench| bench.streams.metrics(&bench.facts).remove(0);
    assert_eq!(metrics(&bench).name, "s");
    assert_eq!(metrics(&bench).overdue, SETTLE);
    // The first one is published, and is on enough disks after two seconds.
    let (job, cut) = (bench.job, [(Edge::publisher("p", 0), 1)].into_iter().collect());
    let batch = OutputBatch { windows: vec![first_window()], ..OutputBatch::new(cut, 0) };
    let stream = bench.streams.all.get_mut(&job).unwrap();
    stream.write_batch(&bench.facts, job, batch);
    let Step::Write { entry, .. } = &stream.step else { panic!("it is written") };
    let key = entry.head.key;
    bench.facts.now += Duration::from_secs(2);
    let next = bench.streams.entry_durable(&bench.facts, &mut bench.out, key);
    assert!(matches!(next, Next::Nothing));
    let took = metrics(&bench).close_latency;
    assert_eq!((took.classes.iter().sum::<u64>(), took.sum), (1, SETTLE + Duration::from_secs(2)));
    // The second one still waits; the third one is open.
    assert_eq!(metrics(&bench).overdue, SETTLE + Duration::from_secs(2));
}

#[test]
fn a_stream_ends_only_after_all_members_were_asked_for_other_publishers() {
    let mut bench = Bench::new();
    let Next::Gather { job, attempt, needs } = bench.drive() else { panic!("members are asked") };
    assert_eq!(needs, [(Edge::JOB, Coverage::range(0, JobEntry::NUMBERS))]);
    assert!(matches!(bench.drive(), Next::Nothing));
    // No member has answered in time.
    bench.streams.on_incomplete(&bench.facts, &mut bench.out, (job, attempt), &[], true);
    bench.facts.now += RETRY_AFTER;
    have_no_more(&mut bench);
    bench.facts.now += RETRY_AFTER;
    let Next::Replicate(last) = bench.next_step() else { panic!("the last batch is written") };
    let bytes = last.delta(META_SLOT).unwrap();
    let batch = cortado_stream::OutputEntry::decode(&bytes).unwrap().batch;
    assert_eq!(batch.end, Some(vec![(last.head.key.edge, 1)]));

    // A member that comes after the question was not asked.
    let next = bench.streams.after_change(&bench.facts, &mut bench.out, bench.job);
    assert!(matches!(next, Next::Nothing));
    assert!(!bench.streams.all[&bench.job].has_asked_members);
}

/// The members are asked for entries of the job log, and answer that they have no others.
fn have_no_more(bench: &mut Bench) {
    let Next::Gather { job, attempt, .. } = bench.drive() else { panic!("members are asked") };
    enrol(&mut bench.facts);
    for from in bench.facts.others() {
        let _ = bench.streams.handle(
            &bench.facts,
            &mut bench.out,
            Event::Gathered { from, job, attempt },
        );
    }
    bench.streams.on_incomplete(&bench.facts, &mut bench.out, (job, attempt), &[], true);
}

/// A coordinator ends the stream. Returns the summary and the manifest that it writes.
fn end(bench: &mut Bench) -> (Entry, Entry) {
    have_no_more(bench);
    let mut written = Vec::new();
    for _ in 0..10 {
        bench.facts.now += RETRY_AFTER;
        let mut next = bench.drive();
        while let Next::Replicate(entry) = next {
            next = bench.streams.entry_durable(&bench.facts, &mut bench.out, entry.head.key);
            written.push(*entry);
        }
    }
    let [_, summary, manifest] = written.try_into().expect("a last batch, a summary, a manifest");
    (summary, manifest)
}

/// Seed 129265467: the first coordinator lost its role between the summary and the manifest. The second one sealed
/// the publisher, and its summary was refused for ever.
#[test]
fn two_coordinators_that_end_a_stream_differently_write_no_conflicting_entries() {
    let (mut first, mut second) = (Bench::new(), Bench::new());
    let seal = Seal { end: 1, void: Coverage::default() };
    let seal = JobEntry::Seal { edge: Edge::publisher("p", 0), seal };
    second.facts.jobs.apply(second.job, Duration::ZERO, 0, seal);
    let ((one, manifest), (other, other_manifest)) = (end(&mut first), end(&mut second));
    assert_ne!(one.data, other.data);
    assert_ne!(one.head.key, other.head.key);
    assert_eq!(manifest.encode(), other_manifest.encode());
    assert_eq!(end(&mut Bench::new()).0.head.key, one.head.key, "equal ones are stored once");

    // A client's request for the status reads both.
    for summary in [one, other] {
        restore(&mut first.facts, summary.head.key);
    }
    assert_eq!(status::summaries(&first.facts, first.job).len(), 2);
}

#[test]
fn a_stream_does_not_end_while_all_holders_of_a_batch_may_be_away() {
    let mut bench = Bench::new();
    enrol(&mut bench.facts);
    reach(&mut bench.facts, &["a"]);
    assert!(bench.facts.misses_too_many());
    assert!(matches!(bench.drive(), Next::Nothing));
    reach(&mut bench.facts, &["a", "b", "c"]);
    assert!(matches!(bench.drive(), Next::Gather { .. }));
}

/// A client's request for the first batches of the publisher, and the work that workers are asked for. The client's node
/// repeats a request that is referred to it, so that the coordinator reads the events itself.
fn read_events(bench: &mut Bench, batches: u16) -> Vec<(NodeId, u64, SlotSet)> {
    while bench.out.next().is_some() {}
    let (edge, origin) = (Edge::publisher("p", 0), ("b".parse().unwrap(), 7));
    let ask = |bench: &mut Bench| {
        let request = StreamRequest::Events { edge, from: 0, batches };
        let answer =
            bench.streams.request(&bench.facts, &mut bench.out, origin, bench.job, request);
        assert!(matches!(answer, Answer::Later));
    };
    ask(bench);
    let sent = Vec::from_iter(std::iter::from_fn(|| bench.out.next()));
    if let [Out::Send(_, PeerMessage::Shards(..), _)] = sent[..] {
        ask(bench);
        return asked(&mut bench.out);
    }
    works_in(sent.into_iter())
}

fn asked(out: &mut Outbox) -> Vec<(NodeId, u64, SlotSet)> {
    works_in(std::iter::from_fn(|| out.next()))
}

fn works_in(sent: impl Iterator<Item = Out>) -> Vec<(NodeId, u64, SlotSet)> {
    let work = |out| match out {
        Out::Send(to, PeerMessage::Work { attempt, slots, work: Work::Events, .. }, tail) => {
            let wanted: (Edge, Coverage) = frame::from_postcard(&tail).unwrap();
            assert_eq!(wanted, (Edge::publisher("p", 0), Coverage::range(0, 1)));
            (to, attempt, slots)
        }
        _ => panic!("no work"),
    };
    sent.map(work).collect()
}

/// The answer that the client gets: the batch after those in it, and the slots' parts.
fn answered(out: &mut Outbox) -> Option<(u64, Vec<Bytes>)> {
    match out.next()? {
        Out::Send(to, PeerMessage::Answer { id: 7, response }, tail)
            if to == "b".parse().unwrap() =>
        {
            let ClientResponse::Stream(StreamResponse::Events {
                next,
                prefix: 1,
                lost: 0,
                gone: 0,
            }) = *response
            else {
                panic!("{response:?}")
            };
            let parts =
                if tail.is_empty() { Vec::new() } else { frame::from_postcard(&tail).unwrap() };
            Some((next, parts))
        }
        _ => panic!("not the answer"),
    }
}

#[test]
fn events_are_read_from_the_owners_of_all_slots_and_from_the_next_ones_if_some_can_not() {
    let mut bench = Bench::new();
    let job = bench.job;
    let works = read_events(&mut bench, 5);
    assert_eq!(works.iter().map(|(.., slots)| slots.len()).sum::<usize>(), 3, "the meta slot, too");
    let (first, attempt, slots) = works[0];
    bench.streams.on_incomplete(&bench.facts, &mut bench.out, (job, attempt), &[], true);
    assert!(asked(&mut bench.out).is_empty(), "the same node could be asked without end");
    let _ = bench.streams.handle(&bench.facts, &mut bench.out, Event::Tick);
    let others = asked(&mut bench.out);
    assert!(others.iter().all(|(other, ..)| *other != first));
    assert_eq!(others.iter().map(|(.., slots)| slots.len()).sum::<usize>(), slots.len());
    let works: Vec<_> = works[1..].iter().chain(&others).copied().collect();
    for (n, (_, attempt, slots)) in works.iter().enumerate() {
        for slot in slots.iter() {
            assert!(answered(&mut bench.out).is_none(), "a slot is missing");
            let (work, part) = ((job, *attempt, slot), (0, 1));
            let bytes = Bytes::from(vec![n as u8]);
            let next = bench.streams.on_output(&bench.facts, &mut bench.out, work, part, &bytes);
            assert!(matches!(next, Next::Nothing));
        }
    }
    let (next, parts) = answered(&mut bench.out).unwrap();
    assert_eq!((next, parts.len()), (1, 2));
}

/// Requests to be complete: attempt and slot.
fn asked_whole(out: &mut Outbox) -> Vec<(u64, Slot)> {
    let work = |out| match out {
        Out::Send(_, PeerMessage::Work { attempt, slots, work: Work::Complete, .. }, _) => {
            Some(slots.iter().map(|slot| (attempt, slot)).collect::<Vec<_>>())
        }
        _ => None,
    };
    std::iter::from_fn(|| out.next()).filter_map(work).flatten().collect()
}

/// All workers answer that they are complete, until none is asked any more. Returns the number of
/// answers, and keeps the last message.
fn answer_whole(bench: &mut Bench, mut works: Vec<(u64, Slot)>) -> usize {
    let mut answered = 0;
    while !works.is_empty() {
        for (attempt, slot) in std::mem::take(&mut works) {
            let (work, none) = ((bench.job, attempt, slot), Bytes::new());
            let (facts, out) = (&bench.facts, &mut bench.out);
            assert!(matches!(
                bench.streams.on_output(facts, out, work, (0, 1), &none),
                Next::Nothing
            ));
            answered += 1;
        }
        let mut sent: Vec<_> = std::iter::from_fn(|| bench.out.next()).collect();
        let is_answer = |out: &Out| matches!(out, Out::Send(_, PeerMessage::Answer { .. }, _));
        if let Some(at) = sent.iter().position(is_answer) {
            bench.answer = Some(sent.swap_remove(at));
            return answered;
        }
        for out in sent {
            if let Out::Send(_, PeerMessage::Work { attempt, slots, .. }, _) = out {
                works.extend(slots.iter().map(|slot| (attempt, slot)));
            }
        }
    }
    answered
}

#[test]
fn a_batch_that_is_there_in_part_is_not_there_for_its_publisher() {
    let mut bench = Bench::new();
    let (job, edge) = (bench.job, Edge::publisher("p", 0));
    while bench.out.next().is_some() {}
    let request = StreamRequest::Coverage { edge, from: 0, whole: true };
    let client = (("b".parse().unwrap(), 7), job);
    let answer = bench.streams.request(&bench.facts, &mut bench.out, client.0, client.1, request);
    assert!(matches!(answer, Answer::Later));
    let works = asked_whole(&mut bench.out);
    assert_eq!(works.len(), 3);
    let lacks = EdgeCoverage { edge, slots: SlotSet::META, coverage: Coverage::range(0, 1) };
    let (lost, _) = works[0];
    bench.streams.on_incomplete(&bench.facts, &mut bench.out, (job, lost), &[lacks], true);
    bench.answer = bench.out.next();
    assert_eq!(whole(&mut bench), []);

    // One that is everywhere is there once two owners of each slot have said so.
    let request = StreamRequest::Coverage { edge, from: 0, whole: true };
    let answer = bench.streams.request(&bench.facts, &mut bench.out, client.0, client.1, request);
    assert!(matches!(answer, Answer::Later));
    let works = asked_whole(&mut bench.out);
    assert_eq!(answer_whole(&mut bench, works), 6);
    assert_eq!(whole(&mut bench).len(), 1);
}

/// The batches in the answer that was sent.
fn whole(bench: &mut Bench) -> Vec<(u64, u64)> {
    match bench.answer.take() {
        Some(Out::Send(_, PeerMessage::Answer { response, .. }, _)) => match *response {
            ClientResponse::Coverage(there) => there.batches,
            other => panic!("{other:?}"),
        },
        _ => panic!("no answer"),
    }
}

#[test]
fn events_that_do_not_fit_an_answer_are_asked_for_in_smaller_parts() {
    let mut bench = Bench::new();
    let job = bench.job;
    let large = Bytes::from(vec![0; cortado_protocol::limits::CLIENT_FRAME_BYTES / 2]);
    let works = read_events(&mut bench, 1).into_iter();
    let slots = works.flat_map(|(_, attempt, slots)| slots.iter().map(move |slot| (attempt, slot)));
    // Two are too much already: nothing is kept for the third.
    for (attempt, slot) in slots.take(2).collect::<Vec<_>>() {
        let work = (job, attempt, slot);
        let next = bench.streams.on_output(&bench.facts, &mut bench.out, work, (0, 1), &large);
        assert!(matches!(next, Next::Nothing));
    }
    assert_eq!(answered(&mut bench.out), Some((0, Vec::new())));
}

/// A slot of a batch that no owner has is left out; its summary says whether events are missing. A member that
/// is away, or has not answered the workers, may have them. Without the summary, the number of events is unknown.
#[test]
fn events_that_no_owner_has_are_left_out_and_count_as_lost_only_if_all_members_lack_them() {
    let of_events = Slot(0);
    for (lacked, valid, away, is_proof, expected) in [
        (of_events, 1_u32, true, false, Some(0)),
        (of_events, 2, true, false, None),
        (of_events, 2, false, false, None),
        (of_events, 2, false, true, Some(1)),
        (META_SLOT, 2, false, true, None),
    ] {
        let mut bench = Bench::new();
        let job = bench.job;
        enrol(&mut bench.facts);
        let mut works = read_events(&mut bench, 1);
        if away {
            reach(&mut bench.facts, &["a", "b"]);
        }
        let event = StoredEvent {
            terms: Default::default(),
            batch: 0,
            position: 0,
            at_ms: 0,
            id: "e".into(),
            content: 0,
            raw: Bytes::from_static(b"{}"),
        };
        let bytes_of = |slot| match slot {
            META_SLOT => frame::to_postcard(&vec![(0_u64, valid)]),
            _ => frame::to_postcard(&vec![event.clone()]),
        };
        let edge = Edge::publisher("p", 0);
        let lacks =
            EdgeCoverage { edge, slots: SlotSet::one(lacked), coverage: Coverage::range(0, 1) };
        let mut refusals = 0;
        // The nodes that are asked for this slot can't; all others answer.
        while !works.is_empty() {
            for (_, attempt, slots) in std::mem::take(&mut works) {
                let (facts, out, work) = (&bench.facts, &mut bench.out, (job, attempt));
                if slots.contains(lacked) {
                    refusals += 1;
                    bench.streams.on_incomplete(
                        facts,
                        out,
                        work,
                        std::slice::from_ref(&lacks),
                        is_proof,
                    );
                    continue;
                }
                for slot in slots.iter() {
                    let (work, bytes) = ((job, attempt, slot), bytes_of(slot));
                    let next = bench.streams.on_output(facts, out, work, (0, 1), &bytes);
                    assert!(matches!(next, Next::Nothing));
                }
            }
            let sent: Vec<_> = std::iter::from_fn(|| bench.out.next()).collect();
            if let Some(answer) = sent.into_iter().last() {
                bench.answer = Some(answer);
                break;
            }
            let _ = bench.streams.handle(&bench.facts, &mut bench.out, Event::Tick);
            works = asked(&mut bench.out);
        }
        assert_eq!(refusals, 3);
        match bench.answer.take() {
            Some(Out::Send(_, PeerMessage::Answer { response, .. }, _)) => match *response {
                ClientResponse::Stream(StreamResponse::Events { next, lost, .. }) => {
                    assert_eq!((next, Some(lost)), (1, expected));
                }
                ClientResponse::Error(error) => {
                    assert_eq!((error.kind, expected), (ErrorKind::Unavailable, None));
                }
                other => panic!("{other:?}"),
            },
            _ => panic!("no answer"),
        }
    }
}

#[test]
fn an_incomplete_batch_costs_its_neighbours_no_events() {
    let mut bench = Bench::new();
    let (job, edge) = (bench.job, Edge::publisher("p", 0));
    restore(&mut bench.facts, EntryKey { job, edge, number: 1 });
    let (facts, out) = (&bench.facts, &mut outbox());
    let request = StreamRequest::Events { edge, from: 0, batches: 2 };
    let _later = bench.streams.request(facts, out, (facts.config.node, 7), job, request);
    let lacks =
        [EdgeCoverage { edge, slots: SlotSet::one(Slot(0)), coverage: Coverage::range(1, 2) }];
    for _owner in 0..3 {
        for sent in Vec::from_iter(std::iter::from_fn(|| out.next())) {
            if let Out::Send(_, PeerMessage::Work { attempt, slots, .. }, _) = sent
                && slots.contains(Slot(0))
            {
                bench.streams.on_incomplete(facts, out, (job, attempt), &lacks, true);
            }
        }
        let _ = bench.streams.handle(facts, out, Event::Tick);
    }
    // All slots are asked again, for the first batch alone.
    let slots = asked(out).into_iter().map(|(.., slots)| slots).reduce(SlotSet::or);
    assert_eq!(slots, Some(SlotSet::first(2).or(SlotSet::META)));
}

#[test]
fn a_client_that_waits_for_events_gets_an_error_when_they_do_not_come() {
    let mut bench = Bench::new();
    let refused = |out: &mut Outbox| {
        let error = std::iter::from_fn(|| out.next()).find_map(|out| match out {
            Out::Send(_, PeerMessage::Answer { response, .. }, _) => match *response {
                ClientResponse::Error(error) => Some(error.kind),
                _ => None,
            },
            _ => None,
        });
        error.unwrap()
    };
    let works = read_events(&mut bench, 1);
    let work = (bench.job, works[0].1);
    bench.streams.on_work_failed(&bench.facts, &mut bench.out, work, "too large");
    assert_eq!(refused(&mut bench.out), ErrorKind::Ended);
    read_events(&mut bench, 1);
    bench.facts.now += Duration::from_secs(60);
    let _ = bench.streams.handle(&bench.facts, &mut bench.out, Event::Tick);
    assert_eq!(refused(&mut bench.out), ErrorKind::Unavailable);
    read_events(&mut bench, 1);
    let _ = bench.streams.handle(&bench.facts, &mut bench.out, Event::Forgotten(bench.job));
    assert_eq!(refused(&mut bench.out), ErrorKind::NotFound);
}

/// The status of the bench's stream.
fn status(bench: &mut Bench) -> StreamStatus {
    let client = (("a".parse().unwrap(), 1), bench.job);
    let answer = bench.streams.request(
        &bench.facts,
        &mut bench.out,
        client.0,
        client.1,
        StreamRequest::Status,
    );
    let Answer::Now(response, _) = answer else { panic!("it is known") };
    match *response {
        ClientResponse::Stream(StreamResponse::Status(status)) => *status,
        other => panic!("the status is expected, not {other:?}"),
    }
}

#[test]
fn the_status_names_the_node_that_has_no_room_for_a_publishers_batches() {
    let mut bench = Bench::of(cortado_stream::EVENTS, Vec::new(), vec![brief(0, 0)]);
    let (job, full) = (bench.job, NotStored::Full);
    let [b, c]: [NodeId; 2] = ["b", "c"].map(|name| name.parse().unwrap());
    let refused =
        |bench: &mut Bench| status(bench).publishers[0].refused.clone().map(|refusal| refusal.node);
    let key = |edge| EntryKey { job, edge, number: 7 };
    bench.streams.on_not_stored(&bench.facts, c, key(Edge::JOB), full);
    assert_eq!(refused(&mut bench), None);
    bench.streams.on_not_stored(&bench.facts, b, key(Edge::publisher("p", 0)), full);
    assert_eq!(refused(&mut bench), Some(b));
}

#[test]
fn a_publisher_with_a_gap_has_to_be_started_again_only_if_it_is_silent() {
    let schemas = JobEntry::Schemas { set: 0, files: Vec::new() };
    let mut bench = Bench::of(cortado_stream::EVENTS, vec![schemas], vec![brief(0, 0)]);
    let key = EntryKey { job: bench.job, edge: Edge::publisher("p", 0), number: 2 };
    restore(&mut bench.facts, key);
    let has_to = |status: StreamStatus| {
        assert_eq!(status.publishers[0].beyond_gap, 1);
        status.waits_for.is_some_and(|waits| waits.contains("missing batches of p: start it again"))
    };
    assert!(!has_to(status(&mut bench)));
    bench.facts.now += Duration::from_secs(10);
    assert!(has_to(status(&mut bench)));
}

#[test]
fn the_next_generation_waits_for_the_end_of_the_last_one_unless_it_follows_it_with_newer_schemas() {
    let mut bench = Bench::of(cortado_stream::EVENTS, Vec::new(), vec![brief(0, 0)]);
    let next = |opened_ms, schema_set| {
        let name = "p".to_owned();
        Publisher { name, generation: 1, opened_ms, schema_set, ..Publisher::default() }
    };
    let client = (("a".parse().unwrap(), 1), bench.job);
    for (publisher, may) in [(next(0, 0), false), (next(9, 1), false), (next(0, 1), true)] {
        let request = StreamRequest::Open(publisher);
        let answer =
            bench.streams.request(&bench.facts, &mut bench.out, client.0, client.1, request);
        assert_eq!(matches!(answer, Answer::Record(_)), may);
    }
}

#[test]
fn readers_get_no_rounds_while_the_newest_checkpoint_is_unread() {
    let mut bench = Bench::new();
    let (job, edge) = (bench.job, Edge::output(bench.facts.config.node, 1));
    restore(&mut bench.facts, EntryKey { job, edge, number: 0 });
    let shown = |bench: &Bench| {
        let (output, stream) = ((job, "sums".to_owned()), bench.streams.all.get(&job));
        let wanted = requests::rows(&bench.facts, output, Default::default(), stream);
        wanted.runs.iter().map(|run| run.entries.len()).sum::<usize>()
    };
    assert_eq!(shown(&bench), 1);
    let checkpoint = (Edge::output(bench.facts.config.node, 2), 0);
    let floors = cortado_protocol::stream::Floors {
        before_ms: 1,
        checkpoint,
        generation: 0,
        floors: Vec::new(),
    };
    assert!(retire(&mut bench.facts, job, floors));
    assert_eq!(shown(&bench), 0, "the checkpoint may make the round void");
}
