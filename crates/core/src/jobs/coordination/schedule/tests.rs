//! The schedule alone. Node `a` of three coordinates a job with the stages scan (0), fold (1) and merge (2).

use cortado_protocol::Rules;
use cortado_protocol::job::JobSpec;

use super::*;
use crate::testing::{facts_of, node, own_jobs, reach, sent, spec_of};

const MIB: u64 = 1 << 20;

/// A request for a task.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Asked {
    node: NodeId,
    id: u64,
    stage: u8,
    partitions: SlotSet,
}

struct Bench {
    facts: Facts,
    out: Outbox,
    schedule: Schedule,
}

impl Bench {
    /// Each of three slots has so many bytes.
    fn with(bytes: u64) -> Self {
        Self::of(facts_of(&["a", "b", "c"]), 0, 3, bytes)
    }

    /// One of the jobs that the first of so many nodes coordinates. Each of 64 slots has so many bytes.
    fn among(nodes: usize, job: usize, bytes: u64) -> Self {
        let names: Vec<_> = (0..nodes).map(|at| format!("n{at:02}")).collect();
        let mut facts = facts_of(&names.iter().map(String::as_str).collect::<Vec<_>>());
        facts.config.slots = 64;
        Self::of(facts, job, 64, bytes)
    }

    fn of(facts: Facts, job: usize, slots: u8, bytes: u64) -> Self {
        let spec = spec_of(own_jobs(&facts).nth(job).unwrap());
        let spec =
            JobSpec { plan_toml: spec.plan_toml.clone() + "group_by = ['n']", slots, ..spec };
        let plan = Arc::new(BoundPlan::new(spec, Rules::V2).unwrap());
        let mut schedule = Schedule::new(&facts, plan, vec![3]);
        schedule.stored[0] = vec![bytes; slots.into()];
        Self { facts, out: Outbox::new(1), schedule }
    }

    /// The requests for new attempts.
    fn asked(&mut self) -> Vec<Asked> {
        let known = self.schedule.attempts.keys().copied().collect::<Vec<_>>();
        self.schedule.advance(&self.facts, &mut self.out);
        let asked = |(node, message)| match message {
            PeerMessage::Work {
                attempt: id, slots: partitions, work: Work::Stage(stage), ..
            } => Asked { node, id, stage, partitions },
            other => panic!("{other:?}"),
        };
        sent(&mut self.out)
            .into_iter()
            .map(asked)
            .filter(|asked| !known.contains(&asked.id))
            .collect()
    }

    /// These tasks make so many bytes for each partition of the next stage.
    fn compute(&mut self, tasks: &[Asked], bytes: u64) {
        for Asked { id, stage, .. } in tasks {
            let made = self.schedule.all.iter().map(|partition| Exchanged {
                to: stage + 1,
                partition,
                rows: 1,
                bytes,
            });
            self.schedule.computed(self.facts.now, *id, made.collect());
        }
    }

    /// All three nodes have scanned, and fold.
    fn folding() -> (Self, Vec<Asked>, Vec<Asked>) {
        let mut bench = Self::with(100 * MIB);
        let scans = bench.asked();
        bench.compute(&scans, MIB);
        let folds = bench.asked();
        assert_eq!(
            (places(&scans), places(&folds)),
            ("a0 b0 c0".to_owned(), "a1 b1 c1".to_owned())
        );
        (bench, scans, folds)
    }

    fn lose(&mut self, name: &str, others: &[&str]) {
        reach(&mut self.facts, others);
        self.schedule.give_up_of(|lost| lost == node(name));
    }
}

/// Node and stage of each request.
fn places(asked: &[Asked]) -> String {
    asked.iter().map(|asked| format!("{}{}", asked.node, asked.stage)).collect::<Vec<_>>().join(" ")
}

#[test]
fn a_small_job_stays_on_its_coordinator() {
    let mut bench = Bench::with(1_000);
    for expected in ["a0", "a1", "a2"] {
        let asked = bench.asked();
        assert_eq!((places(&asked).as_str(), asked[0].partitions), (expected, SlotSet::first(3)));
        assert_eq!(bench.asked(), [], "the next stage waits");
        bench.compute(&asked, 100);
    }
}

#[test]
fn no_owner_scans_more_slots_than_its_share() {
    for (nodes, share) in [(3, 22), (12, 6), (48, 2)] {
        for job in 0..20 {
            let mut bench = Bench::among(nodes, job, 10 * MIB);
            let (scans, placement) = (bench.asked(), bench.facts.placement(bench.schedule.job));
            assert!(
                scans
                    .iter()
                    .all(|scan| placement.slots_of(scan.node).contains_all(scan.partitions))
            );
            let slots = scans.iter().map(|scan| scan.partitions.len());
            assert_eq!(
                (slots.clone().sum(), slots.max()),
                (64, Some(share)),
                "{nodes} nodes, job {job}"
            );
        }
    }
}

