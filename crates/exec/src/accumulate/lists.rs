//! All values of each group, for `array_agg` and its kin. They are sorted only for the result.

use cortado_expr::packed::{self, LIST_BYTES};
use cortado_types::SqlState;
use cortado_types::budget::mebi;
use cortado_types::wire::{DeltaError, Reader, check_text, put_bytes};

use crate::error::FinalError;

#[derive(Default)]
pub(super) struct Lists {
    /// The entries, each behind its length; `None` once they are too long.
    groups: Vec<Option<Vec<u8>>>,
    entry_bytes: usize,
}

impl Lists {
    pub(super) fn bytes(&self) -> usize {
        self.groups.capacity() * size_of::<Option<Vec<u8>>>() + self.entry_bytes
    }

    pub(super) fn resize(&mut self, groups: usize) {
        self.groups.resize(groups, Some(Vec::new()));
    }

    pub(super) fn clear(&mut self) {
        self.groups.iter_mut().for_each(|list| *list = Some(Vec::new()));
        self.entry_bytes = 0;
    }

    fn take(&mut self, group: usize) -> Option<Vec<u8>> {
        self.groups[group].take().inspect(|list| self.entry_bytes -= list.capacity())
    }

    pub(super) fn add(&mut self, group: usize, entry: &[u8]) {
        let Some(mut list) = self.take(group) else { return };
        put_bytes(&mut list, entry);
        if list.len() <= LIST_BYTES {
            self.entry_bytes += list.capacity();
            self.groups[group] = Some(list);
        }
    }

    /// Only groups with values are encoded, so an empty list stands for one that is too long.
    pub(super) fn encode(&self, group: usize, out: &mut Vec<u8>) {
        put_bytes(out, self.groups[group].as_deref().unwrap_or_default());
    }

    pub(super) fn merge(
        &mut self,
        group: usize,
        reader: &mut Reader<'_>,
    ) -> Result<(), DeltaError> {
        let mut entries = Reader(reader.bytes()?);
        if entries.is_empty() {
            self.take(group);
        }
        while !entries.is_empty() {
            let entry = entries.bytes()?;
            check_text(entry)?;
            self.add(group, entry);
        }
        Ok(())
    }

    pub(super) fn check(&self, group: usize) -> Result<(), FinalError> {
        self.groups[group].as_ref().map(drop).ok_or_else(|| {
            FinalError::Rows(SqlState::LIMIT.with(format!(
                "array_agg, string_agg or a JSON aggregate has more than {} of values and sort keys in one \
                 group; group by more columns, or leave rows out with FILTER",
                mebi(LIST_BYTES)
            )))
        })
    }

    /// The array of a group; `None` if it is too long.
    pub(super) fn array<'b>(&self, group: usize, buffer: &'b mut Vec<u8>) -> Option<&'b [u8]> {
        let mut list = Reader(self.groups[group].as_ref()?);
        let mut entries = Vec::from_iter(std::iter::from_fn(|| list.bytes().ok()));
        entries.sort_unstable();
        entries.into_iter().for_each(|entry| buffer.extend_from_slice(packed::item_of(entry)));
        Some(buffer)
    }
}
