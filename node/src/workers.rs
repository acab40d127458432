//! Worker threads: they run the engine's tasks ([`Task`]) for the driver.

mod lanes;

use std::cell::Cell;
use std::io;
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use bytes::Bytes;
use cortado_core::RecordRef;
use cortado_core::task::{Records, Task, TaskOutput, execute};
use cortado_engine::{ScratchError, ScratchFile};
use cortado_log::LogReader;
use cortado_session::lock;
use tokio::sync::mpsc::UnboundedSender;

pub use self::lanes::long_tasks;
use self::lanes::{Lanes, Waiting, is_quick};
use crate::storage::crash_marker::AtWork;
use crate::storage::scratch::ScratchSpace;
use crate::system::priority::step_back;
use crate::telemetry::meters::Meters;

/// A task's number and its output.
pub type Done = (u64, TaskOutput);

/// Threads that plan jobs, views and new schema sets, so that a slow statement does not hold up all others.
const PLANNERS: usize = 3;
/// The stack of each thread. Schemas are compiled by recursion. Only the pages that are used take memory.
const STACK_BYTES: usize = 16 << 20;

/// Fixed pools of threads, each of which runs its tasks in the order of `lanes.rs`. Planning can't pause, so it has its own.
pub struct Workers {
    /// Long tasks, and short ones that are bulk.
    queue: Arc<Queue>,
    /// The other short tasks. A bulk task keeps its thread for many milliseconds, and a post or a look-up must not wait for that.
    quick: Arc<Queue>,
    plannings: Arc<Queue>,
    /// The plannings that events wait for. They have one thread.
    stream_plannings: Arc<Queue>,
    threads: Vec<JoinHandle<()>>,
}

struct Queue {
    lanes: Mutex<Lanes>,
    news: Condvar,
}

/// Reads records for tasks. A task reports a record that can't be read.
struct LogRecords {
    log: LogReader,
    scratch: Arc<ScratchSpace>,
    queue: Arc<Queue>,
    /// Held by the thread that maps a batch which takes much memory.
    alone: Arc<Mutex<()>>,
    done: UnboundedSender<Done>,
    meters: Arc<Meters>,
    at_work: AtWork,
    /// Time of other tasks that this thread has run within the present one.
    within: Cell<Duration>,
    slice: Cell<Slice>,
}

/// A slice of a task that runs.
#[derive(Clone, Copy)]
struct Slice {
    began: Instant,
    /// The bytes that the whole task reads.
    reads: u64,
    /// How much longer than its slices the tasks between them took. Only when there is nothing left of it comes the
    /// next one, so that they take half of the time at most.
    ahead: Duration,
}

impl Slice {
    fn first(reads: u64) -> Self {
        Self { began: Instant::now(), reads, ahead: Duration::ZERO }
    }
}

impl Records for LogRecords {
    fn read(&self, record: RecordRef) -> Option<Bytes> {
        match self.log.read(record) {
            Ok((_, payload)) => Some(payload),
            // The record was dropped while its task waited. If the index still has it, the core reports the loss.
            Err(error @ cortado_log::ReadError::Deleted(_)) => {
                tracing::debug!(%error, ?record, "can't read a record");
                None
            }
            Err(error) => {
                tracing::error!(%error, ?record, "can't read a record");
                None
            }
        }
    }

    fn read_unchecked(&self, record: RecordRef, at: usize, into: &mut [u8]) -> Option<()> {
        self.log.read_unchecked(record, at, into).ok()
    }

    fn scratch_file(&self) -> Result<Arc<dyn ScratchFile>, ScratchError> {
        self.scratch.create()
    }

    fn takes(&self, bytes: usize) {
        self.at_work.takes(bytes);
    }

    fn alone(&self, work: &mut dyn FnMut()) {
        let _turn = lock(&self.alone);
        work();
    }

    fn is_stopping(&self) -> bool {
        lock(&self.queue.lanes).closed
    }

    fn between(&self) {
        let mut slice = self.slice.get();
        slice.ahead = slice.ahead.saturating_sub(slice.began.elapsed());
        while slice.ahead.is_zero()
            && let Some(task) = self.queue.between(slice.reads)
        {
            let began = Instant::now();
            self.run(task);
            slice.ahead = began.elapsed();
        }
        slice.began = Instant::now();
        self.slice.set(slice);
    }
}

