//! The answer to a request whose events are durable.

use cortado_protocol::stream::Place;
use cortado_sdk::publisher::{Events, Stored};
use cortado_stream::{Kind, StreamPlan, TOO_LATE, dead_letters};
use serde::Serialize;
use utoipa::ToSchema;

/// Most dead letters that a receipt lists.
const LISTED: usize = 4_096;

/// What became of the events of a request.
#[derive(Default, Serialize, ToSchema)]
pub(crate) struct Receipt {
    /// The publisher of these events, as in the stream's status and in dead letters.
    publisher: String,
    /// Their batch; the first one if they fill several.
    batch: u64,
    /// Events of the request, valid or not.
    received: usize,
    /// How many of them are valid and in time. Whether one is a copy of another event, its window says.
    accepted: usize,
    /// How many are not: they are dead letters.
    dead_count: usize,
    /// How many of the dead letters are valid, but came after their window was retired.
    too_late: usize,
    /// The first 4,096 dead letters.
    dead: Vec<NotValid>,
}

/// An event that does not count.
#[derive(Serialize, ToSchema)]
pub(crate) struct NotValid {
    /// The line of the request on which it begins, from 1.
    line: u64,
    /// Its number among the events of the request, from 1.
    event: usize,
    /// The id of the dead letter.
    id: String,
    /// The output that has it.
    output: &'static str,
    /// Why it is not counted.
    reason: String,
    /// Where in the event the reason is: a JSON Pointer (RFC 6901), or nothing.
    path: String,
}

impl Receipt {
    /// The receipt for the batches of a request. `lines` has the line of each event.
    pub(super) fn of<'b>(
        plan: &StreamPlan,
        batches: impl Iterator<Item = (&'b Events, &'b Stored)>,
        lines: &[u64],
    ) -> Self {
        let mut receipt = Self::default();
        for (events, stored) in batches {
            if receipt.received == 0 {
                (receipt.publisher, receipt.batch) = (stored.publisher.clone(), stored.place.batch);
            }
            receipt.add(plan, events, stored, lines);
        }
        receipt
    }

    fn add(&mut self, plan: &StreamPlan, events: &Events, stored: &Stored, lines: &[u64]) {
        // Repeats the mapper's check, which depends on nothing else.
        let invalid = match stored.is_all_valid {
            true => Vec::new(),
            false => dead_letters(plan, &stored.schemas, stored.sent_at_ms, events.payload()),
        };
        let mut invalid = invalid.into_iter().peekable();
        for (position, event) in (0..).zip(events.lines()) {
            self.received += 1;
            let (kind, reason, path) = match invalid.next_if(|letter| letter.position == position) {
                Some(letter) => (letter.kind, letter.reason, letter.path),
                None if stored.is_too_late(plan, &event) => {
                    self.too_late += 1;
                    (Kind::Validation, TOO_LATE.to_owned(), String::new())
                }
                None => {
                    self.accepted += 1;
                    continue;
                }
            };
            self.dead_count += 1;
            if self.dead.len() < LISTED {
                let id =
                    Place { position: stored.place.position + position, ..stored.place }.to_text();
                let (line, event) = (lines[self.received - 1], self.received);
                self.dead.push(NotValid { line, event, id, output: kind.output(), reason, path });
            }
        }
    }
}
