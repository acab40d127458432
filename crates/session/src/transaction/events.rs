//! The events that a transaction writes to streams. They wait for its commit, and then take the way of the
//! [outbox](cortado_protocol::outbox).

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_engine::sql::{SqlState, StreamCut};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{self, Commit, StreamEdit};
use cortado_protocol::client::ClientRequest;
use cortado_protocol::outbox::{Fence, OutboxStatus, Position, Probe, StoredEvents};

use cortado_protocol::stream::{Publisher, StreamRequest};
use cortado_sdk::{Error, terms};
use cortado_stream::time_text;
use tokio::time::Instant;

use super::{LEADER_PAUSE, NewEvents, Transaction};
use crate::streams::lines::{Lines, Taken, key_of};
use crate::streams::{self, outbox};
use crate::views::named::NamedStream;

/// Most bytes of a transaction's own events that a query of their stream takes along in its plan.
const READ_BYTES: usize = 512 << 10;

impl Transaction {
    /// The lines that more events of a stream follow, if this schema set has checked them.
    pub(crate) fn pending_lines(&self, stream: JobId, set: u32) -> Result<Option<Lines>, Error> {
        match self.events.get(&stream) {
            Some(earlier) if earlier.set != set => Err(Error::stale()),
            earlier => Ok(earlier.map(|earlier| earlier.lines.clone())),
        }
    }

    /// Keeps events until the commit. They begin with the [pending lines](Self::pending_lines).
    pub(crate) async fn hold_events(&mut self, events: NewEvents) -> Result<(), Error> {
        if events.lines.events == 0 {
            return Ok(());
        }
        let bound_ms = self.open_outbox(&events.stream).await?.1;
        check_kept(&events, bound_ms)?;
        self.events.insert(events.stream.job(), events);
        Ok(())
    }

    /// Whether the earlier statements of this transaction have written to a stream.
    pub(crate) fn has_own_events(&self, stream: JobId) -> bool {
        self.visible.contains_key(&stream)
    }

    /// Lets a scan of a stream see what the earlier statements of this transaction have written.
    pub(crate) fn add_own_events(&self, stream: JobId, cut: &mut StreamCut) -> Result<(), Error> {
        let Some(NewEvents { stream, lines, .. }) = self.visible.get(&stream) else {
            return Ok(());
        };
        if lines.bytes() > READ_BYTES {
            return Err(lacks_own("a query", stream));
        }
        (cut.uncommitted, cut.counted) =
            (lines.payloads().collect::<Result<_, _>>()?, cut.counted + lines.events);
        Ok(())
    }

    /// Checks that the views of a stream lack nothing that the earlier statements of this transaction have written.
    pub(crate) fn check_views_of(&self, stream: JobId) -> Result<(), Error> {
        self.visible
            .get(&stream)
            .map_or(Ok(()), |own| Err(lacks_own("a materialized view", &own.stream)))
    }

    /// The indexes of the new events whose ids a stream has or had. The transaction depends on these ids.
    pub(crate) async fn taken_ids(
        &mut self,
        stream: &NamedStream,
        probes: &[Probe],
    ) -> Result<BTreeMap<usize, Taken>, Error> {
        let (end, _) = self.open_outbox(stream).await?;
        if self.assume_new(stream.job(), probes) {
            return Ok(BTreeMap::new());
        }
        let keys = probes.iter().map(|probe| key_of(&probe.id)).collect();
        self.catalog().await?.read_stream(stream.job(), &keys);
        outbox::find(&*self.remote()?.port, stream.job(), Some(end), probes).await
    }

    /// Lets the outbox of a stream take commits. Returns its end at the transaction's version, and the time before which it
    /// takes no events.
    async fn open_outbox(
        &mut self,
        stream: &NamedStream,
    ) -> Result<(Position, Option<i64>), Error> {
        let listed = self.catalog().await?.outbox(stream.job());
        if let Some(next) = listed.next().filter(|_| !listed.fence.is_stopped) {
            return Ok((next, listed.fence.bound_ms()));
        }
        self.confirmed_version().await?;
        let (began, mut reuses) = (Instant::now(), true);
        loop {
            let now = self.remote()?.catalog.list().await?;
            let outbox = now.outboxes.get(&stream.job()).copied().unwrap_or_default();
            if outbox.fence.is_stopped {
                return Err(Error::conflict(format!(
                    "the stream '{}' is to end, after a stop or a DROP; nothing was stored",
                    stream.name
                )));
            }
            if let Some(next) = outbox.next() {
                // A statement of release 0.2.0 can commit until the outbox opens, and the catalog sees no conflict with
                // it.
                if self.pins.contains_key(&stream.job()) {
                    return Err(Error::stale());
                }
                let start = Position { number: 0, ..next };
                self.catalog()
                    .await?
                    .note_opened(stream.job(), OutboxStatus { end: Some(start), ..outbox });
                return Ok((start, outbox.fence.bound_ms()));
            }
            match self.try_opening(stream, now.version, &mut reuses).await {
                Err(Error::Conflict(_)) if began.elapsed() < self.remote()?.port.patience() => {
                    tokio::time::sleep(LEADER_PAUSE).await
                }
                opened => opened?,
            }
        }
    }

