//! Posts of a producer, through the code that answers those of HTTP.

use std::sync::Arc;

use cortado_protocol::Rules;
use cortado_protocol::client::ClientError;
use cortado_sdk::publisher::{self, Events, Live, Offer, Port, Post, PostError, Posted, Verdict};
use cortado_sdk::terms;
use cortado_stream::StreamPlan;
use tokio::sync::oneshot;

use super::feed::Line;

/// What the sender of a request was told.
pub(super) struct Answer {
    pub(super) lines: Vec<Line>,
    /// Whether no valid event may be stored beside an invalid one.
    pub(super) is_all_or_none: bool,
    pub(super) verdict: Verdict,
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
