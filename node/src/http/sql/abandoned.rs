//! What requests leave on the disk if the node dies under them. Their callers are gone, so the next process cancels
//! their jobs, which would wait for batches forever.
//!
//! ```text
//! statements/.tmpXXXXXX/       the temporary folder of one request
//!   job                        the id of the job whose files it sends
//! ```

use std::path::Path;
use std::{fs, io};

use cortado_protocol::JobId;
use cortado_protocol::client::{ClientRequest, ErrorKind};
use cortado_protocol::rights::{Caller, Role};
use tempfile::TempDir;
use tokio::runtime::Handle;

use crate::network::clients::Inside;
use crate::session;

const FOLDER: &str = "statements";
const JOB: &str = "job";

/// Makes the temporary folder of a request in the node's data folder.
pub(super) fn new_folder(data: &Path) -> io::Result<TempDir> {
    fs::create_dir_all(data.join(FOLDER))?;
    TempDir::new_in(data.join(FOLDER))
}

/// Notes in a request's folder that a job depends on the request.
pub(super) fn note(folder: &Path, job: JobId) -> io::Result<()> {
    fs::write(folder.join(JOB), job.0.to_be_bytes())
}

/// Deletes the folders of the last process, begins to cancel their jobs, and returns these. Call it before the
/// first request.
pub(in super::super) fn take_over(data: &Path, inside: &Inside, runtime: &Handle) -> Vec<JobId> {
    let Ok(folders) = fs::read_dir(data.join(FOLDER)) else { return Vec::new() };
    let noted = |folder: fs::DirEntry| fs::read(folder.path().join(JOB)).ok()?.try_into().ok();
    let jobs = folders.flatten().filter_map(noted).map(|id| JobId(u128::from_be_bytes(id)));
    let jobs: Vec<_> = jobs.collect();
    if let Err(error) = fs::remove_dir_all(data.join(FOLDER)) {
        tracing::warn!(%error, "the temporary files of earlier statements can't be deleted");
    }
    for &job in &jobs {
        runtime.spawn(cancel(inside.of(Caller::new("", Role::Admin)), job));
    }
    jobs
}

async fn cancel(inside: Inside, job: JobId) {
    // After a restart this node learns of jobs from others.
    let passing = [ErrorKind::Unavailable, ErrorKind::NotFound];
    if let Err(error) = session::ask(&inside, ClientRequest::Cancel(job), &passing).await {
        tracing::warn!(%job, error = error.message, "the job of an earlier statement can't be cancelled");
    }
}
