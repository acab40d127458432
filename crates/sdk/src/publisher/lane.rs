//! The publisher of one SQL statement. [`cortado_stream::statement`] describes its batches.
//!
//! A lane has one open generation at a time. So lane 0, which all corrections share, is their lock: a correction opens
//! it before it reads the events that it changes.
//!
//! No number gets two contents. A lane sends nothing before W disks have its opening, since two sides of a partition may
//! choose the same generation. And it sends no further batch after one whose outcome it does not know.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::Edge;
use cortado_protocol::client::{ClientError, ErrorKind};
use cortado_protocol::stream::{Publisher, StreamRequest, StreamStatus};
use cortado_stream::statement::{Record, WITHDRAWAL};
use tokio::time::{Instant, sleep, timeout};

use crate::publisher::generation::{await_seal, next, of_name};
use crate::publisher::header::{Stamp, now_ms};
use crate::publisher::port::{Outcome, PAUSE, Port, status};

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
    /// Whether it may have sent lines.
    has_lines: bool,
    /// Why a batch has failed, if one has.
    failure: Option<ClientError>,
}

/// The means to free a lane whose statement was dropped before its commit began.
pub struct Withdrawal<P> {
    port: P,
    publisher: Publisher,
}

impl<P: Port> Withdrawal<P> {
    /// Frees the lane. If that fails, the coordinator does it soon.
    pub async fn send(self) {
        withdraw(&self.port, &self.publisher).await;
    }
}

impl<P: Port> Lane<P> {
    /// Opens a free one of some lanes. `nonce` tells it from a statement that begins in the same millisecond.
    ///
    /// # Errors
    /// [`ErrorKind::Unavailable`] if other statements keep the lanes; those of the port.
    pub async fn open(port: P, lanes: Range<u64>, nonce: u64) -> Result<Self, ClientError> {
        let deadline = Instant::now() + WAIT;
        loop {
            let status = status(&port).await?;
            let is_free = |name: &String| rivals(&status, name, None).next().is_none();
            let turn = nonce as usize % lanes.clone().count().max(1);
            let names = lanes.clone().skip(turn).chain(lanes.clone()).map(Edge::name_of_lane);
            if let Some(name) = names.into_iter().find(is_free) {
                let publisher = Publisher { skip: nonce, ..next(&status, &name, true)? };
                if try_open(&port, &publisher).await? {
                    return Ok(Self {
                        port,
                        publisher,
                        number: 1,
                        has_lines: false,
                        failure: None,
                    });
                }
            }
            if Instant::now() >= deadline {
                let message =
                    "other statements keep changing the stream; nothing was stored, so try again";
                return Err(ClientError::unavailable(message));
            }
            sleep(PAUSE / 4).await;
        }
    }

