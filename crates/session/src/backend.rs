//! Where a session's jobs run and its tables are kept.

use std::sync::Arc;

use cortado_engine::sql::StoredTable;
use cortado_protocol::{JobId, Rules};

use crate::job::{Done, Job, Purpose};
use crate::kind::Kind;
use crate::listener::{Event, Listener};
use crate::local::Local;
use crate::port::Port;
use crate::remote::Remote;
use crate::views::directory::{Directory, NamedView};
use crate::{Error, rejects};

pub(crate) enum Backend {
    Local(Local),
    Remote(Remote),
}

impl Backend {
    /// The names of the stored tables, in order.
    pub(crate) async fn table_names(&mut self) -> Result<Vec<String>, Error> {
        match self {
            Self::Local(local) => Ok(local.tables.keys().cloned().collect()),
            Self::Remote(remote) => remote.table_names().await,
        }
    }

    /// The names of all tables, streams and views.
    pub(crate) async fn names(&mut self) -> Result<Vec<String>, Error> {
        let mut names = self.table_names().await?;
        if let Self::Remote(remote) = self {
            let directory = remote.directory().await?;
            names.extend(directory.streams().into_iter().map(|stream| stream.name));
            names.extend(directory.views().await?.iter().map(NamedView::name));
        }
        Ok(names)
    }

    /// What has a name.
    pub(crate) async fn kind_of(&mut self, name: &str) -> Result<Option<Kind>, Error> {
        match self {
            Self::Local(local) => Ok(local.tables.contains_key(name).then_some(Kind::Table)),
            Self::Remote(remote) => remote.kind_of(name).await,
        }
    }

    /// The rules of a new job.
    pub(crate) async fn rules(&mut self) -> Result<Rules, Error> {
        match self {
            Self::Local(_) => Ok(Rules::NEWEST),
            Self::Remote(remote) => Ok(remote.terms().await?.1),
        }
    }

    /// The way to the cluster, if there is one.
    pub(crate) fn port(&self) -> Option<Arc<dyn Port>> {
        match self {
            Self::Local(_) => None,
            Self::Remote(remote) => Some(Arc::clone(&remote.port)),
        }
    }

    /// The cluster, for a statement about streams.
    pub(crate) fn remote(&mut self) -> Result<&mut Remote, Error> {
        match self {
            Self::Local(_) => Err(Error::BadInput(
                "streams and their views need a cluster: start one with `cortado local up --dir DIR`, and name it \
                 with --cluster DIR".to_owned(),
            )),
            Self::Remote(remote) => Ok(remote),
        }
    }

    /// The way to the cluster, and its streams.
    pub(crate) async fn streams(&mut self) -> Result<(Arc<dyn Port>, Arc<Directory>), Error> {
        let remote = self.remote()?;
        Ok((Arc::clone(&remote.port), remote.directory().await?))
    }

    /// The table that a name stands for in a statement.
    pub(crate) async fn table(&mut self, name: &str) -> Result<Option<StoredTable>, Error> {
        if let Self::Remote(remote) = self {
            if remote.is_hidden(name).await? {
                return Ok(None);
            }
            remote.check_unique(name).await?;
        }
        self.listed_table(name).await
    }

    /// The table with a name, even if a stream or a view hides it.
    pub(crate) async fn listed_table(&mut self, name: &str) -> Result<Option<StoredTable>, Error> {
        match self {
            Self::Local(local) => Ok(local.tables.get(name).cloned()),
            Self::Remote(remote) => remote.table(name).await,
        }
    }

    /// Returns whether there was such a table.
    pub(crate) async fn drop_table(
        &mut self,
        name: &str,
        listener: &dyn Listener,
    ) -> Result<bool, Error> {
        match self {
            Self::Local(local) => Ok(local.drop_table(name)),
            Self::Remote(remote) => remote.drop_table(name, listener).await,
        }
    }

    /// Runs a job to its end.
    pub(crate) async fn run(
        &mut self,
        job: Job,
        purpose: Purpose,
        listener: &dyn Listener,
    ) -> Result<Done, Error> {
        let done = match self {
            Self::Local(local) => local.run(job, purpose, listener).await?,
            Self::Remote(remote) => {
                let spec = remote.start(&job, purpose, listener).await?;
                remote.finish(&job, &spec, listener).await?
            }
        };
        rejects::tell(&done.receipt, listener);
        listener.tell(Event::Done { job: done.job, receipt: &done.receipt });
        Ok(done)
    }

    /// Starts a job, and leaves it to the cluster.
    pub(crate) async fn detach(
        &mut self,
        job: &Job,
        purpose: Purpose,
        listener: &dyn Listener,
    ) -> Result<JobId, Error> {
        match self {
            Self::Local(_) => Err(Error::BadInput(
                "--detach needs a cluster: name its profile with --cluster".to_owned(),
            )),
            Self::Remote(remote) => Ok(remote.start(job, purpose, listener).await?.job),
        }
    }
}
