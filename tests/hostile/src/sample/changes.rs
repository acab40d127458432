//! The messages and entries that compact, vacuum, change and restore a stream.

use cortado_protocol::backup::{EntryRequest, Extent, Fragment, Heritage, Jumps};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::job::{JobEntry, JobSpec};
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::stream::{
    Floors, LetterFilter, Place, StreamRequest, StreamResponse, Vacuum, Vacuumed,
};
use cortado_protocol::view::{
    KeyRange, PageRequest, Succession, ViewId, ViewOptions, ViewRequest, ViewResponse,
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

/// The entries of a job log that change a stream or a view.
#[must_use]
pub fn changing_entries() -> [JobEntry; 6] {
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
    let letters = LetterFilter {
        ids: vec![Place { edge: Edge::publisher("p", 1), batch: 2, position: 3 }],
        text: Some("acme".into()),
    };
    [
        StreamRequest::Parts,
        StreamRequest::Image,
        StreamRequest::Part(part(), Slot(1)),
        StreamRequest::Vacuum(Vacuum { id: 4, letters }),
        StreamRequest::Rename("calls".into()),
        StreamRequest::View(ViewRequest::Alter(ViewId(2), options.clone())),
        StreamRequest::View(ViewRequest::Replace(succession(), options, "query".into())),
        StreamRequest::View(ViewRequest::UnfilteredPage(PageRequest {
            snapshot: 1,
            view: ViewId(2),
            range: KeyRange::all(),
            from: vec![3],
        })),
    ]
    .map(|request| ClientRequest::Stream(JobId(1), request))
    .into_iter()
    .chain(of_backups)
}

pub(super) fn responses() -> [ClientResponse; 4] {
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
    ]
    .map(ClientResponse::Stream)
}
