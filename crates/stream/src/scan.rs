//! Reads the events that count in one slot, for a query over a stream.
//!
//! The first pass sorts the facts by id, on disk if they are many, and marks the events that do not count. The second
//! pass decodes the others. The marks take at most one bit for each line of a batch.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use cortado_engine::view::{EventChunk, EventColumn};
use cortado_engine::{FinalError, Scratch, ScratchError};

use crate::batch_set::{Batch, batch_of};
use crate::decoder::Decoder;
use crate::dedup::{Run, Sighting, merged};
use crate::delta::Delta;
use crate::plan::Columns;

/// Most runs that are open at once.
const RUNS: usize = 64;

/// Takes a slot's delta of a batch.
pub type VisitDelta<'v> = &'v mut dyn FnMut(Batch, &Bytes) -> Result<(), FinalError>;

/// What a query reads of a stream.
#[derive(Clone, Copy)]
pub struct Scan<'s> {
    /// The stream's newest columns.
    pub columns: &'s Columns,
    /// Those that the query reads.
    pub wanted: &'s [EventColumn],
    /// The stream's horizon, in milliseconds.
    pub horizon_ms: i64,
    /// Events of other times are left out, but may keep these from counting.
    pub times: &'s Range<i64>,
    /// Bytes of memory for sorting.
    pub memory: usize,
    /// Where the rest is sorted.
    pub scratch: &'s dyn Scratch,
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
    let mut decoder = Decoder::new(scan.columns, scan.wanted).map_err(FinalError::Query)?;
    let repeats = repeats(scan, deltas)?;
    deltas(&mut |batch, delta| {
        scan.scratch.between()?;
        let repeats = repeats.get(&batch);
        Delta::open(delta)?.for_each(|fact, line| {
            if scan.times.contains(&fact.at_ms) && !repeats.is_some_and(|of| of.has(fact.position))
            {
                decoder.push(0, fact.at_ms, line)?;
            }
            if decoder.is_full() { emit(decoder.take()) } else { Ok(()) }
        })
    })?;
    if decoder.is_empty() { Ok(()) } else { emit(decoder.take()) }
}

/// The events that do not count.
fn repeats(
    scan: Scan<'_>,
    deltas: &dyn Fn(VisitDelta<'_>) -> Result<(), FinalError>,
) -> Result<BTreeMap<Batch, Positions>, FinalError> {
    let (mut events, mut runs) = (Vec::new(), Vec::new());
    deltas(&mut |batch, delta| {
        scan.scratch.between()?;
        events.extend(Delta::open(delta)?.facts()?.facts.iter().map(|of| Sighting::new(batch, of)));
        if size_of_val(&events[..]) > scan.memory / 2 {
            spill(&mut events, &mut runs, scan.scratch)?;
        }
        Ok(())
    })?;
    let mut repeats = BTreeMap::<_, Positions>::new();
    // The last event of each spelling of an id.
    let mut last: Vec<Sighting> = Vec::new();
    let mut judge = |event: Sighting| {
        last.retain(|of| of.id == event.id && of.reaches(&event, scan.horizon_ms));
        if last.iter().any(|of| of.has_key_of(&event)) {
            repeats.entry(batch_of(event.place)).or_default().insert(event.place.position);
        }
        last.retain(|of| of.spelling != event.spelling);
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
    runs: &mut Vec<Run>,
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
