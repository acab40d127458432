//! A client that creates and drops views, follows their rows, and queries them. It records all answers.

use std::collections::VecDeque;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use cortado_engine::Plan;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::stream::Vacuum;
use cortado_protocol::stream::{Cursor, Row, RowPages, StreamRequest, StreamResponse};
use cortado_protocol::view::{
    PageRequest, Snapshot, ViewId, ViewOptions, ViewRequest, ViewResponse, ViewSpec, ViewStatus,
};
use cortado_protocol::{JobId, frame};
use cortado_stream::Cut;
use cortado_views::Baseline;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};

use super::definitions::{self, Definition, Grouping, Life};
use super::journal::Journal;
use super::queries::{self, Filter};
use super::rows::{self, Published, Table};
use crate::hosted::{Hosted, owner_of};
use crate::job::{Habits, JobClient};
use crate::scenario::Scenario;
use crate::stream::asking::Asking;
use crate::stream::owner::Ending;

/// A view, and what was read of it.
pub(super) struct Followed {
    pub(super) definition: Definition,
    spec: ViewSpec,
    /// When it is to be created and dropped, until that is planned.
    create_at: Option<Duration>,
    drop_at: Option<Duration>,
    /// When a successor with the same query is to take its place.
    replace_at: Option<Duration>,
    /// The id that it had before.
    replaced: Option<ViewId>,
    /// Whether it was created and not dropped.
    pub(super) exists: bool,
    /// What was last said of it.
    pub(super) status: Option<ViewStatus>,
    pub(super) rows: Vec<Row>,
    cursor: Cursor,
    pieces: RowPages,
    /// Whether rows were retired before they were read.
    has_gap: bool,
    /// The rows from this one on were read without a cursor, after the stream's end.
    pub(super) read_again_from: usize,
    has_ended: bool,
}

/// A snapshot, and what was read in it.
pub(super) struct Reading {
    pub(super) asked_at: Duration,
    /// So many batches were acknowledged by then.
    pub(super) acknowledged: usize,
    /// The times of the events that were asked for.
    pub(super) times: Range<i64>,
    pub(super) snapshot: Snapshot,
    pub(super) cut: Cut,
    pub(super) answers: Vec<Answer>,
    /// The result of the query over the stream itself.
    pub(super) scanned: Option<Table>,
}

/// The result of a query over a view.
pub(super) struct Answer {
    pub(super) view: usize,
    pub(super) filter: Filter,
    pub(super) rows: Table,
}

/// A query over a view whose pages are read.
struct Paging {
    view: usize,
    filter: Filter,
    plan: Plan,
    request: PageRequest,
    pages: Vec<Bytes>,
}

/// Numbers are places in [`Analyst::views`].
enum Step {
    Create(usize),
    /// Asks for the id of a view.
    Identify(usize),
    Drop(usize),
    /// The flag says whether the successor is recorded.
    Replace(usize, bool),
    Alter(usize),
    Vacuum,
    Rows(usize),
    Snapshot,
    Pages(Paging),
    /// Runs a job over the stream.
    Scan(Box<JobClient>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Publishers send.
    Running,
    /// They have ended: it queries all views.
    Settling,
    /// It waits until the published rows say the same, before the owner may stop the stream.
    Awaiting,
    /// It reads the last rows.
    Draining,
    /// It queries all views of the ended stream.
    Ended,
}

/// A client of a stream's views, with the answers that it has got.
pub(crate) struct Analyst {
    pub(crate) job: JobId,
    pub(crate) journal: Journal,
    pub(super) views: Vec<Followed>,
    pub(super) readings: Vec<Reading>,
    ending: Rc<Ending>,
    phase: Phase,
    steps: VecDeque<Step>,
    asking: Asking,
    /// When the present snapshot was first asked for, and how many batches were acknowledged by then.
    asked: (Duration, usize),
    /// The number of that query, until it is answered.
    query: Option<u64>,
    rng: StdRng,
    /// The share of its turns with a snapshot. Snapshots hurry the stream, so some runs have none while events come.
    curiosity: f64,
    /// Jobs that it may still run.
    scans: u32,
    has_bad_scratch: bool,
    /// When it vacuums the stream, until that is planned.
    vacuum_at: Option<Duration>,
    pub(crate) failed: Option<String>,
}

impl Followed {
    fn drawn(rng: &mut StdRng, job: JobId, definition: Definition) -> Self {
        let later = Duration::from_millis(rng.random_range(2_500..9_000));
        Self {
            spec: queries::spec(job, &definition, [0, 100, 1_000, 3_000][rng.random_range(0..4)]),
            create_at: Some(if definition.life == Life::AddedLater {
                later
            } else {
                Duration::ZERO
            }),
            drop_at: (definition.life == Life::Dropped).then_some(later),
            replace_at: None,
            replaced: None,
            definition,
            exists: false,
            status: None,
            rows: Vec::new(),
            cursor: Cursor::default(),
            pieces: RowPages::default(),
            has_gap: false,
            read_again_from: 0,
            has_ended: false,
        }
    }

