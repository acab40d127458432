//! The views of a stream, as its job log has them. The entries may come in any order.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use cortado_engine::view::View;
use cortado_protocol::view::{ViewId, ViewSpec};
use cortado_stream::Webhook;

/// A view.
#[derive(Debug)]
pub(crate) struct StoredView {
    pub(crate) id: ViewId,
    pub(crate) spec: ViewSpec,
    pub(crate) webhook: Option<Webhook>,
    compiled: OnceLock<Result<View, String>>,
}

impl StoredView {
    /// Its query. The first task that needs it compiles it.
    pub(crate) fn compiled(&self) -> Result<&View, String> {
        let view = self.compiled.get_or_init(|| View::open(&self.spec.definition));
        view.as_ref().map_err(|why| format!("the view '{}' can't be read: {why}", self.spec.name))
    }
}

/// See the module's description.
#[derive(Clone, Debug, Default)]
pub(crate) struct ViewLog {
    live: BTreeMap<ViewId, Arc<StoredView>>,
    /// The views that were dropped or replaced.
    gone: BTreeSet<ViewId>,
    /// The greatest id that each name has had.
    newest: BTreeMap<String, ViewId>,
}

impl ViewLog {
    pub(crate) fn add(&mut self, id: ViewId, spec: ViewSpec) {
        let newest = self.newest.entry(spec.name.clone()).or_insert(id);
        if *newest != id {
            let older = id.min(std::mem::replace(newest, id.max(*newest)));
            self.drop(older);
        }
        if !self.is_gone(id) {
            // The coordinator has checked it.
            let webhook =
                spec.webhook.as_ref().and_then(|keys| Webhook::of_view(&spec.name, keys).ok());
            let view = StoredView { id, spec, webhook, compiled: OnceLock::new() };
            self.live.entry(id).or_insert_with(|| Arc::new(view));
        }
    }

    pub(crate) fn drop(&mut self, id: ViewId) {
        self.live.remove(&id);
        self.gone.insert(id);
    }

    pub(crate) fn get(&self, id: ViewId) -> Option<&Arc<StoredView>> {
        self.live.get(&id)
    }

    pub(crate) fn named(&self, name: &str) -> Option<&Arc<StoredView>> {
        self.get(self.last_of(name)?)
    }

    /// The greatest id that a name has had.
    pub(crate) fn last_of(&self, name: &str) -> Option<ViewId> {
        self.newest.get(name).copied()
    }

    /// The views, in the order of their ids.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Arc<StoredView>> {
        self.live.values()
    }

    /// The ids of all views that there were.
    pub(crate) fn ids(&self) -> impl Iterator<Item = ViewId> {
        self.live.keys().chain(&self.gone).copied()
    }

    /// Whether a view was dropped, or replaced by a newer one of its name.
    pub(crate) fn is_gone(&self, id: ViewId) -> bool {
        self.gone.contains(&id)
    }

    /// The greatest id of any view that there was.
    pub(crate) fn last_id(&self) -> Option<ViewId> {
        self.live.keys().next_back().max(self.gone.last()).copied()
    }

    /// Bytes of all definitions.
    pub(crate) fn bytes(&self) -> usize {
        self.all().map(|view| view.spec.definition.len()).sum()
    }
}
