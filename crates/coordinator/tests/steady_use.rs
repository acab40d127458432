//! Use that only goes on reaches no limit. Each test lowers a limit, and goes far past it.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod alone;

use std::time::Duration;

use alone::Node;
use bytes::Bytes;
use cortado_core::Budget;
use cortado_engine::sql::{Catalog, FileTable, Query, Target, Work, prepare};
use cortado_protocol::catalog::{CatalogRequest, Commit, Edit, Objects, Verdict};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::job::{BatchHeader, FileSpec, JobSpec, JobState, TableFiles};
use cortado_protocol::part::{PartId, PartKind};
use cortado_protocol::stream::{Cursor, Row, StreamRequest, StreamResponse};
use cortado_protocol::{JobId, PartOf, Rules, content_hash, frame};
use cortado_stream::time_text;

/// An index for about 500 batches.
const INDEX_BYTES: usize = 24 << 10;
const KEPT_JOBS: usize = 50;
const JOB_EVERY: Duration = Duration::from_secs(10);

fn usual() -> Budget {
    Budget::of(1 << 30, 1)
}

/// The plan of a stream without columns.
fn plan(retention: &str) -> String {
    format!(
        "name = 'events'\n[stream]\nid = 'id'\ntime = 'at'\nhorizon = '5s'\nretention = '{retention}'\n\
         [[windows]]\noutput = 'counts'\nevery = '5s'\ngroup_by = ['kind']\n"
    )
}

fn event(node: &Node, id: u64) -> String {
    format!("{{\"id\":\"e{id}\",\"at\":\"{}\",\"kind\":\"a\"}}\n", time_text(node.wall_ms()))
}

/// The events that count once all windows are closed.
fn counted(node: &mut Node) -> u64 {
    node.pass(Duration::from_secs(60), 60);
    node.status().events.counted
}

#[test]
fn single_posts_do_not_fill_the_index() {
    const POSTS: u64 = 3_000;
    // The first stream retires nothing. The second one keeps 1,500 posts.
    for retention in ["7d", "30s"] {
        let mut node = Node::new(Budget { index: INDEX_BYTES, ..usual() });
        node.start_stream(plan(retention));
        let publisher = node.open("http");
        for number in 0..POSTS {
            node.publish(&publisher, number, event(&node, number), number == POSTS - 1);
            node.pass(Duration::from_millis(20), 1);
            let memory = node.core.metrics().memory;
            let (_, bytes, limit) = memory.into_iter().find(|(name, ..)| *name == "index").unwrap();
            assert!(bytes <= limit, "{bytes} bytes after {number} posts, with {retention}");
        }
        assert!(node.disk.bytes > 10 * INDEX_BYTES);
        assert_eq!(counted(&mut node), POSTS);
    }
}

#[test]
fn publishers_that_come_and_go_do_not_run_out() {
    const RUNS: u64 = 300;
    // The first stream retires nothing. The second one keeps the events of 144 runs.
    for (retention, names) in [("365d", 1), ("12h", RUNS)] {
        let mut node = Node::new(Budget { index: INDEX_BYTES, publishers: 40, ..usual() });
        node.start_stream(plan(retention));
        for run in 0..RUNS {
            let publisher = node.open(&format!("cron-{}", run % names));
            node.publish(&publisher, 0, event(&node, run), true);
            node.pass(Duration::from_secs(1), 3);
            node.pass(Duration::from_secs(299), 3);
        }
        assert_eq!(counted(&mut node), RUNS);
    }
}

/// The JSON of all published rows of an output.
fn published(node: &mut Node, output: &str) -> Vec<String> {
    let (mut all, mut after) = (Vec::new(), Cursor::default());
    loop {
        let request = StreamRequest::Rows { output: output.to_owned(), after: after.clone() };
        let (response, tail) = node.ask_with_tail(ClientRequest::Stream(alone::stream(), request));
        let ClientResponse::Stream(StreamResponse::Rows { cursor, gone: 0, .. }) = response else {
            panic!("{response:?}");
        };
        if cursor == after {
            return all;
        }
        all.extend(
            frame::from_postcard::<Vec<Row>>(&tail).unwrap().into_iter().map(|row| row.json),
        );
        after = cursor;
    }
}

#[test]
fn the_published_rows_of_a_quiet_stream_merge_into_few_parts() {
    const ROUNDS: u64 = 150;
    let mut node = Node::new(Budget { index: INDEX_BYTES, ..usual() });
    node.start_stream(plan("365d"));
    let (publisher, mut parts, mut earlier) = (node.open("p"), Vec::new(), Vec::new());
    for first in (0..24).map(|lap| lap * ROUNDS) {
        for number in first..first + ROUNDS {
            node.publish(&publisher, number, event(&node, number), false);
            node.pass(Duration::from_secs(10), 4);
        }
        let rows = published(&mut node, "counts");
        assert_eq!(rows[..earlier.len()], earlier);
        assert_eq!(rows.len() as u64, first + ROUNDS);
        earlier = rows;
        let held = node.core.held(alone::stream());
        parts.push(held.iter().filter(|held| held.edge.holds() == Some(PartOf::Rows)).count());
    }
    // About 90 parts were made, and eight are enough for a merge.
    assert!(parts.iter().all(|count| (1..16).contains(count)), "{parts:?}");
}

