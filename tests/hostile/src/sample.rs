//! A small job and every message about it.
//!
//! The golden files (`tests/golden`) hold the bytes of these messages: add samples, and change none.

mod changes;
mod tables;
mod transactions;
mod variants;
mod views;

use std::sync::LazyLock;

use bytes::Bytes;
use cortado_engine::{COFFEE, Plan, map_batch};
use cortado_protocol::access::{Access, AccessRequest, ScramKeys, Token};
use cortado_protocol::chaos::Order;
use cortado_protocol::client::{
    BatchOutcome, BatchReply, ClientError, ClientRequest, ClientResponse, ClusterView, MemberState,
    MemberView, Overdue, Reject, RingView, TableCoverage,
};
use cortado_protocol::crash::{Cause, Crash};
use cortado_protocol::entry::{Entry, Source};
use cortado_protocol::expiry::{ExpireAnswer, Forgotten, Reason};
use cortado_protocol::frame::to_postcard;
use cortado_protocol::job::{
    BatchHeader, FileSpec, JobEntry, JobSpec, JobState, JobStatus, ListedJob, Manifest, ResultFile,
    StageStatus, TableFiles, TableStatus, TableTotal,
};
use cortado_protocol::peer::{
    Admission, Borrowing, Cargo, EdgeCoverage, Fact, Hello, NotStored, PeerMessage, PlaceWish,
    RosterNews, ShardMessage, StreamAdmission, Work,
};
use cortado_protocol::refill::{DiskMark, DiskStatus, RefillRequest, RefillStep};
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::stage::{Exchanged, PieceAt, StageMessage, Starvation};
use cortado_protocol::stream::{
    Content, Cursor, Floors, Holding, Place, Publisher, PublisherStatus, Refusal, SchemaFile, Seal,
    StreamRequest, StreamResponse, StreamStatus, WebhookStatus,
};
use cortado_protocol::topology::{Copies, CopiesRequest, MemberMap, Topology};
use cortado_protocol::view::ViewId;
use cortado_protocol::{
    Coverage, Edge, EntryKey, JobId, LogId, META_SLOT, NodeId, Rules, Slot, SlotSet, content_hash,
};
use cortado_windows::{IdSpan, Wanted, WantedWindow};

pub use self::changes::changing_entries;
pub use self::views::{snapshot, view_spec};

pub(crate) const JOB: JobId = JobId((7 << 76) | (2 << 62) | 7);
pub(crate) const SLOTS: u8 = 4;

/// The files of the job: table, header and rows.
pub(crate) const FILES: [(&str, &str, &str); 5] = [
    (
        "transactions",
        "transaction_id,store_id,payment_method_id,voucher_id,user_id,original_amount,discount_applied,final_amount,created_at",
        "t-1,1,1,,7.0,80.5,0.0,80.5,2024-01-01 10:06:50\nt-2,1,1,,,9.25,0,9.25,2024-07-02 23:00:00\nt-3,2,x\n",
    ),
    (
        "transaction_items",
        "transaction_id,item_id,quantity,unit_price,subtotal,created_at",
        "t-1,3,2,40.25,80.5,2024-01-01 10:06:50\n\"t-2\",4,1,9.25,9.25,2024-07-02 23:00:00\n",
    ),
    (
        "users",
        "user_id,gender,birthdate,registered_at",
        "7,female,1990-05-01,2023-01-01 00:00:00\n",
    ),
    (
        "stores",
        "store_id,store_name,street,postal_code,city,state,latitude,longitude",
        "1,\"North, \"\"old\"\"\",a,1,b,c,1.5,2.5\n2,South,a,1,b,c,1.5,2.5\n",
    ),
    (
        "menu_items",
        "item_id,item_name,category,price,is_seasonal,available_from,available_to",
        "3,Latte,coffee,40.25,False,,\n4,Tea,tea,9.25,False,,\n",
    ),
];

pub(crate) fn node(name: &str) -> NodeId {
    name.parse().expect("a node's name")
}

pub(crate) fn hello(name: &str) -> Hello {
    let (cluster, node) = ("c".to_owned(), node(name));
    Hello { cluster, node, boot: 1, log: LogId(1), seq: 0 }
}

