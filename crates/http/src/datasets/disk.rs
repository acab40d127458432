//! Work with the disk, which may block.

use std::io;
use std::path::Path;

use axum::http::StatusCode;
use tokio::sync::oneshot;

use crate::answer::Refused;

/// Runs work with the disk on a thread that may block.
pub(super) async fn on_disk<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, Refused> {
    let stops = |_| Refused::new(StatusCode::SERVICE_UNAVAILABLE, "the node stops");
    let (done, outcome) = oneshot::channel();
    // Boxed, so that the runtime's task is compiled once for all callers.
    let work: Box<dyn FnOnce() + Send> = Box::new(move || drop(done.send(work())));
    tokio::task::spawn_blocking(work);
    Ok(outcome.await.map_err(stops)??)
}

/// The space of the disk where a folder is, in bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DiskSpace {
    /// Bytes that this process may still use.
    pub(crate) free: u64,
    /// Used bytes, of all programs.
    pub(crate) used: u64,
    /// The size of the disk.
    pub(crate) size: u64,
}

impl DiskSpace {
    /// As of now.
    ///
    /// # Errors
    /// If the system does not say.
    pub(crate) fn of(folder: &Path) -> io::Result<Self> {
        let stat = rustix::fs::statvfs(folder)?;
        let bytes = |blocks: u64| blocks.saturating_mul(stat.f_frsize);
        let used = bytes(stat.f_blocks.saturating_sub(stat.f_bfree));
        Ok(Self { free: bytes(stat.f_bavail), used, size: bytes(stat.f_blocks) })
    }
}
