//! The status of a stream, for clients.

use std::time::Duration;

use cortado_core::Located;
use cortado_core::coordinator::{Facts, JobLog, StreamLog};
use cortado_protocol::entry::Entry;
use cortado_protocol::limits::RESULT_NUMBERS;
use cortado_protocol::stream::{
    EndedStatus, Lateness, Publisher, PublisherStatus, Stall, StallCause, StreamStatus,
};
use cortado_protocol::{Coverage, Edge, EntryKey, JobId, SlotSet, content_hash};

use super::gate::Held;
use super::reading;
use super::stream::{Step, Stream};
use crate::slot_round::SlotRound;

/// Time without an advance after which a stream with work to do is stalled.
const STALLED_AFTER: Duration = Duration::from_secs(10);
/// The same for a retirement that was begun.
const RETIRED_WITHIN: Duration = Duration::from_secs(30);

/// The status of a stream that this node coordinates.
pub(super) fn live_status(
    facts: &Facts,
    job: JobId,
    (log, stream): (&JobLog, &Stream),
) -> StreamStatus {
    let status = status_of(facts, job, (log, stream));
    let dispute = stream.comparison.undecided(facts, job);
    let waits_for = dispute.as_ref().map(|dispute| dispute.why.clone());
    let waits_for = waits_for.or_else(|| self::waits_for(facts, (log, stream), &status));
    let stall =
        dispute.or_else(|| stall(facts, (log.stream(), stream), &status, waits_for.as_deref()));
    let mut hold = stream.state.retirement_hold(log.stream(), &stream.plan, facts.now);
    let views = stream.holding_views(facts, log.stream(), i64::MAX);
    if !views.is_empty() && stream.plan.retention_ms().is_some() {
        hold.get_or_insert_default().views = views;
    }
    let unlettered = status.publishers.iter().filter_map(|source| {
        let edge = source.publisher.edge();
        let end = source.sealed.as_ref().map_or(source.prefix, |seal| seal.end);
        Some((edge, stream.state.dead_published_of(edge))).filter(|(_, first)| *first < end)
    });
    let lateness = Some(Lateness {
        hold,
        too_late: stream.state.too_late_by_edge(),
        unlettered: unlettered.collect(),
        deleted: stream.state.statements().deleted,
        repeats: stream.state.statements().repeats,
        digests: stream.state.compacted().digests.clone(),
    });
    StreamStatus { coordinator: Some(facts.config.node), waits_for, stall, lateness, ..status }
}

/// Why a stream does not advance, if it does not. `waits_for` is what it waits for now.
fn stall(
    facts: &Facts,
    (log, stream): (&StreamLog, &Stream),
    status: &StreamStatus,
    waits_for: Option<&str>,
) -> Option<Stall> {
    let stall = |cause, since: Duration, why: &str| {
        let for_ms = facts.now.saturating_sub(since).as_millis() as u64;
        Some(Stall { cause, for_ms, why: why.to_owned() })
    };
    if let Some(Held { cause, why, since }) = stream.gate.held.as_ref() {
        return stall(*cause, *since, why);
    }
    if facts.now >= stream.advanced_at + STALLED_AFTER {
        let why = waits_for.unwrap_or("makes a large round");
        return stall(StallCause::Publishing, stream.advanced_at, why);
    }
    let sealing = stream.sealing.iter().filter(|sealing| !sealing.poll.is_enough(facts));
    if let Some(age) =
        sealing.map(|sealing| sealing.poll.age(facts)).find(|age| *age >= STALLED_AFTER)
    {
        let why =
            waits_for.unwrap_or("a publisher is gone, and members have not said what counts of it");
        return stall(StallCause::Publishing, facts.now.saturating_sub(age), why);
    }
    let limit_ms = stream.plan.idle_ms().unsigned_abs() + STALLED_AFTER.as_millis() as u64;
    let holds =
        |source: &&PublisherStatus| !(source.ended || source.idle || source.publisher.backfill);
    let lowest = status.publishers.iter().filter(holds).min_by_key(|source| source.watermark_ms);
    if let Some(source) =
        lowest.filter(|source| source.still_ms >= limit_ms && status.open_windows > 0)
    {
        let name = &source.publisher.name;
        let why =
            format!("{name} sends events, and none is later than those before: check its clock");
        return Some(Stall { cause: StallCause::Watermark, for_ms: source.still_ms, why });
    }
    let is_due = stream.retiring.is_some() || stream.waits_to_retire(facts, log);
    let is_overdue = is_due && facts.now >= stream.retired_at + RETIRED_WITHIN;
    let why = waits_for.unwrap_or("waits for outputs that other members hold");
    stall(StallCause::Retirement, stream.retired_at, why).filter(|_| is_overdue)
}

