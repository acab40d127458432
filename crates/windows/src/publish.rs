//! Makes the rows of a round: combines the partial results of all slots, and proves that nothing is missing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use cortado_protocol::backup::Jumps;
use cortado_protocol::stream::{Place, StreamHeader};
use cortado_protocol::{Edge, Slot};
use cortado_stream::rows::{stats_of, window_head};
use cortado_stream::statement::{Record, STATEMENTS};
use cortado_stream::{
    Cut, DeadLetter, Mismatch, OutputBatch, OutputRow, PublishedWindow, StreamPlan, WindowKey,
    conflict_row, dead_row, shortened, time_text,
};
use serde_json::json;

use crate::alerts::{Recent, alerts, group_key};
use crate::sums::{Span, Sum};
use crate::text_list::listed;
use crate::totals::{Total, totals};
use crate::wanted::Wanted;

/// A batch that is included for the first time.
#[derive(Clone, Debug)]
pub struct Fresh {
    /// The edge of its publisher.
    pub edge: Edge,
    /// Its number.
    pub number: u64,
    /// Its head.
    pub header: StreamHeader,
    /// Its dead letters.
    pub dead: Vec<DeadLetter>,
    /// The transactions that it commits.
    pub records: Vec<Record>,
}

/// What the coordinator knows beside the slots' partial results.
#[derive(Clone, Debug, Default)]
pub struct Known {
    /// The spans of roll-ups to which the windows belong.
    pub spans: Vec<Span>,
    /// The last revisions of these windows, and of those with which their alerts compare them.
    pub recent: Vec<Recent>,
    /// The first window of each kind that the stream has.
    pub first: Vec<WindowKey>,
    /// The included batches have no later event.
    pub until_ms: i64,
    /// Number of output batches that were read, by edge.
    pub outputs: Vec<(Edge, u64)>,
    /// Windows that are left out of the round, once the affected windows are known.
    pub left_out: Option<BTreeSet<WindowKey>>,
    /// The ballot that rows of windows claim, if they depend on the epochs: any later promise to retire bars them.
    pub ballot_ms: Option<i64>,
    /// How the revisions have jumped.
    pub jumps: Jumps,
}

/// The outcome of a round.
#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "one is made for each round, and not kept")]
pub enum Made {
    /// It can be published.
    Batch(OutputBatch),
    /// The round may affect windows outside of it; this is the list of them.
    Touched(Vec<Touch>),
}

/// New events of a window may precede events of another one: of a later one, or without a horizon of any. If the other
/// window was published without them, it has to be published again first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Touch {
    /// The window.
    pub window: WindowKey,
    /// The other one.
    pub other: WindowKey,
    /// The batches with the new events.
    pub batches: Cut,
}

/// Makes the rows of a round.
///
/// # Errors
/// If the slots have not folded exactly the events of the batches: then nothing is published.
pub fn publish(
    plan: &StreamPlan,
    cut: &Cut,
    wanted: &Wanted,
    partials: &[(Slot, Bytes)],
    (fresh, known): (&[Fresh], &Known),
) -> Result<Made, Mismatch> {
    let totals = totals(wanted.windows.len(), partials.iter().map(|(_, partial)| partial));
    let totals = totals.ok_or(Mismatch::Part)?;
    let touches = touches(wanted, &totals);
    let is_in = |touch: &Touch| wanted.windows.iter().any(|window| window.key == touch.other);
    let left_out = match &known.left_out {
        None if !touches.iter().all(is_in) => return Ok(Made::Touched(touches)),
        left_out => left_out.clone().unwrap_or_default(),
    };
    let windows = wanted.windows.iter().zip(&totals);
    let windows = windows.filter(|(window, _)| !left_out.contains(&window.key));
    let mut batch = OutputBatch::new(cut.clone(), known.until_ms);
    batch.outputs.clone_from(&known.outputs);
    let revision = known.jumps.count(cut.batches());
    for (window, total) in windows.clone() {
        let published = published(plan, window.key, total);
        let found = published.counted + published.duplicates + published.conflicts;
        if found != window.valid {
            return Err(Mismatch::Events { found, valid: window.valid });
        }
        batch.oldest_ms = batch.oldest_ms.min(known.ballot_ms.unwrap_or(plan.end_of(window.key)));
        batch.rows.push(window_row(plan, cut, revision, &published, total));
        // A conflict that an earlier revision has reported is not reported again.
        let news = total.conflicts.iter().filter(|conflict| conflict.is_news);
        batch.rows.extend(news.map(|conflict| conflict_row(cut, conflict)));
        batch.windows.push(published);
    }
    add_alerts(plan, known, &mut batch);
    let batches = revision + known.outputs.iter().map(|(_, read)| read).sum::<u64>();
    for span in &known.spans {
        let Some(rollup) = plan.rollups().get(usize::from(span.key.0)) else { continue };
        let own = windows
            .clone()
            .filter(|(window, _)| plan.spans_of(window.key).any(|key| key == span.key));
        batch.rows.extend(Sum::new(rollup, span, own.map(|(_, total)| total)).rows(cut, batches));
    }
    for included @ Fresh { dead, records, .. } in fresh {
        batch.rows.extend(dead.iter().map(|letter| letter_row(cut, included, letter)));
        batch
            .rows
            .extend(records.iter().enumerate().map(|record| statement_row(cut, included, record)));
    }
    Ok(Made::Batch(batch))
}

