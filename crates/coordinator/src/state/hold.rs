//! A backfill sends old events in any order, so no window is retired until the backfill has ended.
//!
//! The hold follows from the job log and the batches, so each coordinator finds it again. A new coordinator counts a
//! publisher's silence from its own start, which can only lengthen the hold.

use std::collections::BTreeSet;
use std::time::Duration;

use cortado_core::coordinator::StreamLog;
use cortado_protocol::stream::{Publisher, RetirementHold};
use cortado_stream::StreamPlan;

use super::State;

/// A backfill is given up after so many times the silence after which it may be sealed: by default, after an hour.
const SEALS: u32 = 6;

impl State {
    /// The unfinished backfills that have not been silent for long.
    pub(crate) fn retirement_hold(
        &self,
        log: &StreamLog,
        plan: &StreamPlan,
        now: Duration,
    ) -> Option<RetirementHold> {
        plan.retention_ms()?;
        let patience =
            Duration::from_millis(plan.seal_ms().max(plan.idle_ms()).unsigned_abs()) * SEALS;
        let (mut names, mut longest) = (BTreeSet::new(), Duration::ZERO);
        let backfills = self.publishers(log).filter(|publisher| publisher.backfill);
        for publisher in backfills.filter(|publisher| !publisher.edge().is_outbox()) {
            let heard_at =
                self.sources.get(&publisher.edge()).map_or(now, |source| source.heard_at);
            let left = (heard_at + patience).saturating_sub(now);
            if !left.is_zero() && self.may_send_more(log, publisher) {
                names.insert(publisher.name.clone());
                longest = longest.max(left);
            }
        }
        let (publishers, left_ms) = (Vec::from_iter(names), longest.as_millis() as u64);
        (!publishers.is_empty()).then(|| RetirementHold { publishers, left_ms, views: Vec::new() })
    }

    /// Forgets which windows the next retirement waits for. A backfill adds others.
    pub(crate) fn postpone_retirement(&mut self) {
        self.due = None;
    }

    /// Only a last batch with the greatest watermark says that the input is complete. After a seal or any other end,
    /// the next generation has the rest.
    fn may_send_more(&self, log: &StreamLog, publisher: &Publisher) -> bool {
        let ended = self.sources.get(&publisher.edge()).filter(|source| source.ended);
        ended.is_none_or(|source| {
            !publisher.edge().is_statement()
                && source.watermark_ms != Some(i64::MAX)
                && log.newest_of(&publisher.name) == Some(publisher)
        })
    }
}
