//! Fence pointers: how the first key of each segment begins. With them, a search reads one segment of a run.
//!
//! Searches find them as they need them. In the manifest they would make it grow with the view.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use cortado_protocol::{Edge, Slot};

use crate::error::TreeError;

/// Most bytes that are kept of a key.
const FENCE_BYTES: usize = 96;
/// At so many fences, all are forgotten. Most of them are of segments that merges have replaced.
const MOST: usize = 32 << 10;

/// The entry and the slot of a segment.
type Segment = (Edge, u64, Slot);

/// The starts of the first keys of those segments of a stream that searches have read. Clones share the fences.
#[derive(Clone, Debug, Default)]
pub struct Fences(Arc<Mutex<BTreeMap<Segment, Box<[u8]>>>>);

impl Fences {
    /// Whether a segment begins below `target`. `first` reads its first key, if its fence does not tell.
    pub(crate) fn is_below(
        &self,
        segment: Segment,
        target: &[u8],
        first: impl FnOnce() -> Result<Bytes, TreeError>,
    ) -> Result<bool, TreeError> {
        if let Some(fence) = self.known().get(&segment)
            && (fence.len() < FENCE_BYTES || !target.starts_with(fence))
        {
            return Ok(**fence < *target);
        }
        let (first, mut known) = (first()?, self.known());
        if known.len() >= MOST {
            known.clear();
        }
        known.insert(segment, first[..first.len().min(FENCE_BYTES)].into());
        Ok(*first < *target)
    }

    fn known(&self) -> MutexGuard<'_, BTreeMap<Segment, Box<[u8]>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fence_compares_like_its_whole_key() {
        let keys = [0, FENCE_BYTES - 1, FENCE_BYTES, FENCE_BYTES + 1]
            .map(|len| [4, 5, 6].map(|last| [vec![5; len], vec![last]].concat()))
            .concat();
        let fences = Fences::default();
        for target in &keys {
            for (segment, first) in keys.iter().enumerate() {
                assert_eq!(
                    fences.is_below((Edge::JOB, segment as u64, Slot(0)), target, || Ok(first
                        .clone()
                        .into())),
                    Ok(first < target)
                );
            }
        }
    }
}
