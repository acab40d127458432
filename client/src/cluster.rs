//! A client's access to the cluster: the addresses to try, the members once one of them has
//! answered, one connection to each, and requests that move on to the next node when one does not
//! answer. All commands use it.

mod connections;
mod link;
mod race;
mod revocations;
mod sessions;

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::access::AccessRequest;
use cortado_protocol::client::{
    ANSWER_TIMEOUT, ClientRequest, ClientResponse, ClusterView, ErrorKind, MemberState, MemberView,
};
use cortado_protocol::limits::BATCH_TARGET_BYTES;
use cortado_protocol::rights::Caller;
use cortado_protocol::{Edge, JobId, NodeId};
use cortado_sdk::upload::{self, Link, Members};
use cortado_sdk::{Causes, NoAnswer, Reply, Requests};
use cortado_session::lock;
use cortado_stream::compaction::Contents;
use cortado_transport::Profile;
use futures_util::StreamExt;
use futures_util::future::{BoxFuture, join_all};
use futures_util::stream::FuturesUnordered;
use tokio::net::lookup_host;
use tokio::sync::OnceCell;
use tokio::time::Instant;

use crate::Error;
use crate::authorities::internal;
use connections::Connections;
pub(crate) use revocations::FILE as REVOKED_FILE;
use revocations::Revocations;

/// How long a node has to answer a request that it can answer alone: a short time, so that a dead
/// node is noticed soon.
const VIEW_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a node has to take a connection before the next one is tried.
const HEAD_START: Duration = Duration::from_millis(300);
/// Nodes that are asked for revocations before the first request: two, and a spare.
const WITNESSES: usize = 3;
/// Pause after no node answered, or after all answers were "not now".
const ROUND_PAUSE: Duration = Duration::from_millis(200);
/// How long the client tolerates refusals before it gives up: certificates may be about to change.
const REFUSED_FOR: Duration = Duration::from_secs(3);
/// How long a cluster may be silent before it counts as unreachable.
const DEFAULT_PATIENCE: Duration = Duration::from_secs(30);

/// How to reach the cluster.
#[derive(Clone, Debug, Default)]
pub struct Target {
    /// Profile directory.
    pub profile: Option<PathBuf>,
    /// Addresses instead of the profile's.
    pub addresses: Vec<String>,
    /// Whether nodes are reached at their own addresses, although the profile names others.
    pub own_addresses: bool,
    /// How long the cluster may be silent; `None` means 30 s.
    pub patience: Option<Duration>,
    /// Most bytes per second of an upload; `None` means no limit.
    pub upload_rate: Option<NonZeroU64>,
    /// Size of batches, for measurements; `None` means [`BATCH_TARGET_BYTES`]. A job can be resumed only with
    /// the size with which it began.
    pub batch_bytes: Option<usize>,
}

/// The nodes of a cluster, reached over QUIC with the profile's certificate. It opens connections
/// when needed and keeps them. Each call that asks the cluster fails with [`Error::Unreachable`] if no node answers
/// within [`Target::patience`].
pub struct Cluster {
    pub(crate) name: String,
    pub(crate) caller: Caller,
    seeds: Vec<String>,
    /// Addresses at which clients reach nodes, where they differ from the nodes' own.
    published: BTreeMap<NodeId, SocketAddr>,
    /// Whether the user gave no addresses, so that any node may be asked.
    any_node: bool,
    pub(crate) patience: Duration,
    upload_rate: Option<NonZeroU64>,
    pub(crate) batch_bytes: usize,
    connections: Connections,
    revocations: Revocations,
    /// The addresses that are asked for revocations, and whether they were.
    witnesses: Vec<String>,
    witnessed: OnceCell<()>,
    known: Mutex<Known>,
    /// What the parts of the stream that was read last have. Parts never change.
    pub(crate) parts: tokio::sync::Mutex<BTreeMap<(JobId, Edge), Arc<Contents>>>,
}

/// The known members.
#[derive(Default)]
struct Known {
    view: Option<ClusterView>,
    /// The node that answered last.
    last: Option<SocketAddr>,
}

