//! The deliveries of a stream's rows to webhooks.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use cortado_protocol::stream::{Cursor, Row, RowPages, WebhookStatus};
use cortado_protocol::view::ViewId;
use cortado_protocol::{Coverage, Edge};
use cortado_stream::{OutputRow, Webhook, failed_row, key_of, key_of_view};

/// Waiting rows beyond which no more are read ahead.
const AHEAD: usize = 128;
/// Bytes beyond which no more rows are read ahead.
const AHEAD_BYTES: usize = 4 << 20;

/// What keeps rows from a webhook.
#[derive(Debug, thiserror::Error)]
pub(super) enum DeliveryError {
    #[error("paused since the restore: `cortado events resume` lets it go on")]
    Paused,
    #[error("{0} batches of rows were retired before delivery")]
    Retired(u64),
    /// An attempt has failed, for this reason.
    #[error("{0}")]
    NotTaken(String),
}

/// A row that is to be delivered.
pub(super) struct Sending {
    pub(super) row: Row,
    pub(super) key: String,
    pub(super) failed: u32,
    /// When its first attempt failed.
    pub(super) failing_since: Option<Duration>,
    pub(super) due: Duration,
    /// The number of the current attempt, and when it began.
    pub(super) attempt: Option<(u64, Duration)>,
    pub(super) is_over: bool,
    /// Whether a client wants it delivered again.
    pub(super) is_repeat: bool,
}

/// The deliveries of one output to one webhook.
pub(super) struct Delivery {
    /// Tells it from the other deliveries that this node has had.
    pub(super) number: u64,
    pub(super) webhook: Arc<Webhook>,
    /// The view, if the output is one.
    pub(super) view: Option<ViewId>,
    /// The version of that view's options.
    pub(super) version: u32,
    /// All rows before this position are delivered, or dead letters.
    pub(super) done: Cursor,
    /// The rows that follow, up to `ahead`, without most of the finished ones.
    pub(super) rows: VecDeque<Sending>,
    pub(super) ahead: Cursor,
    /// The pieces of a long row that were read.
    pub(super) pieces: RowPages,
    pub(super) is_reading: bool,
    /// The receiver wants no request before this time.
    pub(super) paused_until: Duration,
    /// Whether the receiver wants no more requests: rows become dead letters at once.
    pub(super) is_gone: bool,
    /// Whether `done` has changed since it was written down.
    pub(super) is_news: bool,
    pub(super) delivered: u64,
    pub(super) failed: u64,
    pub(super) error: Option<DeliveryError>,
}

/// The deliveries of a stream.
#[derive(Default)]
pub(super) struct Deliveries {
    /// Those of the plan, then those of views; none until their positions are known.
    pub(super) all: Vec<Delivery>,
    pub(super) letters: Vec<OutputRow>,
    pub(super) saved_at: Duration,
}

impl Delivery {
    /// Deliveries from this position on.
    pub(super) fn new(
        number: u64,
        webhook: Arc<Webhook>,
        view: Option<ViewId>,
        done: Cursor,
    ) -> Self {
        let (rows, pieces, is_reading, paused_until, is_gone, delivered, failed, error) =
            Default::default();
        let (ahead, is_news) = (done.clone(), false);
        Self {
            number,
            webhook,
            view,
            version: 0,
            done,
            rows,
            ahead,
            pieces,
            is_reading,
            paused_until,
            is_gone,
            is_news,
            delivered,
            failed,
            error,
        }
    }

    /// Queues a row.
    pub(super) fn push(&mut self, row: Row, is_repeat: bool) {
        let key = match self.view {
            Some(_) => key_of_view(&row.json),
            None => key_of(&self.webhook.output, &row.json),
        };
        let (is_over, key, due) = (key.is_none(), key.unwrap_or_default(), Duration::ZERO);
        self.rows.push_back(Sending {
            row,
            key,
            failed: 0,
            failing_since: None,
            due,
            attempt: None,
            is_over,
            is_repeat,
        });
    }

    /// Whether more rows may be read.
    pub(super) fn has_room(&self) -> bool {
        let waiting = || self.rows.iter().filter(|sending| !sending.is_over);
        let bytes = waiting().map(|sending| sending.row.json.len());
        waiting().nth(AHEAD - 1).is_none() && bytes.sum::<usize>() < AHEAD_BYTES
    }

