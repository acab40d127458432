//! Only one request at a time changes a file. A newer request ends an older one, whose connection may be long
//! dead, so a client that reconnects does not have to wait for that.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, Weak};

use cortado_session::lock;
use tokio::sync::{OwnedMutexGuard, watch};

/// The files that requests are changing now.
#[derive(Default)]
pub(super) struct FileLocks(Mutex<HashMap<PathBuf, Weak<FileQueue>>>);

#[derive(Default)]
struct FileQueue {
    busy: Arc<tokio::sync::Mutex<()>>,
    /// Number of requests that have arrived.
    came: watch::Sender<u64>,
}

/// The right of one request to change a file, until it is dropped.
pub(super) struct FileLock {
    place: Arc<FileQueue>,
    number: u64,
    _busy: OwnedMutexGuard<()>,
}

impl FileLocks {
    /// Waits until no other request changes the file.
    pub(super) async fn take(&self, file: &Path) -> FileLock {
        let place = {
            let mut places = lock(&self.0);
            places.retain(|_, place| place.strong_count() > 0);
            let known = places.get(file).and_then(Weak::upgrade);
            known.unwrap_or_else(|| {
                let place = Arc::default();
                places.insert(file.to_owned(), Arc::downgrade(&place));
                place
            })
        };
        let mut number = 0;
        place.came.send_modify(|came| {
            *came += 1;
            number = *came;
        });
        let busy = Arc::clone(&place.busy).lock_owned().await;
        FileLock { place, number, _busy: busy }
    }
}

impl FileLock {
    /// Ends when another request wants to change the file.
    pub(super) async fn is_wanted(&self) {
        let mut came = self.place.came.subscribe();
        // The place owns the sender.
        let _ = came.wait_for(|came| *came > self.number).await;
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn a_newer_request_ends_the_older_one_and_files_do_not_wait_for_each_other() {
        let locks = FileLocks::default();
        let first = locks.take(Path::new("a")).await;
        let _other = locks.take(Path::new("b")).await;
        let idle = tokio::time::timeout(Duration::from_millis(10), first.is_wanted()).await;
        assert!(idle.is_err(), "nobody else wants it");
        let next = locks.take(Path::new("a"));
        let old = async {
            first.is_wanted().await;
            drop(first);
        };
        let (next, ()) = tokio::join!(next, old);
        assert_eq!((next.number, lock(&locks.0).len()), (2, 2));
    }
}
