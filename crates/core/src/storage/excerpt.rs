//! Excerpts: the deltas of some slots of a record, read without the rest of it.
//!
//! A peer seldom owns all slots of a record. The log's checksum covers only a whole record, so an excerpt
//! is checked otherwise: its head against the fingerprint in the index, and each delta against its hash in
//! the head. After any difference the whole record is read, and the log's checksum decides.

use bytes::Bytes;
use cortado_engine::FinalError;
use cortado_engine::blocks::in_memory;
use cortado_protocol::entry::{DeltaHead, Entry, EntryHead, Source};
use cortado_protocol::{Slot, SlotSet, content_hash};
use cortado_stream::{VisitBlock, delta_identity};
use std::cell::RefCell;
use std::ops::Range;

use crate::storage::reading::{Records, Stop, read_entry, read_whole};
use crate::storage::record::{Located, RecordRef};

/// What the index knows of a record's head.
#[derive(Clone, Copy, Debug)]
pub struct Fingerprint {
    pub(crate) source: Source,
    pub(crate) slots: SlotSet,
    /// See `check_of`.
    pub check: u64,
}

/// Some slots of a record.
#[derive(Clone, Copy, Debug)]
pub struct Excerpt {
    pub(crate) located: Located,
    /// `None` if the index has none: then the whole record is read.
    pub(crate) fingerprint: Option<Fingerprint>,
}

/// A sum over the slots and hashes of an entry's deltas. Slots with empty deltas add nothing. Two
/// sums over the same slots are equal if the deltas are, and otherwise only by chance.
pub(crate) fn check_of(head: &EntryHead, slots: SlotSet) -> u64 {
    let deltas = head.deltas.iter().filter(|delta| slots.contains(delta.slot));
    deltas.fold(0, |sum, delta| {
        // The finaliser of SplitMix64 (Steele, Lea and Flood, OOPSLA 2014).
        let mut mixed = delta.hash.wrapping_add(u64::from(delta.slot.0) << 56 | 1);
        mixed = (mixed ^ mixed >> 30).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94D0_49BB_1331_11EB);
        sum.wrapping_add(mixed ^ mixed >> 31)
    })
}

/// Reads excerpts, each as an entry. All unreadable ones are reported together.
pub(crate) fn read(excerpts: &[Excerpt], records: &dyn Records) -> Result<Vec<Entry>, Stop> {
    let (mut entries, mut whole) = (Vec::with_capacity(excerpts.len()), Vec::new());
    for excerpt in excerpts {
        match excerpt.read(records) {
            Some(entry) => entries.push(entry),
            None => whole.push(excerpt.located),
        }
    }
    entries.extend(read_whole(&whole, records)?);
    Ok(entries)
}

impl Excerpt {
    /// `None` if the whole record has to be read.
    fn read(&self, records: &dyn Records) -> Option<Entry> {
        let (key, record, slots) = self.located;
        let known = self.fingerprint.filter(|known| known.slots != slots)?;
        // The hash of a whole batch is not that of its bytes, and the batch is nearly all of its record.
        if known.slots.minus(SlotSet::META) == slots {
            return None;
        }
        let (head, mut at) = read_head(record, records)?;
        let is_known = (head.key, head.source) == (key, known.source)
            && head.slots.contains_all(known.slots)
            && check_of(&head, known.slots) == known.check;
        if !is_known || at + len_of(&head.deltas) != record.len as usize {
            return None;
        }
        let excerpt = head.restrict(slots);
        let (mut data, mut filled) = (vec![0; len_of(&excerpt.deltas)], 0);
        let is_wanted = |delta: &DeltaHead| slots.contains(delta.slot);
        for run in head.deltas.chunk_by(|a, b| is_wanted(a) == is_wanted(b)) {
            let len = len_of(run);
            if is_wanted(&run[0]) {
                records.read_unchecked(record, at, &mut data[filled..][..len])?;
                filled += len;
            }
            at += len;
        }
        let entry = Entry { head: excerpt, data: Bytes::from(data) };
        let is_intact = entry.deltas().zip(&entry.head.deltas).all(|((_, bytes), delta)| {
            content_hash(&bytes) == delta.hash
                || key.edge.is_publisher() && delta_identity(&bytes) == Some(delta.hash)
        });
        is_intact.then_some(entry)
    }
}

/// The head of a record, unchecked, and its length.
fn read_head(record: RecordRef, records: &dyn Records) -> Option<(EntryHead, usize)> {
    let mut prefix = [0; 4];
    records.read_unchecked(record, 0, &mut prefix)?;
    let len = u32::from_le_bytes(prefix).saturating_add(4).min(record.len) as usize;
    let mut bytes = vec![0; len];
    records.read_unchecked(record, 0, &mut bytes)?;
    Some((EntryHead::decode(&bytes).ok()?, len))
}

/// The first bytes of a record usually have the heads of the entry and of its block. A scan that skips it needs no more.
const READ_AHEAD: usize = 1 << 10;
/// A shorter read takes a whole [`WINDOW`], because the heads and the columns of a small block follow each other.
const SMALL_READ: usize = 4 << 10;
const WINDOW: usize = 24 << 10;

