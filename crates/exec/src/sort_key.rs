//! Sort keys: encodings of values whose bytes compare as the values do. No key is a prefix of another one, so the
//! keys of several columns can follow each other, and inverted bytes give the descending order.

/// Appends a byte for the sign and the length, and then the significant bytes.
#[inline(always)]
pub(crate) fn put_number(out: &mut Vec<u8>, number: i128) {
    let Ok(number) = u64::try_from(number) else { return put_any_number(out, number) };
    let unused = number.leading_zeros() / 8;
    let mut bytes = [0x88 - unused as u8; 9];
    bytes[1..].copy_from_slice(&number.wrapping_shl(8 * unused).to_be_bytes());
    out.extend_from_slice(&bytes);
    out.truncate(out.len() - unused as usize);
}

fn put_any_number(out: &mut Vec<u8>, number: i128) {
    let magnitude = if number < 0 { !number } else { number };
    let len = (i128::BITS - magnitude.leading_zeros()).div_ceil(8) as u8;
    out.push(if number < 0 { 0x7f - len } else { 0x80 + len });
    // A copy of a fixed length needs no call.
    out.extend_from_slice(&number.wrapping_shl(8 * u32::from(16 - len)).to_be_bytes());
    out.truncate(out.len() - usize::from(16 - len));
}

/// Appends the text with each byte raised by one, and a zero. UTF-8 has no byte 255.
pub(crate) fn put_text(out: &mut Vec<u8>, text: &[u8]) {
    out.extend(text.iter().map(|byte| byte.saturating_add(1)));
    out.push(0);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_ascending(keys: &[Vec<u8>]) {
        for pair in keys.windows(2) {
            assert!(pair[0] < pair[1] && !pair[1].starts_with(&pair[0]), "{pair:?}");
        }
    }

    #[test]
    fn keys_are_in_the_order_of_their_values_and_none_begins_with_another() {
        let numbers = [i128::MIN, -65_537, -65_536, -257, -256, -2, -1, 0, 1, 255, 256, i128::MAX];
        assert_ascending(&numbers.map(|number| {
            let mut key = Vec::new();
            put_number(&mut key, number);
            key
        }));
        assert_ascending(&["", "\0", "\0\0", "a", "a\0", "ab", "é", "\u{10ffff}"].map(|text| {
            let mut key = Vec::new();
            put_text(&mut key, text.as_bytes());
            key
        }));
    }
}
