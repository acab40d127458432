//! The windows of a stream with columns are its panes. This file says which batches they have, and keeps their counts
//! in step with the views.

use std::collections::BTreeSet;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;
use std::time::Duration;

use cortado_protocol::view::BatchSet;
use cortado_protocol::{Coverage, Edge};
use cortado_stream::batch_set::whole;
use cortado_stream::{Cut, StreamPlan, batch_set};
use cortado_views::{Counts, Hosts, Manifest, Run};

use super::State;
use super::background::BackgroundTask;
use super::index::{Published, union};
use super::views::{Live, ViewsError};

impl State {
    /// The manifest, once this coordinator maintains the views.
    pub(crate) fn manifest(&self) -> Option<&Manifest> {
        self.views.live.as_ref().map(|live| &live.manifest)
    }

    /// Takes the views out for a step. The first time, they go on from the latest manifest.
    pub(crate) fn take_views(&mut self, hosts: &Hosts) -> Result<Option<Box<Live>>, ViewsError> {
        if self.views.live.is_some() {
            return Ok(self.views.live.take());
        }
        let latest = self.views.latest(self.checkpoint_ballot())?;
        let Some(manifest) = latest.filter(|manifest| self.cut().contains(&manifest.cut)) else {
            return Ok(None);
        };
        self.index.dirty = self.index.all.keys().copied().collect();
        self.settle(&manifest, [])?;
        // It has counted on the runs of another manifest.
        self.compacting = None;
        let (deleting, hosts) = (manifest.cut.clone(), hosts.clone());
        Ok(Some(Box::new(Live { manifest, deleting, hosts, ..Live::default() })))
    }

    /// The latest time on the clocks of the publishers.
    pub(crate) fn clock_ms(&self, now: Duration) -> Option<i64> {
        self.sources.values().filter_map(|source| source.clock_ms(now)).max()
    }

    /// The batches of a cut and the parts that have events in these panes.
    pub(crate) fn batches_of(&self, panes: &BTreeSet<i64>, cut: &Cut) -> BatchSet {
        self.with_parts(self.index.tail_of(panes, cut), |times| panes.range(times).next().is_some())
    }

    /// Adds the parts whose panes pass a test.
    pub(super) fn with_parts(
        &self,
        mut batches: BatchSet,
        test: impl Fn(RangeInclusive<i64>) -> bool,
    ) -> BatchSet {
        let parts = self.compacted().events().filter(|(_, panes)| test(panes.clone()));
        batches.extend(parts.map(|(part, _)| whole(part)));
        batches
    }

    /// The batches of a cut that decide which events count in the panes of these times.
    pub(crate) fn kept_batches(
        &self,
        plan: &StreamPlan,
        times: &Range<i64>,
        cut: &Cut,
    ) -> BatchSet {
        if times.is_empty() {
            return BatchSet::new();
        }
        if !plan.has_horizon() {
            return self.batches_for_scan(times, cut);
        }
        // A correction also outranks earlier events.
        let end =
            times.end.saturating_add(if self.has_corrections() { plan.reach_ms() } else { 0 });
        let start = times.start.saturating_sub(plan.reach_ms() - 1);
        self.with_parts(union(self.index.panes_in(start..end), cut), |times| {
            start <= *times.end() && *times.start() < end
        })
    }

    /// The batches of a cut that may have an event within the horizon of one that `batches` have in these panes.
    pub(crate) fn near_batches(
        &self,
        plan: &StreamPlan,
        panes: &BTreeSet<i64>,
        batches: &BatchSet,
        cut: &Cut,
    ) -> BatchSet {
        if !plan.has_horizon() {
            let mut all = self.all_batches(cut);
            batch_set::extend(&mut all, batches);
            return all;
        }
        let is_met = |others: &BatchSet| batch_set::intersects(others, batches);
        let parts = Vec::from_iter(
            self.compacted().events().filter(|(part, _)| batches.contains_key(part)),
        );
        let is_met = |pane: &&i64| {
            self.index.batches_in(**pane).is_some_and(is_met)
                || parts.iter().any(|(_, times)| times.contains(pane))
        };
        // A correction changes events within the horizon, whose outcomes so far depend on further ones.
        let reach = plan.reach_ms().saturating_mul(1 + i64::from(self.has_corrections()));
        let mut spans: Vec<Range<i64>> = Vec::new();
        for pane in panes.iter().filter(is_met) {
            let (start, end) = (pane.saturating_sub(reach - 1), pane.saturating_add(reach));
            match spans.last_mut().filter(|last| last.end >= start) {
                Some(last) => last.end = end,
                None => spans.push(start..end),
            }
        }
        let mut near = union(spans.iter().flat_map(|span| self.index.panes_in(span.clone())), cut);
        batch_set::extend(&mut near, batches);
        self.with_parts(near, |times| {
            spans.iter().any(|span| span.start <= *times.end() && *times.start() < span.end)
        })
    }

    /// Takes the counts of a manifest for the panes that had new batches, and for these others.
    ///
    /// # Errors
    /// If a pane has other events than the summaries of its batches say.
    pub(crate) fn settle(
        &mut self,
        manifest: &Manifest,
        changed: impl IntoIterator<Item = i64>,
    ) -> Result<(), ViewsError> {
        let cut = Arc::new(manifest.cut.clone());
        self.index.dirty.extend(changed.into_iter().map(|pane| (0, pane)));
        for key in std::mem::take(&mut self.index.dirty) {
            let Counts { counted, duplicates, conflicts } =
                manifest.panes.get(&key.1).copied().unwrap_or_default();
            let [counted, duplicates, conflicts] =
                [counted, duplicates, conflicts].map(|events| events.max(0).unsigned_abs());
            let (window, cut) = (self.index.all.entry(key).or_default(), Arc::clone(&cut));
            window.published = Some(Published { cut, counted, duplicates, conflicts });
            let (found, valid) =
                (counted.saturating_add(duplicates).saturating_add(conflicts), window.valid);
            if window.lacks_batches(None) {
                self.index.dirty.insert(key);
            } else if found != valid {
                self.index.dirty = self.index.all.keys().copied().collect();
                return Err(ViewsError::PaneCount { found, valid });
            }
        }
        Ok(())
    }

    /// The entries with the segments that the views need, also in the next checkpoint, and those that are reserved for more.
    pub(crate) fn segments(&self) -> impl Iterator<Item = (Edge, Coverage)> {
        let frozen = self.views.live.as_ref().and_then(|live| live.for_checkpoint());
        let runs = self.manifest().into_iter().chain(frozen).flat_map(Manifest::live_runs);
        let tasks = self.views.live.iter().flat_map(|live| &live.background);
        let reserved = tasks.filter_map(BackgroundTask::reserved);
        runs.flat_map(Run::logged).chain(reserved)
    }
}
