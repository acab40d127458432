//! The last published row of each key of a view.

use std::collections::HashMap;

use cortado_protocol::Edge;
use cortado_protocol::stream::Row;

use crate::Baseline;
use crate::view_row::ViewRow;

/// A published row.
pub(super) struct Last {
    pub(super) columns: Box<str>,
    revision: u64,
    /// The hash of its cut.
    pub(super) cut: Box<str>,
    pub(super) is_final: bool,
    pub(super) is_baseline: bool,
}

impl Last {
    /// Whether its key has no events any more.
    pub(super) fn is_deleted(&self) -> bool {
        self.columns.ends_with(ViewRow::DELETED)
    }

    /// Whether it lacks an event, and so has neither aggregates nor a cut.
    pub(super) fn is_marked(&self) -> bool {
        self.cut.is_empty()
    }
}

/// A row of the output that no view has published.
#[derive(Debug, thiserror::Error)]
#[error("a row of a view can't be read: {0:.200}")]
pub struct NoViewRow(String);

/// For each key of a view, the published row that holds.
#[derive(Default)]
pub struct LastRows {
    pub(super) by_key: HashMap<Box<str>, Last>,
    /// An output batch with each cut.
    batches: HashMap<String, (Edge, u64)>,
}

impl LastRows {
    /// Takes the next row of the output.
    ///
    /// # Errors
    /// If it is no row of a view.
    pub fn add(&mut self, row: &Row) -> Result<(), NoViewRow> {
        let parsed = ViewRow::parse(&row.json).ok_or_else(|| NoViewRow(row.json.clone()))?;
        let is_baseline = row.edge == Baseline::EDGE;
        let is_newer = self.by_key.get(&*parsed.key).is_none_or(|last| {
            // A row of the baseline stands in for published ones that a vacuum has removed. It hides no wrong one.
            (!last.is_baseline, (last.revision, &*last.cut)) < (!is_baseline, parsed.rank())
        });
        let ViewRow { columns, key, revision, cut, state } = parsed;
        if is_newer {
            self.batches.insert(cut.clone(), (row.edge, row.batch));
            let (columns, cut, is_final) = (columns.into(), cut.into(), state == "final");
            self.by_key.insert(key.into(), Last { columns, revision, cut, is_final, is_baseline });
        }
        Ok(())
    }

    /// Whether a key has a row.
    #[must_use]
    pub fn has(&self, key: &str) -> bool {
        self.by_key.contains_key(key)
    }

    /// The hashes of the cuts of these rows, each with an output batch that has this cut.
    #[must_use]
    pub fn cuts(&self) -> HashMap<&str, (Edge, u64)> {
        let mut cuts = HashMap::new();
        for cut in self.by_key.values().filter(|last| !last.is_marked()).map(|last| &*last.cut) {
            cuts.entry(cut).or_insert_with(|| self.batches[cut]);
        }
        cuts
    }
}
