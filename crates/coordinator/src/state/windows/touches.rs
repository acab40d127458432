//! An event can contradict others with its id, so what counts in a window also depends on earlier
//! windows. Before new events of an earlier window are published, the published windows that they
//! affect are published again.

use std::collections::BTreeSet;

use cortado_stream::{Cut, StreamPlan, WindowKey};
use cortado_windows::Touch;

use super::Windows;
use super::span::has_read;
use crate::state::index::WindowIndex;

impl Windows {
    /// The windows of a round affect others. Those that were published without the new events are
    /// published again first. Returns the windows of the round that have to wait for that.
    pub(crate) fn touch(
        &mut self,
        index: &mut WindowIndex,
        keys: &[WindowKey],
        touches: &[Touch],
    ) -> BTreeSet<WindowKey> {
        let lacks = |touch: &&Touch| {
            index.cut_of(touch.later).is_some_and(|cut| !cut.contains(&touch.batches))
        };
        let touches: Vec<_> = touches.iter().filter(lacks).collect();
        let mut waiting = BTreeSet::new();
        for touch in touches.iter().filter(|touch| !keys.contains(&touch.later)) {
            self.touched.entry(touch.later).or_default().join(&touch.batches);
            index.dirty.insert(touch.later);
            waiting.insert(touch.window);
        }
        // A window also has to wait if it affects one that waits.
        loop {
            let more = touches.iter().filter(|touch| waiting.contains(&touch.later));
            let more: Vec<_> = more.map(|touch| touch.window).collect();
            let before = waiting.len();
            waiting.extend(more);
            if waiting.len() == before {
                return waiting;
            }
        }
    }

    /// Two coordinators may have published windows without knowing of each other. Then later windows
    /// are published again with the events of the earlier ones.
    pub(super) fn touch_unseen(
        &mut self,
        index: &mut WindowIndex,
        plan: &StreamPlan,
        key: WindowKey,
    ) {
        let Some(own) = self.revisions.get(&key).zip(index.cut_of(key)) else { return };
        let reach = plan.reach_ms();
        let (from, to) = (key.1.saturating_sub(reach), key.1.saturating_add(reach));
        let mut touched: Vec<(WindowKey, Cut)> = Vec::new();
        for (other, revision) in self.revisions.range((key.0, from)..=(key.0, to)) {
            // One coordinator publishes its windows in order.
            if *other == key || revision.place.0 == own.0.place.0 {
                continue;
            }
            let Some(theirs) = Some(revision).zip(index.cut_of(*other)) else { continue };
            let ((earlier, earlier_cut), (later, later_cut), at) =
                if *other < key { (theirs, own, key) } else { (own, theirs, *other) };
            if !later_cut.contains(earlier_cut) && !has_read(&earlier.outputs, later.place) {
                touched.push((at, earlier_cut.clone()));
            }
        }
        for (at, cut) in touched {
            self.touched.entry(at).or_default().join(&cut);
            index.dirty.insert(at);
        }
    }
}
