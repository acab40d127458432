//! Folders that the releases wrote (`tests/releases/`) are upgraded in memory, under crashes and full disks.
#![expect(clippy::unwrap_used, reason = "helpers of tests may panic")]

mod folder;
mod watched;

use std::sync::{Arc, Mutex};

use cortado_core::Core;
use cortado_core::testing::{NoStreams, config, node};
use cortado_log::{FORMAT_VERSION, Fate, MemStorage, StateFiles, Unsynced};
use cortado_protocol::JobId;
use cortado_protocol::expiry::Forgotten;
use cortado_protocol::frame::{from_postcard, to_postcard};
use cortado_upgrade::{Formats, UpgradeError};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use folder::{Content, files, released, shared, upgrade};
use watched::Watched;

const FORMAT_1: &str = "6ca0030/data-killed";
const FORMAT_9: &str = "10ae1ea/data-stopped";

/// What a migration without faults makes of a folder.
fn migrated(folder: &MemStorage) -> Content {
    let copy = Arc::new(folder.crash(|_| Fate::Kept));
    upgrade(&copy).unwrap();
    let content = Content::of(&copy);
    assert!(content.records.len() > 20, "the folder has jobs");
    content
}

#[test]
fn a_migration_survives_a_crash_after_any_write() {
    let folder = released(FORMAT_1);
    let (expected, crashes) = (migrated(&folder), Arc::new(Mutex::new(0)));
    let counted = Arc::clone(&crashes);
    let after_each_write = move |disk: &MemStorage| {
        let mut seed = counted.lock().unwrap();
        let mut rng = StdRng::seed_from_u64(*seed);
        let mixed = |change: &Unsynced| {
            [Fate::Lost, Fate::Kept, Fate::Torn(change.len / 2)][rng.random_range(0..3)]
        };
        let images = match disk.pending().len() {
            0 => vec![disk.crash(|_| Fate::Lost)],
            // The image with all changes lost is that of the last sync.
            _ => vec![disk.crash(|_| Fate::Kept), disk.crash(mixed)],
        };
        for image in images.into_iter().map(Arc::new) {
            upgrade(&image).unwrap_or_else(|error| panic!("after write {seed}: {error}"));
            assert!(Content::of(&image) == expected, "after write {seed} the content differs");
        }
        *seed += 1;
    };
    upgrade(&Arc::new(Watched::new(folder, after_each_write))).unwrap();
    assert!(*crashes.lock().unwrap() > 40);
}

#[test]
fn a_full_disk_leaves_the_old_data_as_it_was() {
    let folder = released(FORMAT_1);
    let (before, expected, used) = (files(&*folder), migrated(&folder), folder.used_bytes());
    let mut room = 0;
    folder.set_capacity(Some(used));
    while let Err(error) = upgrade(&folder) {
        assert!(matches!(error, UpgradeError::Full), "with {room} bytes of room: {error}");
        assert!(files(&*folder) == before, "with {room} bytes of room the folder has changed");
        room = 4 * room + 16;
        folder.set_capacity(Some(used + room));
    }
    assert!(room > 1 << 20, "the migration needed only {room} bytes");
    folder.set_capacity(None);
    assert!(Content::of(&folder) == expected);
}

#[test]
fn a_job_that_was_dropped_stays_dropped() {
    let folder = released(FORMAT_1);
    let whole = migrated(&folder);
    let job = whole.jobs()[0];
    let state = StateFiles::new(shared(&folder));
    state.write("tombstones", &to_postcard(&vec![job])).unwrap();
    let content = migrated(&folder);
    assert_eq!(content.jobs(), whole.jobs()[1..]);
    let file = format!("state-{}", cortado_core::StateFile::of_tombstone(job).name());
    assert!(content.others.contains_key(&file));
    upgrade(&folder).unwrap();
    let bytes = state.read(&file["state-".len()..]).unwrap().unwrap();
    let tombstones: Vec<(JobId, Forgotten)> = from_postcard(&bytes).unwrap();
    assert_eq!(tombstones.iter().map(|(job, _)| *job).collect::<Vec<_>>(), [job]);
}

#[test]
fn a_folder_of_format_9_gets_its_versions_and_keeps_every_file() {
    let folder = released(FORMAT_9);
    let before = files(&*folder);
    upgrade(&folder).unwrap();
    assert_eq!(Formats::read(&shared(&folder)).unwrap(), Some(Formats::NEWEST));
    let mut after = files(&*folder);
    assert!(after.remove("state-formats").is_some() && after == before);
}

/// Checks that the folder is refused with these words, and stays as it is.
fn assert_refused(folder: &Arc<MemStorage>, words: &str) {
    let before = files(&**folder);
    let error = upgrade(folder).unwrap_err();
    assert!(error.to_string().contains(words), "{error}");
    assert!(files(&**folder) == before, "{words}: the folder has changed");
}

#[test]
fn newer_versions_are_refused_untouched_and_both_versions_are_named() {
    let known = Formats::NEWEST;
    let newer = [
        (Formats { payloads: 40, ..known }, "payloads of version 40", known.payloads),
        (Formats { state: 50, ..known }, "state files of version 50", known.state),
        (Formats { protocol: 60, ..known }, "protocol 60", known.protocol),
    ];
    let folder = released(FORMAT_9);
    for (formats, found, known) in newer {
        formats.write(&shared(&folder)).unwrap();
        let words = format!("{found}, and this program knows up to {known}; nothing was changed");
        assert_refused(&folder, &words);
    }
    known.write(&shared(&folder)).unwrap();
    folder::set_framing(&folder, 70);
    let words = format!("log format 70, and this program knows up to {FORMAT_VERSION}");
    assert_refused(&folder, &words);
    folder::set_framing(&folder, 5);
    assert_refused(&folder, "log format 5, which no release wrote");
}

#[test]
fn a_folder_of_an_earlier_release_names_its_members_until_it_is_upgraded() {
    let members = |folder| {
        let blank = Core::new(config("node-2", 0), NoStreams);
        cortado_upgrade::earlier_members(&shared(folder), blank).unwrap()
    };
    let folders = [FORMAT_1, FORMAT_9, "302e073/data-killed", "e6832cd/data-killed"].map(released);
    for folder in &folders {
        let found = members(folder).unwrap();
        assert!(found.contains(&node("node-1")) && found.contains(&node("node-3")), "{found:?}");
        upgrade(folder).unwrap();
        assert_eq!(members(folder), None);
    }
    let empty = Arc::new(MemStorage::new());
    assert_eq!(members(&empty), None);
}
