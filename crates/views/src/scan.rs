//! Reads several runs side by side, key by key.

use std::ops::Range;

use cortado_engine::view::Merger;
use cortado_protocol::Slot;

use crate::block::Record;
use crate::cursor::Cursor;
use crate::digests::DIGESTS;
use crate::error::TreeError;
use crate::run::{Reading, Run};

/// Bytes of states beyond which a record takes no more, so that it fits an entry. Only distinct values get there.
const STATE_BYTES: usize = 4 << 20;
/// About the bytes of a record beside its key and its state.
const RECORD_BYTES: usize = 12;

/// The records of one key.
#[derive(Default)]
pub(crate) struct Group {
    pub(crate) key: Vec<u8>,
    pub(crate) parts: Vec<Part>,
    states: Vec<u8>,
    merged: Vec<u8>,
    /// The stamp and the bytes of its latest digest.
    pub(crate) digest: Option<(u64, Vec<u8>)>,
}

/// A record of a group.
pub(crate) struct Part {
    pub(crate) pane: i64,
    pub(crate) stamp: u64,
    state: Range<usize>,
}

impl Group {
    /// Begins another key.
    pub(crate) fn reset(&mut self, key: &[u8]) {
        key.clone_into(&mut self.key);
        self.parts.clear();
        self.digest = None;
        self.states.clear();
    }

    pub(crate) fn add(&mut self, Record { pane, stamp, state, .. }: Record<'_>) {
        if pane == DIGESTS {
            self.digest = self.digest.take().max(Some((stamp, state.to_vec())));
            return;
        }
        let start = self.states.len();
        self.states.extend_from_slice(state);
        self.parts.push(Part { pane, stamp, state: start..self.states.len() });
    }

    /// Adds the records of its key at a cursor, and moves the cursor behind them.
    pub(crate) fn take_from(&mut self, cursor: &mut Cursor<'_>) -> Result<(), TreeError> {
        while let Some(record) = cursor.record().filter(|record| record.key == self.key) {
            self.add(record);
            cursor.advance()?;
        }
        Ok(())
    }

    /// About the bytes of its records.
    pub(crate) fn bytes(&self) -> usize {
        (self.parts.len() + usize::from(self.digest.is_some())) * (self.key.len() + RECORD_BYTES)
            + self.states.len()
    }

    /// Whether any event counts in it.
    pub(crate) fn has_state(&self) -> bool {
        !self.states.is_empty()
    }

    /// Appends the merge of all its states.
    pub(crate) fn merge(
        &self,
        merger: &mut Merger<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), TreeError> {
        merge(&self.parts, &self.states, merger, out)
    }

    /// Visits one record for each pane, or several if its states are very large.
    pub(crate) fn by_pane(
        &mut self,
        merger: &mut Merger<'_>,
        mut visit: impl FnMut(&Record<'_>) -> Result<(), TreeError>,
    ) -> Result<(), TreeError> {
        let Self { key, parts, states, merged, digest } = self;
        if let Some((stamp, state)) = digest {
            visit(&Record { key, pane: DIGESTS, stamp: *stamp, state })?;
        }
        parts.sort_unstable_by_key(|part| (part.pane, part.state.len()));
        let mut rest = &parts[..];
        while let Some(&Part { pane, ref state, .. }) = rest.first() {
            let mut bytes = state.len();
            let more = rest[1..].iter().take_while(|part| {
                bytes += part.state.len();
                part.pane == pane && bytes <= STATE_BYTES
            });
            let taken;
            (taken, rest) = rest.split_at(1 + more.count());
            merged.clear();
            merge(taken, states, merger, merged)?;
            let stamp = taken.iter().map(|part| part.stamp).fold(0, u64::max);
            visit(&Record { key, pane, stamp, state: merged })?;
        }
        Ok(())
    }
}

fn merge(
    parts: &[Part],
    states: &[u8],
    merger: &mut Merger<'_>,
    out: &mut Vec<u8>,
) -> Result<(), TreeError> {
    let mut states =
        parts.iter().map(|part| &states[part.state.clone()]).filter(|state| !state.is_empty());
    if states.clone().nth(1).is_none() {
        out.extend_from_slice(states.next().unwrap_or_default());
    } else {
        states.try_for_each(|state| merger.add(state))?;
        merger.take(out);
    }
    Ok(())
}

/// A merge of the cursors of several runs, which gives each key with all its records.
pub(crate) struct Scan<'s> {
    cursors: Vec<Cursor<'s>>,
    /// The cursors that have not ended, by descending keys.
    order: Vec<usize>,
}

impl<'s> Scan<'s> {
    /// A scan of a shard from a key on.
    pub(crate) fn new(
        runs: impl IntoIterator<Item = &'s Run>,
        shard: Slot,
        from: &[u8],
        reading: Reading<'s>,
    ) -> Result<Self, TreeError> {
        let cursors: Vec<_> =
            runs.into_iter().map(|run| Cursor::new(run, shard, reading)).collect();
        let mut scan = Self { order: (0..cursors.len()).collect(), cursors };
        scan.seek(from)?;
        Ok(scan)
    }

    /// Moves to the first key that is not below `target`.
    fn seek(&mut self, target: &[u8]) -> Result<(), TreeError> {
        for cursor in std::mem::take(&mut self.order) {
            self.cursors[cursor].seek(target)?;
            self.enqueue(cursor);
        }
        Ok(())
    }

    fn enqueue(&mut self, cursor: usize) {
        if let key @ Some(_) = self.cursors[cursor].key() {
            let place = self.order.partition_point(|other| self.cursors[*other].key() > key);
            self.order.insert(place, cursor);
        }
    }

    /// The next key.
    pub(crate) fn peek(&self) -> Option<&[u8]> {
        self.cursors[*self.order.last()?].key()
    }

    /// Moves to the next key that begins with one of some ascending prefixes, and returns it. Drops the prefixes that
    /// it has passed.
    pub(crate) fn skip_to(
        &mut self,
        prefixes: &mut &[Vec<u8>],
    ) -> Result<Option<&[u8]>, TreeError> {
        while let (Some(key), [prefix, later @ ..]) = (self.peek(), *prefixes) {
            // `memcmp` is slow on the dangling address of an empty vector.
            if prefix.is_empty() || key.starts_with(prefix) {
                return Ok(self.peek());
            } else if key > &prefix[..] {
                *prefixes = later;
            } else {
                self.seek(prefix)?;
            }
        }
        Ok(None)
    }

    /// Reads the records of the next key; returns whether there is one.
    pub(crate) fn next(&mut self, group: &mut Group) -> Result<bool, TreeError> {
        let Some(key) = self.peek() else { return Ok(false) };
        group.reset(key);
        while let Some(cursor) =
            self.order.pop_if(|cursor| self.cursors[*cursor].key() == Some(&group.key))
        {
            group.take_from(&mut self.cursors[cursor])?;
            self.enqueue(cursor);
        }
        Ok(true)
    }
}
