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

/// The built side of a join, with its rows chained by the hashes of their keys.
pub(super) struct Table {
    pub(super) rows: Chunk,
    index: Index,
    next: Vec<u32>,
}

/// Where the chains begin.
enum Index {
    /// Each key has its own chain, at its rank.
    Ranked(Rc<KeySet>, Vec<u32>),
    Hashed {
        keys: Chunk,
        hashes: Vec<u64>,
        /// The filter in the high half, and the first row in the low one.
        heads: Vec<u64>,
    },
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
            let (mut heads, mut next) = (vec![END; set.len()], vec![END; rows.rows]);
            let [ranks, all] = members(&set, key);
            for (rank, row) in ranks.into_iter().zip(all) {
                next[row as usize] = std::mem::replace(&mut heads[rank as usize], row + 1);
            }
            return Self { rows, index: Index::Ranked(set.into(), heads), next };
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
        Self { rows, index: Index::Hashed { keys, hashes, heads }, next }
    }

    pub(super) fn key_set(&self) -> Option<Rc<KeySet>> {
        if let Index::Ranked(set, _) = &self.index { Some(Rc::clone(set)) } else { None }
    }

    /// The rows of the table and of the chunk that match, if it is plain that no key is in the table twice.
    pub(super) fn only_matches(&self, chunk: &Chunk, keys: &[usize]) -> Option<[Vec<u32>; 2]> {
        if keys.is_empty() && self.rows.rows == 1 {
            return Some([vec![0; chunk.rows], (0..chunk.rows as u32).collect()]);
        }
        let Index::Ranked(set, heads) = &self.index else { return None };
        (set.len() == self.rows.rows).then(|| {
            let [mut found, rows] = members(set, &chunk.vectors[keys[0]].column);
            found.iter_mut().for_each(|rank| *rank = heads[*rank as usize] - 1);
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
        let (own_keys, own_hashes, heads) = match &self.index {
            Index::Hashed { keys, hashes, heads } => (keys, hashes, heads),
            Index::Ranked(set, heads) => {
                let [ranks, rows] = members(set, &chunk.vectors[keys[0]].column);
                for (rank, row) in ranks.into_iter().zip(rows) {
                    let mut link = heads[rank as usize];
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
                self.walk(heads, &hashes, |row, other| theirs[row] == own[other], visit)
            }
            Some(all) => self.walk(
                heads,
                &hashes,
                |row, other| all.iter().all(|(theirs, own)| theirs[row] == own[other]),
                visit,
            ),
            None => {
                let equal = |row, other| {
                    hashes[row] == own_hashes[other]
                        && pairs().all(|(theirs, own)| theirs.cell(row) == own.cell(other))
                };
                self.walk(heads, &hashes, equal, visit)
            }
        }
    }

    #[inline(never)]
    fn walk<E>(
        &self,
        heads: &[u64],
        hashes: &[u64],
        equal: impl Fn(usize, usize) -> bool,
        mut visit: impl FnMut(u32, u32) -> Result<Then, E>,
    ) -> Result<(), E> {
        let mask = heads.len() - 1;
        let may_match = |hash: &u64| !heads[*hash as usize & mask] & filter_bits(*hash) == 0;
        for row in rows_where(hashes.iter().map(may_match)) {
            let mut link = heads[hashes[row as usize] as usize & mask] as u32;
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
