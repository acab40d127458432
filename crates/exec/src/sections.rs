//! Encodes rows and groups into the sections of their partitions. Each key has only one encoding, and its hash decides
//! its partition.

use bytes::Bytes;
use cortado_expr::{Aggregate, Evaluation, State};
use cortado_protocol::limits::ENTRY_BYTES;
use cortado_protocol::{Slot, content_hash};
use cortado_types::batch::{Batch, Column, VALUE, Values};
use cortado_types::wire::{put_bytes, put_uint};
use cortado_types::{ColumnType, Tally};

use crate::group::group_rows;
use crate::partial::{Grouped, Partial};

/// Groups whose entries are written together, column by column.
const RUN: usize = 64;
/// Bytes that hold most entries.
const ENTRY_ROOM: usize = 120;
/// Most memory that empty sections keep.
const REUSED_BYTES: usize = 1 << 20;
/// Most bytes of texts that aggregates may copy from one batch.
const KEPT_BYTES: usize = 256 << 20;

/// All deltas together are larger than an entry.
pub struct Full;

/// An open section for every slot.
pub struct Sections {
    slots: Vec<(Vec<u8>, Vec<u8>, u64)>,
    /// Bytes in all sections.
    bytes: usize,
}

impl Sections {
    /// With room for so many bytes in all, so that few sections are copied while they grow.
    pub fn new(slots: usize, room: usize) -> Self {
        let slots = slots.clamp(1, cortado_protocol::limits::SLOTS);
        let slot = |_| (Vec::with_capacity(room / slots), Vec::with_capacity(room / slots / 2), 0);
        Self { slots: (0..slots).map(slot).collect(), bytes: 0 }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Makes room for so many more bytes in the open sections together.
    fn reserve(&mut self, bytes: usize) {
        let share = bytes.min(ENTRY_BYTES) / self.slots.len();
        self.slots.iter_mut().for_each(|(_, section, _)| section.reserve(share + share / 4));
    }

    /// Appends an entry with its key to the open section of the key's slot, also if that makes the sections full.
    pub fn put(&mut self, key: &[u8], rest: impl FnOnce(&mut Vec<u8>)) -> Result<(), Full> {
        self.put_in(self.slot(key), |section| {
            section.extend_from_slice(key);
            rest(section);
        })
    }

    #[inline]
    fn slot(&self, key: &[u8]) -> Slot {
        slot_of(key, self.slots.len())
    }

    #[inline]
    fn put_in(&mut self, slot: Slot, write: impl FnOnce(&mut Vec<u8>)) -> Result<(), Full> {
        let (_, section, entries) = &mut self.slots[usize::from(slot.0)];
        *entries += 1;
        let before = section.len();
        write(section);
        self.bytes += section.len() - before;
        if self.bytes > ENTRY_BYTES { Err(Full) } else { Ok(()) }
    }

    /// Closes the section of each slot, and returns what they contain.
    pub fn close(&mut self, number: usize) -> Tally {
        let mut made = Tally::default();
        for (delta, section, entries) in &mut self.slots {
            if *entries > 0 {
                put_uint(delta, number as u64);
                put_uint(delta, *entries);
                put_bytes(delta, section);
                made.add(*entries, section);
            }
            section.clear();
            *entries = 0;
        }
        made
    }

    /// The open sections that have entries, with their slots and their numbers of entries.
    pub(crate) fn open(&self) -> impl Iterator<Item = (Slot, u64, &[u8])> {
        let slots =
            (0..=u8::MAX).map(Slot).zip(&self.slots).filter(|(_, (.., entries))| *entries > 0);
        slots.map(|(slot, (_, section, entries))| (slot, *entries, &section[..]))
    }

    /// Empties sections that were never closed. They keep some of their memory.
    pub(crate) fn clear(&mut self) {
        let share = REUSED_BYTES / self.slots.len();
        for (_, section, entries) in &mut self.slots {
            section.clear();
            section.shrink_to(share);
            *entries = 0;
        }
        self.bytes = 0;
    }

    pub fn finish(self) -> Vec<(Slot, Bytes)> {
        let slots = self.slots.into_iter().enumerate();
        slots
            .filter(|(_, (delta, ..))| !delta.is_empty())
            .map(|(slot, (delta, ..))| (Slot(slot as u8), Bytes::from(delta)))
            .collect()
    }
}

pub fn put_rows(
    rows: &[u32],
    columns: &[&Column],
    types: &[ColumnType],
    batch: &Batch<'_>,
    sections: &mut Sections,
) -> Result<(), Full> {
    let texts = batch.texts();
    let mut row_bytes = Vec::new();
    for &row in rows {
        row_bytes.clear();
        for (column, ty) in columns.iter().zip(types) {
            texts.put(&mut row_bytes, column, *ty, row as usize);
            if row_bytes.len() > ENTRY_BYTES {
                return Err(Full);
            }
        }
        sections.put(&row_bytes, |_| ())?;
    }
    Ok(())
}

#[inline(never)]
pub fn put_groups(
    rows: &[u32],
    keys: &[&Column],
    types: &[ColumnType],
    aggregates: &[Aggregate],
    evaluation: &Evaluation<'_>,
    sections: &mut Sections,
) -> Result<(), Full> {
    if kept_bytes(rows, aggregates, evaluation) > KEPT_BYTES {
        return Err(Full);
    }
    let texts = evaluation.texts();
    let groups = group_rows(rows, keys, texts);
    let grouped = Grouped::new(rows, &groups.of_row, groups.first_row.len());
    let states = grouped.aggregates(aggregates, evaluation);
    let mut entries =
        Vec::from_iter(groups.first_row.iter().take(RUN).map(|_| Vec::with_capacity(ENTRY_ROOM)));
    let mut slots = Vec::new();
    for (run, rows) in groups.first_row.chunks(RUN).enumerate() {
        let entries = &mut entries[..rows.len()];
        for (key, ty) in keys.iter().zip(types) {
            for (entry, row) in entries.iter_mut().zip(rows) {
                texts.put(entry, key, *ty, *row as usize);
            }
            check_size(entries)?;
        }
        slots.extend(entries.iter().map(|key| sections.slot(key)));
        for state in &states {
            grouped.encode(state, run * RUN, entries);
            if matches!(state, Partial::Any(_)) {
                check_size(entries)?;
            }
        }
        if run == 0 {
            let bytes = entries.iter().map(Vec::len).fold(ENTRY_ROOM, usize::min);
            sections.reserve(bytes * RUN * (groups.first_row.len() / RUN));
        }
        for (entry, slot) in entries.iter_mut().zip(slots.drain(..)) {
            sections.put_in(slot, |section| section.append(entry))?;
        }
    }
    Ok(())
}

/// The most that aggregates copy of the texts of these rows. Rows and arguments can share one long text.
fn kept_bytes(rows: &[u32], aggregates: &[Aggregate], evaluation: &Evaluation<'_>) -> usize {
    let keepers = aggregates
        .iter()
        .filter(|aggregate| !matches!(aggregate.kind.rule().state, State::Nothing));
    let nodes = keepers.flat_map(|aggregate| {
        aggregate.arg.into_iter().chain(aggregate.order.map(|order| order.node))
    });
    let bytes = |node| {
        let Column { values: Values::Texts(spans), states } = evaluation.column(node) else {
            return 0;
        };
        let has_text = |row: &usize| states.get(*row).is_none_or(|state| *state == VALUE);
        rows.iter()
            .map(|row| *row as usize)
            .filter(has_text)
            .map(|row| (spans[row].1 - spans[row].0) as usize)
            .sum()
    };
    nodes.map(bytes).sum()
}

/// Ends a run as soon as a column of values of any length has made it too large.
fn check_size(entries: &[Vec<u8>]) -> Result<(), Full> {
    if entries.iter().map(Vec::len).sum::<usize>() > ENTRY_BYTES { Err(Full) } else { Ok(()) }
}

/// The slot of a key: `xxh3(key) % slots`.
#[must_use]
#[inline]
pub fn slot_of(key: &[u8], slots: usize) -> Slot {
    let (hash, slots) = (content_hash(key), slots.max(1) as u64);
    // The mask gives the same for powers of two, which are usual, without a division for each row.
    Slot(if slots.is_power_of_two() { hash & (slots - 1) } else { hash % slots } as u8)
}
