//! Coordination alone: what each phase of a job waits for, and how a coordinator goes on after a
//! failure.

use cortado_engine::Run;
use cortado_engine::stages::Merged;
use cortado_protocol::job::Manifest;
use cortado_protocol::peer::{Admission, EdgeCoverage, PeerMessage};
use cortado_protocol::{Coverage, Slot};

use super::*;
use crate::jobs::log::job_entry;
use crate::jobs::progress::Step;
use crate::outbox::Out;
use crate::testing::{facts_of, node, own_jobs, reach, restore, sent, spec_of};

/// Requests for tasks: the worker, the attempt and the slots.
type Asked = (NodeId, u64, SlotSet);

/// Node `a` of three, the coordinator of a job with two batches.
struct Bench {
    facts: Facts,
    out: Outbox,
    coordination: Coordination,
    job: JobId,
}

impl Bench {
    /// The job has no place in the queue yet, and this node has so many of its batches.
    fn with(batches: u64) -> Self {
        let mut facts = facts_of(&["a", "b", "c"]);
        facts.now = Duration::from_secs(10);
        let job = own_jobs(&facts).next().unwrap();
        let end = JobEntry::TableEnd { table: 0, batches: 2 };
        for entry in [JobEntry::Spec(spec_of(job)), end] {
            facts.jobs.apply(job, facts.now, 0, entry);
        }
        (0..batches).for_each(|number| restore(&mut facts, batch(job, number)));
        Self { facts, out: Outbox::new(1), coordination: Coordination::default(), job }
    }

    /// The job has a place and all its batches, and each node scans some of them.
    fn scanning() -> Self {
        let mut bench = Self::with(2);
        bench.facts.config.memory.task = 0;
        assert!(matches!(bench.drive(), Next::Nothing));
        bench.admit(0);
        bench
    }

    fn drive(&mut self) -> Next {
        self.coordination.drive(&self.facts, &mut self.out, self.job)
    }

    fn admit(&mut self, place: u32) {
        let next = self.coordination.on_admitted(&self.facts, &mut self.out, self.job, place);
        assert!(matches!(next, Next::Nothing));
    }

    fn change_members(&mut self) -> Next {
        self.coordination.after_change(&self.facts, &mut self.out, self.job)
    }

    /// The requests that were sent to workers since the last call.
    fn asked(&mut self) -> Vec<Asked> {
        let asked = |(to, message)| match message {
            PeerMessage::Work { attempt, slots, .. } => Some((to, attempt, slots)),
            _ => None,
        };
        sent(&mut self.out).into_iter().filter_map(asked).collect()
    }

    /// The scans and the merge end, and then the last task computes this.
    fn compute(&mut self, output: TaskOutput) -> Next {
        for (_, attempt, _) in self.asked() {
            self.coordination.on_computed(
                &self.facts,
                &mut self.out,
                (self.job, attempt),
                Vec::new(),
                false,
            );
        }
        let [(_, merge, _)] = self.asked()[..] else { panic!("one task merges") };
        let merged = Merged::default();
        self.coordination.on_merged(&self.facts, &mut self.out, (self.job, merge), merged);
        assert!(matches!(self.out.next(), Some(Out::Run(_, _, Purpose::Coordinate(_)))));
        self.coordination.on_task(&self.facts, &mut self.out, self.job, output)
    }

    fn progress(&self) -> Progress {
        self.coordination.progress(&self.facts, self.job).unwrap()
    }

    fn manifest_key(&self) -> EntryKey {
        EntryKey { job: self.job, edge: Edge::JOB, number: JobEntry::MANIFEST }
    }
}

fn batch(job: JobId, number: u64) -> EntryKey {
    EntryKey { job, edge: Edge::table(0), number }
}

fn all(asked: &[Asked]) -> SlotSet {
    asked.iter().fold(SlotSet::EMPTY, |all, (.., slots)| all.or(*slots))
}

fn done(chunks: u64) -> Manifest {
    Manifest::Done { files: Vec::new(), chunks, hash: 7, tables: Vec::new() }
}

fn replicated(next: Next) -> Vec<Entry> {
    match next {
        Next::Replicate(entries) => entries,
        _ => panic!("entries are written"),
    }
}

#[test]
fn the_scan_begins_once_the_job_has_a_place_and_this_node_all_summaries() {
    let mut bench = Bench::with(1);
    bench.admit(1);
    assert!(matches!(bench.drive(), Next::Nothing));
    bench.facts.now += QUIET_BEFORE_GATHER;
    assert!(matches!(bench.drive(), Next::Nothing), "it has no place");
    let next = bench.coordination.on_admitted(&bench.facts, &mut bench.out, bench.job, 0);
    let Next::Gather { attempt, ends, .. } = next else { panic!("the other batch is fetched") };
    assert_eq!(ends, [2]);
    assert!(matches!(bench.drive(), Next::Nothing));
    assert!(bench.asked().is_empty());
    restore(&mut bench.facts, batch(bench.job, 1));
    let _ = bench.coordination.on_gathered(&bench.facts, &mut bench.out, bench.job, attempt);
    assert_eq!(all(&bench.asked()), SlotSet::first(4));
}

