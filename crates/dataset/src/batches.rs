//! Reads a table's files and cuts them into numbered batches.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use cortado_engine::TableSchema;
use cortado_engine::csv::{Cut, Cutter};
use cortado_protocol::job::{BatchHeader, FileSpec, TableFiles, trace_id};
use cortado_protocol::{JobId, content_hash, limits};
use cortado_transport::{Buffer, BufferPool};

use super::source::Source;
use super::{encoding, prologue};
use crate::Error;

/// Most bytes read from a file at once.
const READ_BYTES: usize = 256 << 10;
/// Number of buffers kept for later batches.
const BUFFERS: usize = 16;

/// A batch to send.
#[derive(Clone, Debug)]
pub struct Batch {
    /// Its place in the dataset, and its hashes.
    pub header: BatchHeader,
    /// Its bytes in the file's text, or its columns.
    pub payload: Bytes,
    /// Line breaks in it, which is about its number of records.
    pub lines: u64,
}

/// Reads the batches of one table in the order of their numbers, in bounded memory.
pub struct TableReader {
    root: PathBuf,
    job: JobId,
    table: u16,
    schema: TableSchema,
    files: Vec<FileSpec>,
    next_file: usize,
    number: u64,
    open: Option<OpenFile>,
    target: usize,
    buffers: BufferPool,
}

/// The file that is being read.
struct OpenFile {
    path: PathBuf,
    source: Source,
    bytes: u64,
    /// Whether the text need not be checked, because the plan names an encoding.
    encoded: bool,
    /// The target of batches, if they have columns instead of text.
    of_columns: Option<usize>,
    cutter: Cutter,
    buffers: BufferPool,
    buffer: Buffer,
    /// Where the bytes that are not cut yet start in the buffer.
    start: usize,
    /// Where they end. What follows is left from an earlier use of the buffer.
    end: usize,
    /// Their offset in the text, or in the file if that is the text.
    offset: u64,
    /// Number of their first line, from 1.
    line: u64,
    eof: bool,
}

impl TableReader {
    /// Reads the table with index `table` of a job, which the plan describes.
    #[must_use]
    pub fn new(
        root: &Path,
        job: JobId,
        table: u16,
        schema: &TableSchema,
        files: &TableFiles,
    ) -> Self {
        Self {
            root: root.to_owned(),
            job,
            table,
            schema: schema.clone(),
            files: files.files.clone(),
            next_file: 0,
            number: 0,
            open: None,
            target: limits::BATCH_TARGET_BYTES,
            buffers: BufferPool::new(BUFFERS),
        }
    }

    /// Aims for batches of so many bytes, at most [`limits::BATCH_TARGET_BYTES`].
    #[must_use]
    pub fn with_target(self, target: usize) -> Self {
        Self { target, ..self }
    }

    /// Batches returned so far; the table's number of batches once there are no more.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.number
    }

    /// The next batch; `None` after the last one.
    ///
    /// # Errors
    /// If a file can't be read, or is not the file that the job was submitted with.
    pub fn next_batch(&mut self) -> Result<Option<Batch>, Error> {
        loop {
            let Some(open) = &mut self.open else {
                let Some(spec) = self.files.get(self.next_file) else { return Ok(None) };
                let (root, buffers) = (&self.root, &self.buffers);
                let open = OpenFile::open(root, spec, &self.schema, self.target, buffers)?;
                self.open = Some(open);
                self.next_file += 1;
                continue;
            };
            let Some((payload, lines)) = open.next_piece()? else {
                self.open = None;
                continue;
            };
            let header = BatchHeader {
                table: self.table,
                number: self.number,
                file: (self.next_file - 1) as u32,
                offset: open.offset,
                first_line: open.line,
                content: content_hash(&payload),
                trace: trace_id(self.job, self.table, self.number),
                stream: None,
            };
            self.number += 1;
            open.offset += payload.len() as u64;
            open.line += lines;
            return Ok(Some(Batch { header, payload, lines }));
        }
    }
}

