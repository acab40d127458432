//! The hash table of a join: chains of rows behind a [`Bloom`] filter, which stays in the caches when the chains do not.
//! A [`KeySet`] replaces the hashes where it can.

use std::borrow::Cow;
use std::rc::Rc;

use cortado_types::batch::{Column, VALUE, Values};
use cortado_types::rows_where;

use crate::chunk::Chunk;
use crate::operators::bloom::Bloom;
use crate::operators::key_set::KeySet;
use crate::operators::pushdown::Predicate;

/// Memory for each row beside its values.
pub(super) const ROW_BYTES: usize = 44;
/// Ends a chain. Rows count from 1 in it.
const END: u32 = 0;

/// The built side of a join, with its rows chained by the hashes of their keys.
pub(super) struct Table {
    pub(super) rows: Chunk,
    pub(super) filter: Rc<KeyFilter>,
    /// Where the chains begin: at the rank of each key, or at its hash.
    heads: Vec<u32>,
    next: Vec<u32>,
}

/// Tells which keys a table may have.
pub(super) enum KeyFilter {
    Exact(KeySet),
    /// With the keys of the rows, and their hashes.
    Hashed(Bloom, Chunk, Vec<u64>),
}

impl KeyFilter {
    /// Drops probing rows that have no match by these columns.
    pub(super) fn hint(&self, keys: &[usize]) -> Option<Predicate<'_>> {
        let first = *keys.first()?;
        Some(match self {
            Self::Exact(set) => Predicate::of_keys(first, set),
            Self::Hashed(bloom, ..) => Predicate::of_bloom(keys, bloom),
        })
    }
}

/// What a probe does after a match.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Then {
    NextMatch,
    NextRow,
}

impl Table {
    /// A table by these columns. `nulls_match` says for each whether null is a value.
    pub(super) fn new(rows: Chunk, keys: &[usize], nulls_match: &[bool]) -> Self {
        if let Some(key) = keys.first().map(|key| &rows.vectors[*key].column)
            && (keys.len() == 1 || rows.rows == 0)
            && (key.states.is_empty() || !nulls_match[0])
            && let Some(set) = KeySet::of(key)
        {
            let (mut heads, mut next) = (vec![END; set.len()], vec![END; rows.rows]);
            let [ranks, all] = members(&set, key);
            for (rank, row) in ranks.into_iter().zip(all) {
                next[row as usize] = std::mem::replace(&mut heads[rank as usize], row + 1);
            }
            return Self { rows, filter: KeyFilter::Exact(set).into(), heads, next };
        }
        let (hashes, keys) = (rows.hashes(keys), rows.pick(keys));
        let mut bloom = Bloom::empty(rows.rows as u64);
        // The partition has taken the highest bits of a hash, and the place of the head takes the lowest.
        let mut heads = vec![END; (2 * rows.rows).next_power_of_two()];
        let (mask, mut next) = (heads.len() - 1, vec![END; rows.rows]);
        let with_nulls = keys
            .vectors
            .iter()
            .zip(nulls_match)
            .filter(|(key, matches)| !**matches && !key.column.states.is_empty());
        let with_nulls: Vec<_> = with_nulls.map(|(key, _)| key).collect();
        for (row, hash) in hashes.iter().enumerate() {
            if with_nulls.iter().all(|key| key.cell(row).is_some()) {
                next[row] = std::mem::replace(&mut heads[*hash as usize & mask], row as u32 + 1);
                bloom.insert(*hash as u32);
            }
        }
        Self { rows, filter: KeyFilter::Hashed(bloom, keys, hashes).into(), heads, next }
    }

    /// The rows of the table and of the chunk that match, if it is plain that no key is in the table twice.
    pub(super) fn only_matches(&self, chunk: &Chunk, keys: &[usize]) -> Option<[Vec<u32>; 2]> {
        if keys.is_empty() && self.rows.rows == 1 {
            return Some([vec![0; chunk.rows], (0..chunk.rows as u32).collect()]);
        }
        let KeyFilter::Exact(set) = &*self.filter else { return None };
        (set.len() == self.rows.rows).then(|| {
            let [mut found, rows] = members(set, &chunk.vectors[keys[0]].column);
            found.iter_mut().for_each(|rank| *rank = self.heads[*rank as usize] - 1);
            [found, rows]
        })
    }

    /// Visits each pair of a row of the chunk and a row of the table whose keys are equal.
    #[inline]
    pub(super) fn probe<E>(
        &self,
        (chunk, keys): (&Chunk, &[usize]),
        mut visit: impl FnMut(u32, u32) -> Result<Then, E>,
    ) -> Result<(), E> {
        let (bloom, own_keys, own_hashes) = match &*self.filter {
            KeyFilter::Hashed(bloom, keys, hashes) => (bloom, keys, hashes),
            KeyFilter::Exact(set) => {
                let [ranks, rows] = members(set, &chunk.vectors[keys[0]].column);
                for (rank, row) in ranks.into_iter().zip(rows) {
                    let mut link = self.heads[rank as usize];
                    while link != END && visit(row, link - 1)? == Then::NextMatch {
                        link = self.next[link as usize - 1];
                    }
                }
                return Ok(());
            }
        };
        let (hashes, keys) = (chunk.hashes(keys), chunk.pick(keys));
        let pairs = || keys.vectors.iter().zip(&own_keys.vectors);
        let plain: Option<Vec<_>> =
            pairs().map(|(theirs, own)| theirs.plain().zip(own.plain())).collect();
        match plain.as_deref() {
            Some([(theirs, own)]) => {
                self.walk(bloom, &hashes, |row, other| theirs[row] == own[other], visit)
            }
            Some(all) => self.walk(
                bloom,
                &hashes,
                |row, other| all.iter().all(|(theirs, own)| theirs[row] == own[other]),
                visit,
            ),
            None => {
                let equal = |row, other| {
                    hashes[row] == own_hashes[other]
                        && pairs().all(|(theirs, own)| theirs.cell(row) == own.cell(other))
                };
                self.walk(bloom, &hashes, equal, visit)
            }
        }
    }

    #[inline(never)]
    fn walk<E>(
        &self,
        bloom: &Bloom,
        hashes: &[u64],
        equal: impl Fn(usize, usize) -> bool,
        mut visit: impl FnMut(u32, u32) -> Result<Then, E>,
    ) -> Result<(), E> {
        let (rows, mask) = (bloom.passing_hashes(hashes), self.heads.len() - 1);
        // In a loop of their own, the cache misses overlap.
        let head = |row: &u32| self.heads[hashes[*row as usize] as usize & mask];
        for (mut link, row) in Vec::from_iter(rows.iter().map(head)).into_iter().zip(rows) {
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

/// The ranks and the rows of those values of a column that are in the set.
fn members(set: &KeySet, column: &Column) -> [Vec<u32>; 2] {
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
    [set.ranks(&values, &rows), rows]
}
