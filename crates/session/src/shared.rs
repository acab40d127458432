//! What the sessions of one process share. No cache can be out of date: each entry is immutable, or a statement confirms it
//! in a [round](Rounds) that begins after the statement.

mod blocks;
mod listing;
mod plans;
mod rounds;
pub(crate) mod running;

use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use cortado_engine::sql::StoredTable;
use cortado_protocol::JobId;
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::view::{Snapshot, ViewId};
use quick_cache::sync::{Cache, DefaultLifecycle};
use quick_cache::{DefaultHashBuilder, OptionsBuilder, Weighter};

pub use self::blocks::BlockCache;
pub use self::listing::{Listed, Listing};
pub(crate) use self::plans::Plans;
pub use self::rounds::Rounds;
use self::running::Running;
use crate::remote::Terms;
use crate::views::cache::ViewCache;

/// How long a statement waits for a round of others before it asks by itself.
const ROUND_TIME: Duration = Duration::from_millis(100);
/// How long the terms of a cluster with the newest rules are believed.
const TERMS_TIME: Duration = Duration::from_secs(1);

/// The caches and the rounds of the sessions of one cluster.
pub struct Shared {
    pub(crate) views: ViewCache,
    pub(crate) plans: Plans,
    pub(crate) blocks: BlockCache,
    /// What loads say about themselves.
    pub(crate) descriptions: Weighed<JobId, StoredTable>,
    pub(crate) running: Running,
    listings: Weighed<Sight, Arc<Listing>>,
    snapshots: Weighed<(Sight, JobId, Vec<ViewId>, Range<i64>), SnapshotRounds>,
    terms: Mutex<Option<(Terms, Instant)>>,
}

/// The outcome is `None` if the stream was dropped.
pub(crate) type SnapshotRounds = Arc<Rounds<Option<Arc<Snapshot>>>>;

/// Callers with the same sight get the same answers to their reads.
#[derive(Clone, PartialEq, Eq, Hash)]
enum Sight {
    Own(String),
    All,
}

impl Sight {
    fn of(caller: &Caller) -> Self {
        match caller.role {
            Role::Admin | Role::Reader if !caller.name.is_empty() => Self::All,
            _ => Self::Own(caller.name.clone()),
        }
    }
}

impl Default for Shared {
    fn default() -> Self {
        Self::within(32 << 20)
    }
}

impl Shared {
    /// Caches that take about so many bytes.
    #[must_use]
    pub fn within(bytes: usize) -> Self {
        Self {
            views: ViewCache::default(),
            plans: Plans::within(bytes / 16),
            blocks: BlockCache::within(bytes / 16 * 13),
            descriptions: Weighed::within(bytes / 16),
            running: Running::default(),
            listings: Weighed::within(bytes / 16),
            snapshots: Weighed::within(1 << 20),
            terms: Mutex::default(),
        }
    }

    pub(crate) fn listing(&self, caller: &Caller) -> Arc<Listing> {
        self.listings.get_or_default(Sight::of(caller))
    }

    /// A listing has got a list of so many bytes.
    pub(crate) fn weigh_listing(&self, caller: &Caller, listing: Arc<Listing>, bytes: usize) {
        self.listings.insert(Sight::of(caller), listing, bytes);
    }

    pub(crate) fn snapshots(
        &self,
        caller: &Caller,
        stream: JobId,
        views: &[ViewId],
        times: &Range<i64>,
    ) -> SnapshotRounds {
        self.snapshots.get_or_default((Sight::of(caller), stream, views.to_vec(), times.clone()))
    }

    pub(crate) fn terms(&self) -> Option<Terms> {
        lock(&self.terms).filter(|(_, at)| at.elapsed() < TERMS_TIME).map(|(terms, _)| terms)
    }

    pub(crate) fn set_terms(&self, terms: Terms) {
        *lock(&self.terms) = Some((terms, Instant::now()));
    }
}

/// Ends when a statement has waited long enough for a round.
pub(crate) async fn round_time() {
    tokio::time::sleep(ROUND_TIME).await;
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A cache whose entries come with their sizes.
pub(crate) struct Weighed<K, V>(Cache<K, (V, usize), BySize>);

#[derive(Clone)]
struct BySize;

impl BySize {
    /// The bytes of an entry beside its value.
    const LEAST: usize = 512;
}

impl<K, V> Weighter<K, (V, usize)> for BySize {
    fn weight(&self, _: &K, (_, bytes): &(V, usize)) -> u64 {
        bytes.saturating_add(Self::LEAST) as u64
    }
}

impl<K: Eq + std::hash::Hash, V: Clone> Weighed<K, V> {
    fn within(bytes: usize) -> Self {
        let mut options = OptionsBuilder::new();
        // In one shard an entry may take most of the room.
        options.shards(1).estimated_items_capacity(1_024).weight_capacity(bytes as u64);
        let options = options.build().expect("all required options are set");
        Self(Cache::with_options(
            options,
            BySize,
            DefaultHashBuilder::default(),
            DefaultLifecycle::default(),
        ))
    }

    pub(crate) fn get(&self, key: &K) -> Option<V> {
        self.0.get(key).map(|(value, _)| value)
    }

    pub(crate) fn insert(&self, key: K, value: V, bytes: usize) {
        self.0.insert(key, (value, bytes));
    }

    fn get_or_default(&self, key: K) -> V
    where
        V: Default,
    {
        self.get(&key).unwrap_or_else(|| {
            let new = V::default();
            self.insert(key, new.clone(), 0);
            new
        })
    }
}