impl Cluster {
    /// Reads the profile. Nothing is sent yet.
    ///
    /// # Errors
    /// [`Error::BadInput`] if no profile is given or it can't be used.
    pub fn new(target: &Target) -> Result<Self, Error> {
        let dir = target.profile.as_deref().ok_or_else(|| {
            Error::bad_input(
                "which cluster? Give its profile directory with --cluster or in CORTADO_CLUSTER \
                 (`cortado local up --dir DIR` makes one)",
            )
        })?;

        let profile = Profile::load(dir).map_err(internal)?;
        let tls = profile.tls().map_err(internal)?;
        let others = profile.addresses.iter().filter(|address| !target.addresses.contains(address));
        let witnesses = target.addresses.iter().chain(others).take(WITNESSES).cloned().collect();
        let seeds =
            if target.addresses.is_empty() { profile.addresses } else { target.addresses.clone() };
        if let Some(wrong) = seeds.iter().find(|seed| !cortado_transport::is_address(seed)) {
            return Err(Error::bad_input(format!("'{wrong}' is not host:port")));
        }
        Ok(Self {
            name: profile.cluster,
            caller: tls.caller().clone(),
            seeds,
            published: if target.own_addresses { BTreeMap::new() } else { profile.published },
            any_node: target.addresses.is_empty(),
            patience: target.patience.unwrap_or(DEFAULT_PATIENCE),
            upload_rate: target.upload_rate,
            batch_bytes: target.batch_bytes.unwrap_or(BATCH_TARGET_BYTES),
            revocations: Revocations::load(dir, tls.register())?,
            witnesses,
            witnessed: OnceCell::new(),
            connections: Connections::new(tls),
            known: Mutex::default(),
            parts: Default::default(),
        })
    }

    /// The cluster of a local folder.
    ///
    /// # Errors
    /// Like [`Cluster::new`].
    pub fn from_folder(dir: &Path) -> Result<Self, Error> {
        Self::new(&Target { profile: Some(dir.to_owned()), ..Target::default() })
    }

    /// The members in the view of any node, remembered for later requests. If that node does not
    /// see half of them or more, the others are asked too: the network may be cut, and that node
    /// may be on the smaller side.
    ///
    /// # Errors
    /// Like [`Cluster::request`].
    pub(crate) async fn view(&self) -> Result<ClusterView, Error> {
        let mut view = match self.ask(ClientRequest::Cluster).await? {
            (ClientResponse::Cluster(view), _) => self.seen(*view),
            _ => return Err(Error::unexpected()),
        };
        if self.any_node && 2 * alive(&view).count() <= view.members.len() {
            view = self.widest_view(view).await;
        }
        lock(&self.known).view = Some(view.clone());
        Ok(view)
    }

    /// The view of a node that `view` shows as down, if it has more live members than `view`; later
    /// requests go to that node first.
    async fn widest_view(&self, view: ClusterView) -> ClusterView {
        let missed = view.members.iter().filter(|member| member.state == MemberState::Down);
        let asked = join_all(missed.map(|member| async {
            let addr = member.client_addr;
            match self.ask_node(addr, &ClientRequest::Cluster, HEAD_START).await {
                Ok((ClientResponse::Cluster(view), _)) => Some((addr, self.seen(*view))),
                _ => None,
            }
        }));
        let answers = asked.await.into_iter().flatten();
        match answers.max_by_key(|(_, other)| alive(other).count()) {
            Some((addr, other)) if alive(&other).count() > alive(&view).count() => {
                lock(&self.known).last = Some(addr);
                other
            }
            _ => view,
        }
    }

    /// The view, with the addresses at which clients reach the nodes.
    fn seen(&self, mut view: ClusterView) -> ClusterView {
        for member in &mut view.members {
            let published = self.published.get(&member.id);
            if let Some(&published) = published.filter(|addr| **addr != member.client_addr) {
                self.connections.learn(published, member.id, member.client_addr);
                member.client_addr = published;
            }
        }
        view
    }

