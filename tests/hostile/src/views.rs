//! The events of a stream with columns, the definition of a view, and all that nodes make of both.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use bytes::Bytes;
use cortado_engine::sql::{Catalog, Language, Query, StreamTable};
use cortado_engine::view::{Draft, Having, View};
use cortado_engine::{Budget, MemoryScratch};
use cortado_protocol::backup::Jumps;
use cortado_protocol::frame::{from_postcard, to_postcard};
use cortado_protocol::stream::Row;
use cortado_protocol::view::{BatchSet, KeyRange, ViewId};
use cortado_protocol::{Coverage, JobId, META_SLOT, Rules, Slot, SlotSet};
use cortado_stream::{
    Attachment, Columns, Cut, EncodedRound, OutputBatch, OutputEntry, PackedRows, SchemaSet,
    SlotIds, StreamPlan, Worker, map_events, stored_events,
};
use cortado_views::recount::{Extent, KeptEvents, LastRows, Partials, RecountedView};
use cortado_views::testing::Host;
use cortado_views::{
    Address, BlockCache, FoldRequest, Label, Manifest, Pinned, Progress, Reading, Scope, ViewRow,
    fold_views,
};

use crate::events::header;

const PLAN_TEXT: &str = r#"name = "usage"
stream = { id = "id", time = "ts" }
columns = [
  { name = "id", type = "text" },
  { name = "ts", type = "timestamp" },
  { name = "who", type = "text", required = true },
  { name = "n", type = "int", path = "data.n" },
  { name = "price", type = "decimal(18, 6)" },
  { name = "load", type = "float64" },
]"#;

const QUERY: &str = "SELECT date_trunc('hour', ts) AS hour, who, count(*) AS calls, sum(price) AS price, \
                     avg(load) AS load, count(DISTINCT n) AS kinds, arg_max(n, ts) AS newest, min(id) AS least, \
                     var_pop(n) AS spread, max(7 % n) AS rest FROM usage GROUP BY ALL";

/// Two events of one row, a duplicate, a conflict, a failing expression, nulls, and two dead letters.
const BATCH: &str = r#"{"id":"a","ts":"2026-01-01T11:59:58Z","who":"x/y","data":{"n":3},"price":900719925474.099301,"load":0.1}
{"id":"b","ts":"2026-01-01T11:00:00Z","who":"x/y","data":{"n":"-4"},"price":"1e-6","load":1e300}
{"id":"c","ts":"2026-01-01T12:00:00Z","who":"é"}
{"id":"c","ts":"2026-01-01T12:00:00Z","who":"é"}
{"id":"c","ts":"2026-01-01T12:00:01Z","who":"z"}
{"id":"d","ts":"2026-01-01T12:00:00Z","who":"z","data":{"n":0}}
{"id":"e","ts":"2026-01-01T12:00:00Z","who":"z","data":{"n":1.5}}
{"id":"f","ts":"2026-01-01T12:00:00Z"}
"#;

const ID: ViewId = ViewId(1);
const NAME: &str = "hourly";

static PLAN: LazyLock<StreamPlan> =
    LazyLock::new(|| StreamPlan::parse_under(PLAN_TEXT, cortado_protocol::Rules::V2).unwrap());
static VIEW: LazyLock<View> = LazyLock::new(|| View::open(&definition()).unwrap());
/// The way of one batch through a view. Golden files hold its bytes.
pub static SAMPLE: LazyLock<Sample> = LazyLock::new(Sample::new);

/// See [`SAMPLE`].
pub struct Sample {
    /// The view.
    pub definition: Bytes,
    /// The stream's columns, as a schema set has them.
    pub columns: String,
    /// The delta of the only slot.
    pub delta: Bytes,
    /// The slot's answer to the fold.
    pub answer: Bytes,
    /// What the coordinator stores of it.
    pub segment: Bytes,
    /// The manifest that names the segment.
    pub manifest: Manifest,
    /// What a query reads.
    pub page: Bytes,
    /// The published rows.
    pub rows: Vec<String>,
}

