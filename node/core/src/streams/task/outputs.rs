//! Reads what a stream has published: whole rounds for its coordinator, and rows for readers.

use std::sync::Arc;

use cortado_protocol::stream::{Cursor, GOES_ON, Place, Row};
use cortado_protocol::view::ViewId;
use cortado_protocol::{Edge, EntryKey, META_SLOT};
use cortado_stream::{Fence, OutputBatch, OutputEntry, OutputRow, ROW_OVERHEAD, for_readers};

use super::values::{PublishedBatch, StreamOutput, Unfinished};
use crate::storage::reading::{Records, Stop, for_each};
use crate::storage::record::Located;

/// Bytes of rows after which an answer to a reader is complete.
const ROWS_BYTES: usize = 1 << 20;
/// Bytes of entries after which a task ends as soon as it can.
const READ_BYTES: u64 = 32 << 20;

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
}

/// Consecutive entries on an edge of outputs.
#[derive(Debug)]
pub struct OutputRun {
    /// The edge.
    pub edge: Edge,
    /// The first of them, as many as a task reads.
    pub entries: Vec<Located>,
    /// The number behind all of them. A round that ends later is not read.
    pub end: u64,
    /// The number behind the last entry of the edge that this node has, with those behind a gap.
    pub held: u64,
}

fn unreadable(error: impl std::fmt::Display) -> Stop {
    Stop::Failed(format!("what was published can't be read: {error}"))
}

pub(super) fn read(located: &Located, records: &dyn Records) -> Result<OutputEntry, Stop> {
    let mut delta = None;
    for_each([located], records, |entry, _| {
        delta = entry.delta(META_SLOT);
        Ok(())
    })?;
    OutputEntry::decode(&delta.unwrap_or_default()).map_err(unreadable)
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
            let parts;
            (parts, run) = run.split_at(end + 1);
            bytes += parts.iter().map(|(_, record, _)| u64::from(record.len)).sum::<u64>();
            rounds.push(PublishedBatch::new(
                edge,
                first..=last,
                state_of(entry, &parts[1..], records)?,
            ));
        }
    }
    Ok(match rounds.is_empty() {
        true => StreamOutput::Unfinished(unfinished),
        false => StreamOutput::Published(rounds),
    })
}

/// What coordinators keep of the round with this first entry and these further ones.
fn state_of(
    first: OutputEntry,
    more: &[Located],
    records: &dyn Records,
) -> Result<OutputBatch, Stop> {
    let Some(part) = first.part else { return Ok(first.batch) };
    let mut state = part.state.to_vec();
    for located in more {
        state.extend_from_slice(
            &read(located, records)?.part.map(|part| part.state).unwrap_or_default(),
        );
        records.between();
    }
    OutputBatch::decode(&state).map_err(unreadable)
}

pub(super) fn cut(located: &Located, records: &dyn Records) -> Result<StreamOutput, Stop> {
    Ok(StreamOutput::Cut(read(located, records)?.batch.cut))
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
    let entry = read(located, records)?;
    let is_part = entry.part.is_some();
    let mut found = entry.into_rows().map_err(unreadable)?.into_iter().nth(row as usize);
    if let Some(OutputRow { json, .. }) = found.as_mut().filter(|_| row == 0 && is_part) {
        for located in before.iter().rev() {
            let last = read(located, records)?.batch.rows.pop();
            let Some(piece) = last.as_ref().and_then(|row| row.json.strip_suffix(GOES_ON)) else {
                break;
            };
            json.insert_str(0, piece);
        }
    }
    let EntryKey { edge, number, .. } = located.0;
    let found = found.map(|row| OutputRow { output: row.output.clone(), json: for_readers(row) });
    Ok(StreamOutput::Row(Place { edge, batch: number, position: row }, found))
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
    let RowsWanted { output, view, after, gone, runs, ends, fence } = wanted;
    let marks = ends.map(|ends| marks(&ends, records)).transpose()?;
    let counting = |edge: Edge| {
        let of_edge =
            |marks: &Marks| marks.iter().flatten().filter(|of| of.0 == edge).map(|of| of.1).max();
        marks.as_ref().map_or(u64::MAX, |marks| of_edge(marks).unwrap_or(0))
    };
    let (mut rows, mut cursor) = (Vec::new(), after.clone());
    let (mut bytes, mut read_bytes) = (0, 0);
    for OutputRun { edge, entries, end, .. } in &runs {
        let (edge, end) = (*edge, counting(*edge).min(*end));
        for located in entries.iter().take_while(|(key, ..)| key.number < end) {
            if bytes > ROWS_BYTES || read_bytes > READ_BYTES {
                break;
            }
            let (number, entry) = (located.0.number, read(located, records)?);
            read_bytes += u64::from(located.1.len);
            if number.saturating_add(entry.more()) >= end {
                break;
            }
            let is_void =
                fence.as_ref().is_some_and(|of| of.bars(edge, number, entry.batch.oldest_ms));
            let is_wanted = |(at, row): &(u32, OutputRow)| {
                !is_void && row.output == output && (number, *at) >= after.of(edge)
            };
            let all = if entry.view() == view {
                entry.into_rows().map_err(unreadable)?
            } else {
                Vec::new()
            };
            let mut of_output = (0..).zip(all).filter(is_wanted).peekable();
            while let Some((row, of)) = of_output.next_if(|_| bytes <= ROWS_BYTES) {
                bytes += of.json.len() + ROW_OVERHEAD;
                rows.push(Row { edge, batch: number, row, json: for_readers(of) });
            }
            match of_output.peek() {
                Some((row, _)) => cursor.advance(edge, number, *row),
                None => cursor.advance(edge, number + 1, 0),
            }
        }
    }
    // Some batches may not be here yet.
    let is_read = |run: &OutputRun| cursor.of(run.edge).0 >= counting(run.edge).min(run.held);
    let had = |edges: &Vec<(Edge, u64)>| edges.iter().all(|of| cursor.of(of.0).0 >= of.1);
    let ended =
        marks.as_ref().is_some_and(|marks| marks.iter().any(had) && runs.iter().all(is_read));
    // A reader would take an empty answer for the end of the rows.
    if marks.is_some() && !ended && cursor == after {
        return Err(Stop::Unreadable(Vec::new()));
    }
    Ok(StreamOutput::Rows { rows, cursor, ended, gone })
}
