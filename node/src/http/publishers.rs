//! The publishers of this node, one for each stream and client that posts events, and the places that bound the
//! memory of their requests.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use axum::http::StatusCode;
use cortado_protocol::{JobId, NodeId, Rules};
use cortado_publisher::{Events, Live, LiveOptions, Naming, Stored, newest_rules};
use cortado_stream::StreamPlan;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use super::answer::Refused;
use super::publisher::{InsidePort, Post, Publisher};
use crate::system::lock::lock;

/// How much older an event may be than earlier ones, before its window is published without it.
const DISORDER_MS: i64 = 5_000;
/// Requests that are read or wait for their batches: of one client, and of all together.
const REQUESTS: (usize, usize) = (8, 64);
/// Those of them that are large.
const LARGE_REQUESTS: (usize, usize) = (2, 4);
/// Bodies that are unpacked and framed at once.
const READERS: usize = 2;

/// The size of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Size {
    /// Every request may be small.
    Small,
    /// Only a few at a time are large.
    Large,
}

/// A place for each size of request.
struct Places {
    small: Arc<Semaphore>,
    large: Arc<Semaphore>,
}

impl Places {
    fn new(small: usize, large: usize) -> Self {
        Self { small: Arc::new(Semaphore::new(small)), large: Arc::new(Semaphore::new(large)) }
    }

    async fn enter(&self, size: Size) -> OwnedSemaphorePermit {
        acquire(if size == Size::Small { &self.small } else { &self.large }).await
    }
}

async fn acquire(semaphore: &Arc<Semaphore>) -> OwnedSemaphorePermit {
    Arc::clone(semaphore).acquire_owned().await.expect("the semaphores are never closed")
}

/// The place of a request, until it is dropped.
pub(super) struct Place {
    _permits: [OwnedSemaphorePermit; 2],
}

/// What identifies a publisher, and what it needs to start.
pub(super) struct Route {
    /// The port to its stream, with the rights that it acts with.
    pub(super) port: InsidePort,
    pub(super) plan: Arc<StreamPlan>,
    /// The name of the client that posts.
    pub(super) client: String,
    pub(super) node: NodeId,
    /// Whether it imports old data.
    pub(super) backfill: bool,
}

/// One publisher.
struct Handle {
    posts: mpsc::Sender<Post>,
    places: Places,
    rules: Arc<Mutex<Option<Rules>>>,
}

/// A stream, the client that posts, and whether it imports old data.
type Key = (JobId, String, bool);

/// See the module's description.
pub(super) struct Publishers {
    all: Mutex<HashMap<Key, Arc<Handle>>>,
    places: Places,
    readers: Arc<Semaphore>,
}

impl Default for Publishers {
    fn default() -> Self {
        let places = Places::new(REQUESTS.1, LARGE_REQUESTS.1);
        Self { all: Mutex::default(), places, readers: Arc::new(Semaphore::new(READERS)) }
    }
}

impl Publishers {
    /// The publisher of a route. Its name contains the client and this node.
    fn of(&self, route: &Route) -> Arc<Handle> {
        let Route { port, plan, client, node, backfill } = route;
        let mut all = lock(&self.all);
        all.retain(|_, handle| !handle.posts.is_closed());
        let new = || {
            let name = format!("{}:{client}@{node}", if *backfill { "backfill" } else { "http" });
            let (naming, backfill) = (Naming::Numbered, *backfill);
            let options = LiveOptions { name, naming, backfill, disorder_ms: DISORDER_MS };
            let live = Live::new(port.clone(), StreamPlan::clone(plan), options);
            let ((posts, posted), rules) = (mpsc::channel(REQUESTS.0), Arc::default());
            tokio::spawn(
                Publisher { port: port.clone(), live, rules: Arc::clone(&rules) }.run(posted),
            );
            Arc::new(Handle { posts, places: Places::new(REQUESTS.0, LARGE_REQUESTS.0), rules })
        };
        Arc::clone(all.entry((port.job, client.clone(), *backfill)).or_insert_with(new))
    }

    /// Waits for a place for one request, first among the client's own places, so that no client takes all.
    pub(super) async fn enter(&self, route: &Route, size: Size) -> Place {
        let own = self.of(route).places.enter(size).await;
        Place { _permits: [own, self.places.enter(size).await] }
    }

    /// Does work on a body on another thread, when it has its turn.
    pub(super) async fn work<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Refused> {
        let turn = acquire(&self.readers).await;
        let work = move || {
            let _turn = turn;
            work()
        };
        tokio::task::spawn_blocking(work).await.map_err(|_| stops())
    }

    /// The rules of the next batch of a route.
    pub(super) async fn rules(&self, route: &Route) -> Result<Rules, Refused> {
        let known = *lock(&self.of(route).rules);
        match known {
            Some(rules) => Ok(rules),
            None => Ok(newest_rules(&route.port).await?),
        }
    }

    /// Posts batches, and waits until all are durable.
    pub(super) async fn post(
        &self,
        route: &Route,
        batches: Arc<[Events]>,
    ) -> Result<Vec<Stored>, Refused> {
        let (answer, answered) = oneshot::channel();
        self.of(route).posts.send(Post { batches, answer }).await.map_err(|_| stops())?;
        answered.await.map_err(|_| stops())?
    }
}

fn stops() -> Refused {
    Refused::new(StatusCode::SERVICE_UNAVAILABLE, "the publisher has ended: try again")
}
