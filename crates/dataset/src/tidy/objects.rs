//! Ends a line between two objects of JSON. Delivery services write them without anything between them.
//!
//! Within an object or an array, a comma stands between any two objects. So `}{` outside of strings is always such a place.

use std::io::{self, BufRead, BufReader, Read};

/// Bytes that are read at once.
const CHUNK_BYTES: usize = 64 << 10;

/// Where the next byte of a line stands.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Outside,
    BehindObject,
    InString,
    BehindBackslash,
}

pub(super) struct OnLines<R> {
    text: BufReader<R>,
    place: Place,
}

impl<R: Read> OnLines<R> {
    pub(super) fn new(text: R) -> Self {
        Self { text: BufReader::with_capacity(CHUNK_BYTES, text), place: Place::Outside }
    }
}

impl<R: Read> Read for OnLines<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.place == Place::BehindObject
            && let (Some(b'{'), Some(first)) = (self.text.fill_buf()?.first(), buffer.first_mut())
        {
            (*first, self.place) = (b'\n', Place::Outside);
            return Ok(1);
        }
        let text = self.text.fill_buf()?;
        let text = &text[..text.len().min(buffer.len())];
        let len = before_next_object(text, &mut self.place);
        buffer[..len].copy_from_slice(&text[..len]);
        self.text.consume(len);
        Ok(len)
    }
}

/// The length of a text up to the first object that follows another one on its line. Moves `place` there.
fn before_next_object(text: &[u8], place: &mut Place) -> usize {
    let mut at = 0;
    while at < text.len() {
        let rest = &text[at..];
        // Nearly all lines have nothing that looks like it.
        let first = memchr::memchr2_iter(b'}', b'\n', rest).find(|found| {
            rest[*found] == b'\n' || matches!(rest.get(found + 1), Some(b'{' | b' ' | b'\t'))
        });
        if let Some(end) = first.filter(|end| rest[*end] == b'\n' && *place != Place::BehindObject)
        {
            (at, *place) = (at + end + 1, Place::Outside);
            continue;
        }
        for byte in rest {
            *place = match (*place, byte) {
                (Place::BehindObject, b'{') => return at,
                (_, b'\n') | (Place::InString, b'"') => Place::Outside,
                (Place::InString, b'\\') => Place::BehindBackslash,
                (Place::InString | Place::BehindBackslash, _) | (_, b'"') => Place::InString,
                (Place::BehindObject, b' ' | b'\t') | (_, b'}') => Place::BehindObject,
                _ => Place::Outside,
            };
            at += 1;
            if *byte == b'\n' {
                break;
            }
        }
    }
    at
}