/// Unchecked reads of the first wanted delta of a part's entry. The engine checks them by its own hashes.
pub(crate) fn home_of<'r>(
    located: &Located,
    records: &'r dyn Records,
) -> Option<impl Fn(Range<usize>) -> Option<Bytes> + use<'r>> {
    let (key, record, slots) = *located;
    let mut first = vec![0; READ_AHEAD.min(record.len as usize)];
    records.read_unchecked(record, 0, &mut first)?;
    let first = Bytes::from(first);
    let (head, start) = match EntryHead::decode(&first) {
        Ok(head) => (head, Entry::head_len(&first)),
        Err(_) => read_head(record, records)?,
    };
    // The home slot comes before the meta slot.
    let at = head.deltas.iter().position(|delta| head.key == key && slots.contains(delta.slot))?;
    let (home, start) = (
        head.deltas[at],
        start + head.deltas[..at].iter().map(|delta| delta.len as usize).sum::<usize>(),
    );
    let len = home.len.min(record.len) as usize;
    // The bytes that were read last, with their place in the record.
    let window = RefCell::new((0, first));
    Some(move |range: Range<usize>| {
        if range.start > range.end || range.end > len {
            return None;
        }
        let (from, to) = (start + range.start, start + range.end);
        let (at, bytes) = &mut *window.borrow_mut();
        if from < *at || to > *at + bytes.len() {
            let ahead =
                if range.len() < SMALL_READ { WINDOW.min(len - range.start) } else { range.len() };
            let mut read = vec![0; ahead];
            records.read_unchecked(record, from, &mut read)?;
            (*at, *bytes) = (from, read.into());
        }
        Some(bytes.slice(from - *at..to - *at))
    })
}

/// Visits the block that a part of a stream has in a slot, and reads no more of it than the visitor does. Returns `None`
/// if the record is unreadable.
pub(crate) fn visit_block(
    located: &Located,
    slot: Slot,
    records: &dyn Records,
    visit: VisitBlock<'_>,
) -> Option<Result<(), FinalError>> {
    let (key, record, _) = *located;
    let part = (key.edge, key.number);
    match home_of(&(key, record, SlotSet::one(slot)), records).map(|read| visit(part, &read)) {
        // The log's checksum decides whether the record is damaged.
        None | Some(Err(FinalError::Damaged)) => {
            let block = read_entry(located, records)?.delta(slot).filter(|block| !block.is_empty());
            Some(block.map_or(Ok(()), |block| visit(part, &in_memory(&block))))
        }
        visited => visited,
    }
}

fn len_of(deltas: &[DeltaHead]) -> usize {
    deltas.iter().map(|delta| delta.len as usize).sum()
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use cortado_protocol::{Edge, EntryKey, JobId};

    use super::*;

    /// One record whose checksum is wrong, and the number of bytes that were read of it.
    struct Disk(Vec<u8>, Cell<usize>);

    impl Records for Disk {
        fn read(&self, _: RecordRef) -> Option<Bytes> {
            None
        }

        fn read_unchecked(&self, _: RecordRef, at: usize, into: &mut [u8]) -> Option<()> {
            self.1.set(self.1.get() + into.len());
            into.copy_from_slice(self.0.get(at..at + into.len())?);
            Some(())
        }
    }

    /// An entry with six deltas of this length and two empty ones, and an excerpt of half of them.
    fn sample(len: usize) -> (Entry, Excerpt) {
        let key = EntryKey { job: JobId(1), edge: Edge::table(0), number: 3 };
        let deltas = [0, 1, 2, 4, 5, 7].map(|slot| (Slot(slot), Bytes::from(vec![slot; len])));
        let (source, slots) = (Source { content: 1, bytes: 2, rows: 3 }, SlotSet::first(8));
        let entry = Entry::new(key, source, slots, &deltas);
        let record = RecordRef { segment: 1, offset: 0, len: entry.encoded_len() as u32 };
        let located = (key, record, [1, 2, 3, 5].map(Slot).into_iter().collect());
        let fingerprint = Some(Fingerprint { source, slots, check: check_of(&entry.head, slots) });
        (entry, Excerpt { located, fingerprint })
    }

    #[test]
    fn only_the_head_and_the_wanted_deltas_are_read() {
        let (entry, excerpt) = sample(10_000);
        let disk = Disk(entry.encode().to_vec(), Cell::default());
        assert_eq!(read(&[excerpt], &disk).ok(), Some(vec![entry.restrict(excerpt.located.2)]));
        assert!(disk.1.get() < 30_200, "{:?}", disk.1);
    }

    #[test]
    fn no_damaged_byte_changes_an_excerpt() {
        let (entry, excerpt) = sample(5);
        let (bytes, right) = (entry.encode(), [entry.restrict(excerpt.located.2)]);
        for (at, damage) in (0..bytes.len()).flat_map(|at| (1..=255).map(move |bits| (at, bits))) {
            let mut disk = Disk(bytes.to_vec(), Cell::default());
            disk.0[at] ^= damage;
            match read(&[excerpt], &disk) {
                Ok(entries) => assert_eq!(entries, right, "byte {at}, bits {damage}"),
                Err(stop) => assert!(matches!(stop, Stop::Unreadable(_))),
            }
        }
    }
}
