//! Computes the plans of one attempt: most in place, over fetched blocks, and some as jobs.

use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_engine::blocks::Blocks;
use cortado_engine::sql::{Catalog, StoredTable, Work, prepare};
use cortado_engine::{Durability, Plan, Recompute};
use cortado_protocol::client::ClientRequest;
use cortado_protocol::part::{BlockRequest, Piece};
use cortado_protocol::{JobId, frame};

use super::line::{Call, Line, Stop};
use crate::data::{Dataset, SLOTS};

/// The share of the plans that run as jobs.
const JOBS: f64 = 0.08;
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
        let of_query = JobId::v7(1_800_000_000_000, self.line.random() as u32);
        let job = plan.write().map_or(of_query, |write| write.writer.job());
        let data = Dataset::of(job, (PLAN, &prepared.text), Vec::new(), 0);
        if self.line.chance(JOBS) {
            self.send(plan.wanted_blocks().iter().map(|(wanted, _)| wanted.part)).await?;
            return Ok(self.line.call(Call::Run(data)).await?.1);
        }
        let blocks = self.fetch(plan).await?;
        let computed = Recompute::new(plan, &data.spec).map_err(Stop::of)?.reading(blocks);
        let outcome = computed.run(Durability { replicas: 1, min_copies: 1 }).map_err(Stop::of)?;
        self.unsent.extend(outcome.blocks);
        Ok(outcome.reports[0].load().map_err(Stop::of)?.bytes)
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
    async fn fetch(&self, plan: &Plan) -> Result<Blocks, Stop> {
        let mut blocks = self.unsent.clone();
        let wanted = plan.wanted_blocks().into_iter().map(|(wanted, _)| wanted);
        let mut wanted = Vec::from_iter(wanted.filter(|of| !self.is_unsent(of.part)));
        while !wanted.is_empty() {
            let tail = self.ask(BlockRequest::Read(wanted.clone())).await?;
            for Piece { part, number, bytes, .. } in
                frame::from_postcard::<Vec<_>>(&tail).map_err(Stop::of)?
            {
                let of = wanted.iter_mut().find(|of| of.part == part);
                of.ok_or_else(|| Stop::of("a node has sent a block of another part"))?
                    .numbers
                    .remove(number);
                blocks.entry(part).or_default().insert(number, bytes.into());
            }
            wanted.retain(|of| !of.numbers.is_empty());
        }
        Ok(blocks)
    }

    async fn ask(&self, request: BlockRequest) -> Result<Bytes, Stop> {
        Ok(self.line.call(Call::Ask(ClientRequest::Blocks(request))).await?.1)
    }
}
