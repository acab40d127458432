//! Restores the backups of a run, each into a new cluster with faults of its own.

use std::hash::Hash;
use std::rc::Rc;
use std::time::Duration;

use rand::RngExt;

use crate::actor::Actor;
use crate::scenario::{Fault, Scenario};
use crate::sql::restorer;
use crate::world::World;

/// By then the new nodes have agreed on a protocol.
const BEGIN: Duration = Duration::from_secs(3);
/// A calm restore takes about so many microseconds.
const RESTORE_US: u64 = 600_000;
const FAULTS: [Fault; 9] = [
    Fault::Crash,
    Fault::CrashAll,
    Fault::FailSync,
    Fault::FullDisk,
    Fault::Pause,
    Fault::Cut,
    Fault::CutData,
    Fault::BreakLink,
    Fault::Resume,
];

impl World {
    /// Adds what the restored clusters answer to the history of the writers.
    pub(crate) fn restore_backups(&mut self, limit: Duration) -> Result<(), String> {
        let backups = std::mem::take(&mut self.journal.borrow_mut().backups);
        for backup in backups {
            let mut restorer = restorer(backup, Rc::clone(&self.journal));
            restorer.publishers.extend(self.clients.iter().flat_map(Actor::publishers));
            let calm = Scenario::calm(self.rng.random_range(1..=4), 0);
            let faults = Vec::from_iter((0..self.rng.random_range(0..4)).map(|_| {
                (BEGIN + self.delay(0, RESTORE_US), FAULTS[self.rng.random_range(0..FAULTS.len())])
            }));
            let scenario = Scenario { begin: BEGIN..BEGIN, faults, ..calm };
            let mut world = Self::new(self.rng.random(), scenario);
            world.clients.push(Actor::Hosted(Box::new(restorer)));
            let outcome = world.run(limit).map_err(|error| format!("in a restore: {error}"))?;
            outcome.trace.hash(&mut self.trace);
        }
        Ok(())
    }
}
