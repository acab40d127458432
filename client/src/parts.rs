//! Reads the events that compaction has moved from a stream's batches into parts.

use bytes::Bytes;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::stream::Place;
use cortado_protocol::stream::{
    Publisher, StoredEvent, StreamRequest, StreamResponse, StreamStatus,
};
use cortado_protocol::{Edge, JobId, META_SLOT, PartOf, Rules, Slot};
use cortado_session::Requests;
use cortado_stream::compaction::Contents;
use cortado_stream::{Cut, events_of_part};

use crate::Error;
use crate::cluster::{Cluster, unexpected};
use crate::requests::Through;

/// The parts of a stream at one moment.
#[derive(Default)]
pub(crate) struct Parts {
    pub(crate) edges: Vec<Edge>,
    /// The batches of the listed publishers that are in these parts, or are retired.
    pub(crate) floors: Cut,
    slots: u8,
    /// Publishers of earlier generations are listed, or are wholly in parts.
    generation: u32,
}

impl Parts {
    /// The parts that a stream has now.
    pub(crate) async fn of(
        cluster: &Cluster,
        job: JobId,
        status: &StreamStatus,
    ) -> Result<Self, Error> {
        // Only a checkpoint lists parts, and nodes of an earlier release do not know the request.
        if status.retired.is_none() || Through(cluster).terms().await?.1 < Rules::V3 {
            return Ok(Self::default());
        }
        match cluster.request(&ClientRequest::Stream(job, StreamRequest::Parts)).await?.0 {
            ClientResponse::Stream(StreamResponse::Parts { floors, slots }) => {
                let edges =
                    Vec::from_iter(floors.iter().flat_map(|floors| floors.parts(PartOf::Events)));
                let floors = floors
                    .into_iter()
                    .flat_map(|floors| floors.floors)
                    .filter(|(edge, _)| edge.is_publisher() && !edges.is_empty());
                Ok(Self {
                    floors: floors.collect(),
                    edges,
                    slots,
                    generation: status.retired.map_or(0, |retired| retired.known_below),
                })
            }
            other => Err(unexpected(&other)),
        }
    }

    /// Visits the events of some parts that a cut lacks, of the publishers whose names are wanted. Returns these publishers,
    /// each with the number behind its last batch there.
    pub(crate) async fn visit(
        &self,
        (cluster, job): (&Cluster, JobId),
        (read, is_wanted): (&Cut, impl Fn(&str) -> bool),
        mut visit: impl FnMut(&Publisher, Vec<StoredEvent>) -> Result<(), Error>,
    ) -> Result<Vec<(Publisher, u64)>, Error> {
        let damaged =
            |why: String| Error::Incomplete(format!("a part of the stream can't be read: {why}"));
        let mut all = std::collections::BTreeMap::<Edge, (Publisher, u64)>::new();
        for &part in &self.edges {
            let mut publishers = Contents::decode(&slot_of(cluster, job, part, META_SLOT).await?)
                .map_err(|error| damaged(error.to_string()))?
                .publishers;
            publishers.retain(|edge, (name, end)| is_wanted(name) && read.of(*edge) < *end);
            for (edge, (name, end)) in &publishers {
                let new = || {
                    (
                        Publisher {
                            name: name.clone(),
                            generation: edge.generation().unwrap_or_default(),
                            ..Publisher::default()
                        },
                        0,
                    )
                };
                let (_, next) = all.entry(*edge).or_insert_with(new);
                *next = self.floors.of(*edge).max(*end).max(*next);
            }
            for slot in (0..self.slots).filter(|_| !publishers.is_empty()) {
                let block = slot_of(cluster, job, part, Slot(slot)).await?;
                for (edge, mut events) in
                    events_of_part(&block).map_err(|error| damaged(error.to_string()))?
                {
                    events.retain(|event| {
                        publishers.contains_key(&edge) && !read.has(edge, event.batch)
                    });
                    if let Some((publisher, _)) = all.get(&edge).filter(|_| !events.is_empty()) {
                        tokio::task::block_in_place(|| visit(publisher, events))?;
                    }
                }
            }
        }
        Ok(all.into_values().collect())
    }
}

/// The kept events of the batch of a place; `None` unless it is compacted.
pub(crate) async fn events_near(
    cluster: &Cluster,
    (job, status): (JobId, &StreamStatus),
    Place { edge, batch, .. }: Place,
) -> Result<Option<Vec<StoredEvent>>, Error> {
    let parts = Parts::of(cluster, job, status).await?;
    let (mut found, known) = (Vec::new(), parts.floors.edges().find(|(of, _)| *of == edge));
    if !parts.edges.is_empty() && known.is_none_or(|(_, floor)| batch < floor) {
        let add = |publisher: &Publisher, events: Vec<StoredEvent>| {
            found.extend(
                events.into_iter().filter(|event| publisher.edge() == edge && event.batch == batch),
            );
            Ok(())
        };
        parts
            .visit(
                (cluster, job),
                (&Cut::default(), |name: &str| {
                    Edge::publisher(name, edge.generation().unwrap_or_default()) == edge
                }),
                add,
            )
            .await?;
        if known.is_some() || !found.is_empty() || edge.generation() < Some(parts.generation) {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

async fn slot_of(cluster: &Cluster, job: JobId, part: Edge, slot: Slot) -> Result<Bytes, Error> {
    match cluster.request(&ClientRequest::Stream(job, StreamRequest::Part(part, slot))).await? {
        (ClientResponse::Stream(StreamResponse::Part), delta) => Ok(delta),
        (other, _) => Err(unexpected(&other)),
    }
}
