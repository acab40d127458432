//! The status of a stream, and the list of streams.

use std::collections::BTreeSet;
use std::time::Duration;

use cortado_protocol::job::{JobState, ListedJob};
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::stream::{EventCounts, PublisherStatus, Refusal, StreamStatus};
use cortado_protocol::view::ViewStatus;
use cortado_protocol::{JobId, frame};
use cortado_stream::{Cut, time_text};
use serde::Serialize;
use utoipa::ToSchema;

/// A publisher whose batches are later than this is slowed down.
const LATE_MS: u64 = 3_000;

/// The status of a stream.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Stream {
    /// Its name.
    pub stream: String,
    /// Its job.
    #[schema(value_type = String)]
    pub job: JobId,
    /// Its coordinator.
    pub coordinator: Option<String>,
    /// The newest schema set.
    pub schema_set: Option<u32>,
    /// Whether its end was asked for.
    pub stopping: bool,
    /// Whether it has ended.
    pub ended: bool,
    /// No window that ends later is closed (RFC 3339).
    pub watermark: Option<String>,
    /// Events by what became of them.
    pub events: Events,
    /// Events received in a second; null if that was not measured.
    pub events_per_second: Option<f64>,
    /// How much earlier the newest published window ends than the newest one that has events, in milliseconds;
    /// null if none is published, and after the end.
    pub lag_ms: Option<u64>,
    /// Durable batches with events that no published window includes yet.
    pub waiting: u64,
    /// Windows that have events and are not closed.
    pub open_windows: u64,
    /// Windows that are closed.
    pub closed_windows: u64,
    /// Window rows published, revisions included.
    pub published: u64,
    /// Windows that end by then are retired (RFC 3339).
    pub retired_before: Option<String>,
    /// Publishers, each generation counted, that have ended and of which nothing is kept. They are not listed.
    pub retired_publishers: u64,
    /// Bytes of the events that are kept, as they were sent; 0 without a time of retention, and after the end.
    pub kept_bytes: u64,
    /// The webhooks of its plan.
    pub webhooks: Vec<Webhook>,
    /// What it waits for, as a sentence.
    pub waits_for: Option<String>,
    /// Why it has work to do and does not do it; null while it advances.
    pub stall: Option<Stall>,
    /// The backfills that keep windows from being retired; null if there are none.
    pub retirement_hold: Option<RetirementHold>,
    /// Its publishers.
    pub publishers: Vec<Publisher>,
    /// Its materialized views; null if it has no columns.
    pub views: Option<Vec<View>>,
}

/// What keeps windows from being retired.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct RetirementHold {
    /// The publishers of the backfills that have not ended.
    pub publishers: Vec<String>,
    /// How long the hold lasts if they send nothing more, in milliseconds.
    pub left_ms: u64,
    /// The views that have events without a partner, and whose joined tables have changed.
    pub views: Vec<String>,
}

/// A materialized view.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct View {
    /// Its name, which is also the name of its output.
    pub name: String,
    /// Batches from which it still has to be filled; null if it is filled.
    pub filling: Option<u64>,
    /// Batches of the cut as of which all its rows are published.
    pub published_batches: u64,
    /// It lacks earlier events, which were retired when it was created (RFC 3339).
    pub complete_from: Option<String>,
    /// It has dropped the windows that end by then (RFC 3339).
    pub expired_before: Option<String>,
    /// Events that it leaves out, because one of its expressions fails for them.
    pub failed: u64,
    /// Why it fails for one of them.
    pub error: Option<String>,
}

impl From<ViewStatus> for View {
    fn from(
        ViewStatus { name, filling, from_ms, expired_ms, published, failed, error, .. }: ViewStatus,
    ) -> Self {
        Self {
            name,
            filling,
            published_batches: frame::from_postcard::<Cut>(&published)
                .map_or(0, |cut| cut.batches()),
            complete_from: time(from_ms),
            expired_before: time(expired_ms),
            failed,
            error,
        }
    }
}

/// What holds a stream up.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Stall {
    /// `suspended`, `full`, `publishing`, `watermark` or `retirement`.
    pub cause: &'static str,
    /// For how long, in milliseconds.
    pub for_ms: u64,
    /// The details and what to do, as a sentence.
    pub why: String,
}

/// Counts of events.
#[derive(Clone, Copy, Debug, Default, Serialize, ToSchema)]
pub struct Events {
    /// Received.
    pub received: u64,
    /// Counted in published windows.
    pub counted: u64,
    /// Copies of counted events.
    pub duplicates: u64,
    /// Deleted or replaced by statements, with their copies.
    pub deleted: u64,
    /// Dead letters.
    pub dead: u64,
    /// Valid ones in windows that are not published with them yet.
    pub open: u64,
    /// Too late for a retired window.
    pub retired: u64,
}

