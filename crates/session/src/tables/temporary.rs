//! The tables that only one session has.

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_engine::sql::{OnCommit, TEMPORARY};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Content, Object};

/// One state of a session's temporary tables. Cloning copies none of them.
#[derive(Clone, Debug, Default)]
pub(crate) struct TemporaryTables(BTreeMap<JobId, (Arc<Object>, OnCommit)>);

impl TemporaryTables {
    pub(crate) fn objects(&self) -> impl ExactSizeIterator<Item = &Object> {
        self.0.values().map(|(object, _)| &**object)
    }

    pub(crate) fn get(&self, id: JobId) -> Option<(&Object, OnCommit)> {
        self.0.get(&id).map(|(object, on_commit)| (&**object, *on_commit))
    }

    /// Those without the companions.
    pub(crate) fn listed(&self) -> impl Iterator<Item = &Object> {
        self.objects().filter(|object| super::table_of_companion(object).is_none())
    }

    /// The table with a name, which may begin with its schema.
    pub(crate) fn named(&self, name: &str) -> Option<&Object> {
        let name = name.strip_prefix(TEMPORARY).unwrap_or(name);
        self.objects().find(|table| table.name == name)
    }

    pub(crate) fn put(&mut self, object: Object, on_commit: OnCommit) {
        self.0.insert(object.id, (Arc::new(object), on_commit));
    }

    /// Returns whether it had the table.
    pub(super) fn remove(&mut self, id: JobId) -> bool {
        self.0.remove(&id).is_some()
    }

    /// What a commit leaves of them.
    pub(crate) fn committed(mut self) -> Self {
        self.0.retain(|_, (_, on_commit)| *on_commit != OnCommit::Drop);
        let emptied =
            self.0.values_mut().filter(|(_, on_commit)| *on_commit == OnCommit::DeleteRows);
        for content in emptied.flat_map(|(object, _)| &mut Arc::make_mut(object).content) {
            *content = Content {
                definition: std::mem::take(&mut content.definition),
                ..Content::default()
            };
        }
        self
    }
}
