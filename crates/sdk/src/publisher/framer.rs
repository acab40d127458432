//! Cuts JSON text into the lines of batches, one event a line.
//!
//! | input | lines |
//! |---|---|
//! | NDJSON | each line as it is, also a blank or broken one, and with the CR of a CRLF |
//! | an indented object; objects in a row; a JSON text sequence (RFC 7464) | one for each object |
//! | an array | one for each element, and `[` if the array is not closed |
//! | an object with an array or an object at the plan's `events_at` | one for each event there |
//! | a broken value | one, with the deeper-indented lines that continue the value |
//!
//! The framer drops nothing but separators and wrappers: what is no event becomes a line that the nodes turn into
//! a dead letter. The lines depend only on the text, and not on the pieces in which it arrives. Time is linear in
//! the length of the text, and memory is bounded by the look-ahead.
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

mod broken;
mod line_ends;
mod scanner;
#[cfg(test)]
mod tests;
mod wrapper;

use std::collections::BTreeSet;

use cortado_protocol::Rules;
use cortado_protocol::limits::EVENT_BYTES;
use cortado_stream::StreamPlan;
use memchr::{memchr, memchr_iter, memchr2};

use crate::publisher::events::Line;
use broken::{Broken, Context};
use line_ends::{BOM, LineEnds, RS};
use scanner::{Scanned, Scanner};

/// Most bytes of one value with its indentation.
const VALUE_BYTES: usize = 1 << 20;
/// The same if values may wrap events.
const WRAPPER_BYTES: usize = 64 << 20;
/// The look-ahead for a value that is known to be broken: enough to see that it is an array of events.
const DOOMED_BYTES: usize = 16;

/// Receives each line, with the number of the input's line on which it begins, from 1.
type Out<'o> = dyn FnMut(u64, Line<'_>) + 'o;

/// Takes JSON text in pieces of any size, and gives one line for each event.
pub struct Framer {
    plan: StreamPlan,
    rules: Rules,
    line_ends: LineEnds,
    /// The text that is not consumed yet. All positions in [`State`] count from its start.
    pending: Vec<u8>,
    /// Bytes that are consumed.
    offset: u64,
    /// The number of the present line, and its indentation.
    line: u64,
    indent: usize,
    /// Whether nothing of the present line is consumed.
    is_line_start: bool,
    /// Whether the text is a JSON text sequence.
    is_sequence: bool,
    /// The array whose elements are being read.
    array: Option<Array>,
    /// The offsets of brackets that were open where a scan failed. Another scan from there would fail, too.
    doomed: BTreeSet<u64>,
    scanner: Scanner,
    state: State,
    overflow: Option<u64>,
    /// Whether the text has more than blanks, and whether it has more than empty arrays and their wrappers.
    has_text: bool,
    has_content: bool,
}

/// An array of events.
#[derive(Clone, Copy)]
struct Array {
    /// The line of its opening bracket, and that line's indentation.
    line: u64,
    indent: usize,
    /// Whether an element may follow without a comma before it.
    expects_element: bool,
}

/// What the pending text begins with.
enum State {
    /// So many blanks between two values.
    Gap { blanks: usize },
    /// A value that starts here, and is being scanned.
    Value { start: usize },
    /// An object, and the blanks behind it up to `next`. What follows decides whether it is an event.
    Object { start: usize, end: usize, next: usize },
    /// The rest of something that is no event.
    Broken(Broken),
}

const GAP: State = State::Gap { blanks: 0 };

/// The pending text, and whether more may follow.
#[derive(Clone, Copy)]
struct Input<'t> {
    text: &'t [u8],
    is_all: bool,
}

impl Framer {
    /// A framer for the events of a stream; it reads their times by these rules.
    #[must_use]
    pub fn new(plan: StreamPlan, rules: Rules) -> Self {
        Self {
            plan,
            rules,
            line_ends: LineEnds::default(),
            pending: Vec::new(),
            offset: 0,
            line: 1,
            indent: 0,
            is_line_start: true,
            is_sequence: false,
            array: None,
            doomed: BTreeSet::new(),
            scanner: Scanner::default(),
            state: GAP,
            overflow: None,
            has_text: false,
            has_content: false,
        }
    }

