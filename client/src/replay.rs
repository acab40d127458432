//! Sends dead letters again.
//!
//! Every replay makes the same event of a letter, with the same id and the same time. So deduplication counts the
//! letter once, also if replays run side by side. A letter is not sent if the stream has an event with its key.

mod candidates;
pub(crate) mod marks;

use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use cortado_protocol::JobId;
use cortado_protocol::stream::{Place, StreamRequest, StreamResponse};
use cortado_report::text_of;
use cortado_sdk::letters::is_of_invalid;
use cortado_sdk::publisher::{Events, Line, Live, LiveOptions, Naming, now_ms};
use cortado_sdk::requests::ask_stream;
use cortado_sdk::upload::PublisherPort;
use cortado_stream::{Claimed, StreamPlan, is_timed_by_arrival, tag, valid_event};
use serde::Serialize;
use serde_json::{Map, Value};

use self::candidates::{Candidate, Candidates};
use self::marks::{Marks, REPLAY};
use crate::letters::Letter;
use crate::publish::outcome::Run;
use crate::{Cluster, Error, Observer, history, stream};

/// Most letters that are sent without a look for new corrections.
const AT_ONCE: usize = 1_024;

/// What became of some dead letters.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Replayed {
    /// Events that were tried again. Some of them are still not valid, or are too late.
    pub(crate) replayed: u64,
    pub(crate) dead: u64,
    pub(crate) too_late: u64,
    /// Events that an earlier replay has sent.
    pub(crate) replayed_before: u64,
    /// Events whose keys other events have.
    pub(crate) superseded: u64,
    /// Replayed events whose keys other events got while they were sent.
    pub(crate) contested: u64,
    /// Rows that go to their webhooks again.
    pub(crate) rows: u64,
    /// Events and rows that are older than the retention.
    pub(crate) gone: u64,
}

/// One replay.
pub(crate) struct Replay<'r> {
    pub(crate) cluster: &'r Arc<Cluster>,
    pub(crate) job: JobId,
    /// A new name that begins with [`REPLAY`].
    pub(crate) publisher: &'r str,
    pub(crate) observer: &'r dyn Observer,
}

impl Replay<'_> {
    /// Replays the dead letters with these rows. Conflicts and late events stay what they are.
    pub(crate) async fn run(&self, rows: &[Map<String, Value>]) -> Result<Replayed, Error> {
        let Self { cluster, job, .. } = *self;
        let (mut counts, mut letters) = (Replayed::default(), Vec::new());
        for row in rows {
            if let Some(place) = row.get("webhook").and(Place::from_text(text_of(row, "dead_id"))) {
                match ask_stream(&**cluster, job, StreamRequest::Deliver(place)).await {
                    Ok((StreamResponse::Sending, _)) => counts.rows += 1,
                    Ok(_) => return Err(Error::unexpected()),
                    Err(Error::NotFound(_)) => counts.gone += 1,
                    Err(error) => return Err(error),
                }
            // The dead letter of a replay is also listed at its first place.
            } else if is_of_invalid(row) && !text_of(row, "publisher").starts_with(REPLAY) {
                match Letter::fetch(cluster, job, row).await? {
                    Some(letter) => letters.push(letter),
                    None => counts.gone += 1,
                }
            }
        }
        if letters.is_empty() {
            return Ok(counts);
        }
        letters.sort_unstable_by_key(|letter| (letter.sent_at_ms, letter.place));
        let plan = history::plan(cluster, job).await?;
        let mut candidates = self.validate(&plan, &letters, &mut counts).await?;
        candidates.search(cluster, job).await?;
        self.send(&plan, &mut candidates, &mut counts).await?;
        counts.superseded = candidates.superseded() - counts.contested;
        counts.replayed = letters.len() as u64 - counts.replayed_before - counts.superseded;
        Ok(counts)
    }

    /// The letters that may count now. The others are only counted: sending them would add dead letters.
    async fn validate<'p>(
        &self,
        plan: &'p StreamPlan,
        letters: &[Letter],
        counts: &mut Replayed,
    ) -> Result<Candidates<'p>, Error> {
        let Self { cluster, job, .. } = *self;
        let schemas = stream::schema_set(cluster, job, plan).await?;
        let marks = Marks::read(cluster, job, plan).await?;
        let retired_ms = stream::status(cluster.as_ref(), job).await?.retired_ms();
        let mut candidates = Candidates::new(plan);
        for letter in letters {
            let line = match plan.id_fields() {
                [] => Bytes::from([tag(letter.tag).as_bytes(), &letter.raw].concat()),
                _ => letter.raw.clone(),
            };
            let is_dated = is_timed_by_arrival(plan, &letter.raw);
            let sent_at_ms = if is_dated { letter.sent_at_ms } else { now_ms() };
            match valid_event(plan, &schemas, sent_at_ms, &line) {
                _ if marks.has(letter) => counts.replayed_before += 1,
                None => counts.dead += 1,
                Some(event) if Some(event.at_ms) < retired_ms => counts.too_late += 1,
                Some(event) => candidates.add(line, event, letter.has_bad_time, is_dated),
            }
        }
        Ok(candidates)
    }

    /// Sends the candidates, each with the time of its first arrival. Corrections may arrive meanwhile, so up to half of
    /// the time goes to further searches.
    async fn send(
        &self,
        plan: &StreamPlan,
        candidates: &mut Candidates<'_>,
        counts: &mut Replayed,
    ) -> Result<(), Error> {
        let Self { cluster, job, publisher, observer } = *self;
        let (all, mut sent, mut search_at) = (candidates.sorted(), Vec::new(), Instant::now());
        if all.is_empty() {
            return Ok(());
        }
        let run = Run::begin(cluster, job, publisher).await?;
        let (name, naming) = (publisher.to_owned(), Naming::Exact);
        let options = LiveOptions { name, naming, backfill: true, disorder_ms: 0 };
        let mut live =
            Live::new(PublisherPort::new(cluster.clone(), job, observer), plan.clone(), options);
        let date_of = |candidate: &Candidate| candidate.is_dated.then_some(candidate.at_ms);
        for some in all
            .chunk_by(|a, b| date_of(a) == date_of(b))
            .flat_map(|same_date| same_date.chunks(AT_ONCE))
        {
            let now = Instant::now();
            if now >= search_at {
                candidates.search(cluster, job).await?;
                search_at = now + 2 * now.elapsed();
            }
            let mut batches = Vec::new();
            for candidate in some.iter().filter(|candidate| !candidates.is_superseded(candidate)) {
                let claimed = Some(Claimed::At(candidate.at_ms));
                Events::push_to(&mut batches, Line { text: &candidate.line, claimed });
                sent.push(candidate);
            }
            for events in &batches {
                live.send_dated(events, date_of(&some[0])).await?;
            }
        }
        live.end().await?;
        counts.too_late += run.too_late(sent.len() as u64).await?.events;
        candidates.search(cluster, job).await?;
        counts.contested =
            sent.iter().filter(|candidate| candidates.is_superseded(candidate)).count() as u64;
        Ok(())
    }
}
