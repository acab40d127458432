//! The transaction of a session: one version of the catalog with what has changed in it, the blocks and the events that
//! wait for the commit, and the way to the cluster. It begins when a statement first needs a name.

pub(crate) mod attempts;
mod commit;
mod entries;
mod events;
mod grouped;
mod inline;
mod keys;
pub(crate) mod links;
mod moment;
mod names;
mod notes;
mod private;
pub(crate) mod relation;
pub(crate) mod rights;
mod snapshots;
mod standstill;
pub(crate) mod stored_snapshot;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cortado_engine::blocks::Blocks;
use cortado_engine::sql::{NamedQuery, SqlState};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Keys, NameId, Object, Objects};
use cortado_protocol::client::MemberState;
use cortado_protocol::job::JobStatus;
use cortado_protocol::part::{PartId, PartKind};
use cortado_protocol::stream::StreamStatus;
use cortado_protocol::time::ClusterTime;
use cortado_protocol::view::{LookUp, Page, Snapshot};
use cortado_sdk::Error;
use cortado_sdk::ambient::Reading;
use cortado_sdk::clock::cluster_time;

use crate::remote::Remote;
use crate::shared::Reach;
use crate::shared::draft::{Member, Saved};
use crate::shared::group::Fate;
use crate::streams::lines::NewEvents;
use crate::tables::Listed;
use crate::tables::{CatalogTransaction, Table, TemporaryTables, definition_of};
use crate::views::directory::Directory;
use crate::views::named::NamedStream;
use crate::{Listener, Port, Shared, local, terms};
use cortado_rights::Access;

/// The time before a statement looks again whether the catalog has a leader.
const LEADER_PAUSE: Duration = Duration::from_millis(100);

/// The present transaction of a session, and what the earlier ones have left in this process.
pub(crate) struct Transaction {
    remote: Option<Remote>,
    shared: Arc<Shared>,
    /// The objects of a session without a cluster.
    kept: Vec<Object>,
    /// The blocks that no cluster has.
    blocks: Blocks,
    /// The temporary tables after the last commit.
    temporary: TemporaryTables,
    /// The blocks of temporary tables and of system relations. Only copies of them leave this process.
    private: Blocks,
    /// What it has read and changed of the catalog.
    catalog: Option<CatalogTransaction>,
    /// What it has written to each stream, and had before the present statement.
    events: BTreeMap<JobId, NewEvents>,
    visible: BTreeMap<JobId, NewEvents>,
    /// What it knows while it runs on the draft of a group.
    member: Option<Member>,
    /// The group whose commit has its changes.
    joined: Option<Arc<Fate>>,
    /// Whether a statement was too large for a brief plan.
    has_stages: bool,
    /// The cuts at which it reads streams.
    pins: BTreeMap<JobId, Arc<Snapshot>>,
    /// The streams that were ahead of an earlier attempt.
    contended: BTreeMap<JobId, NamedStream>,
    /// Those that the session has read since its last `BEGIN`.
    busy: BTreeMap<JobId, NamedStream>,
    /// Whether commits have spoiled an earlier standstill.
    is_restless: bool,
    /// The value of `now()`.
    now: Reading,
    /// That of the caller's derived token.
    pub(crate) subject: Option<String>,
    sight: Sight,
    /// See [`Transaction::veil`].
    is_veiled: bool,
    /// Whether the statement computes with rows that its caller may not read.
    hides_rows: bool,
}

/// What a statement has seen since it began.
#[derive(Default)]
struct Sight {
    /// The rights of the caller, or of the principal for whom it looks a name up.
    access: Option<Access>,
    /// Whether the transaction's list was confirmed after the statement began.
    is_fresh: bool,
    /// The snapshot for keys of a view that the statement has begun with. It goes with the list, if there is one.
    cut: Option<(NameId, Arc<Snapshot>)>,
    /// The first page of a look-up in that snapshot.
    page: Option<(Arc<Snapshot>, (LookUp, Page))>,
}

