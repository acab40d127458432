//! Work that would block the runtime.

use crate::Error;

/// Does work that waits for a disk on another thread, so that the caller can give it up.
///
/// # Errors
/// That of the work.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|error| Error::incomplete(error.to_string()))?
}
