//! The core's state files have the bytes that the releases wrote (`tests/golden`).

use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::access::{Access, ScramKeys, Token};
use cortado_protocol::crash::{Cause, Crash};
use cortado_protocol::expiry::{Forgotten, Reason};
use cortado_protocol::frame::to_postcard;
use cortado_protocol::refill::{DiskMark, LossCount};
use cortado_protocol::rights::Role;
use cortado_protocol::stream::{Floors, Seal};
use cortado_protocol::topology::{Copies, MemberMap, Topology};
use cortado_protocol::{Coverage, Edge, JobId, NodeId};
use golden::{Format, Golden};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use super::Core;
use super::restoring::{ExpiryFile, IdleJob};
use crate::cluster::peers::Peers;
use crate::cluster::roster::Roster;
use crate::effect::{Effect, StateFile};
use crate::outbox::Out;
use crate::streams::retention::Retention;
use crate::streams::vote::{Ballot, Proposal};
use crate::testing::{NoStreams, config, hello, node};

const JOB: JobId = JobId(0x0189_0a5d_ac96_774b_bcce_b302_099a_8057);

#[test]
fn state_files_have_their_released_bytes() {
    let mut golden = Golden::new(Format::State, "core");
    let files = [
        (StateFile::of_tombstone(JOB), encode(&mut golden, &tombstones())),
        (StateFile::Expiry, encode(&mut golden, &expiry(Vec::new()))),
        (StateFile::Members, encode(&mut golden, &roster())),
        (StateFile::Peers, peers().encode()),
        (StateFile::Retention, retention().encode()),
        (StateFile::Access, encode(&mut golden, &access())),
        (StateFile::Crashes, encode(&mut golden, &crashes())),
        (StateFile::Marks, encode(&mut golden, &marks())),
        (StateFile::Map, encode(&mut golden, &member_map())),
    ];
    for (file, bytes) in &files {
        golden.bytes(&file.name(), bytes);
        assert_eq!(saved(restored(*file, bytes), *file).as_ref(), Some(bytes), "{file:?}");
    }
    // No node needs this file.
    golden.released("protocol");
    let mut scoped = Access::default();
    let token =
        Token { id: 3, hash: [7; 32], name: "app".to_owned(), role: Role::Publisher, made_ms: 8 };
    scoped.add_publisher(token.clone(), vec!["usage".to_owned()]).unwrap();
    let (mut keyed, keys) = (Access::default(), ScramKeys { stored: [1; 32], server: [2; 32] });
    keyed.add_with_scram(Token { role: Role::Reader, ..token }, keys).unwrap();
    let mut expiring = keyed.clone();
    let publisher =
        Token { id: 4, hash: [4; 32], name: "app".to_owned(), role: Role::Publisher, made_ms: 5 };
    expiring.add_publisher(publisher, vec!["usage".to_owned()]).unwrap();
    let member =
        Token { id: 5, hash: [5; 32], name: "portal".to_owned(), role: Role::Member, made_ms: 6 };
    expiring.add(member).unwrap();
    expiring.expire_at(3, 9);
    expiring.expire_at(4, 9);
    for (name, access) in [
        ("access with a publisher", scoped),
        ("access with SCRAM", keyed),
        ("access with an expiry", expiring),
    ] {
        let bytes = encode(&mut golden, &access);
        golden.bytes(name, &bytes);
        assert_eq!(saved(restored(StateFile::Access, &bytes), StateFile::Access), Some(bytes));
    }
    // A core writes the idle time only of jobs that its log holds.
    let idle = IdleJob { job: JOB, idle_ms: 5, newest: (6, 7) };
    let bytes = encode(&mut golden, &expiry(vec![idle]));
    golden.bytes("expiry with an idle job", &bytes);
    let idle = restored(StateFile::Expiry, &bytes).restoring.idle_since(JOB, (6, 7));
    assert_eq!(idle, Duration::from_millis(5));
    // The parts of the tombstones share one format, and the catalog has its own samples.
    let is_covered = |file: &StateFile| {
        matches!(file, StateFile::Tombstones(_) | StateFile::Catalog | StateFile::CatalogCopy)
    };
    for file in StateFile::all().filter(|file| !is_covered(file)) {
        assert!(
            files.iter().any(|(other, _)| *other == file),
            "add a sample of {file:?} to this test"
        );
    }
    let parts = StateFile::all().filter(|file| matches!(file, StateFile::Tombstones(_)));
    golden.text("parts of the tombstones", parts.count());
    golden.check();
}

