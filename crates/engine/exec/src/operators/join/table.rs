//! The hash table of a join: chains of rows, with a small Bloom filter in the head of each (Leis et al.,
//! "Morsel-Driven Parallelism", SIGMOD 2014).

use crate::chunk::{Chunk, rows_where};

/// Memory for each row beside its values.
pub(super) const ROW_BYTES: usize = 44;
/// Ends a chain. Rows count from 1 in it.
const END: u32 = 0;

/// See the module's description.
pub(super) struct Table {
    pub(super) rows: Chunk,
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
        Self { rows, keys, hashes, heads, next }
    }

    /// Visits each pair of a row of the chunk and a row of the table whose keys are equal.
    #[inline]
    pub(super) fn probe<E>(
        &self,
        (chunk, keys): (&Chunk, &[usize]),
        visit: impl FnMut(u32, u32) -> Result<Then, E>,
    ) -> Result<(), E> {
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
