//! The text of a file: unpacked, as UTF-8, with line feeds at its line ends. Files of NDJSON and Parquet
//! are converted. Readers of a dataset get every file through it.
//!
//! A reader can jump within a plain file of UTF-8. The choice depends on the file's first bytes and the plan
//! only, so a file always gives the same text.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::SystemTime;

use cortado_engine::{Compression, FileOptions, Format, Layout, TableSchema};
use encoding_rs::{Encoding, UTF_8};

use super::converter::{self, Converter};
use super::footer::without_footer;
use super::pieces::Stream;
use super::text::{self, has_only_returns, with_line_feeds};
use super::tidy::Form;
use super::{archive, compressed, foreign, ndjson, parquet, workbook};
use crate::Error;
use crate::error::Unreadable;

/// Bytes of the text that are looked at before anything else.
pub(super) const SAMPLE_BYTES: usize = 64 << 10;

/// The text of an open file.
pub(super) struct Source {
    /// Its path in messages.
    path: PathBuf,
    /// The file on the disk, which may be its archive, and when that was written to last, as it was opened.
    stored: (PathBuf, Option<SystemTime>),
    reader: Stream,
    /// It stands in for the reader if the file is sent as columns.
    converter: Option<Box<dyn Converter>>,
    /// The file, if its text can be read from any line on.
    plain: Option<Arc<File>>,
    /// Its length; in a zip archive the packed one.
    pub(super) bytes: u64,
    /// Bytes that were read from the file.
    consumed: Arc<AtomicU64>,
    /// The first bytes of the text; see [`Source::sample`].
    sample: Vec<u8>,
    whole: bool,
    /// What the file's bytes are.
    pub(super) kind: Kind,
    /// Where the text starts in a plain file; 0 in any other.
    pub(super) start: u64,
    /// How the columns of a Parquet file hold those of the plan.
    pub(super) layout: Option<Layout>,
}

/// What the bytes of a file are.
pub(super) struct Kind {
    pub(super) is_in_zip: bool,
    /// The sheet, if it is a workbook.
    pub(super) sheet: Option<String>,
    pub(super) compression: Compression,
    pub(super) encoding: &'static Encoding,
    /// Whether lines end in carriage returns alone.
    pub(super) returns: bool,
    pub(super) form: Form,
}

impl Source {
    /// Opens the file of a table that has this name below the dataset's folder.
    ///
    /// # Errors
    /// If it can't be read or unpacked, or the plan names an unknown encoding. Of a Parquet file also
    /// if a column is missing or can't be read.
    pub(super) fn open(root: &Path, name: &str, table: &TableSchema) -> Result<Self, Error> {
        let (source, converter): (_, Box<dyn Converter>) =
            match table.files.format.unwrap_or_default() {
                Format::Csv => return Self::text(root, name, table),
                Format::Ndjson => {
                    let mut source = Self::text(root, name, table)?;
                    let text = std::mem::replace(&mut source.reader, Box::new(io::empty()));
                    let lines = ndjson::Lines::new(text, name, table);
                    (Self { plain: None, start: 0, ..source }, Box::new(lines))
                }
                Format::Parquet => {
                    let (source, rows) =
                        Self::parquet(root, name, |file| parquet::Rows::open(file, name, table))?;
                    source.consumed.store(source.bytes, Ordering::Relaxed);
                    (Self { layout: Some(rows.layout.clone()), ..source }, Box::new(rows))
                }
            };
        Ok(match table.files.sends_columns() {
            true => Self { converter: Some(converter), ..source },
            false => Self { reader: converter::text(converter), ..source },
        })
    }

