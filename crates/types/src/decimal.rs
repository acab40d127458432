//! Reads decimals in any spelling: exponents, up to 38 digits, decimal comma, groups of thousands.
//! Columns use it for what the fast paths of [`crate::number`] do not read.

use crate::number::{
    NumberError, Spelling, parse_decimal, power_of_ten, split_sign, unusual_negative,
};

/// Most digits of a decimal: the whole ones and the fractional ones together.
pub const MAX_DIGITS: u8 = 38;
/// How many significant digits programs print of a float that is no short decimal.
const FLOAT_DIGITS: std::ops::RangeInclusive<usize> = 15..=21;
/// Noise is at most this share of a number, or of 1. That is the last nine bits of a float.
const NOISE: f64 = 1e-13;
/// It is also at most this share of the last digit of the scale.
const NOISE_OF_LAST_DIGIT: f64 = 1e-3;

/// Reads a decimal with `scale` fractional digits as its mantissa, which has at most `digits` digits.
pub fn parse(field: &[u8], scale: u8, digits: u8, spelling: Spelling) -> Result<i128, NumberError> {
    match read(field, scale, digits, spelling, false) {
        Err(NumberError::TooPrecise) if spelling.is_lenient => {
            let rounded = without_noise(field, scale, spelling).ok_or(NumberError::TooPrecise)?;
            read(rounded.as_bytes(), scale, digits, Spelling::PLAIN, false)
        }
        read => read,
    }
}

/// Like [`parse`] with all digits, but without taking any for noise.
pub fn parse_exact(field: &[u8], scale: u8, spelling: Spelling) -> Result<i128, NumberError> {
    read(field, scale, MAX_DIGITS, spelling, false)
}

/// The number with `scale` fractional digits that a program meant when it printed a computed float, such as
/// `0.30000000000000004`; `None` if the field is no such print, or its further digits count.
fn without_noise(field: &[u8], scale: u8, spelling: Spelling) -> Option<String> {
    let significant = |text: &[u8]| {
        let digits = text
            .iter()
            .take_while(|byte| !matches!(byte, b'e' | b'E'))
            .filter(|byte| byte.is_ascii_digit());
        String::from_iter(digits.map(|byte| char::from(*byte))).trim_matches('0').to_owned()
    };
    let digits = Some(significant(field)).filter(|digits| FLOAT_DIGITS.contains(&digits.len()))?;
    let (sign, rest) = unusual_negative(field).map_or((1.0, field), |rest| (-1.0, rest));
    let value =
        sign * String::from_utf8(plain_spelling(rest, spelling).ok()?).ok()?.parse::<f64>().ok()?;
    let prints =
        [zmij::Buffer::new().format(value).to_owned(), format!("{value:.*e}", digits.len() - 1)];
    let rounded = format!("{value:.*}", usize::from(scale));
    let off = (rounded.parse::<f64>().ok()? - value).abs();
    let last_digit = power_of_ten(scale)? as f64;
    let is_noise = off <= value.abs().max(1.0) * NOISE && off * last_digit <= NOISE_OF_LAST_DIGIT;
    (is_noise && prints.iter().any(|print| significant(print.as_bytes()) == digits))
        .then_some(rounded)
}

/// Like [`parse`] with all digits and a decimal point; more fractional digits than `scale` are rounded,
/// halves away from zero.
pub fn parse_rounded(field: &[u8], scale: u8) -> Result<i128, NumberError> {
    parse_decimal(field, scale)
        .map(i128::from)
        .or_else(|_| read(field, scale, MAX_DIGITS, Spelling::PLAIN, true))
}

