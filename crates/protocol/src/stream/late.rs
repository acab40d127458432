//! Events that came after their windows were retired, and the holds that keep a backfill from coming too late.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::digest::Digest;
use crate::Edge;

/// What a coordinator says of late, invalid and deleted events, beside their totals.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lateness {
    /// Why no windows are retired now, if a backfill or a view is the reason.
    pub hold: Option<RetirementHold>,
    /// The number of events that came too late, for each publisher that may have any; `None` if it is not known.
    pub too_late: BTreeMap<Edge, Option<u64>>,
    /// For each publisher with dead letters that may not be published yet: the first batch that may have one.
    pub unlettered: BTreeMap<Edge, u64>,
    /// See [`super::StreamStatus::deleted`].
    pub deleted: u64,
    /// For each `INSERT` that has any, its events that did not count when they were folded.
    pub repeats: BTreeMap<Edge, u64>,
    /// For each open publisher that has any, its batches in parts.
    pub digests: BTreeMap<Edge, Digest>,
}

/// What keeps windows from being retired.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetirementHold {
    /// The publishers of the backfills that have not ended, in order.
    pub publishers: Vec<String>,
    /// How long the hold lasts if they send nothing more, in milliseconds.
    pub left_ms: u64,
    /// The views that have events without a partner, and whose joined tables have changed.
    pub views: Vec<String>,
}
