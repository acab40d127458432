//! The messages and entries that compact, vacuum, change and restore a stream.

use cortado_protocol::backup::{EntryRequest, Extent, Fragment, Heritage, Jumps};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::gaps::{LateGaps, ViewGaps};
use cortado_protocol::job::{JobEntry, JobSpec};
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::stream::{
    Content, Floors, LateSpan, LateTimes, LetterFilter, Place, Publisher, StreamRequest,
    StreamResponse, Vacuum, Vacuumed, Verdict,
};
use cortado_protocol::view::{
    Acknowledgement, KeyRange, LookUp, PageRequest, Shards, Succession, ViewId, ViewOptions,
    ViewRequest, ViewResponse, Worker,
};
use cortado_protocol::{Coverage, Edge, JobId, NodeId, PartOf, Rules, Slot, SlotSet};

use super::views::view_spec;

fn node() -> NodeId {
    "a".parse().expect("a node's name")
}

fn part() -> Edge {
    Edge::part(PartOf::Events, 1, (Edge::output(node(), 1), 2))
}

fn floors() -> Floors {
    Floors {
        before_ms: -1,
        checkpoint: (Edge::output(node(), 1), 2),
        generation: 3,
        floors: vec![(part(), 0)],
    }
}

fn succession() -> Succession {
    Succession {
        statement: 7,
        of: ViewId(2),
        has_same_keys: true,
        columns: vec![("n".into(), false), ("m".into(), true)],
        forgotten: vec![3],
    }
}

fn restored() -> JobSpec {
    JobSpec {
        job: JobId(1),
        owner: "ci".into(),
        plan_name: "usage".into(),
        plan_toml: "plan".into(),
        slots: 4,
        tables: Vec::new(),
    }
}

fn heritage() -> Box<Heritage> {
    Box::new(Heritage {
        floors: Some(Floors { floors: vec![(Edge(8), 9)], ..floors() }),
        promise: Some((-2, 6)),
        jumps: Jumps::NONE.with(4, 5),
        has_webhooks: true,
    })
}

fn late(events: u64) -> LateTimes {
    let mut late = LateTimes::default();
    late.add(LateSpan { times: -1..7, events });
    late
}

fn view_gaps() -> ViewGaps {
    ViewGaps { failed: 3, from_ms: Some(5), unknown: [("n".into(), 6)].into() }
}

/// The entries of a job log that change a stream or a view.
#[must_use]
pub fn changing_entries() -> [JobEntry; 12] {
    [
        JobEntry::Successor {
            view: ViewId(4),
            spec: view_spec(),
            rows_of: ViewId(2),
            succession: succession(),
        },
        JobEntry::Succeeded(ViewId(4), ViewId(2)),
        JobEntry::ViewOptions { view: ViewId(4), version: 5, spec: view_spec() },
        JobEntry::Rename(6, "calls".into()),
        JobEntry::Restored(Rules::V3, restored(), heritage()),
        JobEntry::Resumed,
        JobEntry::Acknowledged(Acknowledgement::Late(late(2))),
        JobEntry::Acknowledged(Acknowledgement::View(ViewId(4), view_gaps())),
        JobEntry::Acknowledged(Acknowledgement::Failures(
            ViewId(4),
            [(i64::MIN, (1, 7)), (3_600_000, (2, 8))].into(),
        )),
        JobEntry::Acknowledged(Acknowledgement::Conflicts(late(3))),
        JobEntry::Verdicts(vec![Verdict {
            edge: Edge::publisher("p", 1),
            number: 2,
            content: Content { source: 3, meta: 5 },
        }]),
        JobEntry::WebhookSeed(cortado_protocol::stream::WebhookSeed([7; 32])),
    ]
}

pub(super) fn messages(job: JobId) -> [PeerMessage; 2] {
    [PeerMessage::Purge { job, floors: floors() }, PeerMessage::Purged { job, before_ms: -1 }]
}