/// What coordinators keep of a window, without its alerts.
fn published(plan: &StreamPlan, key: WindowKey, total: &Total<'_>) -> PublishedWindow {
    let groups = total.counts.iter().filter(|_| plan.lookback(key.0) > 0);
    let owned = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect();
    PublishedWindow {
        key,
        counted: total.counts.iter().map(|(_, count)| count).sum(),
        duplicates: total.duplicates,
        conflicts: total.conflicts.len() as u64,
        paths: total.paths.iter().map(|(path, count)| ((*path).to_owned(), *count)).collect(),
        groups: groups.map(|(texts, count)| (owned(texts), *count)).collect(),
        alerts: Vec::new(),
    }
}

/// Adds the alerts of a batch's windows. These are also compared with each other, as of the batch's cut.
fn add_alerts(plan: &StreamPlan, known: &Known, batch: &mut OutputBatch) {
    let OutputBatch { cut, windows, rows, .. } = batch;
    let mut all = BTreeMap::new();
    for recent in &known.recent {
        let revision = known.jumps.count(recent.revision);
        all.insert(recent.key, Recent { revision, ..recent.clone() });
    }
    for window in windows.iter().filter(|window| plan.lookback(window.key.0) > 0) {
        let (key, revision) = (window.key, known.jumps.count(cut.batches()));
        let counts =
            window.groups.iter().map(|(texts, n)| (Arc::from(group_key(texts)), *n)).collect();
        let alerts = all.remove(&key).map(|before| before.alerts).unwrap_or_default();
        all.insert(key, Recent { key, revision, counts, alerts });
    }
    for window in windows {
        let of_kind = known.first.iter().find(|(kind, _)| *kind == window.key.0);
        let first_ms = of_kind.map_or(window.key.1, |(_, start)| *start);
        for alert in alerts(plan, cut, (window.key, first_ms), &all) {
            rows.push(alert.row);
            window.alerts.extend(alert.raised);
        }
    }
}

fn statement_row(
    cut: &Cut,
    Fresh { edge, number, .. }: &Fresh,
    (at, record): (usize, &Record),
) -> OutputRow {
    let batch = if edge.is_outbox() { format!("-{number:x}-{at:x}") } else { String::new() };
    let mut row = json!(record).as_object().cloned().unwrap_or_default();
    row.insert("statement_id".into(), format!("{:x}{batch}", edge.0).into());
    row.insert("cut".into(), cut.hash_text().into());
    OutputRow::new(STATEMENTS, row)
}

fn letter_row(cut: &Cut, batch: &Fresh, letter: &DeadLetter) -> OutputRow {
    let Fresh { edge, number, header, .. } = batch;
    let origin = Place { edge: *edge, batch: *number, position: letter.position };
    let mut row = dead_row(cut, origin, &letter.reason);
    row.insert("path".into(), letter.path.as_str().into());
    row.insert("publisher".into(), header.publisher.as_str().into());
    row.insert("generation".into(), header.generation.into());
    row.insert("sent_at".into(), time_text(header.sent_at_ms).into());
    row.insert("raw".into(), shortened(&letter.raw).into());
    row.insert("raw_bytes".into(), letter.raw.len().into());
    row.extend(letter.tag.as_deref().map(|tag| ("tag".into(), tag.into())));
    OutputRow::new(letter.kind.output(), row)
}

/// The affected windows, with the windows that affect them.
fn touches(wanted: &Wanted, totals: &[Total<'_>]) -> Vec<Touch> {
    let mut all: BTreeMap<(WindowKey, WindowKey), Cut> = BTreeMap::new();
    for (window, total) in wanted.windows.iter().zip(totals) {
        for (other, batches) in &total.touches {
            all.entry((window.key, *other)).or_default().join(batches);
        }
    }
    let touch = |((window, other), batches)| Touch { window, other, batches };
    all.into_iter().map(touch).collect()
}

fn window_row(
    plan: &StreamPlan,
    cut: &Cut,
    revision: u64,
    published: &PublishedWindow,
    total: &Total<'_>,
) -> OutputRow {
    let window = &plan.windows()[usize::from(published.key.0)];
    let mut row = window_head(window, published.key.1, cut, revision);
    row.insert("total".into(), published.counted.into());
    row.insert("duplicates".into(), published.duplicates.into());
    row.insert("conflicts".into(), published.conflicts.into());
    let counts = total.counts.iter().map(|(texts, count)| (&texts[..], *count));
    row.insert(window.stats.clone(), stats_of(counts));
    if let Some(ids) = listed(total.ids.iter()).1.filter(|_| window.ids) {
        row.insert("event_ids".into(), json!(ids));
    }
    OutputRow::new(&window.output, row)
}
