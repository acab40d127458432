//! A second count of a stream's events, from the events as the ledgers keep them. It does not use
//! the facts, deltas and folds of the first count. Published rows are compared with it.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::{Range, RangeInclusive};

use cortado_protocol::epochs::Arrival;
use cortado_protocol::stream::{Place, StoredEvent};
use cortado_protocol::{Edge, Rules, content_hash, wide_hash};
use serde_json::{Map, Value};

use crate::counting::counted_by;
use crate::cut::Cut;
use crate::event::SEPARATOR;
use crate::letters::explain;
use crate::plan::{StreamPlan, WindowKey, start_of};
use crate::row_id::with_keys;
use crate::rows::{metric_id, stats_of, tell};
use crate::schema::SchemaSet;
use crate::texts::Interned;
use crate::time::{parse_time, time_text};
use crate::untimed;

/// An event in one window.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Seen {
    window: WindowKey,
    event: Sent,
    /// The number of the texts by which it is counted.
    group: u32,
    paths: u32,
}

/// An event. Those of one id are in the order in which they may count.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Sent {
    /// A hash of its id.
    id: u128,
    /// Its time, unless its stream has no horizon.
    rank: Result<Arrival, i64>,
    place: Place,
    at_ms: i64,
    content: u64,
    /// Whether its part says that it does not count.
    is_outranked: bool,
}

/// An event that can't be counted, although the ledgers keep only valid ones.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the event at {place} is kept as a valid one, and is not: {why}")]
pub struct NotValid {
    /// The event's place as text.
    pub place: String,
    /// The reason.
    pub why: String,
}

/// The events with an id that lies in several windows. Without a horizon, those of each id that has several.
type Elsewhere = BTreeMap<u128, Vec<Sent>>;

/// The second count in progress. An event takes about 130 bytes.
pub struct Recount<'p> {
    plan: &'p StreamPlan,
    /// Only windows that start in this range are counted, in milliseconds since the Unix epoch.
    range: Range<i64>,
    /// The metric whose events are listed by id.
    traced: Option<String>,
    seen: Vec<Seen>,
    /// Events outside of the range that may precede others in it.
    outside: Vec<Sent>,
    elsewhere: Elsewhere,
    groups: Interned<[String]>,
    paths: Interned<[String]>,
    names: HashMap<u128, String>,
}

impl<'p> Recount<'p> {
    /// A count without events, of windows that start in the range (milliseconds since the Unix epoch).
    #[must_use]
    pub fn new(plan: &'p StreamPlan, range: Range<i64>) -> Self {
        let (traced, seen, outside, elsewhere, groups, paths, names) = Default::default();
        Self { plan, range, traced, seen, outside, elsewhere, groups, paths, names }
    }