impl Transaction {
    /// See [`Port::leave_connection`].
    pub(crate) async fn leave_connection(&mut self) {
        if let Some(port) = self.port().filter(|port| port.is_on_connection()) {
            port.leave_connection().await;
        }
    }

    pub(crate) fn new(remote: Option<Remote>, shared: Arc<Shared>) -> Self {
        let (kept, blocks, temporary, private, catalog, events) = Default::default();
        let (visible, pins, contended, busy, is_restless) = Default::default();
        Self {
            subject: None,
            sight: Sight::default(),
            is_veiled: false,
            hides_rows: false,
            member: None,
            joined: None,
            has_stages: false,
            visible,
            pins,
            contended,
            busy,
            is_restless,
            remote,
            shared,
            kept,
            blocks,
            temporary,
            private,
            catalog,
            events,
            now: Reading::now(),
        }
    }

    /// Forgets the transaction, and takes the time of the next one.
    pub(crate) fn begin_next(&mut self) {
        self.end();
        (self.contended, self.is_restless) = Default::default();
        self.now = Reading::now();
    }

    /// The value of `now()`. It has whole milliseconds, like an event's time of arrival.
    pub(crate) const fn now(&self) -> Duration {
        Duration::from_millis(self.now.shown.as_millis() as u64)
    }

    /// The time of the cluster, or that of this process if it has none.
    pub(crate) async fn time(&mut self) -> Result<ClusterTime, Error> {
        match self.port() {
            Some(port) => cluster_time(&*port).await,
            None => Ok(ClusterTime::of(terms::now().as_millis() as u64, [], 1)),
        }
    }

    /// The time since the Unix epoch by which things may expire: this process's clock and the cluster's have passed it.
    pub(crate) async fn passed(&mut self) -> Result<Duration, Error> {
        Ok(Duration::from_millis(self.time().await?.passed_ms().unwrap_or(0)).min(terms::now()))
    }

    /// Fails if its times come from the clock of a node that is far from the others.
    pub(crate) async fn check_clock(&mut self) -> Result<(), Error> {
        let now = self.now;
        self.remote()?.port.check_clock(now).await
    }

    /// Forgets what an earlier statement has seen of the cluster.
    pub(crate) fn begin_statement(&mut self) {
        self.sight = Sight::default();
        if self.is_in_group() {
            return;
        }
        self.visible.clone_from(&self.events);
        self.remote.iter_mut().for_each(Remote::begin_statement);
    }

    /// From now on, a cancellation meets no commit of the statement.
    pub(crate) fn end_statement(&mut self) {
        (self.joined, self.is_veiled, self.hides_rows) = (None, false, false);
        self.remote.iter_mut().for_each(|remote| remote.catalog.has_sent = false);
    }

    /// Cancels the job of a statement that was given up. Returns the state of that job.
    pub(crate) async fn cancel(&mut self) -> Result<Option<JobStatus>, Error> {
        if self.joined.take().is_some_and(|group| !group.abandon()) {
            self.remote()?.catalog.has_sent = true;
        }
        match self.cluster() {
            None => Ok(None),
            Some(remote) => remote.cancel().await,
        }
    }

