//! Which published rows have an error in place of their aggregates, because they lack an event that has failed.
//!
//! An acknowledgement ends a mark without a new batch, and so without a greater revision. A marked row therefore has an
//! empty `cut`: it outranks the earlier revisions, and loses against the same revision with its aggregates.

use std::collections::BTreeMap;
use std::ops::Range;

use cortado_engine::view::View;
use cortado_protocol::view::FailedEvents;
use serde::{Deserialize, Serialize};

use crate::compaction::RETIRED;

/// Most keys whose last change is known. The older changes then count for all keys.
const KEYS: usize = 1_024;

/// The hash of a first key. `None` stands for any key.
type Key = Option<u32>;

/// The marks of one view.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Marks {
    /// By the start of a pane with failed events that are not acknowledged: its end, and their keys. A retired pane keeps
    /// its entry, so no other final row gets a mark.
    open: BTreeMap<i64, (i64, Vec<Key>)>,
    /// The stamp at which the marks of a key may have changed last.
    changed: BTreeMap<Key, u64>,
}

impl Marks {
    /// Notes that the marks of some keys may have changed.
    pub(crate) fn touch(&mut self, keys: impl IntoIterator<Item = Key>, stamp: u64) {
        self.changed.extend(keys.into_iter().map(|key| (key, stamp)));
        if self.changed.len() > KEYS {
            self.changed = [(None, stamp)].into();
        }
    }

    /// Follows the failed events of the view.
    pub(crate) fn update(&mut self, failed: &[FailedEvents], stamp: u64) {
        let mut open = BTreeMap::new();
        for FailedEvents { times, keys, .. } in
            failed.iter().filter(|failed| !failed.is_acknowledged)
        {
            if times.start == RETIRED {
                open.extend(self.open.range(..times.end).map(|(pane, mark)| (*pane, mark.clone())));
            } else {
                let keys = keys
                    .as_ref()
                    .map_or(vec![None], |keys| keys.iter().copied().map(Some).collect());
                open.insert(times.start, (times.end, keys));
            }
        }
        let old = std::mem::replace(&mut self.open, open);
        let differs = |pane: &i64| old.get(pane) != self.open.get(pane);
        let changed = old.iter().chain(&self.open).filter(|(pane, _)| differs(pane));
        let keys = Vec::from_iter(changed.flat_map(|(_, (_, keys))| keys.iter().copied()));
        self.touch(keys, stamp);
    }

    /// Takes over the marks that another view has in some panes.
    pub(crate) fn inherit(&mut self, old: &Self, is_wanted: impl Fn(i64) -> bool) {
        let wanted = old.open.iter().filter(|(pane, _)| is_wanted(**pane));
        self.open.extend(wanted.map(|(pane, mark)| (*pane, mark.clone())));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// The stamp of the last change of any mark.
    pub(crate) fn stamp(&self) -> u64 {
        self.changed.values().copied().max().unwrap_or(0)
    }

    /// The same for the mark of one row.
    pub(crate) fn stamp_of(&self, view: &View, row: &[u8]) -> u64 {
        if self.changed.is_empty() {
            return 0;
        }
        let keys = [None, view.first_key().hash_of(row)];
        keys.iter().filter_map(|key| self.changed.get(key).copied()).max().unwrap_or(0)
    }

    /// Tells of the key of a row whether it is marked.
    pub(crate) fn test<'v>(&self, view: &'v View) -> impl Fn(&[u8]) -> bool + use<'v> {
        let mut windows: BTreeMap<Key, Vec<Range<i128>>> = BTreeMap::new();
        for (start, (end, keys)) in &self.open {
            let whole = view.first_whole(*end).map_or(i128::MAX, i128::from);
            let reached = view.first_open(*start).into()..whole;
            keys.iter().for_each(|key| windows.entry(*key).or_default().push(reached.clone()));
        }
        move |row| {
            let has = |key: Key| {
                let window = i128::from(View::window_of(row));
                windows.get(&key).is_some_and(|all| all.iter().any(|some| some.contains(&window)))
            };
            !windows.is_empty() && (has(None) || has(view.first_key().hash_of(row)))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed(times: Range<i64>, keys: &[u32], is_acknowledged: bool) -> FailedEvents {
        FailedEvents { times, events: 1, keys: Some(keys.to_vec()), digest: 0, is_acknowledged }
    }

    #[test]
    fn retirement_changes_no_mark_and_an_acknowledgement_ends_them() {
        let mut marks = Marks::default();
        marks.update(&[failed(0..10, &[1], true), failed(10..20, &[2], false)], 5);
        assert_eq!(marks.open, [(10, (20, vec![Some(2)]))].into());
        let before = marks.clone();
        marks.update(&[failed(RETIRED..30, &[1, 2], false)], 6);
        assert_eq!(marks, before);
        marks.update(&[failed(RETIRED..30, &[1, 2], true)], 7);
        assert_eq!(marks, Marks { open: BTreeMap::new(), changed: [(Some(2), 7)].into() });
    }
}
