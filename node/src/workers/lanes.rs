//! The tasks that wait for a worker thread, and which of them is next.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use cortado_core::Located;
use cortado_core::task::Task;

/// How long short tasks go before a long one that could begin.
const PATIENCE: Duration = Duration::from_millis(10);

/// A long task that reads so many times fewer bytes than another one does not wait for its end. What both
/// have in memory is then little more than what the larger one has.
const SMALLER: u64 = 8;

/// Whether a task belongs to the pool that takes no [bulk](Task::is_bulk) or long task.
pub(super) fn is_quick(task: &Task) -> bool {
    task.is_short() && !task.is_bulk()
}

/// The number of long tasks that may run at once on so many threads.
#[must_use]
pub fn long_tasks(threads: usize) -> usize {
    threads.saturating_sub(1).max(1)
}

/// A task that waits.
pub(super) struct Waiting {
    pub(super) id: u64,
    pub(super) task: Task,
    /// The bytes that it reads, if it is a long one.
    pub(super) reads: u64,
}

/// The queues of short and of long tasks.
///
/// Short tasks (batches, single records) go first, because clients wait for them. Long tasks (folds,
/// windows, results) leave one thread free, and run in slices. Between two of them their thread runs others
/// ([`Lanes::between`]), so that a node with a single thread can acknowledge while it folds.
///
/// Batches can arrive without a pause for hours. Long tasks get half of the time then, so that results do
/// not fall behind, and clients wait instead: one that has waited for [`PATIENCE`] is next.
///
/// The core bounds the lanes: the short one by the batches in flight, the long one by jobs and slots.
pub(super) struct Lanes {
    short: VecDeque<Waiting>,
    long: VecDeque<Waiting>,
    running_short: usize,
    running_long: usize,
    /// Number of long tasks that may run at once.
    most_long: usize,
    /// Since when the first of the long tasks could have begun.
    waits_since: Option<Instant>,
    /// Whether no more tasks will come.
    pub(super) closed: bool,
}

impl Lanes {
    pub(super) fn new(threads: usize) -> Self {
        Self {
            short: VecDeque::new(),
            long: VecDeque::new(),
            running_short: 0,
            running_long: 0,
            most_long: long_tasks(threads),
            waits_since: None,
            closed: false,
        }
    }

    pub(super) fn push(&mut self, id: u64, task: Task, now: Instant) {
        let waiting = Waiting { id, reads: bytes_read(&task), task };
        if waiting.task.is_short() {
            self.short.push_back(waiting);
        } else {
            self.long.push_back(waiting);
            self.wait(now);
        }
    }

    /// The next task of a free thread.
    pub(super) fn next(&mut self, now: Instant) -> Option<Waiting> {
        let waited = self.waits_since.map(|since| now.saturating_duration_since(since));
        if waited.is_some_and(|waited| self.short.is_empty() || waited >= PATIENCE) {
            let task = self.long.pop_front()?;
            self.running_long += 1;
            self.waits_since = None;
            self.wait(now);
            return Some(task);
        }
        self.next_short()
    }

    /// The next task of a thread that has ended a slice of a long one, which reads so many bytes. While as many
    /// short tasks run as long ones, it is no short one.
    pub(super) fn between(&mut self, reads: u64, now: Instant) -> Option<Waiting> {
        if self.running_short < self.running_long
            && let Some(task) = self.next_short()
        {
            return Some(task);
        }
        let smaller = self.long.iter().position(|waiting| waiting.reads * SMALLER <= reads)?;
        let task = self.long.remove(smaller)?;
        self.running_long += 1;
        self.wait(now);
        Some(task)
    }

    /// A task has ended.
    pub(super) fn done(&mut self, short: bool, now: Instant) {
        if short {
            self.running_short -= 1;
        } else {
            self.running_long -= 1;
            self.wait(now);
        }
    }

    fn next_short(&mut self) -> Option<Waiting> {
        let task = self.short.pop_front()?;
        self.running_short += 1;
        Some(task)
    }

    /// Begins or ends the wait of the first long task.
    fn wait(&mut self, now: Instant) {
        let could_begin = self.running_long < self.most_long && !self.long.is_empty();
        self.waits_since = could_begin.then(|| self.waits_since.unwrap_or(now));
    }
}

