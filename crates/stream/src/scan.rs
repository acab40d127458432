//! Reads the events that count in one slot, for a query over a stream.
//!
//! The first pass sorts the facts by id, on disk if they are many, and marks the events that do not count. The second
//! pass decodes the others. The marks take at most one bit for each line of a batch.
//!
//! A part knows which of its events counted when it was written. So the first pass needs only those of its events whose
//! ids the later batches have, and the second pass reads its typed columns.
//!
//! A query scans the batches of its cut, in the panes that its conditions allow. It must find as many events as the
//! folds have counted in these panes. Open windows of a TOML plan have no such count, so there it must only find all
//! batches.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use cortado_engine::view::{EventChunk, EventColumn};
use cortado_engine::{FinalError, Scratch, ScratchError};
use cortado_protocol::epochs::Epochs;
use hashbrown::HashSet;

use crate::batch_set::Batch;
use crate::decoder::{Decoder, signature};
use crate::dedup::{Run, Sighting, merged};
use crate::delta::Delta;
use crate::delta::block::{Block, ReadBytes, short_key};
use crate::event::Facts;
use crate::plan::Columns;

/// Most runs that are open at once.
const RUNS: usize = 64;

/// Takes a slot's delta of a batch.
pub type VisitDelta<'v> = &'v mut dyn FnMut(Batch, &Bytes) -> Result<(), FinalError>;

/// Takes a slot's block of a part.
pub type VisitBlock<'v> = &'v mut dyn FnMut(Batch, ReadBytes<'_>) -> Result<(), FinalError>;

/// What a query reads of a stream.
#[derive(Clone, Copy)]
pub struct Scan<'s> {
    /// The stream's newest columns.
    pub columns: &'s Columns,
    /// Those that the query reads.
    pub wanted: &'s [EventColumn],
    /// The horizon with which the stream began, in milliseconds.
    pub horizon_ms: i64,
    /// The epochs of the batches.
    pub epochs: &'s Epochs,
    /// Events of other times are left out, but may keep these from counting.
    pub times: &'s Range<i64>,
    /// Bytes of memory for sorting.
    pub memory: usize,
    /// Where the rest is sorted.
    pub scratch: &'s dyn Scratch,
    /// Visits the slot's blocks, each time that it is called. A visit that fails as damaged has had no effect.
    pub blocks: &'s dyn Fn(VisitBlock<'_>) -> Result<(), FinalError>,
}

