//! The requests of one session to the catalog: lists, leases, reservations and commits.

use std::sync::Arc;
use std::time::Duration;

use cortado_engine::sql::SqlState;
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Access, Footprint, InlineBlocks, Keys, Transaction};
use cortado_protocol::catalog::{CatalogRequest, Commit, Fate, Lease, Verdict};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_sdk::Error;
use futures_util::future::OptionFuture;
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::lock::lock;
use crate::port::Port;
use crate::shared::{Shared, round_time};
use crate::tables::Listed;
use crate::terms;

/// A shorter transaction needs no lease.
const RENEW_EVERY: Duration = Duration::from_secs(2);
/// The catalog remembers only its last commits, so a commit names a version that is at most so old.
const FRESH_FOR: Duration = Duration::from_millis(500);
/// A reservation may have ended if its renewal takes so long.
const LOST_AFTER: Duration = Duration::from_secs(6);
/// How long a statement waits for the end of its reservations. They also end by themselves.
const FREE_WITHIN: Duration = Duration::from_secs(1);
/// The longest pause while another session has reserved a table.
const LONGEST_PAUSE: Duration = Duration::from_millis(100);
const NO_BLOCKS: &InlineBlocks = &InlineBlocks::new();

pub(crate) struct CatalogClient {
    port: Arc<dyn Port>,
    shared: Arc<Shared>,
    pub(crate) session: u64,
    /// The latest version that was listed, and when.
    seen: Option<(u64, Instant)>,
    /// Renews the lease of the transaction.
    lease: JoinSet<()>,
    deferred: Option<Deferred>,
    /// The name under which it reserves. It changes when it frees keys, so that no late request frees the next ones.
    reserver: u64,
    /// Whether it has whole objects, and whether it may have keys or a place in their queue.
    has_reserved: bool,
    has_keys: bool,
    /// How long it waits for keys, if that is less than its port's patience.
    pub(crate) lock_timeout: Option<Duration>,
    /// The keys of the last commit, if that was stale.
    pub(crate) refused: Option<Footprint>,
    /// Whether a commit of the present statement may have taken effect.
    pub(crate) has_sent: bool,
}

/// A lease that waits for [`CatalogClient::resume_lease`].
#[derive(Default)]
struct Deferred {
    /// It has one once the transaction has listed the catalog.
    version: Option<u64>,
}

impl CatalogClient {
    pub(super) fn new(port: Arc<dyn Port>, shared: Arc<Shared>) -> Self {
        let (seen, lease, has_reserved, has_sent) = Default::default();
        let session = terms::random();
        Self {
            port,
            shared,
            session,
            reserver: session,
            has_keys: false,
            lock_timeout: None,
            refused: None,

            seen,
            lease,
            deferred: None,
            has_reserved,
            has_sent,
        }
    }

    pub(crate) async fn ask(&self, request: CatalogRequest) -> Result<ClientResponse, Error> {
        Ok(self.port.ask(ClientRequest::Catalog(request)).await?.0)
    }

    pub(crate) async fn fate(&self, job: JobId) -> Result<Fate, Error> {
        fate(&*self.port, job).await
    }

    /// The bytes of blocks that a commit may have.
    pub(crate) async fn room(&self) -> Result<usize, Error> {
        match self.ask(CatalogRequest::Room).await? {
            ClientResponse::Room(bytes) => Ok(bytes),
            _ => Err(Error::unexpected()),
        }
    }

    /// The objects that the caller may see.
    pub(crate) async fn list(&mut self) -> Result<Listed, Error> {
        self.list_for(None).await
    }

    /// Another client for a task of this session.
    pub(crate) fn helper(&self) -> Self {
        let mut helper = Self::new(Arc::clone(&self.port), Arc::clone(&self.shared));
        (helper.reserver, helper.seen) = (self.reserver, self.seen);
        helper
    }

    /// Lets its [helper](Self::helper) end its reservations.
    pub(crate) fn pass_keys_to(&mut self, helper: &mut Self) {
        (helper.has_keys, self.reserver) = (std::mem::take(&mut self.has_keys), terms::random());
    }

