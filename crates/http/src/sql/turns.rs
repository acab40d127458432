//! Limits the requests with SQL that run at the same time. Each begins with a brief turn, and trades it for a long one before it
//! changes something or waits for a job. So long statements keep no look-up waiting.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::http::StatusCode;
use cortado_session::Allowance;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::answer::Refused;
use crate::lock::lock;

/// Brief requests. Each has a thread, and takes a place for requests to the cluster.
const BRIEF: Limits = Limits { of_a_client: 32, of_all: 64 };
/// How long a request waits for a brief turn.
const PATIENCE: Duration = Duration::from_secs(1);
/// Long requests.
const LONG: Limits = Limits { of_a_client: 8, of_all: 24 };
/// The same with those that wait on their threads.
const LONG_OR_WAITING: Limits = Limits { of_a_client: 64, of_all: 160 };
/// Those of them whose bodies are large.
const UPLOADS: Limits = Limits { of_a_client: 1, of_all: 1 };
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
pub(crate) struct Turns {
    brief: Queue,
    long: Queue,
    long_or_waiting: Queue,
    uploads: Queue,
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

/// A place in a queue, until it is dropped.
pub(crate) struct Turn {
    _permits: [OwnedSemaphorePermit; 2],
}

/// The turn of a request. A PostgreSQL connection begins and ends it for each query.
pub(crate) struct RequestTurn {
    turns: Arc<Turns>,
    client: String,
    brief: Mutex<Option<Turn>>,
    long: tokio::sync::Mutex<Option<[Turn; 2]>>,
}

impl Default for Turns {
    fn default() -> Self {
        let [brief, long, long_or_waiting, uploads, small, large] =
            [BRIEF, LONG, LONG_OR_WAITING, UPLOADS, SMALL, LARGE].map(Queue::new);
        Self { brief, long, long_or_waiting, uploads, small, large }
    }
}

impl Turns {
    /// Waits until a request of a client may begin.
    pub(crate) async fn take(self: &Arc<Self>, client: &str) -> Result<RequestTurn, Refused> {
        let turn = self.of(client);
        tokio::time::timeout(PATIENCE, turn.begin()).await.map_err(|_| busy("statements"))?;
        Ok(turn)
    }

    /// A turn that has not begun.
    pub(crate) fn of(self: &Arc<Self>, client: &str) -> RequestTurn {
        let (brief, long) = Default::default();
        RequestTurn { turns: Arc::clone(self), client: client.to_owned(), brief, long }
    }
}

impl RequestTurn {
    pub(crate) async fn begin(&self) {
        let brief = self.turns.brief.take(&self.client).await;
        *lock(&self.brief) = Some(brief);
    }

    pub(crate) async fn end(&self) {
        lock(&self.brief).take();
        self.long.lock().await.take();
    }

    /// Gives up the brief turn, and waits for a long one.
    pub(crate) async fn lengthen(&self) -> Result<(), Refused> {
        let mut long = self.long.lock().await;
        if long.is_none() {
            let admitted = self
                .turns
                .long_or_waiting
                .try_take(&self.client)
                .ok_or_else(|| busy("long statements"))?;
            lock(&self.brief).take();
            *long = Some([admitted, self.turns.long.take(&self.client).await]);
        }
        Ok(())
    }

    /// Waits until the request may read a large body.
    pub(crate) async fn upload(&self) -> Result<Turn, Refused> {
        self.lengthen().await?;
        Ok(self.turns.uploads.take(&self.client).await)
    }

    /// Waits until the request may compute over so many bytes of views.
    pub(crate) async fn allowance(&self, bytes: u64) -> Allowance {
        let (queue, memory) = if bytes <= SMALL_BYTES {
            (&self.turns.small, MEMORY)
        } else {
            (&self.turns.large, 2 * MEMORY)
        };
        Allowance { memory, time: TIME, turn: Box::new(queue.take(&self.client).await) }
    }
}

fn busy(what: &str) -> Refused {
    let message =
        format!("too many {what} run at this node: try again in a moment, or at another node");
    Refused::new(StatusCode::SERVICE_UNAVAILABLE, message)
}

impl Queue {
    fn new(Limits { of_a_client, of_all }: Limits) -> Self {
        Self { of_a_client, all: Arc::new(Semaphore::new(of_all)), clients: Mutex::default() }
    }

    /// Waits among the client's own requests first, so that no client takes all turns.
    async fn take(&self, client: &str) -> Turn {
        let permits =
            [self.own(client).acquire_owned().await, Arc::clone(&self.all).acquire_owned().await];
        Turn { _permits: permits.map(|permit| permit.expect("the semaphores are never closed")) }
    }

    fn try_take(&self, client: &str) -> Option<Turn> {
        Some(Turn {
            _permits: [
                self.own(client).try_acquire_owned().ok()?,
                Arc::clone(&self.all).try_acquire_owned().ok()?,
            ],
        })
    }

    fn own(&self, client: &str) -> Arc<Semaphore> {
        let mut clients = lock(&self.clients);
        if let Some(own) = clients.get(client) {
            return Arc::clone(own);
        }
        clients.retain(|_, turns| Arc::strong_count(turns) > 1);
        Arc::clone(
            clients.entry(client.to_owned()).or_insert(Arc::new(Semaphore::new(self.of_a_client))),
        )
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn long_statements_leave_the_brief_turns_free_and_only_so_many_wait() {
        let (turns, mut requests) = (Arc::new(Turns::default()), Vec::new());
        let mut waiting = Vec::new();
        for _ in 0..LONG_OR_WAITING.of_a_client {
            requests.push(Arc::new(turns.take("ci").await.unwrap()));
            let own = Arc::clone(requests.last().unwrap());
            let mut long =
                Box::pin(tokio::task::unconstrained(async move { own.lengthen().await }));
            waiting.extend((&mut long).now_or_never().is_none().then_some(long));
        }
        assert_eq!(waiting.len(), LONG_OR_WAITING.of_a_client - LONG.of_a_client);
        let refused = turns.take("ci").await.unwrap().lengthen().await.unwrap_err();
        assert_eq!(refused.status(), StatusCode::SERVICE_UNAVAILABLE);
        turns.take("other").await.unwrap().lengthen().await.unwrap();
    }
}
