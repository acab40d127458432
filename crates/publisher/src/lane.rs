//! The publisher of one SQL statement. [`cortado_stream::statement`] describes its batches.
//!
//! A lane has one open generation at a time. So lane 0, which all corrections share, is their lock: a correction opens
//! it before it reads the events that it changes.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::Edge;
use cortado_protocol::client::{ClientError, ErrorKind};
use cortado_protocol::stream::{Publisher, StreamRequest, StreamStatus};
use cortado_stream::statement::Record;
use tokio::time::{Instant, sleep, timeout};

use crate::generation::{await_seal, next, of_name};
use crate::header::{Stamp, now_ms};
use crate::port::{Outcome, PAUSE, Port, status};

/// Time between two signs of life. The coordinator takes a silent statement back.
const HEARTBEAT: Duration = Duration::from_secs(3);
/// How long a statement waits for the others of its lanes.
const WAIT: Duration = Duration::from_secs(120);

/// An open generation of a lane. Nothing of it counts unless it is committed.
pub struct Lane<P> {
    port: P,
    publisher: Publisher,
    /// The number of the next batch.
    number: u64,
    /// The status of the stream, from which on no more windows are retired.
    pub status: StreamStatus,
}

impl<P: Port> Lane<P> {
    /// Opens a free one of some lanes. `nonce` tells it from a statement that begins in the same millisecond.
    ///
    /// # Errors
    /// [`ErrorKind::Unavailable`] if other statements keep the lanes; those of the port.
    pub async fn open(port: P, lanes: Range<u64>, nonce: u64) -> Result<Self, ClientError> {
        let deadline = Instant::now() + WAIT;
        let mut lane =
            Self { status: status(&port).await?, port, publisher: Publisher::default(), number: 1 };
        loop {
            let is_free = |name: &String| rivals(&lane.status, name, None).next().is_none();
            let turn = nonce as usize % lanes.clone().count().max(1);
            let names = lanes.clone().skip(turn).chain(lanes.clone()).map(Edge::name_of_lane);
            if let Some(name) = names.into_iter().find(is_free) {
                lane.publisher = Publisher { skip: nonce, ..next(&lane.status, &name, true)? };
                if lane.try_open().await? {
                    return Ok(lane);
                }
            }
            if Instant::now() >= deadline {
                let message =
                    "other statements keep changing the stream; nothing was stored, so try again";
                return Err(ClientError::new(ErrorKind::Unavailable, message));
            }
            sleep(PAUSE / 4).await;
            lane.status = status(&lane.port).await?;
        }
    }

    async fn try_open(&mut self) -> Result<bool, ClientError> {
        let refusal = self.port.ask(StreamRequest::Open(self.publisher.clone())).await.err();
        // The status says whether a request without an answer has arrived.
        self.status = status(&self.port).await?;
        if self.status.publishers.iter().all(|of| of.publisher != self.publisher) {
            let is_overtaken =
                self.status.next_generation(&self.publisher.name) != self.publisher.generation;
            let is_lasting = |error: &ClientError| {
                !is_overtaken
                    && !matches!(error.kind, ErrorKind::Unavailable | ErrorKind::Conflict)
                    && !error.message.contains(&self.publisher.name)
            };
            return refusal.filter(is_lasting).map_or(Ok(false), Err);
        }
        // Two coordinators may each have opened one.
        let is_alone =
            rivals(&self.status, &self.publisher.name, Some(&self.publisher)).next().is_none();
        if !is_alone {
            self.end(Bytes::new(), i64::MIN).await?;
        }
        Ok(is_alone)
    }

    /// Its edge.
    pub fn edge(&self) -> Edge {
        self.publisher.edge()
    }

    /// The schema set that its events are checked with.
    pub const fn schema_set(&self) -> u32 {
        self.publisher.schema_set
    }

    /// Keeps it open while other work is done.
    pub async fn during<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = std::pin::pin!(work);
        loop {
            if let Ok(done) = timeout(HEARTBEAT, &mut work).await {
                return done;
            }
            // The commit finds out whether it is still open.
            if self.send(Bytes::new()).await.is_err() {
                return work.await;
            }
        }
    }

    /// Sends lines. Returns `false` if the statement was taken back.
    ///
    /// # Errors
    /// [`ErrorKind::BadInput`] if a line is not valid; those of the port.
    pub async fn send(&mut self, payload: Bytes) -> Result<bool, ClientError> {
        let is_open = self.batch(self.number, false, payload, i64::MIN).await?;
        self.number += 1;
        Ok(is_open)
    }

    /// Makes all lines count. Returns `false` if the statement was taken back before.
    ///
    /// # Errors
    /// Those of the port. Then it is not known whether they count.
    pub async fn commit(mut self, record: &Record, newest_ms: i64) -> Result<bool, ClientError> {
        self.end(record.encode().into(), newest_ms).await
    }

    /// Frees the lane of a statement that has sent no lines. Otherwise the coordinator does that soon.
    pub async fn abandon(mut self) {
        let _ = timeout(HEARTBEAT, self.end(Bytes::new(), i64::MIN)).await;
    }

    async fn end(&mut self, record: Bytes, newest_ms: i64) -> Result<bool, ClientError> {
        if !self.batch(self.number, true, Bytes::new(), i64::MAX).await? {
            return Ok(false);
        }
        if self.batch(0, false, record, newest_ms).await? {
            return Ok(true);
        }
        let (seal, status) = await_seal(&self.port, &self.publisher, 0).await?;
        match seal.filter(|_| status.publishers.iter().any(|of| of.publisher == self.publisher)) {
            Some(seal) => Ok(seal.end > 0),
            None => Err(ClientError::new(
                ErrorKind::Unavailable,
                "the stream no longer knows the statement; see its output audit.statements",
            )),
        }
    }

    async fn batch(
        &self,
        number: u64,
        last: bool,
        payload: Bytes,
        low_watermark_ms: i64,
    ) -> Result<bool, ClientError> {
        let stamp = Stamp {
            number,
            schema_set: self.schema_set(),
            low_watermark_ms,
            sent_at_ms: now_ms(),
            last,
        };
        match self
            .port
            .send(stamp.header(self.port.job(), &self.publisher, &payload), payload)
            .await?
        {
            Outcome::Durable { rejected: 0 } => Ok(true),
            Outcome::Durable { .. } => Err(ClientError::new(
                ErrorKind::BadInput,
                "a node has refused an event, so nothing was stored",
            )),
            Outcome::Closed => Ok(false),
            Outcome::Held(reason) => {
                Err(ClientError::new(ErrorKind::Conflict, format!("{reason}; nothing was stored")))
            }
        }
    }
}

/// The generations of a lane that are open or newer, beside a statement's own.
fn rivals<'s>(
    status: &'s StreamStatus,
    name: &str,
    own: Option<&'s Publisher>,
) -> impl Iterator<Item = &'s Publisher> {
    let is_newer = move |of: &Publisher| own.is_some_and(|own| of.generation > own.generation);
    let open =
        of_name(status, name).into_iter().filter(move |of| !of.ended || is_newer(&of.publisher));
    open.map(|of| &of.publisher).filter(move |of| Some(*of) != own)
}
