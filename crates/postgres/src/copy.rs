//! The three formats of `COPY`.

mod encoding;
mod marks;
mod reading;

use cortado_engine::sql::{CopyFormat, CopyOptions};

pub(crate) use self::encoding::Transcoder;
pub(crate) use self::marks::{BINARY_END, BINARY_HEAD};
use self::marks::{END, ESCAPES};
pub(crate) use self::reading::Reader;

/// Appends a value of a line.
pub(crate) fn write_value(options: &CopyOptions, value: Option<&[u8]>, out: &mut Vec<u8>) {
    let &CopyOptions { format, delimiter, quote, escape, ref null, .. } = options;
    let Some(value) = value else { return out.extend_from_slice(null.as_bytes()) };
    let is_special =
        |&byte: &u8| byte == delimiter || byte == quote || matches!(byte, b'\n' | b'\r');
    if format == CopyFormat::Text {
        if value.iter().all(|&byte| byte >= b' ' && byte != b'\\' && byte != delimiter) {
            return out.extend_from_slice(value);
        }
        for &byte in value {
            match ESCAPES.iter().find(|(_, escaped)| *escaped == byte) {
                Some((letter, _)) => out.extend([b'\\', *letter]),
                None if byte == delimiter => out.extend([b'\\', byte]),
                None => out.push(byte),
            }
        }
    } else if value == null.as_bytes() || value == END || value.iter().any(is_special) {
        out.push(quote);
        for &byte in value {
            out.extend((byte == quote || byte == escape).then_some(escape));
            out.push(byte);
        }
        out.push(quote);
    } else {
        out.extend_from_slice(value);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::decoders::copied_rows as read;
    use crate::wire::tests::{noise, seeded};

    #[test]
    fn all_lines_or_none_end_in_a_bare_carriage_return() {
        for options in [CopyFormat::Text, CopyFormat::Csv].map(CopyOptions::of) {
            let rows = [b"a", b"b"].map(|value| vec![Some(value.to_vec())]);
            for text in ["a\rb", "a\rb\r", "a\rb\r\\.\r", "a\r\nb\n"] {
                assert_eq!(read(&options, text.as_bytes(), 1).unwrap(), rows, "{text:?}");
            }
            for text in ["a\rb\n", "a\rb\r\n", "a\nb\rc\n"] {
                assert_eq!(read(&options, text.as_bytes(), 1), None, "{text:?}");
            }
        }
    }

    proptest! {
        #![proptest_config(seeded())]

        #[test]
        fn rows_come_back_however_they_are_cut(
            rows in prop::collection::vec(prop::collection::vec(prop::option::of(r#"[\\N.,"\t\r\nx1]{0,4}"#.prop_map(String::into_bytes)), 1..3), 0..4),
            piece in 1..9_usize,
        ) {
            let csv = CopyOptions::of(CopyFormat::Csv);
            for options in [CopyOptions::of(CopyFormat::Text), CopyOptions { escape: b'\\', ..csv.clone() }, csv] {
                let mut bytes = Vec::new();
                for row in &rows {
                    for (number, value) in (1..).zip(row) {
                        write_value(&options, value.as_deref(), &mut bytes);
                        bytes.push(if number == row.len() { b'\n' } else { options.delimiter });
                    }
                }
                prop_assert_eq!(read(&options, &bytes, piece), Some(rows.clone()));
            }
        }

        #[test]
        fn any_bytes_mean_the_same_in_any_pieces(binary in noise(), text in r#"[\\.,"\r\nx7]{0,12}"#) {
            let binary = [BINARY_HEAD, &binary].concat();
            for (format, bytes) in [(CopyFormat::Binary, &*binary), (CopyFormat::Csv, text.as_bytes()), (CopyFormat::Text, text.as_bytes())] {
                let options = CopyOptions::of(format);
                prop_assert_eq!(read(&options, bytes, 1), read(&options, bytes, 99));
            }
        }
    }
}
