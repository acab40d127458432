//! Keeps a prune from deleting the files of a backup that has no index yet. Any number of backups may run at once.
//!
//! A folder has a lock of the system. In a bucket, each command writes an object and then looks for those of others, so
//! at least one of two gives way. It deletes the object of a command that shows no sign of life. That command may only
//! be slow, so each looks for its own object before a step that relies on it.

use std::fs::{File, TryLockError};
use std::time::Duration;

use bytes::Bytes;
use cortado_s3::Bucket;
use cortado_sdk::{Error, terms};
use tokio::task::JoinSet;

use crate::storage::{Storage, error_of, make_folder};

const BEAT_EVERY: Duration = Duration::from_secs(10);
/// A command whose objects are older is taken for dead.
const DEAD_AFTER_MS: i64 = 60_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Create,
    Prune,
}

pub(crate) enum Lock {
    File(#[expect(dead_code, reason = "closing it ends the lock")] File),
    /// With its key, and the task that keeps writing a second object as a sign of life.
    Object(Bucket, String, JoinSet<()>),
}

fn beat_of(key: &str) -> String {
    format!("{key}.alive")
}

impl Lock {
    pub(crate) async fn take(storage: &Storage, purpose: Purpose) -> Result<Self, Error> {
        let rival =
            if purpose == Purpose::Create { "a prune" } else { "a backup or another prune" };
        let busy = |more: &str| {
            Error::unreachable(format!(
                "{rival} is at work in {}; try again when it has ended{more}",
                storage.shown("")
            ))
        };
        match storage {
            Storage::Folder(root) => {
                let path = root.join("lock");
                let opened = make_folder(root).and_then(|()| {
                    File::options().read(true).append(true).create(true).open(&path)
                });
                let file = opened.map_err(|source| Error::io("write", &path, source))?;
                match if purpose == Purpose::Create {
                    file.try_lock_shared()
                } else {
                    file.try_lock()
                } {
                    Ok(()) => Ok(Self::File(file)),
                    Err(TryLockError::WouldBlock) => Err(busy("")),
                    Err(TryLockError::Error(source)) => Err(Error::io("lock", &path, source)),
                }
            }
            Storage::Bucket(bucket, prefix) => {
                let lock = Self::in_bucket(bucket, &format!("{prefix}locks"), purpose)
                    .await
                    .map_err(error_of)?;
                lock.ok_or_else(|| busy(", or a minute after it was killed"))
            }
        }
    }

    async fn in_bucket(
        bucket: &Bucket,
        folder: &str,
        purpose: Purpose,
    ) -> Result<Option<Self>, cortado_s3::Error> {
        let (own, rivals): (_, &[&str]) = match purpose {
            Purpose::Create => (".create", &[".prune"]),
            Purpose::Prune => (".prune", &[".prune", ".create"]),
        };
        let key = format!("{folder}/{}{own}", terms::new_job_id());
        bucket.put(&key, Bytes::new()).await?;
        let all = bucket.list(folder, usize::MAX).await?;
        let seen_ms = |lock: &str| {
            let signs = all.iter().filter(|held| held.key.starts_with(lock));
            signs.map(|held| held.written_ms).max().unwrap_or(0)
        };
        let is_rival = |other: &str| other != key && rivals.iter().any(|end| other.ends_with(end));
        for other in all.iter().filter(|held| is_rival(&held.key)) {
            if seen_ms(&key) < seen_ms(&other.key) + DEAD_AFTER_MS {
                return bucket.delete(&[key]).await.map(|()| None);
            }
            bucket.delete(&[other.key.clone(), beat_of(&other.key)]).await?;
        }
        let (mut beating, beaten, beat) = (JoinSet::new(), bucket.clone(), beat_of(&key));
        beating.spawn(async move {
            loop {
                tokio::time::sleep(BEAT_EVERY).await;
                // `check` finds out whether that has cost the lock.
                let _ = beaten.put(&beat, Bytes::new()).await;
            }
        });
        Ok(Some(Self::Object(bucket.clone(), key, beating)))
    }

    /// Checks that it was held all the time.
    pub(crate) async fn check(&self) -> Result<(), Error> {
        let Self::Object(bucket, key, _) = self else { return Ok(()) };
        match bucket.look(key).await {
            Err(cortado_s3::Error::Missing(url)) => Err(Error::unreachable(format!(
                "another command has taken this one for dead, and deleted {url}; try again"
            ))),
            found => found.map(drop).map_err(error_of),
        }
    }

    pub(crate) async fn release(self) {
        if let Self::Object(bucket, key, mut beating) = self {
            beating.shutdown().await;
            // Otherwise it ends like that of a command that was killed.
            let _ = bucket.delete(&[beat_of(&key), key]).await;
        }
    }
}
