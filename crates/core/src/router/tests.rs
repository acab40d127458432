//! Tests of one core, message by message.

use std::time::Duration;

use bytes::Bytes;
use cortado_membership::ring;
use cortado_protocol::Rules;
use cortado_protocol::client::{BatchOutcome, ClientRequest, ClientResponse, ErrorKind};
use cortado_protocol::entry::Entry;
use cortado_protocol::job::{JobEntry, JobSpec, TableFiles};
use cortado_protocol::peer::{
    Admission, EdgeCoverage, LinkFrame, NotStored, PeerMessage, PlaceWish,
};
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::{JobId, LogId, NodeId, SlotSet, frame};

use crate::jobs::log::job_log_entry;
use crate::jobs::task::{Task, execute};
use crate::testing::{NoStreams, config, hello, node};
use crate::{Core, Effect, Input, Members, RecordRef};

mod access;
mod completing;
mod crashes;
mod expiry;
mod memory;
mod pages;
mod planning;
mod promises;
mod refilling;
mod retiring;
mod segments;
mod versions;

/// The client whose jobs these are.
const ME: &str = "me";

/// A request of that client, which has all rights.
fn request_of(ticket: u64, request: ClientRequest) -> Input {
    request_as(ticket, ME, Role::Admin, request)
}

fn request_as(ticket: u64, name: &str, role: Role, request: ClientRequest) -> Input {
    Input::Request { ticket, caller: Caller::new(name, role), request }
}

/// The connection of a peer.
fn conn_of(peer: &str) -> u64 {
    u64::from(peer.as_bytes()[0])
}

/// A core among `a`, `b` and `c` with R = 3, W = 2, and what it sent.
struct Bench {
    core: Core,
    now: Duration,
    sent: Vec<(NodeId, PeerMessage, Bytes)>,
    appends: Vec<u64>,
    replies: Vec<(u64, ClientResponse)>,
    batches: Vec<(u64, BatchOutcome)>,
    welcomes: Vec<u64>,
    /// Numbers acknowledged to peers.
    acks: Vec<u64>,
    /// Tasks to run.
    tasks: Vec<u64>,
    /// The tasks that plan, if they are held back. Otherwise they end at once.
    plannings: Option<Vec<(u64, Task)>>,
    /// Files to save.
    saves: Vec<(u64, crate::StateFile, Bytes)>,
    forgotten: Vec<crate::Group>,
    released: Vec<u32>,
    drained: bool,
}

impl Bench {
    /// It does not know the other members yet.
    fn alone(boot: u64) -> Self {
        let core = Core::new(config("a", boot), NoStreams);
        let (sent, appends, replies) = (Vec::new(), Vec::new(), Vec::new());
        let (now, welcomes) = (Duration::from_secs(1), Vec::new());
        let (acks, tasks, drained) = (Vec::new(), Vec::new(), false);
        let (saves, forgotten, batches) = (Vec::new(), Vec::new(), Vec::new());
        Self {
            core,
            now,
            sent,
            appends,
            replies,
            batches,
            welcomes,
            acks,
            tasks,
            plannings: None,
            saves,
            forgotten,
            released: Vec::new(),
            drained,
        }
    }

    /// It has met the other members, and counts for quorums.
    fn new(boot: u64) -> Self {
        let mut bench = Self::alone(boot);
        bench.sees(&["a", "b", "c"]);
        bench.core.end_recovery();
        for peer in ["b", "c"] {
            bench.meets(peer);
        }
        bench
    }

    /// These are there, of three.
    fn sees(&mut self, nodes: &[&str]) {
        let live: Vec<_> = nodes.iter().map(|name| node(name)).collect();
        let known = ["a", "b", "c"].map(node).to_vec();
        let (version, reachable, alone) = (1, live.clone(), Members::alone(node("a")));
        self.input(Input::Members(Members { version, live, reachable, known, ..alone }));
    }

    /// Links to and from a peer are made.
    fn meets(&mut self, peer: &str) {
        self.input(Input::LinkUp(hello(peer, 1)));
        self.input(Input::Inbound(conn_of(peer), hello(peer, 1)));
    }

