//! The requests and the answers about the catalog and about blocks.

use cortado_protocol::catalog::{
    CatalogRequest, Commit, Content, Counters, Edit, Fate, Heading, Lease, Listing, Name, NameId,
    NameState, Object, ObjectKind, Objects, Stripes, Verdict,
};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::job::{JobSpec, Manifest, ResultFile, TableFiles, TableTotal};
use cortado_protocol::kept::KeptResult;
use cortado_protocol::part::{BlockRequest, Bound, Part, PartId, PartKind, Span, Wanted};
use cortado_protocol::stream::{StreamRequest, StreamResponse};
use cortado_protocol::view::{ViewId, ViewRequest, ViewResponse, ViewSpec};
use cortado_protocol::{Coverage, JobId, Rules};

const COUNTERS: Counters = Counters { row_ids: 8, loads: 9, fingerprint: -10 };

fn id(kind: PartKind) -> JobId {
    PartId { version: 2, kind, creates: false, random: 7 }.job()
}

fn part() -> Part {
    Part {
        id: id(PartKind::Rows),
        slots: 1,
        blocks: 2,
        rows: 3,
        bytes: 4,
        hash: -5,
        width: 6,
        first_row: 7,
    }
}

fn commit() -> Commit {
    let heading = Heading {
        name: "sales".into(),
        owner: "ci".into(),
        kind: ObjectKind::View,
        definition: "{}".into(),
    };
    let edit = Edit {
        object: id(PartKind::Writer),
        creates: true,
        heading: Some(heading),
        ends_loads: false,
        truncates: true,
        frees_loads: false,
        removed: vec![id(PartKind::Mask)],
        added: vec![part()],
        written: Stripes(6),
        ranges: vec![None, Some((-1, 2))],
        counted_from: Counters::default(),
        counted_to: COUNTERS,
    };
    let flagged = |ends_loads| Edit {
        ends_loads,
        frees_loads: !ends_loads,
        truncates: false,
        ..edit.clone()
    };
    Commit {
        id: 9,
        session: 2,
        snapshot: 3,
        sent_after: 4,
        reads: vec![(JobId(5), Stripes::ALL)],
        reads_names: true,
        drops: vec![JobId(6)],
        edits: vec![flagged(true), flagged(false), edit],
        reserves: vec![JobId(7)],
        closes: Some(JobId(8)),
    }
}

fn kept() -> KeptResult {
    let spec = JobSpec {
        job: id(PartKind::Writer),
        owner: "ci".into(),
        plan_name: "sales".into(),
        plan_toml: "plan".into(),
        slots: 4,
        tables: vec![TableFiles::none()],
    };
    let files = vec![ResultFile { name: "receipt.json".into(), bytes: 2, rows: 1 }];
    let manifest =
        Manifest::Done { files, chunks: 1, hash: 6, tables: vec![TableTotal::default()] };
    KeptResult { spec, rules: Rules::V3, made: 5, manifest: Some(manifest), bytes: "{}".into() }
}

fn names() -> Vec<Name> {
    use NameState::{Cancelled, Dropped, Ended, Live, Reserved};
    let id = NameId { stream: JobId(1), view: Some(ViewId(2)) };
    [Reserved, Live, Cancelled, Ended, Dropped]
        .map(|state| Name { id, full: "ci:v".into(), owner: "ci".into(), state, version: 7 })
        .into()
}

pub(super) fn requests() -> impl Iterator<Item = ClientRequest> {
    let (load, part) = (id(PartKind::Load), part().id);
    let catalog = [
        CatalogRequest::LIST,
        CatalogRequest::Abort(load),
        CatalogRequest::Transact(Box::new(commit().into()), [].into()),
        CatalogRequest::Recover,
        CatalogRequest::Hold(Lease { version: 1, session: 2 }),
        CatalogRequest::FreeUnlisted,
        CatalogRequest::Fate(load),
    ];
    let span =
        Span { column: 1, from: Some(Bound::Number(-2)), to: Some(Bound::Prefix(b"z".to_vec())) };
    let wanted = Wanted {
        part,
        slots: 4,
        numbers: Coverage::range(1, 3),
        offset: 5,
        scans: vec![vec![span]],
    };
    let blocks = [
        BlockRequest::Put { part, slots: 4, number: 1, bytes: "block".into() },
        BlockRequest::Read(vec![wanted]),
        BlockRequest::WriteBack(part),
    ];
    catalog.into_iter().map(ClientRequest::Catalog).chain(blocks.map(ClientRequest::Blocks)).chain(
        [
            ClientRequest::Keep(kept().into()),
            ClientRequest::DropStream(JobId(1)),
            ClientRequest::Stream(JobId(1), StreamRequest::View(ViewRequest::Options(ViewId(2)))),
        ],
    )
}

pub(super) fn responses() -> impl Iterator<Item = ClientResponse> {
    use Verdict::{Busy, Committed, Forbidden, Full, Stale, Unknown};
    let content = Content {
        definition: "{}".into(),
        parts: vec![part()],
        loads: vec![JobId(2)],
        other_loads: vec![JobId(3)],
        ranges: vec![Some((-1, 2))],
        counters: COUNTERS,
    };
    let object = Object {
        id: JobId(1),
        name: "sales".into(),
        owner: "ci".into(),
        kind: ObjectKind::Table,
        exists: true,
        changed: 4,
        content: Some(content),
    };
    let objects = Objects {
        version: 2,
        objects: vec![
            Object { kind: ObjectKind::Snapshot, ..object.clone() },
            Object { kind: ObjectKind::View, ..object.clone() },
            object,
        ],
        names: names(),
        is_provisional: true,
    };
    let listed = ClientResponse::Listing(Listing { objects, ..Listing::default() });
    let options = ViewResponse::Options(ViewSpec { name: "v".into(), ..ViewSpec::default() });
    [Committed, Stale, Busy, Forbidden, Full, Unknown]
        .map(|verdict| ClientResponse::Decided(verdict, 1))
        .into_iter()
        .chain([listed, ClientResponse::Stream(StreamResponse::View(options))])
        .chain(
            [Fate::Open, Fate::Committed, Fate::GivenUp, Fate::Overtaken, Fate::Unknown]
                .map(ClientResponse::Fate),
        )
}
