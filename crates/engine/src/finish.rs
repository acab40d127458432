//! The finish of a job while protocol 22 is in force, which has no stages: the coordinator alone makes the result
//! files from the outputs of the slots.

mod keys;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use cortado_protocol::{Slot, SlotSet};

pub use self::keys::LookupRequest;
use self::keys::WantedKeys;
use crate::error::FinalError;
use crate::lookup::for_each_found;
use crate::operators::join::{Reference, join};
use crate::operators::{Relation, order, top};
use crate::plan::{Join, Plan, Query, slot_of};
use crate::report::Report;
use crate::spill::{Cursor, Run, Space};
use crate::tally::Tally;
use crate::wire::{DeltaError, NOT_COMPUTED};

/// The next step.
#[derive(Clone, Debug)]
pub enum FinalStep {
    /// Pass the answer of each slot of each request to [`Final::add_rows`], then call
    /// [`Final::next`] again.
    Lookup(Vec<LookupRequest>),
    /// The result files, without the receipt.
    Done(Vec<Report>),
}

/// The finish, at the job's coordinator.
pub struct Final {
    plan: Plan,
    slots: usize,
    seen: SlotSet,
    queries: Vec<Progress>,
    /// What all slots folded, by pipeline.
    folded: Vec<Tally>,
    started: bool,
    /// The answers of each round of lookups. Two rounds may ask for the same key, so a join reads only its own.
    answers: Vec<Vec<Answer>>,
    /// Number of expected answers, by table and slot.
    pending: BTreeMap<(usize, Slot), usize>,
}

/// What a slot has found of a reference table.
struct Answer {
    table: usize,
    slot: Slot,
    rows: Run,
}

/// The progress of a query.
struct Progress {
    rows: Relation,
    joined: usize,
    /// The round in which the rows of each join were requested.
    requested: Vec<Option<usize>>,
}

impl Final {
    /// A finish that expects the outputs of slots 0 to `slots - 1`.
    #[must_use]
    pub fn new(plan: &Plan, slots: usize) -> Self {
        let progress = |query: &Query| Progress {
            rows: Relation::empty(query.base_types()),
            joined: 0,
            requested: vec![None; query.joins.len()],
        };
        Self {
            plan: plan.clone(),
            slots: slots.clamp(1, cortado_protocol::limits::SLOTS),
            seen: SlotSet::EMPTY,
            queries: plan.queries().iter().map(progress).collect(),
            folded: vec![Tally::default(); plan.pipelines().len()],
            started: false,
            answers: Vec::new(),
            pending: BTreeMap::new(),
        }
    }

    /// Adds a slot's output, in any order. [`Final::next`] reads and checks its rows.
    ///
    /// # Errors
    /// If the bytes are not an output of this plan, or the slot is unknown or was added before.
    /// After damage this value can't be used any more.
    pub fn add(&mut self, slot: Slot, output: Run) -> Result<(), FinalError> {
        if usize::from(slot.0) >= self.slots {
            return Err(DeltaError::Malformed("output of an unknown slot").into());
        }
        if self.seen.contains(slot) {
            return Err(DeltaError::Twice(u64::from(slot.0)).into());
        }
        let mut output = Cursor::new(output);
        for folded in &mut self.folded {
            folded.merge(output.record(Tally::decode)?.1);
        }
        for (at, query) in self.queries.iter_mut().enumerate() {
            let count = output.uint()?;
            if count == NOT_COMPUTED {
                return Err(DeltaError::Having(at + 1).into());
            }
            let len = output.uint()?;
            query.rows.append(count, output.take(len)?);
        }
        if !output.is_empty() {
            return Err(DeltaError::Malformed("trailing bytes").into());
        }
        self.seen.insert(slot);
        Ok(())
    }

    /// What the slots folded, by pipeline. The receipt needs it.
    #[must_use]
    pub fn folded(&self) -> &[Tally] {
        &self.folded
    }

