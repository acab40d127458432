//! Exact numbers: reads, writes and divides them.

use std::cmp::Ordering;

use ethnum::I256;

/// How a number is rounded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub enum Rounding {
    Floor,
    Ceiling,
    /// To the nearest, halves away from zero.
    Nearest,
    /// To the nearest, halves to the even one.
    Even,
    TowardZero,
}

impl Rounding {
    /// Whether a number between two whole ones becomes the greater. `fraction` compares its distance from the lesser
    /// one with a half; the other arguments describe that lesser one.
    #[inline]
    pub fn goes_up(self, fraction: Ordering, is_negative: bool, is_odd: bool) -> bool {
        match self {
            Self::Floor => false,
            Self::Ceiling => true,
            Self::TowardZero => is_negative,
            Self::Nearest => fraction.is_gt() || (fraction.is_eq() && !is_negative),
            Self::Even => fraction.is_gt() || (fraction.is_eq() && is_odd),
        }
    }
}

/// Why a field is not a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NumberError {
    /// The field is not spelled like a number.
    Malformed,
    /// There are digits other than zero beyond the scale.
    TooPrecise,
    /// The number is beyond 64 bits.
    OutOfRange,
    /// `nan` or `inf`.
    NotFinite,
}

/// How numbers are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spelling {
    /// The byte before fractional digits.
    pub decimal: u8,
    /// What stands between groups of three digits.
    pub thousands: Option<char>,
    /// Whether groups may be Indian ones (`12,34,567`), and a decimal may have the noise of a float.
    pub is_lenient: bool,
    /// Whether a dash behind the point stands for no cents, as in `10,-`. Otherwise it is a minus.
    pub has_dash: bool,
}

impl Spelling {
    /// A point before fractional digits, and nothing between thousands.
    pub const PLAIN: Self =
        Self { decimal: b'.', thousands: None, is_lenient: false, has_dash: false };

    /// A field without a dash that stands for no cents.
    pub(crate) fn without_dash(self, field: &[u8]) -> &[u8] {
        field.strip_suffix(&[self.decimal, b'-']).filter(|_| self.has_dash).unwrap_or(field)
    }
}

/// Whether a number begins with a minus, and what follows its sign.
#[inline]
pub(crate) fn split_sign(field: &[u8]) -> (bool, &[u8]) {
    match field {
        [b'-', rest @ ..] => (true, rest),
        [b'+', rest @ ..] | rest => (false, rest),
    }
}

/// The rest of a number that is negative, as spreadsheets and accounting programs write some: with a typographic
/// minus (`−3`), in brackets or with the minus behind it.
pub(crate) fn unusual_negative(field: &[u8]) -> Option<&[u8]> {
    match field {
        [0xe2, 0x88, 0x92, rest @ ..] | [b'(', rest @ .., b')'] | [rest @ .., b'-'] => Some(rest),
        _ => None,
    }
}

/// Whether each byte is at most 9.
#[inline]
pub const fn are_digits(values: u64) -> bool {
    (values | values.wrapping_add(0x7676_7676_7676_7676)) & 0x8080_8080_8080_8080 == 0
}

/// Turns the digits in the last `len` of these bytes, 1 to 8, into their values, and the bytes before them into
/// zeros.
#[inline]
pub fn digit_values(eight: [u8; 8], len: usize) -> u64 {
    const ZEROS: u64 = u64::from_le_bytes([b'0'; 8]);
    (u64::from_le_bytes(eight) ^ ZEROS) & u64::MAX << (64 - 8 * len as u32)
}

/// The number that has these eight [`digit_values`].
#[inline]
pub fn from_digits(digits: u64) -> i64 {
    let pairs = digits * 10 + (digits >> 8);
    let value = ((pairs & 0x0000_00ff_0000_00ff).wrapping_mul(0x000f_4240_0000_0064))
        .wrapping_add((pairs >> 16 & 0x0000_00ff_0000_00ff).wrapping_mul(0x0000_2710_0000_0001));
    i64::from((value >> 32) as u32)
}

