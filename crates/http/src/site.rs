//! The state that all handlers share.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::http::StatusCode;
use bytes::Bytes;
use cortado_membership::View;
use cortado_postgres::Cancellers;
use cortado_protocol::JobId;
use cortado_protocol::access::{Access, Token};
use cortado_protocol::client::{ClientError, ClientRequest, ClientResponse};
use cortado_protocol::rights::{Caller, Role};
use cortado_sdk::terms;
use cortado_session::inside::Inside;
use cortado_session::{ReplicaRights, Shared, StreamRights};
use futures_util::future::OptionFuture;
use ring::digest::{SHA256, digest};
use tokio::sync::{SetOnce, watch};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::answer::Refused;
use crate::cache::Cache;
use crate::claim::Claim;
use crate::datasets::store::Datasets;
use crate::feeds::Feeds;
use crate::metrics::meters::Meters;
use crate::node::{Config, Monitor, Started};
use crate::publishers::Publishers;
use crate::rollups::Rollups;
use crate::serve::Places;
use crate::sql::files::TemporaryFiles;
use crate::sql::permits::Permits;

/// How long a node that has just started waits for its peers before it refuses a page as that of a
/// stranger.
const GREETING: Duration = Duration::from_secs(2);
/// How often a connection whose token expires looks at the clock.
const CLOCK_CHECK: Duration = Duration::from_secs(10);

/// The token that a request shows, if it shows one.
#[derive(Clone, Default)]
pub(crate) struct Shown {
    /// Its id, or that of its parent.
    pub(crate) id: Option<u64>,
    /// What it says, if it is derived.
    pub(crate) claim: Option<Arc<Claim>>,
}

impl Shown {
    pub(crate) fn subject(&self) -> Option<&str> {
        self.claim.as_ref().map(|claim| &*claim.subject)
    }
}

/// The node, once it has read its log.
struct Start {
    parts: Started,
    inside: Inside,
    datasets: Arc<Datasets>,
    at: Instant,
}

/// The state that all handlers and connections share.
pub(crate) struct Site {
    pub(crate) config: Config,
    pub(crate) monitor: Arc<dyn Monitor>,
    pub(crate) meters: Meters,
    pub(crate) cache: Cache,
    pub(crate) feeds: Feeds,
    pub(crate) rollups: Rollups,
    pub(crate) publishers: Publishers,
    pub(crate) permits: Arc<Permits>,
    pub(crate) files: Arc<TemporaryFiles>,
    pub(crate) cancellers: Cancellers,
    pub(crate) shared: Arc<Shared>,
    pub(crate) places: Places,
    rights: ReplicaRights,
    started: SetOnce<Start>,
}

impl Site {
    pub(crate) fn new(config: Config, monitor: Arc<dyn Monitor>) -> Self {
        let places = Places::within(config.spare_files);
        Self {
            monitor,
            meters: Meters::default(),
            cache: Cache::default(),
            feeds: Feeds::default(),
            rollups: Rollups::default(),
            publishers: Publishers::default(),
            permits: Arc::default(),
            files: Arc::new(TemporaryFiles::new(places.temporary_files(config.spare_files))),
            cancellers: Cancellers::default(),
            shared: Arc::new(Shared::within(config.cache_bytes)),
            places,
            rights: ReplicaRights::default(),
            started: SetOnce::new(),
            config,
        }
    }

    pub(crate) fn started(&self, parts: Started) {
        let root = parts.data.join("datasets");
        let datasets = Arc::new(Datasets::new(root, parts.reserve, self.config.reader_bytes));
        // The guard checks the right to read before a request is sent.
        let inside = Inside::new(Arc::clone(&parts.node), Caller::new("", Role::Reader));
        // Only the first call has an effect.
        let _ = self.started.set(Start { parts, inside, datasets, at: Instant::now() });
    }

    /// The parts of the node, once it has read its log.
    pub(crate) fn parts(&self) -> Option<&Started> {
        self.started.get().map(|start| &start.parts)
    }

