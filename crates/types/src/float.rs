//! Floating-point numbers (IEEE 754, 64 bits) as whole numbers in the same order. All that works on
//! whole numbers then works on floats: comparing, grouping, joining, sorting, least and greatest.
//!
//! There are only finite floats, and one zero: a field or a calculation with any other outcome is an
//! error of its row. So equality is equality of bits, and the order is total.

use crate::decimal::plain_spelling;
use crate::number::{NumberError, Spelling, unusual_negative, write_decimal};

/// The powers of ten that are floats.
const POWERS: [f64; 23] = [
    1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16,
    1e17, 1e18, 1e19, 1e20, 1e21, 1e22,
];
/// Whole numbers up to this one are floats.
const WHOLE: u128 = 1 << 53;

/// The whole number that stands for a float: its bits without the sign, negated if the float is
/// negative. `None` if the float is not finite.
#[inline]
pub fn pack(value: f64) -> Option<i64> {
    let bits = value.to_bits().cast_signed();
    let sign = bits >> 63;
    value.is_finite().then_some(((bits & i64::MAX) ^ sign) - sign)
}

/// The float that a whole number stands for.
#[inline]
pub fn unpack(packed: i64) -> f64 {
    let sign = packed.cast_unsigned() & 1 << 63;
    f64::from_bits((packed.unsigned_abs() & !(1 << 63)) | sign)
}

/// A packed float as `number * 2^exponent`; the number has at most 53 bits.
#[inline]
pub fn parts(packed: i64) -> (i128, i16) {
    let magnitude = packed.unsigned_abs();
    let (exponent, fraction) = (magnitude >> 52 & 0x7ff, (magnitude & ((1 << 52) - 1)) as i64);
    // The least exponent belongs to numbers without the leading bit, which all others have.
    let number = if exponent == 0 { fraction } else { fraction | 1 << 52 };
    let number = if packed < 0 { -number } else { number };
    (i128::from(number), exponent.max(1) as i16 - 1_075)
}

/// Reads a number in any spelling as the nearest float, packed.
pub fn parse(field: &[u8], spelling: Spelling) -> Result<i64, NumberError> {
    let field = spelling.without_dash(field);
    if let Some(rest) =
        unusual_negative(field).filter(|rest| rest.first().is_some_and(u8::is_ascii_digit))
    {
        return parse(rest, spelling)
            .and_then(|value| pack(-unpack(value)).ok_or(NumberError::Malformed));
    }
    // Without digits it can only be a word such as `nan`.
    let digits = field.iter().any(u8::is_ascii_digit);
    let plain = spelling.decimal == b'.' && spelling.thousands.is_none();
    let value = if plain || !digits {
        parse_plain(field)?
    } else {
        parse_plain(&plain_spelling(field, spelling)?)?
    };
    pack(value).ok_or(if digits { NumberError::OutOfRange } else { NumberError::NotFinite })
}

fn parse_plain(field: &[u8]) -> Result<f64, NumberError> {
    let text = std::str::from_utf8(field).map_err(|_| NumberError::Malformed)?;
    text.parse().map_err(|_| NumberError::Malformed)
}

/// The float nearest to a decimal, ties to even.
#[inline]
pub fn nearest(mantissa: i128, scale: u8) -> f64 {
    match POWERS.get(usize::from(scale)) {
        // Both are floats, so the division is the only rounding (Clinger, "How to read floating point
        // numbers accurately", 1990).
        Some(power) if scale == 0 || mantissa.unsigned_abs() <= WHOLE => mantissa as f64 / power,
        _ => {
            let mut text = Vec::new();
            write_decimal(mantissa, scale, &mut text);
            parse_plain(&text).expect("a decimal is a number")
        }
    }
}

