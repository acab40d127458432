//! Cuts JSON text into lines, one for each object. Files and events are both read through it.
//!
//! | input | lines |
//! |---|---|
//! | NDJSON | each line as it is, also a blank or broken one, and with the CR of a CRLF |
//! | an indented object; objects in a row; a JSON text sequence (RFC 7464) | one for each object |
//! | an array | one for each element, and `[` if the array is not closed |
//! | a broken value | one, with the deeper-indented lines that continue the value |
//!
//! The splitter drops nothing but separators: what is no object becomes a line that its reader rejects. The lines depend
//! only on the text, and not on the pieces in which it arrives. Time is linear in the length of the text, and memory is
//! bounded by the [`Limits`].

mod broken;
mod line_ends;
mod scanner;

use std::borrow::Cow;
use std::collections::BTreeSet;

use memchr::{memchr, memchr_iter, memchr2};

pub use broken::hides_objects;
use broken::{Broken, Context};
use line_ends::{BOM, LineEnds, RS};
use scanner::{Scanned, Scanner};

/// The look-ahead for a value that is known to be broken: enough to see that it is an array of objects.
const DOOMED_BYTES: usize = 16;

/// What a [`Splitter`] holds in memory.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Most bytes of a line. Broken text is cut to one byte more.
    pub line_bytes: usize,
    /// Most bytes of an object with its indentation. A longer one is broken text.
    pub object_bytes: usize,
    /// Whether an object may wrap several others, which are lost if it is cut.
    pub has_wrappers: bool,
}

/// Receives what a [`Splitter`] finds, with the number of the input's line on which it begins, from 1.
pub trait Sink {
    /// Takes a line of the input if it is one object, and returns whether it is. That spares a scan.
    fn take_if_object(&mut self, number: u64, line: &[u8]) -> bool;

    /// Takes an object, which may span lines. If it has its lines to itself, it keeps the blanks around it.
    fn object(&mut self, number: u64, text: &[u8]);

    /// Takes a line that is blank or broken.
    fn other(&mut self, number: u64, line: &[u8], end: End);
}

/// How text ends that is no object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// All its brackets and strings are closed.
    Closed,
    /// Some are open, or it is cut.
    Open,
    /// It is an array that is not closed, or an open element. Further elements may be missing, or be a part of it.
    OpenArray,
}

type Out<'o> = dyn Sink + 'o;

/// Takes JSON text in pieces of any size, and finds its objects.
pub struct Splitter {
    limits: Limits,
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
}

/// An array of objects.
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
    /// An object, and the blanks behind it up to `next`. What follows decides whether it stands alone.
    Object { start: usize, end: usize, next: usize },
    /// The rest of something that is no object.
    Broken(Broken),
}

const GAP: State = State::Gap { blanks: 0 };

/// The pending text, and whether more may follow.
#[derive(Clone, Copy)]
struct Input<'t> {
    text: &'t [u8],
    is_all: bool,
}

impl Splitter {
    /// A splitter at the start of a text.
    #[must_use]
    pub fn new(limits: Limits) -> Self {
        Self {
            limits,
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
        }
    }

    /// Takes the next piece of UTF-8 text.
    pub fn push(&mut self, text: &[u8], out: &mut Out<'_>) {
        self.line_ends.append(text, &mut self.pending);
        self.run(false, out);
    }

    /// Takes the end of the text.
    pub fn finish(&mut self, out: &mut Out<'_>) {
        self.line_ends.finish(&mut self.pending);
        self.run(true, out);
    }

    /// The first line on which broken text began that may hold further objects, and that was cut.
    #[must_use]
    pub fn overflow(&self) -> Option<u64> {
        self.overflow
    }

