//! The objects of one version of the catalog. Versions with the same names share all that has not changed.

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::sync::Arc;

use cortado_protocol::JobId;
use cortado_protocol::catalog::Object;

/// Most objects that are kept beside the shared ones.
const NEWER: usize = 64;

/// Objects by their ids and by their names. Cloning is cheap, and so is a change that keeps a name.
#[derive(Clone, Debug, Default)]
pub(crate) struct ObjectMap {
    shared: Arc<BTreeMap<JobId, Arc<Object>>>,
    /// Later states of some of those.
    newer: Arc<BTreeMap<JobId, Arc<Object>>>,
    names: Arc<BTreeSet<(Arc<str>, JobId)>>,
    bytes: usize,
}

impl ObjectMap {
    pub(crate) fn get(&self, id: &JobId) -> Option<&Object> {
        self.newer.get(id).or_else(|| self.shared.get(id)).map(Arc::as_ref)
    }

    /// Ordered by id.
    pub(crate) fn values(&self) -> impl ExactSizeIterator<Item = &Object> {
        self.shared.iter().map(|(id, object)| &**self.newer.get(id).unwrap_or(object))
    }

    /// Those of all owners with a name.
    pub(crate) fn named(&self, name: &str) -> impl Iterator<Item = &Object> {
        let from = self.names.range((Arc::from(name), JobId::default())..);
        from.take_while(move |(other, _)| **other == *name).filter_map(|(_, id)| self.get(id))
    }

    /// About how much memory it takes.
    pub(crate) const fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn insert(&mut self, object: Object) {
        self.bytes += bytes_of(&object);
        let Some(old) = self.get(&object.id).filter(|old| old.name == object.name) else {
            self.remove(object.id);
            Arc::make_mut(&mut self.names).insert((object.name.as_str().into(), object.id));
            Arc::make_mut(&mut self.shared).insert(object.id, Arc::new(object));
            return;
        };
        self.bytes -= bytes_of(old);
        let newer = Arc::make_mut(&mut self.newer);
        newer.insert(object.id, Arc::new(object));
        if newer.len() > NEWER {
            Arc::make_mut(&mut self.shared).extend(std::mem::take(newer));
        }
    }

    pub(crate) fn remove(&mut self, id: JobId) {
        let [newer, shared] =
            [&mut self.newer, &mut self.shared].map(|objects| Arc::make_mut(objects).remove(&id));
        if let Some(old) = newer.or(shared) {
            self.bytes -= bytes_of(&old);
            Arc::make_mut(&mut self.names).remove(&(old.name.as_str().into(), id));
        }
    }
}

impl Extend<Object> for ObjectMap {
    fn extend<T: IntoIterator<Item = Object>>(&mut self, objects: T) {
        objects.into_iter().for_each(|object| self.insert(object));
    }
}

impl From<Vec<Object>> for ObjectMap {
    fn from(objects: Vec<Object>) -> Self {
        Self {
            bytes: objects.iter().map(bytes_of).sum(),
            names: Arc::new(
                objects.iter().map(|object| (object.name.as_str().into(), object.id)).collect(),
            ),
            shared: Arc::new(
                objects.into_iter().map(|object| (object.id, Arc::new(object))).collect(),
            ),
            newer: Arc::default(),
        }
    }
}

fn bytes_of(object: &Object) -> usize {
    256 + object.content.as_ref().map_or(0, |content| {
        content.definition.len() + size_of_val(&content.parts[..]) + size_of_val(&content.loads[..])
    })
}
