//! The bytes of a result: in memory while they are few, and otherwise in a temporary file.

use std::io::Write;
use std::path::Path;

use bytes::Bytes;
use cortado_engine::TypedRows;
use tempfile::NamedTempFile;

use cortado_sdk::Error;

use super::temporary;
use super::temporary::Charge;
use crate::port::Port;

#[derive(Debug)]
pub(crate) enum Csv {
    Memory(Bytes),
    File(NamedTempFile, Charge),
}

impl Csv {
    /// Most bytes in memory.
    pub(crate) const MEMORY_BYTES: u64 = 256 << 10;

    /// What stands for a result in errors, if it is no file.
    pub(crate) const NO_PATH: &str = "the result";

    /// Long bytes go to a file in `folder`, within the share of a port.
    pub(crate) fn of(bytes: &[u8], folder: &Path, port: Option<&dyn Port>) -> Result<Self, Error> {
        let mut file = CsvWriter::new(folder, bytes.len() as u64, port)?;
        file.write(bytes).map(|()| file.finish())
    }

    pub(crate) fn path(&self) -> &Path {
        match self {
            Self::Memory(_) => Path::new(Self::NO_PATH),
            Self::File(file, _) => file.path(),
        }
    }

    pub(crate) fn in_memory(&self) -> Option<&[u8]> {
        match self {
            Self::Memory(bytes) => Some(bytes),
            Self::File(..) => None,
        }
    }

    pub(crate) fn read(&self) -> Result<Bytes, Error> {
        match self {
            Self::Memory(bytes) => Ok(bytes.clone()),
            Self::File(file, _) => std::fs::read(file)
                .map(Bytes::from)
                .map_err(|source| Error::io("read", file.path(), source)),
        }
    }
}

pub(crate) struct CsvWriter<'p> {
    folder: &'p Path,
    bytes: Vec<u8>,
    file: Option<(NamedTempFile, Charge)>,
}

impl<'p> CsvWriter<'p> {
    /// A writer of so many bytes, whose file would be in `folder`, and count against the share of a port.
    pub(crate) fn new(
        folder: &'p Path,
        bytes: u64,
        port: Option<&dyn Port>,
    ) -> Result<Self, Error> {
        let file = || Charge::of(port).and_then(|charge| Ok((temporary::file(folder)?, charge)));
        let file = (bytes > Csv::MEMORY_BYTES).then(file).transpose()?;
        Ok(Self { folder, bytes: Vec::new(), file })
    }

    pub(crate) fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        match &mut self.file {
            Some((file, charge)) => {
                charge.grow(bytes.len() as u64)?;
                file.write_all(bytes)
            }
            None => self.bytes.write_all(bytes),
        }
        .map_err(temporary::failed(self.folder))
    }

    pub(crate) fn finish(self) -> Csv {
        self.file.map_or_else(
            || Csv::Memory(self.bytes.into()),
            |(file, charge)| Csv::File(file, charge),
        )
    }
}

/// Appends a line, in which an empty field is null and `""` is the empty text.
pub(crate) fn write_row<T: AsRef<[u8]>>(
    row: impl IntoIterator<Item = Option<T>>,
    out: &mut Vec<u8>,
) {
    write_line(row, out, |text, out| write_text(text.as_ref(), out));
}

fn write_line<T>(
    row: impl IntoIterator<Item = Option<T>>,
    out: &mut Vec<u8>,
    mut write: impl FnMut(T, &mut Vec<u8>),
) {
    for (at, value) in row.into_iter().enumerate() {
        out.extend((at > 0).then_some(b','));
        value.into_iter().for_each(|value| write(value, out));
    }
    out.push(b'\n');
}

fn write_text(text: &[u8], out: &mut Vec<u8>) {
    if !text.is_empty() && !text.iter().any(|byte| matches!(byte, b',' | b'"' | b'\n' | b'\r')) {
        return out.extend_from_slice(text);
    }
    for piece in text.split(|byte| *byte == b'"') {
        out.push(b'"');
        out.extend_from_slice(piece);
        out.push(b'"');
    }
}

/// The result file that a job would have made of these rows.
pub(crate) fn of_typed<'n>(names: impl Iterator<Item = &'n str>, rows: &TypedRows) -> Vec<u8> {
    let (mut out, mut buffer) = (Vec::new(), Vec::new());
    write_row(names.map(Some), &mut out);
    for row in 0..rows.rows() {
        let values = (0..rows.width()).map(|column| rows.value(row, column));
        write_line(values, &mut out, |value, out| write_text(value.text(&mut buffer), out));
    }
    out
}
