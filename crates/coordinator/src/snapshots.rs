//! Snapshots: answers the queries whose batches are folded.

use std::ops::Range;

use cortado_core::coordinator::{Answer, Facts, Origin, Outbox, StreamLog};
use cortado_protocol::client::{ClientError, ErrorKind};
use cortado_protocol::gaps::LateGaps;
use cortado_protocol::view::{Snapshot, ViewId, ViewStatus};
use cortado_protocol::{JobId, NodeId};
use cortado_stream::{Cut, StreamPlan};
use cortado_views::{Manifest, Pinned};

use super::barrier::{Kind, Query, Scope};
use super::state::State;
use super::stream::Stream;
use crate::errors::refuse;
use crate::events::Reads;
use crate::free_numbers;
use crate::pinned_cuts::PinnedCut;
use crate::pins::Pins;

const UNCOUNTED: &str = "not all acknowledged events are counted yet: see `cortado events status`";
const NO_CATALOG: &str = "statements write to the stream, and too few voters of the catalog can tell which of them are \
    committed: see `cortado nodes`";

/// The state of each view.
pub(super) fn statuses(log: &StreamLog, manifest: &Manifest) -> Vec<ViewStatus> {
    log.views.current().map(|view| manifest.status(view.id, &view.spec.name)).collect()
}

/// What a query of a manifest waits for, if anything.
fn obstacle(
    facts: &Facts,
    state: &State,
    manifest: Option<&Manifest>,
    plan: &StreamPlan,
    log: &StreamLog,
    query: &Query,
) -> Option<&'static str> {
    let Some(held) = query.needs() else {
        return Some(
            "too few nodes answer, and the others may have acknowledged events: start them or restore their network; \
             cortado forget is for a node that is lost for good",
        );
    };
    if matches!(query.scope.kind, Kind::Coverage(..)) {
        return Some("the publisher's last batches are on their way");
    }
    let has_begun = if plan.has_columns() { manifest.is_some() } else { state.has_caught_up() };
    if !has_begun || state.checkpoint_ballot() < held.retired_ms {
        return Some("the stream's coordinator has just begun");
    }
    if matches!(query.scope.kind, Kind::Search(..)) {
        return Some(query.attempt.as_ref().map_or(UNCOUNTED, |_| "the ids are being looked up"));
    }
    let is_whole = |cut: &Cut| cut.reaches(&held.ends) && !state.is_torn(cut);
    if !manifest.map_or_else(|| is_whole(&state.cut()), |manifest| is_whole(&manifest.cut)) {
        return Some(UNCOUNTED);
    }
    let manifest = manifest?;
    let is_missing =
        |view: &ViewId| log.views.get(*view).is_some() && !manifest.trees.contains_key(view);
    let reads_displaced = |view: &ViewId| {
        !matches!(query.scope.kind, Kind::Keys) || manifest.tainted(*view).is_none()
    };
    if !query.scope.views.is_empty() && !state.views.live.as_ref()?.has_hosts(facts) {
        Some("a node is lost, and its shards of the views are moving")
    } else if manifest.has_displaced() && query.scope.views.iter().any(reads_displaced) {
        Some("an event has displaced a counted one, and its pane is being counted again")
    } else {
        query.scope.views.iter().any(is_missing).then_some("the view is being created")
    }
}

fn repaired(state: &State) -> Option<&Manifest> {
    state.manifest()?.repaired()
}

/// The times of the panes that have some of these times, without those before `from_ms`.
fn kept_panes(plan: &StreamPlan, times: &Range<i64>, from_ms: Option<i64>) -> Range<i64> {
    let start = from_ms.map_or(times.start, |from_ms| from_ms.max(times.start));
    if start < times.end { plan.span_of(start, times.end - 1) } else { Range::default() }
}

