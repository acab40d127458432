//! Priorities of threads, for times when there are not enough cores.
//!
//! Jobs may use all cores for long. The threads for HTTP and the membership need little time, but at once.
//! So all other threads run with a lower priority, and with the same one. When only the workers had a lower
//! priority, the event loops were woken for every packet, the log synced smaller groups, and a job took a
//! tenth longer.

use std::io;
use std::sync::{OnceLock, mpsc};

use rustix::process::{getpriority_process, setpriority_process};

/// The difference in niceness. A larger one would leave too little for a node that shares its cores with
/// other programs.
const STEP_BACK: i32 = 5;

/// The niceness that the process was started with.
static USUAL: OnceLock<i32> = OnceLock::new();

/// Lowers the priority of the calling thread and of the threads that it starts from now on.
pub(crate) fn step_back() {
    // On Linux both calls concern only the calling thread. They fail only where the system forbids
    // them.
    let usual = USUAL.get_or_init(|| getpriority_process(None).unwrap_or_default());
    let _ = setpriority_process(None, (usual + STEP_BACK).min(19));
}

/// Calls `start` so that the threads that it starts have the lower priority.
pub(crate) fn behind<T: Send>(start: impl FnOnce() -> T + Send) -> io::Result<T> {
    let run = || {
        step_back();
        start()
    };
    std::thread::scope(|scope| {
        let started = std::thread::Builder::new().spawn_scoped(scope, run)?.join();
        Ok(started.unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

/// Runs work at the priority of the thread that has made it. A process inherits the priority of the thread that starts
/// it, and only root could raise that again.
#[derive(Clone, Debug)]
pub(crate) struct Launcher(mpsc::Sender<Box<dyn FnOnce() + Send>>);

impl Launcher {
    pub(crate) fn new() -> Self {
        let (sender, queue) = mpsc::channel();
        let launch =
            move || queue.iter().for_each(|work| drop(std::thread::Builder::new().spawn(work)));
        // If the system refuses a thread, `call` says so.
        drop(std::thread::Builder::new().name("launcher".to_owned()).spawn(launch));
        Self(sender)
    }

    /// Waits for the work, which has a thread of its own.
    pub(crate) fn call<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let (sender, outcome) = mpsc::channel();
        let _ = self.0.send(Box::new(move || drop(sender.send(work()))));
        outcome.recv().map_err(|_| io::Error::other("the system has refused a thread"))?
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn niceness() -> i32 {
        getpriority_process(None).unwrap()
    }

    #[test]
    fn a_thread_started_at_low_priority_keeps_it() {
        let before = niceness();
        let again = || {
            step_back();
            niceness()
        };
        let started = behind(|| std::thread::spawn(again)).unwrap();
        assert_eq!(started.join().unwrap(), (before + STEP_BACK).min(19));
        assert_eq!(niceness(), before);
    }
}
