//! Folds for views and scans for queries, against a plain model of deduplication.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use cortado_engine::view::View;
use cortado_engine::{MemoryScratch, Scratch, ScratchError, ScratchFile};
use cortado_protocol::view::BatchSet;
use cortado_protocol::{Rules, SlotSet};
use cortado_stream::{Batch, Cut, SlotIds, Worker, stored_events};
use cortado_views::recount::KeptEvents;
use cortado_views::{FoldRequest, Folded, Partial, Scope, fold_views};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use crate::stream::{States, Stream, rows};

const HORIZON_MS: i64 = 1_500;
const ALL_NEW: Scope = Scope::New { from_ms: i64::MIN };

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Event {
    id: u8,
    at_ms: i64,
    value: u8,
}

/// A disk that gives wrong bytes for one of so many reads.
struct Flaky<T> {
    inner: T,
    reads: Arc<AtomicUsize>,
    period: usize,
}

impl Scratch for Flaky<MemoryScratch> {
    fn create(&self) -> Result<Arc<dyn ScratchFile>, ScratchError> {
        Ok(Arc::new(Flaky {
            inner: self.inner.create()?,
            reads: Arc::clone(&self.reads),
            period: self.period,
        }))
    }
}

impl ScratchFile for Flaky<Arc<dyn ScratchFile>> {
    fn write(&self, at: u64, bytes: &[u8]) -> Result<(), ScratchError> {
        self.inner.write(at, bytes)
    }

    fn read(&self, at: u64, into: &mut [u8]) -> Result<(), ScratchError> {
        self.inner.read(at, into)?;
        into[0] ^=
            u8::from((self.reads.fetch_add(1, Ordering::Relaxed) + 1).is_multiple_of(self.period));
        Ok(())
    }
}

struct Owner {
    stream: Stream,
    view: View,
    ids: SlotIds,
    disk: Flaky<MemoryScratch>,
    memory: usize,
}

impl Owner {
    fn new(query: &str) -> Self {
        let stream = Stream::create(&format!(
            "(i bigint, t timestamp FORMAT 'unix_ms', ms bigint AS (t), v bigint, PRIMARY KEY (i)) \
             WITH (time = 't', pane = '1s', horizon = '{HORIZON_MS}ms')"
        ));
        let stream = stream.unwrap();
        let disk = Flaky {
            inner: MemoryScratch::new(usize::MAX),
            reads: Arc::default(),
            period: usize::MAX,
        };
        Self { view: stream.view(query), stream, ids: SlotIds::default(), disk, memory: usize::MAX }
    }

    fn send(&mut self, publisher: u8, events: &[Event]) -> Batch {
        let line =
            |Event { id, at_ms, value }: &Event| format!(r#"{{"i":{id},"t":{at_ms},"v":{value}}}"#);
        self.stream
            .send(&publisher.to_string(), &Vec::from_iter(events.iter().map(line)).join("\n"))
            .0
    }

    fn fold(&mut self, batches: &[Batch], near: &[Batch], scope: Scope) -> Vec<Folded> {
        let [batches, near] = [batches, near].map(|batches| {
            let mut set = BatchSet::new();
            batches
                .iter()
                .for_each(|(edge, number)| _ = set.entry(*edge).or_default().insert(*number));
            set
        });
        let request = FoldRequest {
            cut: Cut::default(),
            batches,
            near,
            epochs: Default::default(),
            scope,
            views: Vec::new(),
            schema_set: 0,
        };
        let Self { stream, view, ids, disk, memory } = self;
        let batches = stream.read();
        let worker = Worker::new(SlotSet::first(stream.slots), &batches, ids, disk);
        let worker = Worker { memory: *memory, ids_memory: *memory, ..worker };
        let answers =
            fold_views(&stream.plan, &stream.columns(), &[view], &request, worker).unwrap();
        answers.iter().map(|(_, answer)| Folded::decode(answer).unwrap()).collect()
    }
}

fn partials(answers: &[Folded]) -> Vec<Partial<'_>> {
    let mut all = Vec::new();
    for mut rest in answers.iter().map(|answer| &answer.views[0].partials[..]) {
        while !rest.is_empty() {
            let partial;
            (partial, rest) = postcard::take_from_bytes(rest).unwrap();
            all.push(partial);
        }
    }
    all
}

/// What a coordinator makes of the answers, by pane.
#[derive(Default)]
struct Panes {
    /// Counted events, duplicates and conflicts.
    counts: BTreeMap<i64, [i64; 3]>,
    states: BTreeMap<i64, States>,
}

