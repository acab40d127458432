//! The formats of a stored manifest, by the protocol that brought them.
//!
//! Each format is the one before it and further fields, so the length of a manifest tells its format. A manifest is
//! written in the oldest one that holds it.

use std::collections::BTreeMap;

use cortado_engine::view::Lineage;
use cortado_protocol::frame::{self, FrameError};
use cortado_protocol::stream::LateTimes;
use cortado_protocol::view::ViewId;
use serde::{Deserialize, Serialize};

use crate::folded::StatementCounts;
use crate::lack::{Lacking, Unmatched};
use crate::marks::Marks;
use crate::run::Run;
use crate::shard::{KeysByView, Sharding};
use crate::tree::History;

/// A format, with the fields that it has beside those of protocol 23.
#[derive(Serialize)]
#[serde(untagged)]
pub(crate) enum Format {
    V23,
    V24(FieldsV24),
    V25(FieldsV25),
    V26(FieldsV26),
}

/// What statements and replaced views need.
#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct FieldsV24 {
    pub(crate) statements: StatementCounts,
    pub(crate) forgettings: u64,
    /// Of the views that have one.
    pub(crate) histories: BTreeMap<ViewId, History>,
}

/// What shards and inherited states need.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct FieldsV25 {
    pub(crate) v24: FieldsV24,
    /// Of the views that have one.
    pub(crate) lineages: BTreeMap<ViewId, Lineage>,
    /// See [`Manifest::shards`](crate::Manifest::shards).
    pub(crate) shards: u8,
    /// The runs of the views that have shards.
    pub(crate) sharded: BTreeMap<ViewId, (Sharding, Vec<Run>)>,
    /// The keys of the repair in progress, unless it is of all.
    pub(crate) repaired: Option<KeysByView>,
}

/// The fields of the newest format.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct FieldsV26 {
    pub(crate) v25: FieldsV25,
    /// Of the views that have some.
    pub(crate) lacking: BTreeMap<ViewId, (Lacking, Unmatched, Marks)>,
    /// See [`Manifest::conflicts`](crate::Manifest::conflicts).
    pub(crate) conflicts: LateTimes,
}

impl Format {
    /// The oldest format that holds these fields.
    pub(crate) fn oldest_for(newest: FieldsV26) -> Self {
        if !newest.lacking.is_empty() || newest.conflicts.events() > 0 {
            return Self::V26(newest);
        }
        let fields = newest.v25;
        if !fields.lineages.is_empty() || fields.shards > 0 {
            Self::V25(fields)
        } else if fields.v24 != FieldsV24::default() {
            Self::V24(fields.v24)
        } else {
            Self::V23
        }
    }
}

impl FieldsV26 {
    /// Reads the bytes behind the fields of protocol 23. The fields that their format lacks are empty.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, FrameError> {
        if bytes.is_empty() {
            return Ok(Self::default());
        }
        frame::from_postcard(bytes)
            .map(|v24| FieldsV25 { v24, ..FieldsV25::default() })
            .or_else(|_| frame::from_postcard(bytes))
            .map(|v25| Self { v25, ..Self::default() })
            .or_else(|_| frame::from_postcard(bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lack::Lack;

    #[test]
    fn each_format_extends_the_one_before_it_and_is_recognized() {
        let encode = |forgettings, views: &[ViewId], failing: &[ViewId]| {
            let v24 = FieldsV24 { forgettings, ..FieldsV24::default() };
            let lineages = views.iter().map(|view| (*view, Lineage::default())).collect();
            let lacking = failing.iter().map(|view| {
                (*view, ([(0, Lack::unknown())].into(), Unmatched::new(), Marks::default()))
            });
            let v25 = FieldsV25 { v24, lineages, ..FieldsV25::default() };
            frame::to_postcard(&Format::oldest_for(FieldsV26 {
                v25,
                lacking: lacking.collect(),
                ..FieldsV26::default()
            }))
        };
        let (v23, v24) = (encode(0, &[], &[]), encode(7, &[], &[]));
        let (v25, v26) = (encode(7, &[ViewId(4)], &[]), encode(7, &[ViewId(4)], &[ViewId(4)]));
        assert!(v23.is_empty() && v25.starts_with(&v24) && v26.starts_with(&v25));
        assert_eq!(v24[..], [0, 0, 7, 0]);
        for bytes in [&v23, &v24, &v25, &v26] {
            let fields = FieldsV26::decode(bytes).expect("it is a format");
            assert_eq!(frame::to_postcard(&Format::oldest_for(fields)), bytes);
        }
        assert!(FieldsV26::decode(&v25[..v25.len() - 1]).is_err());
    }
}