/// Emits the events that count. `deltas` is called twice, and visits each event once, in any order.
///
/// # Errors
/// If a batch or a scratch file can't be read, or the stream lacks a wanted column.
pub fn scan_slot(
    scan: Scan<'_>,
    deltas: &dyn Fn(VisitDelta<'_>) -> Result<(), FinalError>,
    emit: &mut dyn FnMut(EventChunk) -> Result<(), FinalError>,
) -> Result<(), FinalError> {
    let mut decoder = Decoder::new(scan.columns, scan.wanted)?;
    let repeats = repeats(scan, deltas)?;
    deltas(&mut |batch, delta| {
        scan.scratch.between()?;
        let repeats = repeats.get(&batch);
        Delta::open(delta)?.for_each(|fact, line| {
            if scan.times.contains(&fact.at_ms)
                && !repeats.is_some_and(|rows| rows.has(fact.position))
            {
                decoder.push_fact(0, fact, line)?;
            }
            if decoder.is_full() { emit(decoder.take()) } else { Ok(()) }
        })
    })?;
    if !decoder.is_empty() {
        emit(decoder.take())?;
    }
    let signatures =
        Vec::from_iter(scan.wanted.iter().map(|column| signature(scan.columns, column)));
    (scan.blocks)(&mut |part, read| {
        scan.scratch.between()?;
        chunks_of(scan, &signatures, &Block::open(read)?, repeats.get(&part))?
            .into_iter()
            .try_for_each(&mut *emit)
    })
}

/// The wanted columns of the events that count in a block, without those that are `displaced`.
fn chunks_of(
    scan: Scan<'_>,
    signatures: &[u64],
    block: &Block<'_>,
    displaced: Option<&Positions>,
) -> Result<Vec<EventChunk>, FinalError> {
    let (head, times) = (&block.head, scan.times);
    let (first_ms, last_ms) = head.counted_times;
    if last_ms < times.start || first_ms >= times.end {
        return Ok(Vec::new());
    }
    let (mut typed, mut key, mut others) = (Vec::new(), None, Vec::new());
    for (column, signature) in scan.wanted.iter().zip(signatures) {
        match (head.columns.iter().position(|stored| stored == signature), head.key) {
            (Some(at), _) => typed.push((at, column.clone())),
            (None, Some((stored, segment))) if stored == *signature => {
                key = Some((column, segment))
            }
            (None, _) => others.push(column.clone()),
        }
    }
    let mut rows = Vec::from_iter(0..head.counted);
    if let Some(displaced) = displaced {
        rows.retain(|row| !displaced.has(*row));
    }
    let (needs_lines, mut decoded) = (!others.is_empty() || head.chunks.is_empty(), None);
    if needs_lines || key.is_some() || first_ms < times.start || last_ms >= times.end {
        let events = block.events()?;
        let all = events.facts()?;
        rows.retain(|row| {
            all.facts.get(*row as usize).is_some_and(|fact| times.contains(&fact.at_ms))
        });
        let keys = key.map(|(column, segment)| {
            segment.column(column, rows.iter().map(|row| all.facts[*row as usize].id))
        });
        let rest = needs_lines.then(|| decode(scan, &events, &all, &others, &rows)).transpose()?;
        decoded = keys.into_iter().chain(rest).reduce(EventChunk::beside);
    }
    if typed.is_empty() && decoded.is_some() {
        return Ok(Vec::from_iter(decoded));
    }
    let (mut chunks, mut start) = (Vec::new(), 0);
    for (number, (len, _)) in head.chunks.iter().enumerate() {
        let [from, to] = [start, start + len].map(|bound| rows.partition_point(|row| *row < bound));
        if from < to {
            let mut chunk = block.chunk(number, &typed)?;
            if to - from < chunk.len() {
                chunk = chunk.select(&Vec::from_iter(rows[from..to].iter().map(|row| row - start)));
            }
            let rest =
                decoded.as_ref().map(|all| all.select(&Vec::from_iter(from as u32..to as u32)));
            chunks.push(rest.into_iter().fold(chunk, EventChunk::beside));
        }
        start += len;
    }
    Ok(chunks)
}

/// Reads columns that a block does not store from the lines of some rows.
fn decode(
    scan: Scan<'_>,
    events: &Delta<'_>,
    facts: &Facts<'_>,
    wanted: &[EventColumn],
    rows: &[u32],
) -> Result<EventChunk, FinalError> {
    let (mut decoder, mut rows) = (Decoder::new(scan.columns, wanted)?, rows.iter().peekable());
    events.for_each_of(facts, |fact, line| match rows.next_if_eq(&&fact.position) {
        Some(_) => decoder.push_fact(0, fact, line),
        None => Ok(()),
    })?;
    Ok(decoder.take())
}

/// The ids and the times of the events in batches.
struct Tail {
    /// Their [`short_key`]s; `None` if they are too many for the memory.
    keys: Option<HashSet<u32>>,
    times: (i64, i64),
    horizon_ms: i64,
}

impl Tail {
    fn add(&mut self, event: &Sighting, memory: usize) {
        self.keys.iter_mut().for_each(|keys| _ = keys.insert(short_key(event.id.high)));
        self.keys.take_if(|keys| keys.len() > memory / 64);
        self.times = (self.times.0.min(event.at_ms), self.times.1.max(event.at_ms));
        self.horizon_ms = self.horizon_ms.max(event.horizon_ms);
    }

    fn may_have(&self, key: u32) -> bool {
        self.keys.as_ref().is_none_or(|keys| keys.contains(&key))
    }

    fn may_meet(&self, block: &Block<'_>) -> Result<bool, FinalError> {
        let (reach, (first, last)) =
            (self.horizon_ms.max(block.head.horizon_ms.unwrap_or(0)), block.head.times);
        let is_near = first <= self.times.1.saturating_add(reach)
            && last >= self.times.0.saturating_sub(reach);
        Ok(is_near && block.keys()?.into_iter().any(|key| self.may_have(key)))
    }
}

/// The events that do not count.
fn repeats(
    scan: Scan<'_>,
    deltas: &dyn Fn(VisitDelta<'_>) -> Result<(), FinalError>,
) -> Result<BTreeMap<Batch, Positions>, FinalError> {
    let (mut events, mut runs) = (Vec::new(), Vec::new());
    let mut add = |event: Sighting| {
        events.push(event);
        let is_full = size_of_val(&events[..]) > scan.memory / 2;
        if is_full { spill(&mut events, &mut runs, scan.scratch) } else { Ok(()) }
    };
    let mut tail = Tail {
        keys: Some(HashSet::new()),
        times: (i64::MAX, i64::MIN),
        horizon_ms: scan.horizon_ms,
    };
    deltas(&mut |batch, delta| {
        scan.scratch.between()?;
        for fact in &Delta::open(delta)?.facts()?.facts {
            let event = Sighting::new(batch, fact, scan.horizon_ms).in_epoch(scan.epochs);
            tail.add(&event, scan.memory);
            add(event)?;
        }
        Ok(())
    })?;
    if tail.times.0 > tail.times.1 {
        return Ok(BTreeMap::new());
    }
    (scan.blocks)(&mut |part, read| {
        scan.scratch.between()?;
        let block = Block::open(read)?;
        if tail.may_meet(&block)? {
            for fact in &block.events()?.facts()?.facts {
                let event = Sighting::new(part, fact, scan.horizon_ms);
                if tail.may_have(short_key(event.id.high)) {
                    add(event)?;
                }
            }
        }
        Ok(())
    })?;
    let mut repeats = BTreeMap::<_, Positions>::new();
    // The corrections of an id, and the last event of each of its spellings.
    let (mut corrections, mut last) = (Vec::<Sighting>::new(), Vec::<Sighting>::new());
    // The times of all its events, if these come in the order of their arrival.
    let mut times = BTreeSet::new();
    let mut judge = |event: Sighting| {
        let mut mark = |sighting: &Sighting| {
            repeats.entry(sighting.batch()).or_default().insert(sighting.row())
        };
        corrections.retain(|correction| correction.id == event.id);
        last.retain(|earlier| earlier.id == event.id);
        if !event.is_sent {
            let overruled = corrections.pop_if(|correction| event.overrules(correction));
            overruled.iter().chain(event.is_tombstone().then_some(&event)).for_each(mark);
            return corrections.push(event);
        }
        let is_preceded = match (event.arrival, last.first()) {
            (Some(_), Some(earlier)) => {
                times.insert(earlier.at_ms);
                let reach = event.reach();
                times.range(reach.start()..).next().is_some_and(|at_ms| reach.contains(at_ms))
            }
            _ => {
                times.clear();
                last.iter().any(|earlier| earlier.has_key_of(&event) && earlier.reaches(&event))
            }
        };
        if is_preceded || corrections.iter().any(|correction| correction.overrules(&event)) {
            mark(&event);
        }
        last.retain(|earlier| earlier.spelling != event.spelling);
        last.push(event);
    };
    if runs.is_empty() {
        events.sort_unstable();
        events.into_iter().for_each(judge);
    } else {
        spill(&mut events, &mut runs, scan.scratch)?;
        merged(runs.iter())?.try_for_each(|event| event.map(&mut judge))?;
    }
    Ok(repeats)
}

fn spill(
    events: &mut Vec<Sighting>,
    runs: &mut Vec<Run<Sighting>>,
    scratch: &dyn Scratch,
) -> Result<(), ScratchError> {
    events.sort_unstable();
    runs.push(Run::write(scratch, events.drain(..).map(Ok))?);
    if runs.len() == RUNS {
        runs.sort_by_key(|run| Reverse(run.len()));
        let shortest = runs.split_off(RUNS / 2);
        runs.push(Run::write(scratch, merged(shortest.iter())?)?);
    }
    Ok(())
}

/// Some lines of a batch, as bits.
#[derive(Default)]
struct Positions(Vec<u8>);

impl Positions {
    fn insert(&mut self, position: u32) {
        let byte = position as usize / 8;
        self.0.resize(self.0.len().max(byte + 1), 0);
        self.0[byte] |= 1 << (position % 8);
    }

    fn has(&self, position: u32) -> bool {
        self.0.get(position as usize / 8).is_some_and(|byte| byte & 1 << (position % 8) != 0)
    }
}
