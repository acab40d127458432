//! Writes small state files on its own thread. A sync may take long, and neither the driver nor the
//! failure detector may wait for it.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use bytes::Bytes;
use cortado_core::Input;
use cortado_log::StateError;
use cortado_session::lock;
use tokio::sync::mpsc::UnboundedSender;

/// Pause before a failed write is repeated. Each failure doubles it, up to [`LONGEST_PAUSE`].
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// Storage for the files.
pub(crate) trait Files: Send + 'static {
    /// Replaces the content of a file from an offset on, and syncs it.
    fn write(&self, name: &str, offset: usize, bytes: &[u8]) -> Result<(), StateError>;
}

/// Files that wait to be written.
#[derive(Default)]
struct Slots {
    /// By name: the ticket, the offset and the bytes of the newest write.
    files: BTreeMap<String, (Option<u64>, usize, Bytes)>,
    closed: bool,
}

#[derive(Default)]
struct Shared {
    slots: Mutex<Slots>,
    news: Condvar,
}

/// A handle to the thread. Clones use the same thread.
#[derive(Clone)]
pub(crate) struct Keeper(Arc<Shared>);

/// The thread. Dropping it writes all waiting files and ends the thread.
pub(crate) struct KeeperThread {
    pub(crate) keeper: Keeper,
    thread: Option<JoinHandle<()>>,
}

impl Keeper {
    /// Starts the thread. It sends the ticket of each file that is on disk to `saved`.
    pub(crate) fn start(
        files: impl Files,
        saved: UnboundedSender<Input>,
    ) -> io::Result<KeeperThread> {
        let keeper = Self(Arc::default());
        let shared = Arc::clone(&keeper.0);
        let run = move || run(&shared, &files, &saved);
        let thread = std::thread::Builder::new().name("state-writer".into()).spawn(run)?;
        Ok(KeeperThread { keeper, thread: Some(thread) })
    }

    /// Queues the content of a file from an offset on. The bytes before it must be on disk. It replaces a waiting
    /// file of the same name; then the newer ticket stands for both.
    pub(crate) fn write(&self, name: &str, ticket: Option<u64>, offset: usize, bytes: Bytes) {
        lock(&self.0.slots).files.insert(name.to_owned(), (ticket, offset, bytes));
        self.0.news.notify_one();
    }
}

impl Drop for KeeperThread {
    fn drop(&mut self) {
        lock(&self.keeper.0.slots).closed = true;
        self.keeper.0.news.notify_one();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

fn run(shared: &Shared, files: &impl Files, saved: &UnboundedSender<Input>) {
    let mut pause = FIRST_PAUSE;
    loop {
        let is_idle = |slots: &mut Slots| slots.files.is_empty() && !slots.closed;
        let slots = shared.news.wait_while(lock(&shared.slots), is_idle);
        let mut slots = slots.unwrap_or_else(PoisonError::into_inner);
        let Some((name, (ticket, offset, bytes))) = slots.files.pop_first() else { return };
        drop(slots);
        match files.write(&name, offset, &bytes) {
            Ok(()) => {
                pause = FIRST_PAUSE;
                if let Some(ticket) = ticket {
                    // Fails only while the process ends.
                    let _ = saved.send(Input::Saved(ticket));
                }
            }
            Err(error) => {
                tracing::error!(%error, file = name, "can't write a state file; trying again");
                let mut slots = lock(&shared.slots);
                if slots.closed {
                    return;
                }
                slots.files.entry(name).or_insert((ticket, offset, bytes));
                // A newer content waits as well, because it goes to the same disk.
                let end = |slots: &mut Slots| !slots.closed;
                drop(shared.news.wait_timeout_while(slots, pause, end));
                pause = (pause * 2).min(LONGEST_PAUSE);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use tokio::sync::mpsc::unbounded_channel;

    use super::*;

    /// For each write, the test sends whether it succeeds.
    struct Stubborn {
        words: Mutex<mpsc::Receiver<bool>>,
        written: mpsc::Sender<(String, Vec<u8>)>,
    }

    impl Files for Stubborn {
        fn write(&self, name: &str, _: usize, bytes: &[u8]) -> Result<(), StateError> {
            if self.words.lock().unwrap().recv().unwrap() {
                self.written.send((name.to_owned(), bytes.to_vec())).unwrap();
                return Ok(());
            }
            Err(StateError::Io(io::Error::other("no")))
        }
    }

    #[test]
    fn the_newest_content_is_written_and_a_failure_loses_nothing() {
        let (word, words) = mpsc::channel();
        let (written, writes) = mpsc::channel();
        let (saved, mut tickets) = unbounded_channel();
        let files = Stubborn { words: Mutex::new(words), written };
        let thread = Keeper::start(files, saved).unwrap();
        let keeper = thread.keeper.clone();
        keeper.write("a", Some(1), 0, Bytes::from_static(b"one"));
        word.send(false).unwrap();
        // The first write has failed or not begun. In both cases the newer content replaces it.
        keeper.write("a", Some(2), 0, Bytes::from_static(b"two"));
        for _ in 0..3 {
            word.send(true).unwrap();
        }
        while !matches!(tickets.blocking_recv().unwrap(), Input::Saved(2)) {}
        drop(thread);
        let last = writes.try_iter().last();
        assert_eq!(last, Some(("a".to_owned(), b"two".to_vec())));
    }

    #[test]
    fn what_waits_is_written_before_the_end() {
        let (word, words) = mpsc::channel();
        let (written, writes) = mpsc::channel();
        let (saved, _tickets) = unbounded_channel();
        let thread = Keeper::start(Stubborn { words: Mutex::new(words), written }, saved).unwrap();
        let keeper = thread.keeper.clone();
        for name in ["a", "b"] {
            keeper.write(name, None, 0, Bytes::from_static(b"x"));
            word.send(true).unwrap();
        }
        drop(thread);
        assert_eq!(writes.try_iter().count(), 2);
    }
}