impl OpenFile {
    /// Opens a file and skips its header.
    fn open(
        root: &Path,
        spec: &FileSpec,
        schema: &TableSchema,
        target: usize,
        buffers: &BufferPool,
    ) -> Result<Self, Error> {
        let path = root.join(&spec.name);
        let source = Source::open(root, &spec.name, schema)?;
        let cutter = Cutter::with(schema.files.dialect(), target);
        let buffer = buffers.take_used(cutter.window() + READ_BYTES);
        let mut open = Self {
            path,
            offset: source.start,
            source,
            bytes: spec.bytes,
            // What is converted was checked before, if it is text.
            encoded: !encoding::is_checked(&schema.files) || schema.files.is_converted(),
            of_columns: schema.files.sends_columns().then_some(target),
            cutter,
            buffer,
            buffers: buffers.clone(),
            start: 0,
            end: 0,
            line: 1,
            eof: false,
        };
        loop {
            match prologue::read((&open.buffer[..open.end], open.eof), &spec.name, schema) {
                Ok(Some(found)) => {
                    open.pass(found.bytes, found.lines);
                    if found.header(open.source.sample(), schema) != spec.header {
                        return Err(open.changed("its header is another one"));
                    }
                    return Ok(open);
                }
                Ok(None) if !open.eof && open.end <= 2 * limits::RECORD_BYTES => {
                    open.fill(open.end + READ_BYTES)?;
                }
                _ => return Err(open.changed("its header is another one")),
            }
        }
    }

    /// The payload of the next batch, and its number of lines. The caller moves `offset` and `line` behind it.
    fn next_piece(&mut self) -> Result<Option<(Bytes, u64)>, Error> {
        if let Some(target) = self.of_columns {
            return match self.source.columns(target)? {
                Some((payload, lines)) => Ok(Some((payload.into(), lines.into()))),
                None => self.check_end(true),
            };
        }
        loop {
            match self.cutter.next(&self.buffer[self.start..self.end], self.eof) {
                Cut::Batch { len, lines } => {
                    let payload = self.take(len);
                    if !self.encoded
                        && let Some(why) = encoding::problem(&payload, self.offset, self.line)
                    {
                        return Err(Error::in_file(&self.path, why));
                    }
                    return Ok(Some((payload, lines)));
                }
                Cut::Skip { len, lines } => self.pass(len, lines),
                Cut::NeedMore if !self.eof => self.fill(self.cutter.window())?,
                Cut::NeedMore | Cut::End => return self.check_end(self.eof),
            }
        }
    }

    /// There is no further piece: checks that the file was read as it was submitted.
    fn check_end(&self, eof: bool) -> Result<Option<(Bytes, u64)>, Error> {
        if !eof || self.source.consumed() != self.bytes {
            return Err(self.changed("its length is another one"));
        }
        if !self.source.is_unchanged()? {
            return Err(self.changed("it was written to while it was read"));
        }
        Ok(None)
    }

    /// Takes the next `len` bytes out of the buffer. If they fill most of it, they keep the buffer
    /// and only the rest is copied; a small piece must not hold a whole buffer.
    fn take(&mut self, len: usize) -> Bytes {
        let cut = self.start..self.start + len;
        let rest = &self.buffer[cut.end..self.end];
        if rest.len() > len / 8 || len < self.buffer.capacity() / 2 {
            self.start = cut.end;
            return Bytes::copy_from_slice(&self.buffer[cut]);
        }
        let mut fresh = self.buffers.take_used(self.cutter.window() + READ_BYTES);
        first_bytes(&mut fresh, rest.len()).copy_from_slice(rest);
        (self.start, self.end) = (0, rest.len());
        std::mem::replace(&mut self.buffer, fresh).freeze().slice(cut)
    }

    fn pass(&mut self, bytes: usize, lines: u64) {
        self.start += bytes;
        self.offset += bytes as u64;
        self.line += lines;
    }

    /// Reads until the buffer has `wanted` bytes that are not cut yet, or the file ends.
    fn fill(&mut self, wanted: usize) -> Result<(), Error> {
        self.buffer.copy_within(self.start..self.end, 0);
        (self.start, self.end) = (0, self.end - self.start);
        let wanted = wanted.max(self.end + 1);
        self.end += self.source.fill(&mut first_bytes(&mut self.buffer, wanted)[self.end..])?;
        self.eof = self.end < wanted;
        Ok(())
    }

    fn changed(&self, what: &str) -> Error {
        Error::BadInput(format!(
            "{} has changed since the job was submitted: {what}; the dataset must not change",
            self.path.display()
        ))
    }
}

/// The first bytes of a buffer, which grows if it has fewer.
fn first_bytes(buffer: &mut Vec<u8>, len: usize) -> &mut [u8] {
    buffer.resize(len.max(buffer.len()), 0);
    &mut buffer[..len]
}

#[cfg(test)]
mod tests {
    use cortado_engine::Conversion;
    use cortado_protocol::Rules;

    use super::*;

    /// A table with a column `id`, and what it says about its files.
    fn schema(options: &str) -> TableSchema {
        let plan = format!(
            "name = 'p'\n[tables.t]\nfiles = '*'\n{options}\ncolumns = {{ id = 'text' }}\n\
             [[queries]]\noutput = 'o.csv'\nfrom = 't'\nselect = ['id']\n"
        );
        cortado_engine::Plan::parse(&plan).unwrap().tables()[0].clone()
    }

