//! Limits the requests with SQL that run at the same time. Each begins in the fast queue, and enters the slow one before it
//! changes something or waits for a job. So slow statements keep no look-up waiting. A request that waits for its client has no
//! permit, but [a share](cortado_session::shares) of the memory.
//!
//! A request that waits for the permit of an upload has none of the slow queue, since the upload before it may need that.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::http::StatusCode;
use cortado_session::Allowance;
use cortado_session::lock;
use cortado_session::shares::{Share, Shares};
use futures_util::future::{OptionFuture, poll_immediate};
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
const UPLOADS: Limits = Limits { per_client: 1, total: 4 };
/// Queries that compute over at most [`SMALL_BYTES`] of views and tables. They never wait for larger ones.
const SMALL: Limits = Limits { per_client: 2, total: 4 };
/// Queries that compute over more.
const LARGE: Limits = Limits { per_client: 1, total: 2 };
const SMALL_BYTES: u64 = 1 << 20;
/// Bytes that a small query holds before it spills. A large one holds twice as many.
const MEMORY: usize = 16 << 20;
/// How long a query over views may compute.
const TIME: Duration = Duration::from_secs(60);

/// Bytes that all names together may hold without a permit. One name gets at most 256 MiB.
const HELD_BYTES: u64 = 320 << 20;

/// The queues in which requests with SQL wait for their permits.
pub(crate) struct Permits {
    fast: Queue,
    slow: Queue,
    slow_or_waiting: Queue,
    uploads: Queue,
    small: Queue,
    large: Queue,
    memory: Arc<Shares>,
}

/// To whom work is charged.
pub(crate) struct Account {
    name: String,
    /// That of a derived token.
    pub(crate) subject: Option<String>,
    /// Both as one text.
    pub(crate) key: String,
}

impl Account {
    pub(crate) fn new(name: &str, subject: Option<&str>) -> Self {
        let key = subject.map_or_else(|| name.to_owned(), |subject| format!("{name} {subject}"));
        Self { name: name.to_owned(), subject: subject.map(str::to_owned), key }
    }

    pub(crate) fn of(name: &str) -> Self {
        Self::new(name, None)
    }
}

/// How many permits a queue gives out. A subject gets a quarter of a client's, and all subjects of a name get three quarters of the total.
#[derive(Clone, Copy)]
struct Limits {
    per_client: usize,
    total: usize,
}

struct Queue {
    limits: Limits,
    all: Arc<Semaphore>,
    clients: Mutex<HashMap<String, Arc<Semaphore>>>,
}

/// A place in a queue, until it is dropped.
struct Permit {
    _permits: Vec<OwnedSemaphorePermit>,
}

/// The permit of a request. A PostgreSQL connection begins and ends it for each query.
pub(crate) struct RequestPermit {
    permits: Arc<Permits>,
    pub(crate) account: Account,
    fast: Mutex<Option<Permit>>,
    /// Its place among those that are slow or wait, and among the slow ones.
    slow: tokio::sync::Mutex<[Option<Permit>; 2]>,
    upload: Mutex<Option<Permit>>,
}

impl Default for Permits {
    fn default() -> Self {
        let [fast, slow, slow_or_waiting, uploads, small, large] =
            [FAST, SLOW, SLOW_OR_WAITING, UPLOADS, SMALL, LARGE].map(Queue::new);
        Self { fast, slow, slow_or_waiting, uploads, small, large, memory: Arc::default() }
    }
}

impl Permits {
    /// Waits until a request of a client may begin.
    pub(crate) async fn take(self: &Arc<Self>, client: Account) -> Result<RequestPermit, Refused> {
        let permit = self.idle(client);
        tokio::time::timeout(PATIENCE, permit.begin())
            .await
            .map_err(|_| busy("statements", FAST))?;
        Ok(permit)
    }

    /// A request of a client that has entered no queue yet.
    pub(crate) fn idle(self: &Arc<Self>, account: Account) -> RequestPermit {
        let (fast, slow, upload) = Default::default();
        RequestPermit { permits: Arc::clone(self), account, fast, slow, upload }
    }
}

impl RequestPermit {
    pub(crate) async fn begin(&self) {
        let fast = self.permits.fast.take(&self.account).await;
        *lock(&self.fast) = Some(fast);
    }

    pub(crate) async fn end(&self) {
        lock(&self.fast).take();
        self.end_upload();
        *self.slow.lock().await = [None, None];
    }