    /// Learns the revocations of two nodes, since a revoked node does not report itself. Silent nodes delay this only
    /// shortly: a client must work with the last node that is up.
    async fn ask_witnesses(&self) {
        if self.witnesses.len() < 2 {
            return;
        }
        let asked: FuturesUnordered<_> = self
            .witnesses
            .iter()
            .enumerate()
            .map(|(at, witness)| self.ask_witness(witness, at >= 2))
            .collect();
        let two = asked.filter_map(std::future::ready).take(2).count();
        let _ = tokio::time::timeout(HEAD_START, two).await;
    }

    async fn ask_witness(&self, witness: &str, is_spare: bool) -> Option<()> {
        if is_spare {
            // A node logs each handshake that is given up.
            tokio::time::sleep(HEAD_START / 2).await;
        }
        let addr = lookup_host(witness).await.ok()?.next()?;
        self.ask_node(addr, &ClientRequest::Cluster, VIEW_TIMEOUT).await.ok().map(drop)
    }

    /// Refuses the node with a certificate from now on, as do later users of the profile.
    pub(crate) fn bar(&self, certificate: u64) {
        self.revocations.add(&[certificate]);
        self.connections.drop_barred();
    }

    /// Whether the profile knows that a certificate opens nothing.
    pub(crate) fn is_barred(&self, certificate: u64) -> bool {
        self.revocations.has(certificate)
    }

    /// Whether a request revokes the certificate of this node. Such a node could confirm it, and tell nobody.
    fn revokes(&self, request: &ClientRequest, addr: SocketAddr) -> bool {
        matches!(request, ClientRequest::Access(AccessRequest::Revoke(certificate)) if self.connections.shows(addr, *certificate))
    }

    /// Sends a request to any node. It tries the next node when one does not answer, and asks again
    /// while the answer is "not now". Its future is large, so callers take the boxed one of [`Requests::ask`].
    ///
    /// # Errors
    /// The error that a node answers; [`Error::Unreachable`] if there was no other answer within
    /// the cluster's patience.
    async fn request(&self, request: &ClientRequest) -> Result<(ClientResponse, Bytes), Error> {
        self.witnessed.get_or_init(|| self.ask_witnesses()).await;
        let deadline = Instant::now() + self.patience;
        let timeout = answer_timeout(request);
        let mut silence = Causes::default();
        let mut said = None;
        loop {
            // A dead node does not answer a dial. So nodes that take a connection at once are asked
            // first; the others get more time only if none of these answers.
            let candidates = self.candidates(&mut silence).await;
            let mut turns: VecDeque<_> = candidates.into_iter().map(|addr| (addr, true)).collect();
            let mut heard = false;
            while let Some((addr, at_once)) = turns.pop_front() {
                let left = deadline.saturating_duration_since(Instant::now());
                if left.is_zero() || (heard && !at_once) {
                    break;
                }
                let asks_view = matches!(request, ClientRequest::Cluster);
                if at_once && !self.is_awake(addr, left, asks_view).await {
                    turns.push_back((addr, false));
                    continue;
                }
                let answer = self.ask_node(addr, request, timeout.min(left));
                let answer = tokio::select! {
                    answer = answer => answer,
                    silence = self.silence_of(addr), if at_once && !asks_view => Err(silence),
                };
                match answer {
                    Ok((ClientResponse::Error(error), _)) => {
                        lock(&self.known).last = Some(addr);
                        if error.kind != ErrorKind::Unavailable {
                            return Err(error.into());
                        }
                        heard = true;
                        said = Some(error.message);
                    }
                    Ok(answer) => {
                        lock(&self.known).last = Some(addr);
                        return Ok(answer);
                    }
                    Err(error) => {
                        lock(&self.known).last.take_if(|last| *last == addr);
                        silence.add(addr, &error);
                    }
                }
            }
            if heard {
                silence = Causes::default();
            }
            self.end_round(deadline, &silence, said.as_deref()).await?;
        }
    }

    /// Pauses after a round in which no node has served, or gives up. What a node has `said` is a better reason than
    /// the causes of silence.
    async fn end_round(
        &self,
        deadline: Instant,
        causes: &Causes,
        said: Option<&str>,
    ) -> Result<(), Error> {
        upload::Port::check_refusals(self, causes)?;
        if Instant::now() + ROUND_PAUSE >= deadline {
            return Err(self.unreachable(said.unwrap_or(&causes.to_string())));
        }
        tokio::time::sleep(ROUND_PAUSE).await;
        Ok(())
    }