    fn input(&mut self, input: Input) {
        let mut effects = Vec::new();
        self.core.handle(self.now, 1_000_000, input, &mut effects);
        self.core.check_invariants().unwrap();
        let mut plannings = Vec::new();
        for effect in effects {
            match effect {
                Effect::Send(peer, bytes) => {
                    let (head, tail) = frame::decode(&bytes.slice(frame::PREFIX_BYTES..)).unwrap();
                    if let LinkFrame::Message { message, .. } = head {
                        self.sent.push((peer, message, tail));
                    }
                }
                Effect::Append { ticket, .. } => self.appends.push(ticket),
                Effect::Reply(ticket, response, _) => self.replies.push((ticket, *response)),
                Effect::BatchReply(ticket, reply) => self.batches.push((ticket, reply.outcome)),
                Effect::Welcome(conn, _) => self.welcomes.push(conn),
                Effect::Ack(_, next) => self.acks.push(next),
                Effect::Save { ticket, file, bytes, .. } => self.saves.push((ticket, file, bytes)),
                Effect::Forget(group) => self.forgotten.push(group),
                Effect::Run(id, task) if matches!(*task, Task::Plan(_)) => {
                    self.plannings.as_mut().unwrap_or(&mut plannings).push((id, *task))
                }
                Effect::Run(id, _) => self.tasks.push(id),
                Effect::Release(segment) => self.released.push(segment),
                Effect::Drained => self.drained = true,
                _ => {}
            }
        }
        self.plan(plannings);
    }

    fn plan(&mut self, plannings: Vec<(u64, Task)>) {
        for (id, task) in plannings {
            self.input(Input::TaskDone(id, execute(task, &Vec::new())));
        }
    }

    /// A message of a peer; `seq` counts per peer.
    fn hear(&mut self, from: &str, seq: u64, message: PeerMessage) {
        self.hear_with(from, seq, message, Bytes::new());
    }

    /// The same with a tail.
    fn hear_with(&mut self, from: &str, seq: u64, message: PeerMessage, tail: Bytes) {
        let (conn, from) = (conn_of(from), node(from));
        self.input(Input::Message { conn, from, seq, message, tail });
    }

    /// Time passes, in quarters of a second.
    fn wait(&mut self, quarters: u32) {
        for _ in 0..quarters {
            self.now += Duration::from_millis(250);
            self.input(Input::Tick);
        }
    }

    /// Of what was sent to a peer, what `what` picks.
    fn sent_to<T>(&self, to: &str, what: impl Fn(&PeerMessage) -> Option<T>) -> Vec<T> {
        let to_peer = self.sent.iter().filter(|(peer, ..)| *peer == node(to));
        to_peer.filter_map(|(_, message, _)| what(message)).collect()
    }

    /// An owner answers the newest offer it was made: this is in its log.
    fn has(&mut self, owner: &str, seq: u64, job: JobId, log: u128, held: Vec<EdgeCoverage>) {
        let rounds = self.sent_to(owner, |message| match message {
            PeerMessage::Offer { job: offered, round, .. } if *offered == job => Some(*round),
            _ => None,
        });
        let round = *rounds.last().expect("it was offered something");
        let log = LogId(log);
        self.hear(owner, seq, PeerMessage::Have { job, round, done: true, log, held });
    }

    fn sync(&mut self) {
        let record =
            |ticket: &u64| (*ticket, RecordRef { segment: 1, offset: *ticket as u32, len: 1 });
        let records = self.appends.iter().map(record).collect();
        self.appends.clear();
        self.input(Input::Appended(records));
    }

    /// The state files that were asked for are on disk.
    fn saved(&mut self) {
        for (ticket, ..) in std::mem::take(&mut self.saves) {
            self.input(Input::Saved(ticket));
        }
    }

    /// A client submits a job that this node coordinates, and its specification reaches this node's disk.
    fn take_job(&mut self) -> JobId {
        let spec = spec(&mut self.core);
        let job = spec.job;
        self.input(request_of(1, ClientRequest::Submit(Rules::V1, spec)));
        self.sync();
        job
    }

