//! `count(*)` grouped by dictionary codes, for the windows of a stream's plan.

use cortado_exec::group::group_rows;
use cortado_exec::partial::Grouped;
use cortado_types::batch::{Column, Texts, Values};

/// Counts rows by their keys.
#[derive(Debug)]
pub struct Counter(Vec<Vec<i64>>);

impl Counter {
    /// For rows with so many keys, at least one.
    #[must_use]
    pub fn new(keys: usize) -> Self {
        Self(vec![Vec::new(); keys])
    }

    /// Adds a row, with a code for each key.
    pub fn push(&mut self, codes: impl IntoIterator<Item = u32>) {
        self.0.iter_mut().zip(codes).for_each(|(column, code)| column.push(code.into()));
    }

    /// Emits the keys and the count of each group.
    pub fn finish(self, mut emit: impl FnMut(&[u32], u64)) {
        let rows: Vec<_> = (0..self.0.iter().map(Vec::len).min().unwrap_or(0) as u32).collect();
        let column = |codes: &Vec<i64>| Column {
            values: Values::Numbers(codes.clone()),
            states: Vec::new(),
        };
        let columns: Vec<_> = self.0.iter().map(column).collect();
        let groups =
            group_rows(&rows, &Vec::from_iter(&columns), Texts { payload: &[], side: &[] });
        let grouped = Grouped::new(&rows, &groups.of_row, groups.first_row.len());
        let mut key = Vec::new();
        for (row, count) in groups.first_row.iter().zip(&grouped.counts) {
            key.clear();
            key.extend(self.0.iter().map(|codes| codes[*row as usize] as u32));
            emit(&key, u64::from(*count));
        }
    }
}
