//! The three formats of `COPY`.

mod marks;
mod reading;

use cortado_engine::sql::{CopyFormat, CopyOptions};

pub(crate) use self::marks::{BINARY_END, BINARY_HEAD};
use self::marks::{END, ESCAPES};
pub(crate) use self::reading::Reader;

/// Appends a value of a line.
pub(crate) fn write_value(options: &CopyOptions, value: Option<&[u8]>, out: &mut Vec<u8>) {
    let &CopyOptions { format, delimiter, quote, escape, ref null, .. } = options;
    let Some(value) = value else { return out.extend_from_slice(null.as_bytes()) };
    if format == CopyFormat::Text {
        for &byte in value {
            match ESCAPES.iter().find(|(_, of)| *of == byte) {
                Some((letter, _)) => out.extend([b'\\', *letter]),
                None if byte == delimiter => out.extend([b'\\', byte]),
                None => out.push(byte),
            }
        }
    } else if value == null.as_bytes()
        || value == END
        || value.iter().any(|byte| [delimiter, quote, b'\n', b'\r'].contains(byte))
    {
        out.push(quote);
        for &byte in value {
            out.extend(
                (byte == quote || byte == escape).then_some(escape).into_iter().chain([byte]),
            );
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
    use crate::wire::tests::{noise, seeded};

    type Rows = Vec<Vec<Option<Vec<u8>>>>;

    fn read(options: &CopyOptions, bytes: &[u8], piece: usize) -> Option<Rows> {
        let (mut reader, mut rows) = (Reader::new(options), Vec::new());
        for piece in bytes.chunks(piece).chain([&[][..]]) {
            reader.push(piece);
            while let Some(row) = reader.next(piece.is_empty()).ok()? {
                rows.push(row);
            }
        }
        Some(rows)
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
