//! Top n: the first rows of each group of rows. The top of the tops of several parts is the top of the whole.

use std::collections::BinaryHeap;

use cortado_logical::{SortKey, Top};
use cortado_protocol::content_hash;
use cortado_types::Field;
use cortado_types::wire::{Reader, put_uint};
use hashbrown::HashTable;

use super::cutoff::Cutoff;
use super::pushdown::{HintedFeed, Predicate};
use crate::chunk::{Builder, Emit};
use crate::error::FinalError;
use crate::spill::{Merge, Sorter, Space};

/// With more rows for each group, keeping the best is not cheaper than sorting all.
const MANY: u64 = 4 << 10;
/// Memory of a key beside its bytes.
const KEY_BYTES: usize = 64;

/// Emits the top of its input. The columns of `top` are places in `fields`.
pub fn top(
    top: &Top,
    fields: &[Field],
    input: HintedFeed<'_>,
    space: &Space<'_>,
    emit: Emit<'_>,
) -> Result<(), FinalError> {
    let per: Vec<_> = top.per.iter().copied().map(SortKey::ascending).collect();
    let is_other = |column: &usize| per.iter().chain(&top.by).all(|by| by.column != *column);
    let ties: Vec<_> = (0..fields.len()).filter(is_other).map(SortKey::ascending).collect();
    let mut best = Best { n: top.offset.saturating_add(top.n), groups: HashTable::new(), bytes: 0 };
    let (mut sorter, mut key, mut value) = (Sorter::default(), Vec::new(), Vec::new());
    // The first column excludes most rows.
    let (by, ties) = match top.by.is_empty() && !top.all_ties {
        true => ties.split_at(ties.len().min(1)),
        false => (&top.by[..], &ties[..]),
    };
    let (first, others) = by.split_at(by.len().min(1));
    let cutoff = first.first().filter(|_| per.is_empty() && best.n <= MANY);
    let cutoff = cutoff.and_then(|by| Cutoff::new(*by, fields[by.column].ty, best.n));
    input(cutoff.as_ref().map(Predicate::of_cutoff), &mut |chunk| {
        for row in (0..chunk.rows).filter(|_| top.n > 0) {
            key.clear();
            chunk.put_sort_key(&per, row, &mut key)?;
            let group = key.len();
            chunk.put_sort_key(first, row, &mut key)?;
            if !others.is_empty() && best.excludes(&key, group) {
                continue;
            }
            chunk.put_sort_key(others, row, &mut key)?;
            let rank = key.len();
            if best.excludes(&key, group) {
                continue;
            }
            chunk.put_sort_key(ties, row, &mut key)?;
            if !best.offer(&key, group, space) && !top.all_ties {
                continue;
            }
            cutoff.iter().for_each(|cutoff| cutoff.offer(&chunk, row));
            // A value says where the group and the rank end in its key, and then has the row.
            value.clear();
            put_uint(&mut value, group as u64);
            put_uint(&mut value, rank as u64);
            chunk.put_row(row, &mut value);
            sorter.push(space, &key, &value)?;
        }
        Ok(())
    })?;
    drop(best);
    select(top, fields, sorter.finish(space)?, emit)
}

/// The hash of a group's part of the keys, and its keys with the worst on top.
type Group = (u64, BinaryHeap<Box<[u8]>>);

/// The keys of the best rows of each group so far. They keep most rows out of the sort, and may be forgotten.
struct Best {
    n: u64,
    groups: HashTable<Group>,
    bytes: usize,
}

fn is_of(group: &[u8]) -> impl Fn(&Group) -> bool {
    |(_, keys)| keys.peek().is_some_and(|key| key.starts_with(group))
}

impl Best {
    /// Whether `n` rows are better than any whose key begins like this.
    fn excludes(&self, key: &[u8], group: usize) -> bool {
        let keys = self.groups.find(content_hash(&key[..group]), is_of(&key[..group]));
        let worst =
            keys.filter(|(_, keys)| keys.len() as u64 >= self.n).and_then(|(_, keys)| keys.peek());
        worst.is_some_and(|worst| *key > worst[..worst.len().min(key.len())])
    }

    /// Returns false if `n` rows are at least as good.
    fn offer(&mut self, key: &[u8], group: usize, space: &Space<'_>) -> bool {
        if self.n > MANY {
            return true;
        }
        if self.bytes > space.working() / 8 {
            (self.groups, self.bytes) = (HashTable::new(), 0);
        }
        let hash = content_hash(&key[..group]);
        let entry = self.groups.entry(hash, is_of(&key[..group]), |(hash, _)| *hash);
        let keys = &mut entry.or_insert_with(|| (hash, BinaryHeap::new())).into_mut().1;
        if keys.len() as u64 >= self.n {
            if keys.peek().is_some_and(|worst| *key >= **worst) {
                return false;
            }
            self.bytes -= keys.pop().map_or(0, |worst| worst.len() + KEY_BYTES);
        }
        self.bytes += key.len() + KEY_BYTES;
        keys.push(key.into());
        true
    }
}

fn select(
    top: &Top,
    fields: &[Field],
    mut sorted: Merge,
    emit: Emit<'_>,
) -> Result<(), FinalError> {
    // The group and rank of the last row that counted, and how many rows its group has had.
    let (mut rows, mut last, mut of_group) = (Builder::new(fields), Vec::new(), 0);
    while let Some((key, value)) = sorted.peek() {
        let mut row = Reader(value);
        let group = Reader(key).take(row.uint()?)?;
        let rank = Reader(key).take(row.uint()?)?;
        if !last.starts_with(group) {
            of_group = 0;
        }
        if of_group < top.offset.saturating_add(top.n) || top.all_ties && last == rank {
            rank.clone_into(&mut last);
            of_group += 1;
            if of_group > top.offset {
                rows.push_row(&mut row)?;
                rows.emit_full(emit)?;
            }
        }
        sorted.advance()?;
    }
    rows.emit_rest(emit)
}
