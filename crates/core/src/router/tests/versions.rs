//! Versions: when new records are used, who takes no roles, and messages that one side does not know.

use cortado_protocol::stream::StreamRequest;
use cortado_protocol::version::{Protocols, Terms};
use cortado_protocol::view::ViewRequest;
use cortado_protocol::{PROTOCOL_VERSION, Rules};

use super::*;
use crate::jobs::log::job_entry;
use crate::{Config, StateFile};

const OLD: Protocols = Protocols::up_to(24);
/// Those of release 0.1.2, and of a node of 0.2.0 that is held to them.
const OUTDATED: Protocols = Protocols { oldest: 22, newest: 23 };

impl Bench {
    /// A peer says that it speaks these versions, and has the cluster's R and W.
    fn speaks(&mut self, peer: &str, protocols: Protocols) {
        let terms = Terms { protocols, ..self.core.terms() };
        self.input(Input::Terms(node(peer), Some(terms)));
    }

    /// Submits a job with these rules; returns the entry that goes to `b`, if there is one.
    fn submit(&mut self, rules: Rules, spec: JobSpec) -> Option<JobEntry> {
        self.sent.clear();
        self.input(request_of(1, ClientRequest::submit(rules, spec)));
        job_entry(&self.entries_for("b").next()?)
    }

    fn told_in_force(&self, peer: &str) -> Vec<u32> {
        self.sent_to(peer, |message| match message {
            PeerMessage::InForce(version) => Some(*version),
            _ => None,
        })
    }
}

#[test]
fn a_new_version_waits_until_every_member_of_the_roster_has_promised_also_one_that_is_away() {
    let mut bench = Bench::new(1);
    bench.speaks("b", Protocols::ALL);
    bench.speaks("c", OLD);
    bench.sees(&["a", "b"]);
    let spec = spec(&mut bench.core);
    assert_eq!(bench.core.versions().in_force, Some(24));
    assert!(!bench.core.facts.has_protocol_25());
    bench.speaks("c", Protocols::ALL);
    let entry = bench.submit(Rules::V2, spec.clone());
    assert_eq!(entry, Some(JobEntry::SpecUnder(Rules::V2, spec)));
    assert_eq!(bench.told_in_force("b"), [PROTOCOL_VERSION]);
}

/// A node that has started on a folder of protocol 23, and sees these members.
fn upgraded_from_23(answering: &[&str]) -> Bench {
    let mut bench = Bench::alone(2);
    bench.core.restore_state(StateFile::Protocol, &frame::to_postcard(&23_u32)).unwrap();
    bench.sees(answering);
    bench
}

#[test]
fn a_new_node_in_a_cluster_that_still_runs_protocol_23_says_what_to_do_and_changes_nothing() {
    // The second one has the newer protocol, and is held back by the first.
    for protocols in [OUTDATED, Protocols { newest: 24, ..OUTDATED }] {
        let mut bench = upgraded_from_23(&["a", "b", "c"]);
        for (peer, protocols) in [("b", OUTDATED), ("c", protocols)] {
            bench.speaks(peer, protocols);
            bench.meets(peer);
        }
        bench.wait(2);
        assert_eq!(bench.core.facts.members.live, ["b", "c"].map(node));
        assert_eq!(bench.told_in_force("b"), [23]);
        let why = bench.core.facts.replicas_suffice().unwrap_err().to_string();
        assert!(why.contains("finish its upgrade") && why.contains("stop all nodes"), "{why}");
    }
}

#[test]
fn after_a_stop_most_members_leave_protocol_23_without_one_that_is_away() {
    let mut bench = upgraded_from_23(&["a"]);
    bench.wait(2);
    assert!(bench.core.versions().check().is_err());
    bench.sees(&["a", "b"]);
    bench.speaks("b", Protocols::ALL);
    assert_eq!(bench.core.versions().in_force, Some(24));
    assert_eq!(bench.core.facts.members.live, ["a", "b"].map(node));
    bench.sees(&["a", "b", "c"]);
    bench.speaks("c", OUTDATED);
    assert_eq!(bench.core.facts.members.live, ["a", "b"].map(node));
}

