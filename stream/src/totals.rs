//! Adds up the parts of all slots, window by window. A round may have millions of keys, so the totals borrow their
//! texts from the slots' outputs.

use bytes::Bytes;
use cortado_protocol::Slot;
use serde::Deserialize;

use crate::cut::Cut;
use crate::fold::Conflict;
use crate::plan::WindowKey;
use crate::text_list::TextList;

/// A [`crate::fold::WindowPart`], as it is encoded.
#[derive(Deserialize)]
struct Part<'p> {
    #[serde(borrow)]
    counts: Vec<(Vec<&'p str>, u64)>,
    #[serde(borrow)]
    ids: TextList<&'p str>,
    duplicates: u64,
    conflicts: Vec<Conflict>,
    #[serde(borrow)]
    paths: Vec<(&'p str, u64)>,
    #[serde(borrow)]
    added: Vec<(&'p str, TextList<&'p str>)>,
    touches: Vec<(WindowKey, Cut)>,
}

/// The parts of all slots in one window.
#[derive(Default)]
pub(crate) struct Total<'p> {
    /// Events that count, in the order of the texts that they are grouped by.
    pub(crate) counts: Vec<(Vec<&'p str>, u64)>,
    pub(crate) ids: Vec<TextList<&'p str>>,
    pub(crate) duplicates: u64,
    /// In the order of their places.
    pub(crate) conflicts: Vec<Conflict>,
    /// The contributions to roll-ups, in the order of their paths.
    pub(crate) paths: Vec<(&'p str, u64)>,
    pub(crate) added: Vec<(&'p str, TextList<&'p str>)>,
    pub(crate) touches: Vec<(WindowKey, Cut)>,
}

/// The totals of so many windows; `None` if the output of a slot is not that of a fold of them.
pub(crate) fn totals(windows: usize, slots: &[(Slot, Bytes)]) -> Option<Vec<Total<'_>>> {
    let mut totals: Vec<_> = (0..windows).map(|_| Total::default()).collect();
    for (_, bytes) in slots {
        let (parts, rest) = postcard::take_from_bytes::<Vec<Part<'_>>>(bytes).ok()?;
        if parts.len() != windows || !rest.is_empty() {
            return None;
        }
        for (total, part) in totals.iter_mut().zip(parts) {
            total.counts.extend(part.counts);
            total.ids.push(part.ids);
            total.duplicates += part.duplicates;
            total.conflicts.extend(part.conflicts);
            total.paths.extend(part.paths);
            total.added.extend(part.added);
            total.touches.extend(part.touches);
        }
    }
    for total in &mut totals {
        add_up(&mut total.counts);
        add_up(&mut total.paths);
        total.conflicts.sort_unstable();
    }
    Some(totals)
}

/// Sorts counts, and joins those with equal keys.
fn add_up<K: Ord>(counts: &mut Vec<(K, u64)>) {
    // The counts of each slot are sorted, and this sort merges such runs.
    counts.sort_by(|a, b| a.0.cmp(&b.0));
    counts.dedup_by(|later, first| {
        let is_same = later.0 == first.0;
        first.1 += if is_same { later.1 } else { 0 };
        is_same
    });
}