/// A plan with what the built-in one has not: texts as keys, nulls, other aggregates and joins.
pub(crate) const RIDES: &str = include_str!("../../../plans/rides.toml");

/// The built-in plan, or another one.
pub(crate) fn plan(choice: u8) -> &'static Plan {
    static PLANS: LazyLock<[Plan; 2]> =
        LazyLock::new(|| [COFFEE, RIDES].map(|text| Plan::parse(text).expect("the plan is right")));
    &PLANS[usize::from(choice & 1)]
}

pub(crate) fn spec() -> JobSpec {
    let table = |(name, header, rows): (&str, &str, &str)| TableFiles {
        name: name.to_owned(),
        files: vec![FileSpec {
            name: format!("{name}/a.csv"),
            bytes: (header.len() + 1 + rows.len()) as u64,
            header: header.split(',').map(str::to_owned).collect(),
        }],
    };
    JobSpec {
        job: JOB,
        owner: "alice".to_owned(),
        plan_name: "coffee".to_owned(),
        plan_toml: COFFEE.to_owned(),
        slots: SLOTS,
        tables: FILES.map(table).into(),
    }
}

/// Header of a table's only batch, which begins where its file does.
#[must_use]
pub fn only_batch(table: usize) -> BatchHeader {
    let table = table as u16;
    BatchHeader {
        table,
        number: 0,
        file: 0,
        offset: 0,
        first_line: 1,
        content: 0,
        trace: 0,
        stream: None,
    }
}