/// Appends a packed float with the fewest digits that are read as the same float: `0.1`, `2.0`,
/// `1e+16`, `1.5e-7`. Of two such texts that are equally near, the one whose last digit is even.
pub fn write(packed: i64, out: &mut Vec<u8>) {
    out.extend_from_slice(zmij::Buffer::new().format_finite(unpack(packed)).as_bytes());
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn text(packed: i64) -> String {
        let mut out = Vec::new();
        write(packed, &mut out);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn floats_are_read_to_the_nearest_and_written_shortest() {
        for (field, expected) in [
            ("0.1", Ok("0.1")),
            ("+2", Ok("2.0")),
            ("-0.0", Ok("0.0")),
            ("1e3", Ok("1000.0")),
            (".5", Ok("0.5")),
            ("5.", Ok("5.0")),
            ("0.30000000000000004", Ok("0.30000000000000004")),
            // Halfway between two floats: the even one.
            ("9007199254740993", Ok("9007199254740992.0")),
            ("9007199254740993.0000000000000000000000000001", Ok("9007199254740994.0")),
            ("123456789012345678", Ok("1.2345678901234568e+17")),
            ("0.00001", Ok("0.00001")),
            ("0.0000015", Ok("1.5e-6")),
            // `…661.3` is the same float, and as near.
            ("666666666666661.25", Ok("666666666666661.2")),
            ("1.7976931348623157e308", Ok("1.7976931348623157e+308")),
            ("4.9e-324", Ok("5e-324")),
            ("1e-400", Ok("0.0")),
            ("1e309", Err(NumberError::OutOfRange)),
            ("-1e999999999999", Err(NumberError::OutOfRange)),
            ("nan", Err(NumberError::NotFinite)),
            ("-Infinity", Err(NumberError::NotFinite)),
            ("inf", Err(NumberError::NotFinite)),
            ("", Err(NumberError::Malformed)),
            (".", Err(NumberError::Malformed)),
            ("1,5", Err(NumberError::Malformed)),
            ("0x10", Err(NumberError::Malformed)),
            (" 1", Err(NumberError::Malformed)),
            ("1_000", Err(NumberError::Malformed)),
        ] {
            let read = parse(field.as_bytes(), Spelling::PLAIN).map(text);
            assert_eq!(read.as_deref(), expected.as_deref(), "{field}");
        }
        let european = Spelling { decimal: b',', thousands: Some('.'), ..Spelling::PLAIN };
        assert_eq!(parse(b"-1.234.567,5e-1", european).map(text).as_deref(), Ok("-123456.75"));
        assert_eq!(parse(b"1234.5", european), Err(NumberError::Malformed));
        assert_eq!(parse(b"nan", european), Err(NumberError::NotFinite));
    }

    proptest! {
        #[test]
        fn packed_floats_have_the_order_of_floats(a: f64, b: f64) {
            if let (Some(packed_a), Some(packed_b)) = (pack(a), pack(b)) {
                prop_assert_eq!(Some(packed_a.cmp(&packed_b)), a.partial_cmp(&b));
                prop_assert_eq!(unpack(packed_a), a);
                prop_assert_eq!(unpack(-packed_a), -a);
            }
            prop_assert_eq!(pack(a).is_some(), a.is_finite());
        }

        #[test]
        fn what_is_written_is_read_again(bits: u64) {
            if let Some(packed) = pack(f64::from_bits(bits)) {
                prop_assert_eq!(parse(text(packed).as_bytes(), Spelling::PLAIN), Ok(packed));
            }
        }

        #[test]
        fn the_nearest_float_of_a_decimal_is_that_of_its_text(
            mantissa in prop_oneof![-(10i128.pow(38) - 1)..10i128.pow(38), -100_000..100_000i128],
            scale in 0..39u8,
        ) {
            let mut decimal = Vec::new();
            write_decimal(mantissa, scale, &mut decimal);
            let expected: f64 = String::from_utf8(decimal).unwrap().parse().unwrap();
            prop_assert_eq!(nearest(mantissa, scale), expected);
        }
    }
}
