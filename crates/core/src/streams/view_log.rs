//! The views of a stream, as its job log has them. The entries may come in any order.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use cortado_engine::view::View;
use cortado_protocol::gaps::ViewGaps;
use cortado_protocol::job::JobEntry;
use cortado_protocol::view::Succession;
use cortado_protocol::view::{FailedEvents, FailedPanes, ViewId, ViewSpec};
use cortado_stream::Webhook;

use super::definition::DefinitionError;
use crate::maps::SmallMap;

/// A view.
#[derive(Clone, Debug)]
pub struct StoredView {
    /// Its id in the stream.
    pub id: ViewId,
    /// Its name, its query and its present options.
    pub spec: ViewSpec,
    /// Where its rows are delivered.
    pub webhook: Option<Webhook>,
    /// The view under whose id its rows are stored.
    pub rows_of: ViewId,
    /// How it came to replace another view, if it did.
    pub succession: Option<Arc<Succession>>,
    /// The version of its options; 0 for those that it began with.
    pub version: u32,
    /// The options that it began with.
    first: ViewSpec,
    compiled: Arc<OnceLock<Result<View, DefinitionError>>>,
}

impl StoredView {
    fn new(id: ViewId, spec: ViewSpec) -> Self {
        let (webhook, compiled) = (webhook_of(&spec), Arc::default());
        Self {
            id,
            first: spec.clone(),
            spec,
            webhook,
            rows_of: id,
            succession: None,
            version: 0,
            compiled,
        }
    }

    /// The entry that has created it.
    pub fn entry(&self) -> JobEntry {
        let (view, spec, rows_of) = (self.id, self.first.clone(), self.rows_of);
        match self.succession.as_deref().cloned() {
            Some(succession) => JobEntry::Successor { view, spec, rows_of, succession },
            None => JobEntry::View(view, spec),
        }
    }

    /// Its query, if a task has compiled it.
    pub fn query(&self) -> Option<&View> {
        self.compiled.get()?.as_ref().ok()
    }

    /// Its query. The first task that needs it compiles it.
    pub(crate) fn compiled(&self) -> Result<&View, DefinitionError> {
        let compile = || {
            View::open(&self.spec.definition).map_err(|why| DefinitionError::View {
                name: self.spec.name.clone(),
                why: why.to_string(),
            })
        };
        self.compiled.get_or_init(compile).as_ref().map_err(Clone::clone)
    }
}

/// The coordinator has checked it.
fn webhook_of(spec: &ViewSpec) -> Option<Webhook> {
    Webhook::of_view(&spec.name, spec.webhook.as_ref()?).ok()
}

/// The views of a stream, as its job log has them.
#[derive(Clone, Debug, Default)]
pub struct ViewLog {
    live: BTreeMap<ViewId, Arc<StoredView>>,
    /// The views that were dropped or replaced.
    gone: BTreeSet<ViewId>,
    /// The greatest id that `CREATE` has given to each name.
    newest: BTreeMap<String, ViewId>,
    /// The successor of each view that has handed its place over.
    heirs: BTreeMap<ViewId, ViewId>,
    /// The newest options of the views that were altered.
    options: SmallMap<ViewId, (u32, ViewSpec)>,
    /// The greatest version of any options.
    pub(super) version: u32,
    /// The gaps of which queries do not warn, each under the last id of its view.
    acknowledged: SmallMap<ViewId, ViewGaps>,
    /// Likewise, each acknowledgement of failed events. A later one repeats earlier ones, so they are never added up.
    accepted: SmallMap<ViewId, BTreeSet<FailedPanes>>,
}

impl ViewLog {
    pub(crate) fn add(&mut self, id: ViewId, spec: ViewSpec) {
        let newest = self.newest.entry(spec.name.clone()).or_insert(id);
        if *newest != id {
            let older = id.min(std::mem::replace(newest, id.max(*newest)));
            self.drop(older);
        }
        self.insert(StoredView::new(id, spec));
    }

    pub(crate) fn add_successor(
        &mut self,
        (id, rows_of): (ViewId, ViewId),
        spec: ViewSpec,
        succession: Succession,
    ) {
        self.insert(StoredView {
            rows_of,
            succession: Some(Arc::new(succession)),
            ..StoredView::new(id, spec)
        });
    }

    fn insert(&mut self, view: StoredView) {
        let id = view.id;
        if !self.is_gone(id) {
            self.live.entry(id).or_insert_with(|| Arc::new(view));
            self.apply_options(id);
        }
    }

    /// A successor takes the place of a view.
    pub(crate) fn succeed(&mut self, new: ViewId, old: ViewId) {
        self.heirs.insert(old, new);
        self.drop(old);
        if let Some(gaps) = self.acknowledged.remove(&old) {
            self.acknowledge(new, &gaps);
        }
        if let Some(failures) = self.accepted.remove(&old) {
            self.accept(new, failures);
        }
    }

