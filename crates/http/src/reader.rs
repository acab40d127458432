//! One reader of an output. It sends its own requests until it is up to date, and reads from the feed
//! from then on.

use std::collections::VecDeque;
use std::sync::Arc;

use cortado_protocol::JobId;
use cortado_protocol::client::ClientError;
use cortado_protocol::stream::{Cursor, Place};
use cortado_report::News;
use cortado_session::inside::Inside;
use tokio::sync::watch;

use crate::feed::{Feed, Item, Next, Sent, rows};

/// One client's position in an output of a stream.
pub(crate) struct Reader {
    inside: Inside,
    job: JobId,
    output: String,
    feed: Arc<Feed>,
    news: watch::Receiver<u64>,
    /// Its position, and the rows that it has read but not returned yet.
    cursor: Cursor,
    own: News,
    waiting: VecDeque<Item>,
    /// The number of the next row of the feed, once the reader is up to date.
    at: Option<u64>,
    ended: bool,
}

impl Reader {
    /// Reads an output after a cursor, or the rows that its feed has kept.
    pub(crate) fn new(
        inside: Inside,
        job: JobId,
        output: String,
        feed: Arc<Feed>,
        after: Option<Cursor>,
    ) -> Self {
        let at = after.is_none().then(|| feed.range().0);
        let cursor = after.unwrap_or_default();
        let news = feed.news();
        let own = News::after(cursor.clone());
        let waiting = VecDeque::new();
        Self { inside, job, output, feed, news, cursor, own, waiting, at, ended: false }
    }

    /// The next row or gap, as soon as there is one; `None` at the end of the stream.
    pub(crate) async fn next(&mut self) -> Option<Result<Item, ClientError>> {
        loop {
            if let Some(item) = self.waiting.pop_front() {
                return Some(Ok(item));
            }
            if self.ended {
                return None;
            }
            let Some(at) = self.at else {
                if let Err(error) = self.catch_up().await {
                    return Some(Err(error));
                }
                continue;
            };
            // Marks the changes as seen before reading them, so that none is missed.
            self.news.borrow_and_update();
            match self.feed.next(at) {
                Next::Item(Item::Row(row)) => {
                    self.at = Some(at + 1);
                    let Place { edge, batch, position } = row.place;
                    let is_known = self.cursor.of(edge) > (batch, position);
                    if let Some(cursor) = Cursor::from_text(&row.cursor) {
                        self.cursor.join(&cursor);
                    }
                    if !is_known {
                        return Some(Ok(Item::Row(row)));
                    }
                }
                Next::Item(Item::Gone(gap)) => {
                    self.at = Some(at + 1);
                    if gap.concerns(&self.cursor) {
                        return Some(Ok(Item::Gone(gap)));
                    }
                }
                Next::Later => {
                    // This reader owns the feed, which owns the sender.
                    let _ = self.news.changed().await;
                }
                Next::Dropped => {
                    self.at = None;
                    self.own = News::after(self.cursor.clone());
                }
                Next::Ended => return None,
            }
        }
    }

    /// Reads the next rows with a request of its own.
    async fn catch_up(&mut self) -> Result<(), ClientError> {
        let end = self.feed.range().1;
        let after = self.cursor.clone();
        let answer = rows(&self.inside, self.job, &self.output, after).await?;
        let gap = answer.gap().filter(|gap| gap.concerns(&self.cursor));
        self.waiting.extend(gap.map(Item::Gone));
        let lines = self.own.take(answer.rows, &answer.cursor);
        self.waiting.extend(lines.into_iter().map(|line| Item::Row(Arc::new(Sent::new(line)))));
        if answer.ended {
            self.ended = true;
        } else if answer.cursor == self.cursor {
            // Later rows are in the feed, behind those that it had before this answer.
            self.at = Some(end);
        }
        self.cursor = answer.cursor;
        Ok(())
    }
}
