//! What a coordinator knows of one publisher, and whether windows wait for it.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_core::coordinator::Brief;
use cortado_protocol::Coverage;
use cortado_protocol::stream::Publisher;
use cortado_stream::StreamPlan;
use cortado_stream::compaction::Sent;

use crate::age::Age;

/// The state of one edge.
#[derive(Debug, Default)]
pub(crate) struct Source {
    /// The name of its publisher, once a batch was read.
    pub(super) name: String,
    /// Batches whose summaries were read: a gap-free prefix.
    pub(crate) read: u64,
    /// The highest low watermark among them.
    pub(crate) watermark_ms: Option<i64>,
    /// Whether the last of them is the edge's last one.
    pub(crate) ended: bool,
    /// Like `watermark_ms`, but no later than an event may be, and without the mark of the last batch.
    pub(super) reached_ms: Option<i64>,
    /// The end of the newest window with a valid event, of the shortest kind.
    pub(super) newest_ms: Option<i64>,
    pub(crate) received: u64,
    pub(crate) dead: u64,
    /// Their events that came too late; `None` if a checkpoint may include some that were not counted here.
    pub(super) too_late: Option<u64>,
    /// When the last of them was read.
    pub(crate) heard_at: Duration,
    /// When the last one was read that had more than dead letters.
    active_at: Duration,
    /// When its low watermark last grew.
    grown_at: Duration,
    /// The publisher's clock when the last of them was sent, in milliseconds since the Unix epoch.
    pub(super) sent_at_ms: i64,
    /// No event of these batches is later, in milliseconds since the Unix epoch.
    pub(super) until_ms: i64,
    /// The batches that name each schema set.
    pub(super) sets: BTreeMap<u32, Coverage>,
    /// Those batches of an outbox that do not end their commits.
    pub(super) continued: Coverage,
    /// How old its batches are.
    pub(super) age: Age,
}

impl Source {
    pub(super) fn new(now: Duration) -> Self {
        Self {
            too_late: Some(0),
            heard_at: now,
            active_at: now,
            grown_at: now,
            sent_at_ms: i64::MAX,
            until_ms: i64::MIN,
            ..Self::default()
        }
    }

    /// Adds the summary of the next batch.
    pub(super) fn take(&mut self, now: Duration, plan: &StreamPlan, brief: &Brief) {
        let Brief { low_watermark_ms, sent_at_ms, last, received, dead, .. } = *brief;
        let batches = brief.number + 1 - self.read;
        self.read += batches;
        self.sets.entry(brief.schema_set).or_default().insert(brief.number);
        self.ended = last;
        if brief.edge.is_outbox() && low_watermark_ms == i64::MIN {
            self.continued =
                self.continued.minus(&Coverage::range(0, self.age.floor.saturating_sub(1)));
            self.continued.insert(brief.number);
        }
        self.received += received;
        self.dead += dead;
        (self.heard_at, self.sent_at_ms) = (now, sent_at_ms);
        self.name.clone_from(&brief.publisher);
        if dead == 0 || received > dead {
            self.active_at = now;
        }
        let kinds = brief.windows.chunk_by(|a, b| a.key.0 == b.key.0);
        let ends =
            kinds.filter_map(|of_kind| of_kind.iter().map(|count| plan.end_of(count.key)).max());
        let had_valid_event = self.newest_ms.is_some();
        self.newest_ms = self.newest_ms.max(ends.min());
        let before_ms = self.watermark_ms;
        if last {
            self.watermark_ms = self.watermark_ms.max(Some(low_watermark_ms));
        } else {
            // A later event would be a dead letter, so a later watermark has no meaning. A statement names its newest
            // event, which must not retire the present.
            let ahead_ms = if brief.edge.is_statement() { 0 } else { plan.future_ms() };
            let latest_ms = sent_at_ms.saturating_add(ahead_ms);
            let promised = Some(low_watermark_ms.min(latest_ms));
            // A publisher may have taken its promise from the time in a dead letter.
            let promised = if self.dead > 0 { promised.min(self.newest_ms) } else { promised };
            self.reached_ms = self.reached_ms.max(promised);
            self.watermark_ms = self.watermark_ms.max(self.reached_ms);
        }
        if self.watermark_ms > before_ms {
            self.grown_at = now;
        }
        let ends = brief.windows.iter().map(|count| plan.end_of(count.key));
        let until_ms = ends.max().max(self.reached_ms).unwrap_or(i64::MIN);
        self.until_ms = self.until_ms.max(until_ms);
        // Dead letters are as old as the valid events before them. Without any, they age from their arrival,
        // or from the first valid events if those are older: no later batch could go before them.
        let arrival_ms = (dead > 0 && self.newest_ms.is_none()).then_some(sent_at_ms);
        let until_ms = arrival_ms.or(self.newest_ms).unwrap_or(i64::MIN).max(until_ms);
        let held = Sent { rows: received, dead, bytes: brief.bytes };
        let step_ms = plan.retention_step_ms().unwrap_or(i64::MAX);
        if !had_valid_event && self.newest_ms.is_some() {
            self.age.cap(step_ms, until_ms);
        }
        self.age.add(step_ms, until_ms, batches, held);
    }

    /// Whether windows do not wait for the publisher. For the plan's `idle` it has sent no valid event, or its
    /// watermark has stood still while others are in later windows. `newest_ms` is the end of the newest of these.
    pub(crate) fn is_idle(&self, plan: &StreamPlan, now: Duration, newest_ms: Option<i64>) -> bool {
        let idle = Duration::from_millis(plan.idle_ms().unsigned_abs());
        let is_left_behind = now >= self.grown_at + idle && self.newest_ms < newest_ms;
        !self.ended && (now >= self.active_at + idle || is_left_behind)
    }

    /// About what the publisher's clock shows now, if a batch was read.
    pub(super) fn clock_ms(&self, now: Duration) -> Option<i64> {
        let silent_ms = now.saturating_sub(self.heard_at).as_millis() as i64;
        (self.sent_at_ms < i64::MAX).then(|| self.sent_at_ms.saturating_add(silent_ms))
    }

    /// Whether its batches can be made again. These all name the time at which the publisher was opened.
    pub(crate) fn is_of_file(&self, publisher: &Publisher) -> bool {
        self.sent_at_ms == publisher.opened_ms
    }

    /// How long its low watermark has stood still.
    pub(crate) fn still_for(&self, now: Duration) -> Duration {
        now.saturating_sub(self.grown_at)
    }

    /// How long after it was sent the last batch was read, in milliseconds. The clock is also given as the
    /// time since the Unix epoch.
    pub(crate) fn late_ms(&self, publisher: &Publisher, (now, wall_ms): (Duration, u64)) -> u64 {
        if self.is_of_file(publisher) {
            return 0;
        }
        let read_ms = wall_ms.saturating_sub(now.saturating_sub(self.heard_at).as_millis() as u64);
        u64::try_from((read_ms as i64).saturating_sub(self.sent_at_ms)).unwrap_or_default()
    }
}
