//! Keys with their complete states, from which the engine makes rows.

use cortado_engine::view::{Merger, View};
use cortado_protocol::Slot;
use cortado_protocol::view::KeyRange;

use crate::block::Record;
use crate::error::TreeError;
use crate::run::{Reading, Run};
use crate::scan::{Group, RECORD_BYTES, Scan};

/// Collects keys with their merged states, until the engine makes rows of them.
pub(crate) struct Rows<'v> {
    merger: Merger<'v>,
    bytes: Vec<u8>,
    /// Where each key begins, where its state begins, and where that ends.
    places: Vec<[usize; 3]>,
}

impl<'v> Rows<'v> {
    pub(crate) fn new(view: &'v View) -> Self {
        Self { merger: view.merger(), bytes: Vec::new(), places: Vec::new() }
    }

    #[inline]
    pub(crate) fn push(&mut self, group: &Group) -> Result<(), TreeError> {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(&group.key);
        group.merge(&mut self.merger, &mut self.bytes)?;
        self.places.push([start, start + group.key.len(), self.bytes.len()]);
        Ok(())
    }

    #[inline]
    fn push_single(&mut self, record: &Record<'_>) {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(record.key);
        self.bytes.extend_from_slice(record.state);
        self.places.push([start, start + record.key.len(), self.bytes.len()]);
    }

    pub(crate) fn clear(&mut self) {
        self.bytes.clear();
        self.places.clear();
    }

    pub(crate) fn len(&self) -> usize {
        self.places.len()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Each key and its state.
    pub(crate) fn all(&self) -> Vec<(&[u8], &[u8])> {
        self.places
            .iter()
            .map(|&[key, state, end]| (&self.bytes[key..state], &self.bytes[state..end]))
            .collect()
    }
}

/// Reads the rows of a range in one shard.
pub(crate) struct RangeScan<'s> {
    scan: Scan<'s>,
    range: KeyRange,
    /// The number of the prefixes that it has passed.
    passed: usize,
    group: Group,
}

impl<'s> RangeScan<'s> {
    /// Begins at a key.
    pub(crate) fn new(
        runs: &'s [Run],
        shard: Slot,
        range: KeyRange,
        from: &[u8],
        reading: Reading<'s>,
    ) -> Result<Self, TreeError> {
        let from = range.prefixes.first().map_or(from, |first| from.max(first));
        let runs = runs.iter().filter(|run| run.bounds.meets(range.windows));
        let scan = Scan::new(runs, shard, from, reading)?;
        Ok(Self { scan, range, passed: 0, group: Group::default() })
    }

    /// Adds rows until these have so many bytes, or eight times as many were `read`. Returns the next key, if there is one.
    pub(crate) fn fill(
        &mut self,
        rows: &mut Rows<'_>,
        read: &mut usize,
        bytes: usize,
    ) -> Result<Option<&[u8]>, TreeError> {
        let Self { scan, range, passed, group } = self;
        let (mut prefixes, windows) =
            (&range.prefixes[*passed..], range.windows.0..=range.windows.1);
        let has_room = |rows: &Rows<'_>, read: usize| read < 8 * bytes && rows.bytes() <= bytes;
        while has_room(rows, *read) && scan.skip_to(&mut prefixes)?.is_some() {
            let has_taken = scan.offer_singles(|record| {
                if !has_room(rows, *read) {
                    return false;
                }
                *read += record.key.len() + RECORD_BYTES + record.state.len();
                if !record.state.is_empty() && windows.contains(&View::window_of(record.key)) {
                    rows.push_single(record);
                }
                true
            })?;
            if !has_taken && scan.next(group)? {
                *read += group.bytes();
                if group.has_state() && windows.contains(&View::window_of(&group.key)) {
                    rows.push(group)?;
                }
            }
        }
        *passed = range.prefixes.len() - prefixes.len();
        scan.skip_to(&mut prefixes)
    }
}