fn read(
    field: &[u8],
    scale: u8,
    digits: u8,
    spelling: Spelling,
    rounds: bool,
) -> Result<i128, NumberError> {
    let (negative, rest) = match spelling.without_dash(field) {
        [b'-', rest @ ..] => (true, rest),
        [b'+', rest @ ..] => (false, rest),
        field => match unusual_negative(field).filter(|_| !rounds) {
            Some(rest) => (true, rest),
            None => (false, field),
        },
    };
    let exponent_at = rest.iter().position(|byte| matches!(byte, b'e' | b'E'));
    let (mantissa, exponent) = match exponent_at {
        Some(at) => (&rest[..at], parse_exponent(&rest[at + 1..])?),
        None => (rest, 0),
    };
    let point = mantissa.iter().position(|byte| *byte == spelling.decimal);
    let (whole, fraction) = match point {
        Some(at) => (&mantissa[..at], &mantissa[at + 1..]),
        None => (mantissa, &[][..]),
    };
    let whole = Whole::new(whole, spelling)?;
    if !fraction.iter().all(u8::is_ascii_digit) || whole.digits == 0 && fraction.is_empty() {
        return Err(NumberError::Malformed);
    }
    let all = whole.text.iter().chain(fraction).filter(|byte| byte.is_ascii_digit());
    let count = whole.digits + fraction.len();
    // Zeros at the end belong to the exponent, so that only digits that count are counted.
    let zeros = all.clone().rev().take_while(|byte| **byte == b'0').count();
    if zeros == count {
        return Ok(0);
    }
    let shift = exponent
        .saturating_add(i64::from(scale))
        .saturating_add(zeros as i64)
        .saturating_sub(fraction.len() as i64);
    if shift < 0 && !rounds {
        return Err(NumberError::TooPrecise);
    }
    let dropped = usize::try_from(shift.min(0).unsigned_abs()).unwrap_or(usize::MAX);
    let kept = (count - zeros).checked_sub(dropped);
    let mut value = 0i128;
    for byte in all.clone().take(kept.unwrap_or(0)) {
        let pushed = value.checked_mul(10).and_then(|v| v.checked_add(i128::from(byte - b'0')));
        value = pushed.ok_or(NumberError::OutOfRange)?;
    }
    if dropped > 0 && kept.and_then(|kept| all.clone().nth(kept)).is_some_and(|byte| *byte >= b'5')
    {
        value = value.checked_add(1).ok_or(NumberError::OutOfRange)?;
    }
    let shifted = u8::try_from(shift.max(0)).ok().and_then(power_of_ten);
    let value = shifted.and_then(|factor| value.checked_mul(factor));
    let limit = power_of_ten(digits.min(MAX_DIGITS)).unwrap_or(i128::MAX);
    match value {
        Some(value) if value < limit => Ok(if negative { -value } else { value }),
        _ => Err(NumberError::OutOfRange),
    }
}

/// The same number with a decimal point and without thousands separators. The digits before the point
/// are checked, the rest is not.
pub(crate) fn plain_spelling(field: &[u8], spelling: Spelling) -> Result<Vec<u8>, NumberError> {
    let (sign, rest) = field.split_at(usize::from(matches!(field.first(), Some(b'-' | b'+'))));
    let ends = |byte: &u8| *byte == spelling.decimal || matches!(byte, b'e' | b'E');
    let (whole, rest) = rest.split_at(rest.iter().position(ends).unwrap_or(rest.len()));
    let whole = Whole::new(whole, spelling)?;
    let mut plain = sign.to_vec();
    plain.extend(whole.text.iter().filter(|byte| byte.is_ascii_digit()));
    match rest {
        [first, fraction @ ..] if *first == spelling.decimal => {
            plain.push(b'.');
            plain.extend_from_slice(fraction);
        }
        exponent => plain.extend_from_slice(exponent),
    }
    Ok(plain)
}

/// Reads the digits after the `e`, at least one. An exponent beyond all numbers is still a number.
pub(crate) fn parse_exponent(text: &[u8]) -> Result<i64, NumberError> {
    let (negative, digits) = split_sign(text);
    if digits.is_empty() || !digits.iter().all(u8::is_ascii_digit) {
        return Err(NumberError::Malformed);
    }
    let push = |value: i64, byte: &u8| (value * 10 + i64::from(byte - b'0')).min(1 << 40);
    let value = digits.iter().fold(0, push);
    Ok(if negative { -value } else { value })
}