/// The only batch of each table.
pub(crate) fn batches() -> Vec<(BatchHeader, Bytes)> {
    let batch = |(table, (_, header, rows)): (usize, (&str, &str, &'static str))| {
        let header = BatchHeader {
            offset: header.len() as u64 + 1,
            first_line: 2,
            content: content_hash(rows.as_bytes()),
            trace: 1,
            stream: None,
            ..only_batch(table)
        };
        (header, Bytes::from_static(rows.as_bytes()))
    };
    FILES.into_iter().enumerate().map(batch).collect()
}

/// The deltas of each table's batch.
pub(crate) fn deltas() -> Vec<Vec<(Slot, Bytes)>> {
    let (plan, spec) = (plan(0), spec());
    let map = |(header, payload): (BatchHeader, Bytes)| {
        let table = usize::from(header.table);
        let layout = plan.bind_header(table, &spec.tables[table].files[0].header);
        let layout = layout.expect("the sample's headers are right");
        map_batch(plan, usize::from(SLOTS), &layout, &header, &payload).expect("few rows").deltas
    };
    batches().into_iter().map(map).collect()
}

fn meta(entry: JobEntry) -> Entry {
    let key = EntryKey { job: JOB, edge: Edge::JOB, number: entry.number() };
    Entry::meta(key, to_postcard(&entry))
}

/// The last words on the job, of which it can have only one.
fn log_entries() -> Vec<Entry> {
    let failed = Manifest::Failed { message: "no".to_owned() };
    let of_stream = [
        JobEntry::Stop,
        JobEntry::Pardon(vec![4, 5]),
        JobEntry::Claim(6),
        JobEntry::View(ViewId(2), view_spec()),
        JobEntry::DropView(ViewId(2)),
        JobEntry::Halt,
        JobEntry::Failure("no".to_owned()),
        JobEntry::Schemas { set: 0, files: schemas() },
        JobEntry::SchemasUnder { rules: Rules::V2, set: 1, files: schemas() },
        JobEntry::SpecUnder(Rules::V2, spec()),
        JobEntry::Publisher(publisher()),
        JobEntry::Seal {
            edge: Edge::publisher("p", 1),
            seal: Seal { end: 9, void: Coverage::range(7, 8) },
        },
    ];
    let last = [JobEntry::Crash(crash()), JobEntry::Cancel, JobEntry::Manifest(failed)];
    of_stream.into_iter().chain(changing_entries()).chain(last).map(meta).collect()
}

fn crash() -> Crash {
    let (generation, task, suspects) = (1, "finish".to_owned(), 1);
    Crash { node: node("a"), generation, task, suspects, cause: Cause::Memory { taken: 1 << 20 } }
}

fn schemas() -> Vec<SchemaFile> {
    vec![SchemaFile { name: "envelope.json".to_owned(), text: "{}".to_owned() }]
}

fn publisher() -> Publisher {
    Publisher {
        name: "p".to_owned(),
        generation: 1,
        opened_ms: 5,
        backfill: true,
        schema_set: 2,
        skip: 3,
    }
}

/// Every request about a stream.
fn stream_requests() -> Vec<ClientRequest> {
    let (edge, output) = (Edge::publisher("p", 1), "analytics.window".to_owned());
    let mut after = Cursor::default();
    after.advance(Edge::output(node("a"), 1), 2, 3);
    let all = [
        StreamRequest::Status,
        StreamRequest::Schemas,
        StreamRequest::PutSchemas(Rules::V2, 1, schemas()),
        StreamRequest::Open(publisher()),
        StreamRequest::Stop,
        StreamRequest::Resume,
        StreamRequest::SchemaSet(3),
        StreamRequest::Coverage { edge, from: 2, whole: true },
        StreamRequest::Rows { output, after },
        StreamRequest::Dead(Place { edge, batch: 1, position: 2 }),
        StreamRequest::Events { edge, from: 1, batches: 4 },
        StreamRequest::Cut { edge: Edge::output(node("a"), 1), batch: 2 },
        StreamRequest::Latest { windows: 120 },
        StreamRequest::Deliver(Place { edge: Edge::output(node("a"), 1), batch: 2, position: 3 }),
    ];
    let all = all.into_iter().chain(views::requests().map(StreamRequest::View));
    all.map(|request| ClientRequest::Stream(JOB, request)).collect()
}

fn done() -> Manifest {
    let file = ResultFile { name: "q1.csv".to_owned(), bytes: 10, rows: 1 };
    let total = TableTotal { batches: 1, rows: 3, bytes: 100, rejects: 2 };
    Manifest::Done { files: vec![file], chunks: 1, hash: 5, tables: vec![total; 5] }
}

/// The entries of the job's log and of its tables.
pub(crate) fn entries() -> Vec<Entry> {
    let end = |table| JobEntry::TableEnd { table, batches: 1 };
    let log = [JobEntry::Spec(spec())].into_iter().chain((0..5).map(end));
    let all = SlotSet::first(usize::from(SLOTS)).or(SlotSet::META);
    let batch = |(table, deltas): (usize, Vec<(Slot, Bytes)>)| {
        let key = EntryKey { job: JOB, edge: Edge::table(table), number: 0 };
        let source = Source { content: 1, bytes: 100, rows: 3 };
        Entry::new(key, source, all, &deltas)
    };
    log.map(meta).chain(deltas().into_iter().enumerate().map(batch)).collect()
}

fn held() -> Vec<EdgeCoverage> {
    let slots = SlotSet::first(usize::from(SLOTS)).or(SlotSet::META);
    let mut coverage = Coverage::range(0, 3);
    coverage.insert(9);
    vec![EdgeCoverage { edge: Edge::table(1), slots, coverage }]
}

pub(crate) fn error() -> ClientError {
    ClientError::unavailable("not now")
}

/// Every message between nodes, with its tail.
#[must_use]
pub fn messages() -> Vec<(PeerMessage, Bytes)> {
    let (job, log, slots) = (JOB, LogId(1), SlotSet::first(usize::from(SLOTS)));
    let key = EntryKey { job, edge: Edge::table(0), number: 0 };
    let batches = vec![(Edge::publisher("p", 1), Coverage::range(0, 2))];
    let near = vec![IdSpan { start_ms: 0, batches: batches.clone() }];
    let window = WantedWindow { key: (0, 5_000), batches, valid: 3, before: None };
    let windows = Wanted { windows: vec![window], near, ..Wanted::default() };
    let ends = vec![1; 5];
    let stage = |message| PeerMessage::Stage(job, message);
    let made = Exchanged { to: 2, partition: Slot(1), rows: 6, bytes: 7 };
    let part = PieceAt { coordinator: node("b"), producer: 3, consumer: 4, at: 5 };
    let work = |work| PeerMessage::Work { job, attempt: 4, slots, ends: ends.clone(), work };
    let wish = PlaceWish { job, client: 6, submitted_ms: 1_000, running: true };
    let message = "no".to_owned();
    let empty = |message| (message, Bytes::new());
    let keep = |fact| empty(PeerMessage::Keep { number: 4, fact: Box::new(fact) });
    let roster = RosterNews {
        known: vec![(node("a"), 1), (node("d"), 4)],
        departed: vec![(node("c"), 3), (node("d"), 3)],
        settled: vec![(node("d"), 4)],
        barred: vec![5],
    };
    let proof = Forgotten {
        by: node("a"),
        number: 4,
        accepted: vec![node("a"), node("c")],
        known: 3,
        min_copies: 2,
        reason: Reason::Deleted,
    };
    let mut all: Vec<_> =
        entries().iter().map(|entry| (PeerMessage::Store, entry.encode())).collect();
    all.extend(log_entries().iter().map(|entry| (PeerMessage::Moved, entry.encode())));
    all.extend([
        empty(PeerMessage::Stored { log, entries: vec![(key, slots), (key, SlotSet::META)] }),
        empty(PeerMessage::NotStored { key, reason: NotStored::Full }),
        empty(PeerMessage::NotStored { key, reason: NotStored::Crowded(1 << 20) }),
        empty(PeerMessage::NotStored { key, reason: NotStored::Conflict }),
        empty(PeerMessage::NotStored { key, reason: NotStored::Ended }),
        empty(PeerMessage::NotStored { key, reason: NotStored::Retired }),
        empty(PeerMessage::Offer { job, round: 5, held: held() }),
        empty(PeerMessage::Have { job, round: 5, done: true, log, held: held() }),
        empty(PeerMessage::OfferDone { round: 5, jobs: vec![(job, 7), (JobId(8), 7)] }),
        empty(PeerMessage::HaveDone { round: 5, log, others: vec![job, JobId(8)] }),
        empty(PeerMessage::Fetch { job, round: 3, wanted: held(), urgent: true }),
        empty(PeerMessage::Fetched { job, round: 3, idle_ms: Some(4), lost_log: true }),
        empty(PeerMessage::Expire { job, number: 4, reason: Reason::Expired }),
        empty(PeerMessage::Expiring {
            job,
            number: 4,
            answer: ExpireAnswer::Accepted { known: vec![node("a"), node("b")], min_copies: 2 },
        }),
        empty(PeerMessage::Expiring {
            job,
            number: 4,
            answer: ExpireAnswer::Active { idle_ms: 9 },
        }),
        empty(PeerMessage::Withdrawn { job, number: 4 }),
        empty(PeerMessage::Forgotten { job: JobId(8), proof: proof.clone() }),
        keep(Fact::Tombstones(vec![(JobId(8), proof.clone())])),
        keep(Fact::Promises { job, promises: Bytes::from_static(&[1, 4, 3, 0, 0, 0]) }),
        keep(Fact::Forgotten { job: JobId(8), proof }),
        keep(Fact::Access(access())),
        keep(Fact::Roster(roster.clone())),
        empty(PeerMessage::Kept { number: 4 }),
        (PeerMessage::Ended { job }, meta(JobEntry::Manifest(done())).encode()),
        empty(PeerMessage::HaveEnded { jobs: vec![job, JobId(8)] }),
        empty(PeerMessage::HaveForgotten { jobs: vec![job, JobId(8)] }),
        empty(PeerMessage::NotStored { key, reason: NotStored::Frozen }),
        empty(PeerMessage::LogLost),
        empty(PeerMessage::Committed {
            job,
            batches: vec![(Edge::publisher("p", 1), Coverage::range(1, 3))],
        }),
        empty(PeerMessage::Freeze { job, edge: Edge::publisher("p", 1), from: 2, round: 4 }),
        empty(PeerMessage::Frozen { job, edge: Edge::publisher("p", 1), round: 4, held: held() }),
        empty(PeerMessage::Retire { job, before_ms: 7, generation: 2, due_ms: Some(9) }),
        empty(PeerMessage::Retiring {
            job,
            before_ms: 7,
            generation: 2,
            outputs: vec![(Edge::output(node("a"), 1), 3)],
            publishers: JobEntry::numbers_of(Edge::publisher("p", 1))[..1]
                .iter()
                .copied()
                .collect(),
        }),
        empty(PeerMessage::Retired {
            job,
            floors: Floors {
                before_ms: 7,
                checkpoint: (Edge::output(node("a"), 1), 2),
                generation: 2,
                floors: vec![(Edge::output(node("a"), 1), 1), (Edge::publisher("p", 1), 2)],
            },
        }),
        empty(PeerMessage::Roster(roster)),
        (work(Work::Windows), to_postcard(&windows)),
        (work(Work::Complete), to_postcard(&(Edge::publisher("p", 1), Coverage::range(0, 3)))),
        (work(Work::Events), to_postcard(&(Edge::publisher("p", 1), Coverage::range(0, 3)))),
        (
            PeerMessage::Output { job, attempt: 4, slot: Slot(1), part: 0, parts: 2 },
            Bytes::from_static(&[0, 0]),
        ),
        empty(PeerMessage::Incomplete { job, attempt: 4, missing: held() }),
        empty(PeerMessage::WorkFailed { job, attempt: 4, message }),
        empty(PeerMessage::JobWanted { job, client: 1 }),
        (
            PeerMessage::JobIs { job, admission: Admission::Running(Rules::V1) },
            to_postcard(&(spec(), vec![(0_u32, schemas())])),
        ),
        empty(PeerMessage::JobIs { job, admission: Admission::Queued { position: 3 } }),
        empty(PeerMessage::JobIs { job, admission: Admission::Ended(error()) }),
        empty(PeerMessage::Admit { jobs: vec![wish] }),
        empty(PeerMessage::Admitted { jobs: vec![(job, 0), (JobId(8), 1)] }),
        empty(PeerMessage::Ping),
        (work(Work::Stage(1)), to_postcard(&vec![(node("a"), 3_u64)])),
        empty(stage(StageMessage::Computed { attempt: 4, made: vec![made] })),
        empty(stage(StageMessage::Starved { attempt: 4, cause: Starvation::Gone(3) })),
        empty(stage(StageMessage::Starved { attempt: 4, cause: Starvation::Silent(3) })),
        empty(stage(StageMessage::Starved {
            attempt: 4,
            cause: Starvation::Mismatch("twice".to_owned()),
        })),
        empty(stage(StageMessage::Retain { attempts: vec![3, 4] })),
        empty(stage(StageMessage::Pull { part, stage: 1, partitions: SlotSet::first(2) })),
        (stage(StageMessage::Part { part, len: Some(7) }), Bytes::from_static(&[0, 0])),
        empty(stage(StageMessage::Lacking {
            attempt: 4,
            load: job,
            slots: SlotSet::META,
            batches: 2,
        })),
        (
            PeerMessage::JobIs { job, admission: Admission::Running(Rules::V2) },
            to_postcard(&spec()),
        ),
        (
            PeerMessage::JobIs {
                job,
                admission: Admission::Stream(StreamAdmission {
                    rules: Rules::V2,
                    sets: vec![(3, Rules::V1)],
                    publishers: vec![Edge::publisher("p", 1)],
                    held: Some("full".to_owned()),
                }),
            },
            to_postcard(&(spec(), vec![(3_u32, schemas())])),
        ),
        empty(PeerMessage::Access(access())),
        empty(PeerMessage::Access(access_with_scram())),
        empty(PeerMessage::Access(access_with_expiries())),
        (work(Work::Views), to_postcard(&crate::views::request())),
        empty(PeerMessage::DiskStatus(DiskStatus {
            marks: vec![DiskMark { boot: 2, count: 3 }],
            refilled_in: 1,
            vouches: true,
            zone: member_map().zones().into_values().next(),
            pg_addr: Some(([10, 1, 2, 3], 5432).into()),
            map: Some(member_map().into()),
            has_lost: true,
            losses: cortado_protocol::refill::LossCount { noticed: 1, accepted: 1 },
            is_full: true,
        })),
        empty(PeerMessage::Refill(RefillRequest {
            round: 2,
            boot: 3,
            step: RefillStep::Void,
            has_lost: true,
        })),
        empty(PeerMessage::Refill(RefillRequest {
            round: 4,
            boot: 3,
            step: RefillStep::Prove,
            has_lost: false,
        })),
        empty(PeerMessage::Refilled { round: 2 }),
        empty(PeerMessage::Proved { epoch: 4 }),
        empty(PeerMessage::Compare {
            job,
            round: 2,
            asked: vec![(Edge::JOB, Coverage::range(3, 5))],
        }),
        empty(PeerMessage::Compared {
            job,
            round: 2,
            holdings: vec![Holding {
                edge: Edge::JOB,
                numbers: Coverage::range(3, 4),
                has_meta: true,
                content: Content { source: 6, meta: 7 },
            }],
        }),
        empty(PeerMessage::Catalog),
        empty(PeerMessage::Outputs { job, attempt: 2 }),
        empty(PeerMessage::Vacant {
            job,
            edge: Edge::publisher("p", 1),
            batches: vec![(2, SlotSet::first(3))],
        }),
        empty(PeerMessage::Work {
            job,
            attempt: 2,
            slots: SlotSet::first(3),
            ends: Vec::new(),
            work: Work::Direct,
        }),
        empty(PeerMessage::Work {
            job,
            attempt: 2,
            slots: SlotSet::first(3),
            ends: Vec::new(),
            work: Work::Shards,
        }),
        empty(PeerMessage::Shards(
            job,
            ShardMessage::Parcel {
                coordinator: "node-1".parse().unwrap(),
                fold: 2,
                cargo: Cargo::Partials(SlotSet::first(3)),
                offset: 4,
                len: 5,
            },
        )),
        empty(PeerMessage::Shards(
            job,
            ShardMessage::Retain { names: Coverage::range(2, 3), below: 4 },
        )),
        empty(PeerMessage::Shards(job, ShardMessage::Lost(2))),
        empty(PeerMessage::Shards(job, ShardMessage::Lend(2))),
        empty(PeerMessage::Shards(job, ShardMessage::Renew(2))),
        empty(PeerMessage::Shards(
            job,
            ShardMessage::Borrow(Borrowing {
                ticket: 1,
                snapshot: 2,
                view: ViewId(3),
                shards: SlotSet::first(4),
                windows: (5, 6),
            }),
        )),
        empty(PeerMessage::Shards(job, ShardMessage::Share(2))),
        empty(PeerMessage::Shards(job, ShardMessage::Carry(2))),
        empty(PeerMessage::Shards(job, ShardMessage::Carried(2))),
        empty(PeerMessage::Shards(job, ShardMessage::Refer(2))),
        empty(PeerMessage::Shards(job, ShardMessage::Recall(2))),
        empty(PeerMessage::Pace { job: JobId(7), limits: vec![(Edge::RESULT, 9)] }),
        empty(PeerMessage::AskHeld { job, round: 2, era: Some(3) }),
        empty(PeerMessage::Held { job, round: 2 }),
    ]);
    all.extend(variants::messages(job).into_iter().chain(changes::messages(job)).map(empty));
    let ask = |(id, request)| {
        empty(PeerMessage::Ask { id, caller: caller(), request: Box::new(request) })
    };
    all.extend((0..).zip(requests()).map(ask));
    let answer = |(id, response)| empty(PeerMessage::Answer { id, response: Box::new(response) });
    all.extend((0..).zip(responses()).map(answer));
    all
}

/// A client that may do everything.
pub(crate) fn caller() -> Caller {
    Caller::new("alice", Role::Admin)
}

fn token() -> Token {
    Token { id: 7, hash: [1; 32], name: "ci".to_owned(), role: Role::Reader, made_ms: 8 }
}

const SCRAM_KEYS: ScramKeys = ScramKeys { stored: [2; 32], server: [3; 32] };

fn access_with_scram() -> Access {
    let mut access = Access::default();
    access.add_with_scram(token(), SCRAM_KEYS).expect("there is room");
    access
}

fn access_with_expiries() -> Access {
    let (mut access, publisher) = (
        access_with_scram(),
        Token { id: 8, hash: [4; 32], name: "app".to_owned(), role: Role::Publisher, ..token() },
    );
    access.add_publisher(publisher, vec!["usage".to_owned()]).expect("there is room");
    access.expire_at(7, 9);
    access.expire_at(8, 9);
    access
}

fn access() -> Access {
    let mut access = Access::default();
    access.add(token()).expect("there is room");
    access.revoke(9).expect("there is room");
    access
}

/// Every request of a client.
#[must_use]
pub fn requests() -> Vec<ClientRequest> {
    let job = JOB;
    vec![
        ClientRequest::Submit(Rules::V2, spec()),
        ClientRequest::Rules(job),
        ClientRequest::Profile(job),
        ClientRequest::Cluster,
        ClientRequest::Spec(job),
        ClientRequest::Coverage { job, table: 1, from: 2 },
        ClientRequest::Upload(job),
        ClientRequest::EndTable { job, table: 2, batches: 1 },
        ClientRequest::Status { job, wait_ms: 100 },
        ClientRequest::Jobs { after: None },
        ClientRequest::Jobs { after: Some(job) },
        ClientRequest::JobStates { after: Some(job) },
        ClientRequest::Cancel(job),
        ClientRequest::Result { job, chunk: 1 },
        ClientRequest::Rejects { job, table: 1 },
        ClientRequest::Ring,
        ClientRequest::Drain(node("b")),
        ClientRequest::Forget(node("b")),
        ClientRequest::Copies(CopiesRequest::Raise(Copies::default())),
        ClientRequest::Copies(CopiesRequest::AcceptLoss),
        ClientRequest::Delete(job),
        ClientRequest::Chaos(Order::Heal),
        ClientRequest::Log { boot: 3, after: 9, wait_ms: 100 },
        ClientRequest::Access(AccessRequest::List),
        ClientRequest::Access(AccessRequest::Add(token())),
        ClientRequest::Access(AccessRequest::AddPublisher(
            Token { role: Role::Publisher, ..token() },
            vec!["usage".to_owned()],
        )),
        ClientRequest::Access(AccessRequest::Revoke(3)),
        ClientRequest::Access(AccessRequest::RevokeToken(3)),
        ClientRequest::Access(AccessRequest::AddWithScram(token(), SCRAM_KEYS)),
        ClientRequest::Access(AccessRequest::AddExpiring(
            Token { role: Role::Member, ..token() },
            vec!["usage".to_owned()],
            Some(SCRAM_KEYS),
            9,
        )),
    ]
    .into_iter()
    .chain(stream_requests())
    .chain(tables::requests())
    .chain(changes::requests())
    .chain(transactions::requests())
    .chain(variants::orders().map(ClientRequest::Chaos))
    .collect()
}

/// Every answer to a client.
#[must_use]
pub fn responses() -> Vec<ClientResponse> {
    let status = JobStatus {
        job: JOB,
        owner: "alice".to_owned(),
        plan: "coffee".to_owned(),
        state: JobState::Failed { message: "no".to_owned() },
        coordinator: node("a"),
        tables: vec![TableStatus { missing: Coverage::range(1, 2), ..TableStatus::default() }],
        stages: vec![StageStatus { name: "fold".to_owned(), complete: 1, total: 4 }],
        waits_for: Some("replicas".to_owned()),
        manifest: Some(done()),
    };
    let member = MemberView {
        id: node("b"),
        state: MemberState::Draining,
        client_addr: "[::1]:7003".parse().expect("an address"),
        http_addr: Some("[::1]:7004".parse().expect("an address")),
        generation: 9,
        jobs: Some(1),
        reason: Some("its disk".to_owned()),
        is_recovering: false,
    };
    let cluster = ClusterView {
        cluster: "c".to_owned(),
        answered_by: node("a"),
        replicas: 3,
        min_copies: 2,
        slots: SLOTS,
        expected_nodes: 5,
        formed: true,
        members: vec![member],
        supervisor: Some((node("c"), 2)),
        overdue: Some(Overdue { jobs: 2, away: vec![node("b")] }),
        crash_looping: vec![node("b")],
        pg_addrs: [(node("b"), ([10, 1, 2, 3], 5432).into())].into(),
        terms: Default::default(),
        catalog: None,
        tolerance: Default::default(),
    };
    let reject = Reject {
        file: "a.csv".to_owned(),
        line: 4,
        reason: "too short".to_owned(),
        row: "t-3".to_owned(),
    };
    let slots = vec![(Slot(0), vec![node("a"), node("b")]), (META_SLOT, vec![node("c")])];
    vec![
        ClientResponse::Cluster(cluster.into()),
        ClientResponse::Status(status.clone()),
        ClientResponse::Spec(spec(), Rules::V2),
        ClientResponse::Coverage(TableCoverage {
            batches: vec![(4, 5)],
            declared: Some(7),
            next: Some(6),
            floor: 3,
        }),
        ClientResponse::Jobs(vec![status]),
        ClientResponse::JobStates(vec![ListedJob {
            job: JOB,
            owner: "alice".to_owned(),
            plan: "events".to_owned(),
            is_stream: true,
            state: JobState::Running,
            coordinator: node("a"),
        }]),
        ClientResponse::Chunk,
        ClientResponse::Rejects(vec![reject]),
        ClientResponse::Ring(RingView { version: 1, slots, moves: vec![(JOB, node("b"), 3)] }),
        ClientResponse::Accepted,
        ClientResponse::Rules(Rules::V2),
        ClientResponse::Profile(vec![cortado_protocol::client::StageProfile {
            name: "scan".to_owned(),
            tasks: 1,
            rows: 2,
            bytes: 3,
            millis: 4,
        }]),
        ClientResponse::Error(error()),
        ClientResponse::Stream(StreamResponse::Status(Box::new(StreamStatus {
            webhooks: vec![WebhookStatus {
                output: "w".to_owned(),
                webhook: "http://h".to_owned(),
                delivered: 1,
                failed: 2,
                waiting: 3,
                error: Some("no".to_owned()),
            }],
            publishers: vec![PublisherStatus {
                publisher: publisher(),
                prefix: 3,
                beyond_gap: 1,
                watermark_ms: Some(9),
                events: 4,
                dead: 1,
                ended: false,
                idle: true,
                sealed: Some(Seal { end: 9, void: Coverage::range(7, 8) }),
                waiting: 2,
                still_ms: 5,
                late_ms: 6,
                refused: Some(Refusal { node: node("a"), lack: "room".to_owned(), for_ms: 7 }),
            }],
            ..StreamStatus::default()
        }))),
        ClientResponse::Stream(StreamResponse::Dead {
            reason: "no".to_owned(),
            path: "/a".to_owned(),
        }),
        ClientResponse::Stream(StreamResponse::Events { next: 3, prefix: 5, lost: 1, gone: 2 }),
        ClientResponse::Stream(StreamResponse::Cut {
            generation: 1,
            over: 2,
            edges: vec![(Edge::publisher("p", 1), 3)],
        }),
        ClientResponse::Stream(StreamResponse::Sending),
        ClientResponse::Stream(StreamResponse::Schemas {
            set: 1,
            files: schemas(),
            rules: Rules::V2,
        }),
        ClientResponse::Stream(StreamResponse::Rows {
            ended: true,
            cursor: Cursor::default(),
            gone: 2,
        }),
        ClientResponse::Access(vec![token()]),
    ]
    .into_iter()
    .chain(variants::responses(JOB))
    .chain(tables::responses())
    .chain(changes::responses())
    .chain(transactions::responses())
    .chain(
        views::responses().map(|response| ClientResponse::Stream(StreamResponse::View(response))),
    )
    .collect()
}

/// Every answer to a batch.
#[must_use]
pub fn replies() -> Vec<BatchReply> {
    let outcomes = [
        BatchOutcome::Durable { copies: 2, replicas: 3, rejected: 1 },
        BatchOutcome::Retry { reason: "later".to_owned() },
        BatchOutcome::Refused(error()),
        BatchOutcome::Held { reason: "full".to_owned() },
    ];
    outcomes.map(|outcome| BatchReply { table: 4, number: 5, outcome }).into()
}

fn member_map() -> MemberMap {
    let zones = [("a".parse().expect("a name"), "z".to_owned().try_into().expect("a name"))].into();
    let current = Topology { out: ["b".parse().expect("a name")].into(), zones, copies: None };
    MemberMap { epoch: 4, next: Some(current.clone()), current }
}
