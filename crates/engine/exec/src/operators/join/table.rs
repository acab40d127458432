//! The hash table of a join: chains of rows, with a small Bloom filter in the head of each (Leis et al.,
//! "Morsel-Driven Parallelism", SIGMOD 2014). A [`KeySet`] replaces the hashes where it can.

use std::borrow::Cow;
use std::rc::Rc;

use cortado_types::batch::{Column, VALUE, Values};

use crate::chunk::{Chunk, rows_where};
use crate::operators::key_set::KeySet;

/// Memory for each row beside its values.
pub(super) const ROW_BYTES: usize = 44;
/// Ends a chain. Rows count from 1 in it.
const END: u32 = 0;

/// See the module's description.
pub(super) struct Table {
    pub(super) rows: Chunk,
    /// With it, each key has its own chain, at its rank.
    pub(super) key_set: Option<Rc<KeySet>>,
    keys: Chunk,
    hashes: Vec<u64>,
    /// The filter in the high half, and the first row in the low one.
    heads: Vec<u64>,
    next: Vec<u32>,
}

/// What a probe does after a match.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Then {
    NextMatch,
    NextRow,
}

/// The partition has taken the highest bits of a hash, and the place of the head takes the lowest.
#[inline(always)]
fn filter_bits(hash: u64) -> u64 {
    1 << (32 + (hash >> 40 & 31)) | 1 << (32 + (hash >> 45 & 31))
}

impl Table {
    /// A table by these columns. `nulls_match` says for each whether null is a value.
    pub(super) fn new(rows: Chunk, keys: &[usize], nulls_match: &[bool]) -> Self {
        if let Some(key) = keys.first().map(|key| &rows.vectors[*key].column)
            && (keys.len() == 1 || rows.rows == 0)
            && (key.states.is_empty() || !nulls_match[0])
            && let Some(set) = KeySet::of(key)
        {
            let (mut heads, mut next) = (vec![END.into(); set.len()], vec![END; rows.rows]);
            let (all, values) = members(&set, key);
            for row in all.into_iter().map(|row| row as usize) {
                next[row] =
                    std::mem::replace(&mut heads[set.rank(values[row])], row as u64 + 1) as u32;
            }
            let (keys, hashes) = Default::default();
            return Self { rows, key_set: Some(set.into()), keys, hashes, heads, next };
        }
        let (hashes, keys) = (rows.hashes(keys), rows.pick(keys));
        let mut heads = vec![0_u64; (2 * rows.rows).next_power_of_two()];
        let (mask, mut next) = (heads.len() - 1, vec![END; rows.rows]);
        let with_nulls = keys
            .vectors
            .iter()
            .zip(nulls_match)
            .filter(|(key, matches)| !**matches && !key.column.states.is_empty());
        let with_nulls: Vec<_> = with_nulls.map(|(key, _)| key).collect();
        for (row, hash) in hashes.iter().enumerate() {
            if with_nulls.iter().all(|key| key.cell(row).is_some()) {
                let head = &mut heads[*hash as usize & mask];
                next[row] = *head as u32;
                *head = *head >> 32 << 32 | filter_bits(*hash) | (row as u64 + 1);
            }
        }
        Self { rows, key_set: None, keys, hashes, heads, next }
    }

    /// The rows of the table and of the chunk that match, if it is plain that no key is in the table twice.
    pub(super) fn only_matches(&self, chunk: &Chunk, keys: &[usize]) -> Option<[Vec<u32>; 2]> {
        if keys.is_empty() && self.rows.rows == 1 {
            return Some([vec![0; chunk.rows], (0..chunk.rows as u32).collect()]);
        }
        let set = self.key_set.as_ref().filter(|set| set.len() == self.rows.rows)?;
        let (rows, values) = members(set, &chunk.vectors[keys[0]].column);
        let found = rows.iter().map(|row| self.heads[set.rank(values[*row as usize])] as u32 - 1);
        Some([found.collect(), rows])
    }

    /// Visits each pair of a row of the chunk and a row of the table whose keys are equal.
    #[inline]
    pub(super) fn probe<E>(
        &self,
        (chunk, keys): (&Chunk, &[usize]),
        mut visit: impl FnMut(u32, u32) -> Result<Then, E>,
    ) -> Result<(), E> {
        if let Some(set) = &self.key_set {
            let (rows, values) = members(set, &chunk.vectors[keys[0]].column);
            for row in rows {
                let mut link = self.heads[set.rank(values[row as usize])] as u32;
                while link != END && visit(row, link - 1)? == Then::NextMatch {
                    link = self.next[link as usize - 1];
                }
            }
            return Ok(());
        }
        let (hashes, keys) = (chunk.hashes(keys), chunk.pick(keys));
        let pairs = || keys.vectors.iter().zip(&self.keys.vectors);
        let plain: Option<Vec<_>> =
            pairs().map(|(theirs, own)| theirs.plain().zip(own.plain())).collect();
        match plain.as_deref() {
            Some([(theirs, own)]) => {
                self.walk(&hashes, |row, other| theirs[row] == own[other], visit)
            }
            Some(all) => self.walk(
                &hashes,
                |row, other| all.iter().all(|(theirs, own)| theirs[row] == own[other]),
                visit,
            ),
            None => {
                let equal = |row, other| {
                    hashes[row] == self.hashes[other]
                        && pairs().all(|(theirs, own)| theirs.cell(row) == own.cell(other))
                };
                self.walk(&hashes, equal, visit)
            }
        }
    }

    #[inline(never)]
    fn walk<E>(
        &self,
        hashes: &[u64],
        equal: impl Fn(usize, usize) -> bool,
        mut visit: impl FnMut(u32, u32) -> Result<Then, E>,
    ) -> Result<(), E> {
        let mask = self.heads.len() - 1;
        let may_match = |hash: &u64| !self.heads[*hash as usize & mask] & filter_bits(*hash) == 0;
        for row in rows_where(hashes.iter().map(may_match)) {
            let mut link = self.heads[hashes[row as usize] as usize & mask] as u32;
            while link != END {
                let other = link - 1;
                if equal(row as usize, other as usize) && visit(row, other)? == Then::NextRow {
                    break;
                }
                link = self.next[other as usize];
            }
        }
        Ok(())
    }
}

/// The rows of a column whose values are in the set, and the values of all rows.
fn members<'c>(set: &KeySet, column: &'c Column) -> (Vec<u32>, Cow<'c, [i64]>) {
    let values: Cow<'_, [i64]> = match &column.values {
        Values::Numbers(values) => values.into(),
        Values::Wide(values) => {
            let absent = set.range().start().wrapping_sub(1);
            values.iter().map(|value| i64::try_from(*value).unwrap_or(absent)).collect()
        }
        // Only an empty set meets texts.
        Values::Texts(_) => Cow::default(),
    };
    let are_in = values.iter().map(|value| set.contains(*value));
    let rows = match &column.states[..] {
        [] => rows_where(are_in),
        states => rows_where(are_in.zip(states).map(|(is_in, state)| is_in & (*state == VALUE))),
    };
    (rows, values)
}