    fn spec(name: &str, text: &str) -> FileSpec {
        FileSpec {
            name: name.into(),
            bytes: text.len() as u64,
            header: text
                .lines()
                .next()
                .map_or_else(|| [].into(), |line| line.split(',').map(str::to_owned).collect()),
        }
    }

    fn reader(files: &[(&str, String)], root: &Path, target: usize) -> TableReader {
        let mut specs = Vec::new();
        for (name, text) in files {
            std::fs::write(root.join(name), text).unwrap();
            specs.push(spec(name, text));
        }
        let table = TableFiles { name: "t".into(), files: specs };
        let schema = schema("");
        TableReader::new(root, JobId(1), 3, &schema, &table).with_target(target)
    }

    #[test]
    fn only_rules_0_pass_bytes_on_that_are_not_utf_8() {
        let root = tempfile::tempdir().unwrap();
        let text = b"id,v\n1,caf\xe9\n";
        std::fs::write(root.path().join("a.csv"), text).unwrap();
        let file = FileSpec { bytes: text.len() as u64, ..spec("a.csv", "id,v\n") };
        let table = TableFiles { name: "t".into(), files: vec![file] };
        let first = |rules| {
            let mut schema = schema("");
            schema.files.rules = rules;
            TableReader::new(root.path(), JobId(1), 0, &schema, &table).next_batch()
        };
        assert_eq!(first(Rules::V0).unwrap().unwrap().payload, &text[5..]);
        assert!(first(Rules::V1).unwrap_err().to_string().contains("is not UTF-8"));
    }

    #[test]
    fn a_job_keeps_its_conversion() {
        let (root, text) = (tempfile::tempdir().unwrap(), "id\n\u{feff}x\n");
        for (conversion, expected) in [(Conversion::V1, "\u{feff}x\n"), (Conversion::V2, "x\n")] {
            let mut reader = reader(&[("a.csv", text.to_owned())], root.path(), 1000);
            (reader.schema.files.rules, reader.schema.files.conversion) = (Rules::V3, conversion);
            assert_eq!(reader.next_batch().unwrap().unwrap().payload, expected);
            assert!(reader.next_batch().unwrap().is_none());
        }
    }

    #[test]
    fn batches_are_numbered_over_all_files_and_hold_every_row() {
        let rows = |from: u32| (from..from + 500).map(|n| format!("{n},x\n")).collect::<String>();
        let files =
            [("a.csv", format!("id,v\n{}", rows(0))), ("b.csv", format!("id,v\n{}", rows(500)))];
        let root = tempfile::tempdir().unwrap();
        let mut reader = reader(&files, root.path(), 1000);
        let mut texts = [String::new(), String::new()];
        let mut number = 0;
        while let Some(batch) = reader.next_batch().unwrap() {
            let text = &mut texts[batch.header.file as usize];
            assert_eq!(batch.header.number, number);
            assert_eq!(batch.header.content, content_hash(&batch.payload));
            assert_eq!(batch.header.offset, text.len() as u64 + 5);
            assert_eq!(batch.header.first_line, text.lines().count() as u64 + 2);
            text.push_str(std::str::from_utf8(&batch.payload).unwrap());
            number += 1;
        }
        assert!(number > 4, "{number}");
        assert_eq!((reader.count(), texts), (number, [rows(0), rows(500)]));
    }

    #[test]
    fn the_rest_of_a_record_beyond_the_limit_is_in_no_batch() {
        let root = tempfile::tempdir().unwrap();
        for long in ["x".repeat(2_000_000), format!("\"{}\"", "y\n".repeat(1_000_000))] {
            let file = ("a.csv", format!("k,v\n{long},1\na,1\n"));
            let mut reader = reader(&[file], root.path(), limits::BATCH_TARGET_BYTES);
            let first = reader.next_batch().unwrap().unwrap();
            assert_eq!(first.payload.len(), limits::RECORD_BYTES + 1);
            let second = reader.next_batch().unwrap().unwrap();
            assert_eq!(&second.payload[..], b"a,1\n");
            assert_eq!(second.header.first_line, 3 + long.matches('\n').count() as u64);
            assert!(reader.next_batch().unwrap().is_none());
        }
    }

