//! Changes that are not committed, as a savepoint or a group keeps them.

use std::collections::BTreeMap;

use cortado_engine::blocks::Blocks;
use cortado_protocol::JobId;
use cortado_protocol::catalog::Keys;
use cortado_protocol::outbox::Probe;

use crate::streams::lines::NewEvents;
use crate::tables::{CatalogTransaction, TouchedKeys};

/// A transaction with its blocks and its events, as it was at a savepoint.
#[derive(Clone)]
pub(crate) struct Saved(
    pub(crate) CatalogTransaction,
    pub(crate) [Blocks; 2],
    pub(crate) BTreeMap<JobId, NewEvents>,
);

/// What the members of a group have done so far.
pub(crate) struct Draft {
    pub(crate) saved: Saved,
    pub(crate) assumed: Vec<Assumed>,
}

impl Draft {
    /// By table and by stream.
    pub(crate) fn written_keys(&self) -> BTreeMap<JobId, Keys> {
        let Saved(catalog, _, events) = &self.saved;
        catalog
            .written_keys()
            .clone()
            .into_iter()
            .chain(events.iter().map(|(stream, new)| (*stream, new.lines.keys.clone())))
            .collect()
    }
}

/// An event whose id is taken for new.
pub(crate) struct Assumed {
    pub(crate) stream: JobId,
    pub(crate) probe: Probe,
}

/// A transaction that runs on a draft.
#[derive(Default)]
pub(crate) struct Member {
    pub(crate) earlier: TouchedKeys,
    pub(crate) assumed: Vec<Assumed>,
}
