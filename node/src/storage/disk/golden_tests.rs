//! The node's own state files have the bytes that the releases wrote (`tests/golden`).

use cortado_core::StateFile;
use cortado_membership::KnownPeer;
use cortado_protocol::JobId;
use cortado_protocol::crash::{Cause, Crash};
use cortado_upgrade::Formats;
use golden::{Format, Golden};

use super::{Disk, ENTRY_RECORD, GENERATION, OWNER, Owner, PEERS};

#[test]
fn state_files_have_their_released_bytes() {
    let mut golden = Golden::new(Format::State, "node");
    let (folder, node) = (tempfile::tempdir().unwrap(), "node-1".parse().unwrap());
    let Disk { state, .. } = Disk::open(folder.path(), ("prod", node), None).unwrap();
    assert_eq!(state.read(OWNER).unwrap(), Some(Owner { cluster: "prod".to_owned(), node }));

    state.save_generation(1_700_000_000_000).unwrap();
    assert_eq!(state.next_generation(0).unwrap(), 1_700_000_000_001);

    let peer = |gossip: &str| KnownPeer { id: node, gossip: gossip.parse().unwrap() };
    let peers = vec![peer("10.1.2.3:7000"), peer("[2001:db8::2]:7000")];
    golden.examine(PEERS, &peers);
    state.write(PEERS, &peers).unwrap();
    assert_eq!(state.peers().unwrap(), peers);

    let cause = Cause::Memory { taken: 4 };
    let crash = Crash { node, generation: 2, task: "fold".to_owned(), suspects: 3, cause };
    state.add_crashes(vec![(JobId(7), crash)]).unwrap();

    for name in [OWNER, GENERATION, PEERS, &StateFile::Crashes.name()] {
        golden.bytes(name, &state.0.read(name).unwrap().unwrap());
    }
    golden.value("formats", &Formats { payloads: 3, state: 4, protocol: 23 });
    golden.check();
}

#[test]
fn the_newest_formats_are_recorded() {
    let Formats { payloads, state, .. } = Formats::NEWEST;
    let formats = [Format::Framing, Format::Payloads, Format::State];
    assert_eq!(
        formats.map(|format| format.numbers().last()),
        [cortado_log::FORMAT_VERSION, payloads, state].map(Some),
        "add a row to tests/golden/src/version.rs"
    );
}

#[test]
fn records_of_entries_have_their_released_kind() {
    let mut golden = Golden::new(Format::Payloads, "kinds");
    golden.bytes("entry", &[ENTRY_RECORD]);
    golden.check();
}