/// A webhook. Counts are those since its coordinator began.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Webhook {
    /// The output whose rows it gets.
    pub output: String,
    /// Its URL.
    pub webhook: String,
    /// Rows that it has taken.
    pub delivered: u64,
    /// Rows that became dead letters.
    pub failed: u64,
    /// Rows that wait.
    pub waiting: u64,
    /// Why the last attempt failed.
    pub error: Option<String>,
}

/// A publisher.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Publisher {
    /// Its name.
    pub name: String,
    /// How often it was opened before.
    pub generation: u32,
    /// Whether it imports old data.
    pub backfill: bool,
    /// When it was opened, in milliseconds since 1970.
    pub opened_ms: i64,
    /// Batches without a gap.
    pub prefix: u64,
    /// Batches behind a gap.
    pub beyond_gap: u64,
    /// It sends nothing older any more (RFC 3339).
    pub watermark: Option<String>,
    /// Its events.
    pub events: u64,
    /// Its dead letters.
    pub dead: u64,
    /// Whether it has ended.
    pub ended: bool,
    /// Whether windows do not wait for it.
    pub idle: bool,
    /// Whether it was sealed.
    pub sealed: bool,
    /// Batches that do not count, by its seal.
    pub void: u64,
    /// Its events in a second; null if that was not measured.
    pub events_per_second: Option<f64>,
    /// Its durable batches with events that no published window includes yet.
    pub waiting: u64,
    /// Whether open windows wait for its watermark, which is the lowest one.
    pub holds_windows: bool,
    /// How long its watermark has stood still, in milliseconds.
    pub still_ms: u64,
    /// Why it is slowed down, as a sentence, if it is.
    pub slowed: Option<String>,
}

/// A stream, and what it publishes.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct StreamName {
    /// Its name.
    pub stream: String,
    /// Its job.
    #[schema(value_type = String)]
    pub job: JobId,
    /// The state of the job.
    pub state: &'static str,
    /// Its outputs.
    pub outputs: Vec<String>,
    /// Those of them that are views; null if it has no columns.
    pub views: Option<Vec<String>>,
}

fn time(ms: Option<i64>) -> Option<String> {
    // A statement without events has the least watermark that is one.
    ms.filter(|ms| (i64::MIN + 2..i64::MAX).contains(ms)).map(time_text)
}

impl Stream {
    /// The report on a stream.
    #[must_use]
    pub fn new(stream: &str, job: JobId, status: &StreamStatus) -> Self {
        let webhook = |hook: &cortado_protocol::stream::WebhookStatus| Webhook {
            output: hook.output.clone(),
            webhook: hook.webhook.clone(),
            delivered: hook.delivered,
            failed: hook.failed,
            waiting: hook.waiting,
            error: hook.error.clone(),
        };
        Self {
            stream: stream.to_owned(),
            job,
            coordinator: status.coordinator.map(|node| node.to_string()),
            schema_set: status.schema_set,
            stopping: status.stopping,
            ended: status.ended,
            watermark: time(status.watermark_ms),
            events: Events {
                duplicates: status.duplicates(),
                deleted: status.deleted(),
                ..status.events.into()
            },
            events_per_second: None,
            lag_ms: status.lag_ms,
            waiting: status.publishers.iter().map(|publisher| publisher.waiting).sum(),
            open_windows: status.open_windows,
            closed_windows: status.closed_windows,
            published: status.published,
            retired_before: time(status.retired_ms()),
            retired_publishers: status.retired.map_or(0, |retired| retired.publishers),
            kept_bytes: status.kept_bytes,
            webhooks: status.webhooks.iter().map(webhook).collect(),
            waits_for: status.waits_for.clone(),
            stall: status.stall.clone().map(|stall| Stall {
                cause: stall.cause.name(),
                for_ms: stall.for_ms,
                why: stall.why,
            }),
            publishers: status
                .publishers
                .iter()
                .map(|listed| Publisher::new(status, listed))
                .collect(),
            retirement_hold: status
                .lateness
                .as_ref()
                .and_then(|lateness| lateness.hold.clone())
                .map(|hold| RetirementHold {
                    publishers: hold.publishers,
                    left_ms: hold.left_ms,
                    views: hold.views,
                }),
            views: None,
        }
    }

    /// Adds the views, if the stream has columns.
    #[must_use]
    pub fn with_views(self, views: Option<Vec<ViewStatus>>) -> Self {
        Self { views: views.map(|views| views.into_iter().map(View::from).collect()), ..self }
    }