    /// The rounds of the fetches that were sent to a peer.
    fn fetch_rounds(&self, to: &str) -> Vec<u64> {
        self.sent_to(to, |message| match message {
            PeerMessage::Fetch { round, .. } => Some(*round),
            _ => None,
        })
    }

    /// The reasons for which entries of a peer were refused.
    fn refusals(&self, to: &str) -> Vec<NotStored> {
        self.sent_to(to, |message| match message {
            PeerMessage::NotStored { reason, .. } => Some(*reason),
            _ => None,
        })
    }

    /// The entries that a peer was asked to store.
    fn entries_for(&self, to: &str) -> impl Iterator<Item = Entry> {
        let to = node(to);
        let sent = self.sent.iter().filter(move |(peer, ..)| *peer == to);
        let stores = sent.filter(|(_, message, _)| *message == PeerMessage::Store);
        stores.map(|(.., tail)| Entry::decode(tail).unwrap())
    }

    /// Keys of the entries sent to a peer, and the slots sent with each.
    fn stores(&mut self, to: &str) -> Vec<(cortado_protocol::EntryKey, SlotSet)> {
        self.entries_for(to).map(|entry| (entry.head.key, entry.head.slots)).collect()
    }
}

/// The end of a fetch from a peer that has its log, and does not know the job.
fn fetched(job: JobId, round: u64) -> PeerMessage {
    PeerMessage::Fetched { job, round, idle_ms: None, lost_log: false }
}

/// A job whose coordinator is `a`.
fn spec(core: &mut Core) -> JobSpec {
    let jobs = (1..).map(|last| JobId::v7(1_700_000_000_000, last));
    let job = jobs.into_iter().find(|job| core.facts.coordinator(*job) == node("a")).unwrap();
    let plan = cortado_engine::COFFEE;
    let names = ["transactions", "transaction_items", "users", "stores", "menu_items"];
    let tables = names.map(|name| TableFiles { name: name.to_owned(), files: Vec::new() });
    JobSpec {
        owner: ME.to_owned(),
        job,
        plan_name: "coffee".to_owned(),
        plan_toml: plan.to_owned(),
        slots: 4,
        tables: tables.into(),
    }
}

/// The node knows jobs with these ids, which have the same specification and no entries.
fn keep_jobs(bench: &mut Bench, spec: &JobSpec, ids: &[JobId]) {
    for job in ids {
        let spec = JobSpec { job: *job, ..spec.clone() };
        let entry = Some(JobEntry::Spec(spec));
        bench.core.facts.jobs.restore(*job, (1, 1), Duration::ZERO, 1, entry);
    }
}

/// A node that is the coordinator of a job, which is durable on it and on `b`.
fn coordinator_of_a_job() -> (Bench, JobId) {
    let mut bench = Bench::new(1);
    let job = bench.take_job();
    let entries = bench.stores("b");
    bench.hear("b", 0, PeerMessage::Stored { log: LogId(1), entries });
    (bench, job)
}

#[test]
fn a_request_gets_no_confirmation_of_a_rival_that_is_being_stored() {
    let (mut bench, job) = coordinator_of_a_job();
    bench.replies.clear();
    bench.sent.clear();
    for (ticket, batches) in [(1, 3), (2, 4), (3, 3)] {
        bench.input(request_of(ticket, ClientRequest::EndTable { job, table: 0, batches }));
    }
    bench.sync();
    let entries = bench.stores("b");
    bench.hear("b", 1, PeerMessage::Stored { log: LogId(1), entries });
    let is_confirmed = |(_, reply): &&(u64, _)| matches!(reply, ClientResponse::Status(_));
    let confirmed = bench.replies.iter().filter(is_confirmed).map(|(ticket, _)| *ticket);
    assert_eq!(Vec::from_iter(confirmed), [1, 3]);
}