    /// Whether it has reserved nothing that its group would wait for.
    pub(crate) fn may_join_group(&self) -> bool {
        !self.has_keys
            && !self.has_reserved
            && self.shared.listing(self.port.sender()).version().is_some()
            && !self.port.prefers_nodes()
    }

    /// The list of one node, which may lack the latest commits.
    pub(crate) async fn list_lagging(&self) -> Result<Listed, Error> {
        let listing = self.shared.listing(self.port.sender());
        let (listed, _) = listing.read(&*self.port, None, true).await?;
        if listed.is_provisional {
            return Err(Error::stale());
        }
        self.shared.weigh_listing(self.port.sender(), listing, listed.bytes());
        Ok(listed)
    }

    /// A list with the content of an object. The next lists have it, too.
    pub(crate) async fn list_with(&mut self, object: JobId) -> Result<Listed, Error> {
        self.list_for(Some(object)).await
    }

    async fn list_for(&mut self, object: Option<JobId>) -> Result<Listed, Error> {
        let listing = self.shared.listing(self.port.sender());
        let read = async {
            let (listed, is_new) = listing.read(&*self.port, object, false).await?;
            if is_new {
                self.shared.weigh_listing(self.port.sender(), Arc::clone(&listing), listed.bytes());
            }
            Ok::<_, Error>(listed)
        };
        let listed = match object {
            Some(_) => read.await?,
            None => listing.rounds.join(round_time(), read).await?,
        };
        self.seen = Some((listed.version, Instant::now()));
        Ok(listed)
    }

    /// Keeps a version until [`CatalogClient::end_lease`].
    pub(crate) fn begin_lease(&mut self, version: u64) {
        if let Some(deferred) = &mut self.deferred {
            deferred.version = Some(version);
            return;
        }
        self.renew(ClientRequest::Catalog(CatalogRequest::Hold(Lease {
            version,
            session: self.reserver,
        })));
    }

    /// The transaction will probably end without waiting for anything, so its lease gets no task yet.
    pub(crate) fn defer_lease(&mut self) {
        self.deferred.get_or_insert_default();
    }

    /// The transaction may take long after all.
    pub(crate) fn resume_lease(&mut self) {
        if let Some(Deferred { version: Some(version) }) = self.deferred.take() {
            self.begin_lease(version);
        }
    }

    /// Repeats a request until [`CatalogClient::end_lease`].
    pub(crate) fn renew(&mut self, request: ClientRequest) {
        let port = Arc::clone(&self.port);
        self.lease.spawn(async move {
            loop {
                tokio::time::sleep(RENEW_EVERY).await;
                // A transaction whose lease ends begins again.
                let _ = port.ask(request.clone()).await;
            }
        });
    }

    pub(crate) fn end_lease(&mut self) {
        (self.lease, self.deferred) = Default::default();
    }

    /// Keeps other sessions from changing these tables until the next commit.
    pub(crate) async fn reserve(&mut self, tables: Vec<JobId>) -> Result<(), Error> {
        let Some((snapshot, _)) = self.seen.filter(|_| self.has_reserved || !tables.is_empty())
        else {
            return Ok(());
        };
        self.commit(Commit { snapshot, reserves: tables, ..Commit::default() }.into())
            .await
            .map(drop)
    }

    /// Waits until no other session can change some keys before the next change of this one. Returns whether they are still
    /// those of a version.
    pub(crate) async fn reserve_keys(
        &mut self,
        keys: Footprint,
        snapshot: u64,
    ) -> Result<bool, Error> {
        if keys.is_empty() {
            return Ok(true);
        }
        let (wanted, limit) = (reservation(keys, snapshot), self.lock_timeout);
        let turn = tokio::select! {
            biased;
            turn = self.await_turn(&wanted) => turn,
            Some(()) = OptionFuture::from(limit.map(tokio::time::sleep)) => Err(refusal(Verdict::Busy)),
        };
        if turn.is_err() {
            self.free().await;
        }
        turn
    }

