//! What the readers of NDJSON and Parquet have in common: they fill columns, which become batches. Under rules 0 and 1
//! the columns become text.

use std::io;

use cortado_engine::columns::Columns;

use crate::pieces::{CHUNK_BYTES, Stream, from_fn};

/// Reads the needed columns of a file, in the plan's order.
pub(super) trait Converter: Send {
    /// The next lines, as many as fit a batch that aims for `target`; none at the end. The caller takes them.
    fn next(&mut self, target: usize) -> io::Result<&mut Columns<'static>>;
}

/// The next batch of columns, and its number of lines.
pub(super) fn batch(
    converter: &mut dyn Converter,
    target: usize,
) -> io::Result<Option<(Vec<u8>, u32)>> {
    let columns = converter.next(target)?;
    let lines = columns.lines();
    Ok((lines > 0).then(|| (columns.take_batch(), lines)))
}

/// The text of all columns.
pub(super) fn text(mut converter: Box<dyn Converter>) -> Stream {
    from_fn(move |text| {
        converter.next(CHUNK_BYTES)?.take_text(text);
        Ok(!text.is_empty())
    })
}
