//! Posts of a producer, through the code that answers those of HTTP, and the check of each answer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cortado_protocol::Rules;
use cortado_protocol::client::ClientError;
use cortado_protocol::stream::Place;
use cortado_sdk::publisher::{self, Events, Live, Offer, Port, Post, PostError, Posted, Verdict};
use cortado_sdk::terms;
use cortado_stream::StreamPlan;
use tokio::sync::oneshot;

use super::feed::Line;
use super::owner::StreamOwner;

/// What the sender of a request was told.
pub(super) struct Answer {
    lines: Vec<Line>,
    /// Whether no valid event may be stored beside an invalid one.
    is_all_or_none: bool,
    verdict: Verdict,
    /// Its publisher had learned beforehand that earlier events are retired.
    pub(super) retired_ms: Option<i64>,
}

/// The lines of a batch, and retries of an earlier one's event: with the time of this batch, and maybe another content.
pub(super) fn with_retries(lines: &[Line], earlier: &[Line], at_ms: i64) -> Vec<Line> {
    let retry = earlier.iter().find_map(|line| match *line {
        Line::Event { id, content, .. } => {
            Some(Line::Event { id, content: content + terms::random() % 2, at_ms })
        }
        _ => None,
    });
    lines.iter().cloned().chain(retry).collect()
}

/// Posts some lines as a few requests that share a batch. Returns the answers that name stored events.
pub(super) async fn post(
    live: &mut Live<impl Port>,
    plan: &StreamPlan,
    lines: &[Line],
) -> Result<Vec<Answer>, ClientError> {
    let (mut posts, mut waiting, mut answers) = (Vec::new(), Vec::new(), Vec::new());
    for lines in lines.chunks(1 + terms::random() as usize % lines.len().max(1)) {
        let mut events = Events::default();
        for text in lines.iter().map(Line::text) {
            events.push(publisher::Line::new(plan, Rules::NEWEST, text.as_bytes()));
        }
        let (kind, (answer, answered)) = (terms::random() % 6, oneshot::channel());
        let without_ids = Vec::from_iter((0..lines.len()).filter(|_| kind == 1));
        let offer = Offer { batches: Arc::new([events]), is_strict: kind == 0, without_ids };
        posts.push(Post { offer, answer });
        waiting.push((lines.to_vec(), kind < 2, answered));
    }
    let mut posts = posts.into_iter();
    let mut next = posts.next();
    while let Some(first) = next {
        next = live.serve(first, || posts.next()).await;
    }
    for (lines, is_all_or_none, answered) in waiting {
        let verdict = match answered.await.expect("each post is answered") {
            Ok(Posted::Stored(chosen)) => chosen.verdict(plan),
            Ok(Posted::Invalid(_)) => None,
            Err(PostError::Refused(error) | PostError::Unknown(error)) => return Err(error),
        };
        answers.extend(verdict.map(|verdict| Answer {
            lines,
            is_all_or_none,
            verdict,
            retired_ms: None,
        }));
    }
    Ok(answers)
}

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