/// Reads a decimal of digits and at most one `POINT`, as nearly every field is. The field is the last
/// `len` of these eight bytes, 1 to 8. It reads all digits at once, within a word, since loops over
/// a varying number of bytes are mispredicted (Lemire, "Quickly parsing eight digits", 2018).
/// `None` if only [`parse_decimal`] can tell what the field is.
#[inline]
pub fn parse_eight<const POINT: u8>(eight: [u8; 8], len: usize, scale: u8) -> Option<i64> {
    const LOW: u64 = 0x7f7f_7f7f_7f7f_7f7f;
    let points = u64::from_le_bytes([POINT ^ b'0'; 8]);
    let mut digits = digit_values(eight, len);
    let other = digits ^ points;
    let points = !(((other & LOW) + LOW) | other | LOW);
    let mut fraction = 0;
    if points != 0 {
        // Removes the point: the digits before it move up, towards the last byte.
        let point = points.trailing_zeros() - 7;
        let below = digits & ((1 << point) - 1);
        let above = digits & (u64::MAX << point << 7 << 1);
        digits = below << 8 | above;
        fraction = (56 - point) / 8;
    }
    let alone = len as u32 == fraction + u32::from(points != 0);
    if !are_digits(digits) || alone {
        return None;
    }
    let value = from_digits(digits);
    match u32::from(scale).checked_sub(fraction) {
        Some(missing) if missing <= 10 => Some(value * 10i64.pow(missing)),
        // A whole number exported as `1038745.0`.
        None if scale == 0 && fraction == 1 && value % 10 == 0 => Some(value / 10),
        _ => None,
    }
}

/// Reads a decimal with `scale` fractional digits as its mantissa. With scale 0 it reads whole
/// numbers, including those exported as `1038745.0`.
pub fn parse_decimal(field: &[u8], scale: u8) -> Result<i64, NumberError> {
    let (negative, digits) = split_sign(field);
    let mut value = 0i64;
    let mut whole = 0;
    while let Some(digit) = digits.get(whole).map(|b| b.wrapping_sub(b'0'))
        && digit <= 9
    {
        value = push_digit(value, digit)?;
        whole += 1;
    }
    let fraction = match &digits[whole..] {
        [] => &[][..],
        [b'.', fraction @ ..] => fraction,
        _ => return Err(NumberError::Malformed),
    };
    if whole + fraction.len() == 0 {
        return Err(NumberError::Malformed);
    }
    let kept = fraction.len().min(usize::from(scale));
    for byte in &fraction[..kept] {
        let digit = byte.wrapping_sub(b'0');
        if digit > 9 {
            return Err(NumberError::Malformed);
        }
        value = push_digit(value, digit)?;
    }
    for _ in kept..usize::from(scale) {
        value = push_digit(value, 0)?;
    }
    if !fraction[kept..].iter().all(u8::is_ascii_digit) {
        return Err(NumberError::Malformed);
    }
    if fraction[kept..].iter().any(|b| *b != b'0') {
        return Err(NumberError::TooPrecise);
    }
    // The value was accumulated as a negative number, because their range is larger by one.
    if negative { Ok(value) } else { value.checked_neg().ok_or(NumberError::OutOfRange) }
}

fn push_digit(value: i64, digit: u8) -> Result<i64, NumberError> {
    value
        .checked_mul(10)
        .and_then(|v| v.checked_sub(i64::from(digit)))
        .ok_or(NumberError::OutOfRange)
}

/// Appends a mantissa as a decimal with exactly `scale` fractional digits.
pub fn write_decimal(value: i128, scale: u8, out: &mut Vec<u8>) {
    if value < 0 {
        out.push(b'-');
    }
    let (mut wide, scale, start) = (value.unsigned_abs(), usize::from(scale), out.len());
    // Divisions of 64 bits are much faster.
    let log = u64::try_from(wide).map_or_else(|_| wide.ilog10(), |narrow| narrow.max(1).ilog10());
    // A copy of a fixed length needs no call.
    out.extend_from_slice(&[b'.'; 64]);
    let whole = 1 + (log as usize).saturating_sub(scale);
    out.truncate(start + whole + usize::from(scale > 0) + scale);
    let (whole, fraction) = out[start..].split_at_mut(whole);
    let digits = whole.iter_mut().chain(fraction.get_mut(1..).unwrap_or_default()).rev();
    match u64::try_from(wide) {
        Ok(mut rest) => {
            digits.for_each(|digit| (*digit, rest) = (b'0' + (rest % 10) as u8, rest / 10))
        }
        Err(_) => digits.for_each(|digit| (*digit, wide) = (b'0' + (wide % 10) as u8, wide / 10)),
    }
}

