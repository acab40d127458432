//! Limits the part of the port that one client can use to three quarters of all connections, requests and
//! batches, so that something is always left for the others. All connections with certificates of the same
//! name are one client.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, Weak};

use cortado_session::lock;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::gate::Gate;

/// The part of everything that one client may have.
const PART: (usize, usize) = (3, 4);

/// The limits of one client.
#[derive(Debug)]
pub(super) struct Share {
    pub(super) requests: Gate,
    pub(super) batches: Gate,
    connections: Arc<Semaphore>,
}

impl Share {
    /// Takes the place of a connection; `None` if the client has too many.
    pub(super) fn connect(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.connections).try_acquire_owned().ok()
    }
}

/// The limits of all clients that are connected.
#[derive(Debug)]
pub(super) struct Shares {
    /// Places and bytes of requests and of batches, and connections, of one client.
    requests: (usize, usize),
    batches: (usize, usize),
    connections: usize,
    clients: Mutex<HashMap<String, Weak<Share>>>,
}

impl Shares {
    pub(super) fn new(
        requests: (usize, usize),
        batches: (usize, usize),
        connections: usize,
    ) -> Self {
        let part = |all: usize| all * PART.0 / PART.1;
        Self {
            requests: (part(requests.0), part(requests.1)),
            batches: (part(batches.0), part(batches.1)),
            connections: part(connections),
            clients: Mutex::default(),
        }
    }

    /// The limits of the client of this name.
    pub(super) fn of(&self, name: &str) -> Arc<Share> {
        let mut clients = lock(&self.clients);
        if let Some(share) = clients.get(name).and_then(Weak::upgrade) {
            return share;
        }
        // Clients come one at a time, so those that have left are removed now.
        clients.retain(|_, share| share.strong_count() > 0);
        let share = Arc::new(Share {
            requests: Gate::new(self.requests.0, self.requests.1),
            batches: Gate::new(self.batches.0, self.batches.1),
            connections: Arc::new(Semaphore::new(self.connections)),
        });
        clients.insert(name.to_owned(), Arc::downgrade(&share));
        share
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn one_client_leaves_something_for_the_others_whatever_it_takes() {
        let shares = Shares::new((8, 800), (4, 400), 4);
        let (greedy, modest) = (shares.of("greedy"), shares.of("modest"));
        let taken: Vec<_> = std::iter::from_fn(|| greedy.connect()).collect();
        assert_eq!(taken.len(), 3);
        let again = shares.of("greedy");
        assert!(again.connect().is_none(), "another connection of the same name");
        assert!(modest.connect().is_some());
        drop(taken);
        assert!(again.connect().is_some());
        assert_eq!((greedy.requests.free(), greedy.batches.free()), ((6, 600), (3, 300)));
        drop((greedy, again));
        shares.of("third");
        assert_eq!(shares.clients.lock().unwrap().len(), 2, "who has left is forgotten");
    }
}
