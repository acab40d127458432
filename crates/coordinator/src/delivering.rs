//! Webhooks: sends the rows of outputs in the order in which they were published, a few at a time. The
//! positions are written down in output batches, so another coordinator continues from there. Each row is
//! delivered at least once, or becomes a dead letter. A row that fails does not hold up the later ones.

use std::sync::Arc;
use std::time::Duration;

use cortado_core::coordinator::{
    Facts, Outbox, Purpose, RowsWanted, StreamLog, StreamOutput, StreamTask,
};
use cortado_core::task::{Task, TaskOutput};
use cortado_core::{Effect, NotTaken, Target};
use cortado_protocol::client::{ClientError, ClientResponse, ErrorKind};
use cortado_protocol::job::JobEntry;
use cortado_protocol::rights::Caller;
use cortado_protocol::stream::{Place, Row, StreamResponse};
use cortado_protocol::{Coverage, Edge, JobId, Rules, content_hash};
use cortado_stream::{OutputBatch, Webhook};

use super::deliveries::{Deliveries, Delivery, DeliveryError, Sending};
use super::state::webhooks;
use super::stream::{Step, Stream};
use super::{Streams, reading, requests};

/// Rows that are sent to a webhook at the same time.
const AT_ONCE: usize = 16;
/// Most time between two writes of the positions.
const SAVE_EVERY: Duration = Duration::from_secs(1);
/// Time after which an attempt without an answer is given up, whatever the shell reports later.
const PATIENCE: Duration = Duration::from_secs(60);
/// Most dead letters in one batch. While so many wait, no more rows are read.
const LETTERS: usize = 1_024;
/// Longest pause that a receiver can ask for.
const LONGEST_PAUSE: Duration = Duration::from_secs(3_600);
/// Longest pause between attempts once the stream is cancelled.
const HALTED_PAUSE: Duration = Duration::from_secs(1);
/// A cancelled stream gives a webhook up when one row has failed so often.
const HALTED_ATTEMPTS: u32 = 4;

impl Stream {
    /// The entry with a seed, if a webhook waits for one.
    pub(super) fn missing_seed(&self, facts: &Facts, job: JobId) -> Option<JobEntry> {
        let log = facts.jobs[job].stream();
        (log.seeds.is_empty() && webhooks(log, &self.plan).any(Webhook::needs_seed))
            .then(|| JobEntry::WebhookSeed(Webhook::seed(&facts.config.streams.entropy, job)))
    }

    /// The secret of an output's webhook, once it is durable. One that a user has named is not returned.
    pub(super) fn secret_of(&self, log: &StreamLog, output: &str) -> Result<String, ClientError> {
        let Some(webhook) = webhooks(log, &self.plan).find(|webhook| webhook.output == output)
        else {
            let message = format!("no webhook of the stream gets rows of '{output}'");
            return Err(ClientError::not_found(message));
        };
        if !webhook.needs_seed() {
            return Err(ClientError::bad_input(format!(
                "the webhook of '{output}' is signed with the 'secret' of its options, which is not shown again"
            )));
        }
        let seed = log.seeds.first().filter(|_| !matches!(self.step, Step::Record { .. }));
        seed.map(|seed| webhook.secret_of(seed))
            .ok_or_else(|| ClientError::unavailable("the webhook's secret is being stored"))
    }

    /// Begins and ends deliveries, so that each webhook of the plan and of the views has one.
    fn follow_webhooks(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let views = &facts.jobs[job].stream().views;
        self.deliveries.all.retain_mut(|delivery| {
            let Some(view) = delivery.view else { return true };
            match views.get(view).map(|view| (&view.webhook, view.version)) {
                Some((Some(webhook), version)) if version != delivery.version => {
                    (delivery.webhook, delivery.version) = (Arc::new(webhook.clone()), version);
                    (delivery.is_gone, delivery.paused_until, delivery.error) = Default::default();
                    true
                }
                Some((webhook, _)) => webhook.is_some(),
                None => !views.is_gone(view),
            }
        });
        let is_added =
            |view| self.state.manifest().is_some_and(|manifest| manifest.trees.contains_key(&view));
        let added = views.current().filter(|view| is_added(view.id));
        let of_views = added.filter_map(|view| Some((view.webhook.as_ref()?, Some(view.id))));
        let of_plan = self.plan.webhooks().iter().map(|webhook| (webhook, None));
        for (webhook, view) in of_plan.chain(of_views) {
            if self.deliveries.all.iter().all(|delivery| delivery.webhook.output != webhook.output)
                && self.is_settled_here(facts, job)
            {
                let done = self.state.delivered(&webhook.output);
                let delivery = Delivery::new(out.fresh_id(), Arc::new(webhook.clone()), view, done);
                self.deliveries.all.push(delivery);
                self.deliveries.saved_at = facts.now;
            }
        }
    }

