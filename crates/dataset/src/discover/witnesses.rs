//! The few values of a column that decide its type. A guess from them is the guess from all values, so files of any size
//! take little memory.

use std::collections::BTreeMap;

use super::times;
use crate::numbers::shapes::{MOST_SHAPES, is_address, is_round, shape};

/// No number and no time is longer.
const VALUE_BYTES: usize = 128;
/// The tests of [`passes`].
const TESTS: u8 = 3 + times::SPELLING_COUNT as u8;

/// Where a value stands.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Place {
    /// The number of its file.
    pub(super) file: usize,
    /// `None` in a piece from the middle of the file.
    pub(super) line: Option<u64>,
}

/// A value, and where it stands.
pub(super) type Witness = (Vec<u8>, Place);

/// Of each [`shape`]: the first value, the greatest one, and the first one that fails each test.
#[derive(Default)]
pub(super) struct Witnesses {
    values: Vec<Witness>,
    /// Beyond [`MOST_SHAPES`], all new shapes count as one.
    shapes: BTreeMap<u64, Shape>,
}

struct Shape {
    /// The index of its greatest value.
    greatest: usize,
    /// The tests that all its values pass.
    passed: Vec<u8>,
}

impl Witnesses {
    pub(super) fn add(&mut self, value: &[u8], place: Place) {
        let value = if value.len() > VALUE_BYTES { b"a long text" } else { value };
        // Nearly every UUID would have a shape of its own.
        let key = Some(shape(if is_uuid(value) { b"a UUID" } else { value }))
            .filter(|key| self.shapes.len() <= MOST_SHAPES || self.shapes.contains_key(key));
        let shape = self.shapes.entry(key.unwrap_or(0)).or_insert_with(|| {
            self.values.push((value.to_vec(), place));
            Shape { greatest: self.values.len() - 1, passed: (0..TESTS).collect() }
        });
        let greatest = &mut self.values[shape.greatest];
        if value > &greatest.0[..] {
            value.clone_into(&mut greatest.0);
            greatest.1 = place;
        }
        let before = shape.passed.len();
        shape.passed.retain(|test| passes(*test, value));
        if shape.passed.len() != before {
            self.values.push((value.to_vec(), place));
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&[u8], Place)> + Clone {
        self.values.iter().map(|(value, place)| (&value[..], *place))
    }
}

/// The tests whose outcome the shape of a value does not tell.
fn passes(test: u8, value: &[u8]) -> bool {
    match test {
        0 => is_address(value),
        1 => is_uuid(value),
        2 => is_round(value),
        spelling => times::has_spelling(value, usize::from(spelling) - 3),
    }
}

/// Whether it is a UUID as results write it. Other spellings would come out changed.
pub(super) fn is_uuid(value: &[u8]) -> bool {
    let is_usual = value.len() == 36 && !value.iter().any(u8::is_ascii_uppercase);
    is_usual && uuid::Uuid::try_parse_ascii(value).is_ok()
}
