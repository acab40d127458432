//! A publisher whose batches can't be made again. It sends them one at a time, so that no acknowledged batch is
//! behind a gap, whenever it dies. A batch whose outcome stays unknown costs the generation, and the next batch
//! opens another one.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::Rules;
use cortado_protocol::client::{ClientError, ErrorKind};
use cortado_protocol::stream::{Place, Publisher, StreamRequest, StreamStatus};
use cortado_stream::{SchemaSet, StreamPlan};
use tokio::time::Instant;
use tokio::time::timeout;

use crate::ambient::Reading;
use crate::publisher::events::{Events, Line};
use crate::publisher::generation::{NotOpened, Opened, await_seal, open_next, stopped};
use crate::publisher::header::{Stamp, now_ms};
use crate::publisher::port::{Outcome, Port, status_in};
use crate::publisher::schemas;
use crate::publisher::watermark::Watermark;
use crate::streams::Schemas;

/// Shortest and longest pause between two looks at the stream's status. In between, it is a tenth of the time
/// without batches.
const LOOKS: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(4));
/// How long batches wait for a look. They need no coordinator.
const LOOK_TIME: Duration = Duration::from_secs(1);
/// How long ending a generation may take before another name is tried.
const ENDING: Duration = Duration::from_secs(3);
/// Names that are tried.
const NAMES: u32 = 16;

/// The options of a [`Live`] publisher.
#[derive(Clone, Debug)]
pub struct LiveOptions {
    /// Its name.
    pub name: String,
    /// What it does if the earlier generation with that name can't be ended.
    pub naming: Naming,
    /// Whether it imports old data: windows do not wait for it.
    pub backfill: bool,
    /// How much older than earlier events an event may be, in milliseconds.
    pub disorder_ms: i64,
}

/// What a publisher does if its earlier generation can't be ended, because a part of a batch is on some disk. That
/// generation is sealed once it has been silent for long enough.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Naming {
    /// It fails.
    Exact,
    /// It goes on as `NAME~2`, `NAME~3` and so on.
    Numbered,
}

/// A batch that is durable.
#[derive(Clone)]
pub struct Stored {
    /// The name of the publisher that sent it.
    pub publisher: String,
    /// The place of its first line.
    pub place: Place,
    /// When it was sent, in milliseconds since the Unix epoch.
    pub sent_at_ms: i64,
    /// The schemas that its events were validated with.
    pub schemas: Arc<SchemaSet>,
    /// Whether all its events are known to be valid.
    pub is_all_valid: bool,
    /// Windows that end by this time were retired before it was sent.
    pub retired_ms: Option<i64>,
}

impl Stored {
    /// Whether a valid event of the batch came after its window was retired, and does not count.
    #[must_use]
    pub fn is_too_late(&self, plan: &StreamPlan, line: &Line<'_>) -> bool {
        self.retired_ms.is_some_and(|retired_ms| ends_by(plan, line, self.sent_at_ms, retired_ms))
    }
}

/// Whether the first window of an event ends by a time.
fn ends_by(plan: &StreamPlan, line: &Line<'_>, sent_at_ms: i64, time_ms: i64) -> bool {
    let at_ms = line.claimed.and_then(|claimed| claimed.in_batch(sent_at_ms));
    at_ms.is_some_and(|at_ms| plan.end_of((0, plan.window_start(at_ms))) <= time_ms)
}

/// A generation that takes batches.
struct Generation {
    publisher: Publisher,
    /// The number of the next batch.
    next: u64,
    set: u32,
    schemas: Arc<SchemaSet>,
}

/// Sends events that can be read only once, one batch at a time. Its futures may be dropped at any time.
pub struct Live<P> {
    port: P,
    plan: StreamPlan,
    options: LiveOptions,
    /// The plan with what `ALTER STREAM` has changed, as of the newest schema set that it knows.
    altered: StreamPlan,
    open: Option<Generation>,
    /// When its last generation was opened.
    opened_ms: i64,
    watermark: Watermark,
    /// Windows that end by this time are retired.
    retired_ms: Option<i64>,
    is_stopping: bool,
    sent_at: Instant,
    looked_at: Instant,
}

impl<P: Port> Live<P> {
    /// A publisher that is not open yet.
    pub fn new(port: P, plan: StreamPlan, options: LiveOptions) -> Self {
        Self {
            watermark: Watermark::new(plan.clone(), options.disorder_ms),
            altered: plan.clone(),
            port,
            plan,
            options,
            open: None,
            opened_ms: i64::MIN,
            retired_ms: None,
            is_stopping: false,
            sent_at: Instant::now(),
            looked_at: Instant::now(),
        }
    }

    pub(super) fn plan(&self) -> &StreamPlan {
        &self.plan
    }

    /// Whether it has a generation that takes batches.
    pub fn is_open(&self) -> bool {
        self.open.is_some()
    }

