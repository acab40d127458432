//! Recovering members, and the proofs that end a recovery.

use cortado_protocol::expiry::{Forgotten, Reason};
use cortado_protocol::peer::{Fact, RosterNews};
use cortado_protocol::refill::{DiskMark, DiskStatus, RefillRequest, RefillStep};

use super::*;

impl Bench {
    /// The next message of a peer.
    fn hear_next(&mut self, from: &str, message: PeerMessage) {
        self.hear(from, self.core.links.expected(node(from)), message);
    }

    /// All state files reach the disk, and some time passes.
    fn idle(&mut self, quarters: u32) {
        for _ in 0..quarters {
            self.saved();
            for peer in ["b", "c"] {
                self.input(Input::LinkAck(node(peer), u64::MAX));
            }
            self.wait(1);
        }
    }

    /// A second after its start.
    fn settled(mut self) -> Self {
        self.idle(1);
        self
    }

    fn vouches(&self, name: &str) -> bool {
        self.core.facts.vouches(node(name))
    }

    /// A peer answers the last request of the node's refill; returns its step.
    fn answers_refill(&mut self, peer: &str) -> RefillStep {
        let requests = self.sent_to(peer, |message| match message {
            PeerMessage::Refill(request) => Some(*request),
            _ => None,
        });
        let RefillRequest { round, step, .. } = *requests.last().unwrap();
        self.hear_next(peer, PeerMessage::Refilled { round });
        step
    }

    /// A peer writes down all pages that it is sent, and returns them.
    pub(super) fn keeps_pages(&mut self, peer: &str) -> Vec<Fact> {
        let is_page = |(to, message, _): &(_, _, _)| {
            *to == node(peer) && matches!(message, PeerMessage::Keep { .. })
        };
        let mut pages = Vec::new();
        while let Some(at) = self.sent.iter().position(is_page) {
            let (_, PeerMessage::Keep { number, fact }, _) = self.sent.remove(at) else { break };
            pages.push(*fact);
            self.hear_next(peer, PeerMessage::Kept { number });
        }
        pages
    }

    fn was_sent(&self, peer: &str, wanted: &PeerMessage) -> bool {
        self.sent_to(peer, |message| Some(message == wanted)).contains(&true)
    }

    /// The node has a tombstone; returns the page with it.
    fn has_tombstone(&mut self) -> Fact {
        let (job, by, reason) = (JobId(9), node("c"), Reason::Deleted);
        let accepted = vec![node("a"), by];
        let proof = Forgotten { by, number: 1, accepted, known: 3, min_copies: 2, reason };
        self.hear_next("c", PeerMessage::Forgotten { job, proof: proof.clone() });
        Fact::Tombstones(vec![(job, proof)])
    }
}

fn disk_status(vouches: bool) -> PeerMessage {
    PeerMessage::DiskStatus(DiskStatus { vouches, ..DiskStatus::default() })
}

#[test]
fn a_recovery_ends_with_the_proofs_of_all_members_and_never_by_time() {
    let mut bench = Bench::new(1).settled();
    bench.hear_next("b", PeerMessage::LogLost);
    bench.idle(1);
    assert_eq!(["b", "b", "c"].map(|peer| bench.answers_refill(peer)), [RefillStep::Void; 3]);
    assert_eq!(bench.answers_refill("b"), RefillStep::Prove);
    bench.now += 2 * bench.core.facts.config.job_ttl;
    bench.idle(100);
    assert!(!bench.vouches("a"));
    let (job, reason) = (JobId(7), Reason::Expired);
    bench.hear_next("b", PeerMessage::Expire { job, number: 1, reason });
    assert_eq!(bench.core.facts.jobs.closed_by(job), None, "it may have lost that table");
    bench.answers_refill("c");
    assert!(bench.vouches("a"));
}

#[test]
fn a_second_loss_during_a_refill_needs_new_proofs() {
    let mut bench = Bench::new(1).settled();
    bench.core.on_own_loss();
    bench.idle(2);
    for peer in ["b", "c", "b"] {
        bench.answers_refill(peer);
    }
    bench.core.on_own_loss();
    assert_eq!(bench.answers_refill("c"), RefillStep::Prove);
    bench.idle(2);
    assert!(!bench.vouches("a"));
    assert_eq!(bench.answers_refill("b"), RefillStep::Void);
}

