//! The node's disk: its log, and the small state files beside it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use anyhow::{Context, anyhow, bail};
use cortado_core::{Core, ENTRY_RECORD, RecordRef, StateFile};
use cortado_log::{AlternatingFile, FileStorage, Log, LogConfig, StateError, StateFiles, Storage};
use cortado_membership::{KnownPeer, next_generation};
use cortado_protocol::crash::Crash;
use cortado_protocol::{JobId, LogId, NodeId, frame};
use cortado_session::lock;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::chaos::Chaos;
use crate::storage::original::Original;
use crate::storage::state_writer::Files;

const GENERATION: &str = "generation";
pub(crate) const PEERS: &str = "peers";
const PROBE: &str = "probe";
const OWNER: &str = "owner";

/// State files of a node.
#[derive(Clone)]
pub(crate) struct NodeState(pub(crate) StateFiles);

impl NodeState {
    /// Writes a little and syncs it, to check the disk. A full disk passes: the log keeps a reserve,
    /// and a restart would free no space.
    pub(crate) fn probe(&self) -> Result<(), StateError> {
        match self.0.write(PROBE, b"probe") {
            Err(StateError::Io(error)) if error.kind() == io::ErrorKind::StorageFull => Ok(()),
            probed => probed,
        }
    }

    fn read<T: DeserializeOwned>(&self, name: &str) -> anyhow::Result<Option<T>> {
        match self.0.read(name).with_context(|| format!("state file '{name}'"))? {
            Some(bytes) => Ok(Some(frame::from_postcard(&bytes)?)),
            None => Ok(None),
        }
    }

    /// Reads a file that a node can do without, as on a new disk. Its next write replaces a damaged one.
    fn read_dispensable<T: DeserializeOwned>(&self, name: &str) -> anyhow::Result<Option<T>> {
        match self.read(name) {
            Err(error) if is_damage(&error) => {
                tracing::warn!(file = name, "a state file is damaged; the node does without it");
                Ok(None)
            }
            read => read,
        }
    }

    /// Writes a file, and before it its spare if it has one. So a spare is never the older one.
    fn write_with_spare(&self, name: &str, bytes: &[u8]) -> Result<(), StateError> {
        spare_of(name).map_or(Ok(()), |spare| self.0.write(&spare, bytes))?;
        self.0.write(name, bytes)
    }

    /// Reads a file, or its spare if it is damaged. Either mends the other, unless the disk is full.
    fn read_with_spare(&self, name: &str) -> Result<Option<Vec<u8>>, StateError> {
        let (read, spare) = (self.0.read(name), spare_of(name));
        let Some(spare) = spare else { return read };
        let (bytes, lacking) = match (read, self.0.read(&spare).ok().flatten()) {
            (Err(StateError::Damaged(_)), Some(bytes)) => {
                tracing::warn!(file = name, "a state file is damaged; the node takes its spare");
                (bytes, name)
            }
            (Ok(Some(bytes)), None) => (bytes, &*spare),
            (read, _) => return read,
        };
        if let Err(error) = self.0.write(lacking, &bytes) {
            tracing::warn!(%error, file = lacking, "can't write a second copy of a state file");
        }
        Ok(Some(bytes))
    }

    fn write<T: Serialize>(&self, name: &str, value: &T) -> anyhow::Result<()> {
        Ok(self.0.write(name, &frame::to_postcard(value))?)
    }

    /// The next generation, made durable before it is returned.
    pub(crate) fn next_generation(&self, unix_ms: u64) -> anyhow::Result<u64> {
        let next = next_generation(self.read_dispensable(GENERATION)?, unix_ms);
        self.save_generation(next)?;
        Ok(next)
    }

    /// Makes a generation durable.
    pub(crate) fn save_generation(&self, generation: u64) -> anyhow::Result<()> {
        self.write(GENERATION, &generation)
    }