    async fn await_turn(&mut self, reservation: &Transaction) -> Result<bool, Error> {
        self.port.step_aside().await?;
        self.has_keys = true;
        lock(&self.shared.contended).insert(self.reserver, reservation.keys.clone());
        let began = Instant::now();
        loop {
            let next = Instant::now() + LONGEST_PAUSE;
            match self.send(reservation, NO_BLOCKS).await?.0 {
                verdict @ (Verdict::Committed | Verdict::Stale) => {
                    return self
                        .port
                        .enter_slow_queue()
                        .await
                        .map(|()| verdict == Verdict::Committed);
                }
                Verdict::Busy | Verdict::Unknown if began.elapsed() < self.port.patience() => {
                    tokio::time::sleep_until(next).await
                }
                Verdict::Unknown => return Err(refusal(Verdict::Busy)),
                verdict => return Err(refusal(verdict)),
            }
        }
    }

    /// Reserves keys that no commit frees. Returns whether it has them.
    pub(crate) async fn hold(&mut self, keys: &Footprint, waits: bool) -> Result<bool, Error> {
        let (wanted, began) = (reservation(keys.clone(), 0), Instant::now());
        self.has_keys = true;
        loop {
            match self.send(&wanted, NO_BLOCKS).await?.0 {
                Verdict::Committed | Verdict::Stale => return Ok(true),
                Verdict::Busy if !waits => return Ok(false),
                Verdict::Busy if self.lock_timeout.is_none_or(|limit| began.elapsed() < limit) => {}
                Verdict::Unknown if began.elapsed() < self.port.patience() => {}
                verdict => return Err(refusal(verdict)),
            }
            tokio::time::sleep(LONGEST_PAUSE).await;
        }
    }

    /// Renews such keys, until it can't be sure of them any more.
    pub(crate) async fn keep_holding(mut self, keys: Footprint) {
        loop {
            tokio::time::sleep(RENEW_EVERY).await;
            let renewed = tokio::time::timeout(LOST_AFTER, self.hold(&keys, false)).await;
            if !matches!(renewed, Ok(Ok(true))) {
                return;
            }
        }
    }

    /// Fails like a commit that has lost, if other sessions of this process queue for some keys of a table. So a change takes
    /// its place behind them before it computes and stores rows in vain.
    pub(crate) fn check_uncontended(&mut self, table: JobId, keys: Keys) -> Result<(), Error> {
        let wanted = [(table, Access::exclusive(keys))].into();
        if self.has_keys || !self.is_contended(&wanted) {
            return Ok(());
        }
        self.refused = Some(wanted);
        Err(Error::stale())
    }

    /// Whether sessions of this process hold one of some keys, or queue for it. One that waits for a whole table holds up nobody.
    pub(crate) fn is_contended(&self, wanted: &Footprint) -> bool {
        let others = lock(&self.shared.contended);
        wanted.iter().filter(|(_, own)| own.read != Keys::All).any(|(table, own)| {
            others
                .values()
                .filter_map(|other| other.get(table))
                .any(|other| other.written != Keys::All && other.written.overlaps(&own.read))
        })
    }

    fn forget_keys(&mut self) {
        if std::mem::take(&mut self.has_keys) {
            lock(&self.shared.contended).remove(&self.reserver);
        }
    }

    /// Ends all its reservations. If that fails, they end by themselves.
    pub(crate) async fn free(&mut self) {
        if let Some(freeing) = self.freeing() {
            let _ = tokio::time::timeout(FREE_WITHIN, tokio::spawn(freeing)).await;
        }
    }

    fn freeing(&mut self) -> Option<impl Future<Output = ()> + use<>> {
        let mut helper = (self.has_keys || self.has_reserved).then(|| self.helper())?;
        self.forget_keys();
        (self.reserver, self.has_reserved) = (terms::random(), false);
        Some(async move { drop(helper.send(&reservation(Footprint::new(), 0), NO_BLOCKS).await) })
    }

    /// Returns a version that includes the commit.
    pub(crate) async fn commit(&mut self, transaction: Transaction) -> Result<u64, Error> {
        self.commit_with(transaction, NO_BLOCKS).await
    }

