//! Numbers that name stored things and choose their places. All releases must compute the same.

use cortado_core::Group;
use cortado_engine::slot_of;
use cortado_membership::ring;
use cortado_protocol::job::{JobEntry, trace_id};
use cortado_protocol::stream::Place;
use cortado_protocol::{
    Edge, EntryKey, META_SLOT, NodeId, Slot, client_key, content_hash, wide_hash,
};
use cortado_stream::Cut;
use golden::{Format, Golden};

use crate::values::{JOB, cursor, cut, output, publisher};

#[test]
fn things_have_their_released_names() {
    let mut golden = Golden::new(Format::Payloads, "names");
    hashes(&mut golden);
    edges_and_groups(&mut golden);
    places(&mut golden);
    golden.text("Cut::hash_text", cut().hash_text());
    golden.text("Cut::hash_text of the empty cut", Cut::default().hash_text());
    golden.text("Cursor::to_text", cursor().to_text());
    let place = Place { edge: publisher(), batch: 18, position: 21 };
    golden.text("Place::to_text", place.to_text());
    assert_eq!(Place::from_text(&place.to_text()), Some(place));
    golden.check();
}

fn hashes(golden: &mut Golden) {
    // XXH3 has a separate method for each of these ranges of lengths.
    for len in [0, 3, 8, 16, 128, 240, 5_000] {
        let bytes: Vec<_> = (0..=u8::MAX).cycle().take(len).collect();
        golden.bytes(&format!("content_hash of {len} bytes"), &content_hash(&bytes).to_be_bytes());
    }
    golden.bytes("wide_hash", &wide_hash(b"abc").to_be_bytes());
    golden.bytes("client_key", &client_key("alice").to_be_bytes());
    golden.bytes("trace_id", &trace_id(JOB, 1, 2).to_be_bytes());
}

fn edges_and_groups(golden: &mut Golden) {
    let edges = [
        ("table", Edge::table(1)),
        ("job", Edge::JOB),
        ("result", Edge::RESULT),
        ("publisher", publisher()),
        ("publisher of the last generation", Edge::publisher("p", u32::MAX)),
        ("output", output()),
    ];
    let group = |edge, number| Group::of(&EntryKey { job: JOB, edge, number }).number();
    for (name, edge) in edges {
        golden.bytes(&format!("Edge {name}"), &edge.0.to_be_bytes());
        for number in [0, 63, 64] {
            golden.bytes(&format!("Group of {name} {number}"), &group(edge, number).to_be_bytes());
        }
    }
    for (name, number) in ["opening", "seal"].into_iter().zip(JobEntry::numbers_of(publisher())) {
        let group = group(Edge::JOB, number);
        golden.bytes(&format!("Group of a publisher's {name}"), &group.to_be_bytes());
    }
}

fn places(golden: &mut Golden) {
    for slots in [1, 3, 64] {
        let of_keys =
            ["", "a", "b", "c", "a longer key"].map(|key| slot_of(key.as_bytes(), slots).0);
        golden.bytes(&format!("slot_of five keys among {slots}"), &of_keys);
    }
    let node = |number| format!("node-{number}").parse().expect("a node's name");
    let nodes: Vec<NodeId> = (1..=5).map(node).collect();
    let keys = [
        ("admission", ring::ADMISSION_KEY),
        ("job", ring::job_key(JOB)),
        ("slot", ring::slot_key(JOB, Slot(1))),
        ("meta slot", ring::slot_key(JOB, META_SLOT)),
        ("batch", ring::batch_key(JOB, 1, 2)),
    ];
    for (name, key) in keys {
        let owners = NodeId::join(&ring::owners(key, &nodes), " ");
        golden.text(&format!("ring key and owners of {name}"), format!("{key:016x} {owners}"));
    }
}