    fn id(&self) -> ViewId {
        self.status.as_ref().expect("a view is identified before it is used").id
    }

    /// Describes one of these rows that is not published, unless rows of a later cut are.
    fn unpublished(&self, table: &Table, is_later: impl Fn(&Row) -> bool) -> Option<String> {
        if self.has_gap || self.rows.iter().any(is_later) {
            return None;
        }
        let read: Vec<_> = self.rows.iter().flat_map(|row| Published::parse(&row.json)).collect();
        let winners = rows::winners(&read);
        let (group, values) = table.iter().find(|(group, values)| {
            // The model decides in the end which rows have to be marked.
            let differs = |published: &str| ![rows::MARKED, values].contains(&published);
            winners.get(group).is_none_or(|row| row.values.as_deref().is_none_or(differs))
        })?;
        let all = Vec::from_iter(read.iter().filter(|row| row.group == *group));
        Some(format!("{} has {values} for {group:?}, and has published {all:?}", self.spec.name))
    }
}

impl Analyst {
    pub(crate) fn new(seed: u64, job: JobId, scenario: &Scenario, ending: Rc<Ending>) -> Self {
        let mut rng = StdRng::seed_from_u64(seed ^ 0xa4a1_7575);
        let mut all = definitions::ALL;
        all.shuffle(&mut rng);
        let kinds = &mut StdRng::seed_from_u64(seed ^ 0x7015_7a31);
        for view in all.iter_mut().filter(|view| view.grouping == Grouping::Key && !view.fails) {
            view.joins = kinds.random_bool(0.2);
            view.threshold = if scenario.changes && kinds.random_bool(0.2) { 3 } else { 1 };
        }
        let chosen = &all[..rng.random_range(1..=5)];
        let mut views =
            Vec::from_iter(chosen.iter().map(|view| Followed::drawn(&mut rng, job, *view)));
        let changes = &mut StdRng::seed_from_u64(seed ^ 0x0c4a_29e5);
        let mut sometimes = || {
            (scenario.changes && changes.random_bool(0.3))
                .then(|| Duration::from_millis(changes.random_range(3_000..12_000)))
        };
        views
            .iter_mut()
            .filter(|view| view.definition.life == Life::Always)
            .for_each(|view| view.replace_at = sometimes());
        Self {
            job,
            journal: Journal::default(),
            views,
            vacuum_at: sometimes(),
            readings: Vec::new(),
            ending,
            phase: Phase::Running,
            steps: VecDeque::new(),
            asking: Asking::default(),
            asked: (Duration::ZERO, 0),
            query: None,
            curiosity: [0.0, 0.3, 1.0][rng.random_range(0..3)],
            scans: rng.random_range(0..3),
            rng,
            has_bad_scratch: scenario.bad_scratch.is_some(),
            failed: None,
        }
    }

    pub(crate) fn is_over(&self) -> bool {
        self.phase == Phase::Ended && self.steps.is_empty()
    }

    pub(crate) fn describe(&self) -> String {
        let name = |view: &usize| self.views[*view].definition.name;
        let step = match self.steps.front() {
            None => "resting".to_owned(),
            Some(Step::Create(view) | Step::Identify(view)) => format!("creating {}", name(view)),
            Some(Step::Drop(view)) => format!("dropping {}", name(view)),
            Some(Step::Replace(view, _)) => format!("replacing {}", name(view)),
            Some(Step::Alter(view)) => format!("altering {}", name(view)),
            Some(Step::Vacuum) => "vacuuming".to_owned(),
            Some(Step::Rows(view)) => format!("reading the rows of {}", name(view)),
            Some(Step::Snapshot) => "asking for a snapshot".to_owned(),
            Some(Step::Pages(paging)) => format!("reading the pages of {}", name(&paging.view)),
            Some(Step::Scan(client)) => format!("scanning: {}", client.hosted.describe()),
        };
        let awaited = self.unpublished().filter(|_| self.phase == Phase::Awaiting);
        format!(
            "analyst, {:?}, {step}; awaits {awaited:?}; last refusal: {}",
            self.phase, self.asking.refusal
        )
    }