    /// Adds the crashes of this node's last process to the file from which the core reads them.
    pub(crate) fn add_crashes(&self, crashes: Vec<(JobId, Crash)>) -> anyhow::Result<()> {
        if crashes.is_empty() {
            return Ok(());
        }
        let name = &StateFile::Crashes.name();
        let mut all: Vec<(JobId, Crash)> = self.read_dispensable(name)?.unwrap_or_default();
        all.extend(crashes);
        self.write(name, &all)
    }

    /// All peers that this node has ever seen.
    pub(crate) fn peers(&self) -> anyhow::Result<Vec<KnownPeer>> {
        Ok(self.read_dispensable(PEERS)?.unwrap_or_default())
    }
}

/// The name of the second copy of a file whose content a node without peers would lose for good.
fn spare_of(name: &str) -> Option<String> {
    let is_precious = |file: &StateFile| {
        matches!(file, StateFile::Access | StateFile::Retention | StateFile::Tombstones(_))
    };
    let mut precious = StateFile::all().filter(is_precious);
    precious.any(|file| file.name() == name).then(|| format!("spare-{name}"))
}

fn is_damage(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(StateError::Damaged(_)))
}

/// The node that owns the data folder. The log knows its own id, and sets segments of other logs aside.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Owner {
    cluster: String,
    node: NodeId,
}

/// The path of a state file, for a message.
fn path_of(folder: &Path, name: &str) -> String {
    folder.join(format!("state-{name}")).display().to_string()
}

/// A node's disk, opened and locked.
#[derive(Clone)]
pub(crate) struct Disk {
    folder: PathBuf,
    storage: Arc<dyn Storage>,
    original: Original,
    /// The files that each commit changes, by name.
    catalogs: Arc<BTreeMap<String, Mutex<AlternatingFile>>>,
    /// The state files.
    pub(crate) state: NodeState,
}

impl Files for Disk {
    fn write(&self, name: &str, offset: usize, bytes: &[u8]) -> Result<(), StateError> {
        if name == StateFile::Marks.name() {
            self.original.renew()?;
        }
        match self.catalogs.get(name) {
            Some(file) => lock(file).write_from(offset, bytes),
            None => self.state.write_with_spare(name, bytes),
        }
    }
}

impl Disk {
    /// Opens and locks a data folder, and creates it if it is missing. With `chaos`, the disk can
    /// be disturbed.
    ///
    /// # Errors
    /// If another process uses it, if it belongs to another node, if a newer program has written to it, or
    /// the disk fails.
    pub(crate) fn open(
        folder: &Path,
        (cluster, node): (&str, NodeId),
        chaos: Option<&Chaos>,
    ) -> anyhow::Result<Self> {
        // It will hold users' rows and the secrets of webhooks.
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(folder)
            .with_context(|| format!("can't make {}", folder.display()))?;
        // The operator may have made it. A folder that is shared on purpose (sticky or setgid), or is another user's, stays as it is.
        if fs::metadata(folder).is_ok_and(|found| found.permissions().mode() & 0o3000 == 0) {
            let _ = fs::set_permissions(folder, Permissions::from_mode(0o700));
        }
        let unusable = || format!("can't use the data folder {}", folder.display());
        let mut storage: Arc<dyn Storage> =
            Arc::new(FileStorage::open(folder).with_context(unusable)?);
        if let Some(chaos) = chaos {
            storage = chaos.disk(storage);
        }
        cortado_upgrade::check(&storage).with_context(unusable)?;
        let state = NodeState(StateFiles::new(Arc::clone(&storage)));
        let owner = state.read(OWNER).map_err(|error| match is_damage(&error) {
            true => anyhow!(
                "{} is damaged, and names the node that owns the folder: if that is {node} of '{cluster}', \
                 delete the file and start again",
                path_of(folder, OWNER)
            ),
            false => error,
        });
        match owner? {
            None => state.write(OWNER, &Owner { cluster: cluster.to_owned(), node })?,
            Some(Owner { cluster: theirs, node: other })
                if (theirs.as_str(), other) != (cluster, node) =>
            {
                bail!(
                    "the data folder {} is that of {other} of cluster '{theirs}', and this is {node} \
                     of '{cluster}': give each node its own folder (`data`), or {node} an empty one",
                    folder.display()
                )
            }
            Some(_) => {}
        }
        let catalogs = [StateFile::Catalog, StateFile::CatalogCopy].map(|file| {
            (file.name(), Mutex::new(AlternatingFile::new(Arc::clone(&storage), file.name())))
        });
        Ok(Self {
            folder: folder.to_owned(),
            storage,
            original: Original::of(folder),
            catalogs: Arc::new(catalogs.into()),
            state,
        })
    }

