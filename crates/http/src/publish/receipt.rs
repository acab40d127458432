//! The answers to a post: for events that are durable, and for those that a strict request may not have.

use cortado_protocol::stream::Place;
use cortado_sdk::publisher::{Events, Stored};
use cortado_stream::StreamPlan;
use serde::Serialize;
use utoipa::ToSchema;

use crate::invalid::{Flaw, Invalid, flaws};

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
        for (position, flaw) in (0..).zip(flaws(plan, events, stored)) {
            self.received += 1;
            let Some(Flaw { kind, reason, path, is_too_late }) = flaw else {
                self.accepted += 1;
                continue;
            };
            self.too_late += usize::from(is_too_late);
            self.dead_count += 1;
            if self.dead.len() < LISTED {
                let id =
                    Place { position: stored.place.position + position, ..stored.place }.to_text();
                let (line, event) = (lines[self.received - 1], self.received);
                self.dead.push(NotValid { line, event, id, output: kind.output(), reason, path });
            }
        }
    }

    /// Whether all events count.
    pub(super) const fn is_clean(&self) -> bool {
        self.dead_count == 0
    }
}

/// Why a request was refused. If it is strict and has invalid events, it names them.
#[derive(Serialize, ToSchema)]
pub(crate) struct StrictProblem {
    /// What happened and what to do, as a sentence.
    error: String,
    /// How many events are not valid, or too late.
    #[schema(required = false)]
    invalid_count: usize,
    /// The first 100 of them.
    #[schema(required = false)]
    invalid: Vec<InvalidEvent>,
}

/// An event for which a strict request is refused.
#[derive(Serialize, ToSchema)]
pub(crate) struct InvalidEvent {
    /// The line of the request on which it begins, from 1.
    line: u64,
    /// Its number among the events of the request, from 1.
    event: usize,
    /// Why it would not count.
    reason: String,
    /// Where in the event the reason is: a JSON Pointer (RFC 6901), or nothing.
    path: String,
}

impl StrictProblem {
    /// `lines` has the line of each event.
    pub(super) fn of(invalid: Invalid, lines: &[u64]) -> Self {
        let event = |(at, Flaw { reason, path, .. }): (usize, Flaw)| InvalidEvent {
            line: lines[at],
            event: at + 1,
            reason,
            path,
        };
        Self {
            error: invalid.message(),
            invalid_count: invalid.count,
            invalid: invalid.listed.into_iter().map(event).collect(),
        }
    }
}