#[test]
fn the_manifest_is_written_after_all_chunks_and_published_once_it_is_durable_too() {
    let mut bench = Bench::scanning();
    let chunks = chunks_in_flight(&bench.facts) + 4;
    let result = TaskOutput::Results(
        done(chunks as u64),
        (0..chunks as u64)
            .map(|number| (EntryKey { job: bench.job, edge: Edge::RESULT, number }, Run::default()))
            .collect(),
    );
    let mut written = VecDeque::from(replicated(bench.compute(result)));
    assert_eq!(written.len(), chunks_in_flight(&bench.facts));
    for _ in 0..chunks {
        let key = written.pop_front().unwrap().head.key;
        assert_eq!(key.edge, Edge::RESULT);
        written.extend(replicated(bench.coordination.entry_durable(
            &bench.facts,
            &mut bench.out,
            key,
        )));
    }
    let manifest = job_entry(&written.pop_front().unwrap()).unwrap();
    assert_eq!(manifest, JobEntry::Manifest(done(chunks as u64)));
    // This node has it, but perhaps no other one.
    bench.facts.jobs.apply(bench.job, bench.facts.now, 0, manifest);
    assert!(matches!(bench.drive(), Next::Nothing));
    let key = bench.manifest_key();
    assert!(matches!(
        bench.coordination.entry_durable(&bench.facts, &mut bench.out, key),
        Next::Nothing
    ));
    assert!(matches!(bench.drive(), Next::Ended { news: true, freed: true, .. }));
    assert!(matches!(bench.drive(), Next::Ended { news: false, freed: false, .. }));
}

#[test]
fn a_result_that_does_not_match_its_batches_is_computed_again_and_the_third_one_fails_the_job() {
    let mut bench = Bench::scanning();
    let wrong = || TaskOutput::Mismatch("a row is missing".to_owned());
    for _ in 1..MISMATCHES {
        assert!(matches!(bench.compute(wrong()), Next::Nothing));
        bench.facts.now += RETRY_AFTER;
        assert!(matches!(bench.drive(), Next::Nothing));
    }
    let written = replicated(bench.compute(wrong()));
    let Some(JobEntry::Failure(message)) = job_entry(&written[0]) else { panic!("it fails") };
    assert!(message.contains("a row is missing"), "{message}");
}

#[test]
fn a_batch_is_asked_of_the_client_when_no_owner_of_its_slot_has_it() {
    let mut bench = Bench::scanning();
    let (job, slot, key) = (bench.job, Slot(0), batch(bench.job, 1));
    let lost =
        EdgeCoverage { edge: key.edge, slots: SlotSet::one(slot), coverage: Coverage::range(1, 2) };
    let mut owners: Vec<_> = bench.facts.placement(job).owners(slot).collect();
    while !owners.is_empty() {
        assert!(bench.progress().missing.is_empty());
        let asked = bench.asked().into_iter().find(|(.., slots)| slots.contains(slot));
        let (worker, attempt, _) = asked.unwrap();
        assert_eq!(owners.extract_if(.., |owner| *owner == worker).count(), 1);
        let (facts, out) = (&bench.facts, &mut bench.out);
        let missing = std::slice::from_ref(&lost);
        let next = bench.coordination.on_incomplete(facts, out, job, attempt, missing);
        assert_eq!(matches!(next, Next::News(_)), owners.is_empty());
    }
    assert_eq!(bench.progress().missing, [lost]);
    // The client has sent it again.
    let next = bench.coordination.appended(&bench.facts, &mut bench.out, key);
    assert!(matches!(next, Next::Nothing) && bench.progress().missing.is_empty());
    bench.facts.now += RETRY_AFTER;
    assert!(matches!(bench.drive(), Next::Nothing));
    assert!(all(&bench.asked()).contains(slot));
}

