//! The publishers of this node, one for each stream and client that posts events, and the places that bound the
//! memory of their requests.
//!
//! Single live events of a stream with columns may take a publisher that all clients share instead. They do if clients post
//! at the same time, or if a batch is slow. That one is opened beside the requests, so none waits for that.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, UNIX_EPOCH};

use axum::http::StatusCode;
use cortado_protocol::{JobId, NodeId, Rules};
use cortado_sdk::publisher::{
    Events, Live, LiveOptions, Naming, Offer, Post, Posted, newest_rules,
};
use cortado_session::lock;
use cortado_stream::StreamPlan;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use crate::answer::Refused;
use crate::publisher::{Publisher, State, StreamPort};

/// How much older an event may be than earlier ones, before its window is published without it.
const DISORDER_MS: i64 = 5_000;
/// Requests that are read or wait for their batches: of one client, and of all together.
const REQUESTS: (usize, usize) = (8, 64);
/// Those of them that are large.
const LARGE_REQUESTS: (usize, usize) = (2, 4);
/// Requests that wait for one publisher.
const WAITING: usize = 1_024;
/// How far an event of a shared publisher may be ahead of the clock.
const AHEAD_MS: i64 = 1_000;
/// The shared publishers of a stream.
const SHARED: usize = 3;
/// A publisher whose batch has taken so long is slow.
const SLOW: Duration = Duration::from_millis(10);
/// Clients that post within this time of each other share publishers.
const TOGETHER: Duration = Duration::from_millis(5);
/// They go on sharing for so long.
const SHARED_FOR: Duration = Duration::from_secs(1);
/// Bodies that are unpacked and framed at once.
const READERS: usize = 2;

/// The size of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Size {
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
pub(crate) struct Place {
    _permits: [OwnedSemaphorePermit; 2],
}

/// What identifies a publisher, and what it needs to start.
pub(crate) struct Route {
    /// The port to its stream, with the rights that it acts with.
    pub(crate) port: StreamPort,
    pub(crate) plan: Arc<StreamPlan>,
    /// The name of the client that posts.
    pub(crate) client: String,
    pub(crate) node: NodeId,
    /// Whether it imports old data.
    pub(crate) backfill: bool,
}

/// One publisher.
struct Handle {
    posts: mpsc::Sender<Post>,
    places: Places,
    state: Arc<Mutex<State>>,
}

/// Whose a publisher is.
#[derive(PartialEq, Eq, Hash)]
enum Poster {
    /// A client, and whether it imports old data.
    Client(String, bool),
    Shared(usize),
}

/// The last single event of a stream.
struct Last {
    client: String,
    at: Instant,
    /// Until then, clients share publishers.
    shared_until: Instant,
}

/// All publishers of this node, and the limits of their requests.
pub(crate) struct Publishers {
    all: Mutex<HashMap<(JobId, Poster), Arc<Handle>>>,
    last: Mutex<HashMap<JobId, Last>>,
    places: Places,
    readers: Arc<Semaphore>,
}

impl Default for Publishers {
    fn default() -> Self {
        let places = Places::new(REQUESTS.1, LARGE_REQUESTS.1);
        let readers = Arc::new(Semaphore::new(READERS));
        Self { all: Mutex::default(), last: Mutex::default(), places, readers }
    }
}

impl Publishers {
    /// The client's own publisher.
    fn of(&self, route: &Route) -> Arc<Handle> {
        self.handle(route, Poster::Client(route.client.clone(), route.backfill))
    }

    /// A publisher's name contains its client and this node.
    fn handle(&self, route: &Route, poster: Poster) -> Arc<Handle> {
        let Route { port, plan, node, .. } = route;
        let (mut all, key) = (lock(&self.all), (port.job, poster));
        if let Some(handle) = all.get(&key).filter(|handle| !handle.posts.is_closed()) {
            return Arc::clone(handle);
        }
        all.retain(|_, handle| !handle.posts.is_closed());
        let (name, port) = match &key.1 {
            Poster::Client(client, true) => (format!("backfill:{client}@{node}"), port.clone()),
            Poster::Client(client, false) => (format!("http:{client}@{node}"), port.clone()),
            Poster::Shared(number) => (format!("http{}@{node}", number + 1), port.clone()),
        };
        let (naming, backfill) = (Naming::Numbered, route.backfill);
        let options = LiveOptions { name, naming, backfill, disorder_ms: DISORDER_MS };
        let live = Live::new(port, StreamPlan::clone(plan), options);
        let ((posts, posted), state) = (mpsc::channel(WAITING), Arc::default());
        if matches!(key.1, Poster::Shared(_)) {
            let answer = oneshot::channel().0;
            let _ = posts.try_send(Post { offer: Offer::default(), answer });
        }
        tokio::spawn(Publisher { live, state: Arc::clone(&state) }.run(posted));
        let places = Places::new(REQUESTS.0, LARGE_REQUESTS.0);
        Arc::clone(all.entry(key).insert_entry(Arc::new(Handle { posts, places, state })).get())
    }

