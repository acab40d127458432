//! Slot tasks alone. Node `b` wants batches 0 and 1 of the meta slot from `a`, one of three nodes.

use cortado_protocol::{EntryKey, META_SLOT};

use super::*;
use crate::facts::tests::facts_of;
use crate::jobs::log::up_to;
use crate::outbox::Out;
use crate::testing::{node, reach, restore, sent};

const JOB: JobId = JobId(1);

struct Bench {
    facts: Facts,
    out: Outbox,
    tasks: SlotTasks,
}

fn key() -> WorkKey {
    (node("b"), 7)
}

impl Bench {
    /// This node holds these batches, and is asked.
    fn asked_with(numbers: &[u64]) -> Self {
        let (facts, out) = (facts_of(&["a", "b", "c"]), Outbox::new(1));
        let mut bench = Self { facts, out, tasks: SlotTasks::default() };
        numbers.iter().for_each(|number| bench.hold(*number));
        bench.ask(0);
        bench
    }

    fn hold(&mut self, number: u64) {
        restore(&mut self.facts, EntryKey { job: JOB, edge: Edge::table(0), number });
    }

    fn ask(&mut self, losses: u64) {
        let wanted =
            SlotRequest { job: JOB, slots: SlotSet::META, needs: up_to(&[2]), kind: Kind::Events };
        self.tasks.start(&self.facts, &mut self.out, key(), wanted, losses);
    }

    /// Expects one fetch from this node; returns its round.
    fn fetch_from(&mut self, source: &str) -> u64 {
        match sent(&mut self.out)[..] {
            [(to, PeerMessage::Fetch { round, urgent: true, .. })] if to == node(source) => round,
            ref other => panic!("{other:?}"),
        }
    }

    /// This node is asked, and has these batches.
    fn answer_of(&mut self, source: &str, numbers: &[u64]) {
        let round = self.fetch_from(source);
        numbers.iter().for_each(|number| self.hold(*number));
        assert!(self.tasks.fetched(&self.facts, &mut self.out, node(source), round));
    }

    fn runs(&mut self) -> bool {
        matches!(self.out.next(), Some(Out::Run(..)))
    }

    fn finish(&mut self) {
        let outputs = TaskOutput::Outputs(vec![(META_SLOT, Bytes::new())]);
        self.tasks.on_task(&self.facts, &mut self.out, key(), 0, outputs);
        assert!(matches!(sent(&mut self.out)[..], [(_, PeerMessage::Output { attempt: 7, .. })]));
    }

    /// The batches that were reported to the coordinator as missing.
    fn missing(&mut self) -> Coverage {
        match &sent(&mut self.out)[..] {
            [(_, PeerMessage::Incomplete { missing, .. })] => missing[0].coverage.clone(),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn a_source_is_asked_while_it_has_more_and_work_waits_for_the_last_gap() {
    let mut bench = Bench::asked_with(&[]);
    bench.answer_of("b", &[0]);
    bench.answer_of("b", &[]);
    bench.answer_of("c", &[1]);
    assert!(bench.runs());
}

#[test]
fn batches_that_no_source_sends_are_reported_to_the_coordinator() {
    let mut bench = Bench::asked_with(&[0]);
    bench.fetch_from("b");
    bench.facts.now += SOURCE_PATIENCE;
    bench.tasks.tick(&bench.facts, &mut bench.out);
    bench.fetch_from("c");
    reach(&mut bench.facts, &["a", "b"]);
    bench.tasks.after_change(&bench.facts, &mut bench.out);
    assert_eq!(bench.missing(), Coverage::range(1, 2));
    assert!(!bench.tasks.is_busy());
}

#[test]
fn work_with_a_gap_is_given_back_when_the_disk_is_full() {
    let mut bench = Bench::asked_with(&[1]);
    bench.fetch_from("b");
    bench.tasks.without_room(&bench.facts, &mut bench.out, JOB);
    assert_eq!(bench.missing(), Coverage::range(0, 1));
}

#[test]
fn work_is_done_again_only_if_its_outputs_may_be_lost() {
    let mut bench = Bench::asked_with(&[0, 1]);
    assert!(bench.runs());
    bench.ask(0);
    assert!(!bench.runs(), "it runs already");
    bench.finish();
    bench.ask(0);
    assert!(!bench.runs(), "its outputs are on their way");
    bench.ask(1);
    assert!(bench.runs());
}

#[test]
fn nothing_stays_of_a_job_that_is_done() {
    let mut bench = Bench::asked_with(&[0, 1]);
    bench.finish();
    bench.tasks.forget(JOB);
    assert!(bench.tasks.sent.is_empty());
}