    /// What frees it if it is dropped. That must not be used once [`Lane::commit`] or [`Lane::abandon`] has begun.
    pub fn withdrawal(&self) -> Withdrawal<P>
    where
        P: Clone,
    {
        Withdrawal { port: self.port.clone(), publisher: self.publisher.clone() }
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
    /// [`ErrorKind::BadInput`] if a line is not valid; those of the port. Then the lane can only be abandoned.
    pub async fn send(&mut self, payload: Bytes) -> Result<bool, ClientError> {
        self.has_lines |= !payload.is_empty();
        let is_open = self.batch(self.number, false, payload, i64::MIN).await;
        (self.number, self.failure) = (self.number + 1, is_open.clone().err());
        is_open
    }

    /// Makes all lines count. Returns `false` if the statement was taken back before.
    ///
    /// # Errors
    /// Those of the port. Then it is not known whether they count.
    pub async fn commit(mut self, record: &Record, newest_ms: i64) -> Result<bool, ClientError> {
        self.end(record.encode().into(), newest_ms).await
    }

    /// Frees the lane, and lets no line count. If that fails, the coordinator does it soon.
    pub async fn abandon(mut self) {
        if self.has_lines || self.failure.is_some() {
            withdraw(&self.port, &self.publisher).await;
        } else {
            // An empty statement needs no seal.
            let _ = timeout(HEARTBEAT, self.end(Bytes::new(), i64::MIN)).await;
        }
    }

    async fn end(&mut self, record: Bytes, newest_ms: i64) -> Result<bool, ClientError> {
        if !self.batch(self.number, true, Bytes::new(), i64::MAX).await? {
            return Ok(false);
        }
        if self.batch(0, false, record, newest_ms).await? {
            return Ok(true);
        }
        let (seal, status) = await_seal(&self.port, &self.publisher, 0).await?;
        let is_listed = status.publishers.iter().any(|listed| listed.publisher == self.publisher);
        match seal.filter(|_| is_listed) {
            Some(seal) => Ok(seal.end > 0),
            None => Err(ClientError::unavailable(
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
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        let (schema_set, sent_at_ms) = (self.schema_set(), now_ms());
        let stamp = Stamp { number, schema_set, low_watermark_ms, sent_at_ms, last };
        let header = stamp.header(self.port.job(), &self.publisher, &payload);
        match self.port.send(header, payload).await? {
            Outcome::Durable { rejected: 0 } => Ok(true),
            Outcome::Durable { .. } => {
                Err(ClientError::bad_input("a node has refused an event, so nothing was stored"))
            }
            Outcome::Closed => Ok(false),
            // An earlier attempt may have stored the commit, and lost its answer.
            Outcome::Held(reason) if number == 0 => Err(ClientError::unavailable(reason)),
            Outcome::Held(reason) => {
                Err(ClientError::conflict(format!("{reason}; nothing was stored")))
            }
        }
    }
}

/// Opens a generation; `false` if another statement has it, or has the lane.
async fn try_open(port: &impl Port, publisher: &Publisher) -> Result<bool, ClientError> {
    let deadline = Instant::now() + port.patience();
    loop {
        let answer = port.ask(StreamRequest::Open(publisher.clone())).await;
        let status = status(port).await?;
        let is_listed =
            status.publishers.iter().any(|listed| listed.publisher == *publisher && !listed.ended);
        // The outbox may have opened at the same moment. Each side looks for the other once its own entry is stored.
        let is_alone = rivals(&status, &publisher.name, Some(publisher)).next().is_none()
            && !status.publishers.iter().any(|listed| listed.publisher.edge().is_outbox());
        match answer {
            // Two coordinators may each have opened one.
            Ok(_) if is_listed && is_alone => return Ok(true),
            Ok(_) => {
                withdraw(port, publisher).await;
                return Ok(false);
            }
            // Another statement has the generation on some disk, even if the coordinator lists this one.
            Err(refusal) if refusal.kind == ErrorKind::Conflict => return Ok(false),
            // The coordinator lists what its own disk has. Only an answer says that W disks have it.
            Err(_) if is_listed && Instant::now() < deadline => sleep(PAUSE).await,
            Err(refusal) => {
                let is_overtaken = status.next_generation(&publisher.name) != publisher.generation;
                let may_pass = is_overtaken || refusal.kind == ErrorKind::Unavailable;
                return if may_pass && !is_listed { Ok(false) } else { Err(refusal) };
            }
        }
    }
}

async fn withdraw(port: &impl Port, publisher: &Publisher) {
    let header = Stamp::last(WITHDRAWAL, publisher.schema_set).header(port.job(), publisher, b"");
    let _ = timeout(HEARTBEAT, port.send(header, Bytes::new())).await;
}

/// The generations of a lane that are open or newer, beside a statement's own.
fn rivals<'s>(
    status: &'s StreamStatus,
    name: &str,
    own: Option<&'s Publisher>,
) -> impl Iterator<Item = &'s Publisher> {
    let is_newer =
        move |other: &Publisher| own.is_some_and(|own| other.generation > own.generation);
    let open = of_name(status, name)
        .into_iter()
        .filter(move |listed| !listed.ended || is_newer(&listed.publisher));
    open.map(|listed| &listed.publisher).filter(move |other| Some(*other) != own)
}

#[cfg(test)]
mod tests;
