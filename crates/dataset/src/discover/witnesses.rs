//! The few values of a column that decide its type. A guess from them is the guess from all values, so files of any size
//! take little memory.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use super::times;

/// A column with more shapes is no column of numbers.
pub(super) const MOST_SHAPES: usize = 4_096;
/// No number and no time is longer.
const VALUE_BYTES: usize = 128;
/// The tests of [`passes`].
const TESTS: u8 = 4 + times::SPELLING_COUNT as u8;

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
        2 => survives_float(value),
        3 => is_round(value),
        spelling => times::has_spelling(value, usize::from(spelling) - 4),
    }
}

/// Whether a float gives the digits of a number back, as it does for any that a program has printed from a float. True for
/// what is no number.
pub(super) fn survives_float(value: &[u8]) -> bool {
    /// A float holds so many digits of any number.
    const HELD: usize = 15;
    if value.len() <= HELD {
        return true;
    }
    let digits = |text: &[u8]| {
        let mantissa = text.iter().take_while(|byte| !matches!(byte, b'e' | b'E'));
        let digits = String::from_iter(
            mantissa.filter(|byte| byte.is_ascii_digit()).map(|byte| char::from(*byte)),
        );
        digits.trim_matches('0').to_owned()
    };
    let Ok(float) = String::from_utf8_lossy(value.trim_ascii()).replace(',', ".").parse::<f64>()
    else {
        return true;
    };
    let own = digits(value);
    own.len() <= HELD
        || own == digits(format!("{float:e}").as_bytes())
        || own == digits(format!("{float:.*e}", own.len() - 1).as_bytes())
}

/// Whether it is a UUID as results write it. Other spellings would come out changed.
pub(super) fn is_uuid(value: &[u8]) -> bool {
    let is_usual = value.len() == 36 && !value.iter().any(u8::is_ascii_uppercase);
    is_usual && uuid::Uuid::try_parse_ascii(value).is_ok()
}

pub(super) fn is_round(value: &[u8]) -> bool {
    value.ends_with(b".000")
}

pub(super) fn is_address(value: &[u8]) -> bool {
    str::from_utf8(value).is_ok_and(|text| text.trim().parse::<Ipv4Addr>().is_ok())
}

/// A hash of a value in which all digits are alike, except for a zero in front and the digits of an exponent.
pub(super) fn shape(value: &[u8]) -> u64 {
    let (mut is_first, mut is_exponent) = (true, false);
    value.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        let is_digit = byte.is_ascii_digit();
        let counts = !is_digit || is_exponent || (is_first && *byte == b'0');
        is_first &= !is_digit;
        is_exponent |= matches!(byte, b'e' | b'E');
        (hash ^ u64::from(if counts { *byte } else { b'1' })).wrapping_mul(0x0100_0000_01b3)
    })
}
