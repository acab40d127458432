//! Digests of published rows, by which a sweep leaves out the rows that have not changed.
//!
//! A tree keeps them in runs of their own, as records of the pane [`DIGESTS`]. The record with the greatest stamp
//! holds. A key without a record, or with an empty one, has no row at its readers.

use cortado_protocol::content_hash;
use serde::{Deserialize, Serialize};

use crate::view_row::ViewRow;

/// No event has this pane.
pub(crate) const DIGESTS: i64 = i64::MAX;

/// How far the digests of a view can be relied on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Digests {
    /// Whether the view has them. One of release 0.1 has none.
    pub(crate) are_kept: bool,
    /// Whether readers may have other rows than they say, until the next sweep has ended.
    pub(crate) are_doubted: bool,
    /// Which keys that sweep has to look at.
    pub(crate) owed: Owed,
    /// The stamp of the first checkpoint whose [baseline](super::Baseline) shows unpublished changes. Some readers may
    /// have those, so a key that changes later is published even if its digest is the same.
    pub(crate) shown: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Owed {
    /// Those with changes.
    #[default]
    Changes,
    /// These, and all others for their digests.
    Digests,
    /// All keys, as if they had changed.
    Rows,
}

/// The digest of a row: of all but its revision and its cut. A deleted row has an empty one.
pub(crate) fn digest_of(json: &str) -> Vec<u8> {
    let columns = &json[..json.rfind(ViewRow::KEY).unwrap_or(0)];
    let state = &json[json.rfind(':').unwrap_or(0)..];
    if columns.ends_with(ViewRow::DELETED) {
        return Vec::new();
    }
    (content_hash(columns.as_bytes()) ^ content_hash(state.as_bytes())).to_le_bytes().to_vec()
}
