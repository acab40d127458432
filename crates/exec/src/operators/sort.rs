//! Order and limit: the rows of a query become its result. For a result file, each task sorts its lines of CSV, and the last one
//! merges them. A look-up keeps its typed columns.

use cortado_logical::{Packing, SortKey};
use cortado_types::wire::Cell;
use cortado_types::{Field, PRINTED_BYTES, Type};

use super::pack::{Packed, pack};
use crate::chunk::{Builder, COPY_BYTES, Chunk, Feed, ROW_BYTES, too_wide};
use crate::error::FinalError;
use crate::report::Report;
use crate::spill::{Merge, Sorter, Space, Writer};
use crate::typed_rows::{ResultValue, TypedRows};

/// Most bytes of a line with arrays or JSON, whose texts are longer than their values.
const LINE_BYTES: usize = 2 * ROW_BYTES;

/// How rows become a result file. Columns are places in the chunks.
#[derive(Clone, Debug)]
pub struct Lines {
    pub name: String,
    pub(crate) select: Vec<(Field, usize)>,
    pub order: Vec<SortKey>,
    pub(crate) offset: u64,
    pub(crate) limit: Option<u64>,
    /// Whether the empty text has quotes, which tell it from null. Otherwise only an empty line has them.
    pub(crate) marks_empty: bool,
    /// Whether instants have their offsets.
    pub(crate) has_offsets: bool,
    /// With it, a line is an encoded row.
    pub packing: Option<Packing>,
}

impl Lines {
    /// The lines of the input, behind the keys that order them.
    pub fn sort(&self, input: Feed<'_>, space: &Space<'_>) -> Result<Merge, FinalError> {
        let (mut sorter, mut key, mut line) = (Sorter::default(), Vec::new(), Vec::new());
        let selected: Vec<_> = self.select.iter().map(|(_, column)| *column).collect();
        input(&mut |chunk| {
            let picked = chunk.pick(&selected);
            picked.check_row_bytes()?;
            for row in 0..chunk.rows {
                key.clear();
                line.clear();
                chunk.put_sort_key(&self.order, row, &mut key)?;
                match self.packing {
                    Some(_) => picked.put_row(row, &mut line),
                    None => self.write_line(&chunk, row, &mut line)?,
                }
                sorter.push(space, &key, &line)?;
            }
            Ok(())
        })?;
        sorter.finish(space)
    }

    /// The rows that [`Lines::report`] would write of this input, without a file. `None` if their texts would be long.
    pub(crate) fn typed(&self, mut all: Builder) -> Result<Option<TypedRows>, FinalError> {
        let selected = Vec::from_iter(self.select.iter().map(|(_, column)| *column));
        let (bytes, all) = (all.bytes(), all.take());
        let limit = self.limit.map_or(usize::MAX, |limit| limit as usize);
        let wanted = self.ordered(&all)?.into_iter().skip(self.offset as usize).take(limit);
        let (wanted, mut rows) = (Vec::from_iter(wanted), all.pick(&selected));
        if !wanted.iter().copied().eq(0..all.rows as u32) {
            rows = rows.gather(&wanted);
        }
        // The vectors are moved if no other chunk has them.
        drop(all);
        rows.check_row_bytes()?;
        let types = || self.select.iter().map(|(field, _)| field.ty);
        Ok(rows
            .prints_within(types(), COPY_BYTES)
            .then(|| TypedRows::new(types(), rows, bytes, self.has_offsets)))
    }

    /// The rows of a chunk in their order.
    fn ordered(&self, chunk: &Chunk) -> Result<Vec<u32>, FinalError> {
        let mut keyed = Vec::with_capacity(chunk.rows);
        for row in 0..chunk.rows {
            let mut key = Vec::new();
            chunk.put_sort_key(&self.order, row, &mut key)?;
            keyed.push((key, row as u32));
        }
        keyed.sort_unstable();
        Ok(keyed.into_iter().map(|(_, row)| row).collect())
    }

    /// The blocks of the rows.
    pub fn pack(
        &self,
        packing: &Packing,
        rows: Merge,
        space: &Space<'_>,
    ) -> Result<Packed, FinalError> {
        let fields = Vec::from_iter(self.select.iter().map(|(field, _)| field.clone()));
        pack(packing, &fields, rows, space)
    }

    /// The file with the header and the wanted lines.
    pub fn report(&self, mut lines: Merge, space: &Space<'_>) -> Result<Report, FinalError> {
        let (mut file, mut skipped, mut rows) = (Writer::default(), 0, 0);
        for (at, (field, _)) in self.select.iter().enumerate() {
            file.buffer.extend((at > 0).then_some(b','));
            self.write_text(field.name.as_bytes(), &mut file.buffer);
        }
        self.end_line(&mut file.buffer);
        while let Some((_, line)) =
            lines.peek().filter(|_| self.limit.is_none_or(|limit| rows < limit))
        {
            if skipped < self.offset {
                skipped += 1;
            } else {
                file.buffer.extend_from_slice(line);
                file.wrote(space)?;
                rows += 1;
            }
            lines.advance()?;
        }
        Ok(Report { name: self.name.clone(), content: file.finish(space)?, rows })
    }

    #[inline]
    fn write_line(&self, chunk: &Chunk, row: usize, line: &mut Vec<u8>) -> Result<(), FinalError> {
        for (at, (field, column)) in self.select.iter().enumerate() {
            if at > 0 {
                line.push(b',');
            }
            match chunk.vectors[*column].cell(row) {
                None => {}
                Some(Cell::Text(text)) if field.ty.plain() == Type::Text => {
                    self.write_text(text, line)
                }
                Some(value) if field.ty.is_compound() => {
                    if field.ty.printed_bytes(value) > PRINTED_BYTES {
                        return Err(too_wide("row"));
                    }
                    let mut text = Vec::new();
                    ResultValue::of(field.ty, value, self.has_offsets).write(&mut text);
                    if line.len() + text.len() > LINE_BYTES {
                        return Err(too_wide("row"));
                    }
                    self.write_text(&text, line);
                }
                Some(value) => ResultValue::of(field.ty, value, self.has_offsets).write(line),
            }
        }
        self.end_line(line);
        Ok(())
    }

    fn end_line(&self, line: &mut Vec<u8>) {
        if line.is_empty() && !self.marks_empty {
            line.extend_from_slice(b"\"\"");
        }
        line.push(b'\n');
    }

    /// Quotes a text only where necessary.
    fn write_text(&self, text: &[u8], out: &mut Vec<u8>) {
        let is_special = text
            .iter()
            .fold(false, |found, byte| found | matches!(byte, b',' | b'"' | b'\n' | b'\r'));
        if !(is_special || self.marks_empty && text.is_empty()) {
            return out.extend_from_slice(text);
        }
        out.push(b'"');
        for byte in text {
            if *byte == b'"' {
                out.push(b'"');
            }
            out.push(*byte);
        }
        out.push(b'"');
    }
}