    /// Takes the next piece of UTF-8 text. `out` receives each line that is complete, with the number of the
    /// input's line on which it begins, from 1.
    pub fn push(&mut self, text: &[u8], out: &mut Out<'_>) {
        self.has_text = self.has_text || !text.trim_ascii().is_empty();
        self.line_ends.append(text, &mut self.pending);
        self.run(false, out);
    }

    /// Takes the end of the text.
    pub fn finish(&mut self, out: &mut Out<'_>) {
        self.line_ends.finish(&mut self.pending);
        self.run(true, out);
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
        self.overflow
    }

    fn run(&mut self, is_all: bool, out: &mut Out<'_>) {
        let mut pending = std::mem::take(&mut self.pending);
        let (mut start, mut has_content) = (0, self.has_content);
        let out: &mut Out<'_> = &mut |number, line| {
            let solid = line.text.iter().filter(|byte| !byte.is_ascii_whitespace());
            has_content = has_content || !line.is_blank() && solid.ne(b"[]");
            out(number, line);
        };
        while let Some(consumed) = self.step(Input { text: &pending[start..], is_all }, out) {
            start += consumed;
            self.offset += consumed as u64;
        }
        if is_all {
            self.leave_array(out);
        }
        pending.drain(..start);
        (self.pending, self.has_content) = (pending, has_content);
    }

    /// Makes one step; returns the number of consumed bytes, or `None` if the step needs more text.
    fn step(&mut self, input: Input<'_>, out: &mut Out<'_>) -> Option<usize> {
        if let Some(consumed) = self.whole_line(input.text, out) {
            return Some(consumed);
        }
        let consumed = match self.state {
            State::Gap { blanks } => self.gap(input, blanks, out),
            State::Value { start } => self.value(input, start, out),
            State::Object { start, end, next } => self.object(input, start..end, next, out),
            State::Broken(_) => self.broken(input, out),
        }?;
        self.line += memchr_iter(b'\n', &input.text[..consumed]).count() as u64;
        Some(consumed)
    }

    /// The fast path, for a line that is one object. The other steps would give the same line.
    fn whole_line(&mut self, text: &[u8], out: &mut Out<'_>) -> Option<usize> {
        let is_between_lines = self.is_line_start && matches!(self.state, State::Gap { blanks: 0 });
        let is_plain = self.array.is_none() && self.plan.events_at().is_none();
        if !is_between_lines || !is_plain || text.first() != Some(&b'{') {
            return None;
        }
        let end = memchr2(b'\n', RS, &text[..text.len().min(EVENT_BYTES)]);
        let end = end.filter(|end| text[*end] == b'\n')?;
        let line = Line::new(&self.plan, self.rules, &text[..end]);
        line.claimed?;
        out(self.line, line);
        self.line += 1;
        Some(end + 1)
    }

    fn gap(&mut self, input: Input<'_>, blanks: usize, out: &mut Out<'_>) -> Option<usize> {
        let Input { text, is_all } = input;
        let at = skip_blanks(text, blanks, EVENT_BYTES + 1);
        self.state = GAP;
        if at > EVENT_BYTES {
            return Some(at);
        }
        let rest = &text[at..];
        if !is_all && rest.len() < BOM.len() && BOM.starts_with(rest) || text.is_empty() {
            self.state = State::Gap { blanks: at };
            return None;
        }
        match rest.first() {
            None | Some(b'\n') => {
                if self.is_line_start && self.array.is_none() {
                    out(self.line, Line { text: &text[..at], claimed: None });
                }
                self.is_line_start = true;
                Some(text.len().min(at + 1))
            }
            Some(&RS) => {
                self.leave_array(out);
                (self.is_sequence, self.is_line_start) = (true, true);
                Some(at + 1)
            }
            Some(_) if rest.starts_with(BOM) => Some(at + BOM.len()),
            Some(&byte) => {
                if self.is_line_start {
                    self.indent = at;
                }
                Some(self.begin(byte, at, out))
            }
        }
    }

    /// Begins to read what starts with `byte`, at `start`.
    fn begin(&mut self, byte: u8, start: usize, out: &mut Out<'_>) -> usize {
        let is_outside = self.is_flush() && byte == b'[' || self.is_doubtful() && byte != b'{';
        match (&mut self.array, byte) {
            (Some(array), b',') => array.expects_element = true,
            (Some(_), b']') => self.array = None,
            (Some(_), _) if is_outside => {
                self.leave_array(out);
                return 0;
            }
            (None, b'[') | (_, b'{') => {
                self.scanner.reset();
                self.state = State::Value { start };
                return 0;
            }
            _ => return self.begin_broken(byte, start),
        }
        self.is_line_start = false;
        start + 1
    }

    /// Whether the present value starts a line that is indented no deeper than its array.
    fn is_flush(&self) -> bool {
        self.is_line_start && self.array.is_some_and(|array| self.indent <= array.indent)
    }

    /// Whether the present value looks like the next line of NDJSON behind an array that was cut off.
    fn is_doubtful(&self) -> bool {
        self.is_flush() && self.array.is_some_and(|array| !array.expects_element)
    }

    /// Ends an array that is not closed. Its bracket becomes a dead letter, because elements may be missing.
    fn leave_array(&mut self, out: &mut Out<'_>) {
        if let Some(array) = self.array.take() {
            out(array.line, Line { text: b"[", claimed: None });
        }
        self.state = GAP;
    }

    fn value(&mut self, input: Input<'_>, start: usize, out: &mut Out<'_>) -> Option<usize> {
        let offset = self.offset + start as u64;
        let limit = match self.plan.events_at() {
            _ if self.doomed.contains(&offset) => DOOMED_BYTES,
            Some(_) => WRAPPER_BYTES,
            None => VALUE_BYTES,
        };
        let text = &input.text[start..input.text.len().min(start + limit)];
        match self.scanner.scan(text) {
            Scanned::Incomplete if text.len() < limit && !input.is_all => None,
            Scanned::Object { len } => {
                self.state = State::Object { start, end: start + len, next: start + len };
                Some(0)
            }
            Scanned::Array => {
                let (line, indent) = (self.line, self.indent);
                self.array = Some(Array { line, indent, expects_element: true });
                (self.state, self.is_line_start) = (GAP, false);
                Some(start + 1)
            }
            Scanned::Incomplete | Scanned::Other => {
                while self.doomed.first().is_some_and(|first| *first < offset) {
                    self.doomed.pop_first();
                }
                if limit > DOOMED_BYTES {
                    self.doomed.extend(self.scanner.open().map(|at| offset + at as u64));
                }
                if self.is_doubtful() {
                    self.leave_array(out);
                    return Some(0);
                }
                Some(self.begin_broken(text[0], start))
            }
        }
    }

    fn object(
        &mut self,
        Input { text, is_all }: Input<'_>,
        object: std::ops::Range<usize>,
        next: usize,
        out: &mut Out<'_>,
    ) -> Option<usize> {
        let (start, end) = (object.start, object.end);
        let limit = end + EVENT_BYTES;
        let next = skip_blanks(text, next, limit);
        let follower = match text.get(next) {
            _ if next == limit => b'\n',
            Some(byte) => *byte,
            None if is_all => b'\n',
            None => {
                self.state = State::Object { start, end, next };
                return None;
            }
        };
        let is_element = self.array.is_some() && matches!(follower, b',' | b']');
        if self.is_doubtful() && !is_element {
            self.leave_array(out);
            return Some(0);
        }
        let is_separated = matches!(follower, b'\n' | b'{' | b'[' | RS)
            || follower == BOM[0]
            || text[end..next].contains(&b'\r');
        if !is_element && !is_separated {
            return Some(self.begin_broken(b'{', start));
        }
        let is_whole_line = self.is_line_start && self.array.is_none() && follower == b'\n';
        let whole = if is_whole_line { &text[..next] } else { &text[object.clone()] };
        self.emit(&text[object], whole, out);
        if let Some(array) = &mut self.array {
            array.expects_element = false;
        }
        (self.state, self.is_line_start) = (GAP, false);
        Some(end)
    }

    /// Hands out the events that an object wraps, or else `whole`: the object with the blanks that it keeps.
    fn emit(&self, object: &[u8], whole: &[u8], out: &mut Out<'_>) {
        let mut one = |line, text: &[u8]| match memchr(b'\n', text) {
            None => out(line, Line::new(&self.plan, self.rules, text)),
            Some(_) => out(line, Line::new(&self.plan, self.rules, &one_line(text))),
        };
        let Some(events) = self.plan.events_at().and_then(|field| wrapper::events(object, field))
        else {
            return one(self.line, whole);
        };
        let (mut line, mut counted) = (self.line, 0);
        for event in events {
            line += memchr_iter(b'\n', &object[counted..event.start]).count() as u64;
            counted = event.start;
            one(line, &object[event]);
        }
    }

    /// Begins a dead letter with `first`, which is at `start`. A whole line keeps its indentation.
    fn begin_broken(&mut self, first: u8, start: usize) -> usize {
        let context = Context {
            first,
            line: self.line,
            indent: self.indent,
            is_line_start: self.is_line_start,
            is_element: self.array.is_some(),
            is_sequence: self.is_sequence,
        };
        self.state = State::Broken(Broken::new(context));
        if context.is_line_start && !context.is_element { 0 } else { start }
    }

    fn broken(&mut self, input: Input<'_>, out: &mut Out<'_>) -> Option<usize> {
        let State::Broken(broken) = &mut self.state else { return None };
        let (consumed, is_complete) = broken.read(input.text, input.is_all);
        if !is_complete {
            return (consumed > 0).then_some(consumed);
        }
        let Context { line, is_line_start, is_element, .. } = broken.context;
        let (text, is_open) = (&broken.text[..], broken.is_open());
        let field = self.plan.events_at().filter(|_| !is_open && !broken.is_cut());
        let mut one = |text| out(line, Line::new(&self.plan, self.rules, text));
        match field.and_then(|field| wrapper::elements_of_broken(text, field)) {
            Some(elements) => elements.for_each(|element| one(&text[element])),
            None => one(text),
        }
        let hides_events = !is_line_start && (is_open || !is_element);
        if broken.is_cut() && (hides_events || self.plan.events_at().is_some()) {
            self.overflow.get_or_insert(line);
        }
        if let Some(array) = &mut self.array {
            // The comma behind an element with a stray quote is a part of its dead letter.
            array.expects_element = is_open;
            let is_end = input.is_all && consumed == input.text.len();
            if is_open && (is_end || line == array.line && !broken.ends_like_element()) {
                // The array was cut off in this element, and the dead letter shows that.
                self.array = None;
            }
        }
        (self.state, self.is_line_start) = (GAP, false);
        Some(consumed)
    }
}

/// The position of the first byte from `from` on that is no blank; at most `limit`.
fn skip_blanks(text: &[u8], from: usize, limit: usize) -> usize {
    let rest = &text[from..text.len().min(limit)];
    from + rest.iter().take_while(|byte| matches!(byte, b' ' | b'\t' | b'\r')).count()
}

/// A scanned value without its line ends and indentation. No string has a line feed, so none changes.
fn one_line(value: &[u8]) -> Vec<u8> {
    let mut line = Vec::with_capacity(value.len().min(EVENT_BYTES));
    for part in value.split(|byte| *byte == b'\n') {
        line.extend_from_slice(part.trim_ascii());
        if line.len() > EVENT_BYTES {
            break;
        }
    }
    line
}
