//! Window functions. The rows are sorted into pages, and each function then walks through them with cursors of its
//! own. So a partition may be larger than memory, and the time of a row does not grow with its frame.

mod current;
mod frame;
mod function;
mod pages;
mod sliding;

use cortado_logical::{SortKey, Window};
use cortado_types::wire::{Cell, Reader, put_nullable, put_uint};
use cortado_types::{Field, Type};

use self::current::{Current, group_of};
use self::function::Function;
use self::pages::Pages;
use crate::chunk::{Builder, CHUNK_ROWS, Chunk, Emit, Feed, check_encoded};
use crate::error::FinalError;
use crate::spill::{Merge, Sorter, Space};

/// Most bytes of a page, and of the results in a chunk.
const PAGE_BYTES: usize = 1 << 20;

/// Emits the rows of `input`, which has whole partitions, with one more column for each call. `fields` are the columns
/// of the output, and the ids in `window` are places in them.
pub fn window(
    window: &Window,
    fields: &[Field],
    input: Feed<'_>,
    space: &Space<'_>,
    emit: Emit<'_>,
) -> Result<(), FinalError> {
    let (inputs, results) = fields.split_at(fields.len() - window.calls.len());
    let mut sorted = Sorted::new(window, inputs.len(), input, space)?;
    let paged = [inputs, &[Field { name: "peer group".to_owned(), ty: Type::Int }]].concat();
    // A function has up to four cursors with two pages each. Together they get a quarter of the memory.
    let page_bytes = (space.working() / (32 * (window.calls.len() + 1))).min(PAGE_BYTES);
    let mut output = Output {
        functions: window.calls.iter().map(|call| Function::new(call, window, fields)).collect(),
        results: Builder::new(results),
    };
    let (mut page, mut pages) = (Builder::new(&paged), Pages::new(&paged, 0, space));
    // Where the partitions in the pages begin. Small partitions share a page.
    let mut starts = Vec::new();
    while let Some(is_first) = sorted.begins_partition()? {
        if page.rows() >= CHUNK_ROWS || (page.rows() > 0 && page.bytes() >= page_bytes) {
            pages.push(page.bytes(), page.take())?;
        }
        // The last page of a large partition ends with it.
        if is_first && !pages.rows().is_empty() {
            pages.push(page.bytes(), page.take())?;
            output.emit(&pages, &std::mem::take(&mut starts), emit)?;
            pages = Pages::new(&paged, pages.rows().end, space);
        }
        if is_first {
            starts.push(pages.rows().end + page.rows());
        }
        sorted.move_row(&mut page)?;
    }
    pages.push(page.bytes(), page.take())?;
    output.emit(&pages, &starts, emit)
}

/// The rows in their order, each followed by the number of its group of peers.
struct Sorted {
    merge: Merge,
    /// The sort key of the last row, without the columns that only decide among peers. `None` before the first row.
    last: Option<Vec<u8>>,
    /// Counts from 0 in each partition.
    group: i64,
    row: Vec<u8>,
}

impl Sorted {
    /// A record has the lengths of the keys of its partition and of its peers, and then the row.
    fn new(
        window: &Window,
        columns: usize,
        input: Feed<'_>,
        space: &Space<'_>,
    ) -> Result<Self, FinalError> {
        let partition: Vec<_> = window.partition.iter().copied().map(SortKey::ascending).collect();
        let is_key = |column| partition.iter().chain(&window.order).any(|key| key.column == column);
        let others: Vec<_> =
            (0..columns).filter(|column| !is_key(*column)).map(SortKey::ascending).collect();
        let (mut sorter, mut key, mut value) = (Sorter::default(), Vec::new(), Vec::new());
        input(&mut |chunk| {
            for row in 0..chunk.rows {
                key.clear();
                value.clear();
                for keys in [&partition, &window.order] {
                    chunk.put_sort_key(keys, row, &mut key)?;
                    put_uint(&mut value, key.len() as u64);
                }
                chunk.put_sort_key(&others, row, &mut key)?;
                chunk.put_row(row, &mut value);
                sorter.push(space, &key, &value)?;
            }
            Ok(())
        })?;
        Ok(Self { merge: sorter.finish(space)?, last: None, group: 0, row: Vec::new() })
    }

    /// Reads the next row, if there is one, and tells whether it is the first of its partition.
    fn begins_partition(&mut self) -> Result<Option<bool>, FinalError> {
        let Some((key, value)) = self.merge.peek() else { return Ok(None) };
        let mut value = Reader(value);
        let partition = Reader(key).take(value.uint()?)?;
        let peers = Reader(key).take(value.uint()?)?;
        let is_first = !self.last.as_ref().is_some_and(|last| last.starts_with(partition));
        let last = self.last.get_or_insert_default();
        if is_first || last != peers {
            self.group = if is_first { 0 } else { self.group + 1 };
            peers.clone_into(last);
        }
        value.0.clone_into(&mut self.row);
        put_nullable(&mut self.row, Some(Cell::Number(self.group.into())));
        Ok(Some(is_first))
    }

    /// Appends the row that was read.
    fn move_row(&mut self, to: &mut Builder) -> Result<(), FinalError> {
        to.push_row(&mut Reader(&self.row))?;
        self.merge.advance()
    }
}

/// Computes the functions for sorted rows.
struct Output {
    functions: Vec<Function>,
    results: Builder,
}

impl Output {
    /// Emits the rows of whole partitions, which begin at `starts`.
    fn emit(
        &mut self,
        pages: &Pages<'_>,
        starts: &[usize],
        emit: Emit<'_>,
    ) -> Result<(), FinalError> {
        let mut ends = starts.iter().skip(1).copied();
        let mut partition = pages.rows().start..pages.rows().start;
        let (mut first_peer, mut group, mut values) = (0, 0, Vec::new());
        for page in pages.iter() {
            let page = page?;
            for (place, number) in page.rows().enumerate() {
                if number == partition.end {
                    partition = number..ends.next().unwrap_or(pages.rows().end);
                }
                let before = std::mem::replace(&mut group, group_of(&page.chunk, place));
                if number == partition.start || group != before {
                    first_peer = number;
                }
                let partition = partition.clone();
                let current = Current { number, partition, first_peer, page: &page.chunk, place };
                values.clear();
                for function in &mut self.functions {
                    function.put(&current, pages, &mut values)?;
                    check_encoded("row", &values)?;
                }
                self.results.push_row(&mut Reader(&values))?;
                // One long text may be the result of many rows.
                if place + 1 == page.chunk.rows || self.results.bytes() >= PAGE_BYTES {
                    emit(beside(&page.chunk, place + 1, self.results.take()))?;
                }
            }
        }
        Ok(())
    }
}

/// The rows of a page that end before `end`, without their peer groups, and with their results.
fn beside(page: &Chunk, end: usize, results: Chunk) -> Chunk {
    let rows: Vec<_> = ((end - results.rows) as u32..end as u32).collect();
    let mut chunk = page.clone();
    chunk.vectors.pop();
    let mut chunk = chunk.select(&rows);
    chunk.vectors.extend(results.vectors);
    chunk
}

#[cfg(test)]
mod tests;
