//! The pieces of arrays, JSON and intervals. Their bytes compare as their values do, no piece begins with another one,
//! and all are UTF-8, so operators treat them like texts. Tables and views store them.

use std::borrow::Cow;

/// The first byte of zero. That of any other number is further from it by the count of its groups.
const ZERO: u8 = 0x40;
/// 128 bits are so many groups of seven.
const GROUPS: u8 = 19;
const END: u8 = 0;
/// It stands before itself and before [`END`], which are then raised by one.
const ESCAPE: u8 = 1;

pub(crate) fn put_number(number: i128, out: &mut Vec<u8>) {
    let magnitude = if number < 0 { !number } else { number };
    let groups = (i128::BITS - magnitude.leading_zeros()).div_ceil(7) as u8;
    out.push(if number < 0 { ZERO - 1 - groups } else { ZERO + groups });
    out.extend((0..groups).rev().map(|group| (number >> (7 * group)) as u8 & 0x7f));
}

pub(crate) fn take_number(bytes: &mut &[u8]) -> Option<i128> {
    let first = *bytes.split_off_first()?;
    let (sign, groups) = if first < ZERO { (-1, ZERO - 1 - first) } else { (0, first - ZERO) };
    let bits = bytes.split_off(..usize::from(groups)).filter(|_| groups <= GROUPS)?;
    Some(bits.iter().fold(sign, |high, group| high << 7 | i128::from(*group)))
}

pub(crate) fn put_text(mut text: &[u8], out: &mut Vec<u8>) {
    while let Some(at) = memchr::memchr2(END, ESCAPE, text) {
        out.extend_from_slice(&text[..at]);
        out.extend([ESCAPE, text[at] + 1]);
        text = &text[at + 1..];
    }
    out.extend_from_slice(text);
    out.push(END);
}

/// Takes a text with its escapes.
pub(crate) fn skip_text<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let end = memchr::memchr(END, bytes)?;
    Some(&bytes.split_off(..=end)?[..end])
}

pub(crate) fn take_text<'a>(bytes: &mut &'a [u8]) -> Option<Cow<'a, [u8]>> {
    let mut escaped = skip_text(bytes)?;
    if !escaped.contains(&ESCAPE) {
        return Some(escaped.into());
    }
    let mut text = Vec::with_capacity(escaped.len());
    while let Some(&byte) = escaped.split_off_first() {
        text.push(if byte == ESCAPE { escaped.split_off_first()?.checked_sub(1)? } else { byte });
    }
    Some(text.into())
}
