//! Limits the requests with SQL that run at the same time, and those among them that compute in this node. The
//! others wait.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cortado_session::Allowance;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::system::lock::lock;

/// Requests. Each has a thread, and takes a place for requests to the cluster.
const REQUESTS: Limits = Limits { of_a_client: 8, of_all: 24 };
/// Those of them whose bodies are long.
const LONG: Limits = Limits { of_a_client: 1, of_all: 1 };
/// Queries that compute over at most [`SMALL_BYTES`] of views and tables. They never wait for larger ones.
const SMALL: Limits = Limits { of_a_client: 2, of_all: 4 };
/// Queries that compute over more.
const LARGE: Limits = Limits { of_a_client: 1, of_all: 2 };
const SMALL_BYTES: u64 = 1 << 20;
/// Bytes that a small query holds before it spills. A large one holds twice as many.
const MEMORY: usize = 16 << 20;
/// How long a query over views may compute.
const TIME: Duration = Duration::from_secs(60);

/// See the module's description.
pub(in super::super) struct Turns {
    requests: Queue,
    long: Queue,
    small: Queue,
    large: Queue,
}

/// How many may have their turn at the same time.
#[derive(Clone, Copy)]
struct Limits {
    of_a_client: usize,
    of_all: usize,
}

struct Queue {
    of_a_client: usize,
    all: Arc<Semaphore>,
    clients: Mutex<HashMap<String, Arc<Semaphore>>>,
}

/// The turn of a request, until it is dropped.
pub(super) struct Turn {
    _permits: [OwnedSemaphorePermit; 2],
}

impl Default for Turns {
    fn default() -> Self {
        let [requests, long, small, large] = [REQUESTS, LONG, SMALL, LARGE].map(Queue::new);
        Self { requests, long, small, large }
    }
}

impl Turns {
    /// Waits until a request of a client may run.
    pub(super) async fn take(&self, client: &str) -> Turn {
        self.requests.take(client).await
    }

    /// Waits until a request may read a long body.
    pub(super) async fn take_long(&self, client: &str) -> Turn {
        self.long.take(client).await
    }

    /// Waits until a request may compute over so many bytes of views.
    pub(super) async fn allowance(&self, client: &str, bytes: u64) -> Allowance {
        let (queue, memory) =
            if bytes <= SMALL_BYTES { (&self.small, MEMORY) } else { (&self.large, 2 * MEMORY) };
        Allowance { memory, time: TIME, turn: Box::new(queue.take(client).await) }
    }
}

impl Queue {
    fn new(Limits { of_a_client, of_all }: Limits) -> Self {
        Self { of_a_client, all: Arc::new(Semaphore::new(of_all)), clients: Mutex::default() }
    }

    /// Waits among the client's own requests first, so that no client takes all turns.
    async fn take(&self, client: &str) -> Turn {
        let own = {
            let mut clients = lock(&self.clients);
            clients.retain(|_, turns| Arc::strong_count(turns) > 1);
            let new = || Arc::new(Semaphore::new(self.of_a_client));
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
    fn a_large_query_keeps_no_small_one_waiting() {
        let turns = Turns::default();
        let _large = turns.allowance("a", SMALL_BYTES + 1).now_or_never().unwrap();
        assert!(turns.allowance("a", SMALL_BYTES + 1).now_or_never().is_none());
        assert!(turns.allowance("a", SMALL_BYTES).now_or_never().is_some());
    }

    #[test]
    fn a_client_that_has_all_its_turns_keeps_no_other_waiting() {
        let turns = Turns::default();
        let mut taken = Vec::from_iter(std::iter::from_fn(|| turns.take("a").now_or_never()));
        assert_eq!(taken.len(), REQUESTS.of_a_client);
        assert!(turns.take("b").now_or_never().is_some());
        taken.pop();
        assert!(turns.take("a").now_or_never().is_some());
    }
}
