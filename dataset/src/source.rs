//! The text of a file: unpacked, as UTF-8, with line feeds at its line ends, and CSV whatever its
//! format is. Readers of a dataset get every file through it, so that batches are cut and nodes decode
//! one form only.
//!
//! A plain UTF-8 file of CSV is read as it is. The choice depends on the file's first bytes and the plan
//! only, so a file always gives the same text.

use std::fs::File;
use std::io::{self, Cursor, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::SystemTime;

use cortado_engine::{Compression, FileOptions, Format, TableSchema};
use encoding_rs::{Encoding, UTF_8};

use super::text::{LineFeeds, Transcoded, has_only_returns, line_feeds};
use super::{ndjson, packed, parquet};
use crate::Error;

/// Bytes of the text that are looked at before anything else.
const SAMPLE_BYTES: usize = 64 << 10;
/// Length of the longest byte-order mark, in bytes.
const LONGEST_MARK: u64 = 3;

/// The text of an open file.
pub(super) struct Source {
    path: PathBuf,
    reader: Reader,
    /// When the file was written to last, as it was opened.
    modified: Option<SystemTime>,
    /// Bytes that were read from the file.
    consumed: Arc<AtomicU64>,
    /// The first bytes of the text; see [`Source::sample`].
    sample: Vec<u8>,
    whole: bool,
    /// What the file's bytes are.
    pub(super) kind: Kind,
    /// Where the text starts in a plain file; 0 in any other.
    pub(super) start: u64,
}

/// What the bytes of a file are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Kind {
    pub(super) compression: Compression,
    pub(super) encoding: &'static Encoding,
    /// Whether lines end in carriage returns alone.
    pub(super) returns: bool,
}

enum Reader {
    Plain(File),
    Other(Box<dyn Read + Send>),
}

impl Source {
    /// Opens a file of a table.
    ///
    /// # Errors
    /// If it can't be read or unpacked, or the plan names an unknown encoding. Of a Parquet file also
    /// if a column is missing or can't be read.
    pub(super) fn open(path: &Path, table: &TableSchema) -> Result<Self, Error> {
        match table.files.format.unwrap_or_default() {
            Format::Csv => Self::text(path, &table.files),
            Format::Ndjson => Self::text(path, &table.files).map(|text| text.ndjson(table)),
            Format::Parquet => Self::parquet(path, table),
        }
    }

    /// The rows of this text, which is NDJSON. The sample stays.
    fn ndjson(self, table: &TableSchema) -> Self {
        let text: Box<dyn Read + Send> = match self.reader {
            Reader::Plain(file) => {
                self.consumed.store(self.start, Ordering::Relaxed);
                Box::new(Counted { file, bytes: Arc::clone(&self.consumed) })
            }
            Reader::Other(text) => text,
        };
        let reader = Reader::Other(Box::new(ndjson::Lines::new(text, table)));
        Self { reader, start: 0, ..self }
    }

    fn parquet(path: &Path, table: &TableSchema) -> Result<Self, Error> {
        let file = File::open(path).map_err(|source| Error::io("open", path, source))?;
        let data = file.metadata().map_err(|source| Error::io("read", path, source))?;
        let rows = parquet::Rows::open(file, table)
            .map_err(|problem| Error::BadInput(format!("{}: {problem}", path.display())))?;
        Ok(Self {
            path: path.to_owned(),
            reader: Reader::Other(Box::new(rows)),
            modified: data.modified().ok(),
            consumed: Arc::new(AtomicU64::new(data.len())),
            sample: Vec::new(),
            whole: true,
            kind: Kind { compression: Compression::None, encoding: UTF_8, returns: false },
            start: 0,
        })
    }

    /// Opens a file as text, and looks at its first bytes.
    pub(super) fn text(path: &Path, options: &FileOptions) -> Result<Self, Error> {
        let io = |source| Error::io("read", path, source);
        let mut file = File::open(path).map_err(|source| Error::io("open", path, source))?;
        let modified = file.metadata().map_err(io)?.modified().ok();
        let mut head = Vec::new();
        (&mut file).take(SAMPLE_BYTES as u64).read_to_end(&mut head).map_err(io)?;
        let compression = options.compression.unwrap_or_else(|| packed::of(&head));
        let said = options.encoding.as_deref().map(|label| encoding(label, path)).transpose()?;
        let (encoding, mark) = Encoding::for_bom(&head).unwrap_or((said.unwrap_or(UTF_8), 0));
        let dialect = options.dialect();
        let returns =
            |text: &[u8], whole| has_only_returns(text, whole, dialect.quote, dialect.escape);
        let whole = head.len() < SAMPLE_BYTES;
        let kind = Kind { compression, encoding, returns: false };
        let plain = compression == Compression::None && encoding == UTF_8;
        if plain && !returns(&head[mark..], whole) {
            file.seek(SeekFrom::Start(mark as u64)).map_err(io)?;
            return Ok(Self {
                path: path.to_owned(),
                modified,
                reader: Reader::Plain(file),
                consumed: Arc::default(),
                sample: head.split_off(mark),
                whole,
                kind,
                start: mark as u64,
            });
        }
        file.seek(SeekFrom::Start(0)).map_err(io)?;
        let consumed = Arc::new(AtomicU64::new(0));
        let raw = Counted { file, bytes: Arc::clone(&consumed) };
        let read = || {
            let unpacked = packed::open(compression, raw, &consumed)?;
            let (mut text, encoding) = decoded(unpacked, said.unwrap_or(UTF_8))?;
            let mut sample = Vec::new();
            (&mut text).take(SAMPLE_BYTES as u64).read_to_end(&mut sample)?;
            Ok((text, encoding, sample))
        };
        let (text, encoding, mut sample) = read().map_err(|source| failed(path, source))?;
        let whole = sample.len() < SAMPLE_BYTES;
        let kind = Kind { compression, encoding, returns: returns(&sample, whole) };
        let text = Cursor::new(sample.clone()).chain(text);
        let reader: Box<dyn Read + Send> = if kind.returns {
            line_feeds(&mut sample);
            Box::new(LineFeeds::new(text))
        } else {
            Box::new(text)
        };
        let (path, reader) = (path.to_owned(), Reader::Other(reader));
        Ok(Self { path, modified, reader, consumed, sample, whole, kind, start: 0 })
    }