    /// The plan of its stream.
    #[must_use]
    pub fn plan(&self) -> &'p StreamPlan {
        self.plan
    }

    /// Also lists the ids of the events that add to this metric.
    #[must_use]
    pub fn trace(self, metric: &str) -> Self {
        Self { traced: Some(metric.to_owned()), ..self }
    }

    /// Counts an event of a publisher's edge.
    ///
    /// # Errors
    /// If the event is not one that the stream's plan counts.
    pub fn add(&mut self, edge: Edge, event: &StoredEvent) -> Result<(), NotValid> {
        let place = Place { edge, batch: event.batch, position: event.position };
        let wrong = |why: String| NotValid { place: place.to_text(), why };
        let erased = event.terms.id_hash.filter(|_| event.raw.is_empty());
        let (at_ms, id, content, (keys, paths)) = match erased {
            // An event whose dead letter was deleted.
            Some(id) => (event.at_ms, id, event.content, Default::default()),
            None => {
                let json: Value =
                    serde_json::from_slice(&event.raw).map_err(|e| wrong(e.to_string()))?;
                let why =
                    |defect| wrong(explain(&defect, &event.raw, &SchemaSet::default()).reason);
                // The time of its arrival is not in the event.
                let at_ms =
                    self.plan.event_time().of(&json, Rules::NEWEST, event.at_ms).map_err(why)?;
                let texts = counted_by(self.plan, &json, Rules::NEWEST).map_err(why)?;
                let content = content_hash(json.to_string().as_bytes());
                (at_ms, wide_hash(event.id.as_bytes()), content, texts)
            }
        };
        if let Some(metric) = &self.traced
            && metrics_of(self.plan, &paths, at_ms).any(|id| id == *metric)
        {
            self.names.insert(id, event.id.clone());
        }
        let (rank, is_outranked) = (event.terms.arrival.ok_or(at_ms), event.terms.is_outranked);
        let content = if rank.is_ok() { untimed(event.content) } else { content };
        let event = Sent { id, rank, place, at_ms, content, is_outranked };
        let (paths, none) = (self.paths.number(&paths), self.paths.number(&[]));

        let mut keys = keys.as_slice();
        for (number, window) in self.plan.windows().iter().enumerate() {
            let (group, rest) = keys.split_at_checked(window.group_by.len()).unwrap_or_default();
            let group = self.groups.number(group);
            keys = rest;
            let start = start_of(at_ms, window.every_ms);
            // Roll-ups are sums of windows of the first kind.
            let paths = if number == 0 { paths } else { none };
            if self.range.contains(&start) {
                let window = (number as u16, start);
                self.seen.push(Seen { window, event, group, paths });
            } else if number == 0
                && (rank.is_ok()
                    || (self.range.start.saturating_sub(self.plan.reach_ms())..self.range.start)
                        .contains(&start))
            {
                self.outside.push(event);
            }
        }
        Ok(())
    }

    /// All events were added.
    #[must_use]
    pub fn finish(mut self) -> Recounted<'p> {
        self.seen.sort_unstable();
        // Most ids lie in one window only.
        let mut windows: HashMap<u128, i64> = HashMap::new();
        let mut several = BTreeSet::new();
        let every = self.plan.shortest_ms();
        let first = || self.seen.iter().take_while(|seen| seen.window.0 == 0);
        let all = || self.outside.iter().chain(first().map(|seen| &seen.event));
        for Sent { id, at_ms, rank, .. } in all() {
            let window = start_of(*at_ms, every);
            if windows.insert(*id, window).is_some_and(|other| other != window || rank.is_ok()) {
                several.insert(*id);
            }
        }
        let mut elsewhere = Elsewhere::new();
        for event in all().filter(|event| several.contains(&event.id)) {
            elsewhere.entry(event.id).or_default().push(*event);
        }
        elsewhere.values_mut().for_each(|events| events.sort_unstable());
        self.elsewhere = elsewhere;
        Recounted(self)
    }
}

/// The metrics to which paths of an event add.
fn metrics_of(plan: &StreamPlan, paths: &[String], at_ms: i64) -> impl Iterator<Item = String> {
    let metric = move |path: &String| {
        let mut parts = path.split(SEPARATOR);
        let rollup = plan.rollups().get(parts.next()?.parse::<usize>().ok()?)?;
        let texts: Vec<_> = parts.by_ref().take(rollup.per.len()).collect();
        // Only the part is left behind them. A metric of the part would give the same id again.
        (parts.count() == 1).then(|| metric_id(rollup, start_of(at_ms, rollup.every_ms), &texts))
    };
    paths.iter().filter_map(metric)
}

/// The ids of the metrics to which a valid event of a stream adds.
#[must_use]
pub fn metric_ids(plan: &StreamPlan, event: &Value, at_ms: i64) -> Vec<String> {
    let paths = counted_by(plan, event, Rules::NEWEST).map(|(_, paths)| paths).unwrap_or_default();
    metrics_of(plan, &paths, at_ms).collect()
}

/// A published row, and its cut.
#[derive(Clone, Debug)]
pub struct RowAt {
    /// The output.
    pub output: String,
    /// The row.
    pub row: Map<String, Value>,
    /// Its cut.
    pub cut: Cut,
}

/// A published value that differs from the second count.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The output, and the window or metric.
    pub what: String,
    /// The published value.
    pub published: Value,
    /// The value of the second count.
    pub recounted: Value,
}

/// The result of a comparison.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Comparison {
    /// Windows that were compared.
    pub windows: u64,
    /// Metrics that were compared.
    pub metrics: u64,
    /// Events that count in the windows of the plan's first kind, copies and contradictions not among
    /// them.
    pub counted: u64,
    /// Events that no published window includes yet.
    pub open: u64,
    /// What differs.
    pub differences: Vec<Difference>,
}

