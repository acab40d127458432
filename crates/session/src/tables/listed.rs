//! One version of the catalog, as a session has listed it.

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_protocol::JobId;
use cortado_protocol::catalog::{Name, NameId, NameState, Objects};
use cortado_protocol::outbox::OutboxStatus;

use super::objects::ObjectMap;

/// One version of the catalog. Cloning is cheap.
#[derive(Clone, Debug, Default)]
pub(crate) struct Listed {
    /// Its number.
    pub(crate) version: u64,
    /// Its tables and plain views.
    pub(crate) objects: ObjectMap,
    /// Its streams and their views.
    pub(crate) names: Arc<[Name]>,
    /// The outboxes of those streams.
    pub(crate) outboxes: Arc<BTreeMap<JobId, OutboxStatus>>,
    /// See [`Objects::is_provisional`].
    pub(crate) is_provisional: bool,
    /// Since this version, no name, no plain view and no right has changed.
    pub(crate) defined_at: u64,
}

impl From<Objects> for Listed {
    fn from(Objects { version, objects, names, is_provisional }: Objects) -> Self {
        let objects = objects.into();
        let (names, outboxes) = (names.into(), Arc::default());
        Self { version, objects, names, outboxes, is_provisional, defined_at: version }
    }
}

impl Listed {
    /// About how much memory it takes.
    pub(crate) fn bytes(&self) -> usize {
        self.objects.bytes() + 256 * self.names.len()
    }
}

/// Whether the names of a list have a stream that takes events.
pub(crate) fn is_running(names: &[Name], stream: JobId) -> bool {
    names
        .binary_search_by_key(&NameId::of(stream), |name| name.id)
        .is_ok_and(|at| names[at].state == NameState::Live)
}
