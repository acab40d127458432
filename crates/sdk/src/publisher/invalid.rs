//! The events of a request that do not count, and why.

use cortado_stream::{Kind, StreamPlan, TOO_LATE, dead_letters};

use crate::publisher::events::Events;
use crate::publisher::live::Stored;

/// Most invalid events that a refusal lists.
pub(super) const LISTED: usize = 100;

/// Why an event does not count.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flaw {
    /// The output that has its dead letter.
    pub kind: Kind,
    /// What is wrong.
    pub reason: String,
    /// Where in the event the reason is: a JSON Pointer (RFC 6901), or nothing.
    pub path: String,
    /// Whether the event is valid, but its window is retired.
    pub is_too_late: bool,
}

impl Flaw {
    /// A flaw of the whole event.
    pub fn new(reason: impl Into<String>) -> Self {
        Self {
            kind: Kind::Validation,
            reason: reason.into(),
            path: String::new(),
            is_too_late: false,
        }
    }

    /// A flaw of a top-level field.
    pub fn at(key: &str, reason: impl Into<String>) -> Self {
        Self {
            path: format!("/{}", key.replace('~', "~0").replace('/', "~1")),
            ..Self::new(reason)
        }
    }

    /// The keys of its path.
    pub fn keys(&self) -> impl Iterator<Item = String> {
        self.path.split('/').skip(1).map(|key| key.replace("~1", "/").replace("~0", "~"))
    }
}

/// For each event of a batch its flaw, if it has one.
pub(super) fn flaws<'b>(
    plan: &'b StreamPlan,
    events: &'b Events,
    stored: &'b Stored,
) -> impl Iterator<Item = Option<Flaw>> + 'b {
    // The mapper's check, which depends on nothing else.
    let letters = match stored.is_all_valid {
        true => Vec::new(),
        false => dead_letters(plan, &stored.schemas, stored.sent_at_ms, events.payload()),
    };
    let mut letters = letters.into_iter().peekable();
    (0..).zip(events.lines()).map(move |(position, event)| {
        match letters.next_if(|letter| letter.position == position) {
            Some(letter) => {
                Some(Flaw { kind: letter.kind, path: letter.path, ..Flaw::new(letter.reason) })
            }
            None => stored
                .is_too_late(plan, &event)
                .then(|| Flaw { is_too_late: true, ..Flaw::new(TOO_LATE) }),
        }
    })
}

/// The invalid events for which a request is refused.
#[derive(Clone, Debug, Default)]
pub struct Invalid {
    /// The events of the request, valid or not.
    pub received: usize,
    /// The places of those that are not valid, from 0.
    pub places: Vec<usize>,
    /// The first ones, with their places.
    pub listed: Vec<(usize, Flaw)>,
}

impl Invalid {
    /// Those among some batches, if these are stored on the same terms.
    pub(super) fn among(plan: &StreamPlan, batches: &[Events], terms: &Stored) -> Self {
        batches.iter().flat_map(|events| flaws(plan, events, terms)).collect()
    }

    /// A sentence about the first one.
    pub fn message(&self) -> String {
        let Some((at, Flaw { reason, path, .. })) = self.listed.first() else {
            return String::new();
        };
        let first = sentence((self.places.len(), self.received), at + 1, reason, path);
        format!("{first}; nothing was stored")
    }
}

/// Says how many of all events are not valid, and why the first one is not. Its number counts from 1.
pub(super) fn sentence(
    (count, all): (usize, usize),
    event: usize,
    reason: &str,
    path: &str,
) -> String {
    let path = if path.is_empty() { String::new() } else { format!(" (at {path})") };
    let which = match (all, count) {
        (1, _) => "the event is not valid".to_owned(),
        (_, 1) => format!("event {event} of {all} is not valid"),
        _ => format!("{count} of {all} events are not valid, first event {event}"),
    };
    format!("{which}: {reason}{path}")
}

impl FromIterator<Option<Flaw>> for Invalid {
    fn from_iter<I: IntoIterator<Item = Option<Flaw>>>(all: I) -> Self {
        let mut invalid = Self::default();
        for flaw in all {
            invalid.places.extend(flaw.is_some().then_some(invalid.received));
            let listed = flaw.filter(|_| invalid.listed.len() < LISTED);
            invalid.listed.extend(listed.map(|flaw| (invalid.received, flaw)));
            invalid.received += 1;
        }
        invalid
    }
}
