//! The generations of a publisher. Each is an edge with its own batch numbers.
//!
//! | what happened | batches that can be made again | other batches |
//! |---|---|---|
//! | the publisher starts again | it goes on in its generation | it ends that one, and opens the next |
//! | a newer schema set is in force | it opens the next generation, then ends this one | the next batch names the set |
//! | it was silent, and was sealed | the next generation sends what does not count | the same |

use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::Edge;
use cortado_protocol::client::{ClientError, ClientResponse, ErrorKind};
use cortado_protocol::stream::{Publisher, PublisherStatus, Seal, StreamRequest, StreamStatus};
use tokio::time::Instant;
use tokio::time::{sleep, timeout};

use crate::publisher::header::{Stamp, now_ms};
use crate::publisher::port::{PAUSE, Port, ask_patiently, status, unexpected};

/// Pause between two looks for a seal.
const SEAL_PAUSE: Duration = Duration::from_millis(500);

/// A generation that is open.
#[derive(Debug)]
pub struct Opened {
    /// Its entry in the job log.
    pub publisher: Publisher,
    /// The seals of the earlier generations whose batches it makes again.
    pub before: Vec<Seal>,
    /// The status of the stream just before it was opened.
    pub status: StreamStatus,
}

/// How a new source is cut. One that has begun keeps its size: see [`Publisher::is_bulk`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BatchSize {
    /// Into batches that are soon full.
    Small,
    /// Into large batches.
    Bulk,
}

/// Opens the generation with which a publisher continues whose batches can be made again.
///
/// # Errors
/// [`ErrorKind::BadInput`] if it was started with another `backfill` before; those of the port.
pub async fn open_repeatable(
    port: &impl Port,
    name: &str,
    backfill: bool,
    batches: BatchSize,
) -> Result<Opened, ClientError> {
    let may_be_bulk = batches == BatchSize::Bulk;
    loop {
        let status = informed_status(port, None).await?;
        let (publisher, before) = choose(&status, name, backfill, may_be_bulk)?;
        if record(port, &publisher, &status).await?
            && !is_followed(port, &publisher, &status).await?
        {
            // The process before may have died between the two steps of `follow`.
            for left in unended(&status, name) {
                if left.publisher.generation < publisher.generation {
                    end(port, &left.publisher).await?;
                }
            }
            return Ok(Opened { publisher, before, status });
        }
    }
}

/// Why a publisher whose batches can't be made again is not open.
pub(crate) enum NotOpened {
    /// An earlier generation with its name can't be ended now.
    Blocked(ClientError),
    /// No other name would help.
    Failed(ClientError),
}

impl From<ClientError> for NotOpened {
    fn from(error: ClientError) -> Self {
        Self::Failed(error)
    }
}

/// Opens the next generation of a publisher whose batches can't be made again. Ending the one before may take as
/// long as `ending`.
///
/// An outdated status may offer the number of a generation that this publisher has had. Only the time tells the
/// coordinator that opening from a repeated one. So it is later than `last_opened_ms`, whatever the clock shows.
pub(crate) async fn open_next(
    port: &impl Port,
    name: &str,
    backfill: bool,
    last_opened_ms: i64,
    ending: Duration,
) -> Result<Opened, NotOpened> {
    let deadline = Instant::now() + port.patience();
    loop {
        let status = informed_status(port, None).await?;
        let before = unended(&status, name).next_back().filter(|_| !status.ended);
        if let Some(before) = before {
            if before.beyond_gap > 0 {
                let message = format!(
                    "publisher '{name}' has a gap in its batches: start it again with the same options as \
                     before, or use another name"
                );
                return Err(NotOpened::Blocked(ClientError::bad_input(message)));
            }
            end_within(port, &before.publisher, ending).await.map_err(NotOpened::Blocked)?;
            continue;
        }
        let mut publisher = next(&status, name, backfill)?;
        publisher.opened_ms = publisher.opened_ms.max(last_opened_ms + 1);
        match port.ask(StreamRequest::Open(publisher.clone())).await {
            Ok(_) => return Ok(Opened { publisher, before: Vec::new(), status }),
            // The coordinator may have changed, or may not know yet that the earlier generation has ended.
            Err(error)
                if matches!(error.kind, ErrorKind::Unavailable | ErrorKind::Conflict)
                    && Instant::now() < deadline =>
            {
                sleep(PAUSE).await;
            }
            Err(error) if error.kind == ErrorKind::Unavailable => return Err(error.into()),
            Err(_) if is_outdated(port, &publisher, &status).await? => {}
            Err(error) => return Err(error.into()),
        }
    }
}

