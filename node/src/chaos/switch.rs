//! A switch that turns itself off after a time. The disturbances of a node use it.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use cortado_session::lock;

/// Pause between two looks at the switch.
const GO_ON_WITHIN: Duration = Duration::from_millis(20);

/// A switch that is on until a time. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Switch(Arc<Mutex<Option<Instant>>>);

impl Switch {
    /// Turns it on until this time, or off.
    pub(crate) fn set(&self, until: Option<Instant>) {
        *lock(&self.0) = until;
    }

    /// Whether it is on now.
    pub(crate) fn is_on(&self) -> bool {
        let until = *lock(&self.0);
        until.is_some_and(|until| Instant::now() < until)
    }

    /// Blocks the thread while it is on.
    pub(crate) fn block(&self) {
        while self.is_on() {
            std::thread::sleep(GO_ON_WITHIN);
        }
    }
}