#[test]
fn a_stage_that_needs_few_nodes_takes_those_that_have_done_least() {
    for job in 0..20 {
        let mut bench = Bench::among(12, job, 10 * MIB);
        let mut scans = bench.asked();
        bench.compute(&scans, 3 << 10);
        let folds = bench.asked();
        assert_eq!(folds.len(), 3);
        scans.sort_by_key(|scan| scan.partitions.len());
        let folding = scans.iter().filter(|scan| folds.iter().any(|fold| fold.node == scan.node));
        let slots = |scan: &Asked| scan.partitions.len();
        assert!(folding.map(slots).eq(scans[..3].iter().map(slots)), "job {job}");
    }
}

#[test]
fn only_what_a_lost_node_had_is_computed_again() {
    let (mut bench, scans, folds) = Bench::folding();
    bench.compute(&folds[..2], 10);
    bench.lose("c", &["a", "b"]);
    for lost in [scans[2], folds[2]] {
        let again = bench.asked();
        assert_eq!(
            again.iter().map(|task| (task.stage, task.partitions)).collect::<Vec<_>>(),
            [(lost.stage, lost.partitions)]
        );
        bench.compute(&again, 10);
    }
    assert_eq!(places(&bench.asked()), "a2");
}

#[test]
fn a_lost_output_that_no_task_needs_is_not_computed_again() {
    let (mut bench, scans, folds) = Bench::folding();
    bench.compute(&folds, 10);
    bench.schedule.attempts.remove(&scans[1].id);
    assert_eq!(places(&bench.asked()), "a2");
}

#[test]
fn a_consumer_that_is_cut_off_from_a_producer_is_replaced_and_a_producer_that_no_one_reaches_too() {
    let (mut bench, scans, folds) = Bench::folding();
    bench.schedule.input_silent(node("a"), folds[1].id, scans[2].id);
    let again = bench.asked();
    assert!(
        again.iter().all(|task| task.stage == 1 && task.node != node("b")) && !again.is_empty(),
        "{again:?}"
    );
    bench.schedule.input_silent(node("a"), folds[0].id, scans[2].id);
    assert_eq!(places(&bench.asked()), "a0");
}

#[test]
fn a_slow_task_gets_one_backup_and_the_first_to_end_counts() {
    let mut bench = Bench::with(100 * MIB);
    let scans = bench.asked();
    bench.facts.now += Duration::from_secs(1);
    bench.compute(&scans[..2], 10);
    bench.facts.now += Duration::from_secs(5);
    assert_eq!(bench.asked(), []);
    bench.facts.now += SLOW_AFTER;
    let backup = bench.asked();
    assert_eq!((places(&backup).as_str(), backup[0].partitions), ("a0", scans[2].partitions));
    bench.facts.now += Duration::from_secs(3_600);
    assert_eq!(bench.asked(), []);
    bench.compute(&[backup[0], scans[2]], 10);
    assert_eq!(bench.schedule.finished(0).count(), 3);
    assert!(!bench.schedule.has(scans[2].id));
}

#[test]
fn no_backup_starts_before_a_task_of_its_stage_has_ended_but_a_lost_task_is_replaced() {
    let (mut bench, scans, _) = Bench::folding();
    bench.facts.now += Duration::from_secs(3_600);
    assert_eq!(bench.asked(), []);
    bench.lose("c", &["a", "b"]);
    let again = bench.asked();
    assert_eq!((places(&again).as_str(), again[0].partitions), ("a0", scans[2].partitions));
    bench.compute(&again, MIB);
    assert_eq!(places(&bench.asked()), "b1");
}

#[test]
fn the_first_of_many_long_tasks_to_end_makes_no_other_slow() {
    let took = Duration::from_secs(600);
    let mut bench = Bench::among(12, 0, 10 * MIB);
    let scans = bench.asked();
    bench.facts.now += took;
    bench.compute(&scans[..1], 10);
    bench.facts.now += 5 * took;
    assert_eq!(bench.asked(), []);
    bench.facts.now += SLOW_AFTER;
    assert_ne!(bench.asked(), []);
}

#[test]
fn a_batch_is_missing_only_when_all_owners_of_its_slot_lack_it() {
    let mut bench = Bench::with(1_000);
    let mut answers = Vec::new();
    for _ in 0..3 {
        let scan =
            bench.asked().into_iter().find(|task| task.partitions.contains(Slot(1))).unwrap();
        answers.push((
            scan.node.to_string(),
            bench.schedule.incomplete(&bench.facts, scan.id, SlotSet::one(Slot(1))).unwrap(),
        ));
    }
    assert_eq!(
        answers.iter().map(|(_, is_last)| *is_last).collect::<Vec<_>>(),
        [false, false, true]
    );
    assert_eq!(answers.iter().map(|(node, _)| node).collect::<BTreeSet<_>>().len(), 3);
}

#[test]
fn an_output_that_has_moved_to_the_coordinator_outlasts_its_worker() {
    let (mut bench, _, folds) = Bench::folding();
    bench.compute(&folds, 10);
    bench.schedule.moved(folds[2].id, node("a"));
    bench.lose("c", &["a", "b"]);
    assert_eq!(places(&bench.asked()), "a2");
}
