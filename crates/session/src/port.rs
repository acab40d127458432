//! The way from a session to its cluster.

use std::fmt::Debug;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use cortado_protocol::job::{JobSpec, JobStatus};
use cortado_sdk::{Error, Reply, Requests};
use futures_util::future::BoxFuture;

use crate::Observer;

/// What a query over views may use in a process that others share.
pub struct Allowance {
    /// Bytes that its operators hold before they spill.
    pub memory: usize,
    /// How long it may compute.
    pub time: Duration,
    /// Keeps other queries waiting until it is dropped.
    pub turn: Box<dyn Send>,
}

/// Carries the requests and the files of a session.
pub trait Port: Requests {
    /// Sends the batches that the cluster lacks of a submitted job. Its files are named from `root`.
    fn upload<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        root: &'a Path,
        observer: &'a dyn Observer,
    ) -> Reply<'a, ()>;

    /// Waits until a job is done, and sends the batches again that its coordinator asks for. Any other end is
    /// [`Error::Ended`].
    fn wait<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        root: &'a Path,
        observer: &'a dyn Observer,
    ) -> Reply<'a, JobStatus>;

    /// Whether a user can continue the jobs that the session leaves.
    fn can_resume(&self) -> bool {
        false
    }

    /// Whether the nodes are to compute the next plan, however small it is. The simulator has no large ones.
    fn prefers_nodes(&self) -> bool {
        false
    }

    /// Whether the statement runs on a thread that serves connections. Only a look-up with a cached plan may stay there.
    fn is_on_connection(&self) -> bool {
        false
    }

    /// Moves the statement to a thread on which it may block.
    fn leave_connection(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }

    /// Says that the statement is not brief, and waits until another such statement may run.
    fn enter_slow_queue(&self) -> Reply<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    /// Says that the statement waits for another one, until it [enters the slow queue](Self::enter_slow_queue) again.
    fn step_aside(&self) -> Reply<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    /// Waits until a query over so many bytes of views may compute. `None` if the session has the process to itself.
    fn allowance(&self, _bytes: u64) -> Reply<'_, Option<Allowance>> {
        Box::pin(async { Ok(None) })
    }

    /// Counts a new temporary file against the caller's share. `None` if the session has the process to itself.
    ///
    /// # Errors
    /// If the caller has too many files.
    fn charge_file(&self) -> Result<Option<Box<dyn FileCharge>>, Error> {
        Ok(None)
    }
}

/// What a temporary file takes of a process that others share, until this is dropped.
pub trait FileCharge: Debug + Send + Sync {
    /// Counts bytes that are about to be written.
    ///
    /// # Errors
    /// If the disk has to keep them free, or the caller has its share.
    fn grow(&self, bytes: u64) -> Result<(), Error>;
}