    #[test]
    fn a_short_file_gets_nothing_of_a_long_one_that_had_its_buffer() {
        let rows = [(0..500_000).map(|n| format!("{n}\n")).collect(), "x\ny".to_owned()];
        let files = [("a.csv", format!("id\n{}", rows[0])), ("b.csv", format!("id\n{}", rows[1]))];
        let root = tempfile::tempdir().unwrap();
        let mut reader = reader(&files, root.path(), limits::BATCH_TARGET_BYTES);
        let mut texts = [Vec::new(), Vec::new()];
        while let Some(batch) = reader.next_batch().unwrap() {
            texts[batch.header.file as usize].extend_from_slice(&batch.payload);
        }
        assert!(texts == rows.map(String::into_bytes));
    }

    #[test]
    fn a_file_that_has_grown_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let mut reader = reader(&[("a.csv", "id\n1\n".into())], root.path(), 1000);
        std::fs::write(root.path().join("a.csv"), "id\n1\n2\n").unwrap();
        let error = std::iter::repeat_with(|| reader.next_batch()).find_map(Result::err).unwrap();
        assert!(error.to_string().contains("a.csv has changed"), "{error}");
    }

    /// The batches of one file of a table, together.
    fn text(options: &str, bytes: &[u8], header: &[&str]) -> Result<String, Error> {
        let root = tempfile::tempdir().unwrap();
        std::fs::write(root.path().join("a"), bytes).unwrap();
        let header = header.iter().map(|name| (*name).to_owned()).collect();
        let file = FileSpec { name: "a".into(), bytes: bytes.len() as u64, header };
        let table = TableFiles { name: "t".into(), files: vec![file] };
        let mut reader = TableReader::new(root.path(), JobId(1), 0, &schema(options), &table);
        let mut text = String::new();
        while let Some(batch) = reader.next_batch()? {
            text.push_str(std::str::from_utf8(&batch.payload).unwrap());
        }
        Ok(text)
    }

    #[test]
    fn a_file_that_is_written_to_while_it_is_read_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let rows = "x\n".repeat(1 << 20);
        let mut reader = reader(&[("a.csv", format!("id\n{rows}"))], root.path(), 1000);
        reader.next_batch().unwrap().unwrap();
        // The length stays; the time does not.
        let file = std::fs::File::options().write(true).open(root.path().join("a.csv")).unwrap();
        file.set_modified(std::time::UNIX_EPOCH).unwrap();
        let error = std::iter::repeat_with(|| reader.next_batch()).find_map(Result::err).unwrap();
        assert!(error.to_string().contains("written to while it was read"), "{error}");
    }

    #[test]
    fn a_file_that_shrinks_while_it_is_read_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let rows = "x\n".repeat(4 << 20);
        let mut reader = reader(&[("a.csv", format!("id\n{rows}"))], root.path(), 1000);
        reader.next_batch().unwrap().unwrap();
        let file = std::fs::File::options().write(true).open(root.path().join("a.csv")).unwrap();
        file.set_len(3 << 20).unwrap();
        let error = std::iter::repeat_with(|| reader.next_batch()).find_map(Result::err).unwrap();
        assert!(error.to_string().contains("its length is another one"), "{error}");
    }

    #[test]
    fn nodes_get_one_form_of_text() {
        let utf16 = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>();
        for (options, bytes, expected) in [
            ("", b"id\nx\n".to_vec(), "x\n"),
            ("", b"\xef\xbb\xbfid\nx\n".to_vec(), "x\n"),
            ("", [&b"\xff\xfe"[..], &utf16("id\n€\n")].concat(), "€\n"),
            ("encoding = 'utf-16le'", utf16("id\n€\n"), "€\n"),
            ("encoding = 'latin1'", b"id\ncaf\xe9\n".to_vec(), "café\n"),
            ("", b"id\rx\ry".to_vec(), "x\ny"),
            ("skip = 2", b"made\nby hand\nid\nx\n".to_vec(), "x\n"),
            ("comment = '#'", b"# made\nid\n# by hand\nx\n".to_vec(), "# by hand\nx\n"),
            ("header = false", b"x\ny\n".to_vec(), "x\ny\n"),
        ] {
            assert_eq!(text(options, &bytes, &["id"]).unwrap(), expected, "{options}");
        }
    }

    #[test]
    fn a_byte_that_is_no_utf_8_is_an_error_with_its_line() {
        let rows = "x\n".repeat(100_000);
        let bytes = [b"id\n", rows.as_bytes(), b"caf\xe9\nx\n"].concat();
        let error = text("", &bytes, &["id"]).unwrap_err();
        let message = error.to_string();
        assert!(message.contains("line 100002") && message.contains("windows-1252"), "{message}");
        assert!(message.contains("byte 200007 (0xe9)"), "{message}");
    }
}