/// The digits before the decimal separator, with what groups them.
struct Whole<'t> {
    text: &'t [u8],
    digits: usize,
}

impl<'t> Whole<'t> {
    /// Checks that there are only digits, or groups of three digits after a first one of one to three
    /// that does not start with a zero. Indian groups have two digits, except for the last one.
    fn new(text: &'t [u8], spelling: Spelling) -> Result<Self, NumberError> {
        let first = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
        if first == text.len() {
            return Ok(Self { text, digits: first });
        }
        let mut encoded = [0; 4];
        let separator = spelling.thousands.ok_or(NumberError::Malformed)?.encode_utf8(&mut encoded);
        if !(1..=3).contains(&first) || text[0] == b'0' {
            return Err(NumberError::Malformed);
        }
        // The number of digits, if the groups between the first and the last one have this size.
        let count = |size: usize| {
            let (mut rest, mut digits) = (&text[first..], first);
            while !rest.is_empty() {
                let group = rest.strip_prefix(separator.as_bytes())?;
                let size = if group.len() <= 3 { 3 } else { size };
                let (group, after) = group.split_at_checked(size)?;
                group.iter().all(u8::is_ascii_digit).then_some(())?;
                (rest, digits) = (after, digits + size);
            }
            Some(digits)
        };
        let indian = || count(2).filter(|_| spelling.is_lenient && first <= 2 && separator == ",");
        let digits = count(3).or_else(indian).ok_or(NumberError::Malformed)?;
        Ok(Self { text, digits })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::number::{parse_decimal, write_decimal};

    #[test]
    fn exponents_and_long_numbers_are_read_exactly() {
        for (field, scale, expected) in [
            ("1e3", 2, Ok(100_000)),
            ("1.5E-1", 2, Ok(15)),
            ("-2.50e+1", 2, Ok(-2_500)),
            ("0e999999999999999999999", 2, Ok(0)),
            ("12000e-3", 0, Ok(12)),
            ("\u{2212}1.5", 2, Ok(-150)),
            ("(1e3)", 2, Ok(-100_000)),
            ("7-", 0, Ok(-7)),
            ("-(7)", 0, Err(NumberError::Malformed)),
            ("-7-", 0, Err(NumberError::Malformed)),
            ("()", 0, Err(NumberError::Malformed)),
            ("-", 0, Err(NumberError::Malformed)),
            ("1e-3", 2, Err(NumberError::TooPrecise)),
            ("1e-99999999999999999999", 2, Err(NumberError::TooPrecise)),
            ("1e38", 0, Err(NumberError::OutOfRange)),
            ("1e37", 0, Ok(10i128.pow(37))),
            ("1e99999999999999999999", 2, Err(NumberError::OutOfRange)),
            (
                "12345678901234.123456789012345678",
                18,
                Ok(12_345_678_901_234_123_456_789_012_345_678),
            ),
            ("99999999999999999999999999999999999999", 0, Ok(10i128.pow(38) - 1)),
            ("100000000000000000000000000000000000000", 0, Err(NumberError::OutOfRange)),
            ("1.00000000000000000000000000000000000000000000000000", 2, Ok(100)),
            ("00000000000000000000000000000000000000000000000000.5", 1, Ok(5)),
            ("e3", 2, Err(NumberError::Malformed)),
            ("1e", 2, Err(NumberError::Malformed)),
            ("1e+", 2, Err(NumberError::Malformed)),
            ("1e1.5", 2, Err(NumberError::Malformed)),
            (".", 2, Err(NumberError::Malformed)),
            ("1.2.3", 2, Err(NumberError::Malformed)),
            ("--1", 2, Err(NumberError::Malformed)),
            ("nan", 2, Err(NumberError::Malformed)),
            ("1,000", 2, Err(NumberError::Malformed)),
        ] {
            assert_eq!(
                parse(field.as_bytes(), scale, MAX_DIGITS, Spelling::PLAIN),
                expected,
                "{field}"
            );
        }
        assert_eq!(parse(b"12345", 0, 4, Spelling::PLAIN), Err(NumberError::OutOfRange));
    }

    #[test]
    fn separators_stand_where_they_belong() {
        let european = Spelling { decimal: b',', thousands: Some('.'), ..Spelling::PLAIN };
        let spaced = Spelling { decimal: b',', thousands: Some('\u{a0}'), ..Spelling::PLAIN };
        for (field, spelling, expected) in [
            ("1.234.567,89", european, Ok(123_456_789)),
            ("-1.234,5", european, Ok(-123_450)),
            ("1234,5", european, Ok(123_450)),
            ("1\u{a0}234,5", spaced, Ok(123_450)),
            ("12.34,5", european, Err(NumberError::Malformed)),
            ("1234.567", european, Err(NumberError::Malformed)),
            (".123", european, Err(NumberError::Malformed)),
            ("0.123", european, Err(NumberError::Malformed)),
            ("1.", european, Err(NumberError::Malformed)),
            ("1,234.5", european, Err(NumberError::Malformed)),
        ] {
            assert_eq!(parse(field.as_bytes(), 2, MAX_DIGITS, spelling), expected, "{field}");
        }
    }

    #[test]
    fn digits_that_are_too_many_are_rounded() {
        for (field, scale, expected) in [
            ("1.005", 2, Ok(101)),
            ("-1.005", 2, Ok(-101)),
            ("1.00499999999999999999999999999999999999999999999999", 2, Ok(100)),
            ("0.1000000000000000055511151231257827021181583404541015625", 2, Ok(10)),
            ("9.995", 2, Ok(1_000)),
            ("0.5", 0, Ok(1)),
            ("0.05", 0, Ok(0)),
            ("5e-1", 0, Ok(1)),
            ("5e-2", 0, Ok(0)),
            ("1e-99999999999999999999", 2, Ok(0)),
            ("15e1", 0, Ok(150)),
            ("99999999999999999999999999999999999999.5", 0, Err(NumberError::OutOfRange)),
            ("170141183460469231731687303715884105727.5", 0, Err(NumberError::OutOfRange)),
        ] {
            assert_eq!(parse_rounded(field.as_bytes(), scale), expected, "{field}");
        }
    }

    proptest! {
        #[test]
        fn whatever_the_fast_path_reads_is_read_alike(
            field in prop_oneof!["[+-]?[0-9]{0,20}[.]?[0-9]{0,4}", "[-0-9.e]{0,8}"], scale in 0..19u8,
        ) {
            if let Ok(value) = parse_decimal(field.as_bytes(), scale) {
                let read = parse(field.as_bytes(), scale, MAX_DIGITS, Spelling::PLAIN);
                prop_assert_eq!(read, Ok(i128::from(value)));
            }
        }

        #[test]
        fn what_is_written_is_read_again(
            value in -(10i128.pow(38) - 1)..10i128.pow(38), scale in 0..39u8, exponent in -5..5i64,
        ) {
            let mut text = Vec::new();
            write_decimal(value, scale, &mut text);
            prop_assert_eq!(parse(&text, scale, MAX_DIGITS, Spelling::PLAIN), Ok(value));
            // An exponent moves the point.
            if let Some(moved) = u8::try_from(i64::from(scale) - exponent).ok().filter(|s| *s <= 40) {
                text.extend_from_slice(format!("e{exponent}").as_bytes());
                prop_assert_eq!(parse(&text, moved, MAX_DIGITS, Spelling::PLAIN), Ok(value));
            }
        }
    }
}
