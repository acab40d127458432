//! Every request and every answer about views.

use cortado_protocol::view::{
    KeyRange, PageRequest, Snapshot, ViewId, ViewRequest, ViewResponse, ViewSpec, ViewStatus,
};
use cortado_protocol::{Coverage, Edge};

/// A view with all options. Its definition is not valid.
#[must_use]
pub fn view_spec() -> ViewSpec {
    ViewSpec {
        name: "hourly".to_owned(),
        definition: "query".into(),
        retention_ms: Some(2),
        refresh_ms: 3,
        webhook: Some("webhook = 'http://h'".to_owned()),
    }
}

/// A snapshot whose fields all differ.
#[must_use]
pub fn snapshot() -> Snapshot {
    let view = ViewStatus {
        id: ViewId(2),
        name: "hourly".to_owned(),
        filling: Some(3),
        from_ms: Some(-4),
        expired_ms: Some(5),
        failed: 6,
        error: Some("no".to_owned()),
        published: "cut".into(),
    };
    Snapshot {
        failed: Default::default(),
        conflicts: Default::default(),
        epochs: Default::default(),
        outbox: None,
        id: 7,
        cut: "ab".to_owned(),
        batches: 8,
        times: -12..13,
        kept: [(Edge::publisher("p", 1), Coverage::range(1, 3))].into(),
        from_ms: Some(-9),
        counted: 10,
        schema_set: 11,
        ended: true,
        views: vec![view],
        late: Default::default(),
        unknown: Default::default(),
    }
}

pub(super) fn requests() -> [ViewRequest; 6] {
    let (view, range) = (
        ViewId(2),
        KeyRange {
            prefixes: vec![vec![3], vec![8]],
            windows: (-4, 5),
            later: vec![(1, vec![vec![0]])],
        },
    );
    [
        ViewRequest::Create(view_spec()),
        ViewRequest::Drop(view),
        ViewRequest::List,
        ViewRequest::Definition(view),
        ViewRequest::Snapshot { query: 7, views: vec![view], times: -8..9 },
        ViewRequest::Page {
            page: PageRequest { snapshot: 6, view, range, from: vec![7] },
            is_filtered: true,
            columns: None,
        },
    ]
}

pub(super) fn responses() -> [ViewResponse; 6] {
    [
        ViewResponse::Views(snapshot().views),
        ViewResponse::Definition,
        ViewResponse::Snapshot(Box::new(snapshot())),
        ViewResponse::Page { next: Some(vec![2]) },
        ViewResponse::Expired,
        ViewResponse::LookedUp,
    ]
}
