//! Folds the deltas of a slot into its state, by an operation that is commutative and associative.
//! Owners call it once a slot's ledger is complete.

mod keys;
mod states;

use bytes::Bytes;

use self::keys::{Encoded, Keys};
use self::states::{Run, States};
use crate::accumulate::Accumulator;
use crate::plan::{Plan, Query, Shape, Stage};
use crate::rows::{Rows, text_rank};
use crate::tally::Tally;
use crate::wire::{DeltaError, Reader, put_bytes, put_uint};

/// Folds the deltas of one slot, of all tables, in any order.
pub struct SlotFold {
    plan: Plan,
    stages: Vec<StageFold>,
    /// What was folded, by stage.
    folded: Vec<Tally>,
}

struct StageFold {
    keys: Keys,
    states: States,
    grouped: bool,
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
        Self { plan: plan.clone(), stages, folded }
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
        self.add_with(table, delta, &mut Run::default())
    }

    fn add_with(&mut self, table: usize, delta: &[u8], run: &mut Run) -> Result<(), DeltaError> {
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
        let mut run = Run::default();
        deltas.iter().try_for_each(|(table, delta)| self.add_with(*table, delta, &mut run))
    }

    /// Bytes of memory that each stage takes.
    pub fn stage_bytes(&self) -> impl Iterator<Item = usize> + '_ {
        self.stages.iter().map(StageFold::bytes)
    }

    /// The slot's output: first what was folded of each stage, then for each query its rows,
    /// already limited to the slot's own top.
    #[must_use]
    pub fn finish(self) -> Bytes {
        let mut output = Vec::new();
        self.folded.iter().for_each(|tally| tally.encode(&mut output));
        self.put_rows(&mut output);
        output.into()
    }

    /// Only the rows of the output. They do not depend on how the table was cut into batches.
    #[must_use]
    pub fn rows(&self) -> Bytes {
        let mut output = Vec::new();
        self.put_rows(&mut output);
        output.into()
    }

    fn put_rows(&self, output: &mut Vec<u8>) {
        for query in self.plan.queries() {
            self.stages[query.stage].output(query, output);
        }
    }
}

impl StageFold {
    fn new(plan: &Plan, stage: &Stage) -> Self {
        let (states, grouped) = match &stage.shape {
            Shape::Rows(_) => (States::new(&[]), false),
            Shape::Groups { aggregates, .. } => (States::new(aggregates), true),
        };
        Self { keys: Keys::new(plan.key_types(stage)), states, grouped }
    }

    fn bytes(&self) -> usize {
        self.keys.bytes() + self.states.all.iter().map(Accumulator::bytes).sum::<usize>()
    }

    /// Adds the entries of a section, and returns what follows them.
    fn add<'d>(
        &mut self,
        entries: u64,
        mut content: Reader<'d>,
        run: &mut Run,
    ) -> Result<Reader<'d>, DeltaError> {
        if entries > 0 && self.states.all.is_empty() && self.keys.types.is_empty() {
            return Err(DeltaError::Malformed("entry of nothing"));
        }
        if self.grouped {
            return self.states.merge(&mut self.keys, entries, content, run);
        }
        (0..entries).try_for_each(|_| self.keys.add_row(&mut content))?;
        Ok(content)
    }

    /// Appends the rows of a query, in an order that does not depend on the order of deltas.
    fn output(&self, query: &Query, output: &mut Vec<u8>) {
        let held = query.having.as_ref().map(|having| {
            let encode = |at, row: &mut Vec<u8>| self.query_row(query, at, row);
            having.groups(self.keys.len(), &query.base_types(), encode)
        });
        let held = match held.transpose() {
            Ok(held) => held,
            Err((count, failure)) => {
                put_uint(output, count);
                return put_bytes(output, &failure);
            }
        };
        let groups = || {
            let held = |at: &usize| held.as_ref().is_none_or(|held| held[*at]);
            (0..self.keys.len()).filter(held)
        };
        let mut row = Vec::new();
        let mut content = Vec::new();
        let count = if let Some(top) = &query.top {
            let mut rows = Rows::new(query.base_types());
            for at in groups() {
                row.clear();
                self.query_row(query, at, &mut row);
                // The row was encoded from checked keys, so only a result that is too large can't be
                // read again (see `query_row`). The row alone tells the last stage, which fails.
                if rows.push_encoded(&mut Reader(&row)).is_err() {
                    put_uint(output, 1);
                    return put_bytes(output, &row);
                }
            }
            let places = rows.top(top);
            places.iter().for_each(|place| rows.encode(*place, &mut content));
            places.len()
        } else {
            let mut encoded = Encoded::default();
            for at in groups() {
                row.clear();
                self.query_row(query, at, &mut row);
                encoded.push(&row);
            }
            let ranked = (0..encoded.len()).map(|at| (text_rank(encoded.get(at)), encoded.get(at)));
            let mut order: Vec<_> = ranked.collect();
            order.sort_unstable();
            order.iter().for_each(|(_, row)| content.extend_from_slice(row));
            encoded.len()
        };
        put_uint(output, count as u64);
        put_bytes(output, &content);
    }

    /// The query's columns of a group or row: all keys, then its aggregates.
    fn query_row(&self, query: &Query, at: usize, row: &mut Vec<u8>) {
        row.extend_from_slice(self.keys.encoded.get(at));
        let keys = self.keys.types.len();
        for (place, (_, ty)) in query.base.iter().zip(&query.columns).skip(keys) {
            self.states.all[place - keys].finish(at, *ty, row);
        }
    }
}