    /// Opens a file or its archive, of which nothing is known yet. Also returns its name in the archive.
    fn stored<'n>(root: &Path, name: &'n str) -> Result<(Self, File, Option<&'n str>), Error> {
        let path = root.join(name);
        let mut splits =
            name.match_indices('/').map(|(at, _)| (root.join(&name[..at]), Some(&name[at + 1..])));
        let (stored, member) =
            splits.find(|(archive, _)| archive.is_file()).unwrap_or((path.clone(), None));
        let file = File::open(&stored).map_err(|source| Error::io("open", &stored, source))?;
        let data = file.metadata().map_err(|source| Error::io("read", &stored, source))?;
        let is_in_zip = member.is_some();
        let source = Self {
            path,
            stored: (stored, data.modified().ok()),
            reader: Box::new(io::empty()),
            converter: None,
            plain: None,
            bytes: data.len(),
            consumed: Arc::default(),
            sample: Vec::new(),
            whole: true,
            kind: Kind {
                is_in_zip,
                sheet: None,
                compression: Compression::None,
                encoding: UTF_8,
                returns: false,
                form: Form::default(),
            },
            start: 0,
            layout: None,
        };
        Ok((source, file, member))
    }

    fn parquet<T>(
        root: &Path,
        name: &str,
        read: impl FnOnce(File) -> Result<T, Unreadable>,
    ) -> Result<(Self, T), Error> {
        let (source, file, member) = Self::stored(root, name)?;
        let read = member.map_or_else(|| read(file), |_| Err(parquet::packed_again("zip")));
        let read = read.map_err(|problem| Error::in_file(&source.path, problem))?;
        Ok((source, read))
    }

    /// The length of a file; in a zip archive the packed one.
    pub(super) fn size(root: &Path, name: &str, table: &TableSchema) -> Result<u64, Error> {
        match Self::stored(root, name)? {
            (source, _, None) => Ok(source.bytes),
            (.., Some(_)) => Ok(Self::text(root, name, table)?.bytes),
        }
    }

    /// The columns and the number of rows of a Parquet file.
    pub(super) fn parquet_schema(root: &Path, name: &str) -> Result<parquet::Schema, Error> {
        Ok(Self::parquet(root, name, |file| parquet::Schema::of(&file))?.1)
    }

    /// Opens a file as text, and looks at its first bytes.
    pub(super) fn text(root: &Path, name: &str, table: &TableSchema) -> Result<Self, Error> {
        let (mut source, file, member) = Self::stored(root, name)?;
        let said = table.files.encoding.as_deref().map(|label| encoding(label, &source.path));
        let said = said.transpose()?.unwrap_or(UTF_8);
        let opened = match member {
            Some(member) => source.open_member(file, member, &table.files, said),
            None => source.open_file(file, table, said),
        };
        opened.map_err(|error| Error::reading(&source.path, error))?;
        Ok(source)
    }

    fn open_member(
        &mut self,
        archive: File,
        name: &str,
        options: &FileOptions,
        said: &'static Encoding,
    ) -> io::Result<()> {
        let (raw, packed) = archive::member(archive, name)?;
        self.bytes = packed;
        self.consumed.store(packed, Ordering::Relaxed);
        let (head, raw) =
            peek(compressed::limited(Box::new(raw), "zip", &self.consumed), SAMPLE_BYTES)?;
        self.kind.compression = options.compression.unwrap_or_else(|| compressed::of(&head));
        self.unpack(raw, options, said).map(drop)
    }

    fn open_file(
        &mut self,
        mut file: File,
        table: &TableSchema,
        said: &'static Encoding,
    ) -> io::Result<()> {
        let (options, head) = (&table.files, first_bytes(&mut file, SAMPLE_BYTES)?);
        file.rewind()?;
        if options.rules.checks_files() && archive::is_zip(&head) {
            let (text, sheet) = workbook::open(file, table)?;
            self.kind.sheet = Some(sheet);
            self.consumed.store(self.bytes, Ordering::Relaxed);
            return self.take_text(Box::new(text), options);
        }
        self.kind.compression = options.compression.unwrap_or_else(|| compressed::of(&head));
        let file = Arc::new(file);
        let raw = Counted { file: Arc::clone(&file), bytes: Arc::clone(&self.consumed) };
        if let Some(start) = self.unpack(Box::new(raw), options, said)? {
            (self.plain, self.start) = (Some(file), start);
        }
        Ok(())
    }

    /// Returns where the text starts in the bytes, if it can be read from any of their lines on.
    fn unpack(
        &mut self,
        raw: Stream,
        options: &FileOptions,
        said: &'static Encoding,
    ) -> io::Result<Option<u64>> {
        let check =
            |head: &[u8]| if options.rules.checks_files() { foreign::check(head) } else { Ok(()) };
        let bytes = compressed::open(self.kind.compression, raw, &self.consumed)?;
        let (head, bytes) = peek(bytes, foreign::HEAD_BYTES)?;
        check(&head)?;
        let (text, encoding, mark) = text::decode(bytes, said)?;
        let (sample, mut text) = peek(text, SAMPLE_BYTES)?;
        check(&sample[..sample.len().min(foreign::HEAD_BYTES)])?;
        let returns = has_returns(&sample, sample.len() < SAMPLE_BYTES, options);
        if returns {
            text = with_line_feeds(text);
        }
        let form = Form::of(&sample, options);
        (self.kind.encoding, self.kind.returns, self.kind.form) = (encoding, returns, form);
        self.take_text(form.tidy(text), options)?;
        let is_as_stored = self.kind.compression == Compression::None
            && encoding == UTF_8
            && !returns
            && options.footer.unwrap_or(0) == 0;
        Ok((is_as_stored && form.is_by_lines(&sample)).then_some(mark as u64))
    }

    fn take_text(&mut self, mut text: Stream, options: &FileOptions) -> io::Result<()> {
        if let Some(lines) = options.footer.filter(|lines| *lines > 0) {
            text = without_footer(text, lines);
        }
        let (sample, text) = peek(text, SAMPLE_BYTES)?;
        (self.whole, self.sample, self.reader) = (sample.len() < SAMPLE_BYTES, sample, text);
        Ok(())
    }

    /// The last bytes of the text. A file that is not plain has to be read to its end for that: it uses up so many
    /// bytes of a `budget`, and gives `None` if they are not left or if it is damaged.
    pub(super) fn tail(mut self, budget: &mut u64) -> Option<Vec<u8>> {
        /// Most bytes of text for each one of the budget.
        const RATIO: u64 = 16;
        if self.whole {
            return Some(self.sample);
        }
        let most = match self.jump(self.bytes.saturating_sub(SAMPLE_BYTES as u64 / 8)).ok()? {
            true => SAMPLE_BYTES as u64,
            false => RATIO * std::mem::replace(budget, budget.checked_sub(self.bytes)?),
        };
        let mut text = Vec::new();
        ((self.read(&mut text, most).ok()? as u64) < most)
            .then(|| text.split_off(text.len().saturating_sub(SAMPLE_BYTES)))
    }

    /// Goes on with the first line behind this offset of a plain file; returns false for any other.
    ///
    /// # Errors
    /// If the system fails.
    pub(super) fn jump(&mut self, offset: u64) -> Result<bool, Error> {
        let Some(mut file) = self.plain.clone() else { return Ok(false) };
        let failed = |source| Error::io("read", &self.path, source);
        file.seek(SeekFrom::Start(offset)).map_err(failed)?;
        let mut text = BufReader::new(file);
        text.skip_until(b'\n').map_err(failed)?;
        self.reader = self.kind.form.tidy(Box::new(text));
        Ok(true)
    }

    /// The format of a text, by its first bytes unless the options say it; `None` if it is empty.
    ///
    /// # Errors
    /// If it is a packed Parquet file.
    pub(super) fn format(&self, options: &FileOptions) -> Result<Option<Format>, Error> {
        let Kind { is_in_zip, compression, form, .. } = self.kind;
        Ok(if options.format.is_some() || options.says_csv() {
            Some(options.format.unwrap_or_default())
        } else if !parquet::is_parquet(&self.sample) {
            let is_json = form == Form::Json || ndjson::is_json(&self.sample, options);
            let is_empty = self.whole && self.sample.trim_ascii().is_empty();
            (!is_empty).then_some(if is_json { Format::Ndjson } else { Format::Csv })
        } else if is_in_zip || compression != Compression::None {
            let archive = if is_in_zip { "zip" } else { compression.name() };
            return Err(Error::in_file(&self.path, parquet::packed_again(archive)));
        } else {
            Some(Format::Parquet)
        })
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
        let read = (&mut self.reader).take(most).read_to_end(buffer);
        read.map_err(|source| Error::reading(&self.path, source))
    }

    /// Like [`Source::read`], but overwrites a buffer. It asks for all bytes at once: a decompressor copies its
    /// window after each piece.
    pub(super) fn fill(&mut self, buffer: &mut [u8]) -> Result<usize, Error> {
        let mut end = 0;
        while end < buffer.len() {
            match self.reader.read(&mut buffer[end..]) {
                Ok(0) => break,
                Ok(read) => end += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(Error::reading(&self.path, error)),
            }
        }
        Ok(end)
    }

    /// The next batch of a file that is converted to columns, and its number of lines.
    ///
    /// # Errors
    /// Like [`Source::read`].
    pub(super) fn columns(&mut self, target: usize) -> Result<Option<(Vec<u8>, u32)>, Error> {
        let Some(converter) = &mut self.converter else { return Ok(None) };
        converter::batch(&mut **converter, target)
            .map_err(|source| Error::reading(&self.path, source))
    }

    /// Whether nothing was written to the file since it was opened.
    ///
    /// # Errors
    /// If the file is gone.
    pub(super) fn is_unchanged(&self) -> Result<bool, Error> {
        let (path, modified) = &self.stored;
        let data = std::fs::metadata(path).map_err(|source| Error::io("read", path, source))?;
        Ok(data.modified().ok() == *modified)
    }

    /// Bytes of the file that were read, once its text has ended.
    pub(super) fn consumed(&self) -> u64 {
        self.consumed.load(Ordering::Relaxed)
    }

    /// Whether it can [jump](Source::jump).
    pub(super) const fn is_plain(&self) -> bool {
        self.plain.is_some()
    }
}

