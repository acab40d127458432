//! Copies what a node keeps of jobs that are done to new memory, many jobs at a time.
//!
//! A job's entries are allocated one by one while it runs, between messages that live for a moment. glibc's
//! allocator serves such requests from the blocks that the thread has freed last (its `tcache`), and the core frees
//! mostly messages of the network's threads. So the entries lie scattered in the heaps of those threads, which grow
//! by about three times their size. The cache has only a few blocks of each size: copies that are made together lie
//! side by side in the core's own heap. results/storage.md has the figures.

use std::collections::BTreeMap;

use cortado_protocol::JobId;

/// Jobs that are copied together.
const AT_ONCE: usize = 256;

/// The jobs of one table that are done, and not copied yet.
#[derive(Default)]
pub(crate) struct Defragmenter(Vec<JobId>);

impl Defragmenter {
    /// A job of the table is done. No value changes, only its place in memory.
    pub(crate) fn done<V: Clone>(&mut self, job: JobId, table: &mut BTreeMap<JobId, V>) {
        self.0.push(job);
        if self.0.len() < AT_ONCE {
            return;
        }
        // All copies are made before the first original is freed, or they would take each other's blocks.
        let copy = |job| Some((job, table.get(&job)?.clone()));
        let copies: Vec<_> = self.0.drain(..).filter_map(copy).collect();
        table.extend(copies);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn addresses(table: &BTreeMap<JobId, String>) -> BTreeSet<*const u8> {
        table.values().map(|text| text.as_ptr()).collect()
    }

    #[test]
    fn jobs_move_together_keep_their_values_and_do_not_return_once_forgotten() {
        let jobs = (0..AT_ONCE as u128).map(JobId);
        let mut table: BTreeMap<_, _> = jobs.clone().map(|job| (job, job.to_string())).collect();
        let (mut defragmenter, before) = (Defragmenter::default(), addresses(&table));
        jobs.skip(1).for_each(|job| defragmenter.done(job, &mut table));
        assert_eq!(addresses(&table), before, "too few are done");

        let _forgotten = table.remove(&JobId(7));
        let expected = table.clone();
        defragmenter.done(JobId(0), &mut table);
        assert_eq!(table, expected);
        assert!(addresses(&table).is_disjoint(&before));

        let moved = addresses(&table);
        defragmenter.done(JobId(1), &mut table);
        assert_eq!(addresses(&table), moved, "the count begins again");
    }
}
