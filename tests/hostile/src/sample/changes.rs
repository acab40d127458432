//! The messages and entries that compact, vacuum and change a stream.

use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::job::JobEntry;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::stream::{
    Floors, LetterFilter, Place, StreamRequest, StreamResponse, Vacuum, Vacuumed,
};
use cortado_protocol::view::{
    KeyRange, PageRequest, Succession, ViewId, ViewOptions, ViewRequest, ViewResponse,
};
use cortado_protocol::{Edge, JobId, NodeId, PartOf, Slot};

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

/// The entries of a job log that change a stream or a view.
#[must_use]
pub fn changing_entries() -> [JobEntry; 4] {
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
    ]
}

pub(super) fn messages(job: JobId) -> [PeerMessage; 2] {
    [PeerMessage::Purge { job, floors: floors() }, PeerMessage::Purged { job, before_ms: -1 }]
}

pub(super) fn requests() -> [ClientRequest; 7] {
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
