//! The requests of a transaction to the coordinator of a stream.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use cortado_engine::blocks::pack_text;
use cortado_engine::sql::SqlState;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::outbox::{Found, OutboxRequest, PROBES, Position, Probe, StoredEvents};
use cortado_protocol::part::BlockRequest;
use cortado_protocol::stream::{StreamRequest, StreamResponse};
use cortado_protocol::view::ALL_TIMES;
use cortado_protocol::{JobId, client_key};
use cortado_sdk::{Error, Reply, terms};
use futures_util::future::try_join_all;

use super::lines::{NewEvents, Taken};
use crate::Port;

/// Blocks that are stored, or searches that are asked for, at the same time.
const AT_ONCE: usize = 4;
/// Most bytes of the ids in one request.
const PROBE_BYTES: usize = 1 << 20;

pub(crate) fn request(stream: JobId, request: OutboxRequest) -> ClientRequest {
    ClientRequest::Stream(stream, StreamRequest::Outbox(request))
}

/// The batches of some events, as blocks of the stream's owner.
pub(crate) fn blocks<'e>(
    port: &'e dyn Port,
    NewEvents { stream, lines, .. }: &'e NewEvents,
) -> impl Iterator<Item = Result<Bytes, Error>> + Send + 'e {
    (1..).zip(lines.payloads()).map(move |(count, payload)| {
        let mut payload = payload?;
        if count == lines.batches() {
            lines.records(&port.caller().name).for_each(|record| record.write(&mut payload));
        }
        let packed = pack_text(payload, client_key(&stream.listed.owner));
        Ok(packed.ok_or_else(|| Error::incomplete("a batch is too large for a block"))?.1)
    })
}

/// Asks whether a stream takes some events.
pub(crate) fn admit<'p>(
    port: &'p dyn Port,
    new: &NewEvents,
    events: StoredEvents,
) -> Reply<'p, (ClientResponse, Bytes)> {
    port.ask(request(new.stream.job(), OutboxRequest::Admit(events)))
}

/// Puts events on W disks, and asks meanwhile whether the stream takes them.
pub(crate) async fn store(
    port: &dyn Port,
    new: &NewEvents,
    events: StoredEvents,
) -> Result<(), Error> {
    let (mut requests, StoredEvents { part, slots, .. }) = (vec![admit(port, new, events)], events);
    for (number, bytes) in (0..).zip(blocks(port, new)) {
        let put = BlockRequest::Put { part, slots, number, bytes: bytes? };
        requests.push(port.ask(ClientRequest::Blocks(put)));
        if requests.len() >= AT_ONCE {
            try_join_all(std::mem::take(&mut requests)).await?;
        }
    }
    try_join_all(requests).await.map(drop)
}

/// Waits until a stream has all that was committed up to a version.
pub(crate) async fn await_stored(
    port: &dyn Port,
    stream: JobId,
    version: u64,
) -> Result<(), Error> {
    match port.ask(request(stream, OutboxRequest::Await(version))).await {
        // A stream that is dropped has no readers.
        Ok(_) | Err(Error::NotFound(_) | Error::Ended(_)) => Ok(()),
        Err(error) => Err(Error::Unreachable(SqlState::OUTCOME_UNKNOWN.with(format!(
            "the transaction is committed, so do not run it again; but its events do not count \
             yet: {error}"
        )))),
    }
}

/// What the probes with these indexes meet in a stream, before a place of its outbox. The ids of the others are new.
pub(crate) async fn find(
    port: &dyn Port,
    stream: JobId,
    end: Option<Position>,
    probes: &[Probe],
) -> Result<BTreeMap<usize, Taken>, Error> {
    let Found { taken, deleted, .. } = search(port, stream, end, probes).await?;
    let mut all = BTreeMap::new();
    for (indexes, by) in [(taken, Taken::ByEvent), (deleted, Taken::ByTombstone)] {
        all.extend(indexes.into_iter().map(|index| (index as usize, by)));
    }
    Ok(all)
}

/// Times that include those of all events with some ids, in a stream without a horizon.
pub(crate) async fn times_of(
    port: &dyn Port,
    stream: JobId,
    ids: Vec<String>,
) -> Result<Range<i64>, Error> {
    let probes = Vec::from_iter(ids.into_iter().map(|id| Probe { id, at_ms: 0 }));
    match search(port, stream, None, &probes).await {
        Ok(found) => Ok(found.times.unwrap_or_default()),
        Err(Error::NotFound(_) | Error::Ended(_)) => Ok(ALL_TIMES),
        Err(error) => Err(error),
    }
}

async fn search(
    port: &dyn Port,
    stream: JobId,
    end: Option<Position>,
    probes: &[Probe],
) -> Result<Found, Error> {
    let longest = probes.iter().map(|probe| probe.id.len()).max().unwrap_or(0);
    let (mut all, most) = (Found::default(), (PROBE_BYTES / (longest + 16)).clamp(1, PROBES));
    let mut firsts = (0..).step_by(most);
    for probes in probes.chunks(AT_ONCE * most) {
        let finds = Vec::from_iter(probes.chunks(most).map(|probes| {
            let find = OutboxRequest::Find { query: terms::random(), end, probes: probes.to_vec() };
            port.ask(request(stream, find))
        }));
        for ((response, _), first) in try_join_all(finds).await?.into_iter().zip(&mut firsts) {
            let ClientResponse::Stream(StreamResponse::Found(found)) = response else {
                return Err(Error::unexpected());
            };
            all.add(first, found);
        }
    }
    Ok(all)
}
