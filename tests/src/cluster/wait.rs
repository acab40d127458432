//! Waits for conditions with a time limit, never for time to pass.

use std::time::{Duration, Instant};

/// Pause between two looks.
const LOOK_EVERY: Duration = Duration::from_millis(15);

/// Longest further pause after a look that took long.
const LONGEST_REST: Duration = Duration::from_millis(100);

/// A moment at which a wait ends.
#[derive(Clone, Copy, Debug)]
pub struct Deadline(Instant);

impl Deadline {
    /// A deadline in so many seconds.
    #[must_use]
    pub fn after(seconds: u64) -> Self {
        Self(Instant::now() + Duration::from_secs(seconds))
    }

    /// A deadline at this moment.
    #[must_use]
    pub const fn at(moment: Instant) -> Self {
        Self(moment)
    }

    /// Pauses before the next look; returns false after the deadline.
    #[must_use]
    pub fn next_look(&self) -> bool {
        if Instant::now() >= self.0 {
            return false;
        }
        std::thread::sleep(LOOK_EVERY);
        true
    }
}

/// Calls `look` until it returns a value, and returns the value.
///
/// # Panics
/// If there is no value after `seconds`; the message names `what` was awaited.
pub fn wait_for<T>(what: &str, seconds: u64, mut look: impl FnMut() -> Option<T>) -> T {
    let deadline = Deadline::after(seconds);
    loop {
        let began = Instant::now();
        if let Some(found) = look() {
            return found;
        }
        // Many looks start a process. They must leave the processor to the nodes.
        std::thread::sleep((2 * began.elapsed()).min(LONGEST_REST));
        assert!(deadline.next_look(), "waited {seconds} s in vain for {what}");
    }
}
