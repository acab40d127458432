//! Reads several runs side by side, key by key.

use std::ops::Range;

use cortado_engine::view::{Merger, View};
use cortado_protocol::Slot;

use crate::block::{Record, Single, WINDOW};
use crate::cursor::Cursor;
use crate::digests::DIGESTS;
use crate::error::TreeError;
use crate::run::{Reading, Run};

/// Bytes of states beyond which a record takes no more, so that it fits an entry. Only distinct values get there.
const STATE_BYTES: usize = 4 << 20;
/// About the bytes of a record beside its key and its state.
pub(crate) const RECORD_BYTES: usize = 12;

/// The records of one key.
#[derive(Default)]
pub(crate) struct Group {
    pub(crate) key: Vec<u8>,
    pub(crate) parts: Vec<PaneState>,
    states: Vec<u8>,
    merged: Vec<u8>,
    /// The stamp and the bytes of its latest digest.
    pub(crate) digest: Option<(u64, Vec<u8>)>,
}

/// A record of a group.
pub(crate) struct PaneState {
    pub(crate) pane: i64,
    pub(crate) stamp: u64,
    state: Range<usize>,
}

impl Group {
    /// Begins another key.
    #[inline]
    pub(crate) fn reset(&mut self, key: &[u8]) {
        key.clone_into(&mut self.key);
        self.parts.clear();
        self.digest = None;
        self.states.clear();
    }

    #[inline]
    pub(crate) fn add(&mut self, Record { pane, stamp, state, .. }: Record<'_>) {
        if pane == DIGESTS {
            self.digest = self.digest.take().max(Some((stamp, state.to_vec())));
            return;
        }
        let start = self.states.len();
        self.states.extend_from_slice(state);
        self.parts.push(PaneState { pane, stamp, state: start..self.states.len() });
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
    #[inline]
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
        while let Some(&PaneState { pane, ref state, .. }) = rest.first() {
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
    parts: &[PaneState],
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

/// A key without its window.
#[inline]
pub(crate) fn values_of(key: &[u8]) -> &[u8] {
    &key[..key.len().saturating_sub(WINDOW)]
}

/// A merge of the cursors of several runs, which gives each key with all its records.
///
/// Most keys differ from the one before only in their windows, so the cursors at the next key's values are ordered by numbers.
pub(crate) struct Scan<'s> {
    cursors: Vec<Cursor<'s>>,
    /// The cursors at the values of the next key, by descending windows.
    near: Vec<(i64, usize)>,
    /// The other cursors that have not ended, by descending keys.
    far: Vec<usize>,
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
        let mut scan = Self { near: Vec::new(), far: (0..cursors.len()).collect(), cursors };
        scan.seek(from)?;
        Ok(scan)
    }

    /// Moves to the first key that is not below `target`.
    fn seek(&mut self, target: &[u8]) -> Result<(), TreeError> {
        let mut all = std::mem::take(&mut self.far);
        all.extend(self.near.drain(..).map(|(_, cursor)| cursor));
        for cursor in all {
            self.cursors[cursor].seek(target)?;
            self.put_far(cursor);
        }
        self.approach();
        Ok(())
    }

    fn put_far(&mut self, cursor: usize) {
        if let key @ Some(_) = self.cursors[cursor].key() {
            let place = self.far.partition_point(|other| self.cursors[*other].key() > key);
            self.far.insert(place, cursor);
        }
    }

    /// No cursor is near, so those at the least values come near.
    fn approach(&mut self) {
        let key = |cursor: &usize| self.cursors[*cursor].key().unwrap_or_default();
        let Some((least, others)) = self.far.split_last() else { return };
        let least = values_of(key(least));
        let alike = others.iter().rev().take_while(|other| values_of(key(other)) == least);
        let first = others.len() - alike.count();
        self.near.extend(self.far.drain(first..).map(|at| (View::window_of(key(&at)), at)));
    }

    /// The next key.
    #[inline]
    pub(crate) fn peek(&self) -> Option<&[u8]> {
        self.cursors[self.near.last()?.1].key()
    }

    /// Moves to the next key that begins with one of some ascending prefixes, and returns it. Drops the prefixes that
    /// it has passed.
    #[inline]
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
    #[inline]
    pub(crate) fn next(&mut self, group: &mut Group) -> Result<bool, TreeError> {
        let Some(key) = self.peek() else { return Ok(false) };
        group.reset(key);
        let window = View::window_of(key);
        while let Some((_, at)) = self.near.pop_if(|(own, _)| *own == window) {
            let cursor = &mut self.cursors[at];
            cursor.record().into_iter().for_each(|record| group.add(record));
            cursor.advance()?;
            let is_near = cursor.key().is_some_and(|key| values_of(key) == values_of(&group.key));
            self.put(at, is_near);
        }
        if self.near.is_empty() {
            self.approach();
        }
        Ok(true)
    }

    /// Offers some of the next keys to `take` if each has only one record, which most have. That spares them a [`Group`]. All have
    /// the same values. Returns whether any was taken.
    #[inline]
    pub(crate) fn offer_singles(
        &mut self,
        mut take: impl FnMut(Single<'_>) -> bool,
    ) -> Result<bool, TreeError> {
        let Some((_, at)) = self.near.pop() else { return Ok(false) };
        let (others, mut has_taken) = (self.near.last().map(|(window, _)| *window), false);
        let has_left = self.cursors[at].offer_singles(|record| {
            let is_alone = others.is_none_or(|others| record.window < others);
            let is_taken = is_alone && take(record);
            has_taken |= is_taken;
            is_taken
        })?;
        self.put(at, !has_left);
        if self.near.is_empty() {
            self.approach();
        }
        Ok(has_taken)
    }

    #[inline]
    fn put(&mut self, cursor: usize, is_near: bool) {
        let Some(key) = self.cursors[cursor].key().filter(|_| is_near) else {
            return self.put_far(cursor);
        };
        let own = View::window_of(key);
        let earlier = self.near.iter().rev().take_while(|(other, _)| *other < own);
        self.near.insert(self.near.len() - earlier.count(), (own, cursor));
    }
}
