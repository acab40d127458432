//! The exchange alone. Coordinator `c` has asked node `a` for a task whose only producer is on `b`.

use cortado_protocol::Rules;

use super::*;
use crate::jobs::log::BoundPlan;
use crate::outbox::Out;
use crate::testing::{facts_of, node, spec_of};

const JOB: JobId = JobId(1);
const PRODUCER: u64 = 3;

struct Bench {
    facts: Facts,
    out: Outbox,
    exchange: Exchange,
}

fn key() -> WorkKey {
    (node("c"), 7)
}

impl Bench {
    /// More than 100 bytes are too many for its memory.
    fn pulling() -> Self {
        let mut facts = facts_of(&["a", "b", "c"]);
        (facts.config.memory.outputs, facts.config.memory.output_part) = (200, 60);
        let (mut out, mut exchange) = (Outbox::new(1), Exchange::default());
        let plan = Arc::new(BoundPlan::new(spec_of(JOB), Rules::V2).unwrap());
        let stage = plan.stages().last();
        let task = StageTask {
            loans: Vec::new(),
            plan,
            ends: vec![0],
            stage,
            partitions: SlotSet::first(4),
        };
        exchange.start(&facts, &mut out, key(), task, &[(node("b"), PRODUCER)]);
        let mut bench = Self { facts, out, exchange };
        assert_eq!(bench.did(), "pull 0");
        bench
    }

    /// What was sent or run since the last call.
    fn did(&mut self) -> String {
        let did = |out| match out {
            Out::Send(_, PeerMessage::Stage(_, StageMessage::Pull { part, .. }), _) => {
                format!("pull {}", part.at)
            }
            Out::Send(_, PeerMessage::Stage(_, StageMessage::Starved { cause, .. }), _) => {
                format!("{cause:?}")
            }
            Out::Send(_, PeerMessage::WorkFailed { message, .. }, _) => message,
            Out::Run(_, task, _) => task.name().to_owned(),
            _ => panic!("nothing else happens"),
        };
        std::iter::from_fn(|| self.out.next()).map(did).collect::<Vec<_>>().join(", ")
    }

    fn part(&mut self, at: u64, len: Option<u64>) -> String {
        let part = PieceAt { coordinator: key().0, producer: PRODUCER, consumer: key().1, at };
        self.exchange.on_part(&self.facts, &mut self.out, (part, len), vec![0; 60].into());
        self.did()
    }

    fn wait(&mut self, seconds: u64) -> String {
        self.facts.now += Duration::from_secs(seconds);
        self.exchange.tick(&self.facts, &mut self.out);
        self.did()
    }

    fn evicted(&mut self, output: TaskOutput) -> String {
        self.exchange.on_evicted(&self.facts, &mut self.out, key(), output);
        self.did()
    }
}

#[test]
fn a_part_counts_once_and_nothing_is_pulled_while_memory_is_full() {
    let mut bench = Bench::pulling();
    assert_eq!(bench.part(0, Some(180)), "pull 60");
    assert_eq!(bench.part(0, Some(180)), "");
    assert_eq!(bench.part(60, Some(180)), "scratch");
    assert_eq!((bench.wait(3), bench.exchange.bytes()), (String::new(), 120));
    assert_eq!(bench.evicted(TaskOutput::Evicted), "pull 120");
    assert_eq!(bench.part(120, Some(180)), "merge");
    assert_eq!((bench.exchange.end(key()), bench.exchange.bytes()), (Some(JOB), 0));
}

#[test]
fn a_full_disk_fails_the_task_that_takes_the_memory() {
    let mut bench = Bench::pulling();
    bench.part(0, Some(180));
    bench.part(60, Some(180));
    assert_eq!(
        bench.evicted(TaskOutput::Failed("the disk is full".to_owned())),
        "the disk is full"
    );
    assert!(!bench.exchange.is_busy() && bench.exchange.bytes() == 0);
}

#[test]
fn the_coordinator_learns_of_a_producer_that_is_silent_or_has_lost_its_output() {
    let mut bench = Bench::pulling();
    assert_eq!([1, 1, 5].map(|seconds| bench.wait(seconds)), ["", "pull 0", "Silent(3)"]);
    assert_eq!(Bench::pulling().part(0, None), "Gone(3)");
}

#[test]
fn a_task_ends_when_its_coordinator_leaves_it_out_or_is_silent() {
    let mut bench = Bench::pulling();
    bench.exchange.retain(&bench.facts, (node("b"), JOB), &[]);
    bench.exchange.retain(&bench.facts, (node("c"), JOB), &[key().1]);
    assert!(bench.exchange.is_busy());
    bench.exchange.retain(&bench.facts, (node("c"), JOB), &[]);
    assert!(!bench.exchange.is_busy());

    let mut bench = Bench::pulling();
    bench.part(0, Some(60));
    bench.wait(UNWANTED_AFTER.as_secs());
    assert_eq!(bench.exchange.end(key()), None);
}
