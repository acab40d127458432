//! Keys with their complete states, from which the engine makes rows.

use cortado_engine::view::{Merger, View};

use crate::block::Single;
use crate::error::TreeError;
use crate::scan::{Group, values_of};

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
    pub(crate) fn push_single(&mut self, row: &Single<'_>) {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(values_of(row.key));
        View::put_window(&mut self.bytes, row.window);
        self.bytes.extend_from_slice(row.state);
        self.places.push([start, start + row.key.len(), self.bytes.len()]);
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