impl LogRecords {
    /// Runs a task and sends its output, or does not if the process ends.
    fn run(&self, Waiting { id, task, reads }: Waiting) {
        let short = task.is_short();
        self.slice.set(Slice::first(reads));
        let output = self.perform(task);
        self.queue.done(short);
        let _ = self.done.send((id, output));
    }

    /// Runs a task, and measures its time without that of the tasks within it.
    fn perform(&self, task: Task) -> TaskOutput {
        let (kind, began, traces) = (task.name(), Instant::now(), self.meters.traces());
        let trace = task.of();
        let outer = self.within.replace(Duration::ZERO);
        let at_work = trace.map(|(job, _)| self.at_work.begin(job, kind));
        let output = execute(task, self);
        drop(at_work);
        let all = began.elapsed();
        self.meters.task(kind, all.saturating_sub(self.within.get()));
        self.within.set(outer + all);
        if let Some(trace) = trace {
            traces.task(kind, trace, all);
        }
        output
    }
}

impl Queue {
    fn new(threads: usize) -> Arc<Self> {
        Arc::new(Self { lanes: Mutex::new(Lanes::new(threads)), news: Condvar::new() })
    }

    fn push(&self, id: u64, task: Task) {
        lock(&self.lanes).push(id, task, Instant::now());
        self.news.notify_one();
    }

    /// Waits for the next task; `None` once the queue is closed and empty.
    fn next(&self) -> Option<Waiting> {
        let mut lanes = lock(&self.lanes);
        loop {
            if let Some(task) = lanes.next(Instant::now()) {
                return Some(task);
            }
            if lanes.closed {
                return None;
            }
            lanes = self.news.wait(lanes).unwrap_or_else(PoisonError::into_inner);
        }
    }

    fn between(&self, reads: u64) -> Option<Waiting> {
        lock(&self.lanes).between(reads, Instant::now())
    }

    fn done(&self, short: bool) {
        lock(&self.lanes).done(short, Instant::now());
        if !short {
            self.news.notify_one();
        }
    }

    fn close(&self) {
        lock(&self.lanes).closed = true;
        self.news.notify_all();
    }
}

impl Workers {
    /// Starts two pools of `count` threads, at least one, and the threads that plan.
    ///
    /// # Errors
    /// If the system refuses a thread.
    pub fn start(
        count: usize,
        (log, scratch): (&LogReader, &Arc<ScratchSpace>),
        done: &UnboundedSender<Done>,
        meters: &Arc<Meters>,
        at_work: &AtWork,
    ) -> io::Result<Self> {
        let count = count.max(1);
        let [queue, quick, plannings, stream_plannings] =
            [count, count, PLANNERS, 1].map(Queue::new);
        let mut workers = Self { queue, quick, plannings, stream_plannings, threads: Vec::new() };
        let threads = (0..count)
            .map(|number| (format!("worker-{number}"), &workers.queue))
            .chain((0..count).map(|number| (format!("quick-{number}"), &workers.quick)))
            .chain((0..PLANNERS).map(|number| (format!("planner-{number}"), &workers.plannings)))
            .chain([("stream-planner".to_owned(), &workers.stream_plannings)]);
        let alone = Arc::default();
        for (name, queue) in threads {
            let records = LogRecords {
                log: log.clone(),
                scratch: Arc::clone(scratch),
                queue: Arc::clone(queue),
                alone: Arc::clone(&alone),
                done: done.clone(),
                meters: Arc::clone(meters),
                at_work: at_work.clone(),
                within: Cell::default(),
                slice: Cell::new(Slice::first(0)),
            };
            let thread = std::thread::Builder::new()
                .name(name)
                .stack_size(STACK_BYTES)
                .spawn(move || run(&records))?;
            workers.threads.push(thread);
        }
        Ok(workers)
    }

    /// Queues a task.
    pub fn run(&self, id: u64, task: Task) {
        let queue = match &task {
            Task::Plan(planning) if planning.holds_events() => &self.stream_plannings,
            Task::Plan(_) => &self.plannings,
            _ if is_quick(&task) => &self.quick,
            _ => &self.queue,
        };
        queue.push(id, task);
    }
}

impl Drop for Workers {
    fn drop(&mut self) {
        [&self.queue, &self.quick, &self.plannings, &self.stream_plannings]
            .iter()
            .for_each(|queue| queue.close());
        for thread in self.threads.drain(..) {
            let _ = thread.join();
        }
    }
}

fn run(records: &LogRecords) {
    step_back();
    while let Some(task) = records.queue.next() {
        records.run(task);
    }
}