    /// `http` or `https`: all nodes of a cluster use the same.
    pub(crate) fn scheme(&self) -> &'static str {
        if self.config.certificate.is_some() { "https" } else { "http" }
    }

    /// Sends requests to this node, once it has read its log.
    pub(crate) fn inside(&self) -> Result<&Inside, Refused> {
        Ok(&self.start()?.inside)
    }

    fn start(&self) -> Result<&Start, Refused> {
        let starting = || Refused::new(StatusCode::SERVICE_UNAVAILABLE, "the node reads its log");
        self.started.get().ok_or_else(starting)
    }

    /// The datasets that were sent to this node.
    pub(crate) fn datasets(&self) -> Result<Arc<Datasets>, Refused> {
        Ok(Arc::clone(&self.start()?.datasets))
    }

    /// The node's data folder.
    pub(crate) fn data(&self) -> Result<&Path, Refused> {
        Ok(&self.start()?.parts.data)
    }

    /// Asks this node.
    pub(crate) async fn ask(
        &self,
        request: ClientRequest,
    ) -> Result<(ClientResponse, Bytes), Refused> {
        Ok(self.inside()?.ask(request).await?)
    }

    /// What this node's replica of the catalog gives a caller. That needs no majority.
    pub(crate) async fn local_rights(&self, caller: &Caller) -> Result<StreamRights, Refused> {
        Ok(self.rights.read(self.inside()?, caller).await.map_err(ClientError::from)?)
    }

    /// Tells by a job's id and its keeper whether the role of a caller lets it look at the job. A stream may have another owner.
    pub(crate) async fn sight(
        &self,
        caller: &Caller,
    ) -> Result<impl Fn(JobId, &str) -> bool + use<>, Refused> {
        let rights = match caller.role {
            Role::Client => Some(self.local_rights(caller).await?),
            _ => None,
        };
        let caller = caller.clone();
        Ok(move |job, keeper: &str| {
            rights
                .as_ref()
                .and_then(|rights| rights.owns(job))
                .unwrap_or_else(|| caller.sees(keeper))
        })
    }

    /// The tokens. No new list arrives while this is held.
    pub(crate) fn access(&self) -> Result<watch::Ref<'_, Access>, Refused> {
        Ok(self.start()?.parts.access.borrow())
    }

    /// The tokens, unless they lack one that `has` looks for and that this node may yet learn of.
    pub(crate) fn access_with(
        &self,
        has: impl FnOnce(&Access) -> bool,
    ) -> Result<watch::Ref<'_, Access>, Refused> {
        let may_lack = self.start()?.parts.may_lack_tokens.load(Ordering::Acquire);
        let message =
            "this node has not got the tokens of all members yet: try again, or use another node";
        Some(self.access()?)
            .filter(|access| !may_lack || has(access))
            .ok_or_else(|| Refused::new(StatusCode::SERVICE_UNAVAILABLE, message))
    }

    /// The caller with this token; `None` if the token is not valid.
    pub(crate) fn holder(&self, token: &str) -> Result<Option<(Caller, Shown)>, Refused> {
        let parts = token.strip_prefix("cortado_").and_then(|rest| rest.split_once('_'));
        let parts =
            parts.and_then(|(id, secret)| Some((u64::from_str_radix(id, 16).ok()?, secret)));
        let access = self.access_with(|access| parts.is_none_or(|(id, _)| access.knows(id)))?;
        let holder = || {
            let (id, secret) = parts?;
            let known = valid_token(&access, id)?;
            // Compares the hash of a random secret, so the time of the comparison reveals nothing useful.
            let claim = match digest(&SHA256, secret.as_bytes()).as_ref() == known.hash {
                true => None,
                false => Some(Arc::new(Claim::verified(secret, known).filter(|claim| {
                    known.role == Role::Member && time_until(claim.expires_ms).is_some()
                })?)),
            };
            Some((Caller::new(&*known.name, known.role), Shown { id: Some(id), claim }))
        };
        Ok(holder())
    }

    /// The streams that a token with the role publisher names. Other tokens name none.
    pub(crate) fn streams_of(&self, token: &Shown) -> Vec<String> {
        let Some((id, parts)) = token.id.zip(self.parts()) else { return Vec::new() };
        let access = parts.access.borrow();
        access.scopes().get(&id).cloned().unwrap_or_default()
    }

    /// Ends when a token is revoked or expires; never without one. Returns false if the node stops first.
    pub(crate) async fn until_revoked(&self, token: &Shown) -> bool {
        let (Some(id), Some(started)) = (token.id, self.parts()) else {
            return std::future::pending().await;
        };
        let mut access = started.access.clone();
        let expiry = access.borrow().expiries().get(&id).copied();
        let expiry =
            expiry.into_iter().chain(token.claim.as_ref().map(|claim| claim.expires_ms)).min();
        let expired = async |unix_ms| {
            // The clock may be set meanwhile.
            while let Some(left) = time_until(unix_ms) {
                sleep(left.min(CLOCK_CHECK)).await;
            }
        };
        tokio::select! {
            // The sender lives as long as the node.
            revoked = access.wait_for(|access| access.token(id).is_none()) => revoked.is_ok(),
            Some(()) = OptionFuture::from(expiry.map(expired)) => true,
        }
    }

    /// The HTTP addresses of members.
    pub(crate) fn members(&self) -> Vec<String> {
        self.parts().map(|parts| addresses(&parts.views.borrow())).unwrap_or_default()
    }

    /// Whether a member answers HTTP at this address. A node that has just started gives its peers a moment
    /// to appear.
    pub(crate) async fn is_member(&self, address: &str) -> bool {
        let heard = async {
            let Start { parts, at, .. } = self.started.wait().await;
            let mut views = parts.views.clone();
            let is_known = |view: &View| addresses(view).iter().any(|known| known == address);
            matches!(timeout_at(*at + GREETING, views.wait_for(is_known)).await, Ok(Ok(_)))
        };
        timeout(2 * GREETING, heard).await.unwrap_or(false)
    }
}

/// The token with an id, unless it is revoked or has expired by this node's clock.
pub(crate) fn valid_token(access: &Access, id: u64) -> Option<&Token> {
    let is_valid = access.expiries().get(&id).is_none_or(|unix_ms| time_until(*unix_ms).is_some());
    access.token(id).filter(|_| is_valid)
}

/// `None` once a time has come.
fn time_until(unix_ms: u64) -> Option<Duration> {
    Duration::from_millis(unix_ms).checked_sub(terms::now()).filter(|left| !left.is_zero())
}

fn addresses(view: &View) -> Vec<String> {
    let addresses = view.members.iter().filter_map(|member| member.identity.http_addr);
    addresses.map(|addr| addr.to_string()).collect()
}
