//! Where a session's jobs run and its tables are kept, and the transaction in which it sees them.

mod committing;
mod entries;
mod names;
mod private;
mod snapshots;

use std::sync::Arc;
use std::time::Duration;

use cortado_engine::blocks::Blocks;
use cortado_engine::sql::{NamedQuery, SqlState};
use cortado_protocol::catalog::{Object, Objects, Stripes};
use cortado_protocol::client::MemberState;
use cortado_protocol::part::{PartId, PartKind};
use cortado_protocol::{JobId, Rules};

use crate::error::Error;
use crate::files::Options;
use crate::job::{Done, Job, Purpose};
use crate::listener::{Event, Listener};
use crate::port::Port;
use crate::remote::Remote;
use crate::tables::{Table, TemporaryTables, Transaction, definition_of};
use crate::views::directory::Directory;
use crate::{local, rejects, terms};

/// The time before a statement looks again whether the catalog has a leader.
const LEADER_PAUSE: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(crate) struct Backend {
    remote: Option<Remote>,
    /// The objects of a session without a cluster.
    kept: Vec<Object>,
    /// The blocks that no cluster has.
    blocks: Blocks,
    /// The temporary tables after the last commit.
    temporary: TemporaryTables,
    /// The blocks of temporary tables and of system relations. Only copies of them leave this process.
    private: Blocks,
    /// It begins when a statement first needs a name.
    transaction: Option<Transaction>,
}

/// A transaction with its blocks, as it was at a savepoint.
#[derive(Clone)]
pub(crate) struct Saved(Transaction, [Blocks; 2]);

impl Backend {
    pub(crate) fn on(remote: Remote) -> Self {
        Self { remote: Some(remote), ..Self::default() }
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
        self.cluster().ok_or_else(|| Error::BadInput(
            "streams and their views need a cluster: start one with `cortado local up --dir DIR`, and name it \
             with --cluster DIR".to_owned()))
    }

    /// The way to the cluster, and its streams.
    pub(crate) async fn streams(&mut self) -> Result<(Arc<dyn Port>, Arc<Directory>), Error> {
        self.transaction().await?;
        let remote = self.remote()?;
        Ok((Arc::clone(&remote.port), remote.directory().await?))
    }

    /// The owner of what the session creates.
    pub(crate) fn me(&self) -> String {
        self.remote.as_ref().map_or(local::OWNER, |remote| &remote.port.caller().name).to_owned()
    }

    /// The slots and the rules of new work.
    pub(crate) async fn terms(&mut self) -> Result<(u8, Rules), Error> {
        match self.cluster() {
            Some(remote) => remote.terms().await.map(|terms| (terms.slots, terms.rules)),
            None => Ok((local::SLOTS, Rules::NEWEST)),
        }
    }

    pub(crate) async fn rules(&mut self) -> Result<Rules, Error> {
        Ok(self.terms().await?.1)
    }

    pub(crate) async fn transaction(&mut self) -> Result<&mut Transaction, Error> {
        let listed = match (self.transaction.take(), &mut self.remote) {
            (Some(transaction), _) => return Ok(self.transaction.insert(transaction)),
            (None, Some(remote)) => remote.begin().await?,
            (None, None) => Objects { objects: self.kept.clone(), ..Objects::default() }.into(),
        };
        let mut transaction = Transaction::new(listed);
        transaction.temporary = self.temporary.clone();
        Ok(self.transaction.insert(transaction))
    }

    pub(crate) async fn save(&mut self) -> Result<Saved, Error> {
        Ok(Saved(self.transaction().await?.clone(), [self.blocks.clone(), self.private.clone()]))
    }

    pub(crate) fn rewind(&mut self, Saved(earlier, blocks): Saved) {
        self.transaction = Some(self.transaction.take().unwrap_or_default().rewound(earlier));
        [self.blocks, self.private] = blocks;
    }

    pub(crate) async fn has_catalog(&mut self) -> Result<bool, Error> {
        self.transaction().await?;
        Ok(self.remote.as_ref().is_none_or(|remote| remote.catalog.has_begun()))
    }