/// A window in the second count.
#[derive(Clone, Debug, Default)]
struct Window {
    counts: BTreeMap<Vec<String>, u64>,
    duplicates: u64,
    conflicts: u64,
    /// Whether the original of a repeat may be gone. Then nothing tells whether that was a duplicate or a conflict.
    lacks_originals: bool,
    paths: BTreeMap<String, u64>,
}

impl Window {
    fn total(&self) -> u64 {
        self.counts.values().sum()
    }

    /// The fields of its row that are compared.
    fn fields(&self, plan: &StreamPlan, (kind, _): WindowKey) -> Map<String, Value> {
        let mut row = Map::new();
        row.insert("total".into(), self.total().into());
        row.insert("duplicates".into(), self.duplicates.into());
        row.insert("conflicts".into(), self.conflicts.into());
        let counts = self.counts.iter().map(|(texts, count)| (&texts[..], *count));
        row.insert(plan.windows()[usize::from(kind)].stats.clone(), stats_of(counts));
        row
    }
}

/// The second count.
pub struct Recounted<'p>(Recount<'p>);

impl Recounted<'_> {
    /// The events of a window that a cut includes, with these hashes of ids. Copies are adjacent, and the counted one
    /// is first, if one counts, because events are sorted by their ranks.
    fn seen(
        &self,
        key: WindowKey,
        ids: RangeInclusive<u128>,
        cut: &Cut,
    ) -> impl Iterator<Item = &Seen> {
        let all = &self.0.seen;
        let from = all.partition_point(|seen| (seen.window, seen.event.id) < (key, *ids.start()));
        let to = all.partition_point(|seen| (seen.window, seen.event.id) <= (key, *ids.end()));
        all[from..to]
            .iter()
            .filter(move |seen| cut.has(seen.event.place.edge, seen.event.place.batch))
    }

    /// The first event of a cut that keeps one from counting. With a horizon, only of another window.
    fn preceding(&self, Seen { event, window, .. }: &Seen, cut: Option<&Cut>) -> Option<&Sent> {
        let times = match event.rank {
            Ok(arrival) => arrival.since_ms..i64::MAX,
            Err(at_ms) => at_ms.saturating_sub(self.0.plan.horizon_ms())..window.1,
        };
        let mut earlier =
            self.0.elsewhere.get(&event.id)?.iter().take_while(|other| *other < event);
        earlier.find(|Sent { at_ms, place, .. }| {
            times.contains(at_ms) && cut.is_none_or(|cut| cut.has(place.edge, place.batch))
        })
    }

    /// Whether only its part speaks against an event, since its original is retired and gone.
    fn has_lost_original(&self, seen: &Seen) -> bool {
        seen.event.is_outranked && self.preceding(seen, None).is_none()
    }

    fn comes_late(&self, seen: &Seen, cut: &Cut) -> bool {
        self.preceding(seen, Some(cut)).is_some() || self.has_lost_original(seen)
    }

    /// A window as of a cut.
    fn window(&self, key: WindowKey, cut: &Cut) -> Window {
        let mut window = Window::default();
        // The last id, and the content of its first event.
        let mut first: Option<(u128, u64)> = None;
        for seen in self.seen(key, 0..=u128::MAX, cut) {
            let Sent { id, rank, content: own, .. } = seen.event;
            let known = first.filter(|(other, _)| *other == id && rank.is_err());
            let original = self.preceding(seen, Some(cut));
            let before = known.map(|(_, content)| content).or(original.map(|other| other.content));
            let before = before.or(self.has_lost_original(seen).then_some(own));
            first = Some((id, before.unwrap_or(own)));
            window.lacks_originals |= original.unwrap_or(&seen.event).is_outranked;
            match before {
                Some(content) if content == own => window.duplicates += 1,
                Some(_) => window.conflicts += 1,
                None => {
                    let group = self.0.groups.value(seen.group).to_vec();
                    *window.counts.entry(group).or_default() += 1;
                    for path in self.0.paths.value(seen.paths) {
                        *window.paths.entry(path.clone()).or_default() += 1;
                    }
                }
            }
        }
        window
    }

    /// Compares the last revision of each window and metric with the second count. `rows` are all rows
    /// of all outputs up to some moment, in the order of publication.
    #[must_use]
    pub fn compare(&self, rows: &[RowAt]) -> Comparison {
        let Recount { plan, range, seen, .. } = &self.0;
        let mut done = Comparison::default();
        let windows = last_windows(plan, rows);
        let mut sums: BTreeMap<WindowKey, BTreeMap<String, u64>> = BTreeMap::new();
        for (key, row) in windows.iter().filter(|((_, start), _)| range.contains(start)) {
            let mut window = self.window(*key, &row.cut);
            if window.lacks_originals {
                let repeats = window.duplicates + window.conflicts;
                window.conflicts = row.row["conflicts"].as_u64().unwrap_or_default().min(repeats);
                window.duplicates = repeats - window.conflicts;
            }
            done.windows += 1;
            if key.0 == 0 {
                done.counted += window.total();
            }
            let recounted = window.fields(plan, *key);
            let published: Map<_, _> =
                recounted.keys().map(|field| (field.clone(), row.row[field].clone())).collect();
            if published != recounted {
                let what = format!("{} {}", row.output, text(&row.row, "window_start"));
                let (published, recounted) = (published.into(), recounted.into());
                done.differences.push(Difference { what, published, recounted });
            }
            for span in plan.spans_of(*key) {
                let sum = sums.entry(span).or_default();
                for (path, count) in &window.paths {
                    *sum.entry(path.clone()).or_default() += count;
                }
            }
        }
        let first = seen.iter().take_while(|seen| seen.window.0 == 0);
        let included = |seen: &&Seen| {
            let row = windows.get(&seen.window);
            row.is_some_and(|row| row.cut.has(seen.event.place.edge, seen.event.place.batch))
        };
        done.open = first.filter(|seen| !included(seen)).count() as u64;
        self.compare_ids(&windows, &mut done);
        self.compare_metrics(rows, &sums, &mut done);
        done
    }

    /// Finds ids that count twice, in windows whose revisions include different batches.
    fn compare_ids(&self, windows: &BTreeMap<WindowKey, &RowAt>, done: &mut Comparison) {
        let plan = self.0.plan;
        for (id, events) in &self.0.elsewhere {
            let starts: BTreeSet<_> =
                events.iter().map(|event| plan.window_start(event.at_ms)).collect();
            let mut before: Option<&Seen> = None;
            for start in starts {
                let Some(row) = windows.get(&(0, start)) else { continue };
                let counts = self.seen((0, start), *id..=*id, &row.cut).next();
                let Some(counts) = counts.filter(|seen| !self.comes_late(seen, &row.cut)) else {
                    continue;
                };
                if let Some(before) = before
                    && counts.event.at_ms.saturating_sub(before.event.at_ms) <= plan.horizon_ms()
                {
                    let what = "an event that counts in two windows".to_owned();
                    let place = |seen: &Seen| Value::String(seen.event.place.to_text());
                    let (published, recounted) = (place(counts), place(before));
                    done.differences.push(Difference { what, published, recounted });
                }
                before = Some(counts);
            }
        }
    }

    /// Compares the last row of each metric whose whole span was counted.
    fn compare_metrics(
        &self,
        rows: &[RowAt],
        sums: &BTreeMap<WindowKey, BTreeMap<String, u64>>,
        done: &mut Comparison,
    ) {
        let Recount { plan, range, .. } = &self.0;
        let mut expected: BTreeMap<String, Map<String, Value>> = BTreeMap::new();
        let mut partly = BTreeSet::new();
        for ((number, start), paths) in sums {
            let number = usize::from(*number);
            let Some(rollup) = plan.rollups().get(number) else { continue };
            let whole = range.start <= *start && start.saturating_add(rollup.every_ms) <= range.end;
            for (path, count) in paths {
                let mut parts = path.split(SEPARATOR);
                if parts.next().and_then(|part| part.parse().ok()) != Some(number) {
                    continue;
                }
                let texts: Vec<_> = parts.by_ref().take(rollup.per.len()).collect();
                let id = metric_id(rollup, *start, &texts);
                tell(rollup, expected.entry(id.clone()).or_default(), parts, *count);
                if !whole {
                    partly.insert(id);
                }
            }
        }
        let mut last: BTreeMap<String, &RowAt> = BTreeMap::new();
        for row in rows {
            if let Some(id) = metric_of(plan, row) {
                newest(&mut last, id, row);
            }
        }
        for (id, row) in last {
            let all = *range == (i64::MIN..i64::MAX);
            let recounted = expected.remove(&id);
            if partly.contains(&id) || (recounted.is_none() && !all) {
                continue;
            }
            done.metrics += 1;
            let recounted = Value::Object(recounted.unwrap_or_default());
            let published = row.row.get("metrics").cloned().unwrap_or_default();
            if published != recounted {
                done.differences.push(Difference { what: id, published, recounted });
            }
        }
        for (id, recounted) in expected.into_iter().filter(|(id, _)| !partly.contains(id)) {
            let (published, recounted) = (Value::Null, recounted.into());
            done.differences.push(Difference { what: id, published, recounted });
        }
    }

    /// The ids of the events in the last revision of the traced metric, in order.
    #[must_use]
    pub fn traced(&self, rows: &[RowAt]) -> Vec<&str> {
        let Recount { plan, traced, names, .. } = &self.0;
        let Some(metric) = traced else { return Vec::new() };
        let mut ids: Vec<&str> = Vec::new();
        for (key, row) in last_windows(plan, rows).iter().filter(|((kind, _), _)| *kind == 0) {
            // A contradicting event may belong to another metric than the counted one.
            let mut before = None;
            for seen in self.seen(*key, 0..=u128::MAX, &row.cut) {
                if before.replace(seen.event.id) == Some(seen.event.id)
                    || self.comes_late(seen, &row.cut)
                {
                    continue;
                }
                let paths = self.0.paths.value(seen.paths);
                if metrics_of(plan, paths, seen.window.1).any(|id| id == *metric) {
                    ids.extend(names.get(&seen.event.id).map(String::as_str));
                }
            }
        }
        ids.sort_unstable();
        ids
    }

    /// The windows of the second count, with the compared fields, as of all events.
    pub fn rows(&self) -> impl Iterator<Item = (String, Map<String, Value>)> {
        let mut all = Cut::default();
        for seen in &self.0.seen {
            all.include(seen.event.place.edge, seen.event.place.batch + 1);
        }
        let keys: BTreeSet<_> = self.0.seen.iter().map(|seen| seen.window).collect();
        keys.into_iter().map(move |key| {
            let mut row = self.window(key, &all).fields(self.0.plan, key);
            row.insert("window_start".into(), time_text(key.1).into());
            (self.0.plan.windows()[usize::from(key.0)].output.clone(), row)
        })
    }
}