/// `10^exponent`, if it fits.
#[inline]
pub fn power_of_ten(exponent: u8) -> Option<i128> {
    10i128.checked_pow(u32::from(exponent))
}

/// Quotient rounded half to even; `None` if the divisor is 0 or the result does not fit.
pub(crate) fn divide_half_even(numerator: i128, divisor: i128) -> Option<i128> {
    let quotient = numerator.checked_div(divisor)?;
    let remainder = numerator.checked_rem(divisor)?.unsigned_abs();
    let rest = divisor.unsigned_abs() - remainder;
    let up = remainder > rest || (remainder == rest && quotient % 2 != 0);
    if !up {
        Some(quotient)
    } else if (numerator < 0) == (divisor < 0) {
        quotient.checked_add(1)
    } else {
        quotient.checked_sub(1)
    }
}

/// `numerator * factor / divisor`, rounded half to even, also where the product is beyond 128 bits; `None` if
/// the divisor is 0 or the result does not fit.
pub fn quotient(numerator: i128, factor: i128, divisor: i128) -> Option<i128> {
    if let Some(product) = numerator.checked_mul(factor) {
        return divide_half_even(product, divisor);
    }
    let (product, divisor) = (I256::from(numerator) * I256::from(factor), I256::from(divisor));
    let (product, divisor) = if divisor < 0 { (-product, -divisor) } else { (product, divisor) };
    let floor = product.checked_div_euclid(divisor)?;
    let twice = (product - floor * divisor) * 2;
    let up = twice > divisor || (twice == divisor && floor % 2 != 0);
    i128::try_from(floor + I256::from(up)).ok()
}