#[test]
fn a_job_with_the_nil_id_is_refused() {
    let mut bench = Bench::alone(1);
    let spec = JobSpec { job: JobId(0), ..spec(&mut bench.core) };
    bench.input(request_of(1, ClientRequest::Submit(Rules::V1, spec)));
    let [(1, ClientResponse::Error(error))] = &bench.replies[..] else { panic!("no answer") };
    assert_eq!(error.kind, ErrorKind::BadInput);
    assert!(error.message.contains("nil UUID"), "{}", error.message);
    assert!(bench.appends.is_empty());
}

#[test]
fn a_submission_is_acknowledged_on_two_disks_and_no_earlier() {
    let mut bench = Bench::new(1);
    let spec = spec(&mut bench.core);
    bench.input(request_of(1, ClientRequest::Submit(Rules::V1, spec.clone())));
    let stored = bench.stores("b");
    assert_eq!(stored.len(), 1);
    bench.sync();
    // Known here is not enough, however often the client asks.
    bench.input(request_of(2, ClientRequest::Submit(Rules::V1, spec)));
    bench.now += Duration::from_secs(3);
    bench.input(Input::Tick);
    assert!(bench.replies.is_empty(), "{:?}", bench.replies);
    bench.hear("b", 0, PeerMessage::Stored { log: LogId(1), entries: stored });
    assert_eq!(bench.replies.len(), 2);
    assert!(bench.replies.iter().all(|(_, reply)| matches!(reply, ClientResponse::Status(_))));
}

#[test]
fn a_copy_in_a_log_that_was_lost_does_not_count() {
    let mut bench = Bench::new(1);
    let spec = spec(&mut bench.core);
    bench.input(request_of(1, ClientRequest::Submit(Rules::V1, spec)));
    let entries = bench.stores("b");
    // It lost its disk on the way: what it says is of another log.
    bench.input(Input::Inbound(98, hello("b", 2)));
    bench.sync();
    bench.hear("b", 0, PeerMessage::Stored { log: LogId(1), entries: entries.clone() });
    assert!(bench.replies.is_empty());
    // The blank disk is sent everything again, and then counts.
    assert_eq!(bench.stores("b").len(), 2);
    bench.hear("b", 1, PeerMessage::Stored { log: LogId(2), entries });
    assert_eq!(bench.replies.len(), 1);
}

#[test]
fn an_acknowledgement_of_others_waits_for_the_fsync() {
    let mut bench = Bench::new(1);
    let spec = spec(&mut bench.core);
    let bytes = job_log_entry(spec.job, &JobEntry::Spec(spec)).encode();
    let store =
        |bench: &mut Bench, seq| bench.hear_with("b", seq, PeerMessage::Store, bytes.clone());
    let stored = |bench: &Bench| {
        let told = |m: &PeerMessage| matches!(m, PeerMessage::Stored { .. });
        bench.sent.iter().filter(|(_, message, _)| told(message)).count()
    };
    store(&mut bench, 0);
    // A repetition is neither logged again nor acknowledged early.
    store(&mut bench, 0);
    store(&mut bench, 1);
    assert_eq!((bench.appends.len(), stored(&bench)), (1, 0));
    bench.sync();
    assert_eq!(stored(&bench), 1, "one message tells of both");
    store(&mut bench, 2);
    assert_eq!((bench.appends.len(), stored(&bench)), (0, 2));
}

#[test]
fn a_specification_with_more_slots_than_there_are_is_no_specification() {
    let mut bench = Bench::new(1);
    let spec = JobSpec { slots: u8::MAX, ..spec(&mut bench.core) };
    let (job, entry) = (spec.job, JobEntry::Spec(spec));
    bench.hear_with("b", 0, PeerMessage::Store, job_log_entry(job, &entry).encode());
    bench.sync();
    assert!(bench.core.facts.jobs.get(job).is_none_or(|log| log.brief.is_none()));
}

#[test]
fn an_entry_that_was_refused_as_a_conflict_has_no_effect_after_a_start() {
    let (mut core, job) = (Bench::alone(1).core, JobId(1));
    for (offset, batches) in [(0, 5), (100, 6)] {
        let bytes = job_log_entry(job, &JobEntry::TableEnd { table: 0, batches }).encode();
        let record = RecordRef { segment: 1, offset, len: bytes.len() as u32 };
        core.restore(record, 0, &bytes).unwrap();
    }
    assert_eq!(core.facts.jobs[job].ends.of(0), Some(5));
}

