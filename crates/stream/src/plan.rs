//! The plan of a stream: the meaning of an event's fields, the validation of events, and the
//! windows or columns. A plan is data (TOML); no code here or below knows any particular events.

mod altered;
mod check;
mod columns;
mod document;
mod event_time;
mod field;
pub(crate) mod identity;
mod options;
mod panes;
mod parts;
mod retention;
pub(crate) mod sent_time;
mod span;
mod values;
mod webhook;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use cortado_engine::CompileError;
use cortado_json::Node;
use cortado_protocol::Rules;

use crate::statement::STATEMENTS;
use check::{
    Outputs, WINDOWS, check_alert, check_columns, check_rollup, check_webhook, check_window, pieces,
};
pub use columns::{Column, Columns};
pub(crate) use columns::{ColumnTable, NOW, time_of};
use document::{AuditTable, Document, SchemasTable};
use event_time::EventTime;
pub use event_time::Timing;
use field::Reading;
pub use field::{Field, Json};
pub(crate) use identity::EventId;
pub(crate) use options::{CHANGING, UNLIMITED, unchangeable};
pub use parts::{AlertRule, DEAD_PROCESSING, Rollup, Window, start_of};
pub(crate) use parts::{DEAD_VALIDATION, Payload, Piece};
use retention::Retention;
use span::span_ms;
pub use span::{parse_span, span_text};
pub use values::{Assigner, ValueError};
pub(crate) use webhook::without_path;
pub use webhook::{Retry, Webhook, without_secrets};

/// Longest plan in bytes.
const PLAN_BYTES: usize = 256 << 10;

/// How far a clock may be ahead, unless a plan says that. Stripe allows as much.
const AHEAD_MS: i64 = 5 * 60_000;

/// Number of spans of ids in a horizon.
const ID_SPANS: i64 = 6;

/// A window of a stream: its number in the plan, and where it starts (milliseconds since the Unix
/// epoch).
pub type WindowKey = (u16, i64);

/// The horizon of a stream that has none: 557 years, and longer than any that a plan can name.
pub(crate) const NO_HORIZON_MS: i64 = (1 << 44) - 1;

/// A parsed and checked plan of a stream. Cloning is cheap.
///
/// `docs/reference/toml-streams.md` describes the format.
/// ```
/// let plan = cortado_stream::StreamPlan::parse(cortado_stream::EVENTS).unwrap();
/// assert_eq!(plan.outputs().next(), Some("analytics.window"));
/// let error = cortado_stream::StreamPlan::parse("name = 'x'\ncolour = 1").unwrap_err();
/// assert_eq!(error.line, 2);
/// ```
#[derive(Clone, Debug)]
pub struct StreamPlan(Arc<Checked>);

/// Where a plan is wrong, and why.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {message}")]
pub struct PlanError {
    /// The line, from 1.
    pub line: usize,
    /// What is wrong, and what was expected.
    pub message: String,
}

impl PlanError {
    fn at(plan: &str, offset: usize, message: String) -> Self {
        let line = 1 + plan.bytes().take(offset).filter(|byte| *byte == b'\n').count();
        Self { line, message }
    }
}

/// Checks some tables of a plan in their order. `check` also gets what it has made of the earlier ones.
fn check_each<T, U>(
    plan: &str,
    tables: Vec<toml::Spanned<T>>,
    mut check: impl FnMut(T, &[U]) -> Result<U, CompileError>,
) -> Result<Vec<U>, PlanError> {
    let mut all = Vec::with_capacity(tables.len());
    for table in tables {
        let start = table.span().start;
        let checked = check(table.into_inner(), &all);
        all.push(checked.map_err(|error| PlanError::at(plan, start, error.message))?);
    }
    Ok(all)
}

#[derive(Debug)]
struct Checked {
    /// Its text, and the rules by which that was read.
    source: (String, Rules),
    name: String,
    id: EventId,
    time: EventTime,
    events_at: Option<Field>,
    idle_ms: i64,
    skew_ms: i64,
    future_ms: Option<i64>,
    seal_ms: i64,
    /// The longest horizon of any event.
    longest_horizon_ms: i64,
    /// The length of coarse panes, if it does not follow from the retention.
    coarse_ms: Option<i64>,
    retention: Retention,
    quota_bytes: Option<u64>,
    columns: Columns,
    envelope: Option<String>,
    payload: Option<Payload>,
    windows: Vec<Window>,
    rollups: Vec<Rollup>,
    alerts: Vec<AlertRule>,
    audit_columns: Vec<String>,
    audit_payload: Option<Field>,
    webhooks: Vec<Webhook>,
}