/// The bytes that a long task reads, and those that it has already.
fn bytes_read(task: &Task) -> u64 {
    let size =
        |records: &[Located]| records.iter().map(|(_, at, _)| u64::from(at.len)).sum::<u64>();
    match task {
        Task::Fold(fold) => size(&fold.entries),
        Task::ReadEvents { entries, .. } => size(entries),
        Task::Rejects { summaries, .. } => size(summaries),
        Task::Stage { pieces, batches, views, .. } => {
            cortado_core::task::input_bytes(pieces, batches, views)
        }
        Task::End(ending, merged) => {
            size(&ending.summaries)
                + merged.reports.iter().map(|report| report.content.len()).sum::<u64>()
        }
        Task::Map { .. }
        | Task::MapEvents { .. }
        | Task::Plan(_)
        | Task::Evict(..)
        | Task::Load(_)
        | Task::Stream(..)
        | Task::Shards(_)
        | Task::Read(_)
        | Task::Blocks(_)
        | Task::Export(..)
        | Task::Excerpts(_)
        | Task::KeptRejects(_) => 0,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use cortado_core::{BoundPlan, RecordRef};
    use cortado_protocol::job::{BatchHeader, JobSpec, TableFiles};
    use cortado_protocol::{Edge, EntryKey, JobId, SlotSet};

    use super::*;

    fn short() -> Task {
        Task::Read(Vec::new())
    }

    fn plan() -> Arc<BoundPlan> {
        let tables = ["transactions", "transaction_items", "users", "stores", "menu_items"];
        let spec = JobSpec {
            owner: String::new(),
            job: JobId::v7(1, 1),
            plan_name: "coffee".to_owned(),
            plan_toml: cortado_engine::COFFEE.to_owned(),
            slots: 1,
            tables: tables
                .map(|name| TableFiles { name: name.to_owned(), files: Vec::new() })
                .into(),
        };
        Arc::new(BoundPlan::new(spec, cortado_protocol::Rules::NEWEST).unwrap())
    }

    fn batch(bytes: usize) -> Task {
        let (table, number, file, offset, first_line, content, trace, stream) = Default::default();
        let header =
            BatchHeader { table, number, file, offset, first_line, content, trace, stream };
        Task::Map { plan: plan(), header, payload: vec![0; bytes].into() }
    }

    fn long(bytes: u32) -> Task {
        let key = EntryKey { job: JobId::v7(1, 1), edge: Edge::JOB, number: 0 };
        let record = (key, RecordRef { segment: 1, offset: 0, len: bytes }, SlotSet::first(1));
        Task::Stage {
            plan: plan(),
            stage: 0,
            partitions: SlotSet::first(1),
            pieces: Vec::new(),
            batches: vec![(cortado_engine::stages::Source::Upload(0), vec![record])],
            memory: 1 << 20,
            demand: std::sync::Weak::new(),
            views: Vec::new(),
            float_sums: false,
        }
    }

    fn id(task: Option<Waiting>) -> Option<u64> {
        task.map(|waiting| waiting.id)
    }

    #[test]
    fn short_tasks_go_first_and_long_ones_leave_a_thread_free() {
        let now = Instant::now();
        let mut lanes = Lanes::new(2);
        lanes.push(1, long(100), now);
        lanes.push(2, long(100), now);
        lanes.push(3, short(), now);
        assert_eq!(id(lanes.next(now)), Some(3));
        assert_eq!(id(lanes.next(now)), Some(1));
        lanes.done(true, now);
        // The other thread takes no second long task: it stays free for short ones.
        assert_eq!(id(lanes.next(now)), None);
        lanes.push(4, short(), now);
        lanes.push(5, short(), now);
        assert_eq!(id(lanes.next(now)), Some(4));
        // Without it, the next one would run between two slices.
        assert_eq!(id(lanes.between(100, now)), None);
        lanes.done(true, now);
        assert_eq!(id(lanes.between(100, now)), Some(5));
        lanes.done(true, now);
        lanes.done(false, now);
        assert_eq!(id(lanes.next(now)), Some(2));
    }

    #[test]
    fn small_batches_share_no_thread_with_large_ones_or_with_long_tasks() {
        let tasks = [batch(200), short(), batch(1 << 20), long(100)];
        assert_eq!(tasks.each_ref().map(is_quick), [true, true, false, false]);
    }

    /// A stream with more batches than the processors could map had no rows until they stopped.
    #[test]
    fn a_long_task_waits_only_for_a_while_for_short_ones_that_do_not_end() {
        let began = Instant::now();
        let mut lanes = Lanes::new(1);
        lanes.push(0, long(100), began);
        lanes.push(1, long(100), began);
        let order = (0..5).map(|step| {
            let now = began + step * PATIENCE / 2;
            lanes.push(9, short(), now);
            let Waiting { id, task, .. } = lanes.next(now).unwrap();
            lanes.done(task.is_short(), now);
            id
        });
        assert_eq!(order.collect::<Vec<_>>(), [9, 9, 0, 9, 1]);
    }

    /// Small jobs waited for up to ten seconds for the windows of a busy stream.
    #[test]
    fn a_small_task_does_not_wait_for_the_end_of_a_large_one() {
        let now = Instant::now();
        let mut lanes = Lanes::new(2);
        for (id, bytes) in [(1, 8_000), (2, 1_001), (3, 1_000)] {
            lanes.push(id, long(bytes), now);
        }
        assert_eq!(id(lanes.next(now)), Some(1));
        assert_eq!(id(lanes.between(8_000, now)), Some(3));
        lanes.done(false, now);
        assert_eq!(id(lanes.between(8_000, now)), None);
        lanes.done(false, now);
        assert_eq!(id(lanes.next(now)), Some(2));
    }
}
