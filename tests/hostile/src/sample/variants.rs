//! Samples for the variants and fields inside messages that the small job does not use.

use cortado_protocol::chaos::{Disturbance, Order};
use cortado_protocol::client::{ClientResponse, ClusterView, ErrorKind, MemberState, MemberView};
use cortado_protocol::event::{Event, Happening};
use cortado_protocol::expiry::Reason;
use cortado_protocol::health::{Ill, Illness};
use cortado_protocol::job::{JobState, JobStatus, Manifest, TableStatus};
use cortado_protocol::peer::{Admission, NotStored, PeerMessage};
use cortado_protocol::stream::{
    Cursor, EventCounts, Publisher, PublisherStatus, Retirement, StreamResponse, StreamStatus,
};
use cortado_protocol::{Coverage, Edge, EntryKey, JobId, NodeId, Slot};

fn nodes() -> [NodeId; 2] {
    ["b", "c"].map(|name| name.parse().expect("a node's name"))
}

pub(super) fn messages(job: JobId) -> Vec<PeerMessage> {
    let key = EntryKey { job, edge: Edge::table(1), number: 2 };
    vec![
        PeerMessage::NotStored { key, reason: NotStored::Forgotten },
        PeerMessage::NotStored { key, reason: NotStored::Expiring },
        PeerMessage::NotStored { key, reason: NotStored::Behind(32 << 20) },
        PeerMessage::Expire { job, number: 4, reason: Reason::Deleted },
        PeerMessage::Output { job, attempt: 4, slot: Slot(3), part: 1, parts: 2 },
        PeerMessage::JobIs { job, admission: Admission::Unknown },
    ]
}

pub(super) fn orders() -> impl Iterator<Item = Order> {
    let all = [
        Disturbance::Cut(nodes().into()),
        Disturbance::Mute(nodes().into()),
        Disturbance::Deaf(nodes().into()),
        Disturbance::Delay { ms: 200 },
        Disturbance::Loss { percent: 20 },
        Disturbance::DiskFull,
        Disturbance::DiskHang,
        Disturbance::LoopStall,
        Disturbance::CutData(nodes().into()),
        Disturbance::MuteData(nodes().into()),
        Disturbance::DeafData(nodes().into()),
    ];
    all.into_iter().map(|what| Order::Begin { what, for_ms: 10_000 })
}

pub(super) fn responses(job: JobId) -> impl Iterator<Item = ClientResponse> {
    let kinds = [
        ErrorKind::BadInput,
        ErrorKind::NotFound,
        ErrorKind::Conflict,
        ErrorKind::Ended,
        ErrorKind::Forbidden,
    ];
    let log = |what| {
        let event = Event { number: 4, unix_ms: 1_700_000_000_000, what };
        ClientResponse::Log { boot: 3, events: vec![event] }
    };
    let mut cursor = Cursor::default();
    cursor.advance(Edge::output(nodes()[0], 1), 2, 3);
    let of_streams = [
        StreamResponse::Status(Box::new(stream_status(true))),
        StreamResponse::Status(Box::new(stream_status(false))),
        StreamResponse::Rows { ended: false, cursor, gone: 4 },
    ];
    (kinds.map(|kind| ClientResponse::error(kind, "no")).into_iter())
        .chain(happenings().map(log))
        .chain(job_statuses(job).map(ClientResponse::Status))
        .chain(clusters().map(|view| ClientResponse::Cluster(view.into())))
        .chain(of_streams.map(ClientResponse::Stream))
}

fn happenings() -> impl Iterator<Item = Happening> {
    let [node, _] = nodes();
    let all = [
        Happening::Started { generation: 7 },
        Happening::MemberAlive(node),
        Happening::MemberDraining(node),
        Happening::MemberDown(node),
        Happening::MemberLeft(node),
        Happening::Election { term: 8 },
        Happening::Elected { leader: node, term: 9 },
        Happening::Reviving { node, kill: true, attempt: 2, reviver: "docker".to_owned() },
        Happening::Revived(node),
        Happening::ReviveFailed { node, reason: "no engine".to_owned() },
        Happening::LeftAlone { node, reason: "stopped".to_owned() },
        Happening::CrashLooping { node, attempts: 3 },
        Happening::Disturbed { what: Disturbance::DiskFull, for_ms: 10_000 },
        Happening::Healed,
    ];
    let illnesses = Illness::ALL;
    let ill = |illness| Happening::MemberIll { node, ill: Ill { illness, for_s: 300 } };
    all.into_iter().chain(illnesses.map(ill))
}

fn job_statuses(job: JobId) -> [JobStatus; 6] {
    let table = TableStatus {
        name: "users".to_owned(),
        batches: 2,
        declared: Some(3),
        rows: 40,
        bytes: 500,
        total_bytes: 600,
        missing: Coverage::range(1, 2),
    };
    let states = [
        JobState::Queued { position: 2 },
        JobState::Uploading,
        JobState::Running,
        JobState::Finishing,
        JobState::Done,
        JobState::Cancelled,
    ];
    states.map(|state| JobStatus {
        job,
        owner: "bob".to_owned(),
        plan: "rides".to_owned(),
        state,
        coordinator: nodes()[0],
        tables: vec![table.clone()],
        stages: Vec::new(),
        waits_for: None,
        manifest: Some(Manifest::Failed { message: "no".to_owned() }),
    })
}

fn clusters() -> [ClusterView; 3] {
    let member = |state| MemberView {
        id: nodes()[0],
        state,
        client_addr: ([10, 1, 2, 3], 7002).into(),
        http_addr: Some(([10, 4, 5, 6], 7003).into()),
        generation: 9,
        jobs: None,
        reason: None,
        is_recovering: false,
    };
    [MemberState::Alive, MemberState::Down, MemberState::Ill].map(|state| ClusterView {
        cluster: "prod".to_owned(),
        answered_by: nodes()[1],
        replicas: 3,
        min_copies: 2,
        slots: 64,
        expected_nodes: 300,
        formed: false,
        members: vec![member(state)],
        supervisor: None,
        crash_looping: Vec::new(),
        overdue: None,
        terms: Default::default(),
        pg_addrs: Default::default(),
        catalog: None,
        tolerance: Default::default(),
    })
}

/// Neighbouring flags have opposite values.
fn stream_status(flag: bool) -> StreamStatus {
    let name = "q".to_owned();
    let publisher =
        Publisher { name, generation: 2, opened_ms: -3, backfill: flag, schema_set: 4, skip: 6 };
    let publisher = PublisherStatus {
        publisher,
        prefix: 11,
        beyond_gap: 12,
        watermark_ms: Some(13),
        events: 14,
        dead: 15,
        ended: flag,
        idle: !flag,
        sealed: None,
        waiting: 16,
        still_ms: 17,
        late_ms: 18,
        refused: None,
    };
    let events =
        EventCounts { received: 21, counted: 22, duplicates: 23, dead: 24, open: 25, retired: 26 };
    let retired =
        Retirement { before_ms: 31, counted: 32, publishers: 33, batches: 34, known_below: 35 };
    StreamStatus {
        stall: None,
        lateness: None,
        coordinator: Some(nodes()[0]),
        schema_set: Some(41),
        stopping: flag,
        ended: !flag,
        publishers: vec![publisher],
        watermark_ms: Some(42),
        events,
        open_windows: 43,
        closed_windows: 44,
        published: 45,
        lag_ms: Some(46),
        retired: Some(retired),
        generation: 47,
        kept_bytes: 48,
        webhooks: Vec::new(),
        waits_for: Some("replicas".to_owned()),
    }
}
