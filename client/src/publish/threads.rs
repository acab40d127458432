//! Threads for reading. Nobody joins them: one that waits for a pipe must not keep the program from ending.

use tokio::sync::oneshot;

use crate::Error;

/// Starts a thread; returns its future result.
pub(super) fn start<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<impl Future<Output = Result<T, Error>>, Error> {
    let failed = |source| Error::io("run", "a thread".as_ref(), source);
    let (sender, result) = oneshot::channel();
    std::thread::Builder::new().spawn(move || drop(sender.send(work()))).map_err(failed)?;
    Ok(async move { result.await.map_err(|gone| failed(std::io::Error::other(gone))) })
}