impl Panes {
    /// Returns the panes that have to be folded again.
    fn add(&mut self, answers: &[Folded]) -> BTreeSet<i64> {
        for (pane, change) in answers.iter().flat_map(|answer| &answer.counts) {
            let sums = self.counts.entry(*pane).or_default();
            *sums =
                [sums[0] + change.counted, sums[1] + change.duplicates, sums[2] + change.conflicts];
        }
        for partial in partials(answers).into_iter().filter(|partial| !partial.state.is_empty()) {
            self.states
                .entry(partial.pane)
                .or_default()
                .entry(partial.key.to_vec())
                .or_default()
                .push(partial.state.to_vec());
        }
        let displaced: BTreeSet<_> =
            answers.iter().flat_map(|answer| &answer.displaced).copied().collect();
        self.states.retain(|pane, _| !displaced.contains(pane));
        displaced
    }
}

/// A row for each event that counts.
const EVENTS: &str = "SELECT i, ms, v, count(*) AS n FROM s GROUP BY ALL";

/// The counts of each pane, and the rows of [`EVENTS`].
fn model(
    batches: &BTreeMap<Batch, &[Event]>,
    from_ms: i64,
) -> (BTreeMap<i64, [i64; 3]>, Vec<String>) {
    let mut events: Vec<_> = batches.values().copied().flatten().collect();
    events.sort_by_key(|event| event.at_ms);
    let (mut counts, mut rows) = (BTreeMap::<_, [i64; 3]>::new(), Vec::new());
    for (at, event) in events.iter().enumerate().filter(|(_, event)| event.at_ms >= from_ms) {
        let Event { id, at_ms, value } = **event;
        let original = events[..at]
            .iter()
            .find(|earlier| earlier.id == id && at_ms - earlier.at_ms <= HORIZON_MS);
        let outcome = original.map_or(0, |original| if original == event { 1 } else { 2 });
        counts.entry(at_ms / 1_000 * 1_000).or_default()[outcome] += 1;
        rows.extend(
            original.is_none().then(|| format!(r#""i":{id},"ms":{at_ms},"v":{value},"n":1"#)),
        );
    }
    rows.sort();
    (counts, rows)
}

fn events() -> impl Strategy<Value = Vec<Event>> {
    let id = prop_oneof![Just(0), 0..12_u8];
    vec(
        (id, 0..14_i64, 0..2_u8).prop_map(|(id, step, value)| Event {
            id,
            at_ms: 500 * step,
            value,
        }),
        0..8,
    )
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn every_cut_has_the_events_of_the_model_with_any_memory_and_disk(
        rounds in vec(vec((0..3_u8, events()), 1..4), 1..12),
        memory in prop::sample::select(vec![0, 4_000, usize::MAX]),
        disk in prop::sample::select(vec![0, 1_000, usize::MAX]),
        period in prop::sample::select(vec![1, 17, usize::MAX]),
        from_ms in prop::sample::select(vec![i64::MIN, 2_000]),
        is_ahead: bool,
    ) {
        let disk = Flaky { inner: MemoryScratch::new(disk), reads: Arc::default(), period };
        let (mut owner, mut roomy) = (Owner { memory, disk, ..Owner::new(EVENTS) }, Owner::new(EVENTS));
        let all = Vec::from_iter(rounds.iter().flatten().map(|(by, events)| owner.send(*by, events)));
        roomy.stream.batches.clone_from(&owner.stream.batches);
        if is_ahead {
            owner.fold(&all, &all, ALL_NEW);
        }
        let (mut cut, mut panes) = (BTreeMap::new(), Panes::default());
        for round in &rounds {
            let near = &all[..cut.len() + round.len()];
            let new = &near[cut.len()..];
            cut.extend(new.iter().zip(round).map(|(batch, (_, events))| (*batch, &events[..])));
            let answers = owner.fold(new, near, Scope::New { from_ms });
            prop_assert_eq!(&answers, &roomy.fold(new, near, Scope::New { from_ms }));
            let displaced = panes.add(&answers);
            panes.add(&owner.fold(near, near, Scope::Panes(displaced)));
            let states = panes.states.values().flat_map(States::clone).collect();
            prop_assert_eq!((panes.counts.clone(), rows(&owner.view, &states)), model(&cut, from_ms));
        }
        prop_assert_eq!(owner.stream.scan(&owner.view, from_ms, memory, &roomy.disk), model(&cut, from_ms).1);
    }

    /// Each batch has its rules and its spelling of ids. The last two spellings have one id, and different contents.
    #[test]
    fn folds_scans_and_recounts_agree_on_batches_of_rules_2_and_3(
        rounds in vec(vec((0..3_u8, events(), 2..=3_u16, 0..4_usize), 1..4), 1..8),
        memory in prop::sample::select(vec![0, usize::MAX]),
    ) {
        let mut owner = Owner { memory, ..Owner::new(EVENTS) };
        let (mut near, mut all_rules) = (Vec::new(), BTreeSet::new());
        let (mut panes, mut kept) = (Panes::default(), KeptEvents::default());
        for round in &rounds {
            for (by, events, rules, spelling) in round {
                let line = |Event { id, at_ms, value }: &Event| {
                    let id = [r#""00@""#, r#""0@""#, r#""@""#, "@"][*spelling].replace('@', &id.to_string());
                    format!("{{\"i\":{id},\"t\":{at_ms},\"v\":{value}}}\n")
                };
                owner.stream.rules = Rules(*rules);
                let (batch, _) = owner.stream.send(&by.to_string(), &String::from_iter(events.iter().map(line)));
                for (_, delta) in &owner.stream.batches[&batch] {
                    kept.add(&owner.stream.plan, batch.0, &stored_events(batch.1, delta).unwrap());
                }
                near.push(batch);
                if all_rules.insert(rules) {
                    (owner.stream.has_mixed_keys, owner.ids) = (all_rules.len() > 1, SlotIds::default());
                }
            }
            let displaced = panes.add(&owner.fold(&near[near.len() - round.len()..], &near, ALL_NEW));
            panes.add(&owner.fold(&near, &near, Scope::Panes(displaced)));
        }
        let mut at_once = Panes::default();
        at_once.add(&owner.fold(&near, &near, ALL_NEW));
        prop_assert_eq!(&panes.counts, &at_once.counts);
        let counted: i64 = panes.counts.values().map(|counts| counts[0]).sum();
        prop_assert_eq!(kept.finish(None).counted(), counted.unsigned_abs());
        let states = panes.states.values().flat_map(States::clone).collect();
        prop_assert_eq!(owner.stream.scan(&owner.view, i64::MIN, memory, &owner.disk), rows(&owner.view, &states));
    }
}

#[test]
fn an_equal_copy_changes_no_row_and_a_conflict_only_marks_its_own() {
    let mut owner = Owner::new(EVENTS);
    let event = Event { id: 1, at_ms: 0, value: 1 };
    let all = [event, event, Event { value: 2, ..event }].map(|event| owner.send(0, &[event]));
    assert_eq!(partials(&owner.fold(&all[1..2], &all[1..2], ALL_NEW)).len(), 1);
    // Later folds do not read the batches whose ids are known.
    owner.stream.batches.remove(&all[1]);
    let answers = owner.fold(&all[..1], &all[..2], ALL_NEW);
    assert!(partials(&answers).is_empty() && Panes::default().add(&answers).is_empty());
    assert!(matches!(
        partials(&owner.fold(&all[2..], &all, ALL_NEW))[..],
        [Partial { state: [], .. }]
    ));
}

#[test]
fn a_view_counts_the_events_that_it_cannot_compute() {
    let mut owner = Owner::new("SELECT sum(v * 9223372036854775807) AS total FROM s");
    let events = [(1, 1), (2, 2), (2, 3)].map(|(id, value)| Event { id, at_ms: 0, value });
    let all = [owner.send(0, &events)];
    let failed = |answers: Vec<Folded>| {
        answers.iter().flat_map(|answer| answer.views[0].failed.values()).sum::<u64>()
    };
    assert_eq!(failed(owner.fold(&all, &all, ALL_NEW)), 1);
    owner.stream.alter("DROP COLUMN v", &[]).unwrap();
    assert_eq!(failed(owner.fold(&all, &all, ALL_NEW)), 2);
}

#[test]
fn copies_of_one_id_are_found_across_blocks_and_runs() {
    let mut owner = Owner { memory: 0, ..Owner::new(EVENTS) };
    let copies = |step: i64| [Event { id: 1, at_ms: 2_000 * (step / 2), value: 1 }; 90];
    let all = Vec::from_iter((0..70).map(|step| owner.send(0, &copies(step))));
    let mut panes = Panes::default();
    (0..all.len()).for_each(|at| _ = panes.add(&owner.fold(&all[at..=at], &all[..=at], ALL_NEW)));
    assert_eq!(Vec::from_iter(panes.counts.into_values()), [[1, 179, 0]; 35]);
    let rows = owner.stream.scan(&owner.view, 0, 0, &owner.disk);
    assert_eq!(rows.iter().filter(|row| row.ends_with(r#""n":1"#)).count(), 35);
}
