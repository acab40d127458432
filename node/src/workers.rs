//! Worker threads: they run the engine's tasks ([`Task`]) for the driver.

mod run_queue;

use std::cell::Cell;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::thread::{Builder, JoinHandle};
use std::time::{Duration, Instant};

use bytes::Bytes;
use cortado_core::task::{Records, Task, TaskOutput, execute};
use cortado_core::{Input, RecordRef};
use cortado_engine::{ScratchError, ScratchFile};
use cortado_log::LogReader;
use cortado_session::lock;
use tokio::sync::mpsc::UnboundedSender;

pub(crate) use self::run_queue::long_tasks;
use self::run_queue::{RunQueue, Waiting, is_quick};
use crate::storage::crash_marker::AtWork;
use crate::storage::scratch::ScratchSpace;
use crate::system::priority::step_back;
use crate::telemetry::meters::Meters;

/// Threads that plan jobs, views and new schema sets, so that a slow statement does not hold up all others.
const PLANNERS: usize = 3;
/// The stack of each thread. Schemas are compiled by recursion. Only the pages that are used take memory.
const STACK_BYTES: usize = 16 << 20;

/// Pause between two looks for [guests](RunQueue::guest).
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Fixed pools of threads, each of which runs its tasks in the order of `run_queue.rs`. Planning can't pause, so it has its own.
pub(crate) struct Workers {
    /// The tasks of jobs and statements. They take no thread of the other pools.
    jobs: Arc<Queue>,
    /// The long tasks of streams, and their short ones that are bulk.
    streams: Arc<Queue>,
    /// The other short tasks. A bulk task keeps its thread for many milliseconds, and a post or a look-up must not wait for that.
    quick: Arc<Queue>,
    plannings: Arc<Queue>,
    /// The plannings that events wait for. They have one thread.
    stream_plannings: Arc<Queue>,
    /// For the tasks that need no worker. Its queue stays empty.
    in_place: LogRecords,
    stopping: Arc<AtomicBool>,
    threads: Vec<JoinHandle<()>>,
}

struct Queue {
    tasks: Mutex<RunQueue>,
    news: Condvar,
}

/// Reads records for tasks. A task reports a record that can't be read.
#[derive(Clone)]
struct LogRecords {
    log: LogReader,
    scratch: Arc<ScratchSpace>,
    queue: Arc<Queue>,
    stopping: Arc<AtomicBool>,
    /// Held by the thread that maps a batch which takes much memory.
    alone: Arc<Mutex<()>>,
    done: UnboundedSender<Input>,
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
    account: u64,
    /// How much longer than its slices the tasks between them took. Only when there is nothing left of it comes the
    /// next one, so that they take half of the time at most.
    ahead: Duration,
}

impl Slice {
    fn first(reads: u64, account: u64) -> Self {
        Self { began: Instant::now(), reads, account, ahead: Duration::ZERO }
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
        self.scratch.create(self.slice.get().account)
    }

    fn takes(&self, bytes: usize) {
        self.at_work.takes(bytes);
    }

    fn alone(&self, work: &mut dyn FnMut()) {
        let _turn = lock(&self.alone);
        work();
    }

    fn stopping(&self) -> Option<Arc<AtomicBool>> {
        Some(Arc::clone(&self.stopping))
    }

