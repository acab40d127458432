//! A Bloom filter of the keys of a join, in which all bits of a key are in one word. Tasks send 32 bits of each key's
//! hash, and every reader builds the same filter of them.

use cortado_types::rows_where;

use crate::chunk::Chunk;
use crate::error::FinalError;
use crate::group::mix;
use crate::spill::Run;

const BITS_PER_KEY: u64 = 12;
/// It is the same on all nodes, so that a task that is computed again passes the same rows.
const MOST_WORDS: u64 = 512 << 10;

/// A Bloom filter that keeps all bits of a key in one word.
pub struct Bloom(Vec<u64>);

impl Bloom {
    /// What a task sends of these keys.
    pub fn hashes(chunk: &Chunk, keys: &[usize]) -> Vec<u8> {
        chunk.hashes(keys).into_iter().flat_map(|hash| (hash as u32).to_le_bytes()).collect()
    }

    /// The filter of all that was sent.
    pub fn new(sent: &[Run]) -> Result<Self, FinalError> {
        let mut bloom = Self::empty(sent.iter().map(Run::len).sum::<u64>() / 4);
        for hashes in sent {
            let hashes = hashes.read()?;
            hashes.as_chunks().0.iter().for_each(|hash| bloom.insert(u32::from_le_bytes(*hash)));
        }
        Ok(bloom)
    }

    /// A filter with room for so many keys.
    pub(super) fn empty(keys: u64) -> Self {
        Self(vec![0; (keys * BITS_PER_KEY / 64).clamp(1, MOST_WORDS) as usize])
    }

    #[inline]
    pub(super) fn insert(&mut self, hash: u32) {
        let (word, bits) = self.place(hash);
        self.0[word] |= bits;
    }

    /// The rows whose keys it may have.
    pub fn passing(&self, chunk: &Chunk, keys: &[usize]) -> Vec<u32> {
        self.passing_hashes(&chunk.hashes(keys))
    }

    pub(super) fn passing_hashes(&self, hashes: &[u64]) -> Vec<u32> {
        let places = hashes.iter().map(|hash| self.place(*hash as u32));
        rows_where(places.map(|(word, bits)| self.0[word] & bits == bits))
    }

    #[inline]
    fn place(&self, hash: u32) -> (usize, u64) {
        let hash = mix(hash.into());
        let bit = |nth: u32| 1 << (hash >> (6 * nth) & 63);
        ((((hash >> 32) * self.0.len() as u64) >> 32) as usize, bit(0) | bit(1) | bit(2))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chunk::Vector;

    #[test]
    fn all_keys_pass_and_few_others() {
        let chunk = |keys: std::ops::Range<i64>| Chunk {
            rows: keys.clone().count(),
            vectors: vec![Vector::numbers(keys.collect()).into()],
        };
        let sent = [0..400, 400..1_000].map(|keys| Bloom::hashes(&chunk(keys), &[0]).into());
        let passed = Bloom::new(&sent).unwrap().passing(&chunk(0..11_000), &[0]);
        assert!(
            passed.starts_with(&Vec::from_iter(0..1_000)) && passed.len() < 1_300,
            "{}",
            passed.len()
        );
        assert!(Bloom::new(&[]).unwrap().passing(&chunk(0..10), &[0]).is_empty());
    }
}
