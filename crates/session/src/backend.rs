//! Where a session's jobs run and its tables are kept.

use cortado_engine::sql::StoredTable;
use cortado_protocol::JobId;

use crate::job::{Done, Job, Purpose};
use crate::listener::{Event, Listener};
use crate::local::Local;
use crate::remote::Remote;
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

    /// Checks that the temporary folder may take so many more bytes.
    pub(crate) fn check_room(&self, bytes: u64) -> std::io::Result<()> {
        match self {
            Self::Local(_) => Ok(()),
            Self::Remote(remote) => remote.port.check_room(bytes),
        }
    }

    pub(crate) async fn table(&mut self, name: &str) -> Result<Option<StoredTable>, Error> {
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