    /// Counts bytes that the request's name holds without a permit.
    pub(crate) fn hold(&self, bytes: usize) -> Result<Share, Refused> {
        self.permits.memory.take(&self.account.key, bytes as u64, HELD_BYTES).ok_or_else(|| {
            let message = "the prepared statements, cursors and unread rows of your name have their share of this node's \
                           memory, which is at most 256 MiB; close some, or use another node";
            Refused::new(StatusCode::SERVICE_UNAVAILABLE, message)
        })
    }

    /// Gives up all permits while the request waits for its client with so many bytes. The future takes them back.
    ///
    /// # Errors
    /// If its name can't [hold](Self::hold) these bytes. It then keeps the permits.
    pub(crate) fn pause(&self, bytes: usize) -> Result<impl Future<Output = ()> + Send, Refused> {
        // Only a statement that runs keeps the lock.
        let mut slow = self.slow.try_lock().map_err(|_| busy("statements", FAST))?;
        let share = (slow[0].is_some() || lock(&self.fast).is_some())
            .then(|| self.hold(bytes))
            .transpose()?;
        let [fast, upload] = [&self.fast, &self.upload].map(|permit| lock(permit).take().is_some());
        let had = slow.each_mut().map(|permit| permit.take().is_some());
        Ok(async move {
            if fast {
                self.begin().await;
            }
            let enter = async |at: usize, queue: &Queue| {
                if had[at] {
                    let permit = queue.take(&self.account).await;
                    self.slow.lock().await[at] = Some(permit);
                }
            };
            enter(0, &self.permits.slow_or_waiting).await;
            if upload {
                self.take_upload().await;
            }
            enter(1, &self.permits.slow).await;
            drop(share);
        })
    }

    /// Waits for the client, and [pauses](Self::pause) meanwhile if it can.
    pub(crate) async fn wait_for_client<T>(
        &self,
        bytes: usize,
        client: impl Future<Output = T>,
    ) -> T {
        let mut client = pin!(client);
        if let Some(outcome) = poll_immediate(client.as_mut()).await {
            return outcome;
        }
        let paused = self.pause(bytes);
        let outcome = client.await;
        OptionFuture::from(paused.ok()).await;
        outcome
    }

    /// Leaves the fast queue, and waits for a permit of the slow one.
    pub(crate) async fn enter_slow_queue(&self) -> Result<(), Refused> {
        let mut slow = self.slow.lock().await;
        if slow[1].is_none() {
            self.admit(&mut slow[0])?;
            slow[1] = Some(self.permits.slow.take(&self.account).await);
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
        let admitted =
            place.take().or_else(|| self.permits.slow_or_waiting.try_take(&self.account));
        *place = Some(admitted.ok_or_else(|| busy("long statements", SLOW_OR_WAITING))?);
        lock(&self.fast).take();
        Ok(())
    }

    /// Waits until the request may work on a large body.
    pub(crate) async fn upload(&self) -> Result<(), Refused> {
        if lock(&self.upload).is_none() {
            self.step_aside().await?;
            self.take_upload().await;
        }
        self.enter_slow_queue().await
    }

    async fn take_upload(&self) {
        let permit = self.permits.uploads.take(&self.account).await;
        *lock(&self.upload) = Some(permit);
    }

    pub(crate) fn end_upload(&self) {
        lock(&self.upload).take();
    }

    /// Waits until the request may compute over so many bytes of views.
    pub(crate) async fn allowance(&self, bytes: u64) -> Allowance {
        let (queue, memory) = if bytes <= SMALL_BYTES {
            (&self.permits.small, MEMORY)
        } else {
            (&self.permits.large, 2 * MEMORY)
        };
        Allowance { memory, time: TIME, turn: Box::new(queue.take(&self.account).await) }
    }
}

fn busy(what: &str, Limits { per_client, total }: Limits) -> Refused {
    let message = format!(
        "too many {what} run at this node, which takes {per_client} of one name, a quarter as many of one subject, and {total} in all: try again in a moment, or at \
         another node"
    );
    Refused::new(StatusCode::SERVICE_UNAVAILABLE, message)
}

impl Queue {
    fn new(limits: Limits) -> Self {
        Self { limits, all: Arc::new(Semaphore::new(limits.total)), clients: Mutex::default() }
    }

    /// Waits among the account's own requests first, so that nobody takes all permits.
    async fn take(&self, account: &Account) -> Permit {
        let mut permits = Vec::with_capacity(3);
        for gate in self.gates(account) {
            permits.push(gate.acquire_owned().await.expect("the semaphores are never closed"));
        }
        Permit { _permits: permits }
    }