fn list(node: &mut Node) -> Objects {
    match node.ask(ClientRequest::Catalog(CatalogRequest::LIST)) {
        ClientResponse::Listing(listing) => listing.objects,
        other => panic!("{other:?}"),
    }
}

/// Submits a job that reads a file with one row.
fn submit(node: &mut Node, job: JobId, work: impl FnOnce(Query) -> Work) {
    let columns = [("n".to_owned(), "int?".into())].into();
    let file = FileTable { pattern: "a.csv".to_owned(), columns, ..FileTable::default() };
    let catalog = Catalog { files: [("a.csv".to_owned(), file)].into(), ..Catalog::default() };
    let work = work(Query::new("SELECT n FROM 'a.csv'".to_owned()));
    let prepared = prepare("t", &work, &catalog).unwrap();
    let files =
        vec![FileSpec { name: "a.csv".to_owned(), bytes: 4, header: ["n".to_owned()].into() }];
    let spec = JobSpec {
        job,
        owner: String::new(),
        plan_name: "t".to_owned(),
        plan_toml: prepared.text,
        slots: 4,
        tables: vec![TableFiles { name: prepared.plan.tables()[0].name.clone(), files }],
    };
    node.order(ClientRequest::Submit(Rules::NEWEST, spec));
}

/// Sends that row, and lets the job end.
fn finish(node: &mut Node, job: JobId) {
    let payload = Bytes::from_static(b"7\n");
    let header = BatchHeader {
        table: 0,
        number: 0,
        file: 0,
        offset: 2,
        first_line: 2,
        content: content_hash(&payload),
        trace: 0,
        stream: None,
    };
    node.send_batch(job, header, payload);
    node.order(ClientRequest::EndTable { job, table: 0, batches: 1 });
    node.pass(JOB_EVERY, 10);
    assert_eq!(state(node, job), Some(JobState::Done));
}

fn state(node: &mut Node, job: JobId) -> Option<JobState> {
    match node.ask(ClientRequest::Status { job, wait_ms: 0 }) {
        ClientResponse::Status(status) => Some(status.state),
        _ => None,
    }
}

fn submit_load(node: &mut Node, number: u64) -> JobId {
    let version = list(node).version;
    let job = PartId { version, kind: PartKind::Load, creates: number == 0, random: number }.job();
    submit(node, job, |query| Work::Load(Target { name: "t".into(), ..Target::default() }, query));
    job
}

/// Takes all loads out of the table, as a compaction does.
fn merge(node: &mut Node, table: JobId) {
    let version = list(node).version;
    let edits = vec![Edit { object: table, truncates: true, ..Edit::default() }];
    let commit =
        Commit { id: version, snapshot: version, sent_after: version, edits, ..Commit::default() };
    let verdict = node
        .ask(ClientRequest::Catalog(CatalogRequest::Transact(Box::new(commit.into()), [].into())));
    assert!(matches!(verdict, ClientResponse::Decided(Verdict::Committed, _)), "{verdict:?}");
}

#[test]
fn the_jobs_of_merged_and_of_cancelled_loads_give_way() {
    let mut node = Node::new(Budget { kept_jobs: KEPT_JOBS, ..usual() });
    let mut loads = Vec::new();
    for number in 0..4 * KEPT_JOBS as u64 {
        let load = submit_load(&mut node, number);
        loads.push(load);
        if number % 2 == 0 {
            finish(&mut node, load);
        } else {
            node.order(ClientRequest::Cancel(load));
            node.pass(JOB_EVERY, 10);
        }
        if number % 16 == 15 {
            merge(&mut node, loads[0]);
        }
    }
    assert_eq!([state(&mut node, loads[2]), state(&mut node, loads[3])], [None, None]);
    let table = list(&mut node).objects.remove(0);
    assert_eq!((table.id, table.content.unwrap().loads.len()), (loads[0], 4));
}

#[test]
fn the_oldest_results_give_way_but_no_rows_and_no_unfinished_job() {
    let mut node = Node::new(Budget { kept_jobs: KEPT_JOBS, ..usual() });
    let report = |query| Work::Reports(vec![("result.csv".to_owned(), query)]);
    let id = |number| JobId::v7(1_700_000_000_001, number);
    // These loads are the rows of their table, and take no room.
    let loads = Vec::from_iter((0..KEPT_JOBS as u64).map(|number| {
        let load = submit_load(&mut node, number);
        finish(&mut node, load);
        load
    }));
    submit(&mut node, id(0), report);
    let last = 3 * KEPT_JOBS as u32;
    for number in 1..=last {
        submit(&mut node, id(number), report);
        finish(&mut node, id(number));
    }
    let kept = Vec::from_iter((1..=last).filter(|number| state(&mut node, id(*number)).is_some()));
    // An owner has four fifths of the room, and one of its jobs is unfinished.
    assert_eq!(kept, Vec::from_iter(last - 38..=last));
    assert!(state(&mut node, id(0)).is_some_and(|state| !state.is_final()));
    assert!(loads.into_iter().all(|load| state(&mut node, load) == Some(JobState::Done)));
}