    fn existing(&self) -> impl Iterator<Item = (usize, &Followed)> {
        self.views.iter().enumerate().filter(|(_, view)| view.exists)
    }

    /// A row of the last answers that the published rows lack.
    fn unpublished(&self) -> Option<String> {
        let reading = self.readings.last()?;
        let is_later = |row: &Row| {
            self.journal
                .cuts_of(row)
                .into_iter()
                .any(|cut| !reading.cut.reaches(cut) || cut.batches() > reading.cut.batches())
        };
        reading
            .answers
            .iter()
            .find_map(|answer| self.views[answer.view].unpublished(&answer.rows, is_later))
    }

    fn next_phase(&self) -> Phase {
        let is_planned = |view: &Followed| {
            view.create_at.or(view.drop_at).or(view.replace_at).or(self.vacuum_at).is_none()
        };
        match self.phase {
            Phase::Running if self.ending.is_due.get() && self.views.iter().all(is_planned) => {
                Phase::Settling
            }
            Phase::Settling => Phase::Awaiting,
            Phase::Awaiting if !self.readings.is_empty() && self.unpublished().is_none() => {
                Phase::Draining
            }
            Phase::Draining
                if self.ending.has_come.get()
                    && self.existing().all(|(_, view)| view.has_ended) =>
            {
                Phase::Ended
            }
            same => same,
        }
    }

    /// Whether it queries all rows of all views now.
    fn is_thorough(&self) -> bool {
        matches!(self.phase, Phase::Settling | Phase::Ended)
    }

    fn plan_turn(&mut self, now: Duration) {
        self.phase = self.next_phase();
        if self.phase == Phase::Draining {
            self.ending.is_allowed.set(true);
        }
        for (at, view) in self.views.iter_mut().enumerate() {
            if self.phase == Phase::Ended {
                (view.cursor, view.read_again_from) = (Cursor::default(), view.rows.len());
            }
            self.steps.extend(view.exists.then_some(Step::Rows(at)));
            if view.create_at.take_if(|due| *due <= now).is_some() {
                self.steps.extend([Step::Create(at), Step::Identify(at)]);
            } else if view.drop_at.take_if(|due| *due <= now).is_some() {
                self.steps.push_back(Step::Drop(at));
            } else if view.replace_at.take_if(|due| *due <= now).is_some() {
                self.steps.extend([Step::Alter(at), Step::Replace(at, false)]);
            }
        }
        self.steps.extend(self.vacuum_at.take_if(|due| *due <= now).map(|_| Step::Vacuum));
        if self.is_thorough()
            || self.phase != Phase::Awaiting && self.rng.random_bool(self.curiosity)
        {
            self.steps.push_back(Step::Snapshot);
        }
        // Most happens in the first seconds.
        self.asking.rest_until = now + (now / 20).min(Duration::from_secs(1));
    }

