//! Folds the rows and groups of one partition into its state, by an operation that is commutative and associative.

mod keys;
mod output;
mod pipeline;
mod spilled;
mod states;

use self::output::Output;
use self::pipeline::PipelineFold;
use self::states::Pending;
use crate::error::FinalError;
use crate::plan::Plan;
use crate::spill::{Run, ScratchError, Sorter, Space};
use crate::tally::Tally;
use crate::wire::{DeltaError, Reader, put_uint};

/// Folds the deltas of one slot, of all tables, in any order.
pub struct SlotFold {
    plan: Plan,
    pipelines: Vec<PipelineFold>,
    /// What was folded, by pipeline.
    folded: Vec<Tally>,
    /// The groups that did not fit in memory, by pipeline.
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

pub(crate) fn section<'a>(reader: &mut Reader<'a>) -> Result<Section<'a>, DeltaError> {
    let number = usize::try_from(reader.uint()?).map_err(|_| UNKNOWN_SECTION)?;
    Ok(Section { number, entries: reader.uint()?, content: Reader(reader.bytes()?) })
}

/// What has made a section of a delta.
pub(crate) enum Made {
    Pipeline(usize),
    Keying(usize),
}

/// What has made the section with this number, in a delta of this table.
pub(crate) fn made_by(plan: &Plan, table: usize, number: usize) -> Result<Made, DeltaError> {
    let (made, owner) = match number.checked_sub(plan.pipelines().len()) {
        None => (Made::Pipeline(number), plan.pipelines()[number].table),
        Some(at) => (Made::Keying(at), plan.keyings().get(at).ok_or(UNKNOWN_SECTION)?.table),
    };
    if owner == table { Ok(made) } else { Err(DeltaError::Malformed("section of another table")) }
}

/// Bytes after which a list of drained groups ends.
const LIST_BYTES: usize = 4 << 10;

const UNKNOWN_SECTION: DeltaError = DeltaError::Malformed("unknown section");
const TRAILING: DeltaError = DeltaError::Malformed("trailing bytes");

impl SlotFold {
    /// A fold without deltas.
    #[must_use]
    pub fn new(plan: &Plan) -> Self {
        let pipelines =
            plan.pipelines().iter().map(|pipeline| PipelineFold::new(plan, pipeline)).collect();
        let folded = vec![Tally::default(); plan.pipelines().len()];
        let spilled = plan.pipelines().iter().map(|_| Sorter::default()).collect();
        let outputs = plan.queries().iter().map(|_| Output::default()).collect();
        Self { plan: plan.clone(), pipelines, folded, spilled, outputs }
    }

    /// Sums in floating point from now on, which loses digits: a fault that the simulator must
    /// find.
    #[doc(hidden)]
    pub fn plant_float_sums(&mut self) {
        self.pipelines.iter_mut().for_each(|pipeline| pipeline.states.plant_float_sums());
    }

    /// Adds a delta of the table. The ledger makes sure that each delta is added once.
    ///
    /// # Errors
    /// If the bytes are not a delta of this plan and table. After an error the fold can't be used
    /// any more.
    pub fn add(&mut self, table: usize, delta: &[u8]) -> Result<(), DeltaError> {
        self.add_all(&[(table, delta)])
    }

    /// Adds several deltas with their tables. Like [`SlotFold::add`] for each of them, but reserves
    /// room for all of them first.
    ///
    /// # Errors
    /// As [`SlotFold::add`].
    pub fn add_all(&mut self, deltas: &[(usize, impl AsRef<[u8]>)]) -> Result<(), DeltaError> {
        let mut all = Vec::new();
        for (table, delta) in deltas {
            for section in sections(delta.as_ref()) {
                let Section { number, entries, content } = section?;
                if let Made::Pipeline(at) = made_by(&self.plan, *table, number)? {
                    self.folded[at].add(entries, content.0);
                    all.push((self.plan.pipelines()[at].into, entries, content.0));
                }
            }
        }
        self.merge(&all)
    }

    /// Adds lists of rows or groups, each with its pipeline and its number of entries.
    pub(crate) fn merge(
        &mut self,
        lists: &[(usize, u64, impl AsRef<[u8]>)],
    ) -> Result<(), DeltaError> {
        let mut groups = vec![0; self.pipelines.len()];
        for (at, entries, content) in lists {
            // An entry has at least one byte, whatever number its section gives.
            *groups.get_mut(*at).ok_or(UNKNOWN_SECTION)? +=
                (*entries).min(content.as_ref().len() as u64) as usize;
        }
        self.pipelines
            .iter_mut()
            .zip(groups)
            .for_each(|(pipeline, groups)| pipeline.expect(groups));
        let mut run = Pending::default();
        for (at, entries, content) in lists {
            if !self.pipelines[*at].add(*entries, Reader(content.as_ref()), &mut run)?.is_empty() {
                return Err(TRAILING);
            }
        }
        Ok(())
    }

