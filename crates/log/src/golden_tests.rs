//! Records, footers and small files have the bytes that the releases wrote (`tests/golden`).

use std::sync::Arc;

use golden::{Format, Golden};

use crate::footer::{Builder, Footer};
use crate::format::{
    Address, DATA_START, RecordHeader, RecordMeta, RecordRef, SegmentHeader, frame_bytes,
    payload_crc, segment_name,
};
use crate::storage::{Storage, len_of, read_full};
use crate::{Log, LogConfig, MemStorage, StateFiles, mark};

const LOG_ID: u128 = 0x0102_0304_0506_0708_090a_0b0c_0d0e_0f10;
const META: RecordMeta = RecordMeta {
    kind: 1,
    group: 0x1112_1314_1516_1718_191a_1b1c_1d1e_1f20,
    wall_ms: 1_700_000_000_000,
    sequence: 7,
};

fn content(storage: &dyn Storage, name: &str) -> Vec<u8> {
    let mut bytes = vec![0; len_of(storage, name).unwrap().unwrap() as usize];
    read_full(storage, name, 0, &mut bytes).unwrap();
    bytes
}

#[test]
fn records_and_footers_have_their_released_bytes() {
    let mut golden = Golden::new(Format::Framing, "log");
    golden.text("name of a segment", segment_name(3));
    golden.text("offset of the first record", DATA_START);
    let place = Address { log_id: LOG_ID, segment: 3, offset: DATA_START };
    for (name, head) in [("record header", 4), ("record header, all of it a head", 9)] {
        let payload_crc = payload_crc(&[b"head", b" rest"]);
        let header = RecordHeader { meta: META, len: 9, head, payload_crc, previous: 5, synced: 6 };
        let (bytes, crc) = header.encode(place);
        golden.bytes(name, &bytes);
        assert_eq!(RecordHeader::decode(&bytes, place), Some((header, crc)));
    }
    golden.bytes("footer", &footer());
    let storage = MemStorage::new();
    mark::create(&storage).unwrap();
    mark::write(&storage, LOG_ID, 7).unwrap();
    golden.bytes(mark::MARK_FILE, &content(&storage, mark::MARK_FILE));
    assert_eq!(mark::read(&storage, LOG_ID), 7);
    golden.check();
}

/// The footer of a segment with one record. Checks that it can be read.
fn footer() -> Vec<u8> {
    let origin = SegmentHeader { log_id: LOG_ID, segment: 3, first_sequence: META.sequence };
    let record = RecordRef { segment: 3, offset: DATA_START, len: 9 };
    let start = u64::from(DATA_START) + frame_bytes(record);
    let mut builder = Builder::default();
    builder.add(record, &META, b"head");
    let bytes = builder.finish(origin, start as u32);
    let storage = MemStorage::new();
    storage.create(&segment_name(3)).unwrap();
    storage.write_at(&segment_name(3), start, &bytes).unwrap();
    let footer = Footer::read(&storage, origin, start + bytes.len() as u64).unwrap().unwrap();
    let listed: Vec<_> =
        footer.records().map(|listed| (listed.record, listed.meta, listed.head)).collect();
    assert_eq!(listed, [(record, META, &b"head"[..])]);
    bytes
}

#[test]
fn an_alternating_file_has_its_released_bytes() {
    let mut golden = Golden::new(Format::State, "alternating");
    let storage: Arc<dyn Storage> = Arc::new(MemStorage::new());
    let mut file = crate::AlternatingFile::new(Arc::clone(&storage), "sample".to_owned());
    file.write(b"old").unwrap();
    file.write(&[7; 600]).unwrap();
    golden.bytes("state-sample", &content(&*storage, "state-sample"));
    file.write_from(600, b"one").unwrap();
    file.write_from(603, b"two").unwrap();
    golden.bytes("state-sample with appends", &content(&*storage, "state-sample"));
    golden.check();
}

#[test]
fn the_frame_of_state_files_has_its_released_bytes() {
    let mut golden = Golden::new(Format::State, "frame");
    let storage: Arc<dyn Storage> = Arc::new(MemStorage::new());
    let state = StateFiles::new(Arc::clone(&storage));
    state.write("sample", b"content").unwrap();
    assert_eq!(state.read("sample").unwrap().unwrap(), b"content");
    let config =
        LogConfig { first_segment_bytes: 8 << 10, segment_bytes: 8 << 10, reserve_bytes: 0 };
    Log::open(Arc::clone(&storage), config, LOG_ID, &mut |_, _, _| {}).unwrap();
    for file in ["state-sample", "state-log-id", mark::MARK_FILE] {
        golden.bytes(file, &content(&*storage, file));
    }
    golden.check();
}