#[test]
fn slots_of_a_worker_that_is_gone_or_ill_are_asked_of_the_others() {
    for is_ill in [false, true] {
        let mut bench = Bench::scanning();
        let asked = bench.asked();
        let (lost, _, slots) = asked.into_iter().find(|(worker, ..)| *worker != node("a")).unwrap();
        let left = ["a", "b", "c"].into_iter().filter(|name| *name != lost.as_str());
        reach(&mut bench.facts, &left.collect::<Vec<_>>());
        if is_ill {
            // It answers, but its disk hangs, for example.
            let (reachable, ill) = (["a", "b", "c"].map(node).to_vec(), vec![lost]);
            let members = bench.facts.members.clone();
            bench.facts.set_members(crate::Members { reachable, ill, ..members });
        }
        assert!(matches!(bench.change_members(), Next::Nothing));
        let again = bench.asked();
        assert_eq!(all(&again), slots);
        assert!(again.iter().all(|(worker, ..)| *worker != lost));
    }
}

#[test]
fn a_node_that_coordinates_a_job_no_more_resigns_and_begins_anew_when_it_is_back() {
    let mut bench = Bench::scanning();
    assert!(matches!(bench.progress().step, Step::Stages(..)));
    reach(&mut bench.facts, &["b", "c"]);
    assert!(matches!(bench.change_members(), Next::Resigned(job) if job == bench.job));
    assert!(matches!(bench.change_members(), Next::Nothing));
    reach(&mut bench.facts, &["a", "b", "c"]);
    assert!(matches!(bench.change_members(), Next::Nothing));
    let progress = bench.progress();
    assert_eq!((progress.place, progress.step), (None, Step::Collect));
}

/// Another node may have published it already.
#[test]
fn a_manifest_that_could_not_be_stored_is_written_again_unchanged_if_it_is_in_a_log() {
    for is_known in [true, false] {
        let mut bench = Bench::scanning();
        let written = replicated(bench.compute(TaskOutput::Results(done(0), Vec::new())));
        let manifest = job_entry(&written[0]).unwrap();
        if is_known {
            bench.facts.jobs.apply(bench.job, bench.facts.now, 0, manifest.clone());
        }
        let error = ClientError::unavailable("too few replicas");
        let next = bench.coordination.entry_failed(&bench.facts, bench.manifest_key(), &error);
        if is_known {
            assert_eq!(job_entry(&replicated(next)[0]), Some(manifest));
        } else {
            assert!(matches!(next, Next::Nothing));
            assert_eq!(bench.progress().step, Step::Collect, "it is computed again");
        }
    }
}

#[test]
fn a_job_ends_although_other_nodes_have_another_failure_of_it() {
    let mut bench = Bench::scanning();
    let written = replicated(bench.compute(TaskOutput::Failed("more than 64 MiB".to_owned())));
    bench.facts.jobs.apply(bench.job, bench.facts.now, 0, job_entry(&written[0]).unwrap());
    let error = ClientError::conflict("another entry has this number");
    let next = bench.coordination.entry_failed(&bench.facts, written[0].head.key, &error);
    assert!(matches!(next, Next::Nothing), "it is not written again");
    let _ = bench.drive();
    assert_eq!(bench.progress().step, Step::Ended);
}

#[test]
fn a_mapper_is_answered_once_the_job_has_a_place_and_a_running_job_keeps_its_own() {
    let mut bench = Bench::with(0);
    let answers = |bench: &mut Bench| {
        let answer = |(to, message)| match message {
            PeerMessage::JobIs { admission, .. } => Some((to, admission)),
            _ => None,
        };
        sent(&mut bench.out).into_iter().filter_map(answer).collect::<Vec<_>>()
    };
    let ask = |bench: &mut Bench| {
        let (facts, out, mapper) = (&bench.facts, &mut bench.out, node("b"));
        let next = bench.coordination.on_job_wanted(facts, out, mapper, bench.job, 7);
        assert!(matches!(next, Next::Nothing));
    };
    ask(&mut bench);
    assert_eq!(answers(&mut bench), []);
    bench.admit(3);
    assert_eq!(answers(&mut bench), [(node("b"), Admission::Queued { position: 3 })]);
    bench.admit(0);
    bench.admit(5);
    ask(&mut bench);
    assert_eq!(answers(&mut bench), [(node("b"), Admission::Running(cortado_protocol::Rules::V1))]);
}

#[test]
fn the_result_of_one_coordinator_wins_over_the_failure_of_another() {
    let written =
        replicated(Bench::scanning().compute(TaskOutput::Failed("the disk is full".to_owned())));
    let (failure, result) = (job_entry(&written[0]).unwrap(), JobEntry::Manifest(done(0)));
    assert_ne!(failure.number(), result.number(), "a log holds both");
    for [first, second] in [[&failure, &result], [&result, &failure]] {
        let mut log = JobLog::default();
        log.apply(first.clone(), 0);
        assert_eq!(
            (log.outcome().as_ref(), log.may_end_otherwise()),
            (Some(first), *first == failure)
        );
        log.apply(second.clone(), 0);
        assert!(log.is_done() && !log.may_end_otherwise());
    }
}
