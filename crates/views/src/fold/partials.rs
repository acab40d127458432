//! The partial states that one slot has for one view.

use bytes::Bytes;
use cortado_engine::DeltaError;
use cortado_engine::view::View;

use crate::Partial;

/// Fewer bytes are merged only at the end.
const MERGE_BYTES: usize = 1 << 20;

/// Encoded [`Partial`]s. Their memory depends on the number of rows, not of events.
#[derive(Default)]
pub(super) struct Partials {
    bytes: Vec<u8>,
    /// The length after the last merge.
    merged: usize,
}

impl Partials {
    pub(super) fn push(&mut self, key: &[u8], pane: i64, state: &[u8]) {
        postcard::to_extend(&Partial { key, pane, state }, &mut self.bytes)
            .expect("a vector takes all bytes");
    }

    pub(super) fn merge_if_grown(&mut self, view: &View) -> Result<(), DeltaError> {
        if self.bytes.len() > MERGE_BYTES.max(2 * self.merged) { self.merge(view) } else { Ok(()) }
    }

    pub(super) fn finish(mut self, view: &View) -> Result<Bytes, DeltaError> {
        self.merge(view)?;
        Ok(self.bytes.into())
    }

    /// Sorts them, and leaves one for each key and pane.
    fn merge(&mut self, view: &View) -> Result<(), DeltaError> {
        let room = Vec::with_capacity(self.bytes.len());
        let bytes = std::mem::replace(&mut self.bytes, room);
        let (mut rest, mut all) = (&bytes[..], Vec::new());
        while !rest.is_empty() {
            let partial: Partial<'_>;
            (partial, rest) = postcard::take_from_bytes(rest)
                .map_err(|_| DeltaError::Malformed("partial states"))?;
            all.push(partial);
        }
        all.sort_by_key(|partial| (partial.key, partial.pane, partial.state.is_empty()));
        let (mut merger, mut merged) = (view.merger(), Vec::new());
        for of_row in all.chunk_by(|a, b| (a.pane, a.key) == (b.pane, b.key)) {
            let Partial { key, pane, state } = of_row[0];
            let with_states =
                &of_row[..of_row.partition_point(|partial| !partial.state.is_empty())];
            if with_states.len() <= 1 {
                self.push(key, pane, state);
                continue;
            }
            with_states.iter().try_for_each(|partial| merger.add(partial.state))?;
            merged.clear();
            merger.take(&mut merged);
            self.push(key, pane, &merged);
        }
        self.merged = self.bytes.len();
        Ok(())
    }
}