    pub(crate) fn poll(&mut self, now: Duration) -> Option<ClientRequest> {
        if self.is_over() || !self.asking.may_ask(now) {
            return None;
        }
        let request = match self.steps.front_mut() {
            None => {
                self.plan_turn(now);
                return None;
            }
            Some(Step::Scan(_)) => {
                self.failed = self.end_scan().err();
                return None;
            }
            Some(Step::Rows(view)) => {
                let view = &self.views[*view];
                StreamRequest::Rows { output: view.spec.name.clone(), after: view.cursor.clone() }
            }
            Some(Step::Create(view)) => {
                StreamRequest::View(ViewRequest::Create(self.views[*view].spec.clone()))
            }
            Some(Step::Replace(view, _)) => StreamRequest::View(queries::refresh(
                self.job,
                &self.views[*view].spec,
                self.views[*view].id(),
            )),
            Some(Step::Alter(view)) => {
                let options = ViewOptions { refresh_ms: Some(500), ..ViewOptions::default() };
                StreamRequest::View(ViewRequest::Alter(self.views[*view].id(), options))
            }
            Some(Step::Vacuum) => StreamRequest::Vacuum(Vacuum { id: 1, ..Vacuum::default() }),
            Some(Step::Identify(_)) => StreamRequest::View(ViewRequest::List),
            Some(Step::Drop(view)) => {
                StreamRequest::View(ViewRequest::Drop(self.views[*view].id()))
            }
            Some(Step::Pages(paging)) => {
                let page = paging.request.clone();
                StreamRequest::View(ViewRequest::Page { page, is_filtered: true, columns: None })
            }
            Some(Step::Snapshot) => {
                // A repeated request is the same query.
                if self.query.is_none() {
                    self.asked = (now, self.journal.acknowledged.len());
                }
                let query = *self.query.get_or_insert(now.as_nanos() as u64);
                StreamRequest::View(ViewRequest::Snapshot {
                    query,
                    times: queries::times_of(query),
                    views: self.existing().map(|(_, view)| view.id()).collect(),
                })
            }
        };
        self.asking.ask(now, ClientRequest::Stream(self.job, request))
    }

    pub(crate) fn on_response(&mut self, now: Duration, response: ClientResponse, tail: Bytes) {
        let handled = self.asking.answered(now, &response).and_then(|is_answer| match is_answer {
            true => self.on_answer(now, response, tail),
            false => Ok(()),
        });
        if let Err(message) = handled {
            self.failed = Some(format!("{}: {message}", self.describe()));
        }
    }

    fn on_answer(
        &mut self,
        now: Duration,
        response: ClientResponse,
        tail: Bytes,
    ) -> Result<(), String> {
        match (self.steps.pop_front(), response) {
            (Some(Step::Create(view)), ClientResponse::Status(_)) => self.views[view].exists = true,
            (Some(Step::Replace(view, false)), ClientResponse::Status(_)) => {
                self.steps.push_front(Step::Replace(view, true))
            }
            (Some(Step::Replace(view, true)), ClientResponse::Status(_)) => {
                self.views[view].replaced = self.views[view].status.take().map(|status| status.id);
                self.steps.push_front(Step::Identify(view));
            }
            (Some(Step::Vacuum), ClientResponse::Stream(StreamResponse::Vacuumed(outcome))) => {
                if outcome.is_none() {
                    self.steps.push_front(Step::Vacuum);
                    self.asking.rest_until = now + Duration::from_millis(200);
                }
            }
            (Some(Step::Alter(_)), ClientResponse::Status(_)) => {}
            (Some(Step::Drop(view)), ClientResponse::Status(_)) => self.views[view].exists = false,
            (
                Some(Step::Rows(at)),
                ClientResponse::Stream(StreamResponse::Rows { ended, cursor, gone }),
            ) => {
                let view = &mut self.views[at];
                view.pieces
                    .add(frame::from_postcard(&tail).map_err(|error| error.to_string())?, &cursor);
                view.rows.append(&mut view.pieces.take());
                (view.cursor, view.has_ended) = (cursor, ended);
                view.has_gap |= gone > 0;
                let is_in_baseline = view.cursor.edges().eq([Baseline::EDGE]);
                if is_in_baseline || self.phase == Phase::Ended && !ended {
                    self.steps.push_front(Step::Rows(at));
                }
            }
            (Some(step), ClientResponse::Stream(StreamResponse::View(response))) => {
                if let Some(again) = self.on_view_answer(step, response, tail)? {
                    self.steps.push_front(again);
                    self.asking.rest_until = now + Duration::from_millis(200);
                }
            }
            (_, other) => return Err(format!("unexpected {other:?}")),
        }
        Ok(())
    }

