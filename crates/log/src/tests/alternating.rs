//! Crashes and damage of a state file that is overwritten in place.

use std::sync::Arc;

use crate::{AlternatingFile, Fate, MemStorage, StateError, Storage, read_full};

const FILE: &str = "state-often";
const SECTOR: usize = 512;

fn file_in(storage: &Arc<MemStorage>) -> AlternatingFile {
    AlternatingFile::new(storage.clone(), "often".to_owned())
}

fn crashed(storage: &MemStorage) -> Arc<MemStorage> {
    Arc::new(storage.crash(|_| Fate::Lost))
}

fn image(storage: &MemStorage) -> Vec<u8> {
    let mut bytes = vec![0; storage.used_bytes() as usize];
    read_full(storage, FILE, 0, &mut bytes).unwrap();
    bytes
}

#[test]
fn each_content_outlasts_a_crash_also_after_a_failed_sync() {
    let storage = Arc::new(MemStorage::new());
    let mut file = file_in(&storage);
    assert_eq!(file.read().unwrap(), None);
    for (byte, len) in (1..).zip([3, 0, 496, 497, 63_488, 63_489, 1, 300_000, 2, 5]) {
        if len == 2 {
            storage.fail_syncs(1);
            file.write(&[0; 2_000]).unwrap_err();
        }
        file.write(&vec![byte; len]).unwrap();
        assert_eq!(file_in(&crashed(&storage)).read().unwrap(), Some(vec![byte; len]));
    }
}

#[test]
fn a_write_that_lacks_a_sector_of_its_content_leaves_the_old_one() {
    let storage = Arc::new(MemStorage::new());
    let (mut file, mut old) = (file_in(&storage), vec![0; 700]);
    file.write(&old).unwrap();
    let whole = [1_900, 600, 1_000, 1_900, 100].map(|len| (false, len));
    let mixed = [(true, 9), (true, 600), (true, 1), (false, 2_400), (true, 5), (true, 700)];
    let shorter = [(false, 1), (false, 1), (true, 1), (true, 1), (true, 1), (true, 1), (false, 2)];
    for (byte, (appends, len)) in (1..).zip(whole.into_iter().chain(mixed).chain(shorter)) {
        let offset = if appends { old.len() } else { 0 };
        let (before, new) = (crashed(&storage), [&old[..offset], &vec![byte; len]].concat());
        file.write_from(offset, &new[offset..]).unwrap();
        assert_eq!(file_in(&crashed(&storage)).read().unwrap().as_ref(), Some(&new));
        let (from, to) = (image(&before), image(&storage));
        let differs = |at: &usize| from[*at..][..SECTOR] != to[*at..][..SECTOR];
        let changed = Vec::from_iter((0..to.len()).step_by(SECTOR).filter(differs));
        let has_content = changed.iter().map(|at| to[at + 4..][..8] != [0xff; 8]);
        let content = has_content.enumerate().map(|(bit, has)| u32::from(has) << bit).sum::<u32>();
        for kept in 0..(1 << changed.len()) - 1 {
            let torn = crashed(&before);
            for (_, at) in changed.iter().enumerate().filter(|(bit, _)| kept >> bit & 1 == 1) {
                torn.write_at(FILE, *at as u64, &to[*at..][..SECTOR]).unwrap();
            }
            let expected = if kept & content == content { &new } else { &old };
            assert_eq!(file_in(&torn).read().unwrap().as_ref(), Some(expected), "{kept:b}");
        }
        old = new;
    }
}

#[test]
fn after_damage_only_a_salvage_gives_the_older_content() {
    let storage = Arc::new(MemStorage::new());
    let mut file = file_in(&storage);
    file.write(&[1; 70_000]).unwrap();
    file.write(b"new").unwrap();
    let half = image(&storage).len() / 2;
    for at in half..half + SECTOR {
        storage.flip_bit(FILE, at, 0);
        assert!(matches!(file.read(), Err(StateError::Damaged(_))), "byte {at}");
        assert_eq!(file.salvage(), Some(vec![1; 70_000]));
        storage.flip_bit(FILE, at, 0);
    }
    for len in [half + SECTOR, half, 7, 0] {
        storage.resize(FILE, len as u64).unwrap();
        assert!(matches!(file.read(), Err(StateError::Damaged(_))), "{len} bytes");
    }
}

#[test]
fn an_append_takes_one_sector_and_no_free_space_and_damage_costs_at_most_the_last() {
    let storage = Arc::new(MemStorage::new());
    let (mut file, mut content) = (file_in(&storage), vec![0; 63_000]);
    file.write(&content).unwrap();
    storage.set_capacity(Some(storage.used_bytes()));
    for byte in 1..=100 {
        let before = image(&storage);
        file.write_from(content.len(), &[byte; 200]).unwrap();
        content.extend([byte; 200]);
        let after = image(&storage);
        let sectors = before.chunks(SECTOR).zip(after.chunks(SECTOR));
        assert_eq!(sectors.filter(|(old, new)| old != new).count(), 1);
    }
    let half = image(&storage).len() / 2;
    for (at, lost) in [(0, 200), (70_000, 200), (half, 0), (half + 70_000, 0)] {
        storage.flip_bit(FILE, at, 0);
        assert!(matches!(file.read(), Err(StateError::Damaged(_))), "byte {at}");
        assert_eq!(file.salvage().unwrap(), content[..content.len() - lost]);
        storage.flip_bit(FILE, at, 0);
    }
}

#[test]
fn appends_outlast_failed_syncs_and_the_end_of_a_half() {
    let storage = Arc::new(MemStorage::new());
    let (mut file, mut content) = (file_in(&storage), Vec::new());
    file.write_from(1, b"behind a gap").unwrap_err();
    for byte in 0..30 {
        if byte == 3 {
            storage.fail_syncs(1);
            file.write_from(content.len(), &[byte; 5_000]).unwrap_err();
        }
        file.write_from(content.len(), &[byte; 5_000]).unwrap();
        content.extend([byte; 5_000]);
        assert_eq!(file_in(&crashed(&storage)).read().unwrap().as_ref(), Some(&content));
    }
}

#[test]
fn two_writes_erase_an_earlier_content() {
    let storage = Arc::new(MemStorage::new());
    let mut file = file_in(&storage);
    file.write(&b"secret".repeat(500)).unwrap();
    for at in [3_000, 3_006, 3_012] {
        file.write_from(at, b"secret").unwrap();
    }
    file.write(b"new").unwrap();
    file.write_from(3, b"er").unwrap();
    assert!(!image(&storage).windows(6).any(|bytes| bytes == b"secret"));
    assert_eq!(file_in(&crashed(&storage)).read().unwrap().unwrap(), b"newer");
}