    /// The publisher of a single event.
    fn for_single(&self, route: &Route) -> Arc<Handle> {
        let is_slow = |state: State| state.busy_since.is_some_and(|since| since.elapsed() >= SLOW);
        if !self.is_shared(route)
            && let own = self.of(route)
            && !is_slow(*lock(&own.state))
        {
            return own;
        }
        for number in 0..SHARED {
            let shared = self.handle(route, Poster::Shared(number));
            let state = *lock(&shared.state);
            if state.rules.is_none() {
                break;
            } else if !is_slow(state) || number + 1 == SHARED {
                return shared;
            }
        }
        self.of(route)
    }

    /// Notes a single event. Returns whether several clients post to its stream.
    fn is_shared(&self, Route { port, client, .. }: &Route) -> bool {
        let (mut all, now) = (lock(&self.last), Instant::now());
        let Some(last) = all.get_mut(&port.job) else {
            all.retain(|_, last| now < last.at + SHARED_FOR);
            all.insert(port.job, Last { client: client.clone(), at: now, shared_until: now });
            return false;
        };
        if last.client != *client && now < last.at + TOGETHER {
            last.shared_until = now + SHARED_FOR;
        }
        last.client.clone_from(client);
        last.at = now;
        now < last.shared_until
    }

    /// Waits for a place for one request, first among the client's own places, so that no client takes all.
    pub(crate) async fn enter(&self, route: &Route, size: Size) -> Place {
        let own = self.of(route).places.enter(size).await;
        Place { _permits: [own, self.places.enter(size).await] }
    }

    /// Does work on a body on another thread, when it has its permit.
    pub(crate) async fn work<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Refused> {
        let permit = acquire(&self.readers).await;
        let work = move || {
            let _permit = permit;
            work()
        };
        tokio::task::spawn_blocking(work).await.map_err(|_| stops())
    }

    /// The rules of the next batch of a route.
    pub(crate) async fn rules(&self, route: &Route) -> Result<Rules, Refused> {
        let known = lock(&self.of(route).state).rules;
        match known {
            Some(rules) => Ok(rules),
            None => Ok(newest_rules(&route.port).await?),
        }
    }

    /// Posts batches, and waits until all are durable, or until a strict post is found invalid.
    pub(crate) async fn post(
        &self,
        route: &Route,
        offer: Offer,
        is_single: bool,
    ) -> Result<Posted, Refused> {
        let (answer, answered) = oneshot::channel();
        let may_share =
            is_single && !route.backfill && route.plan.has_columns() && are_live(&offer.batches);
        let publisher = if may_share { self.for_single(route) } else { self.of(route) };
        let post = Post { offer, answer };
        publisher.posts.try_send(post).map_err(|refused| match refused {
            TrySendError::Full(_) => Refused::new(
                StatusCode::SERVICE_UNAVAILABLE,
                "too many posts wait at this node: try again",
            ),
            TrySendError::Closed(_) => stops(),
        })?;
        Ok(answered.await.map_err(|_| stops())??)
    }
}

/// Whether all events are of about now. A shared publisher has one watermark, which must not pass the events of a client that lags.
fn are_live(batches: &[Events]) -> bool {
    let now_ms = UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as i64);
    let mut times =
        batches.iter().flat_map(Events::lines).filter_map(|line| line.claimed?.in_batch(now_ms));
    times.all(|at_ms| (now_ms + AHEAD_MS - DISORDER_MS..=now_ms + AHEAD_MS).contains(&at_ms))
}

fn stops() -> Refused {
    Refused::new(StatusCode::SERVICE_UNAVAILABLE, "the publisher has ended: try again")
}
