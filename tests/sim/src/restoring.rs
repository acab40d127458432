//! Restores the backups of a run, each into a new cluster.

use std::hash::Hash;
use std::rc::Rc;
use std::time::Duration;

use rand::RngExt;

use crate::actor::Actor;
use crate::scenario::Scenario;
use crate::sql::restorer;
use crate::world::World;

/// By then the new nodes have agreed on a protocol.
const BEGIN: Duration = Duration::from_secs(3);

impl World {
    /// Adds what the restored clusters answer to the history of the writers.
    pub(crate) fn restore_backups(&mut self, limit: Duration) -> Result<(), String> {
        let backups = std::mem::take(&mut self.journal.borrow_mut().backups);
        for backup in backups {
            let mut restorer = restorer(backup, Rc::clone(&self.journal));
            restorer.publishers.extend(self.clients.iter().flat_map(Actor::publishers));
            let calm = Scenario::calm(self.rng.random_range(1..=4), 0);
            let mut world = Self::new(self.rng.random(), Scenario { begin: BEGIN..BEGIN, ..calm });
            world.clients.push(Actor::Hosted(Box::new(restorer)));
            let outcome = world.run(limit).map_err(|error| format!("in a restore: {error}"))?;
            outcome.trace.hash(&mut self.trace);
        }
        Ok(())
    }
}
