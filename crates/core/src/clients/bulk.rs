//! Lets the entries of large batches wait for each other while this node has more of them to map. Entries that leave
//! together share their packets, their syncs and their confirmations. The router calls it.

use std::time::Duration;

use cortado_protocol::entry::{Entry, Source};

use crate::facts::Facts;

const MOST_ENTRIES: usize = 8;
/// Beyond this, the bytes cost more than their messages.
const MOST_BYTES: usize = 512 << 10;
const LONGEST: Duration = Duration::from_millis(500);

/// An entry, its client's ticket, and the number of rejected rows.
pub(crate) type MappedBatch = (Entry, u64, u32);

#[derive(Default)]
pub(crate) struct Bulk {
    waiting: Vec<MappedBatch>,
    since: Duration,
}

impl Bulk {
    pub(crate) fn add(&mut self, facts: &Facts, batch: MappedBatch) {
        if self.waiting.is_empty() {
            self.since = facts.now;
        }
        self.waiting.push(batch);
    }

    /// The entries that leave now. Fewer of them wait than large batches are `unmapped`, so that the workers are busy until
    /// the clients send more.
    pub(crate) fn release<'s>(
        &mut self,
        facts: &Facts,
        unmapped: impl Iterator<Item = &'s Source>,
    ) -> Vec<MappedBatch> {
        let entries = || self.waiting.iter().map(|(entry, ..)| entry);
        let is_large = |source: &Source| facts.config.memory.is_large_batch(source.bytes as usize);
        let is_due = !(1..MOST_ENTRIES).contains(&self.waiting.len())
            || entries().any(|entry| !is_large(&entry.head.source))
            || entries().map(|entry| entry.data.len()).sum::<usize>() >= MOST_BYTES
            || facts.now >= self.since + LONGEST
            || unmapped.filter(|source| is_large(source)).nth(self.waiting.len()).is_none();
        if is_due { std::mem::take(&mut self.waiting) } else { Vec::new() }
    }
}

#[cfg(test)]
mod tests {
    use std::iter::repeat_n;

    use cortado_protocol::{Edge, EntryKey, JobId};

    use super::*;
    use crate::testing::facts_of;

    #[test]
    fn entries_wait_only_shortly_and_while_more_are_being_mapped() {
        let (mut facts, mut bulk) = (facts_of(&["a"]), Bulk::default());
        let large = Source { bytes: 1 << 20, ..Source::default() };
        let mut add = |bytes, unmapped| {
            let mut entry = Entry::meta(
                EntryKey { job: JobId(1), edge: Edge::table(0), number: 0 },
                "x".into(),
            );
            entry.head.source.bytes = bytes;
            bulk.add(&facts, (entry, 0, 0));
            bulk.release(&facts, repeat_n(&large, unmapped)).len()
        };
        assert_eq!(
            [5, 4, 3, 2, 1, 0, 9].map(|unmapped| add(1 << 20, unmapped)),
            [0, 0, 3, 0, 2, 1, 0]
        );
        assert_eq!([add(100, 9), add(1 << 20, 9)], [2, 0]);
        facts.now += LONGEST;
        assert_eq!(bulk.release(&facts, repeat_n(&large, 9)).len(), 1);
    }
}