    fn between(&self) {
        let mut slice = self.slice.get();
        slice.ahead = slice.ahead.saturating_sub(slice.began.elapsed());
        while slice.ahead.is_zero()
            && let Some(task) = self.queue.between(slice)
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
    fn run(&self, Waiting { id, task, reads, account }: Waiting) {
        let short = task.is_short();
        self.slice.set(Slice::first(reads, account));
        let output = self.perform(task);
        self.queue.done(id, short);
        let _ = self.done.send(Input::TaskDone(id, output));
    }

    /// Runs a task, and measures its time without that of the tasks within it.
    fn perform(&self, task: Task) -> TaskOutput {
        let (kind, began, traces) = (task.name(), Instant::now(), &self.meters.traces);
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
        Arc::new(Self { tasks: Mutex::new(RunQueue::new(threads)), news: Condvar::new() })
    }

    fn push(&self, id: u64, task: Task) {
        lock(&self.tasks).push(id, task, Instant::now());
        self.news.notify_one();
    }

    /// Waits for the next task; `None` once the queue is closed and empty.
    fn next(&self) -> Option<Waiting> {
        let mut tasks = lock(&self.tasks);
        loop {
            if let Some(task) = tasks.next(Instant::now()) {
                return Some(task);
            }
            if tasks.closed {
                return None;
            }
            tasks = self.news.wait(tasks).unwrap_or_else(PoisonError::into_inner);
        }
    }

    fn between(&self, slice: Slice) -> Option<Waiting> {
        lock(&self.tasks).between(slice.reads, slice.account, Instant::now())
    }

    fn done(&self, id: u64, short: bool) {
        lock(&self.tasks).done(id, Instant::now());
        if !short {
            self.news.notify_one();
        }
    }

    fn close(&self) {
        lock(&self.tasks).closed = true;
        self.news.notify_all();
    }
}

impl Workers {
    /// Starts three pools of `count` threads, at least one, and the threads that plan.
    pub(crate) fn start(
        count: usize,
        (log, scratch): (&LogReader, &Arc<ScratchSpace>),
        done: &UnboundedSender<Input>,
        meters: &Arc<Meters>,
        at_work: &AtWork,
    ) -> io::Result<Self> {
        let count = count.max(1);
        let [jobs, streams, quick, plannings, stream_plannings] =
            [count, count, count, PLANNERS, 1].map(Queue::new);
        let (stopping, threads, alone) = Default::default();
        let records = |queue: &Arc<Queue>| LogRecords {
            log: log.clone(),
            scratch: Arc::clone(scratch),
            queue: Arc::clone(queue),
            stopping: Arc::clone(&stopping),
            alone: Arc::clone(&alone),
            done: done.clone(),
            meters: Arc::clone(meters),
            at_work: at_work.clone(),
            within: Cell::default(),
            slice: Cell::new(Slice::first(0, 0)),
        };
        let (in_place, stopping) = (records(&Queue::new(1)), Arc::clone(&stopping));
        let mut workers =
            Self { jobs, streams, quick, plannings, stream_plannings, in_place, stopping, threads };
        let pools =
            [("worker", &workers.jobs), ("stream", &workers.streams), ("quick", &workers.quick)];
        let threads = pools
            .into_iter()
            .flat_map(|(name, queue)| {
                (0..count).map(move |number| (format!("{name}-{number}"), queue))
            })
            .chain((0..PLANNERS).map(|number| (format!("planner-{number}"), &workers.plannings)))
            .chain([("stream-planner".to_owned(), &workers.stream_plannings)]);
        for (name, queue) in threads {
            let records = records(queue);
            workers.threads.push(thread(name).spawn(move || run(&records))?);
        }
        let pools = pools.map(|(_, queue)| records(queue));
        let guests = Builder::new().name("guests".to_owned()).spawn(move || admit_guests(&pools));
        workers.threads.push(guests?);
        Ok(workers)
    }

    /// Queues a task, or runs a tiny one on this thread.
    pub(crate) fn run(&self, id: u64, task: Task) {
        if task.is_tiny() {
            // Fails only while the process ends.
            let _ = self.in_place.done.send(Input::TaskDone(id, self.in_place.perform(task)));
            return;
        }
        let queue = match &task {
            Task::Plan(planning) if planning.holds_events() => &self.stream_plannings,
            Task::Plan(_) => &self.plannings,
            _ if is_quick(&task) => &self.quick,
            _ if task.is_of_job() => &self.jobs,
            _ => &self.streams,
        };
        queue.push(id, task);
    }
}

impl Drop for Workers {
    fn drop(&mut self) {
        self.stopping.store(true, Ordering::Relaxed);
        [&self.jobs, &self.streams, &self.quick, &self.plannings, &self.stream_plannings]
            .iter()
            .for_each(|queue| queue.close());
        for thread in self.threads.drain(..) {
            thread.thread().unpark();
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

fn thread(name: String) -> Builder {
    Builder::new().name(name).stack_size(STACK_BYTES)
}

/// Gives each guest of some pools a thread, until the node stops.
fn admit_guests(pools: &[LogRecords]) {
    step_back();
    std::thread::scope(|scope| {
        while pools.iter().all(|pool| !pool.stopping.load(Ordering::Relaxed)) {
            for pool in
                pools.iter().filter(|pool| lock(&pool.queue.tasks).has_guest(Instant::now()))
            {
                let records = pool.clone();
                let serve = move || {
                    let next = || lock(&records.queue.tasks).guest(Instant::now());
                    std::iter::from_fn(next).for_each(|task| records.run(task));
                };
                // Without a thread, the task waits for the next look.
                let _ = thread("guest".to_owned()).spawn_scoped(scope, serve);
            }
            std::thread::park_timeout(LOOK_EVERY);
        }
    });
}
