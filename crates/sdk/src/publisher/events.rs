//! The lines of a batch, with the times that they claim.

use cortado_protocol::Rules;
use cortado_protocol::limits::{EVENT_BYTES, EVENTS_BATCH_BYTES, EVENTS_PER_BATCH};
use cortado_stream::{Claimed, StreamPlan, glance};

/// One line of a batch: an event, a future dead letter, or a blank line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Line<'t> {
    /// Its text, without the line feed.
    pub text: &'t [u8],
    /// The time that it claims; `None` if it is no JSON object.
    pub claimed: Option<Claimed>,
}

impl<'t> Line<'t> {
    /// The line with this text, which has no line feed. A text that is longer than any event is cut to one byte
    /// more than that, so that it becomes a dead letter.
    #[must_use]
    pub fn new(plan: &StreamPlan, rules: Rules, text: &'t [u8]) -> Self {
        let text = &text[..text.len().min(EVENT_BYTES + 1)];
        Self { text, claimed: glance(plan, rules, text) }
    }

    /// Whether the nodes skip the line.
    #[must_use]
    pub fn is_blank(&self) -> bool {
        self.text.iter().all(u8::is_ascii_whitespace)
    }
}

/// The payload of one batch, and what is known of each of its lines.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Events {
    payload: Vec<u8>,
    /// The length of each line without its line feed, and the time that it claims.
    lines: Vec<(usize, Option<Claimed>)>,
}

impl Events {
    /// Adds a line.
    pub fn push(&mut self, line: Line<'_>) {
        self.payload.extend_from_slice(line.text);
        self.payload.push(b'\n');
        self.lines.push((line.text.len(), line.claimed));
    }

    /// Adds a line to the last of some batches, or to a new one if that is full.
    pub fn push_to(batches: &mut Vec<Self>, line: Line<'_>) {
        match batches.last_mut() {
            Some(last) if last.has_room(1, line.text.len() + 1) => last.push(line),
            _ => batches.push_mut(Self::default()).push(line),
        }
    }

    /// Adds other lines if one batch can hold them all; returns whether it can.
    pub fn try_append(&mut self, other: &Self) -> bool {
        let fits = self.has_room(other.len(), other.payload.len());
        if fits {
            self.payload.extend_from_slice(&other.payload);
            self.lines.extend_from_slice(&other.lines);
        }
        fits
    }

    fn has_room(&self, lines: usize, bytes: usize) -> bool {
        self.len() + lines <= EVENTS_PER_BATCH && self.payload.len() + bytes <= EVENTS_BATCH_BYTES
    }

    /// Number of lines.
    #[must_use]
    pub fn len(&self) -> usize {
        self.lines.len()
    }

    /// Whether there is no line.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    /// The lines, in order.
    pub fn lines(&self) -> impl Iterator<Item = Line<'_>> {
        self.lines.iter().scan(0, |start, &(len, claimed)| {
            let text = &self.payload[*start..*start + len];
            *start += len + 1;
            Some(Line { text, claimed })
        })
    }

    /// The lines, each with its line feed.
    #[must_use]
    pub fn payload(&self) -> &[u8] {
        &self.payload
    }

    /// Like [`Events::payload`], without a copy.
    #[must_use]
    pub fn into_payload(self) -> Vec<u8> {
        self.payload
    }
}