#[test]
fn a_job_that_is_submitted_again_after_an_upgrade_keeps_its_rules() {
    let mut bench = Bench::new(1);
    ["b", "c"].into_iter().for_each(|peer| bench.speaks(peer, OLD));
    let spec = spec(&mut bench.core);
    let first = Some(JobEntry::Spec(spec.clone()));
    assert_eq!(bench.submit(Rules::V1, spec.clone()), first);
    bench.sync();
    bench.wait(40);
    ["b", "c"].into_iter().for_each(|peer| bench.speaks(peer, Protocols::ALL));
    bench.core.facts.reach = Default::default();
    bench.sees(&["a", "b", "c"]);
    assert_eq!(bench.submit(Rules::V2, spec), first);
}

#[test]
fn the_version_of_the_first_job_stays_in_force_after_a_restart_and_an_older_node_takes_no_roles() {
    let mut bench = Bench::new(1);
    ["b", "c"].into_iter().for_each(|peer| bench.speaks(peer, Protocols::ALL));
    bench.wait(1);
    let saved = |bench: &Bench| {
        let mut saves = bench.saves.iter().filter(|(_, file, _)| *file == StateFile::Protocol);
        saves.next_back().map(|(.., bytes)| bytes.clone())
    };
    assert_eq!(saved(&bench), None, "without a job nothing depends on the version");
    let spec = spec(&mut bench.core);
    bench.submit(Rules::V2, spec);
    let mut later = Bench::alone(2);
    later.core.restore_state(StateFile::Protocol, &saved(&bench).unwrap()).unwrap();
    later.sees(&["a", "b", "c"]);
    later.speaks("c", OLD);
    later.meets("c");
    assert_eq!(later.core.facts.members.live, ["a", "b"].map(node));
    assert_eq!(
        later.sent_to("c", |message| Some(message.clone())),
        [PeerMessage::InForce(PROTOCOL_VERSION)]
    );
    later.speaks("c", Protocols::ALL);
    assert_eq!(later.core.facts.members.live, ["a", "b", "c"].map(node));
}

#[test]
fn a_node_with_another_w_than_most_takes_no_roles_and_acknowledges_nothing() {
    let mut bench = Bench::new(1);
    let spec = spec(&mut bench.core);
    for peer in ["b", "c"] {
        let terms = Terms { min_copies: 3, ..bench.core.terms() };
        bench.input(Input::Terms(node(peer), Some(terms)));
    }
    assert_eq!(bench.core.facts.members.live, ["b", "c"].map(node));
    assert_ne!(bench.core.facts.coordinator(spec.job), node("a"));
    let why = bench.core.facts.replicas_suffice().unwrap_err().to_string();
    assert!(why.contains("min_copies = 2, and the cluster 3 and 3"), "{why}");
}

#[test]
fn an_unknown_message_is_acknowledged_and_returned_and_its_client_gets_an_error() {
    let mut old = Bench::alone(1);
    old.core = Core::new(Config { protocols: OLD, ..config("a", 1) }, NoStreams);
    old.sees(&["a", "b", "c"]);
    old.meets("b");
    let head = Bytes::from_static(&[0, 0, 200, 1]);
    old.input(Input::Unknown { conn: conn_of("b"), from: node("b"), seq: 0, head: head.clone() });
    assert_eq!(old.sent.last(), Some(&(node("b"), PeerMessage::Unknown, head)));
    assert_eq!(old.acks, [1]);

    let mut new = Bench::new(1);
    let job = (1..).map(JobId).find(|job| new.core.facts.coordinator(*job) == node("b")).unwrap();
    let newer = StreamRequest::View(ViewRequest::Gaps);
    new.input(request_of(7, ClientRequest::Stream(job, newer)));
    let (_, ask, _) = new.sent.pop().unwrap();
    old.hear("b", 1, ask);
    let (_, answer, head) = old.sent.pop().unwrap();
    new.hear_with("b", 0, answer, head);
    let [(7, ClientResponse::Error(error))] = &new.replies[..] else { panic!("{:?}", new.replies) };
    assert!(error.message.ends_with("is unknown to b, which needs an update"), "{error}");
}
