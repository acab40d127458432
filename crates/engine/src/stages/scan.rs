//! The scan: reads the deltas of stored batches.
//!
//! It combines the groups of all its batches, so a query with few keys sends almost nothing. Groups that do not fit
//! in memory leave early, and the fold combines the rest.

use bytes::Bytes;
use cortado_protocol::{Slot, SlotSet};

use super::graph::{Stage, Stages};
use super::piece::{Content, Output};
use super::route::route;
use super::sink::Sink;
use crate::delta::{Made, Section, made_by, section};
use crate::error::FinalError;
use crate::fold::Fold;
use crate::operators::{Relation, top};
use crate::plan::Shape;
use crate::spill::{Space, Writer};
use crate::tally::Tally;
use crate::wire::{DeltaError, Reader};

/// Most bytes of deltas that are collected before their groups are combined.
const WAITING_BYTES: usize = 16 << 20;
/// Most memory of combined groups. One group is one record, and records have a limit.
const COMBINED_BYTES: usize = 256 << 20;

/// Encoded groups: their pipeline, their number and their bytes.
type GroupList = (usize, u64, Bytes);

/// A task of the scan. It takes deltas in any order.
pub struct Scan {
    stages: Stages,
    /// By partition: the groups, and the lists that wait for them.
    groups: Vec<(Fold, Vec<GroupList>)>,
    waiting_bytes: usize,
    /// By pipeline: the rows, and their number.
    rows: Vec<(u64, Writer)>,
    /// By keying: the stages that join with it.
    joins: Vec<Vec<u8>>,
    scanned: Vec<Tally>,
    sink: Sink,
}

impl Scan {
    /// A task without deltas.
    #[must_use]
    pub fn new(stages: &Stages) -> Self {
        let plan = &stages.plan;
        let mut joins = vec![Vec::new(); plan.keyings().len()];
        for (at, join) in plan.queries().iter().flat_map(|query| query.joins.iter().enumerate()) {
            let (readers, stage) = (&mut joins[join.keying], stages.number(Stage::Join(at)));
            if !readers.contains(&stage) {
                readers.push(stage);
            }
        }
        Self {
            stages: stages.clone(),
            groups: (0..stages.partitions).map(|_| (Fold::new(plan), Vec::new())).collect(),
            waiting_bytes: 0,
            rows: plan.pipelines().iter().map(|_| Default::default()).collect(),
            joins,
            scanned: vec![Tally::default(); plan.pipelines().len()],
            sink: Sink::default(),
        }
    }

    /// Sums in floating point from now on, which loses digits: a fault that the simulator must find.
    #[doc(hidden)]
    pub fn plant_float_sums(&mut self) {
        self.groups.iter_mut().for_each(|(fold, _)| fold.plant_float_sums());
    }

    /// Bytes of memory that its groups take.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.groups.iter().map(|(fold, _)| fold.bytes()).sum()
    }

    /// Adds the delta that a batch of the table has for a partition.
    ///
    /// # Errors
    /// If the bytes are not such a delta, or a scratch file can't be written. The task can't go on then.
    pub fn add(
        &mut self,
        table: usize,
        (partition, delta): (Slot, &Bytes),
        space: &Space<'_>,
    ) -> Result<(), FinalError> {
        let plan = &self.stages.plan;
        let groups = self.groups.get_mut(usize::from(partition.0));
        let (_, waiting) = groups.ok_or(DeltaError::Malformed("unknown partition"))?;
        let mut reader = Reader(delta);
        while !reader.is_empty() {
            let Section { number, entries, content } = section(&mut reader)?;
            match made_by(plan, table, number)? {
                Made::Keying(at) => {
                    for to in &self.joins[at] {
                        self.sink.put(
                            (*to, partition, Content::Keyed(at)),
                            entries,
                            content,
                            space,
                        )?;
                    }
                }
                Made::Pipeline(at) => {
                    self.scanned[at].add(entries, content);
                    let pipeline = &plan.pipelines()[at];
                    if let Shape::Groups { .. } = pipeline.shape {
                        waiting.push((pipeline.into, entries, delta.slice_ref(content)));
                        continue;
                    }
                    let (count, rows) = &mut self.rows[pipeline.into];
                    *count = count.saturating_add(entries);
                    rows.buffer.extend_from_slice(content);
                    rows.wrote(space)?;
                }
            }
        }
        self.waiting_bytes += delta.len();
        // States take several times the bytes of their deltas.
        if self.waiting_bytes >= WAITING_BYTES.min(space.working() / 16) {
            self.combine(space)?;
            if self.bytes() > COMBINED_BYTES.min(space.working() / 2) {
                self.send_groups(space)?;
            }
        }
        Ok(())
    }

    /// Combines partition by partition: the state of one fits the processor's caches, that of all does not.
    fn combine(&mut self, space: &Space<'_>) -> Result<(), DeltaError> {
        self.waiting_bytes = 0;
        for (fold, waiting) in self.groups.iter_mut().filter(|(_, waiting)| !waiting.is_empty()) {
            fold.merge(&std::mem::take(waiting))?;
        }
        space.between();
        Ok(())
    }

    fn send_groups(&mut self, space: &Space<'_>) -> Result<(), FinalError> {
        let to = self.stages.number(Stage::Fold);
        for (partition, (fold, _)) in (0..).map(Slot).zip(&mut self.groups) {
            fold.drain(|at, entries, list| {
                self.sink.put((to, partition, Content::Groups(at)), entries, list, space)
            })?;
        }
        Ok(())
    }

    /// The output, once all deltas of these slots are added.
    ///
    /// # Errors
    /// If a delta was damaged, or scratch files fail.
    pub fn finish(mut self, slots: SlotSet, space: &Space<'_>) -> Result<Output, FinalError> {
        self.combine(space)?;
        self.send_groups(space)?;
        let Self { stages, rows, scanned, mut sink, .. } = self;
        for (pipeline, (count, written)) in
            rows.into_iter().enumerate().filter(|(_, rows)| rows.0 > 0)
        {
            // Only groups are shared by queries.
            let mut queries = stages.plan.queries().iter().enumerate();
            let Some((at, query)) = queries.find(|(_, query)| query.pipeline == pipeline) else {
                continue;
            };
            let mut rows = Relation::new(query.base_types(), count, written.finish(space)?);
            if let Some(best) = &query.top {
                rows = top::top(best, rows, space)?;
            }
            route(&stages, (Stage::Scan, at), rows, &mut sink, space)?;
        }
        Ok(sink.finish((Stages::SCAN, slots), scanned, space)?)
    }
}
