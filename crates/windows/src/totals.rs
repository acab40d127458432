//! The partial results of slots in windows, and their totals. A round may have millions of keys, so both borrow their
//! texts.

use std::hash::Hash;

use bytes::Bytes;
use cortado_protocol::frame;
use cortado_stream::{Conflict, Cut, WindowKey};
use hashbrown::HashMap;
use serde::{Deserialize, Serialize};

use crate::text_list::TextList;

/// The partial result of a slot in one window. Each list is in the order of its keys, and has a key once. `T` owns or
/// borrows the ids.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct WindowPartial<'p, T> {
    /// Events that count, by the texts they are grouped by.
    #[serde(borrow)]
    pub(crate) counts: Vec<(Vec<&'p str>, u64)>,
    /// Their ids, if the plan wants them.
    pub(crate) ids: TextList<T>,
    /// Copies of events that count.
    pub(crate) duplicates: u64,
    /// Events that contradict one that counts.
    pub(crate) conflicts: Vec<Conflict>,
    /// The contributions of the counted events to the plan's roll-ups, by path.
    pub(crate) paths: Vec<(&'p str, u64)>,
    /// Events without a copy in the last revision of the window: their ids, by the paths of their parts.
    pub(crate) added: Vec<(&'p str, TextList<T>)>,
    /// Other windows that may contain an event with an id that is new in this one, and the batches
    /// with the new events.
    pub(crate) touches: Vec<(WindowKey, Cut)>,
}

/// Several partials in one window.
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

/// The totals of so many windows; `None` if an output is not that of a fold of them.
pub(crate) fn totals<'p>(
    windows: usize,
    outputs: impl Iterator<Item = &'p Bytes>,
) -> Option<Vec<Total<'p>>> {
    // The outputs are read side by side, window by window, so that the sums stay in the processor's caches.
    let partials = |output: &'p Bytes| {
        let (count, partials) = postcard::take_from_bytes::<usize>(output).ok()?;
        (count == windows).then_some(partials)
    };
    let mut outputs: Vec<_> = outputs.map(partials).collect::<Option<_>>()?;
    let (mut counts, mut paths) = (HashMap::new(), HashMap::new());
    let mut totals = Vec::with_capacity(windows);
    for _ in 0..windows {
        let mut total = Total::default();
        for rest in &mut outputs {
            let partial: WindowPartial<'p, &'p str>;
            (partial, *rest) = postcard::take_from_bytes(rest).ok()?;
            add_to(&mut counts, partial.counts)?;
            add_to(&mut paths, partial.paths)?;
            total.ids.push(partial.ids);
            total.duplicates = total.duplicates.checked_add(partial.duplicates)?;
            total.conflicts.extend(partial.conflicts);
            total.added.extend(partial.added);
            total.touches.extend(partial.touches);
        }
        total.conflicts.sort_unstable();
        (total.counts, total.paths) = (take_sorted(&mut counts), take_sorted(&mut paths));
        totals.push(total);
    }
    outputs.iter().all(|rest| rest.is_empty()).then_some(totals)
}

/// The output of a slot, from the outputs of groups of its batches; `None` if they are none of so many windows.
pub(crate) fn join(windows: usize, groups: &[Bytes]) -> Option<Bytes> {
    if let [whole] = groups {
        return Some(whole.clone());
    }
    let partials: Vec<_> =
        totals(windows, groups.iter())?.into_iter().map(Total::into_partial).collect();
    Some(frame::to_postcard(&partials))
}

impl<'p> Total<'p> {
    fn into_partial(self) -> WindowPartial<'p, String> {
        let Self { counts, ids, duplicates, conflicts, paths, mut added, touches } = self;
        let ids = TextList::of(ids.iter().flat_map(TextList::texts));
        added.sort_by_key(|(path, _)| *path);
        let added = added.chunk_by(|a, b| a.0 == b.0).map(|of_path| {
            (of_path[0].0, TextList::of(of_path.iter().flat_map(|(_, ids)| ids.texts())))
        });
        WindowPartial { counts, ids, duplicates, conflicts, paths, added: added.collect(), touches }
    }
}

fn add_to<K: Hash + Eq>(sums: &mut HashMap<K, u64>, counts: Vec<(K, u64)>) -> Option<()> {
    for (key, count) in counts {
        let sum = sums.entry(key).or_default();
        *sum = sum.checked_add(count)?;
    }
    Some(())
}

fn take_sorted<K: Ord>(sums: &mut HashMap<K, u64>) -> Vec<(K, u64)> {
    let mut sorted: Vec<_> = sums.drain().collect();
    sorted.sort_unstable_by(|a, b| a.0.cmp(&b.0));
    sorted
}