    /// Returns a step that has to be repeated after a pause.
    fn on_view_answer(
        &mut self,
        step: Step,
        response: ViewResponse,
        tail: Bytes,
    ) -> Result<Option<Step>, String> {
        match (step, response) {
            (Step::Identify(view), ViewResponse::Views(all)) => {
                self.take_statuses(&all);
                Ok(self.views[view].status.is_none().then_some(Step::Identify(view)))
            }
            (Step::Replace(view, _), ViewResponse::Filling(_)) => {
                Ok(Some(Step::Replace(view, true)))
            }
            (Step::Snapshot, ViewResponse::Snapshot(mut snapshot)) => {
                let times = queries::times_of(self.query.take().ok_or("no query waits")?);
                let cut;
                (cut, *snapshot) = cortado_stream::snapshot_with_tail(*snapshot, &tail);
                let is_ready = |view: &Followed| {
                    snapshot
                        .views
                        .iter()
                        .any(|listed| listed.id == view.id() && listed.filling.is_none())
                };
                let ready: Vec<_> =
                    self.existing().filter(|(_, view)| is_ready(view)).map(|(at, _)| at).collect();
                let waits = self.is_thorough() && ready.len() < self.existing().count();
                if !waits {
                    self.plan_queries(&snapshot, &ready);
                }
                self.take_statuses(&snapshot.views);
                let ((asked_at, acknowledged), snapshot) = (self.asked, *snapshot);
                self.readings.push(Reading {
                    asked_at,
                    acknowledged,
                    times,
                    snapshot,
                    cut,
                    answers: Vec::new(),
                    scanned: None,
                });
                Ok(waits.then_some(Step::Snapshot))
            }
            (Step::Pages(mut paging), ViewResponse::Page { next }) => {
                paging.pages.push(tail);
                if let Some(next) = next {
                    paging.request.from = next;
                    self.steps.push_front(Step::Pages(paging));
                } else if let Some(reading) = self.readings.last_mut() {
                    let Paging { view, filter, plan, pages, .. } = paging;
                    let rows = queries::select(&plan, pages)?;
                    reading.answers.push(Answer { view, filter, rows });
                }
                Ok(None)
            }
            (Step::Pages(_), ViewResponse::Expired) => {
                self.steps.clear();
                Ok(Some(Step::Snapshot))
            }
            (_, other) => Err(format!("unexpected {other:?}")),
        }
    }

    fn take_statuses(&mut self, all: &[ViewStatus]) {
        for view in &mut self.views {
            view.status = all
                .iter()
                .find(|listed| listed.name == view.spec.name && Some(listed.id) != view.replaced)
                .cloned()
                .or(view.status.take());
        }
    }

    /// Plans queries over some of the views that are ready, and now and then one over the stream.
    fn plan_queries(&mut self, snapshot: &Snapshot, ready: &[usize]) {
        for &at in ready {
            let view = &self.views[at];
            let filter = match self.rng.random_range(0..5) {
                choice if choice == 0 || self.is_thorough() => Filter::default(),
                1 => Filter::drawn(&mut self.rng, &view.definition),
                _ => continue,
            };
            let (plan, range) = queries::over_view(&view.spec, &filter);
            let request =
                PageRequest { snapshot: snapshot.id, view: view.id(), range, from: Vec::new() };
            self.steps.push_back(Step::Pages(Paging {
                view: at,
                filter,
                plan,
                request,
                pages: Vec::new(),
            }));
        }
        if self.scans > 0 && snapshot.counted > 0 && self.rng.random_bool(0.4) {
            self.scans -= 1;
            let data = queries::scan(JobId::v7(1_800_000_000_000, self.scans), self.job, snapshot);
            let habits =
                Habits { nodes_join: true, may_abort: self.has_bad_scratch, ..Habits::default() };
            self.steps
                .push_back(Step::Scan(JobClient::new(data, owner_of(self.job), habits).into()));
        }
    }

    /// The program of the job over the stream, if that is its present step.
    pub(crate) fn scan(&mut self) -> Option<&mut Hosted> {
        if let Step::Scan(client) = self.steps.front_mut()? {
            Some(&mut client.hosted)
        } else {
            None
        }
    }

    /// Takes the result of that job, if it is over.
    fn end_scan(&mut self) -> Result<(), String> {
        let (Some(Step::Scan(client)), Some(reading)) =
            (self.steps.front(), self.readings.last_mut())
        else {
            return Ok(());
        };
        match client.hosted.failure() {
            // A query may be overtaken by retention, if it says so.
            Some(failure) if failure.contains("retired") => {}
            Some(failure) => return Err(format!("a scan has failed: {failure}")),
            None if !client.hosted.is_over() => return Ok(()),
            None => {
                reading.scanned = client.report().map(|report| rows::of_csv(&report)).transpose()?
            }
        }
        self.steps.pop_front();
        Ok(())
    }
}
