//! Takes out of a text what programs put between its rows, so that each row of a table is one record or one line.

mod extended_log;
mod marks;
mod objects;

use std::io::Read;

use cortado_engine::{FileOptions, Format};

use self::extended_log::ExtendedLog;
pub(super) use self::extended_log::begins as is_extended_log;
use self::marks::WithoutMarks;
use self::objects::OnLines;

type Stream = Box<dyn Read + Send>;

/// The text as the job's conversion makes it. It may begin anywhere in a file.
pub(super) fn lines(text: Stream, options: &FileOptions) -> Stream {
    match options.format {
        _ if options.conversion.is_first() => text,
        Some(Format::Ndjson) => Box::new(OnLines::new(WithoutMarks::new(text))),
        _ => Box::new(WithoutMarks::new(text)),
    }
}

/// A log in the W3C's extended format, as a table with tabs.
pub(super) fn extended_log(text: Stream) -> Stream {
    Box::new(ExtendedLog::new(text))
}

/// Whether a byte-order mark begins a line of a text.
pub(super) fn has_marks(text: &[u8]) -> bool {
    memchr::memmem::find(text, "\n\u{feff}".as_bytes()).is_some()
}

#[cfg(test)]
mod tests {
    use std::io;

    use cortado_engine::Conversion;
    use proptest::prelude::*;

    use super::*;

    /// Gives so many bytes at a time.
    struct Pieces(io::Cursor<Vec<u8>>, u64);

    impl Read for Pieces {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            (&mut self.0).take(self.1).read(buffer)
        }
    }

    fn tidied(text: &str, format: Format, piece: u64) -> String {
        let (format, conversion) = (Some(format), Conversion::V2);
        let options = FileOptions { format, conversion, ..FileOptions::default() };
        let pieces = Pieces(io::Cursor::new(text.into()), piece);
        io::read_to_string(lines(Box::new(pieces), &options)).unwrap()
    }

    proptest! {
        #[test]
        fn marks_go_only_at_the_starts_of_lines(text in "[a\n\u{feff}\u{fefe}\u{ff21}]{0,30}", piece in 1..9_u64) {
            let expected = text.split_inclusive('\n').map(|line| line.trim_start_matches('\u{feff}'));
            prop_assert_eq!(tidied(&text, Format::Csv, piece), String::from_iter(expected));
        }

        #[test]
        fn each_object_gets_a_line(
            objects in prop::collection::vec(("[{}\"\\\\ a]{0,6}", "| |\t|\n|\r\n"), 0..6),
            piece in 1..90_u64,
        ) {
            let json = |text: &String| serde_json::json!({ "a": [{ "b": text }, {}] }).to_string();
            let text = String::from_iter(objects.iter().map(|(text, gap)| json(text) + gap));
            let lines = tidied(&text, Format::Ndjson, piece);
            let expected = Vec::from_iter(objects.iter().map(|(text, _)| json(text)));
            prop_assert_eq!(Vec::from_iter(lines.lines().map(str::trim)), expected);
        }
    }

    #[test]
    fn a_log_names_its_fields_in_a_directive() {
        let read = |text: &'static str| io::read_to_string(extended_log(Box::new(text.as_bytes())));
        let blanks = "#Software: x\r\n#Fields: a b c\r\n1 - \"x y\"\r\n#Fields: a b c\r\n2 -3 z";
        assert_eq!(read(blanks).unwrap(), "\na\tb\tc\n1\t\t\"x y\"\n\n2\t-3\tz\n");
        assert_eq!(read("#fields\ta\tb\nx y\t-\n").unwrap(), "a\tb\nx y\t\n");
        assert_eq!(read("#Fields: a b\nq=\"x 2\n").unwrap(), "a\tb\nq=\"x\t2\n");
        let changed = read("#Fields: a b\n1 2\n#Fields: b a\n").unwrap_err().to_string();
        assert!(changed.starts_with("line 3 names other fields"), "{changed}");
    }
}