impl Sample {
    fn new() -> Self {
        let delta = delta_of(BATCH.as_bytes()).unwrap();
        let answer = fold(&VIEW, &delta).unwrap();
        let (mut manifest, mut host) = manifest_of(&VIEW, &answer).unwrap();
        manifest.plan_compactions(&PLAN, 0, true);
        let tree = manifest.trees.get_mut(&ID).unwrap();
        host.merge(&VIEW, &mut tree.compactions[0], header().edge()).unwrap();
        tree.install();
        let segment = host.segments[&(Address::Log(header().edge(), 0), META_SLOT)].clone();
        let (page, rows) = read(&VIEW, &manifest, &segment);
        let (definition, columns) = (definition(), PLAN.columns().to_text());
        Self {
            definition,
            columns,
            delta,
            answer,
            segment,
            manifest,
            page: page.unwrap(),
            rows: rows.unwrap(),
        }
    }
}

/// One step takes all rows of a batch.
const STEP_BYTES: usize = 1 << 28;

/// The sample stream, for the planner.
pub(crate) fn stream() -> (String, StreamTable) {
    (
        "usage".to_owned(),
        StreamTable::unplaced("usage", PLAN.columns().typed(), Some("ts".to_owned())),
    )
}

fn definition() -> Bytes {
    let catalog =
        Catalog { streams: [stream()].into(), language: Language::V1, ..Catalog::default() };
    Draft::new(&Query::new(QUERY), &catalog).unwrap().define(Vec::<&[u8]>::new()).unwrap()
}

/// A statement that creates the sample view.
pub(crate) fn statement() -> String {
    format!("CREATE MATERIALIZED VIEW {NAME} WITH (retention = '400d') AS {QUERY}")
}

fn cut() -> Cut {
    Cut::from_iter([(header().edge(), 1)])
}

/// The request to fold the first batch.
pub(crate) fn request() -> FoldRequest {
    let batches = BatchSet::from([(header().edge(), Coverage::range(0, 1))]);
    let scope = Scope::New { from_ms: i64::MIN };
    FoldRequest {
        cut: cut(),
        near: batches.clone(),
        epochs: Default::default(),
        batches,
        scope,
        schema_set: 0,
        views: vec![ID],
    }
}

fn delta_of(lines: &[u8]) -> Option<Bytes> {
    let schemas = SchemaSet::compile(&PLAN, &[], Rules::V2).unwrap();
    let deltas = map_events(&PLAN, &schemas, 1, &header(), 0, lines).ok()?.deltas;
    deltas.into_iter().find(|(slot, _)| *slot == Slot(0)).map(|(_, delta)| delta)
}

fn fold(view: &View, delta: &Bytes) -> Option<Bytes> {
    let batches = BTreeMap::from([((header().edge(), 0), vec![(Slot(0), delta.clone())])]);
    let (mut ids, disk) = (SlotIds::default(), MemoryScratch::new(0));
    let worker = Worker::new(SlotSet::first(1), &batches, &mut ids, &disk);
    Some(fold_views(&PLAN, PLAN.columns(), &[view], &request(), worker).ok()?.remove(0).1)
}

fn manifest_of(view: &View, answer: &Bytes) -> Option<(Manifest, Host)> {
    let (mut manifest, mut host) = (Manifest::default(), Host::new(STEP_BYTES));
    manifest.add_view(ID, &|_| BatchSet::new());
    let absorbed = host.absorb(&mut manifest, ID, view, answer).ok()?;
    manifest.folded(cut(), absorbed);
    Some((manifest, host))
}

/// The segment of a host that has absorbed one answer.
fn segment_of(host: Host) -> Bytes {
    host.segments.into_values().next().unwrap_or_default()
}

