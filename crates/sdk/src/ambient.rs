//! The wall clock, randomness and blocking work of client code. They are the system's, unless a simulator has taken
//! over the thread. Timers are those of the runtime, which a simulator pauses.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::{Duration, UNIX_EPOCH};

use cortado_protocol::JobId;
use tokio::time::Instant;

use crate::Error;

thread_local! {
    static INSTALLED: RefCell<Option<Rc<dyn Ambient>>> = const { RefCell::new(None) };
}

/// What stands in for the system.
pub trait Ambient {
    /// The time since the Unix epoch.
    fn now(&self) -> Duration;

    /// Sixty-four random bits.
    fn random(&self) -> u64;
}

/// Gives the thread back what it had before [`install`], when it is dropped.
#[must_use]
pub struct Installed(Option<Rc<dyn Ambient>>);

impl Drop for Installed {
    fn drop(&mut self) {
        INSTALLED.set(self.0.take());
    }
}

/// Replaces the system for this thread, which then does its blocking work itself.
pub fn install(ambient: Rc<dyn Ambient>) -> Installed {
    Installed(INSTALLED.replace(Some(ambient)))
}

fn simulated<T>(ask: impl FnOnce(&dyn Ambient) -> T) -> Option<T> {
    INSTALLED.with_borrow(|ambient| ambient.as_deref().map(ask))
}

/// The time since the Unix epoch.
#[must_use]
pub fn now() -> Duration {
    simulated(|ambient| ambient.now()).unwrap_or_else(|| UNIX_EPOCH.elapsed().unwrap_or_default())
}

/// What a wall clock has shown, and when. So it can be judged later, even if the clock has been set meanwhile.
#[derive(Clone, Copy, Debug)]
pub struct Reading {
    /// The time since the Unix epoch.
    pub shown: Duration,
    pub(crate) at: Instant,
}

impl Reading {
    /// Reads this process's clock.
    #[must_use]
    pub fn now() -> Self {
        Self { shown: now(), at: Instant::now() }
    }

    /// What the clock would show at a later moment, in milliseconds.
    pub(crate) fn ms_at(self, later: Instant) -> u64 {
        (self.shown + later.duration_since(self.at)).as_millis() as u64
    }
}

/// A new job's id: a UUIDv7 (RFC 9562 §5.7), so that ids sort by time.
#[must_use]
pub fn new_job_id() -> JobId {
    simulated(|ambient| JobId::v7(ambient.now().as_millis() as u64, ambient.random() as u32))
        .unwrap_or_else(|| JobId(uuid::Uuid::now_v7().as_u128()))
}

/// Does work that waits for a disk on another thread, so that the caller can give it up.
///
/// # Errors
/// That of the work.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    if INSTALLED.with_borrow(Option::is_some) {
        tokio::task::yield_now().await;
        return work();
    }
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|error| Error::incomplete(error.to_string()))?
}
