//! Truth values and UUIDs: reads and writes them.

use uuid::Uuid;
use uuid::fmt::Hyphenated;

/// The spellings of truth values, in any case. Results have the first ones.
const TRUE: [&str; 5] = ["true", "t", "yes", "y", "1"];
const FALSE: [&str; 5] = ["false", "f", "no", "n", "0"];

/// Turns numbers without a sign into numbers with one, and back; the order stays.
const SIGN: u128 = 1 << 127;

/// Reads a truth value.
pub fn parse_bool(text: &[u8]) -> Option<bool> {
    let is = |words: [&str; 5]| words.iter().any(|word| text.eq_ignore_ascii_case(word.as_bytes()));
    if is(TRUE) { Some(true) } else { is(FALSE).then_some(false) }
}

/// Appends a truth value.
pub(crate) fn write_bool(value: bool, out: &mut Vec<u8>) {
    out.extend_from_slice(if value { TRUE[0] } else { FALSE[0] }.as_bytes());
}

/// Reads a UUID with or without hyphens, in any case, also in braces or after `urn:uuid:`. Numbers of
/// UUIDs have the order of their texts.
pub fn parse_uuid(text: &[u8]) -> Option<i128> {
    let id = Uuid::try_parse_ascii(text).ok()?;
    Some((id.as_u128() ^ SIGN).cast_signed())
}

/// Appends a UUID: 32 digits in lower case, with hyphens.
pub(crate) fn write_uuid(value: i128, out: &mut Vec<u8>) {
    let id = Uuid::from_u128(value.cast_unsigned() ^ SIGN);
    let mut text = Uuid::encode_buffer();
    out.extend_from_slice(Hyphenated::from_uuid(id).encode_lower(&mut text).as_bytes());
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn text(value: i128) -> String {
        let mut out = Vec::new();
        write_uuid(value, &mut out);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn truth_values_and_uuids_have_several_spellings() {
        for (text, value) in [
            ("true", Some(true)),
            ("YES", Some(true)),
            ("1", Some(true)),
            ("F", Some(false)),
            ("0", Some(false)),
            ("2", None),
            ("", None),
            ("true ", None),
            ("truee", None),
        ] {
            assert_eq!(parse_bool(text.as_bytes()), value, "{text}");
        }
        let id = "f81d4fae-7dec-11d0-a765-00a0c91e6bf6";
        for spelling in [
            id,
            "F81D4FAE-7DEC-11D0-A765-00A0C91E6BF6",
            "{f81d4fae-7dec-11d0-a765-00a0c91e6bf6}",
            "f81d4fae7dec11d0a76500a0c91e6bf6",
            "urn:uuid:f81d4fae-7dec-11d0-a765-00a0c91e6bf6",
        ] {
            assert_eq!(
                parse_uuid(spelling.as_bytes()).map(text).as_deref(),
                Some(id),
                "{spelling}"
            );
        }
        for bad in ["", "f81d4fae", &id[1..], &format!("{id}0"), &id.replace('f', "g")] {
            assert_eq!(parse_uuid(bad.as_bytes()), None, "{bad}");
        }
    }

    proptest! {
        #[test]
        fn numbers_of_uuids_have_the_order_of_their_texts(a: i128, b: i128) {
            prop_assert_eq!(a.cmp(&b), text(a).cmp(&text(b)));
            prop_assert_eq!(parse_uuid(text(a).as_bytes()), Some(a));
        }
    }
}
