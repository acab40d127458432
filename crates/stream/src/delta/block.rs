//! A block: the events of one slot in a part. Those that count come first, in the order of their times.
//!
//! | section | holds | read by |
//! |---|---|---|
//! | head | the mark, the length and the hash of the [`Head`], and that head | all |
//! | columns | the typed values of the events that count, in the format of tables, without a [key](super::key_column) that the ids spell | queries |
//! | keys | four bytes of the hash of each id | folds and queries, to find the events with the ids of later batches |
//! | events | all events as a batch has them or [column by column](super::section), and their [`Origins`] | folds, `check`, columns that were added later |

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use cortado_engine::view::{EventChunk, EventColumn, Value};
use cortado_engine::{Coding, FinalError};
use cortado_protocol::stream::Place;
use cortado_protocol::{Edge, content_hash, frame, wide_hash};
use serde::{Deserialize, Serialize};

use super::key_column::Segment;
use super::packed::{Packed, Unpacked};
use super::terms::Terms;
use crate::carried::Carried;
use crate::compressed::{Compressed, Density};
use crate::decoder::{Decoder, signature};
use crate::event::{Fact, Facts, Kept, Standing};
use crate::plan::{Column, Columns, StreamPlan};
use crate::texts::Texts;

/// No batch begins so, because it has at least one id.
const MARK: [u8; 2] = [0, 0];
/// The bytes before the head.
const FIXED: usize = MARK.len() + 4 + 8;
/// Most events of a block.
pub(crate) const ROWS: usize = u16::MAX as usize;

/// Reads some bytes of a block without a check; `None` beyond its end.
pub type ReadBytes<'r> = &'r dyn Fn(Range<usize>) -> Option<Bytes>;

/// Describes a block. Times are milliseconds since the Unix epoch.
#[derive(Serialize, Deserialize)]
pub(crate) struct Head {
    /// The number of events that count, and the first and last of their times.
    pub(crate) counted: u32,
    pub(crate) counted_times: (i64, i64),
    /// The first and the last time of all events, and the longest horizon that any has of its own.
    pub(crate) times: (i64, i64),
    pub(crate) horizon_ms: Option<i64>,
    /// The [`signature`] of each typed column.
    pub(crate) columns: Vec<u64>,
    /// The same of the column that is read from the ids.
    pub(crate) key: Option<(u64, Segment)>,
    /// The rows and the bytes of each chunk of these columns. There are none if they would be too large.
    pub(crate) chunks: Vec<(u32, u32)>,
    /// The length and the hash of these two sections.
    keys: (u32, u64),
    events: (u32, u64),
}

/// Where the events of a block were sent, and their standings.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Origins {
    /// Each has the difference to the event before.
    edges: Vec<i64>,
    batches: Vec<i64>,
    positions: Vec<i32>,
    standings: Vec<Standing>,
}

