//! The requests of one session to the catalog: lists, leases, reservations and commits.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cortado_engine::sql::SqlState;
use cortado_protocol::JobId;
use cortado_protocol::catalog::{CatalogRequest, Commit, Fate, Lease, Verdict};
use cortado_protocol::catalog::{StreamEdit, Transaction};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_sdk::Error;
use cortado_sdk::views::has_protocol_25;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::port::Port;
use crate::shared::{Listed, Shared, round_time};
use crate::terms;

/// A shorter transaction needs no lease.
const RENEW_EVERY: Duration = Duration::from_secs(2);
/// The catalog remembers only its last commits, so a commit names a version that is at most so old.
const FRESH_FOR: Duration = Duration::from_millis(100);
/// The longest pause while another session has reserved a table.
const LONGEST_PAUSE: Duration = Duration::from_millis(100);

pub(crate) struct CatalogClient {
    port: Arc<dyn Port>,
    shared: Arc<Shared>,
    pub(crate) session: u64,
    /// The latest version that was listed, and when.
    seen: Option<(u64, Instant)>,
    /// Renews the lease of the transaction.
    lease: JoinSet<()>,
    has_reserved: bool,
    /// Whether protocol 25 was in force when the transaction began.
    pub(crate) has_outboxes: bool,
    /// Whether a commit of the present statement may have taken effect.
    pub(crate) has_sent: bool,
}

impl CatalogClient {
    pub(super) fn new(port: Arc<dyn Port>, shared: Arc<Shared>) -> Self {
        let (seen, lease, has_reserved, has_sent) = Default::default();
        Self {
            port,
            shared,
            session: terms::random(),
            seen,
            lease,
            has_reserved,
            has_outboxes: false,
            has_sent,
        }
    }

    pub(crate) async fn ask(&self, request: CatalogRequest) -> Result<ClientResponse, Error> {
        Ok(self.port.ask(ClientRequest::Catalog(request)).await?.0)
    }

    pub(crate) async fn fate(&self, job: JobId) -> Result<Fate, Error> {
        match self.ask(CatalogRequest::Fate(job)).await? {
            ClientResponse::Fate(fate) => Ok(fate),
            _ => Err(Error::unexpected()),
        }
    }

    /// Whether protocol 25 is in force now.
    pub(crate) async fn learn_protocol(&self) -> Result<bool, Error> {
        Ok(self.has_outboxes
            || self.shared.listing(self.port.caller()).has_outboxes()
            || has_protocol_25(&*self.port).await?)
    }

    /// The objects that the caller may see.
    pub(crate) async fn list(&mut self) -> Result<Listed, Error> {
        self.list_for(None).await
    }

    /// A list with the content of an object. The next lists have it, too.
    pub(crate) async fn list_with(&mut self, object: JobId) -> Result<Listed, Error> {
        self.list_for(Some(object)).await
    }

    async fn list_for(&mut self, object: Option<JobId>) -> Result<Listed, Error> {
        let (began, listing) = (Instant::now(), self.shared.listing(self.port.caller()));
        if self.has_outboxes {
            listing.ask_for_outboxes();
        }
        loop {
            let is_new = AtomicBool::new(false);
            let ask = |request| async {
                self.ask(request).await.inspect(|answer| {
                    is_new.store(*answer != ClientResponse::Accepted, Ordering::Relaxed)
                })
            };
            let listed = match object {
                Some(object) => listing.list_with(object, ask).await?,
                None => listing.list(round_time(), ask).await?,
            };
            match listed {
                Some(listed) => {
                    if is_new.into_inner() {
                        self.shared.weigh_listing(self.port.caller(), listing, listed.bytes());
                    }
                    self.seen = Some((listed.version, Instant::now()));
                    return Ok(listed);
                }
                // A node of release 0.2.0 says this until it has heard of the catalog.
                None if began.elapsed() < self.port.patience() => {
                    tokio::time::sleep(LONGEST_PAUSE).await
                }
                None => return Err(Error::no_catalog()),
            }
        }
    }

    /// Keeps a version until [`CatalogClient::end_lease`].
    pub(super) fn begin_lease(&mut self, version: u64) {
        self.renew(ClientRequest::Catalog(CatalogRequest::Hold(Lease {
            version,
            session: self.session,
        })));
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
        self.lease = JoinSet::new();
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

    /// Returns a version that includes the commit; 0 before protocol 25.
    pub(crate) async fn commit(&mut self, transaction: Transaction) -> Result<u64, Error> {
        let Transaction { commit, streams, .. } = &transaction;
        let changes_rows = !commit.edits.is_empty()
            || !commit.drops.is_empty()
            || streams.values().any(|edit| matches!(edit, StreamEdit::Append(_)));
        let (began, had_sent) = (Instant::now(), self.has_sent);
        loop {
            if self.seen.is_none_or(|(_, at)| at.elapsed() > FRESH_FOR) {
                self.list().await?;
            }
            let (id, sent_after) = (terms::random(), self.seen.map_or(0, |(version, _)| version));
            let named = Commit { id, session: self.session, sent_after, ..commit.clone() };
            let request = match self.has_outboxes {
                true => CatalogRequest::Transact(Box::new(Transaction {
                    commit: named,
                    ..transaction.clone()
                })),
                false => CatalogRequest::Commit(Box::new(named)),
            };
            (self.has_sent, self.has_reserved) = (had_sent || changes_rows, false);
            let (verdict, version) = match self.ask(request).await {
                Ok(ClientResponse::Verdict(verdict)) => (verdict, 0),
                Ok(ClientResponse::Decided(verdict, version)) => (verdict, version),
                Ok(_) => return Err(Error::unexpected()),
                Err(Error::Unreachable(why)) if changes_rows => {
                    return Err(unknown_outcome(&why.message));
                }
                Err(refused) => return Err(refused),
            };
            if verdict == Verdict::Committed {
                self.has_reserved = !commit.reserves.is_empty();
                return Ok(version);
            }
            self.has_sent = had_sent;
            if verdict != Verdict::Busy || began.elapsed() >= self.port.patience() {
                return Err(refusal(verdict));
            }
            let longest = (4 * began.elapsed()).min(LONGEST_PAUSE);
            tokio::time::sleep(longest * u32::from(id as u8) / 256).await;
        }
    }
}

fn refusal(verdict: Verdict) -> Error {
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
            "the catalog is full; drop tables, views or snapshots, or merge the parts of tables with VACUUM",
        ),
        Verdict::Unknown => unknown_outcome("the answer to a commit was lost"),
    }
}

pub(crate) fn unknown_outcome(why: &str) -> Error {
    Error::Unreachable(SqlState::OUTCOME_UNKNOWN.with(format!(
        "{why}. The change may have taken effect: look before you run it again, unless it has an idempotency key")))
}
