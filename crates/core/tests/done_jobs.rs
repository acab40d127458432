//! Jobs that are done and kept take little memory in the core of each node, and little work when it leaves.
//!
//! This is the only test in its process, because the counter counts all allocations of the process.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_core::testing::{self, NoStreams, hello, node};
use cortado_core::{Config, Core, Effect, Input, Members, RecordRef};
use cortado_engine::COFFEE;
use cortado_protocol::entry::{Entry, Source};
use cortado_protocol::job::{
    FileSpec, JobEntry, JobSpec, Manifest, ResultFile, TableFiles, TableTotal,
};
use cortado_protocol::peer::{LinkFrame, PeerMessage};
use cortado_protocol::{Edge, EntryKey, JobId, LogId, META_SLOT, NodeId, Slot, SlotSet, frame};
use peak_alloc::PeakAlloc;

#[global_allocator]
static MEMORY: PeakAlloc = PeakAlloc;

/// Jobs, and how many are done before the first look: tables and queues have their size then.
const JOBS: u32 = 2_500;
const BEFORE: u32 = 1_000;
/// Most bytes of the core for a job of the coffee chain that is done.
const BYTES: usize = 3_072;

const SLOTS: u8 = 64;
const TABLES: [&str; 5] = ["transactions", "transaction_items", "users", "stores", "menu_items"];

fn config() -> Config {
    Config { slots: SLOTS, job_ttl: Duration::from_secs(86_400), ..testing::config("node-1", 1) }
}

/// The specification of a job with two files in each table.
fn spec(job: JobId) -> JobSpec {
    let columns = |table: usize| -> &[&str] {
        [
            &["transaction_id", "store_id", "user_id", "final_amount", "created_at"][..],
            &["transaction_id", "item_id", "quantity", "subtotal", "created_at"],
            &["user_id", "gender", "birthdate", "registered_at"],
            &["store_id", "store_name", "street", "city"],
            &["item_id", "item_name", "category", "price"],
        ][table]
    };
    let table = |(index, name): (usize, &&str)| {
        let header: Arc<[String]> = columns(index).iter().map(|name| (*name).to_owned()).collect();
        let file = |month| FileSpec {
            name: format!("{name}/{name}_20240{month}.csv"),
            bytes: 100_000,
            header: header.clone(),
        };
        TableFiles { name: (*name).to_owned(), files: (1..3).map(file).collect() }
    };
    JobSpec {
        job,
        owner: "analyst".to_owned(),
        plan_name: "coffee".to_owned(),
        plan_toml: COFFEE.to_owned(),
        slots: SLOTS,
        tables: TABLES.iter().enumerate().map(table).collect(),
    }
}

fn manifest() -> Manifest {
    let names = ["q1.csv", "q2_quantity.csv", "q2_revenue.csv", "q3.csv", "q4.csv", "receipt.json"];
    let file = |name: &&str| ResultFile { name: (*name).to_owned(), bytes: 10_000, rows: 100 };
    let total = TableTotal { batches: 2, rows: 3_000, bytes: 200_000, rejects: 0 };
    let (files, tables) = (names.iter().map(file).collect(), vec![total; TABLES.len()]);
    Manifest::Done { files, chunks: 1, hash: 7, tables }
}

/// The members; this node takes roles or does not.
fn members(version: u64, takes_roles: bool) -> Input {
    let known = vec![node("node-1"), node(PEERS[0]), node(PEERS[1])];
    let (live, reachable) = (known[usize::from(!takes_roles)..].to_vec(), known.clone());
    Input::Members(Members { version, live, reachable, known, ..Members::alone(node("node-1")) })
}

/// A node of three, all of which own all slots, and its disk.
struct Node {
    core: Core,
    now: Duration,
    effects: Vec<Effect>,
    appends: Vec<(u64, usize)>,
    offset: u32,
    /// Numbers of the peers' messages.
    seqs: [u64; 2],
    /// All that it holds is elsewhere, and it ends.
    has_left: bool,
}

const PEERS: [&str; 2] = ["node-2", "node-3"];

impl Node {
    fn new() -> Self {
        let (effects, appends) = (Vec::new(), Vec::new());
        let (core, now, offset) = (Core::new(config(), NoStreams), Duration::from_secs(1), 0);
        let mut node = Self { core, now, effects, appends, offset, seqs: [0; 2], has_left: false };
        node.input(members(1, true));
        for (conn, peer) in (0..).zip(PEERS) {
            node.input(Input::LinkUp(hello(peer, 2)));
            node.input(Input::Inbound(conn, hello(peer, 2)));
        }
        node
    }

