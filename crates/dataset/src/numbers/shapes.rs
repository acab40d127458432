//! What sets the values of a column apart. Values of one shape that pass the same tests read alike.

use std::net::Ipv4Addr;

/// A column with more shapes is no column of numbers.
pub(crate) const MOST_SHAPES: usize = 4_096;

pub(crate) fn is_round(value: &[u8]) -> bool {
    value.ends_with(b".000")
}

pub(crate) fn is_address(value: &[u8]) -> bool {
    str::from_utf8(value).is_ok_and(|text| text.trim().parse::<Ipv4Addr>().is_ok())
}

/// A hash of a value in which all digits are alike, except for a zero in front and the digits of an exponent.
pub(crate) fn shape(value: &[u8]) -> u64 {
    let (mut is_first, mut is_exponent) = (true, false);
    value.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        let is_digit = byte.is_ascii_digit();
        let counts = !is_digit || is_exponent || (is_first && *byte == b'0');
        is_first &= !is_digit;
        is_exponent |= matches!(byte, b'e' | b'E');
        (hash ^ u64::from(if counts { *byte } else { b'1' })).wrapping_mul(0x0100_0000_01b3)
    })
}
