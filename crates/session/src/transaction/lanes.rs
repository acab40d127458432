//! Statements on streams while protocol 24 is in force. Each takes a [`Lane`] of its stream, and is alone in its transaction.

use std::ops::Range;
use std::sync::Arc;

use cortado_engine::sql::SqlState;
use cortado_protocol::Edge;
use cortado_protocol::JobId;
use cortado_sdk::publisher::Lane;
use cortado_sdk::{Error, terms};

use super::events::check_kept;
use super::{NewEvents, Transaction};
use crate::streams::lines::Lines;
use crate::streams::port::StreamPort;

impl Transaction {
    /// Fails if lanes can't commit its changes together.
    pub(crate) async fn check_atomic(&self) -> Result<(), Error> {
        let changes_catalog = || self.catalog.as_ref().is_some_and(|catalog| catalog.has_changes());
        if self.has_outboxes()
            || self.events.is_empty()
            || self.events.len() == 1 && !changes_catalog()
        {
            return Ok(());
        }
        let refusal = Error::coded(
            SqlState::IN_TRANSACTION,
            "until all nodes are upgraded, a transaction can change tables or insert into one stream, and a stream takes no idempotency key; COMMIT first",
        );
        Box::pin(self.require_outboxes(refusal)).await
    }

    /// Sends the events that a transaction has inserted.
    pub(super) async fn insert_by_lane(&mut self, events: NewEvents) -> Result<(), Error> {
        let stream = events.stream.clone();
        let mut lane = self.open_lane(stream.job(), 1..Edge::LANES, events.set).await?;
        // The stream retires nothing until the lane has ended.
        let is_kept = lane
            .during(self.after_barrier(&stream))
            .await
            .and_then(|(retired_ms, _)| check_kept(&events, retired_ms));
        let edge = lane.edge();
        self.publish(lane, is_kept.map(|()| events.lines)).await?;
        // The statement has taken effect, whether or not the coordinator can say this now.
        if let Ok((_, status)) = self.after_barrier(&stream).await {
            self.repeats =
                status.lateness.and_then(|late| late.repeats.get(&edge).copied()).unwrap_or(0);
        }
        Ok(())
    }

    /// Opens a lane, if the columns are still those of this schema set.
    pub(crate) async fn open_lane(
        &mut self,
        stream: JobId,
        lanes: Range<u64>,
        set: u32,
    ) -> Result<Lane<StreamPort>, Error> {
        let port = StreamPort(Arc::clone(&self.remote()?.port), stream);
        let lane = match Lane::open(port, lanes, terms::random()).await {
            Err(_) if self.remote()?.catalog.learn_protocol().await? => return Err(Error::stale()),
            lane => lane?,
        };
        if lane.schema_set() != set {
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
        let (record, newest_ms) = (
            lines.records(&self.me()).next().ok_or_else(Error::unexpected)?,
            lines.newest_ms.unwrap_or(i64::MIN),
        );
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
    for payload in lines.payloads().take(lines.events as usize) {
        if !lane.send(payload?.into()).await? {
            return Err(Error::stale());
        }
    }
    Ok(lines)
}
