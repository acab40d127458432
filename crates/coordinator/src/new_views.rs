//! Gives ids to views, and remembers them until the job log has their entries. So a request that is repeated gets the
//! same entry.

use std::collections::BTreeMap;

use cortado_core::coordinator::{Facts, ViewLog, names};
use cortado_protocol::JobId;
use cortado_protocol::job::JobEntry;
use cortado_protocol::view::{VIEWS, ViewId, ViewSpec};
use cortado_views::next_view_id;

/// The views of a stream that are being created or replaced.
#[derive(Default)]
pub(super) struct NewViews {
    /// The ids of the views whose names are being reserved in the catalog.
    reserving: BTreeMap<ViewId, String>,
    /// Views whose entries are being written.
    written: BTreeMap<ViewId, ViewSpec>,
    /// The successors whose entries are being written, by the numbers of their statements.
    successors: BTreeMap<u64, JobEntry>,
    /// The last id that this coordinator has given to a view.
    last: Option<ViewId>,
}

impl NewViews {
    /// The new views that the job log does not have yet.
    pub(super) fn unrecorded(&mut self, log: &ViewLog) -> &BTreeMap<ViewId, ViewSpec> {
        self.written.retain(|view, _| log.get(*view).is_none() && !log.is_gone(*view));
        &self.written
    }

    /// The entry of a statement's successor, if the job log does not have it yet.
    pub(super) fn unrecorded_successor(
        &mut self,
        log: &ViewLog,
        statement: u64,
    ) -> Option<JobEntry> {
        self.successors.retain(|_, entry| {
            let JobEntry::Successor { view, succession, .. } = entry else { return false };
            log.get(*view).is_none() && !log.is_gone(*view) && !log.is_gone(succession.of)
        });
        self.successors.get(&statement).cloned()
    }

    /// The id for a new view: the one that its name is being reserved for, or else a new one.
    pub(super) fn id_for(&mut self, facts: &Facts, job: JobId, name: &str) -> ViewId {
        let begun = self.reserving.extract_if(.., |_, reserved| reserved == name).next();
        let last_of_name = facts.jobs[job].stream().views.last_of(name);
        let is_usable =
            |view: &ViewId| Some(*view) > last_of_name && names::is_usable(facts, job, *view);
        begun.map(|(view, _)| view).filter(is_usable).unwrap_or_else(|| {
            // By the clock it also replaces a view of its name that was never acknowledged, and turns up later.
            let last = self.last_id(facts, job);
            *self.last.insert(next_view_id(last, facts.wall_ms))
        })
    }

    /// The id for a successor.
    pub(super) fn successor_id(&mut self, facts: &Facts, job: JobId) -> ViewId {
        // The revisions between both views are for the keys that end.
        let last = self.last_id(facts, job).map(|ViewId(last)| ViewId(last.saturating_add(1)));
        *self.last.insert(next_view_id(last, facts.wall_ms))
    }

    fn last_id(&self, facts: &Facts, job: JobId) -> Option<ViewId> {
        facts.jobs[job].stream().views.last_id().max(self.last).max(names::last_view(facts, job))
    }

    /// The catalog is asked to reserve the name of a view.
    pub(super) fn reserve(&mut self, view: ViewId, name: String) {
        if self.reserving.len() >= VIEWS {
            self.reserving.pop_first();
        }
        self.reserving.insert(view, name);
    }

    /// The entry of a new view is written.
    pub(super) fn write(&mut self, view: ViewId, spec: ViewSpec) {
        self.written.insert(view, spec);
    }

    /// The entry of a statement's successor is written.
    pub(super) fn write_successor(&mut self, statement: u64, entry: JobEntry) {
        self.successors.insert(statement, entry);
    }

    /// The entry of the job log with this number could not be stored.
    pub(super) fn failed(&mut self, number: u64) {
        self.written.retain(|view, _| JobEntry::number_of_view(*view) != number);
    }
}
