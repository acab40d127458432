//! The answers to a post: for events that are durable, and for those that a strict request may not have.

use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use cortado_protocol::stream::Place;
use cortado_sdk::publisher::{Events, Stored};
use cortado_stream::StreamPlan;
use serde::Serialize;
use utoipa::ToSchema;

use crate::answer::{Answer, refusal};
use crate::invalid::{self, Flaw, Invalid, flaws, sentence};

/// Most dead letters that a receipt lists.
const LISTED: usize = 4_096;

/// What became of the events of a request.
#[derive(Default, Serialize, ToSchema)]
pub(crate) struct Receipt {
    /// If an event does not count: what happened and what to do, as a sentence.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    error: Option<String>,
    /// The publisher of these events, as in the stream's status and in dead letters.
    publisher: String,
    /// Their batch; the first one if they fill several.
    batch: u64,
    /// Events of the request, valid or not.
    received: usize,
    /// How many of them are stored, valid and in time. Whether one is a copy of another event, its window says.
    accepted: usize,
    /// How many are dead letters.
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
    /// The receipt for the batches of a request. `lines` has the line of each event of the request, and `place` says
    /// which of these each event of the batches is.
    pub(super) fn of<'b>(
        plan: &StreamPlan,
        batches: impl Iterator<Item = (&'b Events, &'b Stored)>,
        lines: &[u64],
        place: impl Fn(usize) -> usize,
    ) -> Self {
        let mut places = (0..).map(place);
        let mut receipt = Self { received: lines.len(), ..Self::default() };
        for (number, (events, stored)) in batches.enumerate() {
            if number == 0 {
                (receipt.publisher, receipt.batch) = (stored.publisher.clone(), stored.place.batch);
            }
            let flaws = (stored.place.position..).zip(flaws(plan, events, stored));
            for ((position, flaw), at) in flaws.zip(&mut places) {
                match flaw {
                    Some(flaw) => {
                        receipt.add(flaw, Place { position, ..stored.place }, lines[at], at)
                    }
                    None => receipt.accepted += 1,
                }
            }
        }
        receipt
    }

    fn add(
        &mut self,
        Flaw { kind, reason, path, is_too_late }: Flaw,
        letter: Place,
        line: u64,
        at: usize,
    ) {
        self.too_late += usize::from(is_too_late);
        self.dead_count += 1;
        if self.dead.len() < LISTED {
            let (id, event) = (letter.to_text(), at + 1);
            self.dead.push(NotValid { line, event, id, output: kind.output(), reason, path });
        }
    }

    /// Whether all events count, or so many are dead letters.
    pub(super) const fn is_as_foreseen(&self, dead: usize) -> bool {
        self.accepted == self.received || self.dead_count == dead
    }

    /// The first dead letters, by their places in the request.
    pub(super) fn flaws(&self) -> impl Iterator<Item = (usize, Flaw)> {
        self.dead.iter().take(invalid::LISTED).map(|NotValid { event, reason, path, .. }| {
            (event - 1, Flaw { path: path.clone(), ..Flaw::new(reason) })
        })
    }

    /// What its sender is told, unless all events count.
    pub(super) fn refusal(&self) -> Option<String> {
        let NotValid { event, reason, path, .. } = self.dead.first()?;
        let first = sentence((self.dead_count, self.received), *event, reason, path);
        let others = match self.received - self.dead_count {
            0 => "",
            _ if self.accepted > 0 => "; the other events count",
            _ => {
                "; the other events have no ids of their own, so this attempt has not stored them: post them again, unless an earlier attempt may have"
            }
        };
        Some(format!("{first}; the dead letters keep that{others}"))
    }

    /// It is a success only if all events count.
    pub(super) fn answer(self) -> Response {
        match self.refusal() {
            None => Answer::json(&self).to(&HeaderMap::new()),
            error => refusal(StatusCode::UNPROCESSABLE_ENTITY, &Self { error, ..self }),
        }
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
            invalid_count: invalid.places.len(),
            invalid: invalid.listed.into_iter().map(event).collect(),
        }
    }
}
