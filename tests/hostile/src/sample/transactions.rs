//! The messages of transactions over tables and streams.

use cortado_protocol::JobId;
use cortado_protocol::catalog::{
    Access, CatalogRequest, Commit, InlineBlock, Keys, Listing, Note, NotePage, Objects,
    StreamEdit, Transaction, Verdict,
};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::outbox::{
    Fence, Found, OutboxRequest, OutboxStatus, Position, Probe, StoredEvents,
};
use cortado_protocol::part::PartId;
use cortado_protocol::stream::{Publisher, StreamRequest, StreamResponse};

fn position() -> Position {
    Position { edge: Publisher::of_outbox(None, 0).edge(), number: 3 }
}

fn events() -> StoredEvents {
    let part = PartId { version: 2, ..PartId::default() }.of_events();
    StoredEvents {
        part,
        slots: 3,
        batches: 4,
        schema_set: 5,
        sent_at_ms: 6,
        oldest_ms: -7,
        newest_ms: Some(8),
    }
}

fn fence() -> Fence {
    Fence {
        taken: Some(position()),
        retired_ms: Some(-2),
        retiring: Some((4, 3)),
        checkpoint: Some(5),
        schema_set: 6,
        abandoned: Some(position().edge),
        purged: Some(7),
        is_stopped: true,
    }
}

fn note() -> Note {
    let [author, action, object, detail] =
        ["ann", "GRANT", "t", "GRANT ALL ON t TO bob"].map(str::to_owned);
    Note { id: 1, author, unix_ms: 2, action, object, detail }
}

pub(super) fn requests() -> impl Iterator<Item = ClientRequest> {
    let opening = StreamEdit::Open { edge: position().edge, unused_at: 2, fence: fence() };
    let transaction = Transaction {
        commit: Commit { id: 9, ..Commit::default() },
        keys: [(JobId(1), Access { read: Keys::All, written: Keys::from_iter([5]) })].into(),
        streams: (1..)
            .map(JobId)
            .zip([StreamEdit::Append(events()), StreamEdit::Fence(fence()), opening])
            .collect(),
        is_leased: true,
        only_reserves: false,
        notes: vec![note()],
        moves_notes: Some(4),
        sharer: Some("ann".into()),
    };
    let block = InlineBlock { slots: 4, bytes: "block".into() };
    let of_catalog = [
        CatalogRequest::Read { wanted: vec![JobId(1)], known: Some(2), may_lag: true },
        CatalogRequest::Transact(transaction.into(), [(JobId(5), block)].into()),
        CatalogRequest::Transact(
            Transaction { only_reserves: true, ..Transaction::default() }.into(),
            [].into(),
        ),
        CatalogRequest::Note(note().into()),
        CatalogRequest::Notes(3),
        CatalogRequest::Room,
    ];
    [
        OutboxRequest::Admit(events()),
        OutboxRequest::Await(2),
        OutboxRequest::Pause { query: 3 },
        OutboxRequest::Pin { query: 3, end: Some(position()) },
        OutboxRequest::Narrow { snapshot: 4, times: -5..6 },
        OutboxRequest::Find {
            query: 3,
            end: Some(position()),
            probes: vec![Probe { id: "a".into(), at_ms: -4 }],
        },
        OutboxRequest::KeepViews { holder: 3, is_over: true },
    ]
    .map(|request| ClientRequest::Stream(JobId(1), StreamRequest::Outbox(request)))
    .into_iter()
    .chain(of_catalog.map(ClientRequest::Catalog))
    .chain([ClientRequest::Session, ClientRequest::Time])
}

pub(super) fn responses() -> [ClientResponse; 6] {
    let outboxes = [(
        JobId(1),
        OutboxStatus {
            end: Some(position()),
            is_open: true,
            fence: fence(),
            recovered_at: Some(Position { number: 77, ..position() }),
            reopened: Some(position().edge),
        },
    )]
    .into();
    [
        ClientResponse::Listing(Listing {
            objects: Objects { version: 2, ..Objects::default() },
            outboxes,
            is_partial: true,
        }),
        ClientResponse::Notes(NotePage { notes: vec![(3, note())], moved_at: 2 }),
        ClientResponse::Room(3),
        ClientResponse::Time(cortado_protocol::time::ClusterTime::of(7, [9], 3)),
        ClientResponse::Decided(Verdict::Stale, 2),
        ClientResponse::Stream(StreamResponse::Found(Found {
            taken: vec![2],
            deleted: vec![2],
            times: Some(5..9),
        })),
    ]
}