    /// See [`cortado_upgrade::earlier_members`].
    pub(crate) fn earlier_members(&self, blank: Core) -> anyhow::Result<Option<BTreeSet<NodeId>>> {
        Ok(cortado_upgrade::earlier_members(&self.storage, blank)?)
    }

    /// Migrates what an earlier release wrote. Call it before
    /// [`Self::restore_state`].
    pub(crate) fn upgrade(&self, node: NodeId) -> anyhow::Result<()> {
        cortado_upgrade::upgrade(&self.storage, node).context("can't upgrade the data folder")
    }

    /// Restores the core from the files beside the log. Call it before [`Self::open_log`].
    ///
    /// # Errors
    /// If the disk fails, or a file is damaged or of another version.
    pub(crate) fn restore_state(&self, core: &mut Core) -> anyhow::Result<()> {
        let (mut salvaged, mut lost) = (None, Vec::new());
        for file in StateFile::all() {
            let name = &file.name();
            let catalog = self.catalogs.get(name);
            let read =
                catalog.map_or_else(|| self.state.read_with_spare(name), |file| lock(file).read());
            if let (Some(damaged), Err(error @ StateError::Damaged(_))) = (catalog, &read) {
                tracing::warn!(%error, "this node takes the catalog from another copy");
                salvaged = salvaged.or_else(|| lock(damaged).salvage());
                continue;
            }
            if matches!(read, Err(StateError::Damaged(_))) {
                lost.push(file);
                continue;
            }
            if let Some(bytes) = read.context("repair the disk")? {
                core.restore_state(file, &bytes)
                    .with_context(|| format!("can't read the state file '{name}'"))?;
            }
        }
        // One power cut may tear the files of all voters. Like the second file, this counts only if nothing better does.
        salvaged
            .map_or(Ok(()), |bytes| core.restore_state(StateFile::CatalogCopy, &bytes))
            .context("can't read the catalog")?;
        self.give_up(lost, core)
    }

    /// Goes on without some damaged files, or says which ones to delete. The loss is on disk first, so whoever starts the
    /// node next, it counts for no quorum until its peers have refilled it.
    fn give_up(&self, mut lost: Vec<StateFile>, core: &mut Core) -> anyhow::Result<()> {
        if lost.extract_if(.., |file| *file == StateFile::Crashes).count() > 0 {
            tracing::warn!("the notes about this node's crashes are damaged; it does without them");
            self.state.write(&StateFile::Crashes.name(), &Vec::<(JobId, Crash)>::new())?;
        }
        if lost.is_empty() {
            return Ok(());
        }
        self.note_loss(core)?;
        // That has replaced this file.
        lost.retain(|file| *file != StateFile::Peers);
        if lost.is_empty() {
            tracing::error!("the notes about the peers' logs are damaged; peers refill this node");
            return Ok(());
        }
        let paths = Vec::from_iter(lost.iter().map(|file| path_of(&self.folder, &file.name())));
        let peers = self.state.read::<Vec<KnownPeer>>(PEERS);
        let is_alone = peers.is_ok_and(|known| known.unwrap_or_default().is_empty());
        let remedy = match (is_alone, lost.iter().any(|file| spare_of(&file.name()).is_some())) {
            (false, _) => {
                "delete that, and start the node while its peers run, so that they refill it"
            }
            (true, false) => "delete that, and start again",
            (true, true) => {
                "neither a spare nor a peer has a copy. Restore a backup into an empty folder; or delete that, \
                 start again, and repeat the changes of tokens, the revocations and the deletions of jobs"
            }
        };
        bail!("a state file is damaged: {}; {remedy}", paths.join(", "))
    }