    fn run(&mut self, is_all: bool, out: &mut Out<'_>) {
        let mut pending = std::mem::take(&mut self.pending);
        let mut start = 0;
        while let Some(consumed) = self.step(Input { text: &pending[start..], is_all }, out) {
            start += consumed;
            self.offset += consumed as u64;
        }
        if is_all {
            self.leave_array(out);
        }
        pending.drain(..start);
        self.pending = pending;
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
        if !is_between_lines || self.array.is_some() || text.first() != Some(&b'{') {
            return None;
        }
        let end = memchr2(b'\n', RS, &text[..text.len().min(self.limits.line_bytes)]);
        let end =
            end.filter(|end| text[*end] == b'\n' && out.take_if_object(self.line, &text[..*end]))?;
        self.line += 1;
        Some(end + 1)
    }

    fn gap(&mut self, input: Input<'_>, blanks: usize, out: &mut Out<'_>) -> Option<usize> {
        let Input { text, is_all } = input;
        let at = skip_blanks(text, blanks, self.limits.line_bytes + 1);
        self.state = GAP;
        if at > self.limits.line_bytes {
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
                    out.other(self.line, &text[..at], End::Closed);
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

    /// Ends an array that is not closed. Its bracket becomes a line, because elements may be missing.
    fn leave_array(&mut self, out: &mut Out<'_>) {
        if let Some(array) = self.array.take() {
            out.other(array.line, b"[", End::OpenArray);
        }
        self.state = GAP;
    }

    fn value(&mut self, input: Input<'_>, start: usize, out: &mut Out<'_>) -> Option<usize> {
        let offset = self.offset + start as u64;
        let limit =
            if self.doomed.contains(&offset) { DOOMED_BYTES } else { self.limits.object_bytes };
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
        let limit = end + self.limits.line_bytes;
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
        out.object(self.line, if is_whole_line { &text[..next] } else { &text[object] });
        if let Some(array) = &mut self.array {
            array.expects_element = false;
        }
        (self.state, self.is_line_start) = (GAP, false);
        Some(end)
    }

    /// Begins broken text with `first`, which is at `start`. A whole line keeps its indentation.
    fn begin_broken(&mut self, first: u8, start: usize) -> usize {
        let context = Context {
            first,
            line: self.line,
            indent: self.indent,
            is_line_start: self.is_line_start,
            is_element: self.array.is_some(),
            is_sequence: self.is_sequence,
            line_bytes: self.limits.line_bytes,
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
        let is_open = broken.is_open();
        let end = match is_open {
            true if is_element => End::OpenArray,
            false if !broken.is_cut() => End::Closed,
            _ => End::Open,
        };
        out.other(line, &broken.text, end);
        let hides_objects = !is_line_start && (is_open || !is_element);
        if broken.is_cut() && (hides_objects || self.limits.has_wrappers) {
            self.overflow.get_or_insert(line);
        }
        if let Some(array) = &mut self.array {
            // The comma behind an element with a stray quote is a part of its line.
            array.expects_element = is_open;
            let is_end = input.is_all && consumed == input.text.len();
            if is_open && (is_end || line == array.line && !broken.ends_like_element()) {
                // The array was cut off in this element, and its line shows that.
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

/// A scanned value without its line ends and indentation, cut behind `most` bytes. No string has a line feed, so none
/// changes.
#[must_use]
pub fn one_line(value: &[u8], most: usize) -> Cow<'_, [u8]> {
    if memchr(b'\n', value).is_none() {
        return value.into();
    }
    let mut line = Vec::with_capacity(value.len().min(most));
    for part in value.split(|byte| *byte == b'\n') {
        line.extend_from_slice(part.trim_ascii());
        if line.len() > most {
            break;
        }
    }
    line.into()
}

/// Whether a line is an array without elements. It is no object, and stands for none.
#[must_use]
pub fn is_empty_array(line: &[u8]) -> bool {
    line.iter().filter(|byte| !byte.is_ascii_whitespace()).eq(b"[]")
}

/// Whether a text has the structure of one object.
#[must_use]
pub fn is_object(text: &[u8]) -> bool {
    Scanner::default().scan(text) == Scanned::Object { len: text.len() }
}
