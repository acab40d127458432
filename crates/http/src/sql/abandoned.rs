//! What requests leave on the disk if the node dies under them. Their callers are gone, so the next process cancels
//! their jobs, which would wait for batches forever.
//!
//! ```text
//! statements/                  the temporary files of all requests
//!   .tmpXXXXXX/job             the id of a job whose files a request sends
//! ```

use std::path::{Path, PathBuf};
use std::{fs, io};

use cortado_protocol::JobId;
use cortado_protocol::client::{ClientRequest, ErrorKind};
use tempfile::TempDir;
use tokio::runtime::Handle;

use cortado_session::inside;
use cortado_session::inside::Inside;

const FOLDER: &str = "statements";
const JOB: &str = "job";

/// The folder for the temporary files of statements, in the node's data folder.
pub(super) fn folder(data: &Path) -> PathBuf {
    data.join(FOLDER)
}

/// Notes in that folder that a job depends on a request, until the note is dropped.
pub(super) fn note(folder: &Path, job: JobId) -> io::Result<TempDir> {
    let note = TempDir::new_in(folder)?;
    fs::write(note.path().join(JOB), job.0.to_be_bytes()).map(|()| note)
}

/// Deletes the folders of the last process, begins to cancel their jobs, and returns these. Call it before the
/// first request.
pub(crate) fn take_over(data: &Path, inside: &Inside, runtime: &Handle) -> Vec<JobId> {
    let folders = fs::read_dir(folder(data)).into_iter().flatten();
    let noted = |folder: fs::DirEntry| fs::read(folder.path().join(JOB)).ok()?.try_into().ok();
    let jobs = folders.flatten().filter_map(noted).map(|id| JobId(u128::from_be_bytes(id)));
    let jobs: Vec<_> = jobs.collect();
    let removed = fs::remove_dir_all(folder(data))
        .or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) });
    if let Err(error) = removed.and(fs::create_dir_all(folder(data))) {
        tracing::warn!(%error, "the folder for the temporary files of statements can't be made anew");
    }
    for &job in &jobs {
        runtime.spawn(cancel(inside.clone(), job));
    }
    jobs
}

async fn cancel(inside: Inside, job: JobId) {
    // After a restart this node learns of jobs from others.
    let passing = [ErrorKind::Unavailable, ErrorKind::NotFound];
    if let Err(error) = inside::ask(&inside, ClientRequest::Cancel(job), &passing).await {
        tracing::warn!(%job, error = error.message, "the job of an earlier statement can't be cancelled");
    }
}
