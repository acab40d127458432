//! What the sender of a post is told of the events that are stored.

use cortado_protocol::stream::Place;
use cortado_stream::StreamPlan;

use crate::publisher::invalid::{self, Flaw, flaws, sentence};
use crate::publisher::post::Chosen;

/// Most dead letters that a verdict lists.
const LISTED: usize = 4_096;

/// What became of the events of a request. It is a success only if there is no [refusal](Verdict::refusal).
#[derive(Debug, Default)]
pub struct Verdict {
    /// The publisher of the stored events, and the place of the first one.
    pub first: Option<(String, Place)>,
    /// Events of the request, valid or not.
    pub received: usize,
    /// Those that are stored, valid and in time.
    pub accepted: usize,
    /// Those that are dead letters.
    pub dead_count: usize,
    /// Those of these whose windows are retired.
    pub too_late: usize,
    /// The first dead letters: the place of each in the request, from 0, and in the stream.
    pub dead: Vec<(usize, Place, Flaw)>,
}

impl Chosen {
    /// Whether its [verdict](Chosen::verdict) needs no second check of the events.
    #[must_use]
    pub fn is_all_valid(&self) -> bool {
        self.stored.iter().all(|stored| stored.is_all_valid)
    }

    /// When each event was sent, in milliseconds since the Unix epoch.
    pub fn arrivals(&self) -> impl Iterator<Item = i64> {
        let batches = self.batches.iter().zip(&self.stored);
        batches.flat_map(|(events, stored)| events.lines().map(|_| stored.sent_at_ms))
    }

    /// Returns `None` if the stream has judged the events otherwise than their check. Then some may count although the
    /// request was to store none, so neither a success nor a refusal would be true.
    #[must_use]
    pub fn verdict(&self, plan: &StreamPlan) -> Option<Verdict> {
        let first = self.stored.first().map(|first| (first.publisher.clone(), first.place));
        let mut verdict = Verdict { first, received: self.received, ..Verdict::default() };
        let mut places = (0..).map(|at| self.places.as_ref().map_or(at, |places| places[at]));
        for (events, stored) in self.batches.iter().zip(&self.stored) {
            let flaws = (stored.place.position..).zip(flaws(plan, events, stored));
            for ((position, flaw), at) in flaws.zip(&mut places) {
                match flaw {
                    Some(flaw) => verdict.add(at, Place { position, ..stored.place }, flaw),
                    None => verdict.accepted += 1,
                }
            }
        }
        let is_as_foreseen = verdict.accepted == verdict.received
            || self.foreseen.is_none_or(|dead| dead == verdict.dead_count);
        is_as_foreseen.then_some(verdict)
    }
}

impl Verdict {
    fn add(&mut self, at: usize, letter: Place, flaw: Flaw) {
        self.too_late += usize::from(flaw.is_too_late);
        self.dead_count += 1;
        if self.dead.len() < LISTED {
            self.dead.push((at, letter, flaw));
        }
    }

    /// As many dead letters as a refusal lists, by their places in the request.
    pub fn flaws(&self) -> impl Iterator<Item = (usize, Flaw)> {
        self.dead.iter().take(invalid::LISTED).map(|(at, _, flaw)| (*at, flaw.clone()))
    }

    /// What its sender is told, unless all events count.
    #[must_use]
    pub fn refusal(&self) -> Option<String> {
        let (at, _, Flaw { reason, path, .. }) = self.dead.first()?;
        let first = sentence((self.dead_count, self.received), at + 1, reason, path);
        let others = match self.received - self.dead_count {
            0 => "",
            _ if self.accepted > 0 => "; the other events count",
            _ => {
                "; the other events have no ids of their own, so this attempt has not stored them: post them again, unless an earlier attempt may have"
            }
        };
        Some(format!("{first}; the dead letters keep that{others}"))
    }
}