    /// Continues all deliveries.
    pub(super) fn deliver(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        self.follow_webhooks(facts, out, job);
        if self.deliveries.all.is_empty()
            || !self.is_settled_here(facts, job)
            || self.is_suspended()
        {
            return;
        }
        let (log, brief) = (facts.jobs[job].stream(), facts.jobs[job].brief.as_ref());
        let is_admins =
            brief.is_some_and(|brief| Caller::is_admins_stream(brief.owner(), brief.plan_name()));
        // A stream that is made again repeats cuts and places. Earlier streams keep the ids that receivers know.
        let names_stream = brief.is_some_and(|brief| brief.rules > Rules::V2);
        let (is_halted, is_paused) = (log.is_halted, log.is_paused());
        for place in 0..self.deliveries.all.len() {
            let Deliveries { all, letters, .. } = &mut self.deliveries;
            let delivery = &mut all[place];
            if let Some((past, floor)) = self.state.last_checkpoint().and_then(|last| last.past()) {
                delivery.done.advance(past, floor, 0);
                delivery.ahead.advance(past, floor, 0);
            }
            if is_paused {
                (delivery.error, delivery.is_gone) = (Some(DeliveryError::Paused), is_halted);
            } else {
                delivery.error.take_if(|error| matches!(error, DeliveryError::Paused));
            }
            if is_halted {
                let latest = facts.now + HALTED_PAUSE;
                delivery.paused_until = delivery.paused_until.min(latest);
                delivery.rows.iter_mut().for_each(|sending| sending.due = sending.due.min(latest));
            }
            if delivery.is_gone {
                let open: Vec<_> =
                    (0..delivery.rows.len()).filter(|at| !delivery.rows[*at].is_over).collect();
                letters.extend(open.into_iter().map(|at| delivery.give_up(at)));
            }
            delivery.advance();
            let seeds = Vec::from_iter(log.seeds.iter().copied());
            let is_signed = !(seeds.is_empty() && delivery.webhook.needs_seed());
            let target = Target { webhook: Arc::clone(&delivery.webhook), seeds, is_admins };
            if !is_paused && is_signed {
                send_due(facts, out, (job, &target), names_stream, delivery);
            }
            if !delivery.is_reading && delivery.has_room() && letters.len() < LETTERS {
                let (number, after) = (delivery.number, delivery.ahead.clone());
                let wanted = RowsWanted {
                    is_delivery: true,
                    ..requests::rows(facts, (job, target.webhook.output.clone()), after, Some(self))
                };
                // Missing output batches are fetched first.
                if wanted.parts.is_some() || wanted.runs.iter().any(|run| !run.entries.is_empty()) {
                    self.deliveries.all[place].is_reading = true;
                    let task = Task::Stream(job, StreamTask::Rows(Box::new(wanted)));
                    out.run(task, Purpose::Deliver(job, number));
                }
            }
        }
    }

    /// Writes down the positions, from time to time and at the end, and dead letters at once. Returns whether
    /// it writes.
    pub(super) fn save_deliveries(&mut self, facts: &Facts, job: JobId, is_end: bool) -> bool {
        let Deliveries { all, letters, saved_at } = &mut self.deliveries;
        let is_news = all.iter().any(|delivery| delivery.is_news);
        let is_due = is_end || facts.now >= *saved_at + SAVE_EVERY;
        if letters.is_empty() && !(is_news && is_due) {
            return false;
        }
        *saved_at = facts.now;
        let mut batch = OutputBatch::new(self.state.cut(), self.state.until_ms());
        batch.rows = letters.drain(..letters.len().min(LETTERS)).collect();
        // Until a row's dead letter is written down, the next coordinator has to deliver the row.
        if letters.is_empty() {
            all.iter_mut().for_each(|delivery| delivery.is_news = false);
            batch.delivered = self.deliveries.done();
        }
        self.write_batch(facts, job, batch);
        true
    }

    /// Output batches that have to be delivered and are missing here, because the disk was full when they
    /// were published.
    pub(super) fn missing_rows(&self, facts: &Facts, job: JobId) -> Vec<(Edge, Coverage)> {
        let unread =
            self.deliveries.all.iter().flat_map(|delivery| delivery.unread(&self.state.outputs));
        unread.filter_map(|unread| reading::lacks(facts, job, unread)).collect()
    }

    /// A checkpoint contains the positions, even if no row was delivered for long: no later batch may
    /// contain them. A position behind a dead letter waits until that is written down.
    pub(super) fn note_deliveries(&mut self) {
        if self.deliveries.letters.is_empty() {
            self.state.take_delivered(&self.deliveries.done());
        }
    }
}

impl Streams {
    /// Rows for a delivery were read.
    pub(crate) fn on_delivery_rows(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (job, number): (JobId, u64),
        output: TaskOutput,
    ) {
        let Some(stream) = self.all.get_mut(&job) else { return };
        let mut all = stream.deliveries.all.iter_mut();
        let Some(delivery) = all.find(|delivery| delivery.number == number) else { return };
        delivery.is_reading = false;
        // If the rows can't be read, their records count as missing, and are fetched.
        if let TaskOutput::Stream(StreamOutput::Rows { rows, cursor, gone, .. }) = output {
            if gone > 0 {
                let output = &delivery.webhook.output;
                tracing::warn!(%job, output, gone, "batches of rows were retired before delivery");
                delivery.error = Some(DeliveryError::Retired(gone));
            }
            delivery.pieces.add(rows, &cursor);
            delivery.pieces.take().into_iter().for_each(|row| delivery.push(row, false));
            // Without an advance, the next tick asks again.
            if !delivery.ahead.reaches(&cursor) {
                delivery.ahead.join(&cursor);
                stream.deliver(facts, out, job);
            }
        }
    }

