//! A switch that turns itself off after a time. The disturbances of a node use it.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use cortado_session::lock;

/// Pause between two looks at the switch.
const GO_ON_WITHIN: Duration = Duration::from_millis(20);

/// A switch that is on until a time. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Switch(Arc<Mutex<Option<Instant>>>);

impl Switch {
    /// Turns it on until this time, or off.
    pub fn set(&self, until: Option<Instant>) {
        *lock(&self.0) = until;
    }

    /// Whether it is on now.
    #[must_use]
    pub fn is_on(&self) -> bool {
        let until = *lock(&self.0);
        until.is_some_and(|until| Instant::now() < until)
    }

    /// Blocks the thread while it is on.
    pub fn block(&self) {
        while self.is_on() {
            std::thread::sleep(GO_ON_WITHIN);
        }
    }
}
