//! Sends the lines of a statement through a [`Lane`] of its stream, and commits them.

use std::ops::Range;
use std::sync::Arc;

use cortado_engine::sql::SqlState;
use cortado_protocol::Edge;
use cortado_protocol::stream::StreamStatus;
use cortado_sdk::Error;
use cortado_sdk::publisher::{Lane, now_ms};
use cortado_stream::statement::Record;
use cortado_stream::time_text;

use super::{NewEvents, Transaction};
use crate::streams::lines::Lines;
use crate::streams::port::StreamPort;
use crate::views::named::NamedStream;
use crate::{StatementContext, streams, terms};

impl Transaction {
    /// Sends the events of an `INSERT`, or of all in a transaction.
    pub(crate) async fn store_events(
        &mut self,
        cx: StatementContext<'_>,
        NewEvents { stream, set, lines }: NewEvents,
    ) -> Result<(), Error> {
        let port = StreamPort(Arc::clone(&self.remote()?.port), stream.job());
        let mut lane = self.open_lane(port, 1..Edge::LANES, set).await?;
        let is_kept = lane.during(self.check_kept(&stream, *lines.times.start())).await;
        let edge = lane.edge();
        self.publish(lane, is_kept.map(|()| lines), "INSERT").await?;
        // The statement has taken effect, whether or not the coordinator can say this now.
        if let Ok((_, status)) = self.after_barrier(&stream).await
            && let Some(repeats @ 1..) =
                status.lateness.and_then(|late| late.repeats.get(&edge).copied())
        {
            cx.note(&format!("{repeats} of these rows do not count, because the stream has or had events with their keys"));
        }
        Ok(())
    }

    /// Checks that a stream with an open lane still has the events of a time. It retires none until the lane has ended.
    async fn check_kept(&mut self, stream: &NamedStream, oldest_ms: i64) -> Result<(), Error> {
        let (from_ms, status) = self.after_barrier(stream).await?;
        match from_ms.max(status.retired_ms()).filter(|retired_ms| oldest_ms < *retired_ms) {
            None => Ok(()),
            Some(retired_ms) => Err(Error::coded(
                SqlState::INVALID_ARGUMENT,
                format!(
                    "the stream '{}' has retired its events before {}, so it can't tell whether one of {} counts already; nothing was \
                     stored. Leave the older rows out, or import all into a new stream before its retention is set",
                    stream.name,
                    time_text(retired_ms),
                    time_text(oldest_ms)
                ),
            )),
        }
    }

    /// Waits at a stream's read barrier. Returns the time before which its events are retired, and its status.
    async fn after_barrier(
        &mut self,
        stream: &NamedStream,
    ) -> Result<(Option<i64>, StreamStatus), Error> {
        let port = Arc::clone(&self.remote()?.port);
        let snapshot = self.barrier(stream, &()).await?;
        let from_ms = snapshot.and_then(|snapshot| snapshot.from_ms);
        Ok((from_ms, streams::status(&*port, stream.job()).await?))
    }

    /// Opens a lane, if the columns are still those of this schema set.
    pub(crate) async fn open_lane(
        &mut self,
        port: StreamPort,
        lanes: Range<u64>,
        set: Option<u32>,
    ) -> Result<Lane<StreamPort>, Error> {
        let lane = Lane::open(port, lanes, terms::random()).await?;
        if Some(lane.schema_set()) != set {
            lane.abandon().await;
            return Err(Error::stale());
        }
        self.withdrawal = Some(lane.withdrawal());
        Ok(lane)
    }

    /// Sends lines and commits them, or else frees the lane. Returns their number.
    pub(crate) async fn publish(
        &mut self,
        mut lane: Lane<StreamPort>,
        lines: Result<Lines, Error>,
        statement: &str,
    ) -> Result<u64, Error> {
        let sent = async { send(&mut lane, lines?).await }.await;
        self.withdrawal = None;
        let lines = match sent {
            Ok(lines) if lines.events > 0 => lines,
            nothing => {
                lane.abandon().await;
                return nothing.map(|_| 0);
            }
        };
        let record = Record {
            statement: statement.to_owned(),
            by: self.me(),
            at: time_text(now_ms()),
            events: lines.events,
        };
        let newest_ms = if lane.edge().is_correction() { i64::MIN } else { *lines.times.end() };
        self.remote()?.catalog.has_sent = true;
        match lane.commit(&record, newest_ms).await.map_err(Error::from) {
            Ok(true) => Ok(lines.events),
            Ok(false) => Err(Error::stale()),
            Err(Error::Unreachable(why)) => {
                Err(crate::remote::catalog::unknown_outcome(&why.message))
            }
            Err(error) => Err(error),
        }
    }
}

async fn send(lane: &mut Lane<StreamPort>, lines: Lines) -> Result<Lines, Error> {
    for payload in lines.payloads() {
        if !lane.send(payload?).await? {
            return Err(Error::stale());
        }
    }
    Ok(lines)
}
