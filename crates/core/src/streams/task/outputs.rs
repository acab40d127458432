//! Reads what a stream has published: whole rounds for its coordinator, and rows for readers.

use std::sync::Arc;

use cortado_protocol::stream::{Cursor, Place, Row};
use cortado_protocol::view::ViewId;
use cortado_protocol::{Edge, EntryKey};
use cortado_stream::compaction::Holds;
use cortado_stream::{Fence, OutputEntry, ROW_OVERHEAD, for_readers};

use super::parts::{Parts, READ_BYTES, read, row_of, state_of, unreadable};
use super::values::{PublishedBatch, StreamOutput, Unfinished};
use crate::storage::reading::{Records, Stop};
use crate::storage::record::Located;

/// Bytes of rows after which an answer to a reader is complete.
const ROWS_BYTES: usize = 1 << 20;

/// The rows that a reader wants.
#[derive(Debug)]
pub struct RowsWanted {
    /// The output's name.
    pub output: String,
    /// The view that has this name. A dropped one may have had it before.
    pub view: Option<ViewId>,
    /// The reader's position, or the floors where those are higher.
    pub after: Cursor,
    /// Number of batches that the reader has not read and that are retired.
    pub gone: u64,
    /// What follows the position, edge by edge.
    pub runs: Vec<OutputRun>,
    /// For a stream that has ended: the last batch of each edge. One of them lists the batches that count.
    pub ends: Option<Vec<Located>>,
    /// The rounds that nobody reads.
    pub fence: Option<Arc<Fence>>,
    /// If the position is below the floor of an edge, the parts that may have those rows.
    pub parts: Option<Parts>,
    /// Whether the reader is a webhook, whose rows no vacuum takes.
    pub is_delivery: bool,
}

/// Consecutive entries on an edge of outputs.
#[derive(Debug)]
pub struct OutputRun {
    /// The edge.
    pub edge: Edge,
    /// The first number that is in no part.
    pub floor: u64,
    /// The first of them, as many as a task reads.
    pub entries: Vec<Located>,
    /// The number behind all of them. A round that ends later is not read.
    pub end: u64,
    /// The number behind the last entry of the edge that this node has, with those behind a gap.
    pub held: u64,
}

/// Reads rounds for a coordinator. Each run of entries begins with a round.
pub(super) fn published(wanted: &[Located], records: &dyn Records) -> Result<StreamOutput, Stop> {
    let (mut rounds, mut unfinished, mut bytes) = (Vec::new(), Vec::new(), 0);
    for mut run in wanted.chunk_by(|a, b| a.0.edge == b.0.edge) {
        while let Some(located) = run.first().filter(|_| bytes < READ_BYTES) {
            let (EntryKey { edge, number: first, .. }, entry) =
                (located.0, read(located, records)?);
            let last = first.saturating_add(entry.more());
            let Some(end) = run.iter().position(|(key, ..)| key.number == last) else {
                unfinished.push(Unfinished { edge, first, last });
                break;
            };
            let entries;
            (entries, run) = run.split_at(end + 1);
            bytes += entries.iter().map(|(_, record, _)| u64::from(record.len)).sum::<u64>();
            let state = state_of(entry, &entries[1..], records)?;
            rounds.push(PublishedBatch::new(edge, first..=last, state));
        }
    }
    Ok(match rounds.is_empty() {
        true => StreamOutput::Unfinished(unfinished),
        false => StreamOutput::Published(rounds),
    })
}

/// Reads a row of the last entry. The entries before it may have its first pieces.
pub(super) fn row_at(
    entries: &[Located],
    row: u32,
    records: &dyn Records,
) -> Result<StreamOutput, Stop> {
    let Some((located, before)) = entries.split_last() else {
        return Err(Stop::Unreadable(Vec::new()));
    };
    let place = Place { edge: located.0.edge, batch: located.0.number, position: row };
    let before = before.iter().rev().map(|located| read(located, records));
    row_of(place, read(located, records)?, before)
}

/// For each coordinator that ended a stream: how many batches of each edge of outputs it had read.
type Marks = Vec<Vec<(Edge, u64)>>;

/// Reads the marks. A batch that no mark lists was only on the disk of a coordinator that was cut off, while
/// another one ended the stream. Its windows were published again, and its rows were sent to no webhook.
fn marks(ends: &[Located], records: &dyn Records) -> Result<Marks, Stop> {
    let mark = |located| Ok(read(located, records)?.batch.end);
    ends.iter().filter_map(|located| mark(located).transpose()).collect()
}

