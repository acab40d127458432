use std::cell::Cell;
use std::ops::Range;

use cortado_engine::MemoryScratch;

use super::*;

/// The ids of a part.
const IDS: u64 = 2_000;
const AMPLE: usize = 1 << 30;

fn id(part: u64, number: u64) -> IdHash {
    IdHash::of(&format!("{part}-{number}"))
}

/// An index, and the number of parts whose keys it has read.
struct Slot {
    index: PartIndex,
    disk: MemoryScratch,
    reads: Cell<u64>,
    memory: usize,
    sorting: usize,
}

impl Slot {
    fn new(disk: usize) -> Self {
        let (index, reads) = Default::default();
        Self { index, disk: MemoryScratch::new(disk), reads, memory: AMPLE, sorting: AMPLE }
    }

    /// Searches in a fold that needs some parts. It begins at the second with the number of the last one.
    fn find(&mut self, parts: Range<u64>, mut ids: Vec<IdHash>) -> Vec<u64> {
        let (now, near) = (Duration::from_secs(parts.end), parts.map(Edge).collect());
        let read = |part: Edge| {
            assert!(BTreeSet::contains(&near, &part), "a fold can read only its own parts");
            self.reads.update(|reads| reads + 1);
            Ok((0..IDS).map(|number| short_key(id(part.0, number).high)).collect())
        };
        ids.sort_unstable();
        self.index.begin(&near, now, self.memory);
        self.index.drop_cold(now);
        let found = self.index.find(&ids, (&near, &read), (&self.disk, self.sorting)).unwrap();
        found.into_iter().map(|part| part.0).collect()
    }
}

#[test]
fn a_growing_stream_has_few_segments_and_reads_each_key_a_few_times() {
    let mut slot = Slot::new(AMPLE);
    for end in 1..=127 {
        let old = end / 3;
        assert_eq!(slot.find(0..end, vec![id(old, 7), id(end, 7)]), [old]);
        assert_eq!(slot.index.segments.len(), end.count_ones() as usize);
    }
    assert!(slot.reads.get() <= 4 * 127, "{}", slot.reads.get());
    let ids = 127 * IDS as usize;
    assert!(slot.index.bytes() < 5 * ids / 2 && slot.disk.used() < 9 * ids);
}

#[test]
fn a_node_that_takes_a_slot_over_reads_each_part_once_and_only_for_a_search() {
    let mut slot = Slot { sorting: 20 * 16 * IDS as usize, ..Slot::new(AMPLE) };
    assert!(slot.find(0..100, Vec::new()).is_empty());
    assert_eq!(slot.reads.get(), 0);
    for _ in 0..2 {
        assert_eq!(slot.find(0..100, vec![id(0, 0), id(99, 1), id(100, 1)]), [0, 99]);
        assert_eq!((slot.reads.get(), slot.index.segments.len()), (100, 5));
    }
}

#[test]
fn short_memory_or_a_full_disk_changes_no_answer() {
    for (memory, disk) in [(20_000, AMPLE), (20_000, 0), (0, 100_000)] {
        let mut slot = Slot { memory, sorting: 100_000, ..Slot::new(disk) };
        for end in [1, 2, 3, 20, 21, 22] {
            let found = slot.find(0..end, (0..30).map(|part| id(part, part)).collect());
            assert_eq!(found, Vec::from_iter(0..end));
        }
        assert_eq!(slot.index.error.is_some(), disk < AMPLE);
        assert!(slot.index.bytes() <= memory.max(1_000), "{}", slot.index.bytes());
    }
}

#[test]
fn parts_that_no_fold_needs_are_not_found_and_leave_the_disk() {
    let mut slot = Slot { memory: 100_000, ..Slot::new(AMPLE) };
    for end in 10..100 {
        let first = end - 10;
        assert_eq!(
            slot.find(first..end, vec![id(first, 1), id(first.wrapping_sub(1), 1)]),
            [first]
        );
        assert!(slot.disk.used() < 30 * 9 * IDS as usize, "{end}: {}", slot.disk.used());
    }
}