#[test]
fn numbers_of_one_boot_never_come_back_in_the_next() {
    let mut first = Bench::new(1_700_000_000_000);
    let mut second = Bench::new(1_700_000_000_001);
    let highest = (0..1000).map(|_| first.core.out.fresh_id()).max().unwrap();
    assert!(second.core.out.fresh_id() > highest);
}

#[test]
fn an_offer_is_made_again_until_it_is_answered() {
    let mut bench = Bench::new(1);
    let job = bench.take_job();
    bench.input(Input::LinkUp(hello("b", 1)));
    let offered = |bench: &Bench| -> Vec<_> {
        bench.sent_to("b", |message| match message {
            PeerMessage::Offer { held, .. } => Some(held.clone()),
            _ => None,
        })
    };
    // It considers this node down, and sends nothing to it.
    bench.wait(40);
    let unanswered = offered(&bench);
    assert!(unanswered.len() >= 4, "{unanswered:?}");
    bench.has("b", 0, job, 1, unanswered[0].clone());
    let before = offered(&bench).len();
    bench.wait(40);
    assert_eq!(offered(&bench).len(), before, "it has all");
}

#[test]
fn a_new_admission_controller_admits_jobs_once_all_members_have_reported() {
    let controller = |live: &[NodeId]| ring::first_owner(ring::ADMISSION_KEY, live);
    let names: Vec<_> = (0..100).map(|number| node(&format!("n{number}"))).collect();
    let outranks = |other: &&NodeId| controller(&[node("a"), **other]) == Some(**other);
    let gone = names.iter().find(outranks).unwrap();
    let mut below = names.iter().filter(|other| !outranks(other));
    let (teller, silent) = (below.next().unwrap(), below.next().unwrap());
    for (rest, waits) in [(vec![*teller], false), (vec![*teller, *silent], true)] {
        let mut bench = Bench::new(1);
        let mut version = 1;
        let mut see = |bench: &mut Bench, others: &[NodeId]| {
            version += 1;
            let mut live = [&[node("a")], others].concat();
            live.sort_unstable();
            let (reachable, alone) = (live.clone(), Members::alone(node("a")));
            let mut known = [&[node("a"), *teller, *gone], others].concat();
            known.sort_unstable();
            known.dedup();
            bench.input(Input::Members(Members { version, live, reachable, known, ..alone }));
        };
        see(&mut bench, &[&rest[..], &[*gone]].concat());
        bench.input(Input::LinkUp(hello(teller.as_str(), 1)));
        bench.input(Input::Inbound(u64::from(b'n'), hello(teller.as_str(), 1)));
        bench.take_job();
        see(&mut bench, &rest);
        let (submitted_ms, running) = (0, false);
        let jobs = vec![PlaceWish { job: JobId(9), client: 1, submitted_ms, running }];
        bench.hear(teller.as_str(), 0, PeerMessage::Admit { jobs });
        let admitted = |bench: &Bench| {
            let mine = bench.sent.iter().filter(|(to, ..)| to == teller);
            mine.filter_map(|(_, message, _)| match message {
                PeerMessage::Admitted { jobs } => Some(jobs.contains(&(JobId(9), 0))),
                _ => None,
            })
            .any(|is| is)
        };
        assert_eq!(admitted(&bench), !waits);
        bench.now += Duration::from_millis(1500);
        bench.input(Input::Tick);
        assert!(admitted(&bench), "it does not wait for ever");
    }
}

#[test]
fn messages_of_a_peer_are_accepted_only_once_it_is_a_member() {
    let mut bench = Bench::alone(1);
    bench.meets("b");
    assert!(bench.welcomes.is_empty());
    bench.sees(&["a", "b"]);
    assert_eq!(bench.welcomes, [u64::from(b'b')]);
}

