//! Cuts JSON text into the lines of batches, one event a line.
//!
//! The [splitter](cortado_json::splitter) finds the objects. One with an array or an object at the plan's `events_at` gives a
//! line for each event there. What is no event becomes a line that the nodes turn into a dead letter.
//!
//! ```
//! # use cortado_protocol::Rules;
//! let plan = cortado_stream::StreamPlan::parse(cortado_stream::EVENTS).unwrap();
//! let mut framer = cortado_sdk::publisher::Framer::new(plan, Rules::NEWEST);
//! let mut lines = Vec::new();
//! let mut keep = |_, line: cortado_sdk::publisher::Line<'_>| lines.push(line.text.to_vec());
//! framer.push(br#"[{"a":1}, {"a""#, &mut keep);
//! framer.push(br#":2}]"#, &mut keep);
//! framer.finish(&mut keep);
//! assert_eq!(lines, [br#"{"a":1}"#, br#"{"a":2}"#]);
//! ```

#[cfg(test)]
mod tests;
mod wrapper;

use cortado_json::splitter::{End, Limits, Sink, Splitter, is_empty_array, one_line};
use cortado_protocol::Rules;
use cortado_protocol::limits::EVENT_BYTES;
use cortado_stream::StreamPlan;
use memchr::memchr_iter;

use crate::publisher::events::Line;

/// Most bytes of one value with its indentation.
const VALUE_BYTES: usize = 1 << 20;
/// The same if values may wrap events.
const WRAPPER_BYTES: usize = 64 << 20;

/// Receives each line, with the number of the input's line on which it begins, from 1.
type Out<'o> = dyn FnMut(u64, Line<'_>) + 'o;

/// Takes JSON text in pieces of any size, and gives one line for each event.
pub struct Framer {
    plan: StreamPlan,
    rules: Rules,
    splitter: Splitter,
    /// Whether the text has more than blanks, and whether it has more than empty arrays and their wrappers.
    has_text: bool,
    has_content: bool,
}

impl Framer {
    /// A framer for the events of a stream; it reads their times by these rules.
    #[must_use]
    pub fn new(plan: StreamPlan, rules: Rules) -> Self {
        let has_wrappers = plan.events_at().is_some();
        let object_bytes = if has_wrappers { WRAPPER_BYTES } else { VALUE_BYTES };
        let splitter =
            Splitter::new(Limits { line_bytes: EVENT_BYTES, object_bytes, has_wrappers });
        Self { plan, rules, splitter, has_text: false, has_content: false }
    }

    /// Takes the next piece of UTF-8 text. `out` receives each line that is complete, with the number of the
    /// input's line on which it begins, from 1.
    pub fn push(&mut self, text: &[u8], out: &mut Out<'_>) {
        let Self { plan, rules, splitter, has_text, has_content } = self;
        *has_text = *has_text || !text.trim_ascii().is_empty();
        splitter.push(text, &mut Lines { plan, rules: *rules, has_content, out });
    }

    /// Takes the end of the text.
    pub fn finish(&mut self, out: &mut Out<'_>) {
        let Self { plan, rules, splitter, has_content, .. } = self;
        splitter.finish(&mut Lines { plan, rules: *rules, has_content, out });
    }

    /// Whether the text has only empty arrays, as a sender posts that flushes on a timer. It may have given a line `[]`.
    #[must_use]
    pub fn is_empty_batch(&self) -> bool {
        self.has_text && !self.has_content
    }

    /// The first line on which broken text began that may hold further events, and that was too long for one dead
    /// letter. The caller has to tell the user, because the dead letter has only the start of that text.
    #[must_use]
    pub fn overflow(&self) -> Option<u64> {
        self.splitter.overflow()
    }
}

/// Makes lines of what the splitter finds.
struct Lines<'l, 'o> {
    plan: &'l StreamPlan,
    rules: Rules,
    has_content: &'l mut bool,
    out: &'l mut Out<'o>,
}

impl Lines<'_, '_> {
    fn put(&mut self, number: u64, text: &[u8]) {
        let text = one_line(text, EVENT_BYTES);
        let line = Line::new(self.plan, self.rules, &text);
        *self.has_content = *self.has_content || !line.is_blank() && !is_empty_array(line.text);
        (self.out)(number, line);
    }
}

impl Sink for Lines<'_, '_> {
    fn take_if_object(&mut self, number: u64, line: &[u8]) -> bool {
        let line = self.plan.events_at().is_none().then(|| Line::new(self.plan, self.rules, line));
        let Some(event) = line.filter(|line| line.claimed.is_some()) else { return false };
        *self.has_content = true;
        (self.out)(number, event);
        true
    }

    fn object(&mut self, mut number: u64, text: &[u8]) {
        let object = text.trim_ascii();
        let Some(events) = self.plan.events_at().and_then(|field| wrapper::events(object, field))
        else {
            return self.put(number, text);
        };
        let mut counted = 0;
        for event in events {
            number += memchr_iter(b'\n', &object[counted..event.start]).count() as u64;
            counted = event.start;
            self.put(number, &object[event]);
        }
    }

    fn other(&mut self, number: u64, line: &[u8], end: End) {
        let field =
            self.plan.events_at().filter(|_| end == End::Closed && !line.trim_ascii().is_empty());
        match field.and_then(|field| wrapper::elements_of_broken(line, field)) {
            Some(elements) => elements.for_each(|element| self.put(number, &line[element])),
            None => self.put(number, line),
        }
    }
}