impl Stream {
    /// Answers the queries that can be answered, and those that have waited too long.
    pub(super) fn answer_queries(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        pins: &mut Pins,
        reads: &mut Reads,
    ) {
        if self.queries.is_empty() {
            return;
        }
        let (log, read) = (facts.jobs[job].stream(), self.state.cut());
        free_numbers::answer(facts, out, job, &mut self.queries);
        let for_all = self.obstacle_for_all(facts, job);
        if for_all.is_none() {
            self.serve_searches(facts, out, job, reads);
            self.answer_from(State::manifest, facts, out, job, pins);
            if repaired(&self.state).is_some() {
                self.answer_from(repaired, facts, out, job, pins);
            }
        }
        let overdue = self.queries.take(|query| query.is_overdue(facts.now));
        for query in overdue {
            let failure = self.relay.failure(facts.now).filter(|_| query.needs().is_some());
            let own = obstacle(facts, &self.state, self.state.manifest(), &self.plan, log, &query);
            let catalog = self.queries.lacks_catalog(&query).then_some(NO_CATALOG);
            let why = for_all.as_deref().or(failure.as_deref()).or(catalog).or(own);
            let mut message = format!("there is no exact answer yet: {}", why.unwrap_or_default());
            let silent = self.queries.silent();
            if query.needs().is_none() && !silent.is_empty() {
                message += &format!(" (no answer from {})", NodeId::join(&silent, ", "));
            }
            refuse(out, query.origin, ErrorKind::Unavailable, &message);
            self.queries.keep(query, &read);
        }
        self.queries.go_on(facts, out, job, &read);
    }

    /// Answers the queries for which a manifest has all that they need.
    fn answer_from(
        &mut self,
        manifest_of: fn(&State) -> Option<&Manifest>,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        pins: &mut Pins,
    ) {
        let (log, manifest) = (facts.jobs[job].stream(), manifest_of(&self.state));
        let ready = self
            .queries
            .take(|query| obstacle(facts, &self.state, manifest, &self.plan, log, query).is_none());
        for alike in ready.chunk_by(|a, b| a.scope.times == b.scope.times) {
            let is_wanted = |view| alike.iter().any(|query| query.scope.views.contains(&view));
            if let Some(pinned) = self.snapshot(manifest, log, &alike[0].scope.times, &is_wanted) {
                let origins: Vec<_> = alike.iter().map(|query| query.origin).collect();
                let is_pinned = alike.iter().any(|query| matches!(query.scope.kind, Kind::Pin(_)));
                let pin = is_pinned
                    .then(|| PinnedCut::of(&pinned, manifest, self.state.checkpoint_ballot()));
                let hosts = self.state.views.live.as_ref().map(|live| live.hosts.clone());
                let is_for_keys = alike.iter().all(|query| matches!(query.scope.kind, Kind::Keys));
                let id = pins.answer(
                    facts,
                    out,
                    job,
                    (pinned, is_for_keys),
                    hosts.unwrap_or_default(),
                    &origins,
                );
                pin.into_iter().for_each(|pin| self.pinned_cuts.keep(facts.now, id, pin));
            }
        }
    }

    /// Lets a query wait at the barrier.
    pub(super) fn begin_query(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (origin, job): (Origin, JobId),
        id: u64,
        scope: Scope,
    ) -> Result<Answer, ClientError> {
        if !matches!(scope.kind, Kind::Coverage(..)) {
            facts.check_nothing_lost()?;
            self.pace.queried(facts.now);
        }
        let query = self.queries.add(facts, origin, id, scope);
        let query =
            query.ok_or_else(|| ClientError::unavailable("many queries wait: try again"))?;
        let answer = if query.needs().is_some() { Answer::AfterSteps } else { Answer::Later };
        self.queries.go_on(facts, out, job, &self.state.cut());
        Ok(answer)
    }

