//! The first half of an aggregation by several sets of keys. It groups the rows once, by all keys, and adds the states of
//! each such group to one group of every set (Gray et al., "Data Cube", 1997, section 5).

use cortado_types::wire::{Reader, put_int64};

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
}

impl GroupingSets {
    /// The combiner's groups have the number of their set as one more key.
    pub fn run(
        &self,
        input: Feed<'_>,
        combiner: &mut Combiner<'_>,
        space: &Space<'_>,
    ) -> Result<(), FinalError> {
        let mut fold = Fold::new(&self.finest);
        input(&mut |chunk| {
            lists_of(&chunk, (&self.finest, &self.expressions), 1, &mut |lists| {
                lists
                    .into_open()
                    .try_for_each(|(_, entries, list)| fold.merge(&[(entries, list)]))?;
                let is_full = fold.bytes() > FINEST_BYTES.min(space.working() / 4);
                if is_full { self.spread(&mut fold, combiner, space) } else { Ok(()) }
            })
        })?;
        self.spread(&mut fold, combiner, space)
    }

    fn spread(
        &self,
        fold: &mut Fold<'_>,
        combiner: &mut Combiner<'_>,
        space: &Space<'_>,
    ) -> Result<(), FinalError> {
        let partitions = combiner.partitions();
        let (mut lists, mut key, mut values) =
            (Sections::new(partitions, 0), Vec::new(), Vec::new());
        fold.drain_each(|all, states| {
            let mut reader = Reader(all);
            values.clear();
            for ty in &self.finest.keys {
                let start = all.len() - reader.0.len();
                values.push(start..start + reader.skip_values(&[*ty])?.len());
            }
            for (number, set) in (0..).zip(&self.sets) {
                key.clear();
                for (value, is_in_set) in values.iter().zip(set) {
                    if *is_in_set {
                        key.extend_from_slice(&all[value.clone()]);
                    } else {
                        key.push(0);
                    }
                }
                key.push(1);
                put_int64(&mut key, number);
                let is_full = lists.put(&key, |list| list.extend_from_slice(states)).is_err();
                if is_full || lists.bytes() >= space.block_bytes() {
                    combiner
                        .add_lists(std::mem::replace(&mut lists, Sections::new(partitions, 0)))?;
                }
            }
            Ok(())
        })?;
        combiner.add_lists(lists)
    }
}