    /// Puts the node in doubt if its folder is a copy, or if the operator says that it `is_restored`. Call it after
    /// [`Self::restore_state`].
    pub(crate) fn notice_copy(&self, is_restored: bool, core: &mut Core) -> anyhow::Result<()> {
        if is_restored || self.original.is_copy().context("can't read the file 'original'")? {
            let (file, bytes) = core.went_backwards();
            self.write(&file.name(), 0, &bytes)?;
            self.note_loss(core)?;
            tracing::warn!(
                "the data folder is a copy: this node counts for no quorum until it is refilled"
            );
        }
        self.original.renew().context("can't write the file 'original'")
    }

    /// The next process may not find out what this one has, so the loss is written down at once.
    fn note_loss(&self, core: &mut Core) -> anyhow::Result<()> {
        let (file, bytes) = core.has_lost_data();
        Ok(self.state.0.write(&file.name(), &bytes)?)
    }

    /// Opens the log and restores the core from it.
    ///
    /// # Errors
    /// If the disk fails, the log is of another version, or it `needs_all` its files and some are gone.
    pub(crate) fn open_log(
        &self,
        config: LogConfig,
        new_id: u128,
        needs_all: bool,
        core: &mut Core,
    ) -> anyhow::Result<Log> {
        let mut unreadable = 0_u64;
        let mut deliver = |record: RecordRef, meta: &cortado_log::RecordMeta, head: &[u8]| {
            if meta.kind != ENTRY_RECORD || core.restore(record, meta.wall_ms, head).is_err() {
                unreadable += 1;
            }
        };
        let (log, recovery) = Log::open(Arc::clone(&self.storage), config, new_id, &mut deliver)
            .context("can't open the log")?;
        core.set_log(LogId(recovery.log_id));
        let report = &recovery.report;
        tracing::info!(records = report.records, fresh = report.fresh, "log opened");
        if report.torn_bytes > 0 {
            tracing::warn!(bytes = report.torn_bytes, "cut a torn tail, never acknowledged");
        }
        for damage in &report.damage {
            tracing::error!(?damage, "part of the log is damaged; peers refill it");
        }
        if needs_all && (report.vanished > 0 || !report.quarantined.is_empty()) {
            bail!(
                "files of the log are gone or overwritten, and with replicas = 1 no peer has copies: restore the data \
                 folder, or start once with --restored to go on without their data"
            );
        }
        if report.vanished > 0 {
            tracing::error!(
                segments = report.vanished,
                "files of the log are gone; peers refill it"
            );
        }
        if report.has_lost_records() {
            core.has_lost_records();
            self.note_loss(core)?;
            log.accept_losses().context("can't write to the log")?;
        }
        for file in &report.quarantined {
            tracing::error!(%file, "set aside: not a segment of this log");
        }
        if unreadable > 0 {
            tracing::error!(unreadable, "records that hold no entry were left alone");
        }
        Ok(log)
    }
}

#[cfg(test)]
mod golden_tests;

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_two_state_files_have_one_name() {
        let own = [GENERATION, PEERS, PROBE, OWNER, "log-id"].map(String::from);
        let all: Vec<_> = StateFile::all().map(StateFile::name).chain(own).collect();
        assert_eq!(all.iter().collect::<BTreeSet<_>>().len(), all.len(), "{all:?}");
    }
}