    /// The events of some times at the cut of a pinned snapshot.
    pub(super) fn narrow(
        &self,
        log: &StreamLog,
        snapshot: u64,
        times: &Range<i64>,
    ) -> Option<Snapshot> {
        let pin = self.pinned_cuts.get(snapshot).filter(|pin| {
            pin.checkpoint == self.state.checkpoint_ballot() && self.state.cut().contains(&pin.cut)
        })?;
        let events = self.events_snapshot(log, &pin.cut, times, pin.from_ms);
        let counted = if self.plan.has_columns() {
            pin.counted_in(&events.times)
        } else {
            self.state.index.valid_in(&events.times)
        };
        Some(Snapshot { counted, ..events })
    }

    /// What all queries wait for, if anything.
    fn obstacle_for_all(&self, facts: &Facts, job: JobId) -> Option<String> {
        self.comparison.doubt(facts, job).or_else(|| {
            self.may_retire_under_statement(facts, job)
                .then(|| "a statement is open, and a checkpoint is on its way".to_owned())
        })
    }

    /// The batches of a cut that have the events of some times from `from_ms` on, without their number.
    fn events_snapshot(
        &self,
        log: &StreamLog,
        cut: &Cut,
        times: &Range<i64>,
        from_ms: Option<i64>,
    ) -> Snapshot {
        let times = kept_panes(&self.plan, times, from_ms);
        let kept = self.state.kept_batches(&self.plan, &times, cut);
        Snapshot {
            cut: cut.hash_text(),
            batches: cut.batches(),
            kept: self.state.mark_mixed_keys(log, &self.plan, kept, false),
            from_ms,
            times,
            schema_set: log.newest_set().unwrap_or(0),
            late: self.state.late_times(&self.plan),
            epochs: self.state.epochs().clone(),
            ..Snapshot::default()
        }
    }

    /// The stream as a manifest has folded it, with the events of some times and with some of its views.
    pub(super) fn snapshot(
        &self,
        manifest: Option<&Manifest>,
        log: &StreamLog,
        times: &Range<i64>,
        is_wanted: &dyn Fn(ViewId) -> bool,
    ) -> Option<Pinned> {
        if !self.plan.has_columns() {
            let retired =
                self.state.last_checkpoint().is_some_and(|checkpoint| checkpoint.windows > 0)
                    || self.state.counts().retired > 0;
            let from_ms =
                self.state.retired_ms().filter(|_| retired).map(|at| self.plan.window_start(at));
            let cut = self.state.cut();
            let events = self.events_snapshot(log, &cut, times, from_ms);
            let snapshot = Snapshot { counted: self.state.index.valid_in(&events.times), ..events };
            return Some(Pinned { snapshot, cut, ..Pinned::default() });
        }
        let manifest @ Manifest { cut, trees, panes, .. } = manifest?;
        let from_ms = manifest
            .retired_ms()
            .or_else(|| (self.state.counts().retired > 0).then_some(manifest.progress.final_ms));
        let events = self.events_snapshot(log, cut, times, from_ms);
        let counted =
            panes.range(events.times.clone()).map(|(_, pane)| pane.counted.unsigned_abs());
        let unknown = trees.iter().filter(|(_, tree)| !tree.unknown().is_empty());
        let failed = trees.iter().map(|(view, tree)| {
            (*view, tree.failed_events(self.plan.pane_ms(), from_ms.unwrap_or(i64::MAX)))
        });
        let snapshot = Snapshot {
            failed: failed.filter(|(_, failed)| !failed.is_empty()).collect(),
            counted: counted.sum(),
            conflicts: LateGaps { all: manifest.conflicts.clone(), ..LateGaps::default() },
            views: statuses(log, manifest),
            unknown: unknown.map(|(view, tree)| (*view, tree.unknown().to_vec())).collect(),
            ..events
        };
        let views = trees.keys().copied().filter(|view| is_wanted(*view));
        let views = views.filter_map(|view| Some((view, manifest.readable(view)?))).collect();
        Some(Pinned { snapshot, cut: cut.clone(), views, ..Pinned::default() })
    }
}
