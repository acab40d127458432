//! Single lines of the core that must not be lost: which confirmations count, what has to be offered,
//! which answers have to wait.

use std::collections::BTreeSet;

use cortado_protocol::client::{MemberState, MemberView};
use cortado_protocol::job::JobEntry;
use cortado_protocol::peer::RosterNews;
use cortado_protocol::{Edge, EntryKey, META_SLOT};

use super::*;
use crate::jobs::log::job_log_entry;
use crate::jobs::task::TaskOutput;

/// A node `a` that got an entry by another view of the ring: its three owners are other nodes.
struct Foreign {
    bench: Bench,
    key: EntryKey,
    owners: Vec<NodeId>,
    /// Next message number, by owner.
    seq: [u64; 3],
}

const OTHERS: [&str; 4] = ["b", "c", "d", "e"];

impl Foreign {
    fn new() -> Self {
        let mut bench = Bench::alone(1);
        bench.sees(&["a", "b", "c", "d", "e"]);
        OTHERS.iter().for_each(|peer| bench.meets(peer));
        // The first offers, of nothing, are over.
        bench.wait(4);
        let owners_of = |job| bench.core.facts.placement(job).owners(META_SLOT).collect::<Vec<_>>();
        let job = (1..).map(JobId).find(|job| !owners_of(*job).contains(&node("a"))).unwrap();
        let owners = owners_of(job);
        let key = EntryKey { job, edge: Edge::table(0), number: 0 };
        let tail = Entry::meta(key, Bytes::from_static(b"delta")).encode();
        bench.hear_with(owners[0].as_str(), 0, PeerMessage::Store, tail);
        bench.sync();
        bench.sent.clear();
        Self { bench, key, owners, seq: [1, 0, 0] }
    }

    fn held(&self) -> Vec<EdgeCoverage> {
        self.bench.core.held(self.key.job)
    }

    /// An owner says that it has all, in this log.
    fn confirm(&mut self, owner: usize, log: u128) {
        let held = vec![EdgeCoverage {
            edge: self.key.edge,
            slots: SlotSet::META,
            coverage: cortado_protocol::Coverage::range(0, 1),
        }];
        let (job, from, seq) = (self.key.job, self.owners[owner], self.seq[owner]);
        self.seq[owner] += 1;
        // Its peers acknowledge it: a node that is not reached is no owner, and a change of owners
        // starts new requests.
        for peer in OTHERS {
            self.bench.input(Input::LinkAck(node(peer), u64::MAX));
        }
        self.bench.wait(4);
        self.bench.has(from.as_str(), seq, job, log, held);
    }
}

#[test]
fn a_foreign_entry_is_offered_to_its_owners_within_a_second() {
    let mut foreign = Foreign::new();
    foreign.bench.wait(4);
    let offered = |owner: &NodeId| {
        let mut sent = foreign.bench.sent.iter();
        sent.any(|(to, message, _)| to == owner && matches!(message, PeerMessage::Offer { .. }))
    };
    assert!(foreign.owners.iter().all(offered), "{:?}", foreign.bench.sent);
}

#[test]
fn a_copy_is_dropped_when_all_owners_confirmed_theirs_and_no_earlier() {
    let mut foreign = Foreign::new();
    foreign.confirm(0, 1);
    foreign.confirm(1, 1);
    assert!(!foreign.held().is_empty());
    foreign.confirm(2, 1);
    assert!(foreign.held().is_empty());
}

#[test]
fn a_confirmation_that_names_another_log_does_not_count() {
    let mut foreign = Foreign::new();
    foreign.confirm(0, 1);
    foreign.confirm(1, 1);
    foreign.confirm(2, 9);
    assert!(!foreign.held().is_empty(), "that log is not the one the owner writes to");
}

#[test]
fn a_confirmation_of_a_lost_disk_counts_no_more() {
    let mut foreign = Foreign::new();
    foreign.confirm(0, 1);
    let owner = foreign.owners[0];
    let owner = owner.as_str();
    foreign.bench.input(Input::Inbound(conn_of(owner), hello(owner, 2)));
    foreign.confirm(1, 1);
    foreign.confirm(2, 1);
    assert!(!foreign.held().is_empty(), "one of the three disks is blank");
    foreign.confirm(0, 2);
    assert!(foreign.held().is_empty());
}

