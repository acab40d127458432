//! Numerics as texts, as floats, and as the bytes of a column.
//!
//! The bytes are the sign, the place of the first digit in two bytes of seven bits, and the digits without zeros at
//! their end. Behind its sign, a negative number has the complements of these bytes, and then the greatest one. All
//! bytes are ASCII. Tables and views store them.

use ethnum::I256;

use super::{DIGITS, Numeric, POWERS, RANGE};
use crate::decimal::{parse_exponent, plain_spelling};
use crate::number::{NumberError, Rounding, Spelling, split_sign, unusual_negative};

const NEGATIVE: u8 = b'0';
const ZERO: u8 = b'1';
const POSITIVE: u8 = b'2';
const GREATEST: u8 = 0x7f;
/// Makes the place of the first digit positive.
const BIAS: i32 = 1 << 13;
/// So many digits fit 64 bits.
const WORD: usize = 19;
/// A quotient shows at least so many of its significant digits.
const SHOWN: i32 = 3;

fn place_of(high: u8, low: u8) -> i32 {
    (i32::from(high) << 7) + i32::from(low) - BIAS
}

impl Numeric {
    /// Reads a number with a point and an exponent.
    pub fn parse(text: &[u8]) -> Result<Self, NumberError> {
        let (is_negative, unsigned) = split_sign(text);
        let mut parts = unsigned.splitn(2, |byte| matches!(byte, b'e' | b'E'));
        let mut sides = parts.next().unwrap_or_default().splitn(2, |byte| *byte == b'.');
        let (whole, fraction) =
            (sides.next().unwrap_or_default(), sides.next().unwrap_or_default());
        let exponent = parts.next().map_or(Ok(0), parse_exponent)?;
        let (digits, count) = (whole.iter().chain(fraction).copied(), whole.len() + fraction.len());
        if count == 0 || !digits.clone().all(|digit| digit.is_ascii_digit()) {
            return Err(NumberError::Malformed);
        }
        let zeros = digits.clone().rev().take_while(|digit| *digit == b'0').count();
        let exponent = exponent + zeros as i64 - fraction.len() as i64;
        let beyond = i64::from(2 * RANGE);
        let digits = digits.take(count - zeros).skip_while(|digit| *digit == b'0');
        Self::of_digits(is_negative, digits, exponent.clamp(-beyond, beyond) as i32)
            .ok_or(NumberError::OutOfRange)
    }

    /// Reads a field of a file.
    pub fn parse_field(field: &[u8], spelling: Spelling) -> Result<Self, NumberError> {
        let field = spelling.without_dash(field);
        match unusual_negative(field).filter(|rest| rest.first().is_some_and(u8::is_ascii_digit)) {
            Some(rest) => Self::parse(&plain_spelling(rest, spelling)?).map(Self::negated),
            None if spelling.decimal == b'.' && spelling.thousands.is_none() => Self::parse(field),
            None => Self::parse(&plain_spelling(field, spelling)?),
        }
    }

    /// The number with the fewest digits that is read as this float.
    pub fn of_float(float: f64) -> Option<Self> {
        Self::parse(zmij::Buffer::new().format(float).as_bytes()).ok()
    }

    /// The nearest float, which may be infinite.
    pub fn to_float(self) -> f64 {
        format!("{}e{}", self.mantissa, self.exponent).parse().expect("these are digits")
    }

    /// Appends all digits, and at least so many fractional ones.
    pub fn write(self, scale: u8, out: &mut Vec<u8>) {
        let mut buffer = [0; DIGITS as usize];
        let digits = self.significant(&mut buffer);
        let whole = if digits.is_empty() { 0 } else { self.magnitude() };
        let digit =
            |at: i32| *usize::try_from(at).ok().and_then(|at| digits.get(at)).unwrap_or(&b'0');
        let end = (digits.len() as i32).max(whole + i32::from(scale));
        out.extend((self.sign() < 0).then_some(b'-'));
        out.extend(((whole - 1).min(0)..whole).map(digit));
        out.extend((end > whole).then_some(b'.'));
        out.extend((whole..end).map(digit));
    }

    /// Appends a quotient with so many fractional digits, and with more where these would hide its first three.
    pub fn write_rounded(self, scale: u8, out: &mut Vec<u8>) {
        let shown = i32::from(scale).max(SHOWN - self.magnitude());
        self.rounded(Rounding::Even, shown).unwrap_or(self).write(scale, out);
    }

    /// Appends its bytes in a column.
    pub fn encode(self, out: &mut Vec<u8>) {
        let (sign, mask) = match self.sign() {
            0 => return out.push(ZERO),
            1 => (POSITIVE, 0),
            _ => (NEGATIVE, GREATEST),
        };
        let place = self.magnitude() + BIAS;
        out.extend([sign, (place >> 7) as u8 ^ mask, (place as u8 & GREATEST) ^ mask]);
        out.extend(self.significant(&mut [0; DIGITS as usize]).iter().map(|digit| digit ^ mask));
        out.extend((sign == NEGATIVE).then_some(GREATEST));
    }

    /// About the bytes of the text of an encoded one, with at least `scale` digits after its point.
    pub(crate) fn printed_bytes(bytes: &[u8], scale: u8) -> usize {
        let [sign, high, low, ..] = *bytes else { return bytes.len() + 1 + usize::from(scale) };
        let mask = if sign == NEGATIVE { GREATEST } else { 0 };
        let place = place_of(high ^ mask, low ^ mask) as isize;
        let fraction = bytes.len().saturating_add_signed(-place);
        3 + place.max(0).unsigned_abs() + fraction.max(scale.into())
    }

    /// Reads what [`Numeric::encode`] wrote.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (mask, high, low, digits) = match bytes {
            [ZERO] => return Some(Self::default()),
            [POSITIVE, high, low, digits @ ..] => (0, high, low, digits),
            [NEGATIVE, high, low, digits @ .., GREATEST] => (GREATEST, high, low, digits),
            _ => return None,
        };
        let place = place_of(high ^ mask, low ^ mask);
        let exponent = place - i32::from(u8::try_from(digits.len()).ok()?);
        Self::of_digits(mask != 0, digits.iter().map(|digit| digit ^ mask), exponent)
    }

    fn of_digits(
        is_negative: bool,
        digits: impl Iterator<Item = u8>,
        exponent: i32,
    ) -> Option<Self> {
        let (mut high, mut word, mut count) = (I256::ZERO, 0_u64, 0);
        for digit in digits {
            if !digit.is_ascii_digit() || count == DIGITS as usize {
                return None;
            }
            (word, count) = (10 * word + u64::from(digit - b'0'), count + 1);
            if count % WORD == 0 {
                high = high * POWERS[WORD] + I256::from(std::mem::take(&mut word));
            }
        }
        let size = if high == 0 { high } else { high * POWERS[count % WORD] } + I256::from(word);
        Self::new(if is_negative { -size } else { size }, exponent)
    }

    /// Its digits without zeros at either end.
    fn significant(self, buffer: &mut [u8; DIGITS as usize]) -> &[u8] {
        let (digits, mut rest) = (&mut buffer[..self.digits() as usize], self.mantissa.abs());
        for chunk in digits.rchunks_mut(WORD) {
            let low;
            (rest, low) =
                if chunk.len() < WORD { (rest, rest) } else { rest.div_rem(POWERS[WORD]) };
            let mut word = low.as_u64();
            for digit in chunk.iter_mut().rev() {
                (*digit, word) = (b'0' + (word % 10) as u8, word / 10);
            }
        }
        &digits[..digits.iter().rposition(|digit| *digit != b'0').map_or(0, |last| last + 1)]
    }
}
