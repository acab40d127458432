//! An event can precede others with its id, so what counts in a window also depends on other windows. Before new events
//! of a window are published, the published windows that they affect are published again, or with them.

use std::collections::BTreeSet;
use std::sync::Arc;

use cortado_stream::{Cut, WindowKey};
use cortado_windows::Touch;

use super::series::RoundSeries;
use super::span::has_read;
use super::{PublishedIn, Windows};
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
            index.cut_of(touch.other).is_some_and(|cut| !cut.contains(&touch.batches))
        };
        let mut touches = Vec::from_iter(touches.iter().filter(lacks));
        self.waiting.clear();
        // A window also has to wait if it affects one that waits.
        loop {
            let stays = |touch: &mut &Touch| {
                !keys.contains(&touch.other) || self.waiting.contains(&touch.other)
            };
            let unmet = Vec::from_iter(touches.extract_if(.., stays));
            if unmet.is_empty() {
                return self.waiting.clone();
            }
            for touch in unmet {
                if !keys.contains(&touch.other) {
                    self.publish_again(index, touch.other, &touch.batches);
                }
                self.waiting.insert(touch.window);
            }
        }
    }

    /// Two coordinators may have published windows without knowing of each other. Then the windows of each are
    /// published again with the batches of the other one. `keys` are the windows of a round that is taken in.
    pub(super) fn touch_unseen(
        &mut self,
        index: &mut WindowIndex,
        keys: &[WindowKey],
        round: &PublishedIn,
    ) {
        if keys.is_empty() {
            return;
        }
        let (edge, mut unseen) = (round.place.0, Vec::new());
        let others = || self.series.iter().filter(|series| series.last.0 != edge);
        for RoundSeries { outputs, cuts: (_, cut), .. } in others() {
            if !has_read(outputs, round.place) && !round.cut.contains(cut) {
                unseen.extend(keys.iter().map(|key| (*key, Arc::clone(cut))));
            }
        }
        // The windows are many, and coordinators seldom rivals.
        let is_rival = |series: &RoundSeries| {
            !has_read(&round.outputs, series.last) && !series.cuts.0.contains(&round.cut)
        };
        if others().any(is_rival) {
            let unread = self.revisions.iter().filter(|(_, revision)| {
                revision.place.0 != edge && !has_read(&round.outputs, revision.place)
            });
            unseen.extend(unread.map(|(key, _)| (*key, Arc::clone(&round.cut))));
        }
        for (key, cut) in unseen {
            if index.cut_of(key).is_some_and(|own| !own.contains(&cut)) {
                self.publish_again(index, key, &cut);
            }
        }
        let cut = || Arc::clone(&round.cut);
        match self.series.iter_mut().rfind(|series| series.last.0 == edge) {
            Some(series) if series.goes_on_with(round) => {
                (series.last, series.cuts.1) = (round.place, cut())
            }
            _ => {
                let outputs = Arc::clone(&round.outputs);
                self.series.push(RoundSeries { last: round.place, outputs, cuts: (cut(), cut()) });
            }
        }
    }

    fn publish_again(&mut self, index: &mut WindowIndex, key: WindowKey, batches: &Cut) {
        self.touched.entry(key).or_default().join(batches);
        index.dirty.insert(key);
    }
}
