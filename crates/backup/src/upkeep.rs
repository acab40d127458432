//! Lists, verifies and prunes backups, without a cluster.

use std::collections::{BTreeMap, BTreeSet};

use cortado_sdk::Error;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::Serialize;

use crate::index::{DATA, File, Index, Summary};
use crate::lock::{Lock, Purpose};
use crate::repository::{AT_ONCE, INDEXES, Repository, Watcher, index_name};
use crate::storage::UNFINISHED;

/// Files that are deleted between two looks at the lock.
const DELETED_AT_ONCE: usize = 1_000;

/// What a verification has found.
#[derive(Debug, Default, Serialize)]
pub struct Verified {
    /// The ids of the backups that can be restored.
    pub whole: Vec<String>,
    /// The others, each with a sentence for each damaged or missing file.
    pub damaged: BTreeMap<String, Vec<String>>,
    /// The bytes that were read.
    pub bytes: u64,
}

/// What a prune has done.
#[derive(Debug, Serialize)]
pub struct Pruned {
    /// The ids of the backups that are left.
    pub kept: Vec<String>,
    /// Those of the others.
    pub deleted: Vec<String>,
    /// The size of the deleted files of entries.
    pub freed_bytes: u64,
}

/// Tells damage from other errors.
fn damage_in<T>(outcome: Result<T, Error>) -> Result<Result<T, Error>, Error> {
    match outcome {
        Err(damage @ Error::Incomplete(_)) => Ok(Err(damage)),
        other => other.map(Ok),
    }
}

/// Whether a backup may have written a file of the folder of data.
fn is_ours(name: &str) -> bool {
    name.split_once('/').is_some_and(|(_, own)| {
        own.starts_with(UNFINISHED)
            || own.len() == 32 && own.bytes().all(|byte| byte.is_ascii_hexdigit())
    })
}

impl Repository {
    /// The backups, the oldest first, and a sentence for each that lacks a file or whose index is damaged.
    ///
    /// # Errors
    /// If the target can't be read, or has no backup.
    pub async fn list(&self) -> Result<(Vec<Summary>, Vec<String>), Error> {
        let (ids, present) = (self.chosen(None).await?, self.0.list(DATA).await?);
        let (mut all, mut faults) = (Vec::new(), Vec::new());
        for id in ids {
            match damage_in(self.index(&id).await)? {
                Ok(index) => {
                    let fault = self.check_sizes(&index.files, &present).err();
                    faults.extend(fault.map(|why| format!("backup {id}: {why}")));
                    all.push(index.summary(id));
                }
                Err(damage) => faults.push(damage.to_string()),
            }
        }
        Ok((all, faults))
    }

    /// Reads every file of one backup, or of all.
    ///
    /// # Errors
    /// Like [`Repository::list`].
    pub async fn verify(&self, id: Option<&str>, watcher: &dyn Watcher) -> Result<Verified, Error> {
        let (mut verified, mut read) = (Verified::default(), BTreeMap::new());
        for id in self.chosen(id).await?.into_iter().rev() {
            let (files, mut faults) = match damage_in(self.index(&id).await)? {
                Ok(index) => (index.files, Vec::new()),
                Err(damage) => (Vec::new(), vec![damage.to_string()]),
            };
            let unread =
                Vec::from_iter(files.iter().filter(|file| !read.contains_key(&file.name())));
            let total = read.len() + unread.len();
            let mut reads = stream::iter(unread)
                .map(|file| async move { (file, self.entries(file).await) })
                .buffer_unordered(AT_ONCE);
            while let Some((file, entries)) = reads.next().await {
                let damage = damage_in(entries)?.err();
                read.insert(file.name(), damage.map(|damage| damage.to_string()));
                verified.bytes += file.bytes;
                watcher.progress(read.len(), total, verified.bytes);
            }
            faults.extend(files.iter().filter_map(|file| read[&file.name()].clone()));
            match faults.is_empty() {
                true => verified.whole.insert(0, id),
                false => drop(verified.damaged.insert(id, faults)),
            }
        }
        Ok(verified)
    }

    /// Deletes all but the newest backups and the last complete one, and then the files that none of these names.
    ///
    /// # Errors
    /// [`Error::Incomplete`] if one of the newest is found damaged. Then nothing is deleted.
    pub async fn prune(&self, keep: usize) -> Result<Pruned, Error> {
        self.chosen(None).await?;
        let lock = Lock::take(&self.0, Purpose::Prune).await?;
        let pruned = self.prune_under(&lock, keep).await;
        lock.release().await;
        pruned
    }

    async fn prune_under(&self, lock: &Lock, keep: usize) -> Result<Pruned, Error> {
        let (mut deleted, present) = (self.ids().await?, self.0.list(DATA).await?);
        let (mut kept, mut unused) =
            (deleted.split_off(deleted.len().saturating_sub(keep.max(1))), present.clone());
        if self.last_complete(&kept).await?.is_none()
            && let Some(at) = self.last_complete(&deleted).await?
        {
            kept.insert(0, deleted.remove(at));
        }
        // Damage to a file that the oldest backup has too is no reason to keep that backup.
        let mut old = None;
        if let Some(oldest) = deleted.first() {
            let index = damage_in(self.index(oldest).await)?.unwrap_or_default();
            old = Some(index.files.iter().map(File::name).collect());
        }
        for id in &kept {
            let index = self.check(id, &present, old.take()).await;
            let refused = |damage| {
                Error::incomplete(format!(
                    "{damage}, so nothing was deleted; to give backup {id} up, delete {}",
                    self.0.shown(&index_name(id))
                ))
            };
            for file in damage_in(index)?.map_err(refused)?.files {
                unused.remove(&file.name());
            }
        }
        unused.retain(|name, _| is_ours(name));
        self.0.delete(&Vec::from_iter(deleted.iter().map(|id| index_name(id)))).await?;
        self.0.sync(INDEXES).await?;
        let freed_bytes = unused.values().sum();
        for names in Vec::from_iter(unused.into_keys()).chunks(DELETED_AT_ONCE) {
            lock.check().await?;
            self.0.delete(names).await?;
        }
        Ok(Pruned { kept, deleted, freed_bytes })
    }

    /// The index of a backup that has all its files. If some files are `old`, this reads all others.
    async fn check(
        &self,
        id: &str,
        present: &BTreeMap<String, u64>,
        old: Option<BTreeSet<String>>,
    ) -> Result<Index, Error> {
        let index = self.index(id).await?;
        self.check_sizes(&index.files, present)?;
        let is_new = |file: &&File| old.as_ref().is_some_and(|old| !old.contains(&file.name()));
        let new = index.files.iter().filter(is_new);
        stream::iter(new.map(Ok))
            .try_for_each_concurrent(AT_ONCE, async |file| self.entries(file).await.map(drop))
            .await?;
        Ok(index)
    }

    /// The place of the last of some backups that has left nothing out.
    async fn last_complete(&self, ids: &[String]) -> Result<Option<usize>, Error> {
        for (at, id) in ids.iter().enumerate().rev() {
            if damage_in(self.index(id).await)?.is_ok_and(|index| !index.is_partial) {
                return Ok(Some(at));
            }
        }
        Ok(None)
    }
}
