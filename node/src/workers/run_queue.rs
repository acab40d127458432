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

/// A task that has run for so long holds up no other account any more.
const LASTING: Duration = Duration::from_millis(400);

/// Most guests of a pool. Together they have half the memory of one task.
const GUESTS: usize = 8;

/// Whether a task belongs to the pool that takes no [bulk](Task::is_bulk) or long task, and none of a job.
pub(super) fn is_quick(task: &Task) -> bool {
    task.is_short() && !task.is_bulk() && !task.is_of_job()
}

/// The number of long tasks that may run at once on so many threads.
pub(crate) fn long_tasks(threads: usize) -> usize {
    threads.saturating_sub(1).max(1)
}

/// A task that waits.
pub(super) struct Waiting {
    pub(super) id: u64,
    pub(super) task: Task,
    /// The bytes that it reads, if it is a long one.
    pub(super) reads: u64,
    /// See [`Task::account`].
    pub(super) account: u64,
}

/// A task that runs.
struct Running {
    id: u64,
    account: u64,
    since: Instant,
    class: Class,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Class {
    Short,
    Long,
    Guest,
}

/// The queues of short and of long tasks.
///
/// Short tasks (batches, single records) go first, because clients wait for them. Long tasks (folds,
/// windows, results) leave one thread free, and run in slices. Between two of them their thread runs others
/// ([`RunQueue::between`]), so that a node with a single thread can acknowledge while it folds.
///
/// Batches can arrive without a pause for hours. Long tasks get half of the time then, so that results do
/// not fall behind, and clients wait instead: one that has waited for [`PATIENCE`] is next.
///
/// Within a class, the account with the fewest running tasks is next. Once a task is [`LASTING`], an account without a running task
/// does not wait for a thread: its task is a *guest*, with a thread of its own and little memory.
///
/// The core bounds the short tasks by the batches in flight, and the long ones by jobs and slots.
pub(super) struct RunQueue {
    short: VecDeque<Waiting>,
    long: VecDeque<Waiting>,
    running: Vec<Running>,
    /// Number of long tasks that may run at once.
    most_long: usize,
    /// Since when the first of the long tasks could have begun.
    waits_since: Option<Instant>,
    /// Whether no more tasks will come.
    pub(super) closed: bool,
}

impl RunQueue {
    pub(super) fn new(threads: usize) -> Self {
        Self {
            short: VecDeque::new(),
            long: VecDeque::new(),
            running: Vec::new(),
            most_long: long_tasks(threads),
            waits_since: None,
            closed: false,
        }
    }

    pub(super) fn push(&mut self, id: u64, task: Task, now: Instant) {
        let waiting = Waiting { id, reads: bytes_read(&task), account: task.account(), task };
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
        let mut class = Class::Short;
        if waited.is_some_and(|waited| self.short.is_empty() || waited >= PATIENCE) {
            (self.waits_since, class) = (None, Class::Long);
        }
        let task = self.take(class, |_| true);
        self.begin(task, class, now)
    }

    /// The next task of a thread that has ended a slice of a long one, which reads so many bytes for an account. While as many
    /// short tasks run as long ones, it is no short one. It is of the same account: a small task may be costly, and only its own
    /// account has to wait for that.
    pub(super) fn between(&mut self, reads: u64, account: u64, now: Instant) -> Option<Waiting> {
        if self.count(Class::Short) < self.count(Class::Long)
            && let Some(task) = self.take(Class::Short, |waiting| waiting.account == account)
        {
            return self.begin(Some(task), Class::Short, now);
        }
        let is_smaller =
            |waiting: &Waiting| waiting.account == account && waiting.reads * SMALLER <= reads;
        let task = self.take(Class::Long, is_smaller);
        self.begin(task, Class::Long, now)
    }

    /// Whether a task needs a thread of its own.
    pub(super) fn has_guest(&self, now: Instant) -> bool {
        let lasts = |task: &Running| task.class != Class::Guest && now >= task.since + LASTING;
        let is_starved =
            |waiting: &Waiting| self.running.iter().all(|task| task.account != waiting.account);
        self.count(Class::Guest) < GUESTS
            && self.running.iter().any(lasts)
            && self.short.iter().chain(&self.long).any(is_starved)
    }

    /// The next such task.
    pub(super) fn guest(&mut self, now: Instant) -> Option<Waiting> {
        self.has_guest(now).then_some(())?;
        let served = Vec::from_iter(self.running.iter().map(|task| task.account));
        let is_starved = |waiting: &Waiting| !served.contains(&waiting.account);
        let mut guest =
            self.take(Class::Short, is_starved).or_else(|| self.take(Class::Long, is_starved))?;
        guest.task.divide_memory(2 * GUESTS);
        self.begin(Some(guest), Class::Guest, now)
    }

    /// A task has ended.
    pub(super) fn done(&mut self, id: u64, now: Instant) {
        self.running.retain(|task| task.id != id);
        self.wait(now);
    }

    /// Of the wanted tasks of a class, the first one of an account with the fewest running tasks.
    fn take(&mut self, class: Class, is_wanted: impl Fn(&Waiting) -> bool) -> Option<Waiting> {
        let queue = if class == Class::Short { &mut self.short } else { &mut self.long };
        let running = |account| self.running.iter().filter(|task| task.account == account).count();
        let wanted = queue.iter().enumerate().filter(|(_, waiting)| is_wanted(waiting));
        let (at, _) = wanted.min_by_key(|(_, waiting)| running(waiting.account))?;
        queue.remove(at)
    }

    fn begin(&mut self, task: Option<Waiting>, class: Class, now: Instant) -> Option<Waiting> {
        let running = |&Waiting { id, account, .. }| Running { id, account, since: now, class };
        self.running.extend(task.as_ref().map(running));
        self.wait(now);
        task
    }

    fn count(&self, class: Class) -> usize {
        self.running.iter().filter(|task| task.class == class).count()
    }

    /// Begins or ends the wait of the first long task.
    fn wait(&mut self, now: Instant) {
        let could_begin = self.count(Class::Long) < self.most_long && !self.long.is_empty();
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
mod tests;