    fn try_take(&self, account: &Account) -> Option<Permit> {
        let permits = self.gates(account).map(|gate| gate.try_acquire_owned().ok());
        Some(Permit { _permits: permits.collect::<Option<_>>()? })
    }

    fn gates(&self, account: &Account) -> impl Iterator<Item = Arc<Semaphore>> + use<> {
        let Limits { per_client, total } = self.limits;
        let subjects = || self.own(&format!("{} ", account.name), (3 * total).div_ceil(4));
        let subjects = account.subject.is_some().then(subjects);
        let own = self.own(
            &account.key,
            if subjects.is_some() { per_client.div_ceil(4) } else { per_client },
        );
        [Some(own), subjects, Some(Arc::clone(&self.all))].into_iter().flatten()
    }

    fn own(&self, client: &str, permits: usize) -> Arc<Semaphore> {
        let mut clients = lock(&self.clients);
        if let Some(own) = clients.get(client) {
            return Arc::clone(own);
        }
        clients.retain(|_, permits| Arc::strong_count(permits) > 1);
        let own = Arc::new(Semaphore::new(permits));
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
            requests.push(Arc::new(permits.take(Account::of("ci")).await.unwrap()));
            let own = Arc::clone(requests.last().unwrap());
            let mut slow =
                Box::pin(tokio::task::unconstrained(async move { own.enter_slow_queue().await }));
            waiting.extend((&mut slow).now_or_never().is_none().then_some(slow));
        }
        assert_eq!(waiting.len(), SLOW_OR_WAITING.per_client - SLOW.per_client);
        let refused =
            permits.take(Account::of("ci")).await.unwrap().enter_slow_queue().await.unwrap_err();
        assert_eq!(refused.status(), StatusCode::SERVICE_UNAVAILABLE);
        permits.take(Account::of("other")).await.unwrap().enter_slow_queue().await.unwrap();
    }

    #[tokio::test]
    async fn a_subject_leaves_turns_to_its_siblings_and_all_of_them_leave_some_to_other_names() {
        let permits = Permits::default();
        let all_for = |name, subject: Option<&str>| {
            Vec::from_iter(std::iter::from_fn(|| {
                permits.fast.try_take(&Account::new(name, subject))
            }))
        };
        let taken = Vec::from_iter((0..7).map(|at| all_for("portal", Some(&at.to_string()))));
        assert_eq!(Vec::from_iter(taken.iter().map(Vec::len)), [8, 8, 8, 8, 8, 8, 0]);
        assert_eq!(all_for("finance", None).len(), 16);
    }

    #[tokio::test]
    async fn an_upload_that_has_stepped_aside_or_paused_goes_on_before_those_behind_it() {
        let permits = Arc::new(Permits::default());
        let first = permits.take(Account::of("ci")).await.unwrap();
        first.upload().await.unwrap();
        let mut behind = Vec::from_iter((0..2 * SLOW.per_client).map(|at| {
            let request = permits.idle(Account::of("ci"));
            Box::pin(tokio::task::unconstrained(async move {
                request.upload().await.unwrap();
                request.step_aside().await.unwrap();
                request.enter_slow_queue().await.map(|()| at).unwrap()
            }))
        }));
        assert!(behind.iter_mut().all(|request| request.now_or_never().is_none()));
        first.step_aside().await.unwrap();
        assert!(behind.iter_mut().all(|request| request.now_or_never().is_none()));
        first.enter_slow_queue().now_or_never().unwrap().unwrap();
        let resumed = first.pause(1).unwrap();
        assert!(
            behind.iter_mut().enumerate().all(|(at, request)| request.now_or_never() == Some(at))
        );
        assert!(tokio::task::unconstrained(resumed).now_or_never().is_some());
    }

    #[tokio::test]
    async fn a_request_that_waits_for_its_client_has_a_share_in_place_of_its_permits() {
        let permits = Arc::new(Permits::default());
        let [first, second] = [
            permits.take(Account::of("ci")).await.unwrap(),
            permits.take(Account::of("ci")).await.unwrap(),
        ];
        first.upload().await.unwrap();
        assert!(first.pause(257 << 20).is_err() && second.upload().now_or_never().is_none());
        let mut resumed = pin!(first.pause(200 << 20).unwrap());
        second.upload().await.unwrap();
        assert!(second.hold(57 << 20).is_err() && (&mut resumed).now_or_never().is_none());
        second.end().await;
        resumed.await;
        assert!(second.hold(256 << 20).is_ok() && second.upload().now_or_never().is_none());
    }
}