/// The status of a stream, without its coordinator and without what it waits for.
fn status_of(facts: &Facts, job: JobId, (log, stream): (&JobLog, &Stream)) -> StreamStatus {
    let mut publishers: Vec<_> = stream.state.publishers(log.stream()).collect();
    publishers.sort_by_key(|publisher| (&publisher.name, publisher.generation));
    let (waiting, newest_ms) = (stream.state.index.waiting(), stream.state.newest_ms(log.stream()));
    let describe = |publisher: &&Publisher| {
        let read = waiting.get(&publisher.edge()).map_or(0, Coverage::count);
        publisher_status(facts, job, (log.stream(), stream), (*publisher, read), newest_ms)
    };
    let (open_windows, closed_windows) = stream.state.window_counts(&stream.plan);
    StreamStatus {
        schema_set: log.stream().newest_set(),
        stopping: log.stream().stopping,
        publishers: publishers.iter().map(describe).collect(),
        watermark_ms: stream.state.watermark(log.stream(), &stream.plan, facts.now),
        events: stream.state.counts(),
        open_windows,
        closed_windows,
        published: stream.state.manifest().map_or(stream.state.rows, |manifest| manifest.rows),
        lag_ms: stream.state.index.lag_ms(),
        retired: stream.state.retirement(&stream.plan),
        generation: facts.retention.generation(job),
        kept_bytes: stream.plan.retention_ms().map_or(0, |_| stream.state.kept_bytes()),
        webhooks: stream.deliveries.status(),
        ..StreamStatus::default()
    }
}

/// The summaries that this node holds of a stream that has ended.
pub(super) fn summaries(facts: &Facts, job: JobId) -> Vec<Located> {
    let all = (Edge::RESULT, Coverage::range(0, RESULT_NUMBERS));
    facts.located(job, [&all].into_iter(), SlotSet::META)
}

/// The last status of a stream.
///
/// Two coordinators that end it write the same bytes as a rule, but not always: one may have sealed a publisher
/// whose last batch the other one had read. So the entry's number is a hash of its bytes, and a second summary is
/// stored beside the first.
pub(super) fn summary(facts: &Facts, job: JobId, (log, stream): (&JobLog, &Stream)) -> Entry {
    let status = status_of(facts, job, (log, stream));
    // The number of revisions depends on the coordinators.
    let (ended, published, kept_bytes) = (true, status.closed_windows, 0);
    // Promises differ between nodes, and no publisher can be opened any more.
    let generation = 0;
    let mut status = StreamStatus { ended, published, kept_bytes, generation, ..status };
    for publisher in &mut status.publishers {
        (publisher.idle, publisher.refused) = (false, None);
        (publisher.waiting, publisher.still_ms, publisher.late_ms) = (0, 0, 0);
    }
    (status.lag_ms, status.webhooks) = (None, Vec::new());
    let ended = EndedStatus { status, deleted: stream.state.statements().deleted };
    let bytes = serde_json::to_vec_pretty(&ended).unwrap_or_default();
    let number = content_hash(&bytes) % RESULT_NUMBERS;
    Entry::meta(EntryKey { job, edge: Edge::RESULT, number }, bytes.into())
}

fn publisher_status(
    facts: &Facts,
    job: JobId,
    (log, stream): (&StreamLog, &Stream),
    (publisher, waiting): (&Publisher, u64),
    newest_ms: Option<i64>,
) -> PublisherStatus {
    let edge = publisher.edge();
    let source = stream.state.sources.get(&edge);
    let (prefix, beyond_gap) = reading::beyond_gap(facts, job, edge);
    PublisherStatus {
        publisher: publisher.clone(),
        prefix,
        beyond_gap,
        watermark_ms: source.and_then(|source| source.watermark_ms),
        events: source.map_or(0, |source| source.received),
        dead: source.map_or(0, |source| source.dead),
        ended: stream.state.has_ended(publisher),
        idle: source.is_some_and(|source| source.is_idle(&stream.plan, facts.now, newest_ms)),
        sealed: log.seals.get(&edge).cloned(),
        waiting: waiting + prefix.saturating_sub(stream.state.read_of(edge)),
        still_ms: source.map_or(0, |source| source.still_for(facts.now).as_millis() as u64),
        late_ms: source.map_or(0, |source| source.late_ms(publisher, (facts.now, facts.wall_ms))),
        refused: stream.refusals.of(facts.now, edge),
    }
}

