//! Writes CSV fields that need no quotes: fast, since it writes digits directly into one large
//! buffer.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

use crate::Error;

/// Bytes that are collected before they are written to the file.
const BUFFER_BYTES: usize = 1 << 20;

/// A written file.
#[derive(Debug, serde::Serialize)]
pub(crate) struct WrittenFile {
    /// Path below the dataset's directory.
    pub(crate) name: String,
    /// Data rows.
    pub(crate) rows: u64,
    /// Length in bytes.
    pub(crate) bytes: u64,
}

/// A CSV file being written. Each field is appended with a comma, and the end of a row replaces the last one.
pub(crate) struct CsvWriter {
    file: File,
    path: PathBuf,
    buffer: Vec<u8>,
    written: WrittenFile,
}

impl CsvWriter {
    /// Creates or truncates the file with this name below `out`, and writes the header line.
    pub(crate) fn create(out: &Path, name: String, header: &str) -> Result<Self, Error> {
        let path = out.join(&name);
        let file = File::create(&path).map_err(|source| Error::io("write", &path, source))?;
        let mut buffer = Vec::with_capacity(BUFFER_BYTES + 4096);
        buffer.extend(header.bytes().chain(*b"\n"));
        Ok(Self { file, path, buffer, written: WrittenFile { name, rows: 0, bytes: 0 } })
    }

    /// Appends a field as it is.
    pub(crate) fn put(&mut self, field: &[u8]) {
        self.buffer.extend_from_slice(field);
        self.buffer.push(b',');
    }

    /// Appends a number.
    pub(crate) fn put_number(&mut self, number: u64) {
        self.put(itoa::Buffer::new().format(number).as_bytes());
    }

    /// Appends a number of cents as an amount with one decimal place, or two if necessary.
    pub(crate) fn put_amount(&mut self, cents: u64) {
        self.buffer.extend_from_slice(itoa::Buffer::new().format(cents / 100).as_bytes());
        match two_digits(cents) {
            [tenths, b'0'] => self.put(&[b'.', tenths]),
            [tenths, rest] => self.put(&[b'.', tenths, rest]),
        }
    }

    /// Appends 128 bits in the form of a random UUID (RFC 9562 §5.4).
    pub(crate) fn put_uuid(&mut self, high: u64, low: u64) {
        let uuid = super::uuids::uuid_of(high, low).hyphenated();
        self.put(uuid.encode_lower(&mut [0; 36]).as_bytes());
    }

    /// Appends a year, and further parts of a time: each with two digits, behind its separator.
    pub(crate) fn put_time<const N: usize>(&mut self, year: u16, parts: [(u8, u64); N]) {
        self.buffer.extend_from_slice(itoa::Buffer::new().format(year).as_bytes());
        for (separator, number) in parts {
            let [tens, ones] = two_digits(number);
            self.buffer.extend_from_slice(&[separator, tens, ones]);
        }
        self.buffer.push(b',');
    }

    /// Ends a row that has a field.
    pub(crate) fn end_row(&mut self) -> Result<(), Error> {
        self.buffer.pop();
        self.buffer.push(b'\n');
        self.written.rows += 1;
        if self.buffer.len() >= BUFFER_BYTES { self.flush() } else { Ok(()) }
    }

    /// Writes what is left.
    pub(crate) fn finish(mut self) -> Result<WrittenFile, Error> {
        self.flush()?;
        Ok(self.written)
    }

    fn flush(&mut self) -> Result<(), Error> {
        let written = self.file.write_all(&self.buffer);
        written.map_err(|source| Error::io("write", &self.path, source))?;
        self.written.bytes += self.buffer.len() as u64;
        self.buffer.clear();
        Ok(())
    }
}

/// The last two digits of a number.
fn two_digits(number: u64) -> [u8; 2] {
    [b'0' + (number / 10 % 10) as u8, b'0' + (number % 10) as u8]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_look_as_in_real_exports() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("x.csv");
        let mut writer = CsvWriter::create(folder.path(), "x.csv".into(), "a,b,c,d").unwrap();
        writer.put_number(1_038_745);
        writer.put_amount(2_850);
        writer.put_amount(1_275);
        writer.put_uuid(u64::MAX, 0);
        writer.end_row().unwrap();
        let bytes = writer.finish().unwrap().bytes;
        let text = std::fs::read_to_string(&path).unwrap();
        assert_eq!(text, "a,b,c,d\n1038745,28.5,12.75,ffffffff-ffff-4fff-8000-000000000000\n");
        assert_eq!(bytes, text.len() as u64);
    }
}
