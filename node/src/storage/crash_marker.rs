//! Notes in the data folder about the jobs that the workers run, for the next start: it has to find out
//! whether a job ended this process.
//!
//! A process that the kernel ends for lack of memory can't say so, and looks like one that was killed. So
//! a thread writes down the jobs at work, the memory that they and this process use, and the number of
//! processes that the kernel had ended by then. The next start compares the numbers. If the kernel has
//! ended a process since, and this process had much memory, the jobs that used most of it are suspects. A
//! thread that panics writes down its panic itself. Any other end of a process is no evidence against a
//! job. The notes are not synced, because they only have to outlive the process.
//! `crates/core/src/jobs/crashes.rs` uses them.

#[cfg(test)]
mod golden_tests;
#[cfg(test)]
mod tests;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use cortado_protocol::crash::{Cause, Crash};
use cortado_protocol::{JobId, NodeId, frame};
use cortado_session::lock;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::system::machine::{self, MemoryKills};

/// The jobs at work.
const WORK: &str = "at-work";
/// What panicked.
const PANIC: &str = "panicked";
/// Pause between two notes. Shorter tasks do not take much memory.
const PAUSE: Duration = Duration::from_millis(50);
/// Pause between two notes while the same jobs are at work. A process that the kernel ended before the
/// last note is no evidence, and memory grows meanwhile.
const AGAIN: Duration = Duration::from_millis(200);
/// The kernel ends the process with most memory. A process that had less than this part of its limit was
/// ended by something else.
const PART: u64 = 4;
/// Longest part of a panic's message that is kept, in characters.
const MESSAGE: usize = 500;

/// The work of one thread.
#[derive(Clone, Copy, Debug)]
struct At {
    job: JobId,
    task: &'static str,
    /// Bytes of memory that the task has counted.
    taken: u64,
}

#[derive(Debug, Serialize, Deserialize)]
struct WorkNote {
    generation: u64,
    kills: MemoryKills,
    /// Whether the process had at least one [`PART`] of the memory that it may have.
    large: bool,
    /// For each job at work, the task that has taken most memory, and how much.
    jobs: BTreeMap<JobId, (String, u64)>,
}

#[derive(Debug, Serialize, Deserialize)]
struct PanicNote {
    generation: u64,
    job: JobId,
    task: String,
    message: String,
}

/// The task of this thread: the generation of the process, the task's number, and the task.
type Here = (u64, u64, At);

thread_local! {
    static HERE: Cell<Option<Here>> = const { Cell::new(None) };
}

#[derive(Debug, Default)]
struct Tasks {
    /// The tasks, by number.
    all: BTreeMap<u64, At>,
    next: u64,
    changed: bool,
    closed: bool,
}

#[derive(Debug, Default)]
struct Shared {
    generation: u64,
    tasks: Mutex<Tasks>,
    news: Condvar,
}

/// Workers report their tasks here. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct AtWork(Arc<Shared>);

/// A task under way. Dropping it reports the end of the task.
#[derive(Debug)]
pub(crate) struct Task<'a> {
    at_work: &'a AtWork,
    number: u64,
    /// The task within which this one runs.
    outer: Option<Here>,
}

impl AtWork {
    /// This thread begins a task of a job.
    pub(crate) fn begin(&self, job: JobId, task: &'static str) -> Task<'_> {
        let at = At { job, task, taken: 0 };
        let mut tasks = lock(&self.0.tasks);
        tasks.next += 1;
        let number = tasks.next;
        tasks.all.insert(number, at);
        tasks.changed = true;
        drop(tasks);
        self.0.news.notify_one();
        let outer = HERE.replace(Some((self.0.generation, number, at)));
        Task { at_work: self, number, outer }
    }

    /// The task of this thread has counted this many bytes of memory.
    pub(crate) fn takes(&self, bytes: usize) {
        let Some((_, number, _)) = HERE.get() else { return };
        // The next note contains it.
        if let Some(at) = lock(&self.0.tasks).all.get_mut(&number) {
            at.taken = bytes as u64;
        }
    }
}

impl Drop for Task<'_> {
    fn drop(&mut self) {
        HERE.set(self.outer);
        let mut tasks = lock(&self.at_work.0.tasks);
        tasks.all.remove(&self.number);
        tasks.changed = true;
        drop(tasks);
        self.at_work.0.news.notify_one();
    }
}

/// The thread that writes the notes. Dropping it ends the thread and removes the note about the jobs
/// at work, because this process ends in order.
#[derive(Debug)]
pub(crate) struct Notes {
    pub(crate) at_work: AtWork,
    file: PathBuf,
    thread: Option<JoinHandle<()>>,
}

impl Notes {
    /// Starts the thread. From now on panics are written down, too.
    ///
    /// # Errors
    /// If the folder can't be written, or the system refuses a thread.
    pub(crate) fn start(data: &Path, generation: u64) -> io::Result<Self> {
        Self::within(machine::memory(), data, generation)
    }

    /// The same for a process that may use this much memory, in bytes.
    fn within(most: Option<u64>, data: &Path, generation: u64) -> io::Result<Self> {
        note_panics(data.join(PANIC), generation);
        let path = data.join(WORK);
        let file = File::create(&path)?;
        let at_work = AtWork(Arc::new(Shared { generation, ..Shared::default() }));
        let shared = Arc::clone(&at_work.0);
        let run = move || write_down(&shared, &file, most);
        let thread = std::thread::Builder::new().name("at-work".to_owned()).spawn(run)?;
        Ok(Self { at_work, file: path, thread: Some(thread) })
    }
}

