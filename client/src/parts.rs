//! Reads the events that compaction has moved from a stream's batches into parts.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use cortado_protocol::stream::{
    Floors, Publisher, StoredEvent, StreamRequest, StreamResponse, StreamStatus,
};
use cortado_protocol::{Edge, JobId, META_SLOT, PartOf, Slot};
use cortado_sdk::requests::ask_stream;
use cortado_stream::compaction::Contents;
use cortado_stream::{Cut, events_of_part};
use futures_util::future::try_join_all;

use crate::{Cluster, Error};

/// The parts of a stream at one moment.
pub(crate) struct Parts<'c> {
    cluster: &'c Cluster,
    job: JobId,
    /// The newest one comes first, because the next merge may replace it.
    pub(crate) all: Vec<(Edge, Arc<Contents>)>,
    /// `None` without parts.
    floors: Option<Floors>,
    slots: u8,
}

fn damaged(why: impl std::fmt::Display) -> Error {
    Error::incomplete(format!("a part of the stream can't be read: {why}"))
}

fn publisher_of(edge: Edge, name: &str) -> Publisher {
    Publisher {
        name: name.to_owned(),
        generation: edge.generation().unwrap_or_default(),
        ..Publisher::default()
    }
}

impl<'c> Parts<'c> {
    /// The parts that a stream has now.
    pub(crate) async fn of(
        cluster: &'c Cluster,
        job: JobId,
        status: &StreamStatus,
    ) -> Result<Self, Error> {
        let mut parts = Self { cluster, job, all: Vec::new(), floors: None, slots: 0 };
        // Only a checkpoint lists parts.
        if status.retired.is_none() {
            return Ok(parts);
        }
        let (answer, _) = ask_stream(cluster, job, StreamRequest::Parts).await?;
        let StreamResponse::Parts { floors, slots } = answer else {
            return Err(Error::unexpected());
        };
        let edges = Vec::from_iter(floors.iter().flat_map(|floors| floors.parts(PartOf::Events)));
        let mut known = cluster.parts.lock().await;
        for part in edges.into_iter().rev() {
            let contents = match known.get(&(job, part)) {
                Some(contents) => Arc::clone(contents),
                None => Arc::new(
                    Contents::decode(&parts.slot(part, META_SLOT).await?).map_err(damaged)?,
                ),
            };
            parts.all.push((part, contents));
        }
        *known =
            parts.all.iter().map(|(part, contents)| ((job, *part), Arc::clone(contents))).collect();
        Ok(Self { floors: floors.filter(|_| !parts.all.is_empty()), slots, ..parts })
    }

    /// The batches of the listed publishers that are in these parts, or are retired.
    pub(crate) fn floors(&self) -> Cut {
        self.floors
            .iter()
            .flat_map(|stored| &stored.floors)
            .copied()
            .filter(|(edge, _)| edge.is_publisher())
            .collect()
    }

    /// The publishers of their events, each with the numbers from its first batch there up to its floor.
    pub(crate) fn publishers(&self) -> BTreeMap<Edge, (Publisher, Range<u64>)> {
        let (mut all, floors) = (BTreeMap::new(), self.floors());
        for (edge, (name, batches)) in
            self.all.iter().flat_map(|(_, contents)| &contents.publishers)
        {
            let (_, known) = all
                .entry(*edge)
                .or_insert_with(|| (publisher_of(*edge, name), batches.start..floors.of(*edge)));
            *known = known.start.min(batches.start)..known.end.max(batches.end);
        }
        all
    }

    /// The numbers of the batches that a publisher has in parts; `None` if the one with this number is in the log.
    pub(crate) fn batches_around(&self, edge: Edge, batch: u64) -> Option<Range<u64>> {
        self.floors.as_ref().filter(|floors| floors.is_gone(edge, batch))?;
        let floor = self.floors().of(edge);
        Some(self.publishers().remove(&edge).map_or(floor..floor, |(_, batches)| batches))
    }

    /// Visits the events behind a cut, of the publishers whose names are wanted.
    pub(crate) async fn visit_after(
        &self,
        read: &Cut,
        is_wanted: impl Fn(&str) -> bool,
        visit: impl FnMut(&Publisher, Vec<StoredEvent>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        self.visit(|edge, name| if is_wanted(name) { read.of(edge)..u64::MAX } else { 0..0 }, visit)
            .await
    }

    /// Visits the events of the batches that are `wanted` of the publisher with an edge and a name.
    pub(crate) async fn visit(
        &self,
        wanted: impl Fn(Edge, &str) -> Range<u64>,
        mut visit: impl FnMut(&Publisher, Vec<StoredEvent>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        for (part, contents) in &self.all {
            let has_any = contents.publishers.iter().any(|(edge, (name, own))| {
                let wanted = wanted(*edge, name);
                own.start.max(wanted.start) < own.end.min(wanted.end)
            });
            if !has_any {
                continue;
            }
            let mut by_edge = BTreeMap::<_, Vec<_>>::new();
            for block in
                try_join_all((0..self.slots).map(|slot| self.slot(*part, Slot(slot)))).await?
            {
                for (edge, events) in events_of_part(&block).map_err(damaged)? {
                    by_edge.entry(edge).or_default().extend(events);
                }
            }
            for (edge, mut events) in by_edge {
                let (name, _) =
                    contents.publishers.get(&edge).ok_or_else(|| damaged("it lacks a name"))?;
                let wanted = wanted(edge, name);
                events.retain(|event| wanted.contains(&event.batch));
                if !events.is_empty() {
                    visit(&publisher_of(edge, name), events)?;
                }
            }
        }
        Ok(())
    }

    async fn slot(&self, part: Edge, slot: Slot) -> Result<Bytes, Error> {
        match ask_stream(self.cluster, self.job, StreamRequest::Part(part, slot)).await? {
            (StreamResponse::Part, delta) => Ok(delta),
            _ => Err(Error::unexpected()),
        }
    }
}