    /// The caches and the rounds of this process.
    pub(crate) const fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }

    /// The cluster, if there is one.
    pub(crate) const fn cluster(&mut self) -> Option<&mut Remote> {
        self.remote.as_mut()
    }

    /// The way to the cluster, if there is one.
    pub(crate) fn port(&self) -> Option<Arc<dyn Port>> {
        self.remote.as_ref().map(|remote| Arc::clone(&remote.port))
    }

    /// The cluster, for a statement about streams.
    pub(crate) fn remote(&mut self) -> Result<&mut Remote, Error> {
        self.cluster().ok_or_else(|| Error::bad_input(
            "streams and their views need a cluster: start one with `cortado local up --dir DIR`, and name it \
             with --cluster DIR"))
    }

    /// The way to the cluster, and its streams.
    pub(crate) async fn streams(&mut self) -> Result<(Arc<dyn Port>, Directory), Error> {
        let access = self.access().await?;
        let remote = self.remote()?;
        Ok((Arc::clone(&remote.port), Directory::new(access, remote.names().await?)))
    }

    /// Waits at a stream's read barrier. Returns its state without any rows; `None` if it was dropped.
    pub(crate) async fn barrier(
        &mut self,
        stream: &NamedStream,
        listener: &dyn Listener,
    ) -> Result<Option<Arc<Snapshot>>, Error> {
        let Remote { port, shared, .. } = self.remote()?;
        crate::remote::snapshots::take(&**port, shared, stream, &[], &Reach::Times(0..0), listener)
            .await
    }

    /// Waits at a stream's read barrier. Returns the time before which its events are retired, and its status.
    async fn after_barrier(
        &mut self,
        stream: &NamedStream,
    ) -> Result<(Option<i64>, StreamStatus), Error> {
        let from_ms = self.barrier(stream, &()).await?.and_then(|snapshot| snapshot.from_ms);
        let status = cortado_sdk::streams::status(&*self.remote()?.port, stream.job()).await?;
        Ok((from_ms.max(status.retired_ms()), status))
    }

    /// The owner of what the session creates.
    pub(crate) fn me(&self) -> String {
        self.remote.as_ref().map_or(local::OWNER, |remote| &remote.port.caller().name).to_owned()
    }

    /// The slots of new work.
    pub(crate) async fn slots(&mut self) -> Result<u8, Error> {
        match self.cluster() {
            Some(remote) => Ok(remote.terms().await?.slots),
            None => Ok(local::SLOTS),
        }
    }

    /// Its version of the catalog, which the first call lists.
    pub(crate) async fn catalog(&mut self) -> Result<&mut CatalogTransaction, Error> {
        match (&self.catalog, &self.remote) {
            (Some(_), _) => {}
            (None, Some(_)) => Box::pin(self.begin_moment()).await?,
            (None, None) => {
                self.begin_at(Objects { objects: self.kept.clone(), ..Objects::default() }.into())
            }
        }
        Ok(self.catalog.get_or_insert_default())
    }

    fn begin_at(&mut self, listed: Listed) {
        self.catalog.insert(CatalogTransaction::new(listed)).temporary = self.temporary.clone();
        (self.sight.is_fresh, self.sight.cut) = (true, None);
    }

    pub(crate) async fn save(&mut self) -> Result<Saved, Error> {
        let catalog = self.catalog().await?.clone();
        Ok(Saved(catalog, [self.blocks.clone(), self.private.clone()], self.events.clone()))
    }

    pub(crate) fn rewind(&mut self, Saved(earlier, blocks, events): Saved) {
        let catalog = self.catalog.take().unwrap_or_default().rewound(earlier);
        self.adopt(Saved(catalog, blocks, events));
    }

    fn adopt(&mut self, Saved(catalog, blocks, events): Saved) {
        (self.catalog, [self.blocks, self.private], self.events) = (Some(catalog), blocks, events);
        self.sight = Sight::default();
    }

    /// Whether W nodes are there to keep a result. The transaction's list often tells that without another request.
    pub(crate) async fn can_keep(&mut self) -> Result<bool, Error> {
        let is_alone = self.catalog.as_ref().map(CatalogTransaction::is_provisional);
        let remote = self.remote()?;
        Ok(match (remote.terms().await?.durability.min_copies, is_alone) {
            (1, _) | (2, Some(false)) => true,
            (_, Some(true)) => false,
            (needed, _) => {
                let members = remote.port.formed_view().await?.members;
                members.iter().filter(|member| member.state != MemberState::Down).count()
                    >= needed.into()
            }
        })
    }

    /// The version of the transaction, for a job that commits without it. The catalog takes that version for the state
    /// that the job has seen, so the statement begins again if its list had no leader.
    pub(crate) async fn confirmed_version(&mut self) -> Result<u64, Error> {
        self.check_alone()?;
        let transaction = self.catalog().await?;
        if !transaction.is_provisional() {
            return Ok(transaction.version());
        }
        tokio::time::sleep(LEADER_PAUSE).await;
        let message = "the catalog has no leader, so nothing was stored; see `cortado nodes`. It is safe to try again";
        Err(Error::Unreachable(SqlState::SERIALIZATION.with(message)))
    }

    /// Whether it has a cluster, and no temporary table hides a name there.
    pub(crate) fn takes_brief_plans(&self) -> bool {
        let may_compute = |remote: &Remote| {
            self.is_in_group()
                || !remote.port.caller().name.is_empty() && !remote.port.prefers_nodes()
        };
        self.temporary().objects().len() == 0 && self.remote.as_ref().is_some_and(may_compute)
    }

    /// Whether it has its version of the catalog.
    pub(crate) const fn has_listed(&self) -> bool {
        self.catalog.is_some()
    }

    pub(crate) const fn note_stages(&mut self) {
        self.has_stages = true;
    }

    /// An id for a new object, or for new parts.
    pub(crate) async fn new_id(&mut self) -> Result<PartId, Error> {
        let version = self.catalog().await?.version();
        Ok(PartId { version, kind: PartKind::Writer, creates: false, random: terms::random() })
    }

    /// An object with its content. The transaction depends on these of its rows.
    pub(crate) async fn object(&mut self, id: JobId, rows: &Keys) -> Result<Object, Error> {
        self.catalog().await?.read(id, rows);
        self.completed(id).await.cloned()
    }

    /// The same, without that dependency.
    async fn completed(&mut self, id: JobId) -> Result<&Object, Error> {
        let is_brief =
            self.catalog().await?.object(id).is_some_and(|object| object.content.is_none());
        if let Some(remote) = self.cluster().filter(|_| is_brief) {
            let later = remote.catalog.list_with(id).await?;
            self.catalog().await?.complete(&later);
        }
        let object = self.catalog().await?.object(id);
        object.filter(|object| object.content.is_some()).ok_or_else(Error::stale)
    }

    /// The table with an id. The transaction depends on these of its rows.
    pub(crate) async fn table(&mut self, id: JobId, rows: &Keys) -> Result<Table, Error> {
        let object = self.object(id, rows).await?;
        self.table_of(&object).await
    }

    /// Reads an object that has its content.
    pub(crate) async fn table_of(&mut self, object: &Object) -> Result<Table, Error> {
        let loads = match self.cluster() {
            Some(remote) => remote.describe(object).await?,
            None => Vec::new(),
        };
        let temporary = self.temporary().get(object.id).map(|(_, on_commit)| on_commit);
        let definitions = &self.shared.definitions;
        let known = definitions.get(&object.id).filter(|known| known.is_of(object));
        let (is_new, table) = (known.is_none(), Table::read(object, &loads, known)?);
        if let Some(new) = table.parsed.as_ref().filter(|_| is_new) {
            definitions.insert(table.id, Arc::clone(new), 3 * table.content.definition.len());
        }
        Ok(Table { temporary, ..table })
    }

    /// The plain view with an id.
    pub(crate) async fn query(&mut self, id: JobId) -> Result<NamedQuery, Error> {
        definition_of(&self.object(id, &Keys::NONE).await?)
    }

    /// See [`Port::enter_slow_queue`].
    pub(crate) async fn enter_slow_queue(&self) -> Result<(), Error> {
        match &self.remote {
            Some(remote) => remote.port.enter_slow_queue().await,
            None => Ok(()),
        }
    }
}