pub(super) fn rows(wanted: RowsWanted, records: &dyn Records) -> Result<StreamOutput, Stop> {
    let RowsWanted { output, view, after, gone, runs, ends, fence, parts, is_delivery } = wanted;
    let marks = ends.map(|ends| marks(&ends, records)).transpose()?;
    let counting = |edge: Edge| {
        let of_edge = |marks: &Marks| {
            marks.iter().flatten().filter(|mark| mark.0 == edge).map(|mark| mark.1).max()
        };
        marks.as_ref().map_or(u64::MAX, |marks| of_edge(marks).unwrap_or(0))
    };
    let mut page = Page {
        output,
        view,
        cursor: after.clone(),
        rows: Vec::new(),
        gone,
        bytes: 0,
        read_bytes: 0,
    };
    if let Some(parts) = parts {
        page.add_compacted(&parts, &runs, is_delivery, records)?;
    }
    for OutputRun { edge, entries, end, floor, .. } in &runs {
        let (edge, end) = (*edge, counting(*edge).min(*end));
        for located in entries.iter().take_while(|(key, ..)| key.number < end) {
            if page.is_full() || page.cursor.of(edge).0 < *floor {
                break;
            }
            let (number, entry) = (located.0.number, read(located, records)?);
            page.read_bytes += u64::from(located.1.len);
            if number.saturating_add(entry.more()) >= end {
                break;
            }
            match fence
                .as_ref()
                .is_some_and(|fence| fence.bars(edge, number, entry.batch.oldest_ms))
            {
                true => page.cursor.advance(edge, number + 1, 0),
                false => page.add(edge, number, entry)?,
            }
        }
    }
    let Page { rows, cursor, gone, .. } = page;
    // Some batches may not be here yet.
    let is_read = |run: &OutputRun| cursor.of(run.edge).0 >= counting(run.edge).min(run.held);
    let had = |edges: &Vec<(Edge, u64)>| edges.iter().all(|end| cursor.of(end.0).0 >= end.1);
    let ended =
        marks.as_ref().is_some_and(|marks| marks.iter().any(had) && runs.iter().all(is_read));
    // A reader would take an empty answer for the end of the rows.
    if marks.is_some() && !ended && cursor == after {
        return Err(Stop::Unreadable(Vec::new()));
    }
    Ok(StreamOutput::Rows { rows, cursor, ended, gone })
}

/// The answer to a reader, while it grows.
struct Page {
    output: String,
    view: Option<ViewId>,
    rows: Vec<Row>,
    cursor: Cursor,
    gone: u64,
    bytes: usize,
    read_bytes: u64,
}

impl Page {
    fn is_full(&self) -> bool {
        self.bytes > ROWS_BYTES || self.read_bytes > READ_BYTES
    }

    /// Adds the wanted rows of an entry, as far as there is room.
    fn add(&mut self, edge: Edge, number: u64, entry: OutputEntry) -> Result<(), Stop> {
        let after = self.cursor.of(edge);
        let is_of_view = entry.view() == self.view;
        let all = if is_of_view { entry.into_rows().map_err(unreadable)? } else { Vec::new() };
        let mut wanted = (0..)
            .zip(all)
            .filter(|(at, row)| row.output == self.output && (number, *at) >= after)
            .peekable();
        while let Some((row, output)) = wanted.next_if(|_| self.bytes <= ROWS_BYTES) {
            self.bytes += output.json.len() + ROW_OVERHEAD;
            self.rows.push(Row { edge, batch: number, row, json: for_readers(output) });
        }
        let (batch, row) = wanted.peek().map_or((number + 1, 0), |(row, _)| (number, *row));
        self.cursor.advance(edge, batch, row);
        Ok(())
    }

    /// Adds the rows below the floors.
    fn add_compacted(
        &mut self,
        parts: &Parts,
        runs: &[OutputRun],
        is_delivery: bool,
        records: &dyn Records,
    ) -> Result<(), Stop> {
        let directory = &parts.checkpoint(records)?.compacted;
        for &OutputRun { edge, floor, .. } in runs {
            if self.view.is_some() && !is_delivery {
                self.skip_to(edge, directory.erased.get(&edge).map_or(0, |end| floor.min(*end)));
            }
            for (numbers, part, info) in directory
                .rows_from(edge, self.cursor.of(edge).0)
                .into_iter()
                .take_while(|(numbers, ..)| numbers.start < floor)
            {
                self.skip_to(edge, numbers.start);
                let has_some = matches!(info.holds, Holds::Rows { has_views, has_others, .. } if if self.view.is_some() { has_views } else { has_others });
                let reads = has_some && !self.is_full();
                let entries = if reads { parts.entries(part, records)? } else { Vec::new() };
                for (number, entry) in entries {
                    if !self.is_full() && number >= self.cursor.of(edge).0 {
                        self.read_bytes += entry.len() as u64;
                        self.add(edge, number, OutputEntry::decode(&entry).map_err(unreadable)?)?;
                    }
                }
                if self.is_full() {
                    return Ok(());
                }
                self.cursor.advance(edge, numbers.end, 0);
            }
            self.skip_to(edge, floor);
        }
        Ok(())
    }

    /// The rows before an entry are gone.
    fn skip_to(&mut self, edge: Edge, number: u64) {
        self.gone += number.saturating_sub(self.cursor.of(edge).0);
        self.cursor.advance(edge, number, 0);
    }
}