    /// The first bytes of the text before it is converted, and whether they are all. Of a Parquet file
    /// there are none.
    pub(super) fn sample(&self) -> (&[u8], bool) {
        (&self.sample, self.whole)
    }

    /// Appends up to `most` bytes of the text; fewer only at its end.
    ///
    /// # Errors
    /// If the file can't be read, unpacked or decoded.
    pub(super) fn read(&mut self, buffer: &mut Vec<u8>, most: u64) -> Result<usize, Error> {
        let read = self.reader().take(most).read_to_end(buffer);
        read.map_err(|source| failed(&self.path, source))
    }

    /// Like [`Source::read`], but overwrites a buffer. It asks for all bytes at once: a decompressor copies its
    /// window after each piece.
    pub(super) fn fill(&mut self, buffer: &mut [u8]) -> Result<usize, Error> {
        let mut end = 0;
        while end < buffer.len() {
            match self.reader().read(&mut buffer[end..]) {
                Ok(0) => break,
                Ok(read) => end += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(failed(&self.path, error)),
            }
        }
        Ok(end)
    }

    fn reader(&mut self) -> &mut dyn Read {
        match &mut self.reader {
            Reader::Plain(file) => file,
            Reader::Other(reader) => reader,
        }
    }

    /// Whether nothing was written to the file since it was opened.
    ///
    /// # Errors
    /// If the file is gone.
    pub(super) fn is_unchanged(&self) -> Result<bool, Error> {
        let data = std::fs::metadata(&self.path);
        let data = data.map_err(|source| Error::io("read", &self.path, source))?;
        Ok(data.modified().ok() == self.modified)
    }

    /// Bytes of the file that were read, once its text has ended.
    pub(super) fn consumed(&self) -> Option<u64> {
        match self.reader {
            Reader::Plain(_) => None,
            Reader::Other(_) => Some(self.consumed.load(Ordering::Relaxed)),
        }
    }
}

/// The text of unpacked bytes, and its encoding: a byte-order mark tells it, and is left out.
pub(super) fn decoded(
    mut bytes: Box<dyn Read + Send>,
    said: &'static Encoding,
) -> io::Result<(Box<dyn Read + Send>, &'static Encoding)> {
    let mut head = Vec::new();
    (&mut bytes).take(LONGEST_MARK).read_to_end(&mut head)?;
    let (encoding, mark) = Encoding::for_bom(&head).unwrap_or((said, 0));
    let bytes = Cursor::new(head.split_off(mark)).chain(bytes);
    if encoding == UTF_8 {
        return Ok((Box::new(bytes), encoding));
    }
    Ok((Box::new(Transcoded::new(bytes, encoding)), encoding))
}

/// An error of reading: of the system, or about the content.
fn failed(path: &Path, source: io::Error) -> Error {
    match source.get_ref() {
        Some(message) if source.kind() == io::ErrorKind::InvalidData => {
            Error::BadInput(format!("{}: {message}", path.display()))
        }
        _ => Error::io("read", path, source),
    }
}

/// The encoding with this label.
fn encoding(label: &str, path: &Path) -> Result<&'static Encoding, Error> {
    Encoding::for_label(label.as_bytes()).ok_or_else(|| {
        Error::BadInput(format!(
            "{}: the plan says encoding = \"{label}\", which is no encoding; expected a WHATWG label such as \
             utf-8, utf-16le, latin1, windows-1252, iso-8859-15 or shift_jis",
            path.display()
        ))
    })
}

/// A file whose bytes are counted.
pub(super) struct Counted<R> {
    pub(super) file: R,
    pub(super) bytes: Arc<AtomicU64>,
}

impl<R: Read> Read for Counted<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        // Little is read ahead at first: it would hide a high ratio, and often only a sample is needed.
        let most =
            (self.bytes.load(Ordering::Relaxed) as usize / 8).max(SAMPLE_BYTES).min(buffer.len());
        let read = self.file.read(&mut buffer[..most])?;
        self.bytes.fetch_add(read as u64, Ordering::Relaxed);
        Ok(read)
    }
}
