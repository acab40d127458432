//! Sends the lines of a statement through a [`Lane`] of its stream, and commits them.

use std::ops::Range;
use std::sync::Arc;

use cortado_engine::sql::{Query, SqlState};
use cortado_protocol::Edge;
use cortado_publisher::{Lane, now_ms};
use cortado_stream::statement::Record;
use cortado_stream::time_text;

use super::{NewEvents, Session, Turn};
use crate::blocking::blocking;
use crate::listener::Event;
use crate::streams::lines::{Form, Lines};
use crate::streams::port::StreamPort;
use crate::views::named::{NamedStream, StreamSchema};
use crate::views::snapshots;
use crate::{Error, streams, terms};

impl Session {
    /// Sends the events of an `INSERT`, or of all in a transaction.
    pub(super) async fn store_events(
        &mut self,
        turn: Turn<'_>,
        NewEvents { stream, set, lines }: NewEvents,
    ) -> Result<(), Error> {
        let port = StreamPort(Arc::clone(&self.backend.remote()?.port), stream.job());
        let lane = open(port, 1..Edge::LANES, set).await?;
        if let Some(retired) =
            lane.status.retired_ms().filter(|retired| lines.times.start() < retired)
        {
            lane.abandon().await;
            return Err(Error::coded(
                SqlState::INVALID_ARGUMENT,
                format!(
                    "the stream '{}' has retired its events before {}, so it can't tell whether one of {} counts already; nothing was \
                 stored. Leave the older rows out, or import all into a new stream before its retention is set",
                    stream.name,
                    time_text(retired),
                    time_text(*lines.times.start())
                ),
            ));
        }
        let (newest_ms, edge) = (*lines.times.end(), lane.edge());
        self.publish(lane, lines, "INSERT", newest_ms).await?;
        // The statement has taken effect, whether or not the coordinator can say this now.
        if let Ok(Some(repeats @ 1..)) = self.repeats(&stream, edge).await {
            turn.listener.tell(Event::Note(&format!("{repeats} of these rows do not count, because the stream has or had events with their keys")));
        }
        Ok(())
    }

    /// How many events of a statement do not count, once they are all folded.
    async fn repeats(&mut self, stream: &NamedStream, edge: Edge) -> Result<Option<u64>, Error> {
        let port = Arc::clone(&self.backend.remote()?.port);
        snapshots::take((&*port, &self.shared), stream, &[], &(0..0), &()).await?;
        Ok(streams::status(&*port, stream.job())
            .await?
            .lateness
            .and_then(|of| of.repeats.get(&edge).copied()))
    }

    /// Sends the rows of a query as corrections, and returns their number. The query runs under the lock of corrections.
    pub(super) async fn store_corrections(
        &mut self,
        turn: Turn<'_>,
        (port, schema): (StreamPort, StreamSchema),
        (statement, query, form): (&str, Query, Form),
    ) -> Result<u64, Error> {
        let mut lane = open(port, 0..1, schema.set).await?;
        let lines = lane.during(async {
            let (rows, lines, zone) = (
                self.rows_aside(turn, query).await?,
                Lines::new(&self.options.temporary)?,
                self.variables.zone(),
            );
            blocking(move || lines.with(&[Arc::new(rows)], &form, &schema, &zone)).await
        });
        match lines.await {
            Ok(lines) => self.publish(lane, lines, statement, i64::MIN).await,
            Err(error) => {
                lane.abandon().await;
                Err(error)
            }
        }
    }

    /// Sends lines, and commits them. Returns their number.
    async fn publish(
        &mut self,
        mut lane: Lane<StreamPort>,
        lines: Lines,
        statement: &str,
        newest_ms: i64,
    ) -> Result<u64, Error> {
        if lines.events == 0 {
            lane.abandon().await;
            return Ok(0);
        }
        for payload in lines.payloads() {
            if !lane.send(payload?).await? {
                return Err(Error::stale());
            }
        }
        let record = Record {
            statement: statement.to_owned(),
            by: self.backend.me(),
            at: time_text(now_ms()),
            events: lines.events,
        };
        self.backend.remote()?.catalog.has_sent = true;
        match lane.commit(&record, newest_ms).await.map_err(Error::from) {
            Ok(true) => Ok(lines.events),
            Ok(false) => Err(Error::stale()),
            Err(Error::Unreachable(why)) => Err(crate::remote::catalog::unknown_outcome(&why)),
            Err(error) => Err(error),
        }
    }
}

/// Opens a lane, if the columns are still those of this schema set.
async fn open(
    port: StreamPort,
    lanes: Range<u64>,
    set: Option<u32>,
) -> Result<Lane<StreamPort>, Error> {
    let lane = Lane::open(port, lanes, terms::random()).await?;
    if Some(lane.schema_set()) == set {
        return Ok(lane);
    }
    lane.abandon().await;
    Err(Error::stale())
}