    pub(crate) fn accept(&mut self, id: ViewId, failures: impl IntoIterator<Item = FailedPanes>) {
        self.accepted.get_or_default(self.last_heir(id)).extend(failures);
    }

    /// Whether an acknowledgement has named just these events. Retirement joins panes, which adds their digests. Retired
    /// failures only grow, so their number names them, too.
    pub fn has_accepted(&self, id: ViewId, failed: &FailedEvents) -> bool {
        let retired = self.acknowledged(id).map_or(0, |gaps| gaps.failed);
        if failed.times.start == i64::MIN && failed.events <= retired {
            return true;
        }
        self.accepted.get(&id).into_iter().flatten().any(|panes| {
            let own = panes.iter().filter(|(start, _)| failed.times.contains(start));
            let all = own.fold((0_u64, 0_u64), |(events, digest), (_, more)| {
                (events.saturating_add(more.0), digest.wrapping_add(more.1))
            });
            all == (failed.events, failed.digest)
        })
    }

    pub(crate) fn acknowledge(&mut self, id: ViewId, gaps: &ViewGaps) {
        self.acknowledged.get_or_default(self.last_heir(id)).join(gaps);
    }

    /// The gaps of a view of which queries do not warn.
    pub fn acknowledged(&self, id: ViewId) -> Option<&ViewGaps> {
        self.acknowledged.get(&id)
    }

    pub(crate) fn alter(&mut self, id: ViewId, version: u32, spec: ViewSpec) {
        self.version = self.version.max(version);
        if !self.is_gone(id) && self.options.get(&id).is_none_or(|(known, _)| *known < version) {
            self.options.insert(id, (version, spec));
            self.apply_options(id);
        }
    }

    fn apply_options(&mut self, id: ViewId) {
        if let Some((view, (version, spec))) = self.live.get_mut(&id).zip(self.options.get(&id)) {
            let spec = ViewSpec { definition: view.spec.definition.clone(), ..spec.clone() };
            *view = Arc::new(StoredView {
                webhook: webhook_of(&spec),
                spec,
                version: *version,
                ..StoredView::clone(view)
            });
        }
    }

    pub(crate) fn drop(&mut self, id: ViewId) {
        self.live.remove(&id);
        self.options.remove(&id);
        self.gone.insert(id);
    }

    /// The view that has taken the place of this one.
    pub fn heir(&self, id: ViewId) -> Option<ViewId> {
        self.heirs.get(&id).copied()
    }

    /// The id that a view has after all its replacements. A successor's id is the greater one.
    pub fn last_heir(&self, mut id: ViewId) -> ViewId {
        while let Some(heir) = self.heir(id).filter(|heir| *heir > id) {
            id = heir;
        }
        id
    }

    /// The numbers of the entries that define replaced or dropped successors. Each `REFRESH` makes one, with its copies
    /// of the joined tables. They are not needed: only the definition of a first view also takes a name.
    pub(crate) fn needless_entries(&self) -> impl Iterator<Item = u64> {
        let gone = self.heirs.values().filter(|heir| self.is_gone(**heir));
        gone.copied().map(JobEntry::number_of_view)
    }

    /// The view that this one still waits to replace.
    pub fn awaited(&self, view: &StoredView) -> Option<ViewId> {
        view.succession
            .as_ref()
            .map(|succession| succession.of)
            .filter(|old| self.heir(*old) != Some(view.id))
    }

    /// The views that have their names, in the order of their ids.
    pub fn current(&self) -> impl Iterator<Item = &Arc<StoredView>> {
        self.all().filter(|view| self.awaited(view).is_none())
    }

    /// The view with this id, unless it is gone.
    pub fn get(&self, id: ViewId) -> Option<&Arc<StoredView>> {
        self.live.get(&id)
    }

    /// The current view with this name.
    pub fn named(&self, name: &str) -> Option<&Arc<StoredView>> {
        self.current().filter(|view| view.spec.name == name).last()
    }

    /// The greatest id that a name has had.
    pub fn last_of(&self, name: &str) -> Option<ViewId> {
        self.newest.get(name).copied()
    }

    /// The views with their waiting successors, in the order of their ids.
    pub fn all(&self) -> impl Iterator<Item = &Arc<StoredView>> {
        self.live.values()
    }

    /// The ids of all views that there were.
    pub(crate) fn ids(&self) -> impl Iterator<Item = ViewId> {
        self.live.keys().chain(&self.gone).copied()
    }

    /// Whether a view was dropped, or replaced by a newer one of its name.
    pub fn is_gone(&self, id: ViewId) -> bool {
        self.gone.contains(&id)
    }

    /// The greatest id of any view that there was.
    pub fn last_id(&self) -> Option<ViewId> {
        self.live.keys().next_back().max(self.gone.last()).copied()
    }

    /// Bytes of all definitions.
    pub fn bytes(&self) -> usize {
        self.all().map(|view| view.spec.definition.len()).sum()
    }
}