#[test]
fn a_peer_gets_its_proof_when_it_has_the_tombstones_and_its_entries() {
    let (bench, job) = coordinator_of_a_job();
    let mut bench = bench.settled();
    let page = bench.has_tombstone();
    let wiped = hello("b", 2);
    bench.input(Input::Inbound(conn_of("b"), wiped.clone()));
    bench.hear_next("b", disk_status(true));
    assert!(!bench.vouches("b") && bench.was_sent("b", &PeerMessage::LogLost));

    let (boot, step) = (wiped.boot, RefillStep::Prove);
    bench.hear_next(
        "b",
        PeerMessage::Refill(RefillRequest { round: 5, boot, step, has_lost: true }),
    );
    assert!(bench.keeps_pages("b").contains(&page));
    for (peer, log) in [("c", 1), ("b", 2)] {
        bench.idle(2);
        assert!(!bench.was_sent("b", &PeerMessage::Refilled { round: 5 }));
        bench.has(peer, bench.core.links.expected(node(peer)), job, log, bench.core.held(job));
    }
    bench.idle(1);
    assert!(bench.was_sent("b", &PeerMessage::Refilled { round: 5 }) && !bench.vouches("b"));
    bench.hear_next("b", disk_status(true));
    assert!(bench.vouches("b"));
}

fn status(boot: u64, refilled_in: u64) -> PeerMessage {
    let marks = vec![DiskMark { boot, count: 0 }];
    PeerMessage::DiskStatus(DiskStatus {
        marks,
        refilled_in,
        vouches: true,
        ..DiskStatus::default()
    })
}

#[test]
fn a_replaced_disk_that_returns_is_a_loss_although_its_clock_was_ahead() {
    let mut bench = Bench::new(1).settled();
    bench.hear_next("b", status(9, 9));
    bench.input(Input::Inbound(conn_of("b"), hello("b", 2)));
    bench.hear_next("b", status(5, 0));
    let (boot, step) = (hello("b", 2).boot, RefillStep::Void);
    bench.hear_next(
        "b",
        PeerMessage::Refill(RefillRequest { round: 5, boot, step, has_lost: true }),
    );
    bench.hear_next("b", status(5, 5));
    assert!(bench.vouches("b"));
    bench.input(Input::Inbound(conn_of("b"), hello("b", 1)));
    bench.hear_next("b", status(10, 9));
    assert!(!bench.vouches("b"));
}

/// Seed 7117199: a member that had been out sent a refilled peer into a second refill, which cost the catalog its majority.
#[test]
fn a_member_that_has_missed_a_refill_reports_only_later_losses() {
    for (refilled_in, is_reported) in [(0, true), (5, true), (6, false)] {
        let mut bench = Bench::new(1).settled();
        bench.hear_next("b", status(5, 0));
        bench.input(Input::Inbound(conn_of("b"), hello("b", 2)));
        bench.hear_next("b", status(7, refilled_in));
        bench.idle(2);
        assert_eq!(bench.was_sent("b", &PeerMessage::LogLost), is_reported, "{refilled_in}");
        assert_eq!(bench.vouches("b"), !is_reported, "{refilled_in}");
    }
}

#[test]
fn a_drain_ends_when_the_others_have_the_tombstones() {
    let mut bench = Bench::new(1).settled();
    let page = bench.has_tombstone();
    bench.input(Input::Drain);
    let live = ["b", "c"].map(node).to_vec();
    bench.input(Input::Members(Members { live, ..bench.core.facts.told.clone() }));
    for peer in ["b", "c"] {
        bench.idle(6);
        assert!(!bench.drained && bench.keeps_pages(peer).contains(&page));
    }
    bench.idle(6);
    assert!(bench.drained);
}

#[test]
fn a_member_that_is_forgotten_or_leaves_while_it_recovers_makes_the_others_recover() {
    let vouches_after = |is_recovering: bool, barred| {
        let mut bench = Bench::new(1).settled();
        bench.hear_next("c", disk_status(!is_recovering));
        let news = RosterNews { departed: vec![(node("c"), 1)], barred, ..RosterNews::default() };
        bench.hear_next("b", PeerMessage::Roster(news));
        bench.vouches("a")
    };
    assert!(vouches_after(false, Vec::new()), "it has handed everything over");
    assert!(!vouches_after(true, Vec::new()) && !vouches_after(false, vec![77]));
}

#[test]
fn a_node_that_has_met_the_others_is_not_joining_if_they_die_soon_after_its_start() {
    let mut bench = Bench::alone(1);
    bench.core.end_recovery();
    bench.sees(&["a"]);
    assert!(bench.core.facts.is_joining());
    bench.sees(&["a", "b", "c"]);
    bench.sees(&["a"]);
    assert!(bench.core.facts.misses_too_many() && !bench.core.facts.is_joining());
}