    /// Visits the groups as lists for [`SlotFold::merge`], and forgets them.
    pub(crate) fn drain(
        &mut self,
        mut visit: impl FnMut(usize, u64, &[u8]) -> Result<(), ScratchError>,
    ) -> Result<(), ScratchError> {
        let mut list = Vec::new();
        for at in 0..self.pipelines.len() {
            let PipelineFold { keys, states, .. } = self.pipelines[at].take(&self.plan, at);
            let mut entries = 0;
            for group in 0..keys.len() {
                list.extend_from_slice(keys.encoded.get(group));
                states.all.iter().for_each(|state| state.encode(group, &mut list));
                entries += 1;
                if list.len() >= LIST_BYTES || group + 1 == keys.len() {
                    visit(at, std::mem::take(&mut entries), &list)?;
                    list.clear();
                }
            }
        }
        Ok(())
    }

    /// Bytes of memory that the fold takes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.pipelines.iter().map(PipelineFold::bytes).sum()
    }

    /// Whether groups of it are in sorted runs.
    #[must_use]
    pub fn has_spilled(&self) -> bool {
        !self.spilled.iter().all(Sorter::is_empty)
    }

    /// Frees the memory of the largest pipeline: its rows go to the output, its groups to a sorted run.
    ///
    /// # Errors
    /// If a scratch file can't be written.
    pub fn spill(&mut self, space: &Space<'_>) -> Result<(), ScratchError> {
        let largest =
            (0..self.pipelines.len()).max_by_key(|pipeline| self.pipelines[*pipeline].bytes());
        largest.map_or(Ok(()), |pipeline| self.spill_pipeline(pipeline, space))
    }

    fn spill_pipeline(&mut self, at: usize, space: &Space<'_>) -> Result<(), ScratchError> {
        let pipeline = self.pipelines[at].take(&self.plan, at);
        match pipeline.grouped {
            true => spilled::put_groups(&pipeline, &mut self.spilled[at], space),
            false => self.put_rows(at, &pipeline, space),
        }
    }

    /// Adds complete rows or groups of a pipeline to the outputs of its queries.
    fn put_rows(
        &mut self,
        at: usize,
        pipeline: &PipelineFold,
        space: &Space<'_>,
    ) -> Result<(), ScratchError> {
        let queries = self.plan.queries().iter().zip(&mut self.outputs);
        queries
            .filter(|(query, _)| query.pipeline == at)
            .try_for_each(|(query, output)| output.add(query, pipeline, space))
    }

    /// The slot's output: first what was folded of each pipeline, then for each query its rows,
    /// already limited to the slot's own top.
    ///
    /// # Errors
    /// If a scratch file can't be written or read.
    pub fn finish(self, space: &Space<'_>) -> Result<Run, FinalError> {
        let mut tallies = Vec::new();
        self.folded.iter().for_each(|tally| tally.encode(&mut tallies));
        Ok(self.rows(space)?.behind(tallies))
    }

    /// Only the rows of the output. Unless the fold has spilled, their order does not depend on how the table was cut
    /// into batches.
    ///
    /// # Errors
    /// As [`SlotFold::finish`].
    pub fn rows(self, space: &Space<'_>) -> Result<Run, FinalError> {
        let mut all = Run::default();
        for (count, rows) in self.outputs(space)? {
            let mut head = Vec::new();
            put_uint(&mut head, count);
            put_uint(&mut head, rows.len());
            all.append(rows.behind(head));
        }
        Ok(all)
    }

    /// The rows of each query and their number, which is [`NOT_COMPUTED`](crate::wire::NOT_COMPUTED) if `having`
    /// fails.
    pub(crate) fn outputs(mut self, space: &Space<'_>) -> Result<Vec<(u64, Run)>, FinalError> {
        for at in 0..self.pipelines.len() {
            if self.spilled[at].is_empty() {
                let pipeline = self.pipelines[at].take(&self.plan, at);
                self.put_rows(at, &pipeline, space)?;
                continue;
            }
            self.spill_pipeline(at, space)?;
            let mut groups = std::mem::take(&mut self.spilled[at]).finish(space)?;
            while groups.peek().is_some() {
                let mut pipeline = self.pipelines[at].take(&self.plan, at);
                spilled::merge_groups(&mut groups, &mut pipeline, space)?;
                self.put_rows(at, &pipeline, space)?;
            }
        }
        Ok(self.outputs.into_iter().map(Output::finish).collect())
    }
}
