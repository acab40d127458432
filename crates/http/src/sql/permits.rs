//! Limits the requests with SQL that run at the same time. Each begins in the fast queue, and enters the slow one before it
//! changes something or waits for a job. So slow statements keep no look-up waiting.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::http::StatusCode;
use cortado_session::Allowance;
use cortado_session::lock;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::answer::Refused;

/// Fast requests. Each may have a thread, and takes a place for requests to the cluster.
const FAST: Limits = Limits { per_client: 32, total: 64 };
/// How long a request waits for a permit of the fast queue.
const PATIENCE: Duration = Duration::from_secs(1);
/// Slow requests.
const SLOW: Limits = Limits { per_client: 8, total: 24 };
/// The same with those that wait.
const SLOW_OR_WAITING: Limits = Limits { per_client: 64, total: 160 };
/// Those of them whose bodies are large.
const UPLOADS: Limits = Limits { per_client: 1, total: 1 };
/// Queries that compute over at most [`SMALL_BYTES`] of views and tables. They never wait for larger ones.
const SMALL: Limits = Limits { per_client: 2, total: 4 };
/// Queries that compute over more.
const LARGE: Limits = Limits { per_client: 1, total: 2 };
const SMALL_BYTES: u64 = 1 << 20;
/// Bytes that a small query holds before it spills. A large one holds twice as many.
const MEMORY: usize = 16 << 20;
/// How long a query over views may compute.
const TIME: Duration = Duration::from_secs(60);

/// The queues in which requests with SQL wait for their permits.
pub(crate) struct Permits {
    fast: Queue,
    slow: Queue,
    slow_or_waiting: Queue,
    uploads: Queue,
    small: Queue,
    large: Queue,
}

/// How many permits a queue gives out.
#[derive(Clone, Copy)]
struct Limits {
    per_client: usize,
    total: usize,
}

struct Queue {
    per_client: usize,
    all: Arc<Semaphore>,
    clients: Mutex<HashMap<String, Arc<Semaphore>>>,
}

/// A place in a queue, until it is dropped.
pub(crate) struct Permit {
    _permits: [OwnedSemaphorePermit; 2],
}

/// The permit of a request. A PostgreSQL connection begins and ends it for each query.
pub(crate) struct RequestPermit {
    permits: Arc<Permits>,
    client: String,
    fast: Mutex<Option<Permit>>,
    /// Its place among those that are slow or wait, and among the slow ones.
    slow: tokio::sync::Mutex<[Option<Permit>; 2]>,
}

impl Default for Permits {
    fn default() -> Self {
        let [fast, slow, slow_or_waiting, uploads, small, large] =
            [FAST, SLOW, SLOW_OR_WAITING, UPLOADS, SMALL, LARGE].map(Queue::new);
        Self { fast, slow, slow_or_waiting, uploads, small, large }
    }
}

impl Permits {
    /// Waits until a request of a client may begin.
    pub(crate) async fn take(self: &Arc<Self>, client: &str) -> Result<RequestPermit, Refused> {
        let permit = self.idle(client);
        tokio::time::timeout(PATIENCE, permit.begin()).await.map_err(|_| busy("statements"))?;
        Ok(permit)
    }

    /// A request of a client that has entered no queue yet.
    pub(crate) fn idle(self: &Arc<Self>, client: &str) -> RequestPermit {
        let (fast, slow) = Default::default();
        RequestPermit { permits: Arc::clone(self), client: client.to_owned(), fast, slow }
    }
}

impl RequestPermit {
    pub(crate) async fn begin(&self) {
        let fast = self.permits.fast.take(&self.client).await;
        *lock(&self.fast) = Some(fast);
    }

    pub(crate) async fn end(&self) {
        lock(&self.fast).take();
        *self.slow.lock().await = [None, None];
    }

    /// Leaves the fast queue, and waits for a permit of the slow one.
    pub(crate) async fn enter_slow_queue(&self) -> Result<(), Refused> {
        let mut slow = self.slow.lock().await;
        if slow[1].is_none() {
            self.admit(&mut slow[0])?;
            slow[1] = Some(self.permits.slow.take(&self.client).await);
        }
        Ok(())
    }

    /// Lets other requests run, since it may be waiting for one of them.
    pub(crate) async fn step_aside(&self) -> Result<(), Refused> {
        let mut slow = self.slow.lock().await;
        slow[1] = None;
        self.admit(&mut slow[0])
    }

    fn admit(&self, place: &mut Option<Permit>) -> Result<(), Refused> {
        let admitted = place.take().or_else(|| self.permits.slow_or_waiting.try_take(&self.client));
        *place = Some(admitted.ok_or_else(|| busy("long statements"))?);
        lock(&self.fast).take();
        Ok(())
    }

    /// Waits until the request may read a large body.
    pub(crate) async fn upload(&self) -> Result<Permit, Refused> {
        self.enter_slow_queue().await?;
        Ok(self.permits.uploads.take(&self.client).await)
    }

    /// Waits until the request may compute over so many bytes of views.
    pub(crate) async fn allowance(&self, bytes: u64) -> Allowance {
        let (queue, memory) = if bytes <= SMALL_BYTES {
            (&self.permits.small, MEMORY)
        } else {
            (&self.permits.large, 2 * MEMORY)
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
    fn new(Limits { per_client, total }: Limits) -> Self {
        Self { per_client, all: Arc::new(Semaphore::new(total)), clients: Mutex::default() }
    }

    /// Waits among the client's own requests first, so that no client takes all permits.
    async fn take(&self, client: &str) -> Permit {
        let permits =
            [self.own(client).acquire_owned().await, Arc::clone(&self.all).acquire_owned().await];
        Permit { _permits: permits.map(|permit| permit.expect("the semaphores are never closed")) }
    }

    fn try_take(&self, client: &str) -> Option<Permit> {
        let own = self.own(client).try_acquire_owned().ok()?;
        Some(Permit { _permits: [own, Arc::clone(&self.all).try_acquire_owned().ok()?] })
    }

    fn own(&self, client: &str) -> Arc<Semaphore> {
        let mut clients = lock(&self.clients);
        if let Some(own) = clients.get(client) {
            return Arc::clone(own);
        }
        clients.retain(|_, permits| Arc::strong_count(permits) > 1);
        let own = Arc::new(Semaphore::new(self.per_client));
        clients.insert(client.to_owned(), Arc::clone(&own));
        own
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn slow_statements_leave_the_fast_queue_free_and_only_so_many_wait() {
        let (permits, mut requests) = (Arc::new(Permits::default()), Vec::new());
        let mut waiting = Vec::new();
        for _ in 0..SLOW_OR_WAITING.per_client {
            requests.push(Arc::new(permits.take("ci").await.unwrap()));
            let own = Arc::clone(requests.last().unwrap());
            let mut slow =
                Box::pin(tokio::task::unconstrained(async move { own.enter_slow_queue().await }));
            waiting.extend((&mut slow).now_or_never().is_none().then_some(slow));
        }
        assert_eq!(waiting.len(), SLOW_OR_WAITING.per_client - SLOW.per_client);
        let refused = permits.take("ci").await.unwrap().enter_slow_queue().await.unwrap_err();
        assert_eq!(refused.status(), StatusCode::SERVICE_UNAVAILABLE);
        permits.take("other").await.unwrap().enter_slow_queue().await.unwrap();
    }
}