    /// Adds the rows that a [`crate::LookupFold`] found in a slot of the table. [`Final::next`] reads and checks them.
    ///
    /// # Errors
    /// If they were not requested.
    pub fn add_rows(&mut self, table: usize, slot: Slot, rows: Run) -> Result<(), FinalError> {
        let (Entry::Occupied(mut open), Some(answers)) =
            (self.pending.entry((table, slot)), self.answers.last_mut())
        else {
            return Err(DeltaError::Malformed("rows that were not asked for").into());
        };
        answers.push(Answer { table, slot, rows });
        *open.get_mut() -= 1;
        if *open.get() == 0 {
            open.remove();
        }
        Ok(())
    }

    /// Continues as far as possible. It requests the rows of several joins of a query at once where
    /// it can.
    ///
    /// # Errors
    /// If outputs or requested rows are missing or damaged, or scratch files fail: no partial result is published.
    pub fn next(&mut self, space: &Space<'_>) -> Result<FinalStep, FinalError> {
        let missing = SlotSet::first(self.slots).minus(self.seen).len();
        if missing > 0 {
            return Err(FinalError::MissingSlots(missing));
        }
        if !self.pending.is_empty() {
            return Err(FinalError::MissingRows(self.pending.values().sum()));
        }
        if !self.started {
            self.start(space)?;
        }
        loop {
            let requests = self.join(space)?.requests(&self.plan);
            if self.queries.iter().all(|query| query.joined == query.requested.len()) {
                self.answers.clear();
                return self.reports(space).map(FinalStep::Done);
            }
            self.answers.push(Vec::new());
            for request in &requests {
                for (slot, _) in &request.keys {
                    *self.pending.entry((request.table, *slot)).or_default() += 1;
                }
            }
            // If no row has a key, the joins go on without any rows.
            if !requests.is_empty() {
                return Ok(FinalStep::Lookup(requests));
            }
        }
    }

    /// All outputs are present: adds the row of an aggregate over nothing, and takes the top of all
    /// slots.
    fn start(&mut self, space: &Space<'_>) -> Result<(), FinalError> {
        self.started = true;
        for (at, query) in self.plan.queries().iter().enumerate() {
            let rows = &mut self.queries[at].rows;
            if self.plan.aggregates_nothing(query, &self.folded) {
                *rows = Relation::of_nothing(query, at)?;
            }
            if let Some(top) = &query.top {
                *rows = top::top(top, rows.take(), space)?;
            }
        }
        Ok(())
    }

    /// Applies the joins whose rows are here, and collects the keys of the next ones.
    fn join(&mut self, space: &Space<'_>) -> Result<WantedKeys, FinalError> {
        let mut wanted = WantedKeys::new(self.slots, space);
        for (query, progress) in self.plan.queries().iter().zip(&mut self.queries) {
            while let Some(Some(round)) = progress.requested.get(progress.joined) {
                let next = &query.joins[progress.joined];
                let found = found(&self.plan, self.slots, next, &self.answers[*round], space)?;
                progress.rows = join(&self.plan, next, progress.rows.take(), found, space)?;
                progress.joined += 1;
            }
            for (join, requested) in query.joins.iter().zip(&mut progress.requested) {
                if requested.is_none() && join.left < progress.rows.types.len() {
                    *requested = Some(self.answers.len());
                    wanted.add(join, &progress.rows)?;
                }
            }
        }
        Ok(wanted)
    }

    fn reports(&mut self, space: &Space<'_>) -> Result<Vec<Report>, FinalError> {
        let queries = self.plan.queries().iter().zip(&mut self.queries);
        let report = |(query, progress): (_, &mut Progress)| {
            order::report(query, order::lines(query, progress.rows.take(), space)?, space)
        };
        queries.map(report).collect()
    }
}

/// The rows that lookups have found for a join.
fn found<'j>(
    plan: &Plan,
    slots: usize,
    join: &'j Join,
    answers: &[Answer],
    space: &Space<'_>,
) -> Result<Reference<'j>, FinalError> {
    let (table, mut found) = (plan.keyings()[join.keying].table, Reference::new(plan, join));
    for answer in answers.iter().filter(|answer| answer.table == table) {
        for_each_found(plan, table, answer.rows.clone(), |of, key, row| {
            if slot_of(key, slots) != answer.slot {
                return Err(DeltaError::Malformed("rows of another slot").into());
            }
            if of == join.keying { found.add(key, row, space) } else { Ok(()) }
        })?;
    }
    Ok(found)
}