/// The mean of `count` values whose sum is `carry * 2^128 + rest`, times `10^shift`, rounded half to
/// even; `None` if there are no values or the result is beyond 128 bits.
pub fn mean((carry, rest): (i64, i128), count: u64, shift: u8) -> Option<i128> {
    let negative = if carry == 0 { rest < 0 } else { carry < 0 };
    // The magnitude in parts of 64 bits, from the highest. A remainder that is negative borrows.
    let carry = i128::from(carry) - i128::from(rest < 0);
    let (high, low) = match (negative, rest as u128) {
        (false, low) => (carry, low),
        (true, 0) => (-carry, 0),
        (true, low) => (-carry - 1, low.wrapping_neg()),
    };
    let divisor = u128::from(count);
    let (mut quotient, mut remainder) = (0u128, 0u128);
    for part in [u64::try_from(high).ok()?, (low >> 64) as u64, low as u64] {
        let dividend = remainder << 64 | u128::from(part);
        quotient = quotient.checked_mul(1 << 64)?.checked_add(dividend.checked_div(divisor)?)?;
        remainder = dividend % divisor;
    }
    let factor = power_of_ten(shift)?;
    let whole = i128::try_from(quotient).ok()?.checked_mul(factor)?;
    let fraction = i128::try_from(remainder).ok()?.checked_mul(factor)?;
    // The fraction is rounded as a part of the whole, whose parity decides about halves.
    let divisor = i128::from(count);
    let floor = whole.checked_add(fraction / divisor)?;
    let twice = (fraction % divisor) * 2;
    let up = twice > divisor || (twice == divisor && floor % 2 != 0);
    let magnitude = floor.checked_add(i128::from(up))?;
    Some(if negative { -magnitude } else { magnitude })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn text(value: i128, scale: u8) -> String {
        let mut out = Vec::new();
        write_decimal(value, scale, &mut out);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn decimals_are_read_exactly() {
        for (field, scale, expected) in [
            ("75", 2, Ok(7500)),
            ("75.5", 2, Ok(7550)),
            ("-0.05", 2, Ok(-5)),
            ("+1.250", 2, Ok(125)),
            ("1038745.0", 0, Ok(1_038_745)),
            (".5", 1, Ok(5)),
            ("5.", 1, Ok(50)),
            ("-9223372036854775808", 0, Ok(i64::MIN)),
            ("9223372036854775808", 0, Err(NumberError::OutOfRange)),
            ("1.255", 2, Err(NumberError::TooPrecise)),
            ("1.5", 0, Err(NumberError::TooPrecise)),
            ("", 2, Err(NumberError::Malformed)),
            (".", 2, Err(NumberError::Malformed)),
            ("-", 2, Err(NumberError::Malformed)),
            ("1,5", 2, Err(NumberError::Malformed)),
            ("1.2x", 1, Err(NumberError::Malformed)),
            ("1e3", 2, Err(NumberError::Malformed)),
            ("nan", 2, Err(NumberError::Malformed)),
            (" 1", 2, Err(NumberError::Malformed)),
        ] {
            assert_eq!(parse_decimal(field.as_bytes(), scale), expected, "{field}");
        }
    }

    proptest! {
        #[test]
        fn eight_bytes_are_read_as_all_others(
            before in proptest::array::uniform8(any::<u8>()),
            field in prop_oneof!["[0-9]{1,8}", "[0-9]{0,4}[.][0-9]{0,3}", "[0-9.+x,-]{1,8}"],
            scale in 0..19u8,
        ) {
            let text = [&before, field.as_bytes()].concat();
            if let Some(value) = parse_eight::<b'.'>(*text.last_chunk().unwrap(), field.len(), scale) {
                prop_assert_eq!(parse_decimal(field.as_bytes(), scale), Ok(value));
            }
        }
    }

    #[test]
    fn usual_fields_are_read_within_a_word() {
        for (field, scale, value) in
            [("75.5", 2, 7550), ("8", 0, 8), ("12345678", 0, 12_345_678), ("103874.0", 0, 103_874)]
        {
            let text = format!("transact{field}");
            let eight = *text.as_bytes().last_chunk().unwrap();
            assert_eq!(parse_eight::<b'.'>(eight, field.len(), scale), Some(value), "{field}");
        }
    }

    #[test]
    fn decimals_are_written_with_their_scale() {
        assert_eq!(text(7500, 2), "75.00");
        assert_eq!(text(-5, 2), "-0.05");
        assert_eq!(text(0, 0), "0");
        assert_eq!(text(i128::MIN, 0), i128::MIN.to_string());
        assert_eq!(text(12, 18), "0.000000000000000012");
    }

    proptest! {
        #[test]
        fn means_are_quotients_also_beyond_128_bits(
            rest in prop_oneof![any::<i128>(), -1000..1000i128], count in 1..20u64, shift in 0..7u8,
            carry in -2..3i64, extra in 0..3i128,
        ) {
            let expected = rest
                .checked_mul(power_of_ten(shift).unwrap())
                .and_then(|scaled| divide_half_even(scaled, i128::from(count)));
            if let Some(expected) = expected {
                prop_assert_eq!(mean((0, rest), count, shift), Some(expected));
            }
            // The sum of 2^64 times a value is that value times 2^64, whatever it carries.
            let value = i128::from(carry) * (1 << 64) + extra;
            let (carry, rest) = (carry, extra << 64);
            prop_assert_eq!(mean((carry, rest), 1 << 63, 0), Some(value * 2));
        }
    }

    #[test]
    fn division_rounds_half_to_even() {
        for (n, d, q) in
            [(5, 2, 2), (7, 2, 4), (-5, 2, -2), (-7, 2, -4), (7, -2, -4), (8, 3, 3), (7, 3, 2)]
        {
            assert_eq!(divide_half_even(n, d), Some(q), "{n}/{d}");
        }
        assert_eq!(divide_half_even(1, 0), None);
        assert_eq!(divide_half_even(i128::MIN, -1), None);
    }
}