/// A newer schema set is in force, and all batches of this generation are durable, with `skip` batches of the
/// source. Opens the next generation, which names that set, and ends this one; in this order, so that no window
/// is closed in between. `None` if the stream is to end, and takes no new generation.
///
/// # Errors
/// Those of the port.
pub async fn follow(
    port: &impl Port,
    publisher: &Publisher,
    skip: u64,
) -> Result<Option<Publisher>, ClientError> {
    let next = reopen(port, publisher.clone().skipping(skip)).await?;
    if next.is_some() {
        end(port, publisher).await?;
    }
    Ok(next)
}

/// The generation was sealed while its publisher was silent. Waits for the seal, and opens the next generation;
/// returns both. `None` if the stream has ended and all batches count. `first` is the number of the first batch
/// that may not be durable.
///
/// # Errors
/// [`ErrorKind::Ended`] if the stream takes no new generation; those of the port.
pub async fn go_on(
    port: &impl Port,
    publisher: &Publisher,
    first: u64,
) -> Result<Option<(Publisher, Seal)>, ClientError> {
    let (Some(seal), _) = await_seal(port, publisher, first).await? else { return Ok(None) };
    let next = reopen(port, publisher.clone()).await?;
    Ok(Some((next.ok_or_else(|| stopped(publisher))?, seal)))
}

/// Waits for the seal of a generation that takes no more batches; returns it with the stream's status. There is no
/// seal if the stream has ended without one.
pub(crate) async fn await_seal(
    port: &impl Port,
    publisher: &Publisher,
    first: u64,
) -> Result<(Option<Seal>, StreamStatus), ClientError> {
    loop {
        let status = informed_status(port, Some(publisher)).await?;
        let seal = match status.publishers.iter().find(|listed| listed.publisher == *publisher) {
            Some(own) => own.sealed.clone(),
            // Nothing of it is kept any more.
            None => Some(Seal { end: first, ..Seal::default() }),
        };
        if seal.is_some() || status.ended {
            return Ok((seal, status));
        }
        port.waits(
            "the publisher stood still for so long that it was ended: it goes on once it is known which of its \
             batches count",
        );
        sleep(SEAL_PAUSE).await;
    }
}

/// A status that knows of the stream's schemas, or of a generation which was opened. A coordinator that is cut off gives
/// a status, too, and may lack these. Then the generation would seem to have ended, and its number to be free.
async fn informed_status(
    port: &impl Port,
    opened: Option<&Publisher>,
) -> Result<StreamStatus, ClientError> {
    let deadline = Instant::now() + port.patience();
    loop {
        let status = status(port).await?;
        let is_informed = match opened {
            _ if status.ended => true,
            Some(own) => status.next_generation(&own.name) > own.generation,
            None => status.schema_set.is_some() || !may_have_schemas(port).await?,
        };
        if is_informed {
            return Ok(status);
        }
        if Instant::now() >= deadline {
            let message =
                "the nodes that know the stream's state do not answer; see `cortado nodes`";
            return Err(ClientError::unavailable(message));
        }
        sleep(PAUSE).await;
    }
}

/// A coordinator denies that only while it misses so few members that it would know.
async fn may_have_schemas(port: &impl Port) -> Result<bool, ClientError> {
    match port.ask(StreamRequest::Schemas).await {
        Err(error) if error.kind == ErrorKind::NotFound => Ok(false),
        Err(error) if error.kind != ErrorKind::Unavailable => Err(error),
        _ => Ok(true),
    }
}

/// The error of a sealed publisher whose stream takes no new generation.
pub(crate) fn stopped(Publisher { name, .. }: &Publisher) -> ClientError {
    let message = format!(
        "publisher '{name}' stood still for so long that it was ended, and the stream was stopped"
    );
    ClientError::ended(message)
}

/// Opens the next generation of a publisher, under the newest schema set; `None` if the stream is to end.
async fn reopen(port: &impl Port, publisher: Publisher) -> Result<Option<Publisher>, ClientError> {
    loop {
        let status = informed_status(port, Some(&publisher)).await?;
        if status.stopping || status.ended {
            return Ok(None);
        }
        let generation = status.next_generation(&publisher.name);
        let schema_set = status.schema_set.unwrap_or(publisher.schema_set);
        let next = Publisher { generation, schema_set, ..publisher.clone() };
        if record(port, &next, &status).await? {
            return Ok(Some(next));
        }
    }
}