    /// Takes an input. The peers have all that they are offered, and acknowledge at once.
    fn input(&mut self, input: Input) {
        self.core.handle(self.now, 1_700_000_000_000, input, &mut self.effects);
        self.core.check_invariants().unwrap();
        let mut answers = Vec::new();
        for effect in self.effects.drain(..) {
            match effect {
                Effect::Append { ticket, bytes, .. } => self.appends.push((ticket, bytes.len())),
                Effect::Send(peer, bytes) => {
                    let (head, _): (LinkFrame, _) =
                        frame::decode(&bytes.slice(frame::PREFIX_BYTES..)).unwrap();
                    let LinkFrame::Message { seq, message } = head else { continue };
                    answers.push((peer, seq, message));
                }
                Effect::Drained => self.has_left = true,
                _ => {}
            }
        }
        for (peer, seq, message) in answers {
            self.input(Input::LinkAck(peer, seq + 1));
            if let PeerMessage::Offer { job, round, held } = message {
                let (done, log) = (true, LogId(2));
                self.hear(peer, PeerMessage::Have { job, round, done, log, held }, Bytes::new());
            } else if let PeerMessage::OfferDone { round, .. } = message {
                let (log, others) = (LogId(2), Vec::new());
                self.hear(peer, PeerMessage::HaveDone { round, log, others }, Bytes::new());
            } else if let PeerMessage::Keep { number, .. } = message {
                self.hear(peer, PeerMessage::Kept { number }, Bytes::new());
            }
        }
    }

    fn hear(&mut self, from: NodeId, message: PeerMessage, tail: Bytes) {
        let conn = PEERS.iter().position(|peer| node(peer) == from).unwrap();
        let seq = self.seqs[conn];
        self.seqs[conn] += 1;
        self.input(Input::Message { conn: conn as u64, from, seq, message, tail });
    }

    /// Another node sends an entry, which is synced at once.
    fn store(&mut self, entry: &Entry) {
        self.hear(node(PEERS[0]), PeerMessage::Store, entry.encode());
        let mut records = Vec::new();
        for (ticket, len) in std::mem::take(&mut self.appends) {
            let record = RecordRef { segment: 1, offset: self.offset, len: len as u32 };
            self.offset += len as u32;
            records.push((ticket, record));
        }
        self.input(Input::Appended(records));
    }

    /// A job runs from its submission to its end.
    fn job(&mut self, job: JobId) {
        let meta = |edge, number, bytes| Entry::meta(EntryKey { job, edge, number }, bytes);
        let says = |entry: &JobEntry| meta(Edge::JOB, entry.number(), frame::to_postcard(entry));
        self.store(&says(&JobEntry::Spec(spec(job))));
        for table in 0..TABLES.len() {
            for number in 0..2 {
                let key = EntryKey { job, edge: Edge::table(table), number };
                let deltas = [Slot(3), META_SLOT].map(|slot| (slot, Bytes::from_static(b"delta")));
                let all = SlotSet::first(usize::from(SLOTS)).or(SlotSet::META);
                self.store(&Entry::new(key, Source::default(), all, &deltas));
            }
            self.store(&says(&JobEntry::TableEnd { table: table as u16, batches: 2 }));
        }
        self.store(&meta(Edge::RESULT, 0, Bytes::from(vec![7; 1_000])));
        self.store(&says(&JobEntry::Manifest(manifest())));
        self.now += Duration::from_millis(300);
        self.input(Input::Tick);
    }
}

#[test]
fn a_job_that_is_done_takes_less_than_three_kilobytes_and_holds_no_drain_up() {
    let mut node = Node::new();
    let jobs = |from, to| (from..to).map(|number| JobId::v7(1_700_000_000_000, number));
    jobs(0, BEFORE).for_each(|job| node.job(job));
    let before = MEMORY.current_usage();
    jobs(BEFORE, JOBS).for_each(|job| node.job(job));
    for _ in 0..100 {
        node.now += Duration::from_secs(1);
        node.input(Input::Tick);
    }
    assert_eq!(node.core.metrics().held, u64::from(JOBS));
    let each = MEMORY.current_usage().saturating_sub(before) / (JOBS - BEFORE) as usize;
    println!("{each} bytes for each job that is done");
    assert!(each <= BYTES, "{each} bytes for each job");

    // If each answer made it look at all jobs, this would take minutes.
    node.input(Input::Drain);
    node.input(members(2, false));
    for _ in 0..20 {
        node.now += Duration::from_millis(50);
        node.input(Input::Tick);
    }
    assert!(node.has_left, "the peers have all jobs");
}