impl Drop for Notes {
    fn drop(&mut self) {
        lock(&self.at_work.0.tasks).closed = true;
        self.at_work.0.news.notify_one();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
        // If the file stays, a job may be blamed for a process that the kernel ends before the next
        // start.
        if let Err(error) = std::fs::remove_file(&self.file) {
            tracing::warn!(%error, file = %self.file.display(), "can't remove a note");
        }
    }
}

fn write_down(shared: &Shared, file: &File, most: Option<u64>) {
    let (mut told, mut was_large) = (false, false);
    loop {
        let tasks = lock(&shared.tasks);
        let idle = |tasks: &mut Tasks| !tasks.changed && !tasks.closed;
        let mut tasks = if tasks.all.is_empty() {
            shared.news.wait_while(tasks, idle).unwrap_or_else(PoisonError::into_inner)
        } else {
            let waited = shared.news.wait_timeout_while(tasks, AGAIN, idle);
            waited.unwrap_or_else(PoisonError::into_inner).0
        };
        if tasks.closed {
            return;
        }
        tasks.changed = false;
        let jobs = by_job(tasks.all.values());
        drop(tasks);
        let resident = machine::resident().unwrap_or_default();
        let large = most.is_some_and(|most| resident >= most / PART);
        // The kernel does not end a small process, so its jobs need not be written down.
        if std::mem::replace(&mut was_large, large) || large {
            let (generation, kills) = (shared.generation, MemoryKills::now());
            let note = WorkNote { generation, kills, large, jobs };
            if let Err(error) = file.write_all_at(&sized(&note), 0)
                && !std::mem::replace(&mut told, true)
            {
                tracing::warn!(%error, "can't note which jobs are worked on: one that takes all memory is not found");
            }
        }
        std::thread::sleep(PAUSE);
    }
}

/// For each job, the task that has taken most memory.
fn by_job<'a>(tasks: impl Iterator<Item = &'a At>) -> BTreeMap<JobId, (String, u64)> {
    let mut jobs: BTreeMap<JobId, (String, u64)> = BTreeMap::new();
    for At { job, task, taken } in tasks {
        let most = jobs.entry(*job).or_default();
        if most.0.is_empty() || most.1 < *taken {
            *most = ((*task).to_owned(), *taken);
        }
    }
    jobs
}

/// A note with its length in front. When a shorter note overwrites a longer one, the rest of the
/// longer one stays in the file.
fn sized(note: &impl Serialize) -> Vec<u8> {
    let note = frame::to_postcard(note);
    let mut bytes = (note.len() as u32).to_be_bytes().to_vec();
    bytes.extend_from_slice(&note);
    bytes
}

fn read<T: DeserializeOwned>(file: &Path) -> Option<T> {
    let bytes = std::fs::read(file).ok()?;
    let (len, rest) = bytes.split_first_chunk()?;
    frame::from_postcard(rest.get(..u32::from_be_bytes(*len) as usize)?).ok()
}

/// A thread that panics in a task writes that down before the panic ends the process.
fn note_panics(file: PathBuf, generation: u64) {
    let before = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        if let Some((_, _, At { job, task, .. })) = HERE.get().filter(|here| here.0 == generation) {
            let message = panic.to_string().chars().take(MESSAGE).collect();
            let note = PanicNote { generation, job, task: task.to_owned(), message };
            // The panic is logged in any case.
            let _ = std::fs::write(&file, sized(&note));
        }
        before(panic);
    }));
}

/// The jobs that are likely to have ended the last process of this node. Call it before
/// [`Notes::start`]; [`forget`] removes the notes.
pub(crate) fn crashes_of_last_run(data: &Path, node: NodeId) -> Vec<(JobId, Crash)> {
    if let Some(PanicNote { generation, job, task, message }) = read(&data.join(PANIC)) {
        let cause = Cause::Panic(message);
        return vec![(job, Crash { node, generation, task, suspects: 1, cause })];
    }
    let note = read(&data.join(WORK));
    note.map_or_else(Vec::new, |note| suspects(note, node, &MemoryKills::now()))
}

/// If the kernel ended the process that wrote this note for lack of memory: the jobs that are likely to
/// have caused that. These are the jobs with at least half as much memory as the largest one.
fn suspects(note: WorkNote, node: NodeId, now: &MemoryKills) -> Vec<(JobId, Crash)> {
    let WorkNote { generation, kills, large, mut jobs } = note;
    if !large || !kills.grew(now) {
        return Vec::new();
    }
    let most = jobs.values().map(|(_, taken)| *taken).max().unwrap_or_default();
    jobs.retain(|_, (_, taken)| *taken >= most / 2);
    let suspects = jobs.len().try_into().unwrap_or(u16::MAX);
    let crash = |(task, taken)| {
        let cause = Cause::Memory { taken };
        Crash { node, generation, task, suspects, cause }
    };
    jobs.into_iter().map(|(job, work)| (job, crash(work))).collect()
}

/// Removes the notes of the last process, once they are kept elsewhere.
///
/// # Errors
/// If they can't be removed.
pub(crate) fn forget(data: &Path) -> io::Result<()> {
    for file in [PANIC, WORK] {
        match std::fs::remove_file(data.join(file)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
    }
    Ok(())
}
