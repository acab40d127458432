//! Folds the deltas of a slot into its state, by an operation that is commutative and associative.
//! Owners call it once a slot's ledger is complete.

mod keys;
mod output;
mod spilled;
mod stage;
mod states;

use bytes::Bytes;

use self::output::Output;
use self::stage::StageFold;
use self::states::Pending;
use crate::error::FinalError;
use crate::plan::Plan;
use crate::spill::{Run, ScratchError, Sorter, Space};
use crate::tally::Tally;
use crate::wire::{DeltaError, Reader};

/// Folds the deltas of one slot, of all tables, in any order.
pub struct SlotFold {
    plan: Plan,
    stages: Vec<StageFold>,
    /// What was folded, by stage.
    folded: Vec<Tally>,
    /// The groups that did not fit in memory, by stage.
    spilled: Vec<Sorter>,
    /// By query.
    outputs: Vec<Output>,
}

/// The sections of a delta: number, entries, content.
pub(crate) fn sections(delta: &[u8]) -> impl Iterator<Item = Result<Section<'_>, DeltaError>> {
    let mut reader = Reader(delta);
    std::iter::from_fn(move || {
        if reader.is_empty() {
            return None;
        }
        let section = section(&mut reader);
        if section.is_err() {
            reader = Reader(&[]);
        }
        Some(section)
    })
}

pub(crate) struct Section<'a> {
    pub(crate) number: usize,
    pub(crate) entries: u64,
    pub(crate) content: Reader<'a>,
}

fn section<'a>(reader: &mut Reader<'a>) -> Result<Section<'a>, DeltaError> {
    let number = usize::try_from(reader.uint()?).map_err(|_| UNKNOWN_SECTION)?;
    Ok(Section { number, entries: reader.uint()?, content: Reader(reader.bytes()?) })
}

const UNKNOWN_SECTION: DeltaError = DeltaError::Malformed("unknown section");
const TRAILING: DeltaError = DeltaError::Malformed("trailing bytes");

impl SlotFold {
    /// A fold without deltas.
    #[must_use]
    pub fn new(plan: &Plan) -> Self {
        let stages = plan.stages().iter().map(|stage| StageFold::new(plan, stage)).collect();
        let folded = vec![Tally::default(); plan.stages().len()];
        let spilled = plan.stages().iter().map(|_| Sorter::default()).collect();
        let outputs = plan.queries().iter().map(|_| Output::default()).collect();
        Self { plan: plan.clone(), stages, folded, spilled, outputs }
    }

    /// Sums in floating point from now on, which loses digits: a fault that the simulator must
    /// find.
    #[doc(hidden)]
    pub fn plant_float_sums(&mut self) {
        self.stages.iter_mut().for_each(|stage| stage.states.plant_float_sums());
    }

    /// Adds a delta of the table. The ledger makes sure that each delta is added once.
    ///
    /// # Errors
    /// If the bytes are not a delta of this plan and table. After an error the fold can't be used
    /// any more.
    pub fn add(&mut self, table: usize, delta: &[u8]) -> Result<(), DeltaError> {
        self.add_with(table, delta, &mut Pending::default())
    }

    fn add_with(
        &mut self,
        table: usize,
        delta: &[u8],
        run: &mut Pending,
    ) -> Result<(), DeltaError> {
        let own = self.plan.stages().len();
        for section in sections(delta) {
            let Section { number, entries, content } = section?;
            let owner = match number.checked_sub(own) {
                None => self.plan.stages()[number].table,
                Some(keying) => self.plan.keyings().get(keying).ok_or(UNKNOWN_SECTION)?.table,
            };
            if owner != table {
                return Err(DeltaError::Malformed("section of another table"));
            }
            if number >= own {
                continue;
            }
            self.folded[number].add(entries, content.0);
            let stage = &mut self.stages[self.plan.stages()[number].into];
            if !stage.add(entries, content, run)?.is_empty() {
                return Err(TRAILING);
            }
        }
        Ok(())
    }

