//! The way from a session to its cluster.

use std::io;
use std::path::Path;
use std::sync::Arc;

use cortado_protocol::job::{JobSpec, JobStatus};

use crate::progress::Observer;
use crate::requests::{Reply, Requests};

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
    /// [`Error::Ended`](crate::Error::Ended).
    fn wait<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        root: &'a Path,
        observer: &'a dyn Observer,
    ) -> Reply<'a, JobStatus>;

    /// Checks that the temporary folder may take so many more bytes.
    ///
    /// # Errors
    /// If its disk has to keep them free.
    fn check_room(&self, _bytes: u64) -> io::Result<()> {
        Ok(())
    }
}
