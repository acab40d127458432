//! Computes the plans of one attempt: most in place, over cached blocks, and some on the nodes.

use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_engine::blocks::{Blocks, CachedBlocks};
use cortado_engine::sql::{Catalog, StoredTable, Work, prepare};
use cortado_engine::{Durability, Plan, Recompute};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::job::{JobSpec, JobState, JobStatus, Manifest};
use cortado_protocol::part::{BlockRequest, Piece};
use cortado_protocol::{JobId, Rules, frame};

use super::line::{Call, Line, Stop};
use crate::data::{Dataset, SLOTS};

/// The share of the plans that run as jobs.
const JOBS: f64 = 0.08;
/// The share of the other queries that are transient ones.
const TRANSIENT: f64 = 0.3;
/// The wall clock at the start of a run.
const WALL_MS: u64 = 1_800_000_000_000;
/// The name of every plan.
const PLAN: &str = "sql";

pub(super) struct Computer<'l> {
    line: &'l Line,
    /// The blocks that no node has yet.
    unsent: Blocks,
}

impl<'l> Computer<'l> {
    pub(super) fn new(line: &'l Line) -> Self {
        Self { line, unsent: Blocks::new() }
    }

    /// The first file of the result of some work over these tables.
    pub(super) async fn compute(
        &mut self,
        work: &Work,
        stored: BTreeMap<String, StoredTable>,
    ) -> Result<Bytes, Stop> {
        let prepared =
            prepare(PLAN, work, &Catalog { stored, ..Catalog::default() }).map_err(Stop::of)?;
        let plan = &prepared.plan;
        let of_query = JobId::v7(WALL_MS, self.line.random() as u32);
        let job = plan.write().map_or(of_query, |write| write.writer.job());
        let data = Dataset::of(job, (PLAN, &prepared.text), Vec::new(), 0);
        if self.line.chance(JOBS) {
            self.send(plan.wanted_blocks().iter().map(|(wanted, _)| wanted.part)).await?;
            return Ok(self.line.call(Call::Run(data)).await?.1);
        }
        if plan.write().is_none() && self.line.chance(TRANSIENT) {
            self.send(plan.wanted_blocks().iter().map(|(wanted, _)| wanted.part)).await?;
            let job = JobId::query(
                WALL_MS + self.line.now.get().as_millis() as u64,
                self.line.chance(0.5),
                self.line.random(),
            );
            return self.query(JobSpec { job, ..data.spec }).await;
        }
        let computed = Recompute::new(plan, &data.spec).map_err(Stop::of)?.unpartitioned();
        let computed =
            computed.reading(self.unsent.clone()).reading_cached(self.fetch(plan).await?);
        let outcome = computed.run(Durability { replicas: 1, min_copies: 1 }).map_err(Stop::of)?;
        self.unsent.extend(outcome.blocks);
        Ok(outcome.reports[0].load().map_err(Stop::of)?.bytes)
    }

    /// Runs a transient query. Its result has one chunk.
    async fn query(&self, spec: JobSpec) -> Result<Bytes, Stop> {
        let (job, mut request) = (spec.job, ClientRequest::submit(Rules::NEWEST, spec));
        let files = loop {
            match self.line.call(Call::Ask(request)).await?.0 {
                ClientResponse::Status(JobStatus {
                    manifest: Some(Manifest::Done { files, .. }),
                    ..
                }) => break files,
                // The nodes have given up a session that was cut off.
                ClientResponse::Status(JobStatus { state: JobState::Cancelled, .. }) => {
                    return Err(Stop::Stale);
                }
                ClientResponse::Status(JobStatus {
                    state: JobState::Failed { message }, ..
                }) => return Err(Stop::of(message)),
                ClientResponse::Status(_) => request = ClientRequest::Status { job, wait_ms: 500 },
                other => return Err(Stop::unexpected(&other)),
            }
        };
        let (_, bytes) = self.line.call(Call::Ask(ClientRequest::Result { job, chunk: 0 })).await?;
        if job.keeps_nothing() && self.line.chance(0.9) {
            self.line.call(Call::Ask(ClientRequest::Cancel(job))).await?;
        }
        Ok(bytes.slice(..files[0].bytes as usize))
    }

    pub(super) fn is_unsent(&self, part: JobId) -> bool {
        self.unsent.contains_key(&part)
    }

    /// Puts these parts on W disks, unless they are there.
    pub(super) async fn send(&mut self, parts: impl Iterator<Item = JobId>) -> Result<(), Stop> {
        for part in parts {
            let blocks = self.unsent.remove(&part).unwrap_or_default();
            for (number, block) in &blocks {
                let bytes = block.read().map_err(Stop::of)?;
                self.ask(BlockRequest::Put { part, slots: SLOTS, number: *number, bytes }).await?;
            }
            self.line.journal.borrow_mut().stored(part, blocks.len() as u64);
        }
        Ok(())
    }

    /// The blocks that a plan reads. Each is small enough for one piece.
    async fn fetch(&self, plan: &Plan) -> Result<CachedBlocks, Stop> {
        let (mut blocks, cache) = (CachedBlocks::new(), &self.line.caches.blocks);
        let wanted = plan.wanted_blocks().into_iter().map(|(wanted, _)| wanted);
        let mut wanted = Vec::from_iter(wanted.filter(|unread| !self.is_unsent(unread.part)));
        wanted.retain_mut(|unread| {
            cache.take(unread, &mut blocks);
            !unread.numbers.is_empty()
        });
        while !wanted.is_empty() {
            let tail = self.ask(BlockRequest::Read(wanted.clone())).await?;
            for Piece { part, number, bytes, .. } in
                frame::from_postcard::<Vec<_>>(&tail).map_err(Stop::of)?
            {
                let unread = wanted.iter_mut().find(|unread| unread.part == part);
                unread
                    .ok_or_else(|| Stop::of("a node has sent a block of another part"))?
                    .numbers
                    .remove(number);
                cache.add((part, number), bytes, &mut blocks).map_err(Stop::of)?;
            }
            wanted.retain(|unread| !unread.numbers.is_empty());
        }
        Ok(blocks)
    }

    async fn ask(&self, request: BlockRequest) -> Result<Bytes, Stop> {
        Ok(self.line.call(Call::Ask(ClientRequest::Blocks(request))).await?.1)
    }
}
