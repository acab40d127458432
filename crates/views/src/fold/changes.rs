//! What a folded event changes: its own outcome, and the outcomes of the older events that it precedes.

use cortado_stream::{Conflict, History, Outcome, Role, Sighting, StreamPlan};

use crate::{Folded, Scope};

/// What an event does to the views.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    Nothing,
    /// It is added to its rows.
    Adds,
    /// Its rows are published again, because it counts in some other cut.
    Marks,
}

/// What the changes depend on, beside the events.
#[derive(Clone, Copy)]
pub(super) struct Terms<'t> {
    pub(super) plan: &'t StreamPlan,
    pub(super) scope: &'t Scope,
    /// Whether a view sees how a key is spelled, in which copies may differ.
    pub(super) reads_spelling: bool,
    pub(super) has_one_horizon: bool,
}

/// Collects the changes of a slot.
pub(super) struct Changes<'c> {
    pub(super) terms: Terms<'c>,
    pub(super) folded: &'c mut Folded,
}

impl Changes<'_> {
    /// Adds the changes by the event with this index in the history of an id.
    pub(super) fn add(&mut self, history: History<'_>, at: usize, id: &str) -> Effect {
        if matches!(self.terms.scope, Scope::Displaced(_)) {
            return Effect::Marks;
        }
        let event = &history.events[at].event;
        let (outcome, original) = history.judge(event);
        let mut effect = match outcome {
            Outcome::Counted => Effect::Adds,
            Outcome::Duplicate if event != original && self.give_one_row(event, original) => {
                Effect::Nothing
            }
            Outcome::Duplicate | Outcome::Conflict | Outcome::Deleted => Effect::Marks,
        };
        // A refold marks rows, too: an earlier coordinator may have published them from a view that it never saved.
        let Scope::New { from_ms } = *self.terms.scope else { return effect };
        // A new correction of the id takes care of its older events.
        let is_corrected = history.corrections.iter().any(|seen| seen.role == Role::Folded);
        let is_open = |(old, _): &(&Sighting, _)| {
            !is_corrected && old.at_ms >= from_ms && !history.is_overruled(old)
        };
        for (old, former) in history.followers(at, self.terms.has_one_horizon).filter(is_open) {
            let before = Outcome::of(old, former);
            // The views have this event already.
            let is_there = before == Outcome::Counted
                && effect == Effect::Adds
                && self.give_one_row(old, event);
            effect = if is_there { Effect::Nothing } else { effect };
            let now = Outcome::of(old, event);
            // Its letter may have been left out, for a cut in which it is a duplicate of a third event.
            if (before, now) == (Outcome::Conflict, Outcome::Conflict) {
                self.note_conflict(old, event, id);
            }
            self.change(old, before, (now, event), id, is_there);
        }
        if event.at_ms < from_ms {
            return Effect::Nothing;
        }
        self.record(event, (outcome, original), id);
        if outcome != Outcome::Counted && event.place.edge.is_old_statement() {
            *self.folded.statements.repeats.entry(event.place.edge).or_default() += 1;
        }
        effect
    }

    /// Adds the changes by the correction with this index.
    pub(super) fn correct(&mut self, history: History<'_>, at: usize, id: &str) -> Effect {
        let correction = &history.corrections[at].event;
        let judged = history.judge(correction);
        let effect = if judged.0 == Outcome::Counted { Effect::Adds } else { Effect::Marks };
        let Scope::New { from_ms } = *self.terms.scope else { return effect };
        if history.corrections[..at].iter().all(|seen| seen.role == Role::Context) {
            let context =
                Vec::from_iter(history.all().filter(|seen| seen.role == Role::Context).copied());
            for old in context.iter().map(|seen| &seen.event).filter(|old| old.at_ms >= from_ms) {
                let before = History::of(&context).judge(old).0;
                // The original of such a repeat may be gone, and then nothing tells which count has it.
                if before == Outcome::Counted || !old.is_before_epoch(from_ms) {
                    self.change(old, before, history.judge(old), id, false);
                }
            }
        }
        if correction.at_ms < from_ms || correction.is_tombstone() {
            return Effect::Nothing;
        }
        self.record(correction, judged, id);
        effect
    }

    /// An older event may have another outcome now. Unless a copy `takes_over`, its pane is folded again if it counted.
    fn change(
        &mut self,
        old: &Sighting,
        before: Outcome,
        now: (Outcome, &Sighting),
        id: &str,
        takes_over: bool,
    ) {
        if before == now.0 {
            return;
        }
        if before == Outcome::Counted && !takes_over {
            self.folded.displaced.insert(self.terms.plan.window_start(old.at_ms));
            self.folded.displaced_events.push((old.batch(), old.place));
        }
        *self.count(old, before) -= 1;
        self.record(old, now, id);
    }

    fn give_one_row(&self, one: &Sighting, other: &Sighting) -> bool {
        one.is_copy_of(other) && !self.terms.reads_spelling
    }

    /// Counts the new outcome of an event.
    fn record(&mut self, event: &Sighting, (outcome, original): (Outcome, &Sighting), id: &str) {
        self.folded.statements.deleted += u64::from(outcome == Outcome::Deleted);
        *self.count(event, outcome) += 1;
        if outcome == Outcome::Conflict {
            self.note_conflict(event, original, id);
        }
    }

    fn note_conflict(&mut self, event: &Sighting, original: &Sighting, id: &str) {
        let (origin, counts, id) = (event.place, original.place, id.to_owned());
        self.folded.conflicts.push(Conflict { origin, id, counts, is_news: true });
    }

    fn count(&mut self, event: &Sighting, outcome: Outcome) -> &mut i64 {
        let counts =
            self.folded.counts.entry(self.terms.plan.window_start(event.at_ms)).or_default();
        match outcome {
            Outcome::Counted => &mut counts.counted,
            Outcome::Duplicate | Outcome::Deleted => &mut counts.duplicates,
            Outcome::Conflict => &mut counts.conflicts,
        }
    }
}
