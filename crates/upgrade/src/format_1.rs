//! Migrates a folder with log format 1, which the release 6ca0030 wrote.
//!
//! Each node migrates alone, and all nodes have to write the same bytes under one key. So an entry is either
//! converted from data that is the same on every node that has it, or left out; a node that leaves it out
//! gets it from its peers. `jobs` says what becomes of each job.

mod jobs;
mod payloads;
mod segments;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cortado_core::{ENTRY_RECORD, Group, StateFile, head_len};
use cortado_log::{Log, LogConfig, SegmentFile, StateFiles, Storage, survey};
use cortado_protocol::expiry::{Forgotten, Reason};
use cortado_protocol::{JobId, NodeId, frame};

use crate::error::UpgradeError;
use crate::formats::Formats;
use crate::staging::{self, Staged};
pub(crate) use payloads::peers;
use segments::OldLog;

/// The version in the headers of its segments.
pub(crate) const VERSION: u32 = 1;
/// The versions of a migrated folder.
pub(crate) const FORMATS: Formats = Formats { payloads: 3, state: 3, protocol: 23 };

/// Sizes of the new log. It begins small and keeps no reserve, because the old log may fill the disk.
const NEW_LOG: LogConfig =
    LogConfig { first_segment_bytes: 256 << 10, segment_bytes: 64 << 20, reserve_bytes: 0 };

/// Migrates the folder if it has this format, or completes an earlier migration.
pub(crate) fn migrate(storage: &Arc<dyn Storage>, node: NodeId) -> Result<(), UpgradeError> {
    staging::complete(storage, is_old)?;
    let segments = survey(&**storage)?;
    let versions: BTreeSet<_> = segments.iter().filter_map(|segment| segment.version).collect();
    if !versions.contains(&VERSION) {
        return Ok(());
    }
    if versions.len() > 1 {
        return Err(UpgradeError::Mixed);
    }
    let bytes: u64 = segments.iter().map(|segment| segment.len).sum();
    tracing::info!(segments = segments.len(), bytes, "migrating a log of format 1");
    let staged: Arc<dyn Storage> = Arc::new(Staged::empty(storage)?);
    if let Err(error) = stage(storage, &segments, &staged, node) {
        // Gives the space back. If that fails too, the next attempt does it.
        let _ = Staged::empty(storage);
        return Err(error);
    }
    staging::commit(&**storage)?;
    staging::complete(storage, is_old)?;
    tracing::info!("migrated: the new log is durable, and the old one is deleted");
    Ok(())
}

/// Whether the migration replaces a file. The generation and the addresses of peers stay as they are.
fn is_old(name: &str) -> bool {
    name.starts_with("segment-") || ["synced", "state-tombstones"].contains(&name)
}

/// Writes the new log and the new state files.
fn stage(
    storage: &Arc<dyn Storage>,
    segments: &[SegmentFile],
    staged: &Arc<dyn Storage>,
    node: NodeId,
) -> Result<(), UpgradeError> {
    let old = OldLog::open(storage, segments)?;
    let gone = payloads::tombstones(&StateFiles::new(Arc::clone(storage)))?;
    let mut all = jobs::index(&old)?;
    all.retain(|job, _| !gone.contains(job));
    let (mut log, _) = Log::open(Arc::clone(staged), NEW_LOG, old.id(), &mut |_, _, _| ())?;
    for (done, (job, held)) in all.iter().enumerate() {
        let outcome = held.convert(*job, &old, &mut |entry, wall_ms| {
            let (key, bytes) = (entry.head.key, entry.encode());
            let (head, data) = bytes.split_at(head_len(&key, &bytes));
            log.append(ENTRY_RECORD, Group::of(&key).number(), wall_ms, &[head, data])?;
            Ok(())
        })?;
        tracing::info!(%job, number = done + 1, of = all.len(), "migrated a job: {outcome}");
    }
    log.sync()?;
    let state = log.state();
    write_tombstones(&state, &gone, node)?;
    FORMATS.write(staged)
}

/// In format 1 one node alone dropped a job whose time to live was over, and its peers followed. The proof
/// says just that.
fn write_tombstones(
    state: &StateFiles,
    gone: &BTreeSet<JobId>,
    by: NodeId,
) -> Result<(), UpgradeError> {
    let (accepted, reason) = (vec![by], Reason::Expired);
    let proof = Forgotten { by, number: 0, accepted, known: 1, min_copies: 1, reason };
    let mut files: BTreeMap<StateFile, Vec<_>> = BTreeMap::new();
    for job in gone {
        files.entry(StateFile::of_tombstone(*job)).or_default().push((job, &proof));
    }
    for (file, tombstones) in files {
        state.write(&file.name(), &frame::to_postcard(&tombstones))?;
    }
    Ok(())
}