/// A sentence that says what the stream waits for.
fn waits_for(
    facts: &Facts,
    (log, stream): (&JobLog, &Stream),
    status: &StreamStatus,
) -> Option<String> {
    let wait = |what: &str| format!("waits for {what}");
    if let Err(reason) = facts.replicas_suffice() {
        return Some(reason.to_string());
    }
    if let Some(held) = stream.gate.held.as_ref() {
        return Some(held.why.clone());
    }
    if log.stream().schemas.is_empty() {
        return Some(wait("a schema set: cortado events reload"));
    }
    if let Some(trouble) = &stream.trouble {
        return Some(format!("a round could not be published: {trouble}"));
    }
    let is_sealing = stream.sealing.as_ref().is_some_and(|own| !own.poll.is_enough(facts));
    if is_sealing && let Some(nodes) = names(facts.unreached()) {
        return Some(format!(
            "a publisher is gone, and what counts of it is known once {nodes} are there: start them, or \
             cortado forget"
        ));
    }
    let named = |publisher: &PublisherStatus| publisher.publisher.name.clone();
    if stream.may_miss_retirement(facts) {
        let why = "publishes nothing while a refill waits for absent members: see `cortado nodes`";
        return Some(why.to_owned());
    }
    if stream.comparison.lacks_witnesses(facts) {
        return Some(wait("members that compare their copies: see `cortado nodes`"));
    }
    // A publisher that is not silent still sends what is missing.
    let has_gap = |source: &&PublisherStatus| {
        source.beyond_gap > 0 && source.idle && !source.publisher.edge().is_statement()
    };
    let gaps = status.publishers.iter().filter(has_gap);
    if let Some(gaps) = names(gaps.map(named)) {
        return Some(wait(&format!(
            "missing batches of {gaps}: start it again under its name, with the same options"
        )));
    }
    let few = |publisher: &&PublisherStatus| {
        stream.committed.is_overdue(publisher.publisher.edge()) && !publisher.ended
    };
    if let Some(few) = names(status.publishers.iter().filter(few).map(named)) {
        return Some(wait(&format!("batches of {few} to be on enough disks")));
    }
    let open = status.publishers.iter().filter(|publisher| !publisher.ended);
    if log.stream().stopping
        && let Some(open) = names(open.map(named))
    {
        return Some(format!("is to end, and waits for the publishers {open}"));
    }
    let waiting = status.webhooks.iter().find(|hook| hook.waiting > 0);
    if let Some(hook) = waiting.filter(|_| log.stream().stopping) {
        let (rows, webhook) = (hook.waiting, &hook.webhook);
        let why = hook.error.as_ref().map_or_default(|error| format!(" ({error})"));
        return Some(format!("is to end, and delivers {rows} rows to {webhook}{why}"));
    }
    if log.stream().stopping && facts.misses_too_many() {
        return Some("is to end, and waits: too many members are away".to_owned());
    }
    let retiring = stream.retiring.as_ref().filter(|retiring| !retiring.poll.is_enough(facts));
    let open = retiring.map(|retiring| retiring.poll.open(facts)).unwrap_or_default();
    let waits = stream.waits_to_retire(facts, log.stream());
    if let Some(nodes) = names(facts.unreached().filter(|node| waits || open.contains(node))) {
        return Some(format!(
            "keeps what is older than its time of retention until {nodes} agree: start them, or cortado forget"
        ));
    }
    if waits && facts.passed_ms().is_none() {
        return Some("keeps what is older than its time of retention until the clocks of most nodes agree: set them right".to_owned());
    }
    let for_slots = |round: &SlotRound| wait(&format!("{} slots", round.open.len()));
    match &stream.step {
        Step::Fold { slots, .. } => Some(for_slots(slots)),
        Step::Write { .. } | Step::Record { .. } | Step::Store { .. } => {
            Some("writes what it publishes to the replicas".to_owned())
        }
        _ => stream.next_fold().filter(|next| !next.is_ready()).map(|next| for_slots(&next.round)),
    }
}

/// The names of nodes or publishers, if there are any.
fn names(all: impl Iterator<Item = impl ToString>) -> Option<String> {
    let names: Vec<_> = all.map(|name| name.to_string()).collect();
    (!names.is_empty()).then(|| names.join(", "))
}
