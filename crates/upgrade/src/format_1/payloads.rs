//! The payloads and state files that came with log format 1, as postcard encodes them. These types are frozen.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use cortado_log::StateFiles;
use cortado_protocol::{JobId, NodeId, Slot, SlotSet, frame};
use serde::{Deserialize, Serialize};

use crate::error::UpgradeError;

/// The edge of a job's own entries. Those of tables begin at 0.
pub(super) const JOB_EDGE: u16 = u16::MAX;
/// The edge of a result's chunks.
pub(super) const RESULT_EDGE: u16 = u16::MAX - 1;

/// The head of an entry. A record has its length (u32), the head, and the deltas.
#[derive(Deserialize)]
pub(super) struct Head {
    pub(super) job: JobId,
    pub(super) edge: u16,
    pub(super) number: u64,
    pub(super) content: u64,
    pub(super) bytes: u32,
    pub(super) rows: u32,
    _slots: SlotSet,
    pub(super) deltas: Vec<DeltaHead>,
}

/// A delta that is not empty.
#[derive(Deserialize)]
pub(super) struct DeltaHead {
    pub(super) slot: Slot,
    pub(super) len: u32,
    pub(super) hash: u64,
}

impl Head {
    /// Reads the head of a record's payload; returns it with the offset of the deltas.
    pub(super) fn decode(payload: &[u8]) -> Option<(Self, usize)> {
        let (len, rest) = payload.split_first_chunk()?;
        let head = rest.get(..u32::from_le_bytes(*len) as usize)?;
        Some((frame::from_postcard(head).ok()?, len.len() + head.len()))
    }
}

/// An entry of a job's log.
#[derive(Deserialize)]
pub(super) enum JobEntry {
    Spec(Spec),
    Cancel,
    Manifest(Manifest),
    TableEnd { table: u16, batches: u64 },
}

#[derive(Deserialize)]
pub(super) struct Spec {
    pub(super) job: JobId,
    pub(super) plan_name: String,
    pub(super) plan_toml: String,
    pub(super) slots: u8,
    pub(super) tables: Vec<Table>,
}

#[derive(Deserialize)]
pub(super) struct Table {
    pub(super) name: String,
    pub(super) files: Vec<File>,
}

#[derive(Deserialize)]
pub(super) struct File {
    pub(super) name: String,
    pub(super) bytes: u64,
    pub(super) header: Vec<String>,
}

#[derive(Deserialize)]
pub(super) enum Manifest {
    /// Each file has a name, bytes and rows.
    Done {
        files: Vec<(String, u64, u64)>,
        chunks: u64,
        hash: u64,
    },
    Failed {
        message: String,
    },
}

/// The delta of a batch's meta slot. `T` is what a stage has beside its counts: nothing in format 1, a tally
/// in payloads 2 with rules 0 and 1.
#[derive(Serialize, Deserialize)]
pub(super) struct Summary<T = ()> {
    pub(super) file: u32,
    content: u64,
    pub(super) bytes: u64,
    pub(super) rows: u64,
    rejected: u64,
    /// The stage, and its rows that passed, were filtered, and were rejected.
    stages: Vec<((u32, u64, u64, u64), T)>,
    /// The stage, the reason, and its rows.
    reasons: Vec<(Option<u32>, String, u64)>,
    /// Line, reason and text of the first rejected rows.
    pub(super) kept: Vec<(u64, String, Vec<u8>)>,
}

impl Summary {
    /// The summary with empty tallies, which only a result would need.
    pub(super) fn with_tallies(self) -> Summary<[u64; 3]> {
        let Self { file, content, bytes, rows, rejected, stages, reasons, kept } = self;
        let stages = stages.into_iter().map(|(counts, ())| (counts, [0; 3])).collect();
        Summary { file, content, bytes, rows, rejected, stages, reasons, kept }
    }
}

/// The jobs that are gone for good.
pub(super) fn tombstones(state: &StateFiles) -> Result<BTreeSet<JobId>, UpgradeError> {
    let Some(bytes) = state.read("tombstones")? else { return Ok(BTreeSet::new()) };
    frame::from_postcard(&bytes)
        .map_err(|error| UpgradeError::Disk(format!("state file 'tombstones': {error}")))
}

/// The peers that a node has seen, which stand in for the roster that this format lacks. A damaged file names none.
pub(crate) fn peers(state: &StateFiles) -> BTreeSet<NodeId> {
    let bytes = state.read("peers").ok().flatten().unwrap_or_default();
    let peers: Vec<(NodeId, SocketAddr)> = frame::from_postcard(&bytes).unwrap_or_default();
    peers.into_iter().map(|(id, _)| id).collect()
}
