//! The events for which a view's copy of a joined table has no partner.
//!
//! Once that table has changed, it may have their partners. Only a `REFRESH` can count them then, so they are not retired
//! until there is one, or an acknowledgement.

use std::collections::BTreeMap;

use cortado_core::coordinator::{Facts, StoredView, StreamLog};
use cortado_protocol::client::ClientError;
use cortado_protocol::view::{FailedEvents, ViewId};

use crate::stream::Stream;

impl Stream {
    /// Those of a view, by pane.
    pub(super) fn unmatched(
        &self,
        log: &StreamLog,
        view: ViewId,
    ) -> Result<Vec<FailedEvents>, ClientError> {
        if self.state.manifest().and_then(|manifest| manifest.tainted(view)).is_none() {
            return Err(ClientError::unavailable("the view's events are being counted again"));
        }
        Ok(self.known_unmatched(log, view).collect())
    }

    /// Those of all views that have any.
    pub(super) fn all_unmatched(&self, log: &StreamLog) -> BTreeMap<ViewId, Vec<FailedEvents>> {
        let views = log.views.current().map(|view| view.id);
        let all = views.map(|view| (view, Vec::from_iter(self.known_unmatched(log, view))));
        all.filter(|(_, events)| !events.is_empty()).collect()
    }

    fn known_unmatched(&self, log: &StreamLog, view: ViewId) -> impl Iterator<Item = FailedEvents> {
        let tree = self.state.manifest().and_then(|manifest| manifest.trees.get(&view));
        let all = tree.into_iter().flat_map(|tree| tree.unmatched_events(self.plan.pane_ms()));
        all.map(move |events| marked(log, view, events))
    }

    /// The names of the views that keep the events before a time from being retired.
    pub(super) fn holding_views(
        &self,
        facts: &Facts,
        log: &StreamLog,
        before_ms: i64,
    ) -> Vec<String> {
        let holds = |view: &StoredView| {
            let mut old = self
                .known_unmatched(log, view.id)
                .take_while(|events| events.times.start < before_ms);
            may_be_outdated(facts, view) && old.any(|events| !events.is_acknowledged)
        };
        log.views.current().filter(|view| holds(view)).map(|view| view.spec.name.clone()).collect()
    }
}

/// Says of some events whether they are acknowledged.
pub(super) fn marked(log: &StreamLog, view: ViewId, events: FailedEvents) -> FailedEvents {
    FailedEvents { is_acknowledged: log.views.has_accepted(view, &events), ..events }
}

/// Whether a view joins a table that has changed since it was copied, or this node can't tell yet.
fn may_be_outdated(facts: &Facts, view: &StoredView) -> bool {
    let listed = |name: &str| facts.applied_catalog().map(|catalog| catalog.fingerprints_of(name));
    view.query().is_none_or(|query| query.may_join_changed_table(listed))
}