#[test]
fn a_node_that_has_just_started_says_nothing_of_jobs_before_it_sees_the_others() {
    let mut bench = Bench::alone(2);
    let spec = spec(&mut bench.core);
    // Its log knows the job; how that went on while the node was away, it does not.
    let bytes = job_log_entry(spec.job, &JobEntry::Spec(spec.clone())).encode();
    let record = RecordRef { segment: 1, offset: 0, len: bytes.len() as u32 };
    bench.core.restore(record, 0, &bytes).unwrap();
    bench.core.end_recovery();
    bench.sees(&["a"]);
    let status = ClientRequest::Status { job: spec.job, wait_ms: 0 };
    bench.input(request_of(2, status.clone()));
    bench.input(request_of(3, ClientRequest::Jobs { after: None }));
    let said = |bench: &Bench, ticket| {
        let mut replies = bench.replies.iter().filter(|(to, _)| *to == ticket);
        replies.next().map(|(_, reply)| reply.clone())
    };
    assert_eq!(said(&bench, 2), None);
    let Some(ClientResponse::Error(error)) = said(&bench, 3) else { panic!("{:?}", bench.replies) };
    assert_eq!(error.kind, ErrorKind::Unavailable);
    // It does not wait for ever.
    bench.now += Duration::from_secs(5);
    bench.input(request_of(4, status));
    bench.input(Input::Tick);
    assert!(matches!(said(&bench, 4), Some(ClientResponse::Status(_))), "{:?}", bench.replies);
}

#[test]
fn a_silent_upload_gives_its_place_up_and_gets_one_when_its_client_returns() {
    let mut bench = Bench::new(1);
    // Another node keeps the queue.
    let names: Vec<_> = (0..999).map(|n| format!("n{n}")).collect();
    let live = |name: &String| [node("a"), node("b"), node(name)];
    let keeps =
        |name: &&String| ring::first_owner(ring::ADMISSION_KEY, &live(name)) == Some(node(name));
    let controller = names.iter().find(keeps).unwrap();
    bench.sees(&["a", "b", controller]);
    bench.meets(controller);
    let job = bench.take_job();
    let place = |bench: &mut Bench, seq, place| {
        bench.hear(controller, seq, PeerMessage::Admitted { jobs: vec![(job, place)] });
    };
    let reported = |bench: &Bench| {
        let reports = bench.sent.iter().filter_map(|(_, message, _)| match message {
            PeerMessage::Admit { jobs } => Some(jobs.clone()),
            _ => None,
        });
        reports.last().map(|jobs| jobs.iter().map(|wish| (wish.client, wish.running)).collect())
    };
    let told = |bench: &Bench| {
        bench.sent.iter().rev().find_map(|(_, message, _)| match message {
            PeerMessage::JobIs { admission, .. } => Some(admission.clone()),
            _ => None,
        })
    };
    place(&mut bench, 0, 0);
    bench.hear("b", 0, PeerMessage::JobWanted { job, client: 7 });
    assert_eq!(told(&bench), Some(Admission::Running(Rules::V1)));
    bench.now += Duration::from_secs(29);
    bench.hear("b", 1, PeerMessage::JobWanted { job, client: 7 });
    bench.now += Duration::from_secs(29);
    bench.input(Input::Tick);
    assert_eq!(reported(&bench), Some(vec![(7, true)]), "it has sent something");
    bench.now += Duration::from_secs(1);
    bench.input(Input::Tick);
    assert_eq!(reported(&bench), Some(vec![]), "its place is free");
    let status = bench.core.status(job).unwrap();
    let waits_for = status.waits_for.clone().unwrap();
    assert!(waits_for.contains("its client has sent nothing for 30 s"), "{waits_for}");
    bench.hear("b", 2, PeerMessage::JobWanted { job, client: 7 });
    assert_eq!(reported(&bench), Some(vec![(7, false)]), "it wants one again");
    place(&mut bench, 1, 3);
    assert_eq!(told(&bench), Some(Admission::Queued { position: 3 }));
    place(&mut bench, 2, 0);
    bench.hear("b", 3, PeerMessage::JobWanted { job, client: 7 });
    assert_eq!(told(&bench), Some(Admission::Running(Rules::V1)));
}
