//! The events with one id, and their outcomes.

use super::sighting::Sighting;
use crate::event::Standing;

/// What an event is to a fold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The fold is about it.
    Folded,
    /// It may precede or follow a folded one.
    Context,
    /// It is outside of the fold's cut.
    Ignored,
}

/// An event in a history.
#[derive(Clone, Copy, Debug)]
pub struct Seen {
    /// The event.
    pub event: Sighting,
    /// What it is to the fold.
    pub role: Role,
    /// Its number among the events that were added to the operator, or [`Seen::FOUND`].
    pub(super) number: u32,
}

impl Seen {
    pub(super) const FOUND: u32 = u32::MAX;

    /// Its number, if it is folded and in a batch that was added to the operator.
    pub fn subject(&self) -> Option<usize> {
        (self.role == Role::Folded && self.number != Self::FOUND).then_some(self.number as usize)
    }
}

/// What becomes of a valid event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It is its own original.
    Counted,
    /// It has the content of its original.
    Duplicate,
    /// It has other content.
    Conflict,
    /// A correction outranks it.
    Deleted,
}

impl Outcome {
    /// An event that counts is its own original.
    pub fn of(event: &Sighting, original: &Sighting) -> Self {
        if event.place == original.place {
            Self::Counted
        } else if event.has_content_of(original) {
            Self::Duplicate
        } else {
            Self::Conflict
        }
    }
}

/// The events with one id, in order. Context that the fold does not need may be missing.
#[derive(Clone, Copy)]
pub struct History<'h> {
    /// The events that were sent.
    pub events: &'h [Seen],
    /// The corrections of that id, in order.
    pub corrections: &'h [Seen],
}

impl<'h> History<'h> {
    /// Takes sorted sightings of one id.
    pub fn of(all: &'h [Seen]) -> Self {
        let (corrections, events) =
            all.split_at(all.iter().take_while(|seen| !seen.event.is_sent).count());
        Self { events, corrections }
    }

    /// The corrections, and then the events.
    pub fn all(self) -> impl Iterator<Item = &'h Seen> {
        self.corrections.iter().chain(self.events)
    }

    /// Whether a correction outranks an event.
    pub fn is_overruled(self, event: &Sighting) -> bool {
        self.corrections.iter().any(|correction| correction.event.overrules(event))
    }

    /// The outcome of an event or of a correction, and its original. A tombstone is deleted.
    pub fn judge<'e>(self, event: &'e Sighting) -> (Outcome, &'e Sighting)
    where
        'h: 'e,
    {
        if event.is_tombstone() || self.is_overruled(event) {
            return (Outcome::Deleted, event);
        }
        let original = if event.is_sent { &self.events[self.original(event)].event } else { event };
        // If the first one that is left does not count either, the true original may be retired and gone.
        let may_lack_original = original.standing() != Standing::Counts;
        let outcome = match (Outcome::of(event, original), event.standing()) {
            (_, Standing::Repeats) if may_lack_original => Outcome::Duplicate,
            (_, Standing::Contradicts) if may_lack_original => Outcome::Conflict,
            (Outcome::Counted, Standing::Erased) => Outcome::Deleted,
            (outcome, _) => outcome,
        };
        (outcome, original)
    }

    /// The index of the original of one of the events.
    pub fn original(self, event: &Sighting) -> usize {
        if event.arrival.is_some() {
            let own = self.events.partition_point(|seen| seen.event < *event);
            let earlier = &self.events[..if event.is_late() { 0 } else { own }];
            return earlier.iter().position(|seen| seen.event.reaches(event)).unwrap_or(own);
        }
        let first = self.events.partition_point(|seen| !seen.event.reaches(event));
        first + self.events[first..].iter().take_while(|seen| !seen.event.has_key_of(event)).count()
    }

    /// The context whose original is the event with this index. Each comes with the original that it has without the
    /// folded events.
    pub fn followers(
        self,
        at: usize,
        has_one_horizon: bool,
    ) -> impl Iterator<Item = (&'h Sighting, &'h Sighting)> {
        let (event, later) = (&self.events[at].event, &self.events[at + 1..]);
        let end = |earlier: &Sighting| later.partition_point(|to| earlier.reaches(&to.event));
        let before =
            self.events[..at].iter().map(|seen| &seen.event).rfind(|earlier| earlier.covers(event));
        let reached = match event.arrival {
            _ if !has_one_horizon => later,
            None => &later[before.map_or(0, end)..end(event)],
            // A new event is in the last epoch, so all later ones have its reach.
            Some(_) if event.is_late() || self.original(event) != at => &[],
            Some(_) => later,
        };
        let mut rest = later;
        context(reached).filter(move |old| self.original(old) == at).map(move |old| {
            rest = &rest[rest.iter().take_while(|seen| seen.role != Role::Context).count()..];
            let former = context(rest).find(|former| former.has_key_of(old) && former.reaches(old));
            (old, former.unwrap_or(old))
        })
    }

    /// For each of [all](History::all), whether a fold needs it: corrections, folded events, and their originals, neighbours and followers.
    /// More context makes no other event relevant, so an id with millions of copies needs little memory.
    pub(super) fn relevant(self) -> Vec<bool> {
        // Neighbours may have other keys, and a new correction may change any outcome.
        if self.events.iter().any(|seen| seen.event.is_rekeyed())
            || self.corrections.iter().any(|seen| seen.role == Role::Folded)
        {
            return vec![true; self.all().count()];
        }
        let is_folded = |at: usize| self.events[at].role == Role::Folded;
        let mut relevant = vec![false; self.events.len()];
        for (at, seen) in self.events.iter().enumerate() {
            let original = self.original(&seen.event);
            relevant[at] |= is_folded(original);
            if is_folded(at) {
                relevant[original] = true;
                relevant[at.saturating_sub(1)..self.events.len().min(at + 2)].fill(true);
            }
        }
        relevant.splice(..0, self.corrections.iter().map(|_| true));
        relevant
    }
}

fn context(events: &[Seen]) -> impl Iterator<Item = &Sighting> {
    events.iter().filter(|seen| seen.role == Role::Context).map(|seen| &seen.event)
}