impl StreamPlan {
    /// Whether a plan's text is that of a stream: whether it has a table `[stream]`.
    #[must_use]
    pub fn is_stream(text: &str) -> bool {
        let document = toml::from_str::<BTreeMap<String, toml::Value>>(text);
        document.is_ok_and(|document| document.contains_key("stream"))
    }

    /// Parses and checks the plan of a new stream.
    ///
    /// # Errors
    /// If the plan has a mistake: the line, what is wrong and what was expected.
    pub fn parse(text: &str) -> Result<Self, PlanError> {
        Self::parse_under(text, Rules::NEWEST)
    }

    /// Parses and checks the plan of a stream that was started with these rules. The plan keeps that meaning,
    /// whatever rules its batches get later.
    ///
    /// # Errors
    /// Like [`StreamPlan::parse`].
    pub fn parse_under(text: &str, rules: Rules) -> Result<Self, PlanError> {
        let at = |offset: usize, message: String| PlanError::at(text, offset, message);
        if text.len() > PLAN_BYTES {
            return Err(at(0, format!("a plan has at most {PLAN_BYTES} bytes")));
        }
        let document: Document = toml::from_str(text).map_err(|error| {
            at(error.span().map_or(0, |span| span.start), error.message().to_owned())
        })?;
        let place = |span: Range<usize>| move |error: CompileError| at(span.start, error.message);
        let here = place(document.stream.span());
        let stream = document.stream.into_inner();
        let has_columns = !document.columns.is_empty();
        if rules == Rules::V1 && (has_columns || stream.quota_bytes.is_some()) {
            return Err(here(identity::needs_upgrade("a stream with columns or a quota").into()));
        }
        let mut columns =
            check_each(text, document.columns, |table, _| Ok(Column::new(table)?.in_plan(rules)))?;
        let (time, time_column) = EventTime::new(stream.time.get_ref(), &mut columns, rules)
            .map_err(place(stream.time.span()))?;
        let id =
            EventId::new(stream.id.get_ref(), &columns, rules).map_err(place(stream.id.span()))?;
        let columns = Columns::new(columns, time_column).map_err(here)?;
        let columns = columns.with_checks(document.checks).map_err(here)?;
        columns.check_rules(rules).map_err(here)?;
        let events_at = stream.events_at.as_deref().map(|name| match rules {
            Rules::V1 => Err(identity::needs_upgrade("'events_at'").into()),
            _ => Field::parse(name),
        });
        let events_at = events_at.transpose().map_err(here)?;
        let span = |text: &Option<String>, default: i64| {
            text.as_deref().map_or(Ok(default), |text| span_ms(text, 0)).map_err(&here)
        };
        let (envelope, payload) = match document.schemas {
            None => (None, None),
            Some(schemas) => {
                let here = place(schemas.span());
                let SchemasTable { envelope, payload } = schemas.into_inner();
                let payload = payload.map(|table| {
                    let file = pieces(&table.file, rules).map_err(here)?;
                    let field = Field::under(&table.field, rules, Reading::Key).map_err(here)?;
                    Ok(Payload { field, file })
                });
                (envelope, payload.transpose()?)
            }
        };
        let Document { windows, rollups, alerts, webhooks, .. } = document;
        if has_columns && windows.len() + rollups.len() + alerts.len() > 0 {
            let message = "a stream with [[columns]] has no [[windows]], [[rollups]] or [[alerts]]: \
                           use CREATE MATERIALIZED VIEW";
            return Err(at(0, message.to_owned()));
        }
        if !has_columns && !(1..=WINDOWS).contains(&windows.len()) {
            let message =
                format!("a plan of a stream has 1 to {WINDOWS} [[windows]], or [[columns]]");
            return Err(at(0, message));
        }
        let mut outputs = Outputs::new();
        let mut windows = check_each(text, windows, |window, _| {
            outputs.claim(&window.output)?;
            check_window(window, rules)
        })?;
        let rollups = check_each(text, rollups, |rollup, _| {
            outputs.claim(&rollup.output)?;
            check_rollup(rollup, windows[0].every_ms, rules)
        })?;
        let alerts = check_each(text, alerts, |alert, _| {
            let rule = check_alert(alert, &windows, rules)?;
            outputs.claim(&rule.output).map(|()| rule)
        })?;
        let webhooks = check_each(text, webhooks, |webhook, earlier| {
            check_webhook(webhook, (&outputs, earlier), rules)
        })?;
        for (what, count) in
            [("rollups", rollups.len()), ("alerts", alerts.len()), ("webhooks", webhooks.len())]
        {
            if count > WINDOWS {
                return Err(at(0, format!("a plan has at most {WINDOWS} [[{what}]]")));
            }
        }
        let (audit_columns, audit_payload) = match document.audit {
            None => (Vec::new(), None),
            Some(audit) => {
                let here = place(audit.span());
                let AuditTable { columns, payload } = audit.into_inner();
                check_columns(&columns).map_err(here)?;
                let payload = payload.map(|name| Field::under(&name, rules, Reading::Key));
                (columns, payload.transpose().map_err(here)?)
            }
        };
        let mut retention = Retention::new(&stream, &mut windows, &alerts).map_err(here)?;
        if stream.horizon.is_none() && rules >= Rules::V4 {
            retention.horizon_ms = NO_HORIZON_MS;
        }
        Ok(Self(Arc::new(Checked {
            source: (text.to_owned(), rules),
            longest_horizon_ms: retention.horizon_ms,
            coarse_ms: None,
            name: document.name,
            id,
            time,
            events_at,
            retention,
            quota_bytes: stream.quota_bytes,
            columns,
            seal_ms: span(&stream.seal, 600_000)?,
            idle_ms: span(&stream.idle, 10_000)?,
            skew_ms: span(&stream.skew, AHEAD_MS)?,
            future_ms: stream.future.as_ref().map(|_| span(&stream.future, 0)).transpose()?,
            envelope,
            payload,
            windows,
            rollups,
            alerts,
            audit_columns,
            audit_payload,
            webhooks,
        })))
    }

