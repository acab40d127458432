//! What the readers of NDJSON and Parquet have in common: they fill columns, which become batches. Under rules 0 and 1
//! the columns become text.

use std::io::{self, Read};

use cortado_engine::columns::Columns;

/// About so many bytes of text are made at once.
const TEXT_BYTES: usize = 256 << 10;

/// Reads the needed columns of a file, in the plan's order.
pub(super) trait Converter: Send {
    /// The next lines, as many as fit a batch that aims for `target`; none at the end. The caller takes them.
    fn next(&mut self, target: usize) -> io::Result<&mut Columns<'static>>;
}

/// A file that is converted.
pub(super) struct Converted {
    converter: Box<dyn Converter>,
    /// Text that is not read yet, from `at` on.
    text: Vec<u8>,
    at: usize,
}

impl Converted {
    pub(super) fn new(converter: impl Converter + 'static) -> Self {
        Self { converter: Box::new(converter), text: Vec::new(), at: 0 }
    }

    /// The next batch of columns, and its number of lines.
    pub(super) fn batch(&mut self, target: usize) -> io::Result<Option<(Vec<u8>, u32)>> {
        let columns = self.converter.next(target)?;
        let lines = columns.lines();
        Ok((lines > 0).then(|| (columns.take_batch(), lines)))
    }
}

impl Read for Converted {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.at == self.text.len() {
            self.text.clear();
            self.at = 0;
            self.converter.next(TEXT_BYTES)?.take_text(&mut self.text);
        }
        let read = (&self.text[self.at..]).read(buffer)?;
        self.at += read;
        Ok(read)
    }
}
