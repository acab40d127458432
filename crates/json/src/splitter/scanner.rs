//! Finds the end of a JSON value in text that arrives in pieces, and reads no byte twice.
//!
//! The scanner checks the structure exactly: brackets, strings, colons and commas. The spelling of numbers, words
//! and escapes is left to a parser, because a mistake there does not move the end of the value.

/// Most levels of nesting, as on the nodes.
const DEPTH: usize = 127;

/// What a text begins with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scanned {
    /// That is not known yet.
    Incomplete,
    /// An object of so many bytes.
    Object { len: usize },
    /// An array of objects: an element is an object, or the bracket ends its line.
    Array,
    /// Something else.
    Other,
}

/// What may come next.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Next {
    #[default]
    Value,
    ValueOrEnd,
    Key,
    KeyOrEnd,
    Colon,
    CommaOrEnd,
    RestOfKey,
    RestOfString,
    RestOfWord,
}

/// The position in a JSON value whose end is not found yet.
#[derive(Default)]
pub(super) struct Scanner {
    /// Bytes that are scanned.
    at: usize,
    /// The positions of the open brackets.
    open: Vec<usize>,
    next: Next,
}

impl Scanner {
    /// Prepares for another value.
    pub(super) fn reset(&mut self) {
        (self.at, self.next) = (0, Next::Value);
        self.open.clear();
    }

    /// The positions of the brackets that are open.
    pub(super) fn open(&self) -> impl Iterator<Item = usize> {
        self.open.iter().copied()
    }

    /// Scans on. `text` begins with the value's opening bracket, and has grown since the last call.
    pub(super) fn scan(&mut self, text: &[u8]) -> Scanned {
        while let Some(&byte) = text.get(self.at) {
            let scanned = match self.next {
                Next::RestOfKey | Next::RestOfString => self.string(text),
                _ => self.token(text, byte),
            };
            if let Some(scanned) = scanned {
                return scanned;
            }
        }
        Scanned::Incomplete
    }

    /// Scans to the end of a string, or behind its next escape.
    fn string(&mut self, text: &[u8]) -> Option<Scanned> {
        let rest = &text[self.at..];
        self.at += memchr::memchr3(b'"', b'\\', b'\n', rest).unwrap_or(rest.len());
        match &text[self.at..] {
            [b'"', ..] => {
                self.at += 1;
                self.next =
                    if self.next == Next::RestOfKey { Next::Colon } else { Next::CommaOrEnd };
            }
            [b'\n', ..] | [b'\\', b'\n', ..] => return Some(Scanned::Other),
            [_, _, ..] => self.at += 2,
            _ => return Some(Scanned::Incomplete),
        }
        None
    }

    /// Scans one byte outside of strings.
    fn token(&mut self, text: &[u8], byte: u8) -> Option<Scanned> {
        use Next::{Colon, CommaOrEnd, Key, KeyOrEnd, RestOfWord, Value, ValueOrEnd};
        let inside = self.open.last().map(|at| text[*at]);
        let is_in_root_array = self.open.len() == 1 && inside == Some(b'[');
        self.next = match (self.next, byte) {
            (ValueOrEnd, b'\n') | (Value | ValueOrEnd, b'{') if is_in_root_array => {
                return Some(Scanned::Array);
            }
            (RestOfWord, b' ' | b'\t' | b'\r' | b'\n') => CommaOrEnd,
            (next, b' ' | b'\t' | b'\r' | b'\n') => {
                self.at += text[self.at + 1..].iter().take_while(|byte| **byte == b' ').count();
                next
            }
            (Key | KeyOrEnd, b'"') => Next::RestOfKey,
            (Value | ValueOrEnd, b'"') => Next::RestOfString,
            (Colon, b':') => Value,
            (CommaOrEnd | RestOfWord, b',') if inside == Some(b'{') => Key,
            (CommaOrEnd | RestOfWord, b',') => Value,
            (Value | ValueOrEnd, b'{' | b'[') if self.open.len() < DEPTH => {
                self.open.push(self.at);
                if byte == b'{' { KeyOrEnd } else { ValueOrEnd }
            }
            (CommaOrEnd | RestOfWord | KeyOrEnd, b'}') if inside == Some(b'{') => {
                self.open.pop();
                if self.open.is_empty() {
                    return Some(Scanned::Object { len: self.at + 1 });
                }
                CommaOrEnd
            }
            (CommaOrEnd | RestOfWord | ValueOrEnd, b']')
                if inside == Some(b'[') && !is_in_root_array =>
            {
                self.open.pop();
                CommaOrEnd
            }
            (Value | ValueOrEnd | RestOfWord, _)
                if byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'-' | b'.') =>
            {
                RestOfWord
            }
            _ => return Some(Scanned::Other),
        };
        self.at += 1;
        None
    }
}
