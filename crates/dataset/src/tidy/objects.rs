//! JSON in any layout, as one object on each line. Where the input has room for that, an object keeps its line's number.

use std::io::Read;

use cortado_json::splitter::{
    End, Limits, Sink, Splitter, hides_objects, is_empty_array, one_line,
};

use crate::error::invalid;
use crate::ndjson::LINE_BYTES;
use crate::pieces::{CHUNK_BYTES, Stream, from_fn};

pub(super) fn on_lines(mut json: Stream) -> Stream {
    let limits = Limits { line_bytes: LINE_BYTES, object_bytes: LINE_BYTES, has_wrappers: false };
    let (mut splitter, mut lines) = (Splitter::new(limits), Lines::default());
    from_fn(move |piece| {
        let has_more = (&mut json).take(CHUNK_BYTES as u64).read_to_end(piece)? > 0;
        lines.text.clear();
        if has_more {
            splitter.push(piece, &mut lines)
        } else {
            splitter.finish(&mut lines)
        }
        std::mem::swap(piece, &mut lines.text);
        let overflow =
            splitter.overflow().map(|line| format!("line {line}: more than 64 MiB are no JSON"));
        lines.failure.clone().or(overflow).map_or(Ok(has_more), |why| Err(invalid(why)))
    })
}

#[derive(Default)]
struct Lines {
    text: Vec<u8>,
    count: u64,
    /// Why the rest can't be read. A rejected row must not stand for several.
    failure: Option<String>,
}

impl Lines {
    fn put(&mut self, number: u64, line: &[u8]) {
        let blank = number.saturating_sub(self.count + 1).min(CHUNK_BYTES as u64);
        self.text.resize(self.text.len() + blank as usize, b'\n');
        self.text.extend_from_slice(line);
        self.text.push(b'\n');
        self.count += blank + 1;
    }
}

impl Sink for Lines {
    /// Within an object, a comma or a bracket follows each `}`. Braces in strings may send it the slow way.
    fn take_if_object(&mut self, number: u64, line: &[u8]) -> bool {
        let (text, mut depth) = (line.trim_ascii_end(), 0);
        let end = memchr::memchr2_iter(b'{', b'}', text).find(|at| {
            depth += if text[*at] == b'{' { 1 } else { -1 };
            depth == 0 || text[*at] == b'}' && !matches!(text.get(at + 1), Some(b',' | b'}' | b']'))
        });
        let is_object = depth == 0 && end == text.len().checked_sub(1);
        if is_object {
            self.put(number, line);
        }
        is_object
    }

    fn object(&mut self, number: u64, text: &[u8]) {
        self.put(number, &one_line(text, LINE_BYTES));
    }

    fn other(&mut self, number: u64, line: &[u8], end: End) {
        if end == End::OpenArray {
            let why = "an array of JSON or its element has no end: correct it, or get the file again if it is cut";
            self.failure.get_or_insert(format!("line {number}: {why}"));
        } else if hides_objects(line) {
            self.failure.get_or_insert(format!(
                "line {number}: broken JSON runs into further objects: correct it"
            ));
        } else if !is_empty_array(line) {
            // The cut may be within a character.
            let end = line.utf8_chunks().next().filter(|_| line.len() > LINE_BYTES);
            self.put(number, end.map_or(line, |chunk| chunk.valid().as_bytes()));
        }
    }
}
