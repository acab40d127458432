//! Finds the statements whose events count although a recovery of the catalog has lost their commits.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_protocol::catalog::{CatalogRequest, Listing, NameState};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::outbox::{OutboxStatus, Position};
use cortado_protocol::stream::Cursor;
use cortado_protocol::view::ViewRequest;
use cortado_protocol::{Edge, JobId};
use cortado_sdk::{Requests, terms, views};
use cortado_stream::statement::{Record, STATEMENTS};
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use super::output::warn;
use crate::{Cluster, Error, stream};

/// How long a stream has for its answer. It may have lost batches together with the catalog.
const PATIENCE: Duration = Duration::from_secs(30);
/// Pause while a stream has not published its last statement.
const PAUSE: Duration = Duration::from_millis(200);

/// A row of [`STATEMENTS`], and the name of its stream.
#[derive(Serialize, Deserialize)]
pub(super) struct LostCommit {
    #[serde(default)]
    pub(super) stream: String,
    statement_id: String,
    #[serde(flatten)]
    pub(super) record: Record,
}

impl LostCommit {
    /// The place of its last batch, and its own place among the transactions of that batch.
    fn position(&self) -> Option<(Position, u64)> {
        let mut numbers =
            self.statement_id.split('-').map(|digits| u64::from_str_radix(digits, 16).ok());
        Some((
            Position { edge: Edge(numbers.next()??), number: numbers.next()?? },
            numbers.next()??,
        ))
    }
}

/// The catalog, with the contents of the `wanted` objects.
pub(super) async fn read_catalog(cluster: &Cluster, wanted: Vec<JobId>) -> Result<Listing, Error> {
    let read = CatalogRequest::Read { wanted, known: None, may_lag: false };
    match cluster.ask(ClientRequest::Catalog(read)).await?.0 {
        ClientResponse::Listing(listing) => Ok(listing),
        _ => Err(Error::unexpected()),
    }
}

/// The lost commits of all running streams. It warns of a stream that does not tell all of them.
pub(super) async fn list(cluster: &Cluster) -> Result<Vec<LostCommit>, Error> {
    let listing = read_catalog(cluster, Vec::new()).await?;
    let names = listing.objects.names.iter();
    let streams = names.filter(|name| name.id.view.is_none() && name.state == NameState::Live);
    let all = join_all(streams.map(|name| {
        let outbox = listing.outboxes.get(&name.id.stream).copied().unwrap_or_default();
        async move {
            let mut found = BTreeMap::new();
            let search = timeout(PATIENCE, collect(cluster, name.id.stream, outbox, &mut found));
            if !matches!(search.await, Ok(Ok(()))) {
                warn(&format!(
                    "the stream '{}' may count further statements whose commits are lost: see `cortado events status`, \
                     and run this command again",
                    name.full
                ));
            }
            found.into_values().map(move |lost| LostCommit { stream: name.full.clone(), ..lost })
        }
    }));
    Ok(all.await.into_iter().flatten().collect())
}

async fn collect(
    cluster: &Cluster,
    job: JobId,
    outbox: OutboxStatus,
    found: &mut BTreeMap<(Position, u64), LostCommit>,
) -> Result<(), Error> {
    // Behind the read barrier, the status has all acknowledged batches.
    let barrier = ViewRequest::Snapshot { query: terms::random(), views: Vec::new(), times: 0..0 };
    views::ask(cluster, job, barrier).await?;
    let publishers = stream::status(cluster, job).await?.publishers;
    let last_batches = publishers.iter().filter_map(|listed| {
        Some(Position { edge: listed.publisher.edge(), number: listed.prefix.checked_sub(1)? })
    });
    let awaited = Vec::from_iter(last_batches.filter(|last| outbox.has_lost(*last)));
    if awaited.is_empty() {
        return Ok(());
    }
    let mut cursor = Cursor::default();
    loop {
        let page = stream::rows(cluster, job, STATEMENTS, cursor.clone()).await?;
        let rows =
            page.rows.iter().filter_map(|row| serde_json::from_str::<LostCommit>(&row.json).ok());
        found.extend(
            rows.filter_map(|row| {
                Some((row.position().filter(|(at, _)| outbox.has_lost(*at))?, row))
            }),
        );
        if page.cursor == cursor {
            if awaited.iter().all(|last| found.contains_key(&(*last, 0))) {
                return Ok(());
            }
            sleep(PAUSE).await;
        }
        cursor = page.cursor;
    }
}