/// The id of a metric's row by its keys. Rows of release 10ae1ea have ids in which a slash is not escaped.
fn metric_of(plan: &StreamPlan, RowAt { output, row, .. }: &RowAt) -> Option<String> {
    let rollup = plan.rollups().iter().find(|rollup| rollup.output == *output)?;
    let span = row.get("date").or_else(|| row.get("start"))?.as_str()?;
    let keys: Vec<_> = rollup.per.iter().map(|field| text(row, field.last())).collect();
    Some(with_keys(format!("{output}/{span}/"), &keys))
}

/// The last revision of each window.
fn last_windows<'r>(plan: &StreamPlan, rows: &'r [RowAt]) -> BTreeMap<WindowKey, &'r RowAt> {
    let mut last = BTreeMap::new();
    for row in rows {
        let kind = plan.windows().iter().position(|window| window.output == row.output);
        let start = parse_time(text(&row.row, "window_start"));
        if let (Some(kind), Some(start)) = (kind, start) {
            newest(&mut last, (kind as u16, start), row);
        }
    }
    last
}

/// Keeps the row with the larger cut.
fn newest<'r, K: Ord>(last: &mut BTreeMap<K, &'r RowAt>, key: K, row: &'r RowAt) {
    let known = last.entry(key).or_insert(row);
    if row.cut.contains(&known.cut) {
        *known = row;
    }
}

fn text<'r>(row: &'r Map<String, Value>, field: &str) -> &'r str {
    row.get(field).and_then(Value::as_str).unwrap_or_default()
}