    /// Adds how many events came in a second, by an earlier report.
    #[must_use]
    pub fn since(mut self, before: &Self, elapsed: Duration) -> Self {
        let rate = |events: u64, before: u64| {
            Some(events.saturating_sub(before) as f64 / elapsed.as_secs_f64().max(0.001))
        };
        self.events_per_second = rate(self.events.received, before.events.received);
        for publisher in &mut self.publishers {
            let key = (&publisher.name, publisher.generation);
            let old = before.publishers.iter().find(|old| (&old.name, old.generation) == key);
            publisher.events_per_second = rate(publisher.events, old.map_or(0, |old| old.events));
        }
        self
    }
}

impl From<EventCounts> for Events {
    fn from(counts: EventCounts) -> Self {
        let EventCounts { received, counted, duplicates, dead, open, retired } = counts;
        Self { received, counted, duplicates, deleted: 0, dead, open, retired }
    }
}

impl Publisher {
    fn new(stream: &StreamStatus, listed: &PublisherStatus) -> Self {
        let sends = !(listed.ended || listed.idle || listed.sealed.is_some());
        let holds =
            sends && !listed.publisher.backfill && stream.watermark_ms == listed.watermark_ms;
        Self {
            name: listed.publisher.name.clone(),
            generation: listed.publisher.generation,
            backfill: listed.publisher.backfill,
            opened_ms: listed.publisher.opened_ms,
            prefix: listed.prefix,
            beyond_gap: listed.beyond_gap,
            watermark: time(listed.watermark_ms),
            events: listed.events,
            dead: listed.dead,
            ended: listed.ended,
            idle: listed.idle,
            sealed: listed.sealed.is_some(),
            void: listed.sealed.as_ref().map_or(0, |seal| seal.void.count()),
            events_per_second: None,
            waiting: listed.waiting,
            holds_windows: holds && stream.open_windows > 0,
            still_ms: listed.still_ms,
            slowed: slowed(listed, sends),
        }
    }
}

/// Why a publisher is slowed down. One that no node takes batches of seems to send nothing.
fn slowed(listed: &PublisherStatus, sends: bool) -> Option<String> {
    if let Some(Refusal { node, lack, for_ms }) = listed.refused.as_ref().filter(|_| !listed.ended)
    {
        return Some(format!("{node} has refused its batches for {} s: {lack}", for_ms / 1_000));
    }
    (sends && listed.late_ms >= LATE_MS).then(|| {
        let late = listed.late_ms / 1_000;
        format!(
            "its batches are {late} s late: it catches up, or has more events than the nodes take"
        )
    })
}

/// The stream that a name stands for. A client finds its own streams without its name before theirs
/// ([`Caller::stream_name`]), and before those of others; `me` is that name.
#[must_use]
pub fn newest<'s>(jobs: &'s [ListedJob], name: &str, me: &str) -> Option<&'s ListedJob> {
    let own = Caller::new(me, Role::Client).stream_name(name);
    current(jobs, |job| job.owner == me && job.plan == own).or_else(|| of_name(jobs, name))
}

/// The stream with a full name. If an admin has used a name with the prefix of a client, that client can't take it over.
#[must_use]
pub fn of_name<'s>(jobs: &'s [ListedJob], name: &str) -> Option<&'s ListedJob> {
    current(jobs, |job| job.plan == name && Caller::is_admins_stream(&job.owner, name))
        .or_else(|| current(jobs, |job| job.plan == name))
}

/// Of the streams with one name, the one that runs, otherwise the newest. Of several that run, which two clients can
/// have started at once, all clients use the oldest.
fn current(jobs: &[ListedJob], has_name: impl Fn(&ListedJob) -> bool) -> Option<&ListedJob> {
    let streams = || jobs.iter().filter(|status| status.is_stream && has_name(status));
    let running = streams().filter(|status| status.state == JobState::Running);
    running.min_by_key(|status| status.job).or_else(|| streams().max_by_key(|status| status.job))
}

/// The streams among jobs, by name; outputs are left empty.
#[must_use]
pub fn streams(jobs: &[ListedJob]) -> Vec<StreamName> {
    let names = jobs.iter().filter(|status| status.is_stream).map(|status| status.plan.as_str());
    let names: BTreeSet<&str> = names.collect();
    let named = |(name, status): (&str, &ListedJob)| StreamName {
        stream: name.to_owned(),
        job: status.job,
        state: status.state.name(),
        outputs: Vec::new(),
        views: None,
    };
    names.into_iter().filter_map(|name| Some((name, of_name(jobs, name)?))).map(named).collect()
}
