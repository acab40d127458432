//! What the sessions of one process share. No cache can be out of date: each entry is immutable, or a statement confirms it
//! in a [round](Rounds) that begins after the statement.

mod blocks;
pub(crate) mod briefs;
pub(crate) mod draft;
pub(crate) mod group;
mod listing;
mod plans;
mod rounds;
pub(crate) mod running;
mod weighed;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cortado_engine::sql::StoredTable;
use cortado_protocol::Edge;
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Footprint, Object};
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::view::{LookUp, Page, Snapshot, ViewId};
use cortado_sdk::Error;
use tokio::time::Instant;

pub(crate) use self::blocks::BlockCache;
use self::group::{Queue, Subject};
use self::listing::Listing;
pub(crate) use self::plans::Plans;
use self::rounds::Rounds;
use self::running::Running;
use self::weighed::Weighed;
use crate::Script;
use crate::lock::lock;
use crate::streams::events::Validator;
use crate::system::{Known, Shapes};
use crate::tables::{Listed, ParsedDefinition, definition_of};
use crate::terms::Terms;
use crate::views::cache::ViewCache;
use cortado_rights::Rights;

/// How long a statement waits for a round of others before it asks by itself.
const ROUND_TIME: Duration = Duration::from_millis(250);
/// Most bytes of the inventories. That of a full catalog fits.
const INVENTORY_BYTES: usize = 48 << 20;
/// The same for the lists. Without its list, each statement would fetch the whole catalog.
const LISTING_BYTES: usize = 24 << 20;
/// How long the terms of a cluster with the newest rules are believed.
const TERMS_TIME: Duration = Duration::from_secs(1);

/// The caches and the rounds of the sessions of one cluster.
pub struct Shared {
    pub(crate) views: ViewCache,
    pub(crate) plans: Plans,
    pub(crate) briefs: Weighed<u64, Arc<briefs::Known>>,
    pub(crate) blocks: BlockCache,
    pub(crate) definitions: Weighed<JobId, Arc<ParsedDefinition>>,
    /// What loads say about themselves.
    pub(crate) descriptions: Weighed<JobId, StoredTable>,
    /// What has last checked the events of each stream, with the publisher of its outbox then.
    pub(crate) validators: Weighed<JobId, (Edge, Arc<Validator>)>,
    pub(crate) running: Running,
    /// The keys that its sessions hold or wait for, by the names under which they reserve.
    pub(crate) contended: Mutex<BTreeMap<u64, Footprint>>,
    merges: Weighed<JobId, Arc<tokio::sync::Mutex<()>>>,
    /// What system relations are made of, by their callers.
    pub(crate) inventories: Weighed<Caller, (Arc<Known>, Arc<Shapes>)>,
    listings: Weighed<Sight, Arc<Listing>>,
    queues: Weighed<(Caller, Subject), Queue>,
    snapshots: Weighed<(Sight, JobId, Vec<ViewId>, Reach), SnapshotRounds>,
    /// Those of look-ups that also list the catalog are apart.
    look_ups: Weighed<(Sight, JobId, ViewId, bool), LookUpRounds>,
    terms: Mutex<Option<(Terms, Instant)>>,
    /// The last rights that were read, with their text.
    rights: Mutex<Option<(String, Arc<Rights>)>>,
}

/// The outcome is `None` if the stream was dropped.
pub(crate) type SnapshotRounds = Arc<Rounds<Option<Arc<Snapshot>>>>;

/// A statement has no wish if it does not know its keys yet.
pub(crate) type LookUpRounds = Arc<Rounds<Arc<Found>, Option<LookUp>>>;

/// What a round of look-ups has found.
pub(crate) struct Found {
    pub(crate) listed: Option<Listed>,
    /// It goes with that list.
    pub(crate) snapshot: Option<Arc<Snapshot>>,
    /// By the places of their wishes.
    pub(crate) pages: BTreeMap<usize, Page>,
}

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
    /// Caches that take about so many bytes, beside those of the catalog.
    #[must_use]
    pub fn within(bytes: usize) -> Self {
        Self {
            views: ViewCache::default(),
            plans: Plans::within(bytes / 16 * 3),
            briefs: Weighed::within(bytes / 8),
            blocks: BlockCache::within(bytes / 16 * 10),
            definitions: Weighed::within(bytes / 32),
            descriptions: Weighed::within(bytes / 32),
            validators: Weighed::within(bytes / 16),
            running: Running::default(),
            contended: Mutex::default(),
            merges: Weighed::within(1 << 20),
            queues: Weighed::within(1 << 20),
            inventories: Weighed::within(INVENTORY_BYTES),
            listings: Weighed::within(LISTING_BYTES),
            snapshots: Weighed::within(1 << 20),
            look_ups: Weighed::within(1 << 20),
            terms: Mutex::default(),
            rights: Mutex::default(),
        }
    }

    /// Plants a bug in the rounds of a caller, which the simulator has to find.
    #[doc(hidden)]
    pub fn join_earlier_rounds(&self, caller: &Caller) {
        self.weigh_listing(caller, Arc::new(Listing::joining_earlier_rounds()), 0);
    }

    /// Like [`Script::parse`], which a short text needs only once.
    ///
    /// # Errors
    /// Like that function.
    pub fn script(&self, text: &str) -> Result<Script, Error> {
        self.plans.script(text)
    }

    /// The script of a text that need not be parsed again.
    #[must_use]
    pub fn known_script(&self, text: &str) -> Option<Script> {
        self.plans.known_script(text)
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
        reach: &Reach,
    ) -> SnapshotRounds {
        self.snapshots.get_or_default((Sight::of(caller), stream, views.to_vec(), reach.clone()))
    }

    pub(crate) fn look_ups(
        &self,
        caller: &Caller,
        stream: JobId,
        view: ViewId,
        lists: bool,
    ) -> LookUpRounds {
        self.look_ups.get_or_default((Sight::of(caller), stream, view, lists))
    }

    /// Where the small transactions of a caller meet.
    pub(crate) fn queue(&self, caller: &Caller, subject: &Subject) -> Queue {
        self.queues.get_or_default((caller.clone(), subject.clone()))
    }

    /// The writer that merges the small parts of a table, or takes numbers of a counter, has this lock.
    pub(crate) fn turn_of(&self, table: JobId) -> Arc<tokio::sync::Mutex<()>> {
        self.merges.get_or_default(table)
    }

    /// Reads the object with the rights.
    pub(crate) fn rights_in(&self, object: &Object) -> Result<Arc<Rights>, Error> {
        let text = &object.content.as_ref().ok_or_else(Error::stale)?.definition;
        if let Some((_, known)) = lock(&self.rights).as_ref().filter(|(known, _)| known == text) {
            return Ok(Arc::clone(known));
        }
        let rights = Arc::new(definition_of(object)?);
        *lock(&self.rights) = Some((text.clone(), Arc::clone(&rights)));
        Ok(rights)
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

/// What a query reads of a stream.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Reach {
    /// Any rows of its views, and the events of these times.
    Times(Range<i64>),
    /// Only some keys of its views. The snapshot does not wait for the repair of others.
    Keys,
}
