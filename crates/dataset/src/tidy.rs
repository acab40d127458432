//! Takes out of a text what programs put between its rows, so that each row of a table is one record or one line.

mod extended_log;
mod objects;

use std::io::Read;

use cortado_engine::FileOptions;

use crate::ndjson;
use crate::pieces::{CHUNK_BYTES, Stream, from_fn};

/// What a text is, beyond its encoding and its line ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Form {
    /// The job's rules take it as it is.
    #[default]
    Untouched,
    /// Records, which may begin with byte-order marks.
    Records,
    Json,
    /// A log in the W3C's extended format.
    Log,
}

impl Form {
    /// The form of a text that begins with this sample.
    pub(super) fn of(sample: &[u8], options: &FileOptions) -> Self {
        let is_array = options.rules.reads_arrays() && sample.trim_ascii_start().starts_with(b"[");
        match ndjson::is_json(sample, options) {
            true if options.tidies() || is_array => Self::Json,
            _ if !options.tidies() => Self::Untouched,
            _ if extended_log::begins(sample, options) => Self::Log,
            _ => Self::Records,
        }
    }

    /// The text with a row on each line, or in each record.
    pub(super) fn tidy(self, text: Stream) -> Stream {
        match self {
            Self::Untouched => text,
            Self::Records => without_marks(text),
            Self::Json => objects::on_lines(text),
            Self::Log => extended_log::as_table(without_marks(text)),
        }
    }

    /// Whether the same holds for the text from the start of any line on.
    pub(super) fn is_by_lines(self, sample: &[u8]) -> bool {
        match self {
            Self::Untouched | Self::Records => true,
            Self::Json => ndjson::begins_with_line(sample),
            Self::Log => false,
        }
    }
}

/// A text without the byte-order marks at the starts of its lines. Files that were joined bring them along.
fn without_marks(mut text: Stream) -> Stream {
    const MARK: &[u8] = "\u{feff}".as_bytes();
    let mut is_line_start = true;
    from_fn(move |piece| {
        let read = (&mut text).take(CHUNK_BYTES as u64).read_to_end(piece)?;
        // No piece ends within a mark.
        let missing = (1..MARK.len())
            .find(|len| piece.ends_with(&MARK[..*len]))
            .map_or(0, |len| MARK.len() - len);
        (&mut text).take(missing as u64).read_to_end(piece)?;
        if memchr::memmem::find(piece, MARK).is_some() {
            for mut line in std::mem::take(piece).split_inclusive(|byte| *byte == b'\n') {
                while let Some(rest) = line.strip_prefix(MARK).filter(|_| is_line_start) {
                    line = rest;
                }
                piece.extend_from_slice(line);
                is_line_start = line.last().is_none_or(|last| *last == b'\n');
            }
        }
        is_line_start = piece.last().map_or(is_line_start, |last| *last == b'\n');
        Ok(read > 0)
    })
}

#[cfg(test)]
mod tests {
    use std::io;

    use proptest::prelude::*;

    use super::*;

    /// Gives so many bytes at a time.
    struct Pieces(io::Cursor<Vec<u8>>, u64);

    impl Read for Pieces {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            (&mut self.0).take(self.1).read(buffer)
        }
    }

    fn tidied(text: &str, form: Form, piece: u64) -> io::Result<String> {
        io::read_to_string(form.tidy(Box::new(Pieces(io::Cursor::new(text.into()), piece))))
    }

    proptest! {
        #[test]
        fn marks_go_only_at_the_starts_of_lines(text in "[a\n\u{feff}\u{fefe}\u{ff21}]{0,30}", before in 0..20_usize, piece in 999..9_999_u64) {
            let text = "x".repeat(CHUNK_BYTES - before) + &text;
            let expected = text.split_inclusive('\n').map(|line| line.trim_start_matches('\u{feff}'));
            prop_assert_eq!(tidied(&text, Form::Records, piece).unwrap(), String::from_iter(expected));
        }

        #[test]
        fn each_object_gets_a_line(
            objects in prop::collection::vec(("[{}\"\\\\ a]{0,6}", "| |\t|\n|\r\n"), 0..6),
            piece in 1..90_u64,
        ) {
            let json = |text: &String| serde_json::json!({ "a": [{ "b": text }, {}] }).to_string();
            let text = String::from_iter(objects.iter().map(|(text, gap)| json(text) + gap));
            let lines = tidied(&text, Form::Json, piece).unwrap();
            let expected = Vec::from_iter(objects.iter().map(|(text, _)| json(text)));
            prop_assert_eq!(Vec::from_iter(lines.lines().map(str::trim)), expected);
        }
    }

    #[test]
    fn an_element_keeps_its_line_and_a_cut_array_is_an_error() {
        let read = |text| tidied(text, Form::Json, 99);
        let array = "[\n {\"a\": [1,\n2]},\n {\"b\": \"],\"}, {}\n]\n[ ]";
        assert_eq!(read(array).unwrap(), "\n{\"a\": [1,2]}\n\n{\"b\": \"],\"}\n{}\n");
        for cut in ["[{}, {}", "[{}, {\"a\":", "[{}, {\"a\":\"x}, {}]"] {
            assert!(read(cut).unwrap_err().to_string().contains("has no end"), "{cut}");
        }
    }

    #[test]
    fn a_broken_line_hides_no_objects() {
        let read = |text| tidied(text, Form::Json, 99);
        for text in ["{}\n{\"a\":5,}{}{}", "{}\n# rows {\n {}\n", "{}\n{\"a\":\"x\n {}\n{}"] {
            assert!(read(text).unwrap_err().to_string().starts_with("line 2: broken"), "{text}");
        }
        assert_eq!(read("{\"a\":[{},{\n{}").unwrap(), "{\"a\":[{},{\n{}\n");
    }

    #[test]
    fn a_log_names_its_fields_in_a_directive() {
        let read = |text: &'static str| tidied(text, Form::Log, 99);
        let blanks = "#Software: x\r\n#Fields: a b c\r\n1 - \"x y\"\r\n#Fields: a b c\r\n2 -3 z";
        assert_eq!(read(blanks).unwrap(), "\na\tb\tc\n1\t\t\"x y\"\n\n2\t-3\tz\n");
        assert_eq!(read("#fields\ta\tb\nx y\t-\n").unwrap(), "a\tb\nx y\t\n");
        assert_eq!(read("#Fields: a b\nq=\"x 2\n").unwrap(), "a\tb\nq=\"x\t2\n");
        let changed = read("#Fields: a b\n1 2\n#Fields: b a\n").unwrap_err().to_string();
        assert!(changed.starts_with("line 3 names other fields"), "{changed}");
    }
}