#[test]
fn a_draining_node_leaves_after_every_owner_confirmed() {
    let (mut bench, job) = coordinator_of_a_job();
    bench.input(Input::Drain);
    // The members know that it takes no roles any more.
    let reachable = ["a", "b", "c"].map(node).to_vec();
    let members = Members {
        version: 2,
        live: reachable[1..].to_vec(),
        reachable,
        ..Members::alone(node("a"))
    };
    bench.input(Input::Members(members));
    let held = bench.core.held(job);
    assert!(!held.is_empty());
    bench.wait(1);
    let [of_b, of_c] = ["b", "c"].map(|peer| {
        assert!(!bench.keeps_pages(peer).is_empty(), "it hands its state files over");
        bench.core.links.expected(node(peer))
    });
    bench.has("b", of_b, job, 1, held.clone());
    assert!(!bench.drained, "one owner is not all");
    bench.has("c", of_c, job, 1, held);
    // The others are notified that it has left, and get some time to acknowledge that.
    let told = |to: &str| {
        let departed = |m: &PeerMessage| matches!(m, PeerMessage::Roster(told) if told.departed == [(node("a"), 1)]);
        bench.sent.iter().any(|(peer, message, _)| *peer == node(to) && departed(message))
    };
    assert!(told("b") && told("c"));
    assert!(!bench.drained);
    for peer in ["b", "c"] {
        bench.input(Input::LinkAck(node(peer), u64::MAX));
    }
    bench.input(Input::Tick);
    assert!(bench.drained);
}

#[test]
fn a_coordinator_that_stood_still_asks_the_others_before_it_answers() {
    let (mut bench, job) = coordinator_of_a_job();
    bench.now += Duration::from_millis(400);
    bench.input(Input::Tick);
    let status = ClientRequest::Status { job, wait_ms: 0 };
    // The first answer about the job asks the others once.
    bench.input(request_of(2, status.clone()));
    let round = fetch_round(&bench);
    for (peer, seq) in [("b", 1), ("c", 0)] {
        if let Some(round) = round {
            bench.hear(peer, seq, fetched(job, round));
        }
    }
    let answered = |bench: &Bench, ticket| bench.replies.iter().any(|(to, _)| *to == ticket);
    assert!(answered(&bench, 2), "{:?}", bench.replies);
    bench.input(request_of(3, status.clone()));
    assert!(answered(&bench, 3), "it knows all there is");
    bench.now += Duration::from_secs(10);
    bench.sent.clear();
    bench.input(request_of(4, status));
    assert!(!answered(&bench, 4), "the others may have gone on without it");
    let round = fetch_round(&bench).expect("it asks the others");
    for (peer, seq) in [("b", 2), ("c", 1)] {
        bench.hear(peer, seq, fetched(job, round));
    }
    assert!(answered(&bench, 4), "{:?}", bench.replies);
}

/// What the others sent is not known before it is on this disk.
#[test]
fn while_its_disk_hangs_a_coordinator_does_not_say_that_a_job_does_not_exist() {
    let mut bench = Bench::new(1);
    let spec = spec(&mut bench.core);
    let job = spec.job;
    bench.input(request_of(1, ClientRequest::Status { job, wait_ms: 0 }));
    let round = fetch_round(&bench).expect("it asks the others");
    let entry = job_log_entry(job, &JobEntry::Spec(spec)).encode();
    bench.hear_with("b", 0, PeerMessage::Moved, entry);
    for (peer, seq) in [("b", 1), ("c", 0)] {
        bench.hear(peer, seq, fetched(job, round));
    }
    // It is asked again and again until the client has to be answered.
    bench.wait(60);
    assert_eq!(errors(&bench), [ErrorKind::Unavailable]);
}

/// The node that has its specification may be away.
#[test]
fn a_job_exists_if_a_member_has_something_of_it() {
    let mut bench = Bench::new(1);
    let job = spec(&mut bench.core).job;
    bench.input(request_of(1, ClientRequest::Status { job, wait_ms: 0 }));
    let round = fetch_round(&bench).expect("it asks the others");
    for (peer, idle_ms) in [("b", Some(5)), ("c", None)] {
        bench.hear(peer, 0, PeerMessage::Fetched { job, round, idle_ms, lost_log: false });
    }
    // It is asked again and again until the client has to be answered.
    bench.wait(60);
    assert_eq!(errors(&bench), [ErrorKind::Unavailable]);
}

/// Of the two nodes that had the job one may be away, and this one may be the other.
#[test]
fn a_coordinator_that_lost_its_log_does_not_say_that_a_job_does_not_exist_while_a_member_is_away() {
    for (lost, expected) in [(false, ErrorKind::NotFound), (true, ErrorKind::Unavailable)] {
        let mut bench = Bench::new(1);
        let job = spec(&mut bench.core).job;
        // All were there.
        bench.input(Input::Tick);
        bench.sees(&["a", "b"]);
        if lost {
            bench.hear("b", 0, PeerMessage::LogLost);
        }
        bench.now += Duration::from_secs(6);
        bench.input(Input::Tick);
        bench.input(request_of(1, ClientRequest::Status { job, wait_ms: 0 }));
        let round = fetch_round(&bench).expect("it asks the other one");
        bench.hear("b", u64::from(lost), fetched(job, round));
        if lost {
            // It asks again and again until the client has to be answered.
            bench.wait(60);
        }
        assert_eq!(errors(&bench), [expected]);
    }
}

