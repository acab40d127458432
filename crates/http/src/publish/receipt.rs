//! The answers to a post: for events that are durable, and for those that a strict request may not have.

use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use cortado_sdk::publisher::{Flaw, Invalid, Verdict};
use serde::Serialize;
use utoipa::ToSchema;

use crate::answer::{Answer, refusal};

/// What became of the events of a request.
#[derive(Serialize, ToSchema)]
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
    /// The answer with a verdict. `lines` has the line of each event of the request.
    pub(super) fn answer(verdict: Verdict, lines: &[u64]) -> Response {
        let error = verdict.refusal();
        let Verdict { first, received, accepted, dead_count, too_late, dead } = verdict;
        let (publisher, batch) = first.map(|(name, place)| (name, place.batch)).unwrap_or_default();
        let dead = Vec::from_iter(dead.into_iter().map(
            |(at, letter, Flaw { kind, reason, path, .. })| {
                let (line, id) = (lines[at], letter.to_text());
                NotValid { line, event: at + 1, id, output: kind.output(), reason, path }
            },
        ));
        let receipt =
            Self { error, publisher, batch, received, accepted, dead_count, too_late, dead };
        match receipt.error {
            None => Answer::json(&receipt).to(&HeaderMap::new()),
            Some(_) => refusal(StatusCode::UNPROCESSABLE_ENTITY, &receipt),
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
