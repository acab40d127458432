//! Slot tasks alone. Node `b` wants batches 0 and 1 of the meta slot from `a`, one of three nodes.

use cortado_protocol::entry::{Entry, Source};
use cortado_protocol::job::JobEntry;
use cortado_protocol::view::{ViewId, ViewSpec};
use cortado_protocol::{EntryKey, META_SLOT};
use cortado_views::{FoldRequest, Scope};

use super::*;
use crate::jobs::log::up_to;
use crate::outbox::Out;
use crate::storage::record::RecordRef;
use crate::streams::task::slots::FoldTask;
use crate::testing::{enrol, facts_of, node, reach, restore, sent, spec_of};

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
        let mut bench = Self { tasks: SlotTasks::new(&facts.config.memory), facts, out };
        numbers.iter().for_each(|number| bench.hold(*number));
        bench.ask(0);
        bench
    }

    fn hold(&mut self, number: u64) {
        restore(&mut self.facts, EntryKey { job: JOB, edge: Edge::table(0), number });
    }

    fn ask(&mut self, losses: u64) {
        let wanted = SlotRequest {
            job: JOB,
            slots: SlotSet::META,
            needs: up_to(&[2]),
            kind: Kind::Events(None),
        };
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
        assert!(self.tasks.fetched(&self.facts, &mut self.out, node(source), round).is_some());
    }

    fn runs(&mut self) -> bool {
        matches!(self.out.next(), Some(Out::Run(..)))
    }

    fn finish(&mut self) {
        let outputs = vec![(META_SLOT, Bytes::new())].into();
        self.tasks.on_products(&self.facts, &mut self.out, key(), 0, outputs);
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
fn a_gap_is_proof_of_a_loss_only_if_all_members_have_answered() {
    for has_answered in [false, true] {
        let mut bench = Bench::asked_with(&[0]);
        enrol(&mut bench.facts);
        bench.answer_of("b", &[]);
        if has_answered {
            bench.answer_of("c", &[]);
        } else {
            bench.fetch_from("c");
            bench.facts.now += SOURCE_PATIENCE;
            bench.tasks.tick(&bench.facts, &mut bench.out);
        }
        let Some(Out::Send(_, PeerMessage::Incomplete { .. }, tail)) = bench.out.next() else {
            panic!("the work is not given back")
        };
        assert_eq!(frame::from_postcard::<bool>(&tail).unwrap(), has_answered);
    }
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

impl Bench {
    /// This node has a stream with columns and three batches, which are these records.
    fn with_stream() -> (Self, Vec<Bytes>) {
        let (facts, out) = (facts_of(&["a", "b", "c"]), Outbox::new(1));
        let mut bench = Self { tasks: SlotTasks::new(&facts.config.memory), facts, out };
        let plan = "name = 's'\n[stream]\nid = 'i'\ntime = 't'\n[[columns]]\nname = 't'\ntype = 'timestamp'";
        let spec = JobSpec { plan_toml: plan.to_owned(), tables: Vec::new(), ..spec_of(JOB) };
        bench.apply(JobEntry::spec(Rules::V2, spec));
        bench.apply(JobEntry::schemas(Rules::V2, 0, Vec::new()));
        let records = [0, 1, 2].map(|offset: u32| {
            let key = EntryKey { job: JOB, edge: Edge::publisher("p", 0), number: offset.into() };
            let entry = Entry::new(key, Source::default(), SlotSet::first(1), &[]);
            let _ =
                bench.facts.ledger.restore(&entry.head, RecordRef { segment: 1, offset, len: 1 });
            entry.encode()
        });
        (bench, records.into())
    }

    fn apply(&mut self, entry: JobEntry) {
        self.facts.jobs.apply(JOB, Duration::ZERO, 0, entry);
    }

    /// Node `c` asks to fold a batch, in the attempt with its number. The earlier batches are near.
    fn fold(&mut self, batch: u64, views: &[ViewId], schema_set: u32) {
        let from = |first| [(Edge::publisher("p", 0), Coverage::range(first, batch + 1))].into();
        let (cut, scope, views) = (Default::default(), Scope::New { from_ms: 0 }, views.to_vec());
        let request = FoldRequest {
            cut,
            batches: from(batch),
            near: from(0),
            epochs: Default::default(),
            scope,
            views,
            schema_set,
        };
        let (kind, needs) =
            wanted_of(node("c"), Work::Views, (&[], &frame::to_postcard(&request))).unwrap();
        let wanted = SlotRequest { job: JOB, slots: SlotSet::first(1), needs, kind };
        self.tasks.start(&self.facts, &mut self.out, (node("c"), batch), wanted, 0);
    }

    fn next_fold(&mut self) -> Option<FoldTask> {
        std::iter::from_fn(|| self.out.next()).find_map(|out| {
            let Out::Run(_, task, _) = out else { return None };
            if let Task::Fold(task) = *task { Some(task) } else { None }
        })
    }
}

#[test]
fn folds_take_turns_and_locate_only_the_batches_that_the_index_lacks() {
    let (mut bench, records) = Bench::with_stream();
    bench.fold(1, &[], 0);
    let first = bench.next_fold().unwrap();
    bench.fold(2, &[], 0);
    assert!(first.entries.len() == 2 && bench.next_fold().is_none());
    let output = crate::jobs::task::execute(Task::Fold(first), &records);
    let TaskOutput::Outputs(products) = output else { panic!("{output:?}") };
    bench.tasks.on_products(&bench.facts, &mut bench.out, (node("c"), 1), 0, products);
    assert_eq!(bench.next_fold().unwrap().entries.len(), 1);
    let lost_ids = TaskOutput::Unreadable(Vec::new());
    bench.tasks.on_task(&bench.facts, &mut bench.out, (node("c"), 2), lost_ids);
    assert_eq!(bench.next_fold().unwrap().entries.len(), 3);
}

#[test]
fn a_fold_fetches_its_definitions_from_the_coordinator_and_is_given_back_if_its_view_is_dropped() {
    let ((mut bench, _), view) = (Bench::with_stream(), ViewId(5));
    bench.fold(0, &[view], 1);
    let [(to, PeerMessage::Fetch { round, ref wanted, .. })] = sent(&mut bench.out)[..] else {
        panic!("no fetch")
    };
    let numbers = [JobEntry::number_of_set(1), JobEntry::number_of_view(view)];
    assert!(to == node("c") && wanted[0].coverage.iter().eq(numbers));
    bench.apply(JobEntry::schemas(Rules::V2, 1, Vec::new()));
    bench.apply(JobEntry::View(view, ViewSpec::default()));
    bench.tasks.fetched(&bench.facts, &mut bench.out, to, round);
    assert!(bench.next_fold().is_some());
    bench.apply(JobEntry::DropView(view));
    bench.fold(1, &[view], 1);
    assert!(bench.missing().contains(numbers[1]));
}