impl Origins {
    pub(super) fn apply(&self, facts: &mut [Fact<'_>]) -> Option<()> {
        let Self { edges, batches, positions, standings } = self;
        let mut place = Place { edge: Edge(0), batch: 0, position: 0 };
        for (at, fact) in facts.iter_mut().enumerate() {
            place = Place {
                edge: Edge(place.edge.0.wrapping_add_signed(*edges.get(at)?)),
                batch: place.batch.wrapping_add_signed(*batches.get(at)?),
                position: place.position.wrapping_add_signed(*positions.get(at)?),
            };
            let standing = *standings.get(at)?;
            // In the place of its id, an erased event has the hash.
            let id = match standing {
                Standing::Erased => u128::from_str_radix(fact.id, 16).ok()?,
                _ => wide_hash(fact.id.as_bytes()),
            };
            fact.kept = Some(Kept { id, place, standing });
        }
        (facts.len() <= ROWS).then_some(())
    }
}

/// An event on its way into a block.
pub(crate) struct Row {
    /// It has no id.
    pub(crate) fact: Fact<'static>,
    pub(crate) kept: Kept,
    id: String,
    pub(crate) line: Vec<u8>,
    /// The cells of its carried values.
    cells: Vec<u8>,
    /// Its keys and its paths.
    texts: [Box<[Arc<str>]>; 2],
}

impl Row {
    /// `text` gives the text at a place of [`Facts::numbers`].
    pub(crate) fn new(
        fact: &Fact<'_>,
        kept: Kept,
        line: &[u8],
        text: impl Fn(usize) -> Arc<str>,
    ) -> Self {
        let (id, line, texts) = match kept.standing {
            Standing::Erased => (format!("{:x}", kept.id), Vec::new(), Default::default()),
            _ => (
                fact.id.to_owned(),
                line.to_vec(),
                [&fact.keys, &fact.paths].map(|list| list.clone().map(&text).collect()),
            ),
        };
        let cells = fact.carried.cells.to_vec();
        let fact = Fact {
            spelling: fact.spelling,
            carried: Carried { layout: fact.carried.layout, cells: &[] },
            horizon_ms: fact.horizon_ms,
            arrival: fact.arrival,
            ..Fact::new("", fact.at_ms, fact.content, 0)
        };
        Self { fact, kept, id, line, cells, texts }
    }
}

/// What the section of keys has of the high half of a hash.
pub(crate) fn short_key(high: u64) -> u32 {
    (high >> u32::BITS) as u32
}

/// Encodes some rows, with their values in the `typed` columns.
pub(crate) fn encode(
    rows: &[Row],
    plan: &StreamPlan,
    columns: &Columns,
    typed: &[EventColumn],
) -> Result<Bytes, FinalError> {
    let mut rows = Vec::from_iter(rows);
    rows.sort_by_key(|row| (row.kept.standing != Standing::Counts, row.fact.at_ms));
    let counted = &rows[..rows.partition_point(|row| row.kept.standing == Standing::Counts)];
    let key = counted.first().and_then(|row| Segment::longest(&row.id, plan, columns));
    let is_key = |column: &EventColumn| key.is_some_and(|(_, key)| key.name() == column.name);
    let (of_key, mut stored): (Vec<_>, Vec<_>) = typed.iter().cloned().partition(is_key);
    let mut chunks = typed_chunks(counted, columns, &stored, key)?;
    let key = of_key.first().zip(key).filter(|_| chunks.is_some());
    let key = key.map(|(column, (segment, _))| (signature(columns, column), segment));
    if key.is_none() && !of_key.is_empty() {
        (chunks, stored) = (typed_chunks(counted, columns, typed, None)?, typed.to_vec());
    }
    let chunks = chunks.unwrap_or_default();
    let keys = Vec::from_iter(
        rows.iter().flat_map(|row| short_key((row.kept.id >> 64) as u64).to_le_bytes()),
    );
    let events = events_of(&rows);
    let times = |rows: &[&Row]| {
        rows.iter().fold((i64::MAX, i64::MIN), |(first, last), row| {
            (first.min(row.fact.at_ms), last.max(row.fact.at_ms))
        })
    };
    let stored = stored.iter().filter(|_| !chunks.is_empty());
    let head = frame::to_postcard(&Head {
        counted: counted.len() as u32,
        counted_times: times(counted),
        times: times(&rows),
        horizon_ms: rows.iter().filter_map(|row| row.fact.horizon_ms).max(),
        key,
        columns: stored.map(|column| signature(columns, column)).collect(),
        chunks: chunks.iter().map(|(rows, bytes)| (*rows, bytes.len() as u32)).collect(),
        keys: (keys.len() as u32, content_hash(&keys)),
        events: (events.len() as u32, content_hash(&events)),
    });
    let chunks = chunks.iter().map(|(_, bytes)| &bytes[..]);
    Ok(assembled(&head, chunks.chain([&keys[..], &events])))
}

fn assembled<'s>(head: &[u8], sections: impl IntoIterator<Item = &'s [u8]>) -> Bytes {
    let (len, hash) = ((head.len() as u32).to_le_bytes(), content_hash(head).to_le_bytes());
    let mut all = vec![&MARK[..], &len, &hash, head];
    sections.into_iter().for_each(|section| all.push(section));
    all.concat().into()
}

/// The same block without its typed columns; `None` if it is damaged.
pub(super) fn without_columns(bytes: &Bytes) -> Option<Bytes> {
    let read = |range: Range<usize>| bytes.get(range).map(|part| bytes.slice_ref(part));
    let block = Block::open(&read).ok()?;
    let keys_and_events = bytes.get(block.start_of(usize::MAX)..)?;
    let head = Head { columns: Vec::new(), key: None, chunks: Vec::new(), ..block.head };
    Some(assembled(&frame::to_postcard(&head), [keys_and_events]))
}

/// The number of rows and the bytes of each chunk; `None` without columns, if one is too large, or if an id does not
/// spell the value of the `key`.
fn typed_chunks(
    rows: &[&Row],
    columns: &Columns,
    typed: &[EventColumn],
    key: Option<(Segment, &Column)>,
) -> Result<Option<Vec<(u32, Bytes)>>, FinalError> {
    if typed.is_empty() {
        return Ok(None);
    }
    let of_key =
        key.map(|(_, column)| EventColumn { name: column.name().to_owned(), ty: column.ty() });
    let (mut decoder, mut chunks) =
        (Decoder::new(columns, &[typed, of_key.as_slice()].concat())?, Vec::new());
    for (number, row) in (1..).zip(rows) {
        let carried = Carried { cells: &row.cells, ..row.fact.carried };
        decoder.push_fact(0, &Fact { carried, ..row.fact.clone() }, &row.line)?;
        if decoder.is_full() || number == rows.len() {
            let chunk = decoder.take();
            if let Some((segment, _)) = key {
                let (keys, ids) =
                    (chunk.pick(of_key.as_slice())?, rows[number - chunk.len()..number].iter());
                let is_spelled = |(at, row): (usize, &&Row)| {
                    keys.vectors[0].cell(at)
                        == Value::Text(segment.text(&row.id)).cell(&mut Vec::new())
                };
                if !ids.enumerate().all(is_spelled) {
                    return Ok(None);
                }
            }
            let chunk = EventChunk::of(typed, chunk.pick(typed)?);
            chunks.push(chunk.pack(Coding::Dense).map(|bytes| (chunk.len() as u32, bytes)));
        }
    }
    Ok(chunks.into_iter().collect())
}

