//! The names of new views, and the memory of snapshots.

use cortado_core::coordinator::Answer;
use cortado_core::testing::{plan_all, spec_of};
use cortado_engine::sql::{Catalog, Language, Query, StreamTable};
use cortado_engine::view::{Draft, View};
use cortado_protocol::Rules;
use cortado_protocol::view::{BatchSet, ViewId, ViewRequest, ViewSpec};
use cortado_views::testing::Host;
use cortado_views::{Folded, FoldedView, Hosts, Manifest, Partial, Readable};

use super::*;
use crate::pins::{Pin, Pins};

const PLAN: &str = r#"
name = "s"
stream = { id = false, time = "at" }
columns = [{ name = "at", type = "timestamp" }]
"#;
const VIEW: ViewId = ViewId(1);

fn definition() -> Bytes {
    let streams = [(
        "s".to_owned(),
        StreamTable::unplaced("s", StreamPlan::parse(PLAN).unwrap().columns().typed(), None),
    )];
    let catalog = Catalog { streams: streams.into(), language: Language::V1, ..Catalog::default() };
    let draft = Draft::new(&Query::new("SELECT count(*) FROM s"), &catalog).unwrap();
    draft.define(Vec::<&[u8]>::new()).unwrap()
}

#[test]
fn a_view_that_could_not_be_written_leaves_its_name_to_a_greater_id() {
    let (mut facts, mut streams) = (facts_of(&["a"]), Streams::default());
    let job = own_jobs(&facts).next().unwrap();
    let spec = JobSpec { plan_toml: PLAN.into(), tables: Vec::new(), ..spec_of(job) };
    facts.jobs.apply(job, facts.now, 0, JobEntry::SpecUnder(Rules::V2, spec));
    let _ = streams.drive(&facts, &mut outbox(), job);
    let out = &mut outbox();
    let _ = facts.plans.view_inputs(out, job, &definition(), cortado_engine::Budget::NEW);
    assert!(plan_all(&mut facts, out));
    let create = |streams: &mut Streams, refresh_ms| {
        let spec = ViewSpec {
            name: "v".into(),
            definition: definition(),
            refresh_ms,
            ..ViewSpec::default()
        };
        let request = StreamRequest::View(ViewRequest::Create(spec));
        match streams.request(&facts, &mut outbox(), (facts.config.node, 1), job, request) {
            Answer::Record(entry) => {
                if let JobEntry::View(view, _) = *entry {
                    Some(view)
                } else {
                    None
                }
            }
            _ => None,
        }
    };
    let first = create(&mut streams, 1).unwrap();
    assert_eq!([create(&mut streams, 1), create(&mut streams, 2)], [Some(first), None]);
    let key = EntryKey { job, edge: Edge::JOB, number: JobEntry::number_of_view(first) };
    streams.entry_failed(&facts, key, &ClientError::unavailable("no room"));
    assert!(create(&mut streams, 2) > Some(first));
}

/// A view with one run in memory, which has this id.
fn with_run(id: u64) -> Readable {
    let (view, mut manifest) = (View::open(&definition()).unwrap(), Manifest::default());
    let partials = frame::to_postcard(&Partial { key: &[0; 8], pane: 0, state: &[1] });
    let mut folded = Folded::default();
    folded.views.push(FoldedView { partials, ..FoldedView::default() });
    let answer = frame::to_postcard(&folded);
    manifest.add_view(VIEW, &|_| BatchSet::new());
    manifest.progress.stamp = id - 1;
    let absorbed = Host::new(1 << 20).absorb(&mut manifest, VIEW, &view, &answer).unwrap();
    manifest.folded(Cut::default(), absorbed);
    manifest.trees[&VIEW].readable()
}

#[test]
fn snapshots_beyond_their_memory_are_dropped_unless_they_are_in_use() {
    let facts = facts_of(&["a"]);
    let (_, run_bytes) = with_run(1).resident_runs().next().unwrap();
    for (runs, expected) in
        [(0, [false, false, false, true]), (2, [false, true, true, true]), (3, [true; 4])]
    {
        let (mut pins, job, ids) = (Pins::default(), JobId(1), [0, 1, 2, 3]);
        for (id, run) in ids.into_iter().zip([1, 2, 2, 3]) {
            let (coordinator, views) = (facts.config.node, [(VIEW, with_run(run))].into());
            pins.keep(
                Duration::from_secs(2 * id),
                (job, id),
                Pin {
                    is_for_keys: false,
                    coordinator,
                    owner: String::new(),
                    hosts: Hosts::default(),
                    views,
                },
            );
        }
        let now = Duration::from_secs(6);
        pins.expire(now, runs * run_bytes);
        assert_eq!(ids.map(|id| pins.get(&facts, &mut outbox(), job, id).is_some()), expected);
    }
}