pub(super) fn requests() -> impl Iterator<Item = ClientRequest> {
    let extent =
        Extent { edge: part(), numbers: Coverage::range(2, 3), slots: SlotSet::first(4), check: 5 };
    let of_backups = [
        ClientRequest::Entries(EntryRequest::Read { job: JobId(1), extent, offset: 6 }),
        ClientRequest::Entries(EntryRequest::Write(Fragment::of(&"entry".into(), 1, 2))),
        ClientRequest::Restore(Rules::V3, restored(), heritage()),
    ];
    let options = ViewOptions {
        name: Some("v".into()),
        retention_ms: Some(1),
        refresh_ms: Some(9),
        webhook: Some("attempts = 3".into()),
    };
    let page = PageRequest { snapshot: 1, view: ViewId(2), range: KeyRange::all(), from: vec![3] };
    let letters = LetterFilter {
        ids: vec![Place { edge: Edge::publisher("p", 1), batch: 2, position: 3 }],
        text: Some("acme".into()),
    };
    [
        StreamRequest::Parts,
        StreamRequest::Image,
        StreamRequest::WebhookSecret("v".into()),
        StreamRequest::Part(part(), Slot(1)),
        StreamRequest::Vacuum(Vacuum { id: 4, letters }),
        StreamRequest::Rename("calls".into()),
        StreamRequest::View(ViewRequest::Alter(ViewId(2), options.clone())),
        StreamRequest::View(ViewRequest::Replace(succession(), options, "query".into())),
        StreamRequest::View(ViewRequest::Current(ViewId(2))),
        StreamRequest::View(ViewRequest::Gaps),
        StreamRequest::View(ViewRequest::Acknowledge(Acknowledgement::Late(late(2)))),
        StreamRequest::View(ViewRequest::Acknowledge(Acknowledgement::View(
            ViewId(4),
            view_gaps(),
        ))),
        StreamRequest::View(ViewRequest::Page {
            page: page.clone(),
            is_filtered: false,
            columns: Some([0, 4].into()),
        }),
        StreamRequest::View(ViewRequest::SnapshotForKeys { query: 1, views: vec![ViewId(2)] }),
        StreamRequest::View(ViewRequest::Shards(page)),
        StreamRequest::View(ViewRequest::Workers),
        StreamRequest::View(ViewRequest::Unmatched(ViewId(2))),
        StreamRequest::View(ViewRequest::LookUps {
            snapshot: 1,
            view: ViewId(2),
            wanted: vec![LookUp { range: KeyRange::all(), columns: [1].into() }],
        }),
        StreamRequest::Open(Publisher { name: "p".into(), ..Publisher::default() }.bulk()),
    ]
    .map(|request| ClientRequest::Stream(JobId(1), request))
    .into_iter()
    .chain(of_backups)
}

pub(super) fn responses() -> [ClientResponse; 9] {
    let vacuumed = Vacuumed {
        absent: vec![node()],
        undelivered: vec!["v".into()],
        letters: 1,
        deleted_letters: 2,
    };
    [
        StreamResponse::Parts { floors: Some(floors()), slots: 4 },
        StreamResponse::Part,
        StreamResponse::Vacuumed(Some(vacuumed)),
        StreamResponse::View(ViewResponse::Filling(5)),
        StreamResponse::View(ViewResponse::Current(Some(ViewId(4)))),
        StreamResponse::View(ViewResponse::Gaps {
            late: LateGaps { all: late(3), acknowledged: late(2) },
            views: [(ViewId(4), view_gaps())].into(),
        }),
        StreamResponse::View(ViewResponse::Unmatched(vec![cortado_protocol::view::FailedEvents {
            times: 10..20,
            events: 3,
            keys: Some(vec![4]),
            digest: 5,
            is_acknowledged: true,
        }])),
        StreamResponse::View(ViewResponse::Shards(Some(Shards {
            coordinator: node(),
            snapshot: 1,
            view: ViewId(2),
            hosts: vec![node()],
            bytes: 3,
            pages: 4,
        }))),
        StreamResponse::View(ViewResponse::Workers(vec![Worker {
            node: node(),
            coordinates: true,
            stores: 2,
            folds: 3,
            hosts: 4,
        }])),
    ]
    .map(ClientResponse::Stream)
}