    /// Opens a publisher in the stream's log, learns what is retired, and names both to the catalog. Sessions that begin
    /// together share one publisher, unless the catalog has refused it.
    async fn try_opening(
        &mut self,
        stream: &NamedStream,
        version: u64,
        reuses: &mut bool,
    ) -> Result<(), Error> {
        let (port, job) = (Arc::clone(&self.remote()?.port), stream.job());
        let status = streams::status(&*port, job).await?;
        let own = status.publishers.iter().filter(|listed| listed.publisher.edge().is_outbox());
        let publisher = match own.max_by_key(|listed| listed.publisher.generation) {
            Some(newest) if *reuses && !newest.ended && newest.prefix == 0 => {
                newest.publisher.clone()
            }
            newest => {
                Publisher::of_outbox(newest.map(|newest| newest.publisher.generation), version)
            }
        };
        let (edge, unused_at) = (publisher.edge(), publisher.skip);
        *reuses = true;
        match port.ask(ClientRequest::Stream(job, StreamRequest::Open(publisher))).await {
            // Another session was faster.
            Err(Error::Conflict(_)) => return Err(Error::stale()),
            opened => opened?,
        };
        *reuses = false;
        let (retired_ms, status) = self.after_barrier(stream).await?;
        // An old statement may have opened at the same moment. The catalog knows nothing of it, so it ends first.
        if status
            .publishers
            .iter()
            .any(|listed| listed.publisher.edge().is_old_statement() && !listed.ended)
        {
            *reuses = true;
            return Err(Error::stale());
        }
        let fence =
            Fence { retired_ms, schema_set: status.schema_set.unwrap_or(0), ..Fence::default() };
        self.edit_outbox(job, (version, false), StreamEdit::Open { edge, unused_at, fence }).await
    }

    /// Keeps the events that an earlier schema set has checked from being committed.
    pub(crate) async fn fence_schemas(
        &mut self,
        stream: JobId,
        schema_set: u32,
    ) -> Result<(), Error> {
        let (version, fence) =
            (self.catalog().await?.version(), Fence { schema_set, ..Fence::default() });
        // After the end of the stream or a recovery, its outbox takes nothing.
        self.edit_outbox(stream, (version, false), StreamEdit::Fence(fence))
            .await
            .or_else(|error| if error.is_stale() { Ok(()) } else { Err(error) })
    }

    /// Keeps a stream from getting more statements and views. Fails as stale if a view may be missing from the transaction's list.
    pub(crate) async fn fence_views(&mut self, stream: JobId) -> Result<(), Error> {
        let (version, fence) =
            (self.confirmed_version().await?, Fence { is_stopped: true, ..Fence::default() });
        self.edit_outbox(stream, (version, true), StreamEdit::Fence(fence)).await
    }

    async fn edit_outbox(
        &mut self,
        stream: JobId,
        (snapshot, reads_names): (u64, bool),
        edit: StreamEdit,
    ) -> Result<(), Error> {
        let commit = catalog::Transaction {
            streams: [(stream, edit)].into(),
            ..Commit { snapshot, reads_names, ..Commit::default() }.into()
        };
        self.remote()?.catalog.commit(commit).await.map(drop)
    }

    /// Names the parts for the events, and adds them to a commit.
    pub(super) async fn append_events(
        &mut self,
        to: &mut catalog::Transaction,
    ) -> Result<Vec<(NewEvents, StoredEvents)>, Error> {
        let mut appended = Vec::new();
        for (job, new) in std::mem::take(&mut self.events) {
            let events = StoredEvents {
                part: self.new_id().await?.of_events(),
                slots: self.slots().await?,
                batches: new.lines.batches() as u32,
                schema_set: new.set,
                sent_at_ms: terms::now_ms().max(new.checked_at_ms),
                oldest_ms: new.lines.oldest_ms,
                newest_ms: new.lines.newest_ms,
            };
            to.streams.insert(job, StreamEdit::Append(events));
            to.keys.entry(job).or_default().written.add(&new.lines.keys);
            appended.push((new, events));
        }
        Ok(appended)
    }

    /// Waits for the events of a commit that an earlier request has made.
    pub(crate) async fn await_earlier_commit(&mut self) -> Result<(), Error> {
        let catalog = self.catalog().await?;
        let (streams, version) = (catalog.streams_behind(), catalog.version());
        for stream in streams {
            outbox::await_stored(&*self.remote()?.port, stream, version).await?;
        }
        Ok(())
    }
}

/// Checks that a stream still has the times of some events.
pub(super) fn check_kept(
    NewEvents { stream, lines, .. }: &NewEvents,
    retired_ms: Option<i64>,
) -> Result<(), Error> {
    match retired_ms.filter(|retired_ms| lines.oldest_ms < *retired_ms) {
        None => Ok(()),
        // The corrected events are about to be retired.
        Some(_) if lines.newest_ms.is_none() => Err(Error::stale()),
        Some(retired_ms) => Err(Error::coded(
            SqlState::INVALID_ARGUMENT,
            format!(
                "the stream '{}' has retired its events before {}, so it can't tell whether one of {} counts already; nothing was \
                 stored. Leave the older rows out, or import all into a new stream before its retention is set",
                stream.name,
                time_text(retired_ms),
                time_text(lines.oldest_ms)
            ),
        )),
    }
}

fn lacks_own(reader: &str, stream: &NamedStream) -> Error {
    let message = format!(
        "{reader} would lack the events that this transaction has inserted into '{}', or changed; COMMIT first",
        stream.name
    );
    Error::coded(SqlState::UNSUPPORTED, message)
}
