//! Reads the rows of a range in one shard: for a page, or straight into the columns of a query.

use cortado_engine::view::{Merger, StateColumns, View};
use cortado_protocol::Slot;
use cortado_protocol::view::KeyRange;

use crate::block::Single;
use crate::error::TreeError;
use crate::rows::Rows;
use crate::run::{Reading, Run};
use crate::scan::{Group, RECORD_BYTES, Scan};

/// Takes rows with their whole states.
pub(crate) trait Sink {
    fn is_full(&self) -> bool;

    /// Records of so many bytes were read, whether they give a row or not.
    fn count_read(&mut self, _bytes: usize) {}

    /// Takes a row. If it `follows`, only its window differs from that of the row before.
    fn add(&mut self, row: &Single<'_>, follows: bool) -> Result<(), TreeError>;
}

impl Sink for StateColumns<'_> {
    #[inline(always)]
    fn is_full(&self) -> bool {
        StateColumns::is_full(self)
    }

    #[inline(always)]
    fn add(&mut self, row: &Single<'_>, follows: bool) -> Result<(), TreeError> {
        if !follows {
            self.set_key(row.key)?;
        }
        Ok(self.push(row.window, row.state)?)
    }
}

/// The rows of a page. It ends once they have so many bytes, or eight times as many were read.
pub(crate) struct PageRows<'v> {
    pub(crate) rows: Rows<'v>,
    most_bytes: usize,
    read: usize,
}

impl<'v> PageRows<'v> {
    pub(crate) fn new(view: &'v View, most_bytes: usize) -> Self {
        Self { rows: Rows::new(view), most_bytes, read: 0 }
    }
}

impl Sink for PageRows<'_> {
    fn is_full(&self) -> bool {
        self.read >= 8 * self.most_bytes || self.rows.bytes() > self.most_bytes
    }

    fn count_read(&mut self, bytes: usize) {
        self.read += bytes;
    }

    fn add(&mut self, row: &Single<'_>, _: bool) -> Result<(), TreeError> {
        self.rows.push_single(row);
        Ok(())
    }
}

/// A position in the rows of a range.
pub(crate) struct RangeScan<'s> {
    scan: Scan<'s>,
    view: &'s View,
    range: KeyRange,
    /// The number of the prefixes that it has passed.
    passed: usize,
    /// For a key with several records.
    group: Group,
    merger: Merger<'s>,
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
        let (scan, merger) = (Scan::new(runs, shard, from, reading)?, reading.view.merger());
        Ok(Self { scan, view: reading.view, range, passed: 0, group: Group::default(), merger })
    }

    /// Adds rows to a sink until that is full. Returns the next key, if there is one.
    pub(crate) fn fill(&mut self, sink: &mut impl Sink) -> Result<Option<&[u8]>, TreeError> {
        let Self { scan, view, range, passed, group, merger } = self;
        let (mut prefixes, (first, last)) = (&range.prefixes[*passed..], range.windows);
        let is_listed = |key: &[u8]| range.later.is_empty() || view.has_values(key, &range.later);
        let mut merged = Vec::new();
        while !sink.is_full() && scan.skip_to(&mut prefixes)?.is_some() {
            let (mut follows, mut failure) = (false, None);
            let has_taken = scan.offer_singles(|row| {
                if sink.is_full() {
                    return false;
                }
                sink.count_read(row.key.len() + RECORD_BYTES + row.state.len());
                if !row.state.is_empty()
                    && (first..=last).contains(&row.window)
                    && (follows || is_listed(row.key))
                    && let Err(error) = sink.add(&row, std::mem::replace(&mut follows, true))
                {
                    failure = Some(error);
                    return false;
                }
                true
            })?;
            failure.map_or(Ok(()), Err)?;
            if !has_taken && scan.next(group)? {
                sink.count_read(group.bytes());
                let window = View::window_of(&group.key);
                if group.has_state() && (first..=last).contains(&window) && is_listed(&group.key) {
                    merged.clear();
                    group.merge(merger, &mut merged)?;
                    sink.add(&Single { key: &group.key, window, state: &merged }, false)?;
                }
            }
        }
        *passed = range.prefixes.len() - prefixes.len();
        scan.skip_to(&mut prefixes)
    }
}

#[cfg(test)]
mod tests;