/// The page and the final rows of a view that has this segment.
fn read(view: &View, manifest: &Manifest, segment: &Bytes) -> (Option<Bytes>, Option<Vec<String>>) {
    let reading = Reading {
        view,
        load: &|_, _| Ok(segment.clone()),
        cache: &BlockCache::within(1 << 20),
        step_bytes: STEP_BYTES,
    };
    let mut tree = manifest.trees[&ID].clone();
    let (readable, all) = (tree.readable(), KeyRange::all());
    let page = readable
        .page(&all, &readable.bookmark(&all, &[]).unwrap(), Having::Applies, &|_| true, reading)
        .ok();
    tree.begin_sweep(view, cut(), Progress { final_ms: i64::MAX, ..manifest.progress });
    (
        page.map(|page| page.rows),
        tree.sweep
            .unwrap()
            .step(Label { name: NAME, ids: (JobId(0), ViewId(0)), jumps: &Jumps::NONE }, reading)
            .ok()
            .map(|(rows, ..)| rows),
    )
}

/// The rows that a view publishes of a delta are JSON, and are those of a second count.
pub(crate) fn count_twice(view: &View, delta: &Bytes) {
    let (manifest, host) = manifest_of(view, &fold(view, delta).unwrap()).unwrap();
    let (edge, mut rows) = (header().edge(), LastRows::default());
    for json in read(view, &manifest, &segment_of(host)).1.unwrap() {
        serde_json::from_str::<serde::de::IgnoredAny>(&json).unwrap();
        rows.add(&Row { edge, batch: 0, row: 0, json }).unwrap();
    }
    let Ok(mut partials) = Partials::new(view, PLAN.columns()) else { return };
    let (events, mut kept) = (stored_events(0, delta).unwrap(), KeptEvents::default());
    kept.add(&PLAN, edge, &events);
    partials.add(&events).unwrap();
    let (events, cuts) = (&kept.finish(None), &[(cut().hash_text(), cut())].into());
    let recounted = RecountedView {
        name: NAME,
        events,
        partials: &partials,
        rows: &rows,
        settled: &cut(),
        cuts,
    };
    let verdict = recounted.compare(&Extent { has_ended: true, ..Extent::default() }).unwrap();
    assert_eq!([verdict.wrong, verdict.missing], [[], []]);
    assert_eq!(verdict.failed, manifest.status(ID, NAME).failed);
}

/// Any events, and any definition that is accepted, give the same rows twice. No bytes break a decoder.
pub fn check(bytes: &[u8]) {
    let bytes = Bytes::copy_from_slice(bytes);
    if let Some(delta) = delta_of(&bytes) {
        count_twice(&VIEW, &delta);
    }
    if let Ok(view) = View::open_within(&bytes, Budget::NEW) {
        count_twice(&view, &SAMPLE.delta);
    }
    for answer in fold(&VIEW, &bytes).iter().chain([&bytes]) {
        let _ = manifest_of(&VIEW, answer)
            .map(|(manifest, host)| read(&VIEW, &manifest, &segment_of(host)));
    }
    let _ = read(&VIEW, &SAMPLE.manifest, &bytes);
    let _ = SAMPLE.manifest.trees[&ID].readable().bookmark(&KeyRange::all(), &bytes);
    let _ = OutputEntry::decode(&bytes).map(OutputEntry::into_rows);
    let _ = (from_postcard::<Manifest>(&bytes), from_postcard::<Pinned>(&bytes));
    let text = String::from_utf8_lossy(&bytes);
    let _ = (StreamPlan::parse(&text), Columns::parse(&text), ViewRow::parse(&text));
}

/// The parts of [`SAMPLE`], its batch and its plan.
#[must_use]
pub fn samples() -> Vec<Vec<u8>> {
    let Sample { definition, columns, delta, answer, segment, manifest, rows, .. } = &*SAMPLE;
    let attachment =
        Some(Attachment::Rows { view: ID, output: NAME.to_owned(), rows: PackedRows::of(rows) });
    let round =
        EncodedRound::new(OutputBatch { attachment, ..OutputBatch::new(cut(), 0) }, STEP_BYTES);
    let binary = [definition, delta, answer, segment, &to_postcard(manifest), &round.entries[0]]
        .map(|bytes| bytes.to_vec());
    binary.into_iter().chain([BATCH, PLAN_TEXT, columns, &rows[0]].map(Vec::from)).collect()
}