/// Opens a generation that was chosen by a status; `false` if it has to be chosen again.
async fn record(
    port: &impl Port,
    publisher: &Publisher,
    chosen_by: &StreamStatus,
) -> Result<bool, ClientError> {
    match ask_patiently(port, StreamRequest::Open(publisher.clone())).await {
        Ok(_) => Ok(true),
        Err(_) if is_outdated(port, publisher, chosen_by).await? => Ok(false),
        Err(refused) => Err(refused),
    }
}

/// Whether a generation that goes on has a successor. It may have been chosen by the status of a node that was cut off.
async fn is_followed(
    port: &impl Port,
    publisher: &Publisher,
    chosen_by: &StreamStatus,
) -> Result<bool, ClientError> {
    if chosen_by.publishers.iter().all(|listed| listed.publisher != *publisher) {
        return Ok(false);
    }
    let status = status(port).await?;
    let newest = of_name(&status, &publisher.name).pop();
    Ok(newest.is_some_and(|newest| newest.publisher.generation > publisher.generation))
}

/// Whether windows were retired since a status, which has raised the lowest generation above the chosen one.
async fn is_outdated(
    port: &impl Port,
    publisher: &Publisher,
    chosen_by: &StreamStatus,
) -> Result<bool, ClientError> {
    Ok(status(port).await?.generation > chosen_by.generation.max(publisher.generation))
}

/// The generations with a name, the oldest first.
pub(crate) fn of_name<'s>(status: &'s StreamStatus, name: &str) -> Vec<&'s PublisherStatus> {
    let mut all: Vec<_> =
        status.publishers.iter().filter(|listed| listed.publisher.name == name).collect();
    all.sort_by_key(|listed| listed.publisher.generation);
    all
}

/// Those of them that still take batches.
fn unended<'s>(status: &'s StreamStatus, name: &str) -> std::vec::IntoIter<&'s PublisherStatus> {
    let mut all = of_name(status, name);
    all.retain(|listed| !listed.ended && listed.sealed.is_none());
    all.into_iter()
}

/// The generation that makes batches again, with the seals of the earlier ones that made the same batches.
fn choose(
    status: &StreamStatus,
    name: &str,
    backfill: bool,
    may_be_bulk: bool,
) -> Result<(Publisher, Vec<Seal>), ClientError> {
    let next = next(status, name, backfill)?;
    let all = of_name(status, name);
    match all.split_last() {
        Some((newest, _)) if newest.sealed.is_some() => {
            let (seals, first) = sealed(&all, newest.publisher.skip);
            let Publisher { opened_ms, skip, .. } = *first.unwrap_or(&next);
            Ok((Publisher { opened_ms, skip, ..next }, seals))
        }
        Some((newest, earlier)) if !newest.ended => {
            if newest.publisher.backfill != backfill {
                let message = format!(
                    "publisher '{name}' was started {} --backfill before: use the same options, or another \
                     name",
                    if backfill { "without" } else { "with" }
                );
                return Err(ClientError::bad_input(message));
            }
            Ok((newest.publisher.clone(), sealed(earlier, newest.publisher.skip).0))
        }
        _ => Ok((if may_be_bulk { next.bulk() } else { next }, Vec::new())),
    }
}

/// The seals of a publisher's last generations, back to the first one that was not sealed, and the first
/// of these generations. Each of them sent the batches that did not count before. One that has skipped
/// fewer batches of the source says nothing about the later ones.
fn sealed<'p>(
    generations: &[&'p PublisherStatus],
    skip: u64,
) -> (Vec<Seal>, Option<&'p Publisher>) {
    let mut seals = Vec::new();
    let mut first = None;
    for listed in generations.iter().rev().take_while(|listed| listed.publisher.skip == skip) {
        let Some(seal) = &listed.sealed else { break };
        seals.insert(0, seal.clone());
        first = Some(&listed.publisher);
    }
    (seals, first)
}

/// The next generation with a name.
pub(crate) fn next(
    status: &StreamStatus,
    name: &str,
    backfill: bool,
) -> Result<Publisher, ClientError> {
    let schema_set = status.schema_set.ok_or_else(|| {
        let message = "the stream has no schema set yet: cortado events reload";
        ClientError::bad_input(message)
    })?;
    let (name, generation) = (name.to_owned(), status.next_generation(name));
    Ok(Publisher { name, generation, opened_ms: now_ms(), backfill, schema_set, skip: 0 })
}