    /// The plan's name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.0.name
    }

    /// Whether the stream has columns and views, instead of windows.
    #[must_use]
    pub fn has_columns(&self) -> bool {
        self.0.columns.iter().len() > 0
    }

    /// The columns with which the stream began. See also [`StreamPlan::columns_in`].
    #[must_use]
    pub fn columns(&self) -> &Columns {
        &self.0.columns
    }

    /// The length of a pane, which is a window of the plan's first kind, in milliseconds.
    #[must_use]
    pub fn pane_ms(&self) -> i64 {
        self.0.windows[0].every_ms
    }

    /// The length of the panes into which views merge old ones, in milliseconds: a multiple of a pane's length.
    #[must_use]
    pub fn coarse_pane_ms(&self) -> i64 {
        if self.has_columns() {
            let step_ms = self.0.retention.step_ms;
            self.0.coarse_ms.unwrap_or_else(|| panes::coarse_ms(self.pane_ms(), step_ms))
        } else {
            self.pane_ms()
        }
    }

    /// How long windows stay open after the watermark has passed their end, in milliseconds.
    #[must_use]
    pub fn lateness_ms(&self) -> i64 {
        self.0.retention.lateness_ms
    }

    /// The bytes beyond which the stream refuses events, if the plan says that.
    #[must_use]
    pub fn quota_bytes(&self) -> Option<u64> {
        self.0.quota_bytes
    }

    /// The fields that together are an event's id.
    #[must_use]
    pub fn id_fields(&self) -> &[Field] {
        self.0.id.fields()
    }

    /// The ids of all events whose key has listed values, if those are at most `most`. `listed` gives the values of the column
    /// in a place, as texts.
    pub fn ids_of_keys<'v>(
        &self,
        columns: &Columns,
        listed: impl Fn(usize) -> Option<&'v BTreeSet<String>>,
        most: usize,
    ) -> Option<Vec<String>> {
        self.0.id.of_keys(columns, listed, most)
    }

    /// Which times its events get.
    #[must_use]
    pub fn timing(&self) -> Timing {
        self.0.time.timing()
    }

    /// Whether some or all events get the time at which their batch was sent.
    #[must_use]
    pub fn has_arrival_times(&self) -> bool {
        self.timing() != Timing::Own
    }

    /// Where the events are in a body that wraps them.
    #[must_use]
    pub fn events_at(&self) -> Option<&Field> {
        self.0.events_at.as_ref()
    }

    pub(crate) fn event_id(&self) -> &EventId {
        &self.0.id
    }

    pub(crate) fn event_time(&self) -> &EventTime {
        &self.0.time
    }

    /// How long a publisher may be silent before windows stop waiting for it, in milliseconds.
    #[must_use]
    pub fn idle_ms(&self) -> i64 {
        self.0.idle_ms
    }

    /// By how much a publisher's clock may be ahead of a node's, in milliseconds.
    #[must_use]
    pub fn skew_ms(&self) -> i64 {
        self.0.skew_ms
    }

    /// How long a publisher with a missing batch may be silent before it is sealed, in
    /// milliseconds.
    #[must_use]
    pub fn seal_ms(&self) -> i64 {
        self.0.seal_ms
    }

    /// How much later than the sending of its batch an event may be, in milliseconds.
    #[must_use]
    pub fn future_ms(&self) -> i64 {
        self.future_under(Rules::NEWEST)
    }

    /// The same in a batch with these rules.
    pub(crate) fn future_under(&self, rules: Rules) -> i64 {
        self.0.future_ms.unwrap_or(if rules >= Rules::V4 { AHEAD_MS } else { 60_000 })
    }

    /// The rules with which the stream began.
    #[must_use]
    pub fn rules(&self) -> Rules {
        self.0.source.1
    }

    /// Longest time between two events with one id that contradict each other, in milliseconds.
    #[must_use]
    pub fn horizon_ms(&self) -> i64 {
        self.0.retention.horizon_ms
    }

    /// Whether it has begun with a horizon. Otherwise an id is taken while its event is kept, and the first event to
    /// [arrive](cortado_protocol::epochs) counts.
    #[must_use]
    pub fn has_horizon(&self) -> bool {
        self.horizon_ms() != NO_HORIZON_MS
    }

    /// The hash that tells a duplicate from a conflict.
    pub(crate) fn content(&self, event: Node<'_>, rules: Rules, buffer: &mut Vec<u8>) -> u64 {
        let time = self.event_time().field().filter(|_| !self.has_horizon());
        self.event_id().content(event, time, rules, buffer)
    }

    /// The length of a span in which ids are looked for, in milliseconds: a multiple of the length of
    /// windows of the plan's first kind.
    fn id_span_ms(&self) -> i64 {
        let every = self.pane_ms();
        (self.horizon_ms() / ID_SPANS / every).max(1).saturating_mul(every)
    }

    /// The start of the span of ids that has a time. A stream without a horizon has only one span.
    #[must_use]
    pub fn id_span_of(&self, at_ms: i64) -> i64 {
        if self.has_horizon() { start_of(at_ms, self.id_span_ms()) } else { i64::MIN }
    }

    /// The span of ids that starts then, in milliseconds since the Unix epoch.
    #[must_use]
    pub fn id_span(&self, start_ms: i64) -> Range<i64> {
        start_ms..start_ms.saturating_add(self.id_span_ms())
    }

    /// Where the spans start that have times of a range.
    pub fn id_spans(&self, range: Range<i64>) -> impl Iterator<Item = i64> {
        let every = self.id_span_ms();
        let first = start_of(range.start, every);
        std::iter::successors(Some(first), move |at| at.checked_add(every))
            .take_while(move |at| *at < range.end)
    }

    /// The length of the plan's shortest windows, in milliseconds.
    pub(crate) fn shortest_ms(&self) -> i64 {
        self.0.windows.iter().map(|window| window.every_ms).min().unwrap_or(1)
    }

    /// How long events are kept, in milliseconds, if not for ever.
    #[must_use]
    pub fn retention_ms(&self) -> Option<i64> {
        self.0.retention.retention_ms
    }

    /// How long before a window ends the earliest event may be that affects what counts in it, in
    /// milliseconds.
    #[must_use]
    pub fn reach_ms(&self) -> i64 {
        let longest = self.0.windows.iter().map(|window| window.every_ms).max().unwrap_or(0);
        self.0.longest_horizon_ms.saturating_add(longest)
    }

    /// Windows that end by this time have to be retired when the watermark is at `watermark_ms`
    /// (milliseconds since the Unix epoch), if the plan names a time of retention. The time advances in
    /// steps of an eighth of the retention.
    #[must_use]
    pub fn retires_before(&self, watermark_ms: i64) -> Option<i64> {
        let step = self.retention_step_ms()?;
        Some(start_of(watermark_ms.saturating_sub(self.retention_ms()?), step))
    }

    /// For how long after its end a window is kept in any case, in milliseconds; `None` without a retention.
    #[must_use]
    pub fn least_kept_ms(&self) -> Option<i64> {
        let retention_ms = self.retention_ms()?;
        let shortest_ms = self.0.retention.shortest_ms;
        Some(self.retention_bytes().map_or(retention_ms, |_| retention_ms.min(shortest_ms)))
    }

    /// How many bytes of events are kept, if the plan says that.
    #[must_use]
    pub fn retention_bytes(&self) -> Option<u64> {
        self.0.retention.retention_bytes
    }

    /// Windows that end by this time have to be retired so that batches are dropped whose events are not
    /// later than `until_ms`. Windows that late events may change, or that alerts and ids are compared
    /// with, are kept; these follow from the watermark.
    #[must_use]
    pub fn retires_for_size(&self, until_ms: i64, watermark_ms: i64) -> Option<i64> {
        let step = self.retention_step_ms()?;
        let wanted = until_ms.saturating_add(if self.has_horizon() { self.reach_ms() } else { 0 });
        let wanted = start_of(wanted.saturating_add(step - 1), step);
        let latest = start_of(watermark_ms.saturating_sub(self.0.retention.shortest_ms), step);
        Some(wanted.min(latest))
    }

    /// The step, in milliseconds: a multiple of [`StreamPlan::coarse_pane_ms`].
    #[must_use]
    pub fn retention_step_ms(&self) -> Option<i64> {
        let every = self.coarse_pane_ms();
        Some((self.0.retention.step_ms? / every).max(1).saturating_mul(every))
    }

    /// When a window ends, in milliseconds since the Unix epoch.
    #[must_use]
    pub fn end_of(&self, (window, start_ms): WindowKey) -> i64 {
        let every = self.0.windows.get(usize::from(window)).map_or(0, |window| window.every_ms);
        start_ms.saturating_add(every)
    }

    /// The last time at which a window ends that is not later than `at_ms`, in milliseconds since the Unix epoch.
    #[must_use]
    pub fn last_end_by(&self, at_ms: i64) -> i64 {
        self.0.windows.iter().map(|window| start_of(at_ms, window.every_ms)).max().unwrap_or(at_ms)
    }

    /// The first time that lies in a kept window, when those that end by `retired_ms` are retired.
    #[must_use]
    pub fn first_kept_after(&self, retired_ms: i64) -> i64 {
        let starts = self.0.windows.iter().map(|window| start_of(retired_ms, window.every_ms));
        starts.min().unwrap_or(retired_ms)
    }

    /// When the span of a roll-up ends, in milliseconds since the Unix epoch.
    #[must_use]
    pub fn span_end(&self, (rollup, start_ms): WindowKey) -> i64 {
        let every = self.0.rollups.get(usize::from(rollup)).map_or(0, |rollup| rollup.every_ms);
        start_ms.saturating_add(every)
    }

    pub(crate) fn envelope(&self) -> Option<&str> {
        self.0.envelope.as_deref()
    }

    pub(crate) fn payload(&self) -> Option<&Payload> {
        self.0.payload.as_ref()
    }

    /// The kinds of windows, in the order of the plan.
    pub fn windows(&self) -> &[Window] {
        &self.0.windows
    }

    /// The roll-ups, in the order of the plan.
    pub fn rollups(&self) -> &[Rollup] {
        &self.0.rollups
    }

    /// The sums to which a window of the plan's first kind belongs: number of the roll-up, and
    /// start of the span.
    pub fn spans_of(&self, (kind, start_ms): WindowKey) -> impl Iterator<Item = WindowKey> {
        let rollups = self.0.rollups.iter().enumerate().filter(move |_| kind == 0);
        rollups.map(move |(number, rollup)| (number as u16, start_of(start_ms, rollup.every_ms)))
    }

    /// The start of the window of the plan's first kind that contains a time.
    #[must_use]
    pub fn window_start(&self, at_ms: i64) -> i64 {
        start_of(at_ms, self.pane_ms())
    }

    /// The start of the first and the end of the last window of the plan's first kind that contain
    /// events of these times.
    #[must_use]
    pub fn span_of(&self, first_ms: i64, last_ms: i64) -> Range<i64> {
        self.window_start(first_ms)..self.window_start(last_ms).saturating_add(self.pane_ms())
    }

    /// The fields of an event that have columns of their own in an audit file.
    #[must_use]
    pub fn audit_columns(&self) -> &[String] {
        &self.0.audit_columns
    }

    /// The field of an event that an audit file keeps as JSON; without one the whole event.
    #[must_use]
    pub fn audit_payload_field(&self) -> Option<&Field> {
        self.0.audit_payload.as_ref()
    }

    /// The fields whose texts identify the rows of roll-ups, in the order of the plan.
    #[must_use]
    pub fn rollup_fields(&self) -> Vec<&str> {
        let mut fields = Vec::new();
        let all = self.0.rollups.iter().flat_map(|rollup| &rollup.per);
        for name in all.map(Field::last) {
            if !fields.contains(&name) {
                fields.push(name);
            }
        }
        fields
    }

    /// The webhooks.
    #[must_use]
    pub fn webhooks(&self) -> &[Webhook] {
        &self.0.webhooks
    }

    /// The alerts over windows of a kind.
    pub fn alerts_of(&self, kind: u16) -> impl Iterator<Item = &AlertRule> {
        self.0.alerts.iter().filter(move |rule| rule.kind == kind)
    }

    /// The number of earlier windows of a kind with which counts are compared.
    #[must_use]
    pub fn lookback(&self, kind: u16) -> u32 {
        self.alerts_of(kind).map(|rule| rule.history).max().unwrap_or(0)
    }

    /// The start of the window that is this number of windows before another one.
    #[must_use]
    pub fn before(&self, (kind, start_ms): WindowKey, windows: u32) -> WindowKey {
        let every = self.0.windows.get(usize::from(kind)).map_or(0, |window| window.every_ms);
        (kind, start_ms.saturating_sub(every.saturating_mul(i64::from(windows))))
    }

    /// Whether an output contains the rows of a window.
    #[must_use]
    pub fn is_window(&self, output: &str) -> bool {
        self.window_outputs().any(|name| name == output)
    }

    /// Whether an output contains the rows of a roll-up.
    #[must_use]
    pub fn is_rollup(&self, output: &str) -> bool {
        self.0.rollups.iter().any(|rollup| rollup.output == output)
    }

    /// The names of all outputs.
    pub fn outputs(&self) -> impl Iterator<Item = &str> {
        let alerts = self.0.alerts.iter().map(|rule| rule.output.as_str());
        self.window_outputs()
            .chain(self.rollup_outputs())
            .chain(alerts)
            .chain([DEAD_VALIDATION, DEAD_PROCESSING])
            .chain(self.has_columns().then_some(STATEMENTS))
    }

    /// The outputs of windows. Panes have none.
    pub fn window_outputs(&self) -> impl Iterator<Item = &str> {
        self.0.windows.iter().filter(|_| !self.has_columns()).map(|window| window.output.as_str())
    }

    /// The outputs of roll-ups.
    pub fn rollup_outputs(&self) -> impl Iterator<Item = &str> {
        self.0.rollups.iter().map(|rollup| rollup.output.as_str())
    }

    /// Whether the watermark closes a window.
    #[must_use]
    pub fn closes(&self, window: WindowKey, watermark_ms: i64) -> bool {
        watermark_ms >= self.end_of(window).saturating_add(self.lateness_ms())
    }
}

#[cfg(test)]
mod tests;
