//! Adds a backup to a target.
//!
//! The cluster holds nothing of a stream back for a backup. If a compaction takes entries away, the backup lists the
//! cluster again and copies what is new. Each such round is shorter than the one before.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_protocol::rights::Right;
use cortado_sdk::{Error, Requests};
use cortado_session::Session;
use futures_util::{StreamExt, stream};
use serde::Serialize;

use crate::index::{DATA, Index, Summary};
use crate::lock::{Lock, Purpose};
use crate::pace::Pace;
use crate::repository::{AT_ONCE, Repository, Watcher, index_name};
use crate::selection::{Item, Selection, some_of};
use crate::{entries, listing};

/// Most rounds.
const ROUNDS: u32 = 32;
/// The pause after a round grows by this.
const PAUSE: Duration = Duration::from_millis(50);

/// A new backup.
#[derive(Debug, Serialize)]
pub struct Created {
    /// The backup.
    #[serde(flatten)]
    pub backup: Summary,
    /// The bytes that the target lacked.
    pub written_bytes: u64,
}

/// Backs up what an admin's session sees.
///
/// # Errors
/// If the cluster or the target fails. The next call goes on from the files that are written.
pub async fn create(
    cluster: &dyn Requests,
    session: &mut Session,
    target: &Repository,
    selection: &Selection,
    watcher: &dyn Watcher,
) -> Result<Created, Error> {
    cluster.caller().may(Right::Operate)?;
    let lock = Lock::take(&target.0, Purpose::Create).await?;
    let mut copier = Copier {
        cluster,
        target,
        watcher,
        present: BTreeMap::new(),
        unchecked: BTreeMap::new(),
        written_bytes: 0,
    };
    let backup = copier.run(session, selection, &lock).await;
    lock.release().await;
    Ok(Created { backup: backup?, written_bytes: copier.written_bytes })
}

struct Copier<'c> {
    cluster: &'c dyn Requests,
    target: &'c Repository,
    watcher: &'c dyn Watcher,
    /// The files that need no copy, with their sizes.
    present: BTreeMap<String, u64>,
    /// The other files of the target.
    unchecked: BTreeMap<String, u64>,
    written_bytes: u64,
}

impl Copier<'_> {
    async fn run(
        &mut self,
        session: &mut Session,
        selection: &Selection,
        lock: &Lock,
    ) -> Result<Summary, Error> {
        let mut before = self.look_at_target().await?;
        if let Err(error) = session.move_notes(0).await {
            self.watcher
                .warn(&format!("this backup may lack the newest rows of cortado_changes: {error}"));
        }
        let mut index = self.copy_in_rounds(session, selection).await?;
        index.protocol = cortado_protocol::PROTOCOL_VERSION;
        if index.items().is_empty() && !before.is_empty() {
            return Err(Error::conflict(format!(
                "this backup would be empty, and the last one has {}; restore that one first, or name another target",
                some_of(&before)
            )));
        }
        lock.check().await?;
        self.target.check_present(&index.files, &self.target.0.list(DATA).await?)?;
        let backup = index.summary(self.target.add_index(&index).await?);
        if let Err(lost) = lock.check().await {
            return self.target.0.delete(&[index_name(&backup.id)]).await.and(Err(lost));
        }
        before.retain(|old| {
            backup.objects.iter().all(|new| new.id != old.id && !new.collides_with(old, false))
        });
        if !before.is_empty() {
            self.watcher.warn(&format!(
                "this backup lacks what the one before it has: {}",
                some_of(&before)
            ));
        }
        Ok(backup)
    }

    /// Finds the files that need no copy. Returns what the last backup has.
    async fn look_at_target(&mut self) -> Result<Vec<Item>, Error> {
        self.unchecked = self.target.0.list(DATA).await?;
        let Some(id) = self.target.ids().await?.pop() else { return Ok(Vec::new()) };
        let last = match self.target.index(&id).await {
            Err(Error::Incomplete(damage)) => {
                self.watcher.warn(&damage.message);
                Index::default()
            }
            last => last?,
        };
        for (name, bytes) in last.files.iter().map(|file| (file.name(), file.bytes)) {
            if self.unchecked.get(&name) == Some(&bytes) {
                self.present.insert(name, bytes);
            } else {
                self.watcher.warn(&format!(
                    "{} of backup {id} is missing or has another size; run `cortado backup verify`",
                    self.target.0.shown(&name)
                ));
            }
        }
        Ok(last.items())
    }

    async fn copy_in_rounds(
        &mut self,
        session: &mut Session,
        selection: &Selection,
    ) -> Result<Index, Error> {
        for round in 0..ROUNDS {
            let copied = match listing::list(self.cluster, session, selection).await {
                Ok(mut index) => self.copy(&mut index).await.map(|()| index),
                failed => failed,
            };
            if !copied.as_ref().is_err_and(Error::is_stale) {
                return copied;
            }
            tokio::time::sleep(PAUSE * round).await;
        }
        Err(Error::unreachable(format!(
            "the data has moved {ROUNDS} times before all of it was copied; the same command goes on from here"
        )))
    }

    /// Copies the files that are not present, and notes all sizes. What can still be read serves the next round.
    async fn copy(&mut self, Index { files, streams, .. }: &mut Index) -> Result<(), Error> {
        let mut pace = Pace::of(streams.iter().map(|stream| stream.spec.job));
        let Self { cluster, target, watcher, ref unchecked, .. } = *self;
        let lacking =
            Vec::from_iter(files.iter().filter(|file| !self.present.contains_key(&file.name())));
        let (total, mut outcome) = (lacking.len(), Ok(()));
        let copies = stream::iter(lacking).map(|file| async move {
            let name = file.name();
            if let Some(&bytes) = unchecked.get(&name)
                && target.entries(file).await.is_ok()
            {
                return Ok((name, bytes, 0));
            }
            let entries = entries::fetch(cluster, file.job, &file.extent).await?;
            target.add_entries(&name, entries).await.map(|bytes| (name, bytes, bytes))
        });
        let mut copies = copies.buffer_unordered(AT_ONCE).enumerate();
        while let Some((done, copied)) = copies.next().await {
            match copied {
                Ok((name, bytes, written)) => {
                    self.written_bytes += written;
                    self.present.insert(name, bytes);
                    pace.after(cluster, bytes).await;
                }
                Err(gone) if gone.is_stale() => outcome = Err(gone),
                Err(error) => return Err(error),
            }
            watcher.progress(done + 1, total, self.written_bytes);
        }
        drop(copies);
        outcome.map(|()| files.iter_mut().for_each(|file| file.bytes = self.present[&file.name()]))
    }
}
