//! Holds back the events of a stream that is suspended, or has used up its memory or its quota.

use std::time::Duration;

use cortado_core::coordinator::{Facts, StreamLog};
use cortado_engine::mebi;
use cortado_protocol::stream::StallCause;
use cortado_stream::StreamPlan;

use super::state::State;

/// Whether a stream takes events.
pub(super) struct Gate {
    /// Bytes of memory that the stream took at the last count, and how many it may take.
    pub(super) bytes: usize,
    pub(super) share: usize,
    /// Why the stream takes no events, if it takes none.
    pub(super) held: Option<Held>,
}

/// Why a stream takes no events.
pub(super) struct Held {
    pub(super) cause: StallCause,
    /// The details and what to do, as a sentence.
    pub(super) why: String,
    pub(super) since: Duration,
}

impl Held {
    /// What senders are told.
    pub(super) fn refusal(&self) -> String {
        format!("the stream takes no events: {}", self.why)
    }
}

impl Default for Gate {
    fn default() -> Self {
        Self { bytes: 0, share: usize::MAX, held: None }
    }
}

impl Gate {
    /// Finds out whether the stream takes events. `suspension` says why it is suspended, if it is.
    pub(super) fn update(
        &mut self,
        facts: &Facts,
        log: &StreamLog,
        plan: &StreamPlan,
        state: &State,
        suspension: Option<String>,
    ) {
        let full =
            || Some((StallCause::Full, self.lacks_room(facts, log, plan, state.kept_bytes())?));
        let now = suspension.map(|why| (StallCause::Suspended, why)).or_else(full);
        let before = self.held.take();
        self.held = now.map(|(cause, why)| {
            let since = before.filter(|before| before.cause == cause).map(|before| before.since);
            let since = since.unwrap_or_else(|| {
                tracing::warn!(cause = cause.name(), why, "the stream takes no events");
                facts.now
            });
            Held { cause, why, since }
        });
    }

    fn lacks_room(
        &self,
        facts: &Facts,
        log: &StreamLog,
        plan: &StreamPlan,
        kept: u64,
    ) -> Option<String> {
        if self.bytes > self.share {
            return Some(format!(
                "its windows take {} of memory at {}, and it may have {}: raise memory_mib of the nodes, or \
                 start a stream with a shorter retention or fewer keys",
                mebi(self.bytes),
                facts.config.node,
                mebi(self.share)
            ));
        }
        if let Some(quota) = log.quota_bytes(plan).filter(|quota| kept > *quota) {
            let advice = match plan.has_columns() {
                true => "raise that with ALTER STREAM … SET (quota_bytes = …)",
                false => "start a stream with a greater quota, or with a retention_bytes below it",
            };
            return Some(format!(
                "it keeps more than the {quota} bytes of events that its quota_bytes allows: {advice}"
            ));
        }
        let quota = facts.config.streams.quota?;
        (kept > quota).then(|| {
            format!(
                "it keeps more than the {} MiB of events that stream_quota_mib allows: raise that on the \
                 nodes, or start a stream whose retention_bytes is below it",
                quota >> 20
            )
        })
    }
}