fn fetch_round(bench: &Bench) -> Option<u64> {
    bench.sent.iter().find_map(|(_, message, _)| match message {
        PeerMessage::Fetch { round, .. } => Some(*round),
        _ => None,
    })
}

/// The kinds of all replies, which must be errors.
fn errors(bench: &Bench) -> Vec<ErrorKind> {
    let kinds = bench.replies.iter().map(|(_, response)| match response {
        ClientResponse::Error(error) => error.kind,
        other => panic!("{other:?}"),
    });
    kinds.collect()
}

#[test]
fn exactly_the_handled_numbers_are_acknowledged() {
    let mut bench = Bench::new(1);
    let gone = || fetched(JobId(1), 1);
    bench.hear("b", 0, gone());
    assert_eq!(bench.acks.last(), Some(&1));
    bench.hear("b", 1, gone());
    assert_eq!(bench.acks.last(), Some(&2));
    // A repetition changes nothing.
    bench.hear("b", 0, gone());
    assert_eq!(bench.acks.last(), Some(&2));
}

#[test]
fn an_output_on_its_way_is_not_computed_again() {
    let (mut bench, job) = coordinator_of_a_job();
    let batches =
        frame::to_postcard(&(Edge::publisher("p", 0), cortado_protocol::Coverage::default()));
    let read = || PeerMessage::Work {
        job,
        attempt: 5,
        slots: SlotSet::first(1),
        ends: vec![0; 5],
        work: cortado_protocol::peer::Work::Events,
    };
    bench.hear_with("b", 1, read(), batches.clone());
    let [task] = bench.tasks[..] else { panic!("{:?}", bench.tasks) };
    // The coordinator is impatient, but it is being done, and then on its way.
    bench.hear_with("b", 2, read(), batches.clone());
    let outputs = vec![(cortado_protocol::Slot(0), Bytes::from_static(b"output"))];
    bench.input(Input::TaskDone(task, TaskOutput::Outputs(outputs.into())));
    bench.hear_with("b", 3, read(), batches.clone());
    assert_eq!(bench.tasks, [task]);
    // It was lost with everything else that was queued for the coordinator.
    bench.sees(&["a", "c"]);
    bench.sees(&["a", "b", "c"]);
    bench.hear_with("b", 4, read(), batches.clone());
    assert_eq!(bench.tasks.len(), 2);
}

/// During a cut `c`, which had left, returns on the side of `a` alone. The other side does not count it.
#[test]
fn a_member_that_returns_takes_no_roles_until_enough_others_know_it() {
    let mut bench = Bench::new(1);
    let left = RosterNews { departed: vec![(node("c"), 1)], ..RosterNews::default() };
    bench.hear("b", 0, PeerMessage::Roster(left));
    let view = |id| MemberView {
        id,
        state: MemberState::Alive,
        client_addr: "127.0.0.1:1".parse().unwrap(),
        http_addr: None,
        generation: 2,
        jobs: None,
        reason: None,
        is_recovering: false,
    };
    let see = |bench: &mut Bench, names: &[&str]| {
        let live: Vec<_> = names.iter().map(|name| node(name)).collect();
        let known = ["a", "b", "c"].map(node);
        let views = known.map(view).to_vec();
        let (reachable, known, alone) = (live.clone(), known.to_vec(), Members::alone(node("a")));
        bench.input(Input::Members(Members { version: 2, live, reachable, known, views, ..alone }));
        bench.saved();
    };
    see(&mut bench, &["a", "c"]);
    let owners = |bench: &Bench| {
        let (slots, all) = (bench.core.ring_view().slots, BTreeSet::new());
        slots.into_iter().fold(all, |all, (_, owners)| &all | &owners.into_iter().collect())
    };
    assert_eq!(owners(&bench), [node("a")].into(), "`b` may not know of `c`");
    // When the cut is over, it does.
    see(&mut bench, &["a", "b", "c"]);
    assert_eq!(owners(&bench), ["a", "b"].map(node).into());
    let knows = RosterNews { known: vec![(node("c"), 2)], ..RosterNews::default() };
    bench.hear("b", 1, PeerMessage::Roster(knows));
    assert_eq!(owners(&bench), ["a", "b", "c"].map(node).into());
}
