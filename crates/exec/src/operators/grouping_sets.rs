//! The first half of an aggregation by several sets of keys. It groups the rows once, by all keys, and adds the states of
//! each such group to one group of every set (Gray et al., "Data Cube", 1997, section 5). Once no further set has a key, the
//! groups merge without it. So each level of a rollup is made of the one before.

use std::cmp::Reverse;

use cortado_types::wire::{DeltaError, Reader, put_int64};

use super::aggregate::{Combiner, lists_of};
use super::expressions::Expressions;
use crate::chunk::Feed;
use crate::error::FinalError;
use crate::fold::{Fold, Grouping};
use crate::sections::Sections;
use crate::spill::Space;

/// Most memory of the groups by all keys. More would leave the processor's caches.
const FINEST_BYTES: usize = 16 << 20;

#[derive(Debug)]
pub struct GroupingSets {
    /// By all keys.
    pub finest: Grouping,
    pub expressions: Expressions,
    /// For each set and key, whether the set has the key.
    pub sets: Vec<Vec<bool>>,
    levels: Vec<Level>,
}

/// Sets that are made of the same groups.
#[derive(Debug)]
struct Level {
    sets: Vec<usize>,
    /// The keys that later levels need, if there are such levels.
    kept: Option<Vec<bool>>,
}

impl GroupingSets {
    pub(crate) fn new(finest: Grouping, expressions: Expressions, sets: Vec<Vec<bool>>) -> Self {
        Self { levels: levels(&sets, finest.keys.len()), finest, expressions, sets }
    }

    /// The combiner's groups have the number of their set as one more key.
    pub fn run(
        &self,
        input: Feed<'_>,
        combiner: &mut Combiner<'_>,
        space: &Space<'_>,
    ) -> Result<(), FinalError> {
        let mut fold = Fold::new(&self.finest);
        lists_of(input, (&self.finest, &self.expressions), 1, &mut |lists| {
            merge(&mut fold, lists)?;
            let is_full = fold.bytes() > FINEST_BYTES.min(space.working() / 8);
            if is_full { self.spread(&mut fold, combiner, space) } else { Ok(()) }
        })?;
        self.spread(&mut fold, combiner, space)
    }

    /// Empties the fold into all sets.
    fn spread<'g>(
        &'g self,
        fold: &mut Fold<'g>,
        combiner: &mut Combiner<'_>,
        space: &Space<'_>,
    ) -> Result<(), FinalError> {
        for level in &self.levels {
            *fold = self.spread_level(fold, level, combiner, space)?;
        }
        Ok(())
    }

    /// Empties the fold into the sets of a level. Returns the groups of the next level.
    fn spread_level(
        &self,
        fold: &mut Fold<'_>,
        Level { sets, kept }: &Level,
        combiner: &mut Combiner<'_>,
        space: &Space<'_>,
    ) -> Result<Fold<'_>, FinalError> {
        let [mut lists, mut rest] = [combiner.partitions(), 1].map(|slots| Sections::new(slots, 0));
        let (mut coarser, mut key) = (Fold::new(&self.finest), Vec::new());
        fold.drain_each(|all, states| {
            let fills = |lists: &mut Sections, key: &[u8]| {
                lists.put(key, |list| list.extend_from_slice(states)).is_err()
                    || lists.bytes() >= space.block_bytes()
            };
            for &set in sets {
                self.mask(all, &self.sets[set], &mut key)?;
                key.push(1);
                put_int64(&mut key, set as i64);
                if fills(&mut lists, &key) {
                    combiner.add_lists(&lists)?;
                    lists.clear();
                }
            }
            if let Some(kept) = kept {
                self.mask(all, kept, &mut key)?;
                if fills(&mut rest, &key) {
                    merge(&mut coarser, &rest)?;
                    rest.clear();
                }
            }
            Ok::<_, FinalError>(())
        })?;
        merge(&mut coarser, &rest)?;
        combiner.add_lists(&lists).map(|()| coarser)
    }

    /// Copies encoded keys, with nulls for those that are not kept.
    fn mask(&self, all: &[u8], kept: &[bool], out: &mut Vec<u8>) -> Result<(), DeltaError> {
        let (mut reader, mut types) = (Reader(all), &self.finest.keys[..]);
        out.clear();
        for run in kept.chunk_by(PartialEq::eq) {
            let values = reader.skip_values(&types[..run.len()])?;
            types = &types[run.len()..];
            if run[0] {
                out.extend_from_slice(values)
            } else {
                out.resize(out.len() + run.len(), 0)
            }
        }
        Ok(())
    }
}

/// Orders the sets, the largest ones first. A level ends with the last set that has some key.
fn levels(sets: &[Vec<bool>], keys: usize) -> Vec<Level> {
    let mut order = Vec::from_iter(0..sets.len());
    order.sort_by_cached_key(|set| Reverse(sets[*set].iter().filter(|has| **has).count()));
    // For each key, how many sets come before it is needed no more.
    let needed = (0..keys)
        .map(|key| order.iter().rposition(|set| sets[*set][key]).map_or(0, |last| last + 1));
    let (needed, mut levels, mut done) = (Vec::from_iter(needed), Vec::new(), 0);
    while done < order.len() {
        let end = needed.iter().copied().filter(|until| *until > done).min().unwrap_or(order.len());
        let kept = (end < order.len()).then(|| needed.iter().map(|until| *until > end).collect());
        levels.push(Level { sets: order[done..end].to_vec(), kept });
        done = end;
    }
    levels
}

fn merge(fold: &mut Fold<'_>, lists: &Sections) -> Result<(), DeltaError> {
    lists.open().try_for_each(|(_, entries, list)| fold.merge(&[(entries, list)]))
}