    /// Whether the stream was to end at the last look.
    pub fn is_stopping(&self) -> bool {
        self.is_stopping
    }

    /// The rules of its next batch, if it is open.
    pub fn rules(&self) -> Option<Rules> {
        self.open.as_ref().map(|open| open.schemas.rules())
    }

    /// Opens a generation unless one is open. From then on, windows wait for the publisher.
    ///
    /// # Errors
    /// [`ErrorKind::Ended`] if the stream takes no new publisher; those of the port.
    pub async fn open(&mut self) -> Result<(), ClientError> {
        self.open = Some(self.take_generation().await?);
        Ok(())
    }

    /// Takes the open generation out, or opens one. A generation that is not put back is given up.
    async fn take_generation(&mut self) -> Result<Generation, ClientError> {
        if let Some(open) = self.open.take() {
            return Ok(open);
        }
        let (set, schemas) = schemas::newest(&self.port, &self.plan).await?;
        let Opened { publisher, status, .. } = self.open_any().await?;
        let (job, generation) = (self.port.job(), publisher.generation);
        tracing::info!(%job, publisher = publisher.name, generation, "opened");
        self.opened_ms = publisher.opened_ms;
        self.learn(&status);
        self.learn_options(&schemas);
        Ok(Generation { publisher, next: 0, set, schemas })
    }

    async fn open_any(&self) -> Result<Opened, ClientError> {
        let LiveOptions { ref name, naming, backfill, .. } = self.options;
        if naming == Naming::Exact {
            let patience = self.port.patience();
            let opened = open_next(&self.port, name, backfill, self.opened_ms, patience).await;
            return opened.map_err(|(NotOpened::Blocked(error) | NotOpened::Failed(error))| error);
        }
        for number in 1..=NAMES {
            let name = if number == 1 { name.clone() } else { format!("{name}~{number}") };
            match open_next(&self.port, &name, backfill, self.opened_ms, ENDING).await {
                Ok(opened) => return Ok(opened),
                Err(NotOpened::Blocked(_)) => {}
                Err(NotOpened::Failed(error)) => return Err(error),
            }
        }
        let message = "publishers that were interrupted have to be sealed first: try again in a few minutes, or \
                       at another node";
        Err(ClientError::unavailable(message))
    }

    /// Time until [`Live::look`] is due while there is nothing to send.
    pub fn look_in(&self) -> Duration {
        let every = (self.sent_at.elapsed() / 10).clamp(LOOKS.0, LOOKS.1);
        every.saturating_sub(self.looked_at.elapsed())
    }

    /// Looks at the stream's status, unless it has just done so, and fetches a newer schema set.
    ///
    /// # Errors
    /// If the stream was cancelled or is gone. Other failures are left to the next look.
    pub async fn look(&mut self) -> Result<(), ClientError> {
        if self.looked_at.elapsed() < LOOKS.0 {
            return Ok(());
        }
        self.look_now().await
    }