#[test]
fn risen_copies_and_losses_keep_their_bytes() {
    let mut golden = Golden::new(Format::State, "copies");
    let mut map = member_map();
    map.current.copies = Some(Copies { replicas: 2, min_copies: 1 });
    map.next.iter_mut().for_each(|next| next.copies = Some(Copies::default()));
    let bytes = to_postcard(&map);
    golden.bytes("member-map with copies", &bytes);
    assert_eq!(restored(StateFile::Map, &bytes).member_map(), &map);

    let mut peers = peers();
    peers.change_losses(|losses| {
        losses.hear(LossCount { noticed: 2, accepted: 2 });
        losses.add(node("c"), &Topology::default(), 1);
    });
    golden.bytes("peers with a loss", &peers.encode());
    assert!(restored(StateFile::Peers, &peers.encode()).may_have_lost());
    golden.check();
}

#[test]
fn votes_on_seals_have_their_released_bytes() {
    let (publisher, by) = (Edge::publisher("p", 1), Edge::output(node("b"), 2));
    let seal = Some(Seal { end: 9, void: Coverage::range(7, 8) });
    let proposal = Proposal { ballot: Ballot { number: 3, by }, seal };
    let mut retention = retention();
    retention.consider(JOB, publisher, proposal.clone());
    retention.consider(JOB, publisher, Proposal { ballot: Ballot { number: 4, by }, seal: None });

    let (mut golden, bytes) = (Golden::new(Format::State, "votes"), retention.encode());
    golden.bytes("retention with a vote", &bytes);
    assert_eq!(saved(restored(StateFile::Retention, &bytes), StateFile::Retention), Some(bytes));
    golden.check();
}

fn encode<T: Serialize + DeserializeOwned>(golden: &mut Golden, content: &T) -> Bytes {
    golden.examine(std::any::type_name::<T>(), content);
    to_postcard(content)
}

fn restored(file: StateFile, bytes: &[u8]) -> Core {
    let mut core = Core::new(config("a", 1), NoStreams);
    core.restore_state(file, bytes).unwrap();
    core
}

/// The bytes that the core writes to a file.
fn saved(mut core: Core, file: StateFile) -> Option<Bytes> {
    core.state_files.save(file, None);
    core.flush_state();
    std::iter::from_fn(|| core.out.next()).find_map(|out| match out {
        Out::Effect(Effect::Save { file: other, bytes, .. }) if other == file => Some(bytes),
        _ => None,
    })
}

fn tombstones() -> Vec<(JobId, Forgotten)> {
    let proof = |reason| Forgotten {
        by: node("b"),
        number: 4,
        accepted: vec![node("b"), node("c")],
        known: 3,
        min_copies: 2,
        reason,
    };
    vec![(JOB, proof(Reason::Expired)), (JobId(JOB.0 + 1), proof(Reason::Deleted))]
}

fn expiry(idle: Vec<IdleJob>) -> ExpiryFile {
    ExpiryFile { agreed: vec![(JOB, node("b"), 4)], idle }
}

/// Its fields are private, so JSON names them.
fn roster() -> Roster {
    let fields = json!({
        "known": { "b": { "generation": 2, "certificates": [3, 4] } },
        "departed": { "c": 5 },
        "barred": [6],
        "settled": { "b": 7 },
    });
    serde_json::from_value(fields).unwrap()
}

fn peers() -> Peers {
    let mut peers = Peers::default();
    peers.identify(&hello("b", 2));
    peers.identify(&hello("c", 3));
    peers.has_lost_data(node("c"));
    peers.needs_proof();
    peers
}

fn marks() -> (Vec<DiskMark>, Vec<(NodeId, DiskMark)>) {
    (vec![DiskMark { boot: 2, count: 3 }], vec![(node("b"), DiskMark { boot: 4, count: 5 })])
}

fn retention() -> Retention {
    let (publisher, output) = (Edge::publisher("p", 1), Edge::output(node("b"), 2));
    let floors = vec![(output, 7), (publisher, 8)];
    let mut retention = Retention::default();
    retention.retire(JOB, Floors { before_ms: 5, checkpoint: (output, 9), generation: 2, floors });
    retention.promise(JOB, 6, 3);
    retention.freeze(JOB, publisher);
    retention
}

fn access() -> Access {
    let mut access = Access::default();
    for (id, role) in [(4, Role::Client), (5, Role::Reader), (6, Role::Admin)] {
        access.add(Token { id, hash: [7; 32], name: "ci".to_owned(), role, made_ms: 8 }).unwrap();
    }
    access.revoke(9).unwrap();
    access
}

fn crashes() -> Vec<(JobId, Crash)> {
    let crash =
        |cause| Crash { node: node("b"), generation: 2, task: "fold".into(), suspects: 3, cause };
    vec![
        (JOB, crash(Cause::Memory { taken: 4 })),
        (JobId(JOB.0 + 1), crash(Cause::Panic("no".into()))),
    ]
}

fn member_map() -> MemberMap {
    let zones = [("a".parse().expect("a name"), "z".to_owned().try_into().expect("a name"))].into();
    let current = Topology { out: ["b".parse().expect("a name")].into(), zones, copies: None };
    MemberMap { epoch: 4, next: Some(current.clone()), current }
}
