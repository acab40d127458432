//! A split block Bloom filter, as in Parquet: an id sets one bit in each of the eight words of its block.
//!
//! The blocks are in the order of the hashes. So sorted ids pass through memory once, and joining neighbours makes a
//! filter of half the size.

use std::time::Duration;

use super::id_hash::IdHash;

type Block = [u32; 8];
/// With 16 bits for each id, about one of 800 other ids passes.
const IDS_PER_BLOCK: usize = 16;

/// A Bloom filter over the hashes of ids.
pub(super) struct Filter {
    blocks: Vec<Block>,
    /// The number of blocks that it began with, and how often it was halved.
    first_len: u64,
    halvings: u32,
}

impl Filter {
    pub(super) fn for_ids(ids: usize) -> Self {
        let len = ids.div_ceil(IDS_PER_BLOCK).max(1);
        Self { blocks: vec![Block::default(); len], first_len: len as u64, halvings: 0 }
    }

    pub(super) fn insert(&mut self, id: IdHash) {
        let at = self.block_of(id);
        self.blocks[at] = union(self.blocks[at], bits_of(id));
    }

    pub(super) fn may_have(&self, id: IdHash) -> bool {
        let block = self.blocks[self.block_of(id)];
        union(block, bits_of(id)) == block
    }

    fn can_halve(&self) -> bool {
        self.blocks.len() > 1
    }

    /// Frees half of the memory. More ids pass then.
    fn halve(&mut self) {
        let joined = |pair: &[Block]| pair.iter().copied().fold(Block::default(), union);
        self.blocks = self.blocks.chunks(2).map(joined).collect();
        self.halvings += 1;
    }

    pub(super) fn bytes(&self) -> usize {
        size_of_val(&self.blocks[..])
    }

    fn block_of(&self, id: IdHash) -> usize {
        ((u128::from(id.high) * u128::from(self.first_len)) >> 64) as usize >> self.halvings
    }
}

/// Frees some bytes, as far as it can, by halving filters: first those whose last use is longest ago, then all alike.
pub(super) fn shrink<'f>(
    filters: impl Iterator<Item = (Duration, &'f mut Filter)>,
    mut excess: usize,
) {
    let mut filters = Vec::from_iter(filters);
    while excess > 0 {
        let large = filters.iter_mut().filter(|(_, filter)| filter.can_halve());
        let Some((_, next)) = large.min_by_key(|(used, filter)| (*used, filter.halvings)) else {
            return;
        };
        let before = next.bytes();
        next.halve();
        excess = excess.saturating_sub(before - next.bytes());
    }
}

fn bits_of(id: IdHash) -> Block {
    id.low.to_le_bytes().map(|byte| 1 << (byte % 32))
}

fn union(a: Block, b: Block) -> Block {
    std::array::from_fn(|word| a[word] | b[word])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_ids_pass_at_any_size_and_few_others() {
        let ids: Vec<_> = (0..20_002).map(|number| IdHash::of(&number.to_string())).collect();
        let (own, others) = ids.split_at(10_001);
        let mut filter = Filter::for_ids(own.len());
        own.iter().for_each(|id| filter.insert(*id));
        assert!(others.iter().filter(|id| filter.may_have(**id)).count() < 30);
        while filter.can_halve() {
            filter.halve();
            assert!(own.iter().all(|id| filter.may_have(*id)));
        }
    }
}