    /// Sends a request whose only answer is that it is accepted.
    pub(crate) async fn demand(&self, request: ClientRequest) -> Result<(), Error> {
        match self.ask(request).await?.0 {
            ClientResponse::Accepted => Ok(()),
            _ => Err(Error::unexpected()),
        }
    }

    /// Asks one node, once.
    ///
    /// # Errors
    /// If it does not answer within `timeout`.
    pub(crate) async fn ask_node(
        &self,
        addr: SocketAddr,
        request: &ClientRequest,
        timeout: Duration,
    ) -> Result<(ClientResponse, Bytes), NoAnswer> {
        let exchange = async {
            let (mut writer, mut reader) = self.connections.open_stream(addr).await?;
            if self.revokes(request, addr) {
                return Err(NoAnswer::new(
                    "the node has this certificate, so another node must revoke it",
                ));
            }
            writer.write(request.encode()).await.map_err(NoAnswer::new)?;
            writer.finish();
            let answer = reader.message::<ClientResponse>().await.map_err(NoAnswer::new)?;
            answer.ok_or_else(|| NoAnswer::new("the node closed the stream without an answer"))
        };
        match tokio::time::timeout(timeout, exchange).await {
            Ok(Ok((response, tail))) => {
                if matches!(response, ClientResponse::Cluster(_)) && self.revocations.learn(&tail) {
                    self.connections.drop_barred();
                }
                Ok((response, tail))
            }
            Ok(Err(error)) => {
                let error = self.connections.refusal(addr).unwrap_or(error);
                // The next request uses a new connection.
                self.connections.drop(addr);
                Err(error)
            }
            Err(_) => {
                self.connections.drop(addr);
                Err(NoAnswer::silence(format!("no answer within {:.1} s", timeout.as_secs_f32())))
            }
        }
    }

    /// Whether there is a connection to the node, or the node takes one at once. A node that did
    /// not give the last answer must also answer with its view: a node whose event loop stands
    /// still takes connections too, and an ill node would wait for other nodes in vain.
    async fn is_awake(&self, addr: SocketAddr, left: Duration, asks_view: bool) -> bool {
        let dial = self.connections.get(addr);
        if !matches!(tokio::time::timeout(HEAD_START.min(left), dial).await, Ok(Ok(_))) {
            return false;
        }
        asks_view
            || lock(&self.known).last == Some(addr)
            || self.check(addr, VIEW_TIMEOUT.min(left)).await.is_ok()
    }

    /// Checks that a node answers in time, and does not say that it is ill.
    async fn check(&self, addr: SocketAddr, timeout: Duration) -> Result<(), NoAnswer> {
        let (response, _) = self.ask_node(addr, &ClientRequest::Cluster, timeout).await?;
        let ClientResponse::Cluster(view) = response else { return Ok(()) };
        let is_ill =
            |member: &MemberView| member.id == view.answered_by && member.state == MemberState::Ill;
        match view.members.iter().any(is_ill) {
            true => Err(NoAnswer::silence("the node says that it is ill")),
            false => Ok(()),
        }
    }

    /// Waits until a node answers no more. A request may take long, for example while a job ends, and
    /// its node may die meanwhile; the connection alone shows that only after its idle time.
    pub(crate) async fn silence_of(&self, addr: SocketAddr) -> NoAnswer {
        loop {
            tokio::time::sleep(VIEW_TIMEOUT).await;
            if let Err(silence) = self.check(addr, VIEW_TIMEOUT).await {
                return silence;
            }
        }
    }

