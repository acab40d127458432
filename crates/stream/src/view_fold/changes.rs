//! What a folded event changes: its own outcome, and the outcomes of the older events that it precedes.

use crate::dedup::{History, Outcome, Sighting};
use crate::plan::StreamPlan;
use crate::totals::Conflict;
use crate::views::{Folded, Scope};

/// What an event does to the views.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    Nothing,
    /// It is added to its rows.
    Adds,
    /// Its rows are published again, because it counts in some other cut.
    Marks,
}

/// Collects the changes of a slot.
pub(super) struct Changes<'c> {
    pub(super) plan: &'c StreamPlan,
    pub(super) scope: &'c Scope,
    /// Whether a view sees how a key is spelled, in which copies may differ.
    pub(super) reads_spelling: bool,
    pub(super) folded: &'c mut Folded,
}

impl Changes<'_> {
    /// Adds the changes by the event with this index in the history of an id.
    pub(super) fn add(&mut self, history: History<'_>, at: usize, id: &str) -> Effect {
        let event = &history.events[at].event;
        let original = &history.events[history.original(event)].event;
        let counts = Outcome::of(event, original) == Outcome::Counted;
        let mut effect = match counts {
            true => Effect::Adds,
            false if self.give_one_row(event, original) => Effect::Nothing,
            false => Effect::Marks,
        };
        // A refold marks rows, too: an earlier coordinator may have published them from a view that it never saved.
        let Scope::New { from_ms } = *self.scope else { return effect };
        for (old, former) in history.followers(at).filter(|(old, _)| old.at_ms >= from_ms) {
            let before = Outcome::of(old, former);
            match before {
                // The views have this event already.
                Outcome::Counted if self.give_one_row(old, event) => effect = Effect::Nothing,
                Outcome::Counted => {
                    _ = self.folded.displaced.insert(self.plan.window_start(old.at_ms))
                }
                Outcome::Duplicate | Outcome::Conflict => {}
            }
            if before != Outcome::of(old, event) {
                *self.count(old, before) -= 1;
                self.record(old, event, id);
            }
        }
        if event.at_ms < from_ms {
            return Effect::Nothing;
        }
        self.record(event, original, id);
        effect
    }

    fn give_one_row(&self, one: &Sighting, other: &Sighting) -> bool {
        one.is_copy_of(other) && !self.reads_spelling
    }

    /// Counts the new outcome of an event.
    fn record(&mut self, event: &Sighting, original: &Sighting, id: &str) {
        let outcome = Outcome::of(event, original);
        *self.count(event, outcome) += 1;
        if outcome == Outcome::Conflict {
            let (origin, counts) = (event.place, original.place);
            self.folded.conflicts.push(Conflict {
                origin,
                id: id.to_owned(),
                counts,
                is_news: true,
            });
        }
    }

    fn count(&mut self, event: &Sighting, outcome: Outcome) -> &mut i64 {
        let counts = self.folded.counts.entry(self.plan.window_start(event.at_ms)).or_default();
        match outcome {
            Outcome::Counted => &mut counts.counted,
            Outcome::Duplicate => &mut counts.duplicates,
            Outcome::Conflict => &mut counts.conflicts,
        }
    }
}