fn events_of(rows: &[&Row]) -> Bytes {
    let (mut texts, mut numbers) = (Texts::default(), Vec::new());
    let facts = Vec::from_iter((0..).zip(rows).map(|(position, row)| {
        let [keys, paths] = row.texts.each_ref().map(|list| {
            numbers.extend(list.iter().map(|text| texts.number(text)));
            numbers.len() - list.len()..numbers.len()
        });
        Fact { id: &row.id, position, keys, paths, ..row.fact.clone() }
    }));
    let facts = Facts { texts: texts.all().collect(), facts, numbers };
    let (mut origins, mut last) =
        (Origins::default(), Place { edge: Edge(0), batch: 0, position: 0 });
    for Kept { place, standing, .. } in rows.iter().map(|row| row.kept) {
        origins.edges.push(place.edge.0.wrapping_sub(last.edge.0).cast_signed());
        origins.batches.push(place.batch.wrapping_sub(last.batch).cast_signed());
        origins.positions.push(place.position.wrapping_sub(last.position).cast_signed());
        origins.standings.push(standing);
        last = place;
    }
    let packed = Packed::new(&facts, rows.iter().map(|row| &row.line[..]), Density::Dense).0;
    let terms = Terms::of(&facts);
    frame::to_postcard(&(packed, Compressed::with_tail(&(&terms, origins), &terms.arrivals)))
}

/// A block whose head is read and checked. Each section is checked when it is read.
pub(crate) struct Block<'r> {
    read: ReadBytes<'r>,
    pub(crate) head: Head,
    /// Where the columns begin.
    start: usize,
}

impl<'r> Block<'r> {
    pub(crate) fn is_one(delta: &[u8]) -> bool {
        delta.starts_with(&MARK)
    }

    pub(crate) fn open(read: ReadBytes<'r>) -> Result<Self, FinalError> {
        let open = || {
            let fixed = read(0..FIXED)?;
            let (len, hash) = fixed.strip_prefix(&MARK)?.split_first_chunk()?;
            let start = FIXED + u32::from_le_bytes(*len) as usize;
            let head =
                read(FIXED..start).filter(|head| content_hash(head).to_le_bytes() == hash)?;
            Some(Self { read, head: frame::from_postcard(&head).ok()?, start })
        };
        open().ok_or(FinalError::Damaged)
    }

    /// Where the chunk with this number begins. The keys follow the last one.
    fn start_of(&self, chunk: usize) -> usize {
        self.start
            + self.head.chunks.iter().take(chunk).map(|(_, len)| *len as usize).sum::<usize>()
    }

    fn section(&self, start: usize, (len, hash): (u32, u64)) -> Result<Bytes, FinalError> {
        (self.read)(start..start + len as usize)
            .filter(|bytes| content_hash(bytes) == hash)
            .ok_or(FinalError::Damaged)
    }

    /// Some columns of a chunk, each with its place in [`Head::columns`].
    pub(crate) fn chunk(
        &self,
        number: usize,
        wanted: &[(usize, EventColumn)],
    ) -> Result<EventChunk, FinalError> {
        let start = self.start_of(number);
        let read = |range: Range<usize>| (self.read)(start + range.start..start + range.end);
        let chunk = EventChunk::unpack(&read, wanted)?;
        let is_whole = chunk.len() == self.head.chunks[number].0 as usize;
        if is_whole { Ok(chunk) } else { Err(FinalError::Damaged) }
    }

    /// The [`short_key`] of each id.
    pub(crate) fn keys(&self) -> Result<Vec<u32>, FinalError> {
        let keys = self.section(self.start_of(usize::MAX), self.head.keys)?;
        Ok(keys.as_chunks().0.iter().copied().map(u32::from_le_bytes).collect())
    }

    /// Its events, which are read like those of a batch.
    pub(super) fn opened(&self) -> Result<Opened, FinalError> {
        let start = self.start_of(usize::MAX) + self.head.keys.0 as usize;
        let events = self.section(start, self.head.events)?;
        let open = || {
            let (packed, rest): (Packed, Compressed) = frame::from_postcard(&events).ok()?;
            let (unpacked, rest) = (packed.unpack()?, rest.bytes().ok()?);
            let ((mut terms, origins), arrivals): ((Terms, _), _) =
                frame::with_optional_tail(&rest).ok()?;
            terms.arrivals = arrivals;
            Some(Opened { packed, unpacked, terms, origins: Some(origins) })
        };
        open().ok_or(FinalError::Damaged)
    }
}

/// Compressed events whose facts are decompressed.
pub(super) struct Opened {
    pub(super) packed: Packed,
    pub(super) unpacked: Unpacked,
    pub(super) terms: Terms,
    /// Only a block has them.
    pub(super) origins: Option<Origins>,
}
