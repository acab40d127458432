//! A publisher's low watermark: the newest time of its valid events, less the disorder that it allows.

use std::sync::Arc;

use cortado_protocol::client::ClientError;
use cortado_stream::{SchemaSet, StreamPlan, is_valid};

use crate::publisher::events::Events;
use crate::publisher::schemas::blocking;

/// Follows the times of the valid events that a publisher sends.
#[derive(Clone, Debug)]
pub struct Watermark {
    plan: StreamPlan,
    disorder_ms: i64,
    newest_ms: i64,
}

impl Watermark {
    /// The watermark before the first event. An event may be `disorder_ms` older than earlier ones.
    #[must_use]
    pub fn new(plan: StreamPlan, disorder_ms: i64) -> Self {
        Self { plan, disorder_ms, newest_ms: i64::MIN }
    }

    /// Takes in a batch that is sent at `sent_at_ms`; returns its low watermark. Only events that are valid by
    /// `schemas` move it; without schemas, every claimed time does.
    pub fn after(&mut self, events: &Events, sent_at_ms: i64, schemas: Option<&SchemaSet>) -> i64 {
        let claims = events.lines().filter_map(|line| {
            let at_ms = line.claimed?.in_batch(sent_at_ms)?;
            (at_ms > self.newest_ms).then_some((at_ms, line.text))
        });
        let mut claims: Vec<_> = claims.collect();
        claims.sort_unstable_by_key(|(at_ms, _)| *at_ms);
        let counts = |line| schemas.is_none_or(|set| is_valid(&self.plan, set, sent_at_ms, line));
        // Usually the newest event is valid, and no other one has to be validated.
        if let Some((at_ms, _)) = claims.into_iter().rfind(|(_, line)| counts(line)) {
            self.newest_ms = at_ms;
        }
        self.low_ms()
    }

    /// Like [`Watermark::after`], for a caller on a thread of the runtime.
    pub(crate) async fn with(
        mut self,
        events: &Events,
        sent_at_ms: i64,
        schemas: &Arc<SchemaSet>,
    ) -> Result<Self, ClientError> {
        if !schemas.has_schemas() {
            self.after(events, sent_at_ms, Some(schemas));
            return Ok(self);
        }
        let (events, schemas) = (events.clone(), Arc::clone(schemas));
        blocking(move || {
            self.after(&events, sent_at_ms, Some(&schemas));
            self
        })
        .await
    }

    /// Takes back what is later than a time; returns the low watermark.
    pub(crate) fn limit(&mut self, latest_ms: i64) -> i64 {
        self.newest_ms = self.newest_ms.min(latest_ms);
        self.low_ms()
    }

    fn low_ms(&self) -> i64 {
        self.newest_ms.saturating_sub(self.disorder_ms)
    }
}

#[cfg(test)]
mod tests {
    use cortado_protocol::Rules;

    use super::*;
    use crate::publisher::events::Line;

    const PLAN: &str = "name = 's'\n[stream]\nid = 'i'\ntime = { field = 't', format = 'unix_ms' }\n\
                        [[windows]]\noutput = 'w'\nevery = '1s'\ngroup_by = ['g']";

    #[test]
    fn only_valid_events_move_the_watermark_unless_there_are_no_schemas() {
        let plan = StreamPlan::parse(PLAN).unwrap();
        let schemas = SchemaSet::compile(&plan, &[], Rules::NEWEST).unwrap();
        let mut events = Events::default();
        let lines = [
            r#"{"i":1,"t":5000}"#,
            r#"{"i":2,"t":9000000}"#,
            r#"{"t":7000}"#,
            r#"{"i":3,"t":4000}"#,
            "x",
        ];
        for line in lines {
            events.push(Line::new(&plan, Rules::NEWEST, line.as_bytes()));
        }
        let mut watermark = Watermark::new(plan.clone(), 100);
        assert_eq!(watermark.after(&Events::default(), 10_000, Some(&schemas)), i64::MIN);
        assert_eq!(watermark.after(&events, 10_000, Some(&schemas)), 4_900);
        assert_eq!(watermark.after(&Events::default(), 10_000, Some(&schemas)), 4_900);
        assert_eq!(Watermark::new(plan, 100).after(&events, 10_000, None), 8_999_900);
    }
}
