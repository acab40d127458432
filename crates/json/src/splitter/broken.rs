//! Finds the end of text that is no object, and collects it as one line.
//!
//! It ends with its line, or with the next comma if it is an element of an array. If it leaves a bracket open,
//! the deeper-indented lines behind it belong to it, so that no nested object gets a line of its own.

use super::line_ends::{BOM, RS};

/// Stands for a line end in the collected text. Like a line feed it is a blank outside of strings and an error in
/// them, so the text stays as broken as it was.
const JOINT: u8 = b'\t';

/// Whether an object begins within collected text: at the start of a further line, or behind another object.
#[must_use]
pub fn hides_objects(broken: &[u8]) -> bool {
    let text = broken.trim_ascii_start();
    let mut before = memchr::memchr_iter(b'{', text).map(|at| &text[..at]);
    before.any(|text| text.ends_with(&[JOINT]) || text.trim_ascii_end().ends_with(b"}"))
}

/// Where broken text begins.
#[derive(Clone, Copy, Default)]
pub(super) struct Context {
    /// Its first byte that is no blank.
    pub(super) first: u8,
    /// The number of its first line, and that line's indentation.
    pub(super) line: u64,
    pub(super) indent: usize,
    /// Whether only blanks are before it on that line.
    pub(super) is_line_start: bool,
    /// Whether it is in an array of objects.
    pub(super) is_element: bool,
    /// Whether record separators end values.
    pub(super) is_sequence: bool,
    /// Most bytes of a line.
    pub(super) line_bytes: usize,
}

/// How far the lines of broken text have come.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Shape {
    /// No line was indented deeper than the first one.
    #[default]
    Flat,
    /// Some line was.
    Indented,
    /// A bracket below the start of the first line has closed it.
    Closed,
}

/// A look beyond a line end, for the next line that is not blank.
#[derive(Clone, Copy)]
struct Peek {
    /// Bytes from the line end on, and how many of them are behind the last line feed.
    len: usize,
    indent: usize,
}

/// Text that is no object, from its start to where it is taken to end.
#[derive(Default)]
pub(super) struct Broken {
    pub(super) context: Context,
    /// The text so far, up to one byte more than a line may have.
    pub(super) text: Vec<u8>,
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
    shape: Shape,
    peek: Option<Peek>,
}

impl Broken {
    pub(super) fn new(context: Context) -> Self {
        Self { context, ..Self::default() }
    }

    /// Whether the text is too long to be kept whole.
    pub(super) fn is_cut(&self) -> bool {
        self.text.len() > self.context.line_bytes
    }

    /// Whether a bracket or a string is open.
    pub(super) fn is_open(&self) -> bool {
        self.depth > 0 || self.is_in_string
    }

    /// Whether the text ends as an object in an array does.
    pub(super) fn ends_like_element(&self) -> bool {
        self.text.trim_ascii_end().ends_with(b"},")
    }

    /// Reads on; returns the number of consumed bytes, and whether the broken text has ended there.
    pub(super) fn read(&mut self, text: &[u8], is_all: bool) -> (usize, bool) {
        let mut at = 0;
        loop {
            if let Some(peek) = &mut self.peek {
                let Some(first) = peek.next_line(&text[at..], self.context.line_bytes) else {
                    return (at, is_all);
                };
                let Peek { len, indent } = *peek;
                if !self.continues(first, indent) {
                    return (at, true);
                }
                (self.peek, self.is_in_string, self.is_escaped) = (None, false, false);
                self.keep(JOINT);
                at += len;
            }
            match text.get(at) {
                None => return (at, is_all),
                Some(b'\n') if self.may_continue() => self.peek = Some(Peek { len: 0, indent: 0 }),
                Some(byte) if self.ends_before(*byte) => return (at, true),
                Some(byte) => {
                    self.take(*byte);
                    at += 1;
                }
            }
        }
    }

    fn ends_before(&self, byte: u8) -> bool {
        let Context { is_element, is_sequence, .. } = self.context;
        match byte {
            b'\n' => true,
            RS => is_sequence,
            b',' | b']' => is_element && !self.is_open(),
            b'{' => self.shape == Shape::Closed && !self.is_open(),
            _ => false,
        }
    }

    fn take(&mut self, byte: u8) {
        self.keep(byte);
        match byte {
            _ if self.is_escaped => self.is_escaped = false,
            b'"' => self.is_in_string = !self.is_in_string,
            b'\\' => self.is_escaped = self.is_in_string,
            _ if self.is_in_string => {}
            b'{' | b'[' => self.depth += 1,
            b'}' | b']' => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
    }

    fn keep(&mut self, byte: u8) {
        if !self.is_cut() {
            self.text.push(byte);
        }
    }

    /// Whether the next line may belong to the text.
    fn may_continue(&self) -> bool {
        let is_element = self.context.is_element;
        match self.shape {
            Shape::Flat if is_element && self.is_in_string && self.ends_like_element() => false,
            Shape::Flat => self.depth > 0,
            Shape::Indented => self.depth > 0 || !is_element,
            Shape::Closed => false,
        }
    }

    /// Whether a line with this first byte and indentation belongs to the text.
    fn continues(&mut self, first: u8, indent: usize) -> bool {
        let Context { is_element, .. } = self.context;
        let closes_array = first == b']' && is_element && self.context.first != b'[';
        match first {
            RS | b'\n' => false,
            _ if indent > self.context.indent => {
                self.shape = Shape::Indented;
                true
            }
            b'}' | b']' if self.shape == Shape::Indented => {
                let is_own = indent == self.context.indent && !closes_array;
                if is_own {
                    (self.shape, self.depth) = (Shape::Closed, 1);
                }
                is_own
            }
            b'{' | b'[' => false,
            _ if first == BOM[0] || closes_array && self.depth == 1 => false,
            _ => self.depth > 0 && (is_element || self.shape == Shape::Indented),
        }
    }
}

impl Peek {
    /// The first byte of the next line that is not blank, or a line feed if that is too far away. `text` begins
    /// with the line end.
    fn next_line(&mut self, text: &[u8], most: usize) -> Option<u8> {
        while self.len < most {
            match *text.get(self.len)? {
                b'\n' => self.indent = 0,
                b' ' | b'\t' | b'\r' => self.indent += 1,
                first => return Some(first),
            }
            self.len += 1;
        }
        Some(b'\n')
    }
}