    /// Adds several deltas with their tables. Like [`SlotFold::add`] for each of them, but reserves
    /// room for all of them first.
    ///
    /// # Errors
    /// As [`SlotFold::add`].
    pub fn add_all(&mut self, deltas: &[(usize, Bytes)]) -> Result<(), DeltaError> {
        let mut groups = vec![0; self.stages.len()];
        for section in deltas.iter().flat_map(|(_, delta)| sections(delta)) {
            let Section { number, entries, content } = section?;
            let into = self.plan.stages().get(number).map(|stage| stage.into);
            if let Some(groups) = into.and_then(|into| groups.get_mut(into)) {
                // An entry has at least one byte, whatever number its section gives.
                *groups += entries.min(content.0.len() as u64) as usize;
            }
        }
        for ((stage, groups), folded) in self.stages.iter_mut().zip(groups).zip(&self.folded) {
            // Where most entries so far were of known groups, a small table fits the caches better.
            let grows = stage.grouped && 2 * stage.keys.len() as u64 >= folded.entries;
            stage.keys.expect(if grows { groups } else { 0 });
        }
        let mut run = Pending::default();
        deltas.iter().try_for_each(|(table, delta)| self.add_with(*table, delta, &mut run))
    }

    /// Bytes of memory that the fold takes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.stages.iter().map(StageFold::bytes).sum()
    }

    /// Whether groups of it are in sorted runs.
    #[must_use]
    pub fn has_spilled(&self) -> bool {
        !self.spilled.iter().all(Sorter::is_empty)
    }

    /// Frees the memory of the largest stage: its rows go to the output, its groups to a sorted run.
    ///
    /// # Errors
    /// If a scratch file can't be written.
    pub fn spill(&mut self, space: &Space<'_>) -> Result<(), ScratchError> {
        let largest = (0..self.stages.len()).max_by_key(|stage| self.stages[*stage].bytes());
        largest.map_or(Ok(()), |stage| self.spill_stage(stage, space))
    }

    fn spill_stage(&mut self, at: usize, space: &Space<'_>) -> Result<(), ScratchError> {
        let stage = self.stages[at].take(&self.plan, at);
        match stage.grouped {
            true => spilled::put_groups(&stage, &mut self.spilled[at], space),
            false => self.put_rows(at, &stage, space),
        }
    }

    /// Adds complete rows or groups of a stage to the outputs of its queries.
    fn put_rows(
        &mut self,
        at: usize,
        stage: &StageFold,
        space: &Space<'_>,
    ) -> Result<(), ScratchError> {
        let queries = self.plan.queries().iter().zip(&mut self.outputs);
        queries
            .filter(|(query, _)| query.stage == at)
            .try_for_each(|(query, output)| output.add(query, stage, space))
    }

    /// The slot's output: first what was folded of each stage, then for each query its rows,
    /// already limited to the slot's own top.
    ///
    /// # Errors
    /// If a scratch file can't be written or read.
    pub fn finish(self, space: &Space<'_>) -> Result<Run, FinalError> {
        let mut tallies = Vec::new();
        self.folded.iter().for_each(|tally| tally.encode(&mut tallies));
        let mut output = Run::from(tallies);
        output.append(self.rows(space)?);
        Ok(output)
    }

    /// Only the rows of the output. Unless the fold has spilled, their order does not depend on how the table was cut
    /// into batches.
    ///
    /// # Errors
    /// As [`SlotFold::finish`].
    pub fn rows(mut self, space: &Space<'_>) -> Result<Run, FinalError> {
        for at in 0..self.stages.len() {
            if self.spilled[at].is_empty() {
                let stage = self.stages[at].take(&self.plan, at);
                self.put_rows(at, &stage, space)?;
                continue;
            }
            self.spill_stage(at, space)?;
            let mut groups = std::mem::take(&mut self.spilled[at]).finish(space)?;
            while groups.peek().is_some() {
                let mut stage = self.stages[at].take(&self.plan, at);
                spilled::merge_groups(&mut groups, &mut stage, space)?;
                self.put_rows(at, &stage, space)?;
            }
        }
        let mut rows = Run::default();
        self.outputs.into_iter().for_each(|output| rows.append(output.finish()));
        Ok(rows)
    }
}