    /// Refuses what a cluster can't do before its catalog has begun.
    pub(crate) async fn require_catalog(&mut self) -> Result<(), Error> {
        let message = "this statement needs the catalog, which begins once all nodes run this release; see `cortado nodes`";
        self.has_catalog()
            .await?
            .then_some(())
            .ok_or_else(|| Error::coded(SqlState::UNSUPPORTED, message))
    }

    /// Whether W nodes are there to keep a result. The transaction's list often tells that without another request.
    pub(crate) async fn can_keep(&mut self) -> Result<bool, Error> {
        let is_alone = self.transaction.as_ref().map(Transaction::is_provisional);
        let remote = self.remote()?;
        Ok(match (remote.terms().await?.durability.min_copies, is_alone) {
            (1, _) | (2, Some(false)) => true,
            (_, Some(true)) => false,
            (needed, _) => {
                let members = remote.port.terms().await?.0.members;
                members.iter().filter(|of| of.state != MemberState::Down).count() >= needed.into()
            }
        })
    }

    /// The version of the transaction, for a job that commits without it. The catalog takes that version for the state
    /// that the job has seen, so the statement begins again if its list had no leader.
    pub(crate) async fn confirmed_version(&mut self) -> Result<u64, Error> {
        let transaction = self.transaction().await?;
        if !transaction.is_provisional() {
            return Ok(transaction.version());
        }
        tokio::time::sleep(LEADER_PAUSE).await;
        let message = "the catalog has no leader, so nothing was stored; see `cortado nodes`. It is safe to try again";
        Err(Error::Unreachable(SqlState::SERIALIZATION.tag(message)))
    }

    /// An id for a new object, or for new parts.
    pub(crate) async fn new_id(&mut self) -> Result<PartId, Error> {
        let version = self.transaction().await?.version();
        Ok(PartId { version, kind: PartKind::Writer, creates: false, random: terms::random() })
    }

    /// An object with its content. The transaction depends on these of its rows.
    pub(crate) async fn object(&mut self, id: JobId, rows: Stripes) -> Result<Object, Error> {
        let is_brief = self.transaction().await?.object(id).is_some_and(|of| of.content.is_none());
        if let Some(remote) = self.cluster().filter(|_| is_brief) {
            let later = remote.catalog.list_with(id).await?;
            self.transaction().await?.complete(&later);
        }
        let transaction = self.transaction().await?;
        transaction.read(id, rows);
        transaction.object(id).filter(|of| of.content.is_some()).cloned().ok_or_else(Error::stale)
    }

    /// The same as a table.
    pub(crate) async fn table(&mut self, id: JobId, rows: Stripes) -> Result<Table, Error> {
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
        Ok(Table { temporary, ..Table::of(object, &loads)? })
    }

    /// The plain view with an id.
    pub(crate) async fn query(&mut self, id: JobId) -> Result<NamedQuery, Error> {
        definition_of(&self.object(id, Stripes::NONE).await?)
    }

    /// See [`Port::lengthen`].
    pub(crate) async fn lengthen(&self) -> Result<(), Error> {
        match &self.remote {
            Some(remote) => remote.port.lengthen().await,
            None => Ok(()),
        }
    }

    /// Runs a job to its end.
    pub(crate) async fn run(
        &mut self,
        job: Job,
        purpose: Purpose,
        options: &Options,
        listener: &dyn Listener,
    ) -> Result<Done, Error> {
        self.lengthen().await?;
        let read = job.prepared.plan.wanted_blocks();
        self.send(read.iter().map(|(wanted, _)| wanted.part).collect()).await?;
        let done = match self.cluster() {
            None => {
                let blocks = self.own_blocks(&job.prepared.plan);
                local::run(job, blocks, options, listener).await?
            }
            Some(remote) => remote.run(&job, purpose, listener).await?,
        };
        if !matches!(purpose, Purpose::Transient { keeps: false, .. }) {
            rejects::tell(&done.receipt, listener);
            listener.tell(Event::Done { job: done.job, receipt: &done.receipt });
        }
        Ok(done)
    }

    /// Starts a job, and leaves it to the cluster.
    pub(crate) async fn detach(
        &mut self,
        job: &Job,
        purpose: Purpose,
        listener: &dyn Listener,
    ) -> Result<JobId, Error> {
        Ok(self.remote()?.start(job, purpose, listener).await?.job)
    }
}
