//! The views of a stream, as its job log has them. The entries may come in any order.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use cortado_engine::view::View;
use cortado_protocol::view::{ViewId, ViewSpec};

/// A view.
#[derive(Debug)]
pub struct StoredView {
    pub(crate) spec: ViewSpec,
    compiled: OnceLock<Result<View, String>>,
}

impl StoredView {
    /// The view's query. The first task that needs it compiles it.
    pub(crate) fn compiled(&self) -> Result<&View, String> {
        self.compiled
            .get_or_init(|| View::open(&self.spec.definition))
            .as_ref()
            .map_err(String::clone)
    }
}

/// See the module's description.
#[derive(Clone, Debug, Default)]
pub(crate) struct ViewLog {
    created: BTreeMap<ViewId, Arc<StoredView>>,
    dropped: BTreeSet<ViewId>,
}

impl ViewLog {
    pub(crate) fn add(&mut self, id: ViewId, spec: ViewSpec) {
        self.created
            .entry(id)
            .or_insert_with(|| Arc::new(StoredView { spec, compiled: OnceLock::new() }));
    }

    pub(crate) fn drop(&mut self, id: ViewId) {
        self.dropped.insert(id);
    }

    /// A view that was created. It may be dropped.
    pub(crate) fn get(&self, id: ViewId) -> Option<&Arc<StoredView>> {
        self.created.get(&id)
    }
}