    async fn look_now(&mut self) -> Result<(), ClientError> {
        if self.open.is_none() {
            return Ok(());
        }
        let looked = timeout(LOOK_TIME, self.refresh()).await;
        self.looked_at = Instant::now();
        match looked {
            Ok(Err(error)) if matches!(error.kind, ErrorKind::Ended | ErrorKind::NotFound) => {
                self.open = None;
                Err(error)
            }
            Ok(Ok(Some(newer))) => {
                if let (set, Ok(schemas), Some(open)) =
                    (newer.set, newer.compile(&self.plan).await, &mut self.open)
                {
                    (open.set, open.schemas) = (set, Arc::clone(&schemas));
                    self.learn_options(&schemas);
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Returns the newest schema set, if the open generation has an older one.
    async fn refresh(&mut self) -> Result<Option<Schemas>, ClientError> {
        let status = status_in(self.port.ask(StreamRequest::Status).await?.0)?;
        self.learn(&status);
        if self.open.as_ref().is_none_or(|open| status.schema_set <= Some(open.set)) {
            return Ok(None);
        }
        Schemas::by(&self.port, StreamRequest::Schemas).await.map(Some)
    }

    fn learn(&mut self, status: &StreamStatus) {
        self.looked_at = Instant::now();
        self.is_stopping = status.stopping || status.ended;
        self.retired_ms = self.retired_ms.max(status.retired.map(|retired| retired.before_ms));
    }

    fn learn_options(&mut self, schemas: &SchemaSet) {
        // The coordinator has checked that they fit together.
        if let Ok(altered) = self.plan.with_options(schemas.columns(&self.plan)) {
            self.altered = altered;
        }
    }

    /// Whether the retention allows that the window of an event was retired since the last look.
    fn may_be_too_late(&self, events: &Events) -> bool {
        let (plan, now_ms) = (&self.altered, now_ms());
        let Some(limit_ms) = plan.retires_before(now_ms.saturating_add(plan.future_ms())) else {
            return false;
        };
        events.lines().any(|line| ends_by(plan, &line, now_ms, limit_ms))
    }

    /// Looks at the stream, and does so now if the window of one of these events may have been retired.
    async fn look_for(&mut self, batches: &[Events]) -> Result<(), ClientError> {
        match batches.iter().any(|events| self.may_be_too_late(events)) {
            true => self.look_now().await,
            false => self.look().await,
        }
    }

    /// The terms on which the first of these batches would be stored if it were sent now. Nothing is sent.
    ///
    /// # Errors
    /// Like [`Live::open`] and [`Live::look`].
    pub(super) async fn preview(&mut self, batches: &[Events]) -> Result<Stored, ClientError> {
        self.sent_at = Instant::now();
        self.look_for(batches).await?;
        self.port.check_clock(Reading::now()).await?;
        let open = self.take_generation().await?;
        let stored = self.next_of(&open, now_ms());
        self.open = Some(open);
        Ok(stored)
    }

    fn next_of(&self, open: &Generation, sent_at_ms: i64) -> Stored {
        Stored {
            publisher: open.publisher.name.clone(),
            place: Place { edge: open.publisher.edge(), batch: open.next, position: 0 },
            sent_at_ms,
            schemas: Arc::clone(&open.schemas),
            is_all_valid: false,
            retired_ms: self.retired_ms,
        }
    }

    /// Sends a batch until it is durable.
    ///
    /// # Errors
    /// [`ErrorKind::Unavailable`] if the batch may be sent again later. Then it is not known whether the events count,
    /// unless the publisher [is still open](Live::is_open). After any other error they do not count.
    pub async fn send(&mut self, events: &Events) -> Result<Stored, ClientError> {
        self.send_dated(events, None).await
    }

    /// Like [`Live::send`]. The batch names `date_ms` instead of the clock, so its events get that arrival time.
    ///
    /// # Errors
    /// Like [`Live::send`].
    pub async fn send_dated(
        &mut self,
        events: &Events,
        date_ms: Option<i64>,
    ) -> Result<Stored, ClientError> {
        self.sent_at = Instant::now();
        self.look_for(std::slice::from_ref(events)).await?;
        let payload = Bytes::copy_from_slice(events.payload());
        loop {
            let open = self.take_generation().await?;
            let reading = Reading::now();
            if let Err(error) = self.port.check_clock(reading).await {
                self.open = Some(open);
                return Err(error);
            }
            let (number, sent_at_ms) =
                (open.next, date_ms.unwrap_or(reading.shown.as_millis() as i64));
            let mut watermark =
                self.watermark.clone().with(events, sent_at_ms, &open.schemas).await?;
            // A producer whose clock is ahead must not close the windows of the present.
            let low_watermark_ms = watermark.limit(sent_at_ms);
            let stamp =
                Stamp { number, schema_set: open.set, low_watermark_ms, sent_at_ms, last: false };
            // Nobody makes this batch again, so it has no rival with events, and goes only to the slots of its own.
            let header = stamp.header(self.port.job(), &open.publisher, &payload).sparse();
            let mut stored = self.next_of(&open, sent_at_ms);
            match self.port.send(header, payload.clone()).await {
                Ok(Outcome::Durable { rejected }) => {
                    stored.is_all_valid = rejected == 0;
                    self.open = Some(Generation { next: number + 1, ..open });
                }
                Ok(Outcome::Closed) if self.counts(&open).await? => {}
                Ok(Outcome::Closed) => continue,
                Ok(Outcome::Held(reason)) => {
                    self.open = Some(open);
                    return Err(ClientError::unavailable(reason));
                }
                // An earlier attempt may have stored a slot that no other batch with this number would meet.
                Err(error) => return Err(error),
            }
            self.watermark = watermark;
            return Ok(stored);
        }
    }

    /// Whether the last batch of a generation that was closed counts; an error if it can't be sent again either.
    async fn counts(&mut self, closed: &Generation) -> Result<bool, ClientError> {
        let (seal, status) = await_seal(&self.port, &closed.publisher, closed.next).await?;
        self.learn(&status);
        let counts = seal.is_some_and(|seal| seal.counts(closed.next));
        if !counts && self.is_stopping { Err(stopped(&closed.publisher)) } else { Ok(counts) }
    }

    /// Ends the open generation, so that the stream does not wait for it.
    ///
    /// # Errors
    /// Those of the port. Then only this call may be repeated: the last batch may be on some disk.
    pub async fn end(&mut self) -> Result<(), ClientError> {
        if let Some(Generation { publisher, next, set, .. }) = &self.open {
            let header = Stamp::last(*next, *set).header(self.port.job(), publisher, b"");
            // A generation that is closed has ended, too, and all its events were acknowledged.
            self.port.send(header, Bytes::new()).await?;
        }
        self.open = None;
        Ok(())
    }
}

#[cfg(test)]
mod tests;