fn has_returns(sample: &[u8], whole: bool, options: &FileOptions) -> bool {
    let dialect = options.dialect();
    // An editor may have added a line end of its own.
    let ended = sample.strip_suffix(b"\n").filter(|_| whole && options.rules.reads_arrays());
    let sample = ended.map_or(sample, <[u8]>::trim_ascii_end);
    has_only_returns(sample, whole, dialect.quote, dialect.escape)
}

fn first_bytes(stream: &mut impl Read, most: usize) -> io::Result<Vec<u8>> {
    let mut head = Vec::new();
    stream.take(most as u64).read_to_end(&mut head).map(|_| head)
}

/// The first bytes of a stream, and all of it.
fn peek(mut stream: Stream, most: usize) -> io::Result<(Vec<u8>, Stream)> {
    let head = first_bytes(&mut stream, most)?;
    Ok((head.clone(), Box::new(Cursor::new(head).chain(stream))))
}

/// The encoding with this label.
fn encoding(label: &str, path: &Path) -> Result<&'static Encoding, Error> {
    Encoding::for_label(label.as_bytes()).ok_or_else(|| {
        let problem = format!(
            "the plan says encoding = \"{label}\", which is no encoding; expected a WHATWG label such as \
             utf-8, utf-16le, latin1, windows-1252, iso-8859-15 or shift_jis"
        );
        Error::in_file(path, problem)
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
