//! Checks what the senders of posts were told against what is stored.

use std::collections::{BTreeMap, BTreeSet};

use cortado_protocol::stream::Place;
use cortado_sdk::publisher::Verdict;

use super::feed::Line;
use super::owner::StreamOwner;
use super::posting::Answer;

impl Answer {
    /// The events that it calls stored, each with its place, and with whether it is said to count.
    fn stored(&self) -> Vec<(Place, &Line, bool)> {
        let Verdict { first: Some((_, first)), accepted, dead, .. } = &self.verdict else {
            return Vec::new();
        };
        let letters = BTreeMap::from_iter(dead.iter().map(|(at, place, _)| (*at, *place)));
        let told = self.lines.iter().enumerate().filter_map(|(at, line)| match letters.get(&at) {
            Some(place) => Some((*place, line, false)),
            None if *accepted == 0 => None,
            None => Some((Place { position: first.position + at as u32, ..*first }, line, true)),
        });
        told.collect()
    }
}

impl StreamOwner {
    /// Checks that each event of a post is stored as its sender was told: that a success has only valid events in batches
    /// that count, and that a refusal names only events that do not count. `late` has the events that came too late, if the
    /// model knows them. Returns the numbers of successes and of refusals.
    pub(super) fn check_answers(
        &self,
        late: Option<&BTreeSet<Place>>,
    ) -> Result<[usize; 2], String> {
        let published = self.published.borrow();
        let lines = published.generations.iter().enumerate().flat_map(|(at, generation)| {
            generation.lines().filter(move |(place, ..)| self.counts(at, place.batch))
        });
        let stored =
            BTreeMap::from_iter(lines.map(|(place, line, is_valid)| (place, (line, is_valid))));
        let mut numbers = [0, 0];
        for answer @ Answer { lines, is_all_or_none, verdict, retired_ms } in &published.answers {
            let is_success = verdict.refusal().is_none();
            numbers[usize::from(!is_success)] += 1;
            if is_success != (verdict.accepted == lines.len())
                || *is_all_or_none && !is_success && verdict.accepted > 0
            {
                return Err(format!(
                    "a post of {} events is answered with {verdict:?}",
                    lines.len()
                ));
            }
            for (place, line, counts) in answer.stored() {
                let Some((_, is_valid)) = stored.get(&place).filter(|(own, _)| *own == line) else {
                    return Err(format!("{} is not stored at {place:?}: {verdict:?}", line.text()));
                };
                let was_retired =
                    matches!(line, Line::Event { at_ms, .. } if Some(*at_ms) < *retired_ms);
                // A window may retire while a post is under way. The event's dead letter tells of that.
                let is_right = match counts {
                    true => *is_valid && !was_retired,
                    false => !is_valid || late.is_none_or(|late| late.contains(&place)),
                };
                if !is_right {
                    return Err(format!(
                        "{} at {place:?} is answered with {verdict:?}",
                        line.text()
                    ));
                }
            }
        }
        Ok(numbers)
    }
}