    /// The nodes to ask, in order: the one that answered last unless it is ill, live members, the
    /// others, the given addresses. An ill node may answer, but would wait for other nodes in vain.
    async fn candidates(&self, causes: &mut Causes) -> Vec<SocketAddr> {
        let mut candidates: Vec<SocketAddr> = Vec::new();
        {
            let known = lock(&self.known);
            let mut members: Vec<_> = known.view.iter().flat_map(|view| &view.members).collect();
            let is_ill = |addr: &SocketAddr| {
                let mut ill = members.iter().filter(|member| member.state == MemberState::Ill);
                ill.any(|member| member.client_addr == *addr)
            };
            candidates.extend(known.last.filter(|last| !is_ill(last)));
            members.sort_by_key(|member| match member.state {
                MemberState::Alive | MemberState::Draining => 0,
                MemberState::Ill => 1,
                MemberState::Down => 2,
            });
            candidates.extend(members.into_iter().map(|member| member.client_addr));
        }
        // Names are resolved each time, so that a client finds a node at its new address.
        for seed in &self.seeds {
            match lookup_host(seed.as_str()).await {
                Ok(found) => candidates.extend(found),
                Err(error) => causes.add(seed, &NoAnswer::new(error)),
            }
        }
        let mut seen = std::collections::HashSet::new();
        candidates.retain(|addr| seen.insert(*addr));
        candidates
    }

    /// Tells the nodes that this client is done. Call it before the process ends: otherwise they keep its
    /// connections for ten seconds, and count them against its limit. A later request connects again.
    pub async fn close(&self) {
        self.connections.close().await;
    }

    /// Where a member takes clients, by the last [`Cluster::view`].
    fn address_of(&self, node: NodeId) -> Option<SocketAddr> {
        let known = lock(&self.known);
        let member = known.view.as_ref()?.members.iter().find(|member| member.id == node)?;
        Some(member.client_addr)
    }
}

impl Requests for Cluster {
    fn ask(&self, request: ClientRequest) -> Reply<'_, (ClientResponse, Bytes)> {
        Box::pin(async move { self.request(&request).await })
    }

    fn caller(&self) -> &Caller {
        &self.caller
    }

    fn patience(&self) -> Duration {
        self.patience
    }

    fn cluster_view(&self) -> Reply<'_, ClusterView> {
        Box::pin(self.view())
    }

    fn unreachable(&self, reason: &str) -> cortado_sdk::Error {
        Error::unreachable(format!(
            "cluster '{}' can't be reached ({} s without success): {reason}. It is safe to try \
             again",
            self.name,
            self.patience.as_secs()
        ))
    }
}

impl upload::Port for Cluster {
    fn recipients(&self) -> Reply<'_, Members> {
        Box::pin(async {
            let view = self.view().await?;
            let in_state = |state| {
                let members = view.members.iter().filter(|member| member.state == state);
                members.map(|member| member.id).collect()
            };
            let (alive, down) = (in_state(MemberState::Alive), in_state(MemberState::Down));
            Ok(Members { alive, down, replicas: view.replicas.into() })
        })
    }

    fn carry(&self, link: Link) -> BoxFuture<'_, Result<(), NoAnswer>> {
        Box::pin(async move {
            let addr =
                self.address_of(link.node).ok_or_else(|| NoAnswer::silence("it has left"))?;
            let carried = link::carry(&self.connections, addr, link).await;
            // Under TLS 1.3 a refusal comes after the handshake.
            carried.map_err(|cause| self.connections.refusal(addr).unwrap_or(cause))
        })
    }

    fn abandon(&self, node: NodeId) {
        if let Some(addr) = self.address_of(node) {
            self.connections.drop(addr);
        }
    }

    fn upload_rate(&self) -> Option<NonZeroU64> {
        self.upload_rate
    }

    fn check_refusals(&self, causes: &Causes) -> Result<(), Error> {
        let Some(refusal) = causes.refused_for(REFUSED_FOR) else { return Ok(()) };
        let name = &self.name;
        Err(Error::unreachable(format!(
            "cluster '{name}' refuses this client, or this client it: {refusal}"
        )))
    }
}

/// The members that a view shows as alive.
fn alive(view: &ClusterView) -> impl Iterator<Item = &MemberView> {
    view.members.iter().filter(|member| member.state == MemberState::Alive)
}

/// How long a node has to answer a request.
fn answer_timeout(request: &ClientRequest) -> Duration {
    match request {
        ClientRequest::Cluster => VIEW_TIMEOUT,
        ClientRequest::Status { wait_ms, .. } => {
            ANSWER_TIMEOUT + Duration::from_millis(u64::from(*wait_ms))
        }
        _ => ANSWER_TIMEOUT,
    }
}
