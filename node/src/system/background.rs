//! A thread that works now and then, until its owner drops it.

use std::io;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::{Builder, JoinHandle};
use std::time::Duration;

/// Dropping it ends the thread's next [`sleep`], and waits for the thread.
pub(crate) struct Background(Option<(Sender<()>, JoinHandle<()>)>);

impl Background {
    pub(crate) fn start(
        name: &str,
        work: impl FnOnce(&Receiver<()>) + Send + 'static,
    ) -> io::Result<Self> {
        let (stop, stopped) = channel();
        let thread = Builder::new().name(name.to_owned()).spawn(move || work(&stopped))?;
        Ok(Self(Some((stop, thread))))
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.0.take() {
            drop(stop);
            // The panic hook has logged a panic of the thread.
            let _ = thread.join();
        }
    }
}

/// Waits; returns whether to continue.
pub(crate) fn sleep(stopped: &Receiver<()>, pause: Duration) -> bool {
    stopped.recv_timeout(pause) == Err(RecvTimeoutError::Timeout)
}
