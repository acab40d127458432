//! Numbers the batches of one generation of a [`Repeatable`](super::Repeatable) publisher, and compares them with those
//! that have arrived.
//!
//! All batches name the schema set of their generation. Otherwise a batch that is there in part could differ when it is
//! sent again. Once a newer set is in force, the generation is left.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use cortado_dataset::{Batch, Known};
use cortado_protocol::stream::{Digest, Publisher, Seal};
use cortado_protocol::{JobId, content_hash};
use tokio::sync::watch;

use crate::Error;
use crate::publisher::Stamp;
use crate::upload::Read;

/// Takes all batches of a source in their order, from its beginning.
#[derive(Default)]
pub struct Numbering {
    pub(super) job: JobId,
    pub(super) publisher: Publisher,
    /// The seals of the earlier generations, each with the number that the next batch would have in it.
    pub(super) before: Vec<(Seal, u64)>,
    /// Batches that have arrived.
    pub(super) known: Known,
    /// All batches below it have arrived, and are retired or compacted.
    pub(super) floor: u64,
    /// The compacted ones, and those of them that were made again so far.
    pub(super) compacted: Digest,
    pub(super) remade: Digest,
    /// The last batch that has arrived.
    pub(super) newest: Option<u64>,
    /// The newest schema set.
    pub(super) set: Arc<AtomicU32>,
    /// Batches below this number may be there in part, and are sent in this generation.
    pub(super) stays_until: u64,
    /// The number of batches that were made of the source when the generation was left.
    pub(super) left: Arc<OnceLock<u64>>,
    /// The batches that it has given, and that the upload has not read yet.
    pub(super) unread: watch::Sender<BTreeSet<u64>>,
    /// The number of the next batch.
    pub(super) number: u64,
    /// Batches that were made of the source, those of earlier generations included.
    pub(super) made: u64,
}

impl Numbering {
    /// The generation.
    #[must_use]
    pub const fn publisher(&self) -> &Publisher {
        &self.publisher
    }

    /// Turns to the next batch of the source. Returns whether it counts already, because an earlier generation has sent it.
    pub fn counts_already(&mut self) -> bool {
        self.made += 1;
        if self.made <= self.publisher.skipped() {
            return true;
        }
        self.before.iter_mut().any(|(seal, number)| {
            *number += 1;
            seal.counts(*number - 1)
        })
    }

    /// Skips the batch if it has arrived, and is neither the first nor the last of those. That is for a source whose
    /// batches all differ if one does. Returns whether it has.
    pub fn skip_if_settled(&mut self) -> bool {
        let is_end = self.number == 0
            || self.newest == Some(self.number)
            || self.number + 1 == self.compacted.batches.end;
        let is_settled =
            !is_end && (self.number < self.floor || self.known.contains_key(&self.number));
        self.number += u64::from(is_settled);
        is_settled
    }

    /// What the upload gets for a batch that does not count yet. `None` ends the source: the next generation goes on.
    ///
    /// # Errors
    /// [`Error::BadInput`] if another batch has arrived under its number.
    pub fn batch(
        &mut self,
        payload: Bytes,
        low_watermark_ms: i64,
        sent_at_ms: i64,
    ) -> Result<Option<Read>, Error> {
        if self.number >= self.stays_until
            && self.set.load(Ordering::Relaxed) > self.publisher.schema_set
        {
            // This batch will be made again.
            let _ = self.left.set(self.made.saturating_sub(1));
            return Ok(None);
        }
        self.read(payload, low_watermark_ms, sent_at_ms, false).map(Some)
    }

    /// What ends the publisher.
    ///
    /// # Errors
    /// [`Error::BadInput`] if it has had more events before.
    pub fn last(&mut self, sent_at_ms: i64) -> Result<Read, Error> {
        if let Some(number) = self.newest.filter(|newest| *newest > self.number) {
            let (name, batches) = (&self.publisher.name, self.number + 1);
            return Err(Error::bad_input(format!(
                "publisher '{name}' has sent batch {number} before, and now it has only {batches}: use the \
                 same options as before, or another name"
            )));
        }
        self.read(Bytes::new(), i64::MAX, sent_at_ms, true)
    }

    fn read(
        &mut self,
        payload: Bytes,
        low_watermark_ms: i64,
        sent_at_ms: i64,
        last: bool,
    ) -> Result<Read, Error> {
        let (number, content) = (self.number, content_hash(&payload));
        self.number += 1;
        if self.compacted.batches.contains(&number) {
            self.remade.push(number, content);
        }
        let known = self.known.get(&number);
        if known.is_some_and(|known| *known != content)
            || self.number == self.compacted.batches.end && self.remade.contradicts(&self.compacted)
        {
            return Err(Error::bad_input(format!(
                "publisher '{}' has sent other events before: use the same options as before, or another name",
                self.publisher.name
            )));
        }
        if known.is_some() || number < self.floor {
            return Ok(Read::Known { bytes: payload.len() as u64 });
        }
        self.unread.send_modify(|all| all.extend([number]));
        let schema_set = self.publisher.schema_set;
        let stamp = Stamp { number, schema_set, low_watermark_ms, sent_at_ms, last };
        let header = stamp.header(self.job, &self.publisher, &payload);
        let lines = memchr::memchr_iter(b'\n', &payload).count() as u64;
        Ok(Read::Batch(Batch { header, payload, lines }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The place in a source of seven batches, the number and the schema set of each batch that is sent.
    fn sent(numbering: &mut Numbering) -> Vec<(usize, u64, u32)> {
        let mut sent = Vec::new();
        for place in 0..7 {
            if numbering.counts_already() {
                continue;
            }
            let Some(Read::Batch(batch)) = numbering.batch("{}\n".into(), 0, 0).unwrap() else {
                break;
            };
            sent.push((place, batch.header.number, batch.header.stream.unwrap().schema_set));
        }
        sent
    }

    #[test]
    fn a_publisher_with_fewer_events_than_before_does_not_end() {
        // Batch 1 arrived, and batch 0 did not.
        let (known, newest) = (Known::from([(1, 7)]), Some(1));
        let last = Numbering { known, newest, ..Numbering::default() }.last(0);
        assert!(matches!(last, Err(Error::BadInput(_))), "it sends its end");
    }

    #[test]
    fn batches_name_the_set_of_their_generation_until_that_is_left() {
        // Two batches were delivered by an earlier generation. Set 3 is in force meanwhile.
        let publisher = Publisher { schema_set: 1, skip: 2, ..Publisher::default() };
        let set = Arc::new(AtomicU32::new(3));
        let mut numbering = Numbering { publisher, set, stays_until: 3, ..Numbering::default() };
        assert_eq!(sent(&mut numbering), [(2, 0, 1), (3, 1, 1), (4, 2, 1)]);
        assert_eq!(numbering.left.get(), Some(&5), "the next generation begins with the sixth one");
    }

    #[test]
    fn a_generation_after_sealed_ones_sends_only_what_does_not_count() {
        // The first generation sent 0, 2 and 3 successfully. The second one sent 1, 4, 5 and 6
        // under the numbers 0 to 3, and the first two of them successfully.
        let seal = |end: u64, void: &[u64]| (Seal { end, void: void.iter().copied().collect() }, 0);
        let before = vec![seal(4, &[1]), seal(2, &[])];
        let mut numbering = Numbering { before, ..Numbering::default() };
        assert_eq!(sent(&mut numbering), [(5, 0, 0), (6, 1, 0)]);
        assert!(matches!(numbering.last(0), Ok(Read::Batch(last)) if last.header.number == 2));
    }
}
