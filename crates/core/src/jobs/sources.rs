//! The batches that stages read: those of the job's own tables, and those of loads. This file says which slots store
//! them, and which of them this node lacks.

use cortado_engine::sql::SqlState;
use cortado_engine::stages::Source;
use cortado_protocol::job::JobEntry;
use cortado_protocol::limits::BATCHES;
use cortado_protocol::peer::EdgeCoverage;
use cortado_protocol::{Coverage, Edge, JobId, Slot, SlotSet, home_slot};

use crate::facts::Facts;
use crate::jobs::log::BoundPlan;
use crate::storage::record::Located;

/// Why work can't run.
#[derive(Debug)]
pub(crate) enum Lack {
    /// These entries of a job have to be fetched.
    Gaps(JobId, Vec<EdgeCoverage>),
    /// Entries of this job are on their way into the log.
    Pending(JobId),
    /// No node will ever have its input. The sentence is for the user.
    Lost(String),
}

/// Why a query fails that needs a deleted part. Its session begins again.
pub(crate) fn outrun(table: &str) -> String {
    SqlState::SERIALIZATION.with(format!(
        "the table '{table}' was dropped, or a part of it was deleted, before the query had read it"
    )).into()
}

/// Why a query fails if a host can't scan its shards of a view. Its session begins again.
pub(crate) fn shards_moved() -> String {
    SqlState::SERIALIZATION
        .with("the shards of a view have moved before the query had read them")
        .into()
}

/// Some entries of the job log.
pub(crate) fn of_log(coverage: Coverage) -> EdgeCoverage {
    EdgeCoverage { edge: Edge::JOB, slots: SlotSet::META, coverage }
}

/// All of the job log. With only a part of it, a node could take an ended stream for a running one.
pub(crate) fn whole_log() -> EdgeCoverage {
    of_log(Coverage::range(0, JobEntry::NUMBERS))
}

/// The batches of one table of a job.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TableBatches {
    pub(crate) job: JobId,
    table: usize,
    /// Their number.
    end: u64,
    slots: u8,
    /// Whether each is stored whole in its home slot. Otherwise each has a delta in every slot.
    is_whole: bool,
}

impl TableBatches {
    /// The batches of a source of a job whose tables have these ends; `None` if the source is no table.
    pub(crate) fn of(plan: &BoundPlan, ends: &[u64], source: Source) -> Option<Self> {
        match source {
            Source::Upload(table) => Some(Self::uploaded(plan, ends, table)),
            Source::Load { load, .. } => Some(Self {
                job: load.job,
                slots: load.slots,
                ..Self::uploaded(plan, &[load.batches], 0)
            }),
            Source::Stream(_) | Source::View(_) => None,
        }
    }

    /// The batches of one of the job's own tables.
    pub(crate) fn uploaded(
        BoundPlan { spec, plan, .. }: &BoundPlan,
        ends: &[u64],
        table: usize,
    ) -> Self {
        let end = ends.get(table).copied().unwrap_or(0).min(BATCHES);
        Self { job: spec.job, table, end, slots: spec.slots, is_whole: plan.rules().stores_whole() }
    }

    pub(crate) fn edge(self) -> Edge {
        Edge::table(self.table)
    }

    /// The slots that store whole batches, each with the numbers of its batches.
    pub(crate) fn homes(self) -> impl Iterator<Item = (Slot, impl Iterator<Item = u64>)> {
        (0..self.end.min(self.slots.into())).map(move |first| {
            let home = home_slot(self.job, self.table as u16, first, self.slots);
            (home, (first..self.end).step_by(self.slots.into()))
        })
    }

    fn within(self, slots: SlotSet) -> EdgeCoverage {
        let slots = slots.and(SlotSet::first(self.slots.into()));
        EdgeCoverage { edge: self.edge(), slots, coverage: Coverage::range(0, self.end) }
    }

    /// Those of these slots that this node lacks. Pending records count as held.
    pub(crate) fn missing(self, facts: &Facts, slots: SlotSet) -> Vec<EdgeCoverage> {
        let (edge, held) = (self.edge(), facts.ledger.edge(self.job, self.edge()));
        let mut gaps = match held {
            _ if self.is_whole => {
                let gap = |(home, numbers): (Slot, _)| {
                    let lacks = |number: &u64| {
                        held.is_none_or(|held| !held.slots(*number, false).contains(home))
                    };
                    let coverage = Iterator::filter(numbers, lacks).collect();
                    EdgeCoverage { edge, slots: SlotSet::one(home), coverage }
                };
                self.homes().filter(|(home, _)| slots.contains(*home)).map(gap).collect()
            }
            Some(held) => held.missing(&[self.within(slots)]),
            None => vec![self.within(slots)],
        };
        gaps.retain(|gap| !gap.coverage.is_empty() && !gap.slots.is_empty());
        gaps
    }

    /// Whether a record of these slots is on its way into the log.
    pub(crate) fn is_pending(self, facts: &Facts, slots: SlotSet) -> bool {
        let held = facts.ledger.edge(self.job, self.edge());
        held.is_some_and(|held| held.awaits(&self.within(slots)))
    }

    /// Their durable records in these slots.
    pub(crate) fn located(self, facts: &Facts, slots: SlotSet) -> Vec<Located> {
        facts.ledger.located(self.job, &self.within(slots))
    }

    /// Adds the bytes of these batches, as they were sent, to those of each slot. The bytes of a load come from the plan,
    /// and those of an upload from its summaries, which the coordinator has.
    pub(crate) fn weigh(self, facts: &Facts, source: Source, by_slot: &mut [u64]) {
        let mut add = |slot: Slot, bytes: u64| {
            if let Some(sum) = by_slot.get_mut(usize::from(slot.0)) {
                *sum += bytes.max(1);
            }
        };
        if let Source::Load { load, .. } = source {
            let each = (load.bytes / self.end.max(1)).min(u32::MAX.into());
            for (home, numbers) in self.homes() {
                add(home, each * numbers.size_hint().0 as u64);
            }
            return;
        }
        let held = facts.ledger.edge(self.job, self.edge()).into_iter();
        let sent = held.flat_map(|held| held.sources(0)).take_while(|(at, _)| *at < self.end);
        if self.is_whole {
            for (number, sent) in sent {
                add(home_slot(self.job, self.table as u16, number, self.slots), sent.bytes.into());
            }
        } else {
            let all: u64 = sent.map(|(_, sent)| u64::from(sent.bytes)).sum();
            (0..self.slots).for_each(|slot| add(Slot(slot), all / u64::from(self.slots)));
        }
    }
}