    /// The output batches that were not read yet.
    pub(super) fn unread(
        &self,
        outputs: &BTreeMap<Edge, u64>,
    ) -> impl Iterator<Item = (Edge, Coverage)> {
        let unread = |(edge, end): (&Edge, &u64)| {
            let read = self.ahead.of(*edge).0;
            (read < *end).then(|| (*edge, Coverage::range(read, *end)))
        };
        outputs.iter().filter_map(unread)
    }

    /// A row has failed for good: returns its dead letter.
    pub(super) fn give_up(&mut self, at: usize) -> OutputRow {
        let sending = &mut self.rows[at];
        sending.is_over = true;
        self.failed += 1;
        let error = self.error.as_ref().map(DeliveryError::to_string).unwrap_or_default();
        failed_row(&self.webhook, &sending.row, sending.failed, &error)
    }

    /// Removes finished rows from the front, and moves the position behind them.
    pub(super) fn advance(&mut self) {
        while let Some(first) = self.rows.front().filter(|first| first.is_over) {
            if !first.is_repeat {
                self.done.advance(first.row.edge, first.row.batch, first.row.row + 1);
                self.is_news = true;
            }
            self.rows.pop_front();
        }
        if self.rows.is_empty() && self.pieces.is_whole() {
            self.done.join(&self.ahead);
        }
        self.forget_finished();
    }

    /// A row may fail for days while later ones are taken. Of these, only the last position on each edge matters, so
    /// they take no room.
    fn forget_finished(&mut self) {
        let mut later_edges = BTreeSet::new();
        for at in (0..self.rows.len()).rev() {
            let sending = &mut self.rows[at];
            if !sending.is_over {
                later_edges.clear();
            } else if !sending.is_repeat && later_edges.insert(sending.row.edge) {
                sending.row.json = String::new();
            } else {
                self.rows.remove(at);
            }
        }
    }
}

impl Deliveries {
    /// Whether all of these output batches are delivered, and that is written down. `outputs` has the
    /// number of batches of each edge.
    pub(super) fn are_over(&self, outputs: &BTreeMap<Edge, u64>) -> bool {
        let is_idle = |delivery: &Delivery| {
            delivery.rows.is_empty() && !delivery.is_reading && !delivery.is_news
        };
        let is_over =
            |delivery: &Delivery| is_idle(delivery) && delivery.unread(outputs).next().is_none();
        self.letters.is_empty() && self.all.iter().all(is_over)
    }

    /// The positions, by output.
    pub(super) fn done(&self) -> Vec<(String, Cursor)> {
        let done = |delivery: &Delivery| (delivery.webhook.output.clone(), delivery.done.clone());
        self.all.iter().map(done).collect()
    }

    pub(super) fn status(&self) -> Vec<WebhookStatus> {
        let status = |delivery: &Delivery| WebhookStatus {
            output: delivery.webhook.output.clone(),
            webhook: delivery.webhook.shown(),
            delivered: delivery.delivered,
            failed: delivery.failed,
            waiting: delivery.rows.iter().filter(|sending| !sending.is_over).count() as u64,
            error: delivery.error.as_ref().map(DeliveryError::to_string),
        };
        self.all.iter().map(status).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_that_fails_keeps_the_position_and_leaves_room_for_any_number_of_later_rows() {
        let webhook = Arc::new(Webhook::of_view("v", "webhook = 'http://h'").unwrap());
        let mut delivery = Delivery::new(1, webhook, Some(ViewId(1)), Cursor::default());
        let edge = Edge::output("a".parse().unwrap(), 1);
        let json = r#"{"key":"k","cut":"c","revision":1}"#;
        let row = |batch| Row { edge, batch, row: 0, json: json.to_owned() };
        delivery.push(row(0), false);
        for batch in 1..=1_000 {
            assert!(delivery.has_room());
            delivery.push(row(batch), false);
            delivery.rows.back_mut().unwrap().is_over = true;
            delivery.advance();
        }
        assert_eq!((delivery.rows.len(), delivery.done.of(edge)), (2, (0, 0)));
        delivery.rows[0].is_over = true;
        delivery.advance();
        assert_eq!(delivery.done.of(edge), (1_000, 1));
    }
}