async fn end(port: &impl Port, publisher: &Publisher) -> Result<(), ClientError> {
    end_within(port, publisher, port.patience()).await
}

/// Ends a generation in which no batch is missing, and waits until the coordinator has read that. An
/// unacknowledged batch may be on some disk; then the number behind it ends the generation.
async fn end_within(
    port: &impl Port,
    publisher: &Publisher,
    limit: Duration,
) -> Result<(), ClientError> {
    let ending = async {
        let mut is_sent = false;
        loop {
            if !is_sent && let Some(number) = next_number(port, publisher.edge()).await? {
                let mut stamp = Stamp::last(number, publisher.schema_set);
                if publisher.backfill {
                    // The next generation may have events of any time, so the hold on retirement goes on.
                    stamp.low_watermark_ms = i64::MIN;
                }
                match port.send(stamp.header(port.job(), publisher, b""), Bytes::new()).await {
                    Ok(_) => is_sent = true,
                    // Another batch has the number.
                    Err(error) if error.kind == ErrorKind::Conflict => {}
                    Err(error) => return Err(error),
                }
            }
            let status = status(port).await?;
            if status.ended
                || unended(&status, &publisher.name).all(|listed| listed.publisher != *publisher)
            {
                return Ok(());
            }
            sleep(PAUSE).await;
        }
    };
    timeout(limit, ending).await.unwrap_or_else(|_| {
        let message = format!(
            "the earlier run of publisher '{}' could not be ended: try again later, or use another name",
            publisher.name
        );
        Err(ClientError::unavailable(message))
    })
}

/// The number behind the last batch of an edge that is on any disk; `None` if the stream has ended and dropped the edge.
async fn next_number(port: &impl Port, edge: Edge) -> Result<Option<u64>, ClientError> {
    let (mut next, mut from) = (0, 0);
    loop {
        let request = StreamRequest::Coverage { edge, from, whole: false };
        let (ClientResponse::Coverage(page), _) = ask_patiently(port, request).await? else {
            return Err(unexpected());
        };
        let behind = page.batches.iter().map(|(number, _)| number.saturating_add(1)).max();
        next = next.max(behind.unwrap_or_default()).max(page.floor);
        match page.next {
            Some(following) if following > from => from = following,
            _ => return Ok((!page.is_dropped()).then_some(next)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_generation_after_sealed_ones_continues_their_source() {
        let seal = |end| Some(Seal { end, ..Seal::default() });
        let listed = |generation, opened_ms, sealed| PublisherStatus {
            publisher: Publisher {
                name: "p".into(),
                generation,
                opened_ms,
                ..Publisher::default()
            },
            prefix: 0,
            beyond_gap: 0,
            watermark_ms: None,
            events: 0,
            dead: 0,
            ended: true,
            idle: true,
            sealed,
            waiting: 0,
            still_ms: 0,
            late_ms: 0,
            refused: None,
        };
        let publishers = vec![listed(0, 10, None), listed(1, 70, seal(4)), listed(2, 70, seal(2))];
        let mut status =
            StreamStatus { publishers, schema_set: Some(0), ..StreamStatus::default() };
        let (publisher, seals) = choose(&status, "p", false, true).unwrap();
        assert_eq!((publisher.generation, publisher.opened_ms, seals.len()), (3, 70, 2));
        // Only a new source is cut into large batches, and then by all its generations.
        assert!(!publisher.is_bulk() && choose(&status, "q", false, true).unwrap().0.is_bulk());
        let mut bulk = status.clone();
        bulk.publishers[2].publisher = bulk.publishers[2].publisher.clone().bulk().skipping(5);
        let (next, own) = choose(&bulk, "p", false, false).unwrap();
        assert_eq!((next.is_bulk(), next.skipped(), own.len()), (true, 5, 1));
        // A generation that has not ended goes on, with the options that it has.
        status.publishers.push(PublisherStatus { ended: false, ..listed(3, 70, None) });
        assert_eq!(
            choose(&status, "p", false, true).unwrap(),
            (status.publishers[3].publisher.clone(), seals)
        );
        assert_eq!(choose(&status, "p", true, true).unwrap_err().kind, ErrorKind::BadInput);
        // It has followed a generation that was sealed before its process could end it.
        status.publishers[3].publisher.skip = 6;
        assert_eq!(choose(&status, "p", false, true).unwrap().1, []);
    }
}
