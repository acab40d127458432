//! Limits the requests with SQL that run at the same time. The others wait.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::system::lock::lock;

/// Requests of one client.
const OF_A_CLIENT: usize = 8;
/// Requests of all clients. Each has a thread, and takes a place for requests to the cluster.
const OF_ALL: usize = 24;

/// See the module's description.
pub(in super::super) struct Turns {
    all: Arc<Semaphore>,
    clients: Mutex<HashMap<String, Arc<Semaphore>>>,
}

/// The turn of a request, until it is dropped.
pub(super) struct Turn {
    _permits: [OwnedSemaphorePermit; 2],
}

impl Default for Turns {
    fn default() -> Self {
        Self { all: Arc::new(Semaphore::new(OF_ALL)), clients: Mutex::default() }
    }
}

impl Turns {
    /// Waits among the client's own requests first, so that no client takes all turns.
    pub(super) async fn take(&self, client: &str) -> Turn {
        let own = {
            let mut clients = lock(&self.clients);
            clients.retain(|_, turns| Arc::strong_count(turns) > 1);
            let new = || Arc::new(Semaphore::new(OF_A_CLIENT));
            Arc::clone(clients.entry(client.to_owned()).or_insert_with(new))
        };
        let permits = [own.acquire_owned().await, Arc::clone(&self.all).acquire_owned().await];
        Turn { _permits: permits.map(|permit| permit.expect("the semaphores are never closed")) }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_client_that_has_all_its_turns_keeps_no_other_waiting() {
        let turns = Turns::default();
        let mut taken = Vec::from_iter(std::iter::from_fn(|| turns.take("a").now_or_never()));
        assert_eq!(taken.len(), OF_A_CLIENT);
        assert!(turns.take("b").now_or_never().is_some());
        taken.pop();
        assert!(turns.take("a").now_or_never().is_some());
    }
}