    /// The same with inline blocks.
    pub(crate) async fn commit_with(
        &mut self,
        transaction: Transaction,
        blocks: &InlineBlocks,
    ) -> Result<u64, Error> {
        let (began, is_change) = (Instant::now(), transaction.is_change());
        let mut may_reserve = is_change;
        loop {
            match self.commit_once(&transaction, blocks).await? {
                (Verdict::Committed, version) => return Ok(version),
                (Verdict::Busy, _) if std::mem::take(&mut may_reserve) => {
                    self.reserve_keys(transaction.footprint(), 0).await?;
                }
                (Verdict::Busy, _) if began.elapsed() < self.port.patience() => {
                    let longest = (4 * began.elapsed()).min(LONGEST_PAUSE);
                    tokio::time::sleep(longest * u32::from(terms::random() as u8) / 256).await;
                }
                (verdict, _) => {
                    self.refused = is_change.then(|| transaction.footprint());
                    return Err(refusal(verdict));
                }
            }
        }
    }

    /// The verdict, and a version that includes it.
    pub(crate) async fn commit_once(
        &mut self,
        transaction: &Transaction,
        blocks: &InlineBlocks,
    ) -> Result<(Verdict, u64), Error> {
        let decided = self.send(transaction, blocks).await?;
        if decided.0 == Verdict::Committed {
            self.has_reserved = !transaction.commit.reserves.is_empty();
            if transaction.is_change() {
                self.forget_keys();
            }
        }
        Ok(decided)
    }

    /// Has the catalog decide once, under a new id.
    async fn send(
        &mut self,
        transaction: &Transaction,
        blocks: &InlineBlocks,
    ) -> Result<(Verdict, u64), Error> {
        if self.seen.is_none_or(|(_, at)| at.elapsed() > FRESH_FOR) {
            self.list().await?;
        }
        let (mut named, is_change, had_sent) =
            (transaction.clone(), transaction.is_change(), self.has_sent);
        let (id, sent_after) = (terms::random(), self.seen.map_or(0, |(version, _)| version));
        named.commit = Commit { id, session: self.reserver, sent_after, ..named.commit };
        let caller = self.port.caller();
        named.sharer = (caller != self.port.sender()).then(|| caller.name.clone());
        let request = CatalogRequest::Transact(Box::new(named), blocks.clone());
        (self.has_sent, self.has_reserved) = (had_sent || is_change, false);
        let (verdict, version) = match self.ask(request).await {
            Ok(ClientResponse::Decided(verdict, version)) => {
                self.seen = Some((version, Instant::now()));
                (verdict, version)
            }
            Ok(_) => return Err(Error::unexpected()),
            Err(Error::Unreachable(why)) if is_change => return Err(unknown_outcome(&why.message)),
            Err(refused) => return Err(refused),
        };
        self.has_sent &= had_sent || verdict == Verdict::Committed;
        Ok((verdict, version))
    }
}

impl Drop for CatalogClient {
    fn drop(&mut self) {
        if let Some(freeing) = self.freeing()
            && let Ok(runtime) = Handle::try_current()
        {
            runtime.spawn(freeing);
        }
    }
}

/// What has become of a load or a resumable statement.
pub(crate) async fn fate(port: &dyn Port, job: JobId) -> Result<Fate, Error> {
    match port.ask(ClientRequest::Catalog(CatalogRequest::Fate(job))).await?.0 {
        ClientResponse::Fate(fate) => Ok(fate),
        _ => Err(Error::unexpected()),
    }
}

fn reservation(keys: Footprint, snapshot: u64) -> Transaction {
    Transaction { keys, only_reserves: true, ..Commit { snapshot, ..Commit::default() }.into() }
}

pub(crate) fn refusal(verdict: Verdict) -> Error {
    match verdict {
        Verdict::Committed | Verdict::Stale => Error::stale(),
        Verdict::Busy => Error::Conflict(SqlState::LOCKED.with(
            "a long transaction is changing the table or the stream, or the stream is behind; nothing was stored, so try again later",
        )),
        Verdict::Forbidden => {
            Error::forbidden("the table belongs to another client: this takes the role admin")
        }
        Verdict::Full => Error::coded(
            SqlState::LIMIT,
            "the catalog is full, or you have your share of it: four times the room that is left; drop tables, views or snapshots, or merge the parts of tables with VACUUM",
        ),
        Verdict::Unknown => unknown_outcome("the answer to a commit was lost"),
    }
}

pub(crate) fn unknown_outcome(why: &str) -> Error {
    Error::Unreachable(SqlState::OUTCOME_UNKNOWN.with(format!(
        "{why}. The change may have taken effect: look before you run it again, unless it has an idempotency key")))
}