    /// A row was read that a client wants to have delivered again. Returns the answer.
    pub(crate) fn on_row_again(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        read: TaskOutput,
    ) -> ClientResponse {
        let TaskOutput::Stream(StreamOutput::Row(place, Some(row))) = read else {
            return ClientResponse::error(ErrorKind::NotFound, "there is no such row");
        };
        if let Some(stream) = self.all.get_mut(&job)
            && let Some(delivery) =
                stream.deliveries.all.iter_mut().find(|known| known.webhook.output == row.output)
        {
            let Place { edge, batch, position } = place;
            delivery.is_gone = false;
            delivery.push(Row { edge, batch, row: position, json: row.json }, true);
            stream.deliver(facts, out, job);
            return ClientResponse::Stream(StreamResponse::Sending);
        }
        let message = format!("no webhook of the stream gets rows of '{}'", row.output);
        ClientResponse::error(ErrorKind::NotFound, message)
    }

    /// An attempt to deliver a row has ended.
    pub(crate) fn on_delivered(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (job, ticket): (JobId, u64),
        result: Result<(), NotTaken>,
    ) {
        let Some(stream) = self.all.get_mut(&job) else { return };
        let Deliveries { all, letters, .. } = &mut stream.deliveries;
        let is_halted = facts.jobs.get(job).is_some_and(|log| log.stream().is_halted);
        let is_attempt = |sending: &Sending| {
            !sending.is_over && sending.attempt.is_some_and(|(number, _)| number == ticket)
        };
        for delivery in all {
            let Some(at) = delivery.rows.iter().position(is_attempt) else { continue };
            let sending = &mut delivery.rows[at];
            sending.attempt = None;
            let Err(NotTaken { why, pause, is_gone }) = result.clone() else {
                sending.is_over = true;
                delivery.delivered += 1;
                delivery.error.take_if(|_| !delivery.is_gone);
                continue;
            };
            sending.failed += 1;
            sending.due = facts.now + pause_after(&delivery.webhook, sending.failed, ticket);
            let failing_for =
                facts.now.saturating_sub(*sending.failing_since.get_or_insert(facts.now));
            let is_last = delivery.webhook.gives_up(sending.failed, failing_for);
            let is_gone = is_gone || is_halted && sending.failed >= HALTED_ATTEMPTS;
            let paused_until = facts.now + pause.unwrap_or_default().min(LONGEST_PAUSE);
            delivery.paused_until = delivery.paused_until.max(paused_until);
            if !delivery.is_gone {
                (delivery.error, delivery.is_gone) = (Some(DeliveryError::NotTaken(why)), is_gone);
            }
            if is_last {
                letters.push(delivery.give_up(at));
            }
        }
        stream.deliver(facts, out, job);
    }
}

/// Begins the attempts that are due. With `names_stream`, the id of each row begins with that of the stream.
fn send_due(
    &Facts { now, wall_ms, .. }: &Facts,
    out: &mut Outbox,
    (job, target): (JobId, &Target),
    names_stream: bool,
    delivery: &mut Delivery,
) {
    if now < delivery.paused_until {
        return;
    }
    let mut free = AT_ONCE;
    for sending in delivery.rows.iter_mut().filter(|sending| !sending.is_over) {
        sending.attempt.take_if(|(_, since)| now >= *since + PATIENCE);
        free = free.saturating_sub(usize::from(sending.attempt.is_some()));
    }
    let is_due = |sending: &&mut Sending| {
        !sending.is_over && sending.attempt.is_none() && now >= sending.due
    };
    for sending in delivery.rows.iter_mut().filter(is_due).take(free) {
        let (ticket, target) = (out.fresh_id(), target.clone());
        sending.attempt = Some((ticket, now));
        let key = if names_stream { format!("{job}/{}", sending.key) } else { sending.key.clone() };
        let body = sending.row.json.clone();
        out.effect(Effect::Deliver { ticket, job, target, key, body, unix_ms: wall_ms });
    }
}

/// The pause after so many failed attempts. It is up to a quarter longer, though never beyond the longest one, so that
/// rows that failed together do not return together.
fn pause_after(webhook: &Webhook, failed: u32, ticket: u64) -> Duration {
    let pause_ms = webhook.pause_ms(failed).unsigned_abs();
    let jitter_ms = content_hash(&ticket.to_le_bytes()) % (pause_ms / 4 + 1);
    Duration::from_millis((pause_ms + jitter_ms).min(webhook.longest_ms().unsigned_abs()))
}
