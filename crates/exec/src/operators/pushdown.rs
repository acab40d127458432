//! The predicates that a scan applies itself: those of its filter, the keys of the joins above it, and the cutoff of a top. Each reads only
//! its own columns, and only the rows that have passed so far (Abadi et al., "Materialization Strategies in a
//! Column-Oriented DBMS", ICDE 2007). Their order follows what they have dropped of earlier blocks.
//!
//! A scan filters before it decodes: it tests packed numbers where they lie, and a dictionary once for each entry. No
//! such filter passes an operator that can fail.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::rc::Rc;

use cortado_protocol::part::{Bound, Span};
use cortado_types::packed::SomeRows;
use cortado_types::rows_where;
use cortado_types::wire::Cell;

use super::bloom::Bloom;
use super::cutoff::Cutoff;
use super::expressions::Expressions;
use super::filter::passing;
use super::key_set::KeySet;
use crate::chunk::{Chunk, Emit};
use crate::error::FinalError;
use crate::stored::lazy::LazyVector;

/// A hint that lets more than this share of a block pass rests for so many blocks.
const IDLE: (f64, u32) = (0.8, 7);

/// A test of rows that can't fail.
#[derive(Clone)]
pub struct Predicate<'p> {
    columns: Vec<usize>,
    test: Test<'p>,
}

#[derive(Clone)]
enum Test<'p> {
    Range(RangeInclusive<i128>),
    Conditions(Rc<Expressions>),
    /// These are *hints*: an operator further up drops the same rows, so a scan need not.
    Keys(&'p KeySet),
    Bloom(&'p Bloom),
    Cutoff(&'p Cutoff),
}

/// Emits the rows of an input, perhaps without those that fail a hint.
pub type HintedFeed<'f> =
    &'f mut dyn FnMut(Option<Predicate<'_>>, Emit<'_>) -> Result<(), FinalError>;

impl<'p> Predicate<'p> {
    pub(super) fn of_keys(column: usize, keys: &'p KeySet) -> Self {
        Self { columns: vec![column], test: Test::Keys(keys) }
    }

    pub(super) fn of_cutoff(cutoff: &'p Cutoff) -> Self {
        Self { columns: vec![cutoff.by.column], test: Test::Cutoff(cutoff) }
    }

    pub fn of_bloom(columns: &[usize], bloom: &'p Bloom) -> Self {
        Self { columns: columns.to_vec(), test: Test::Bloom(bloom) }
    }

    /// Those of a filter's conditions that can't fail.
    pub fn of_conditions(conditions: &Expressions) -> impl Iterator<Item = Self> {
        let (mut ranges, mut others) = (BTreeMap::new(), BTreeMap::<_, Vec<_>>::new());
        for &root in
            conditions.roots.iter().filter(|root| !conditions.program.nodes[**root].fallible)
        {
            if let Some((column, own)) = conditions.program.range(root) {
                let all = ranges.entry(column).or_insert(i128::MIN..=i128::MAX);
                *all = *all.start().max(own.start())..=*all.end().min(own.end());
            } else {
                others.entry(conditions.columns_of(root)).or_default().push(root);
            }
        }
        let ranges = ranges
            .into_iter()
            .map(|(at, range)| Self { columns: vec![at], test: Test::Range(range) });
        ranges.chain(others.into_iter().map(|(columns, roots)| Self {
            test: Test::Conditions(conditions.only(&roots, &columns).into()),
            columns,
        }))
    }

    /// The same for rows that have its columns in other places.
    pub fn moved(&self, place: impl Fn(usize) -> Option<usize>) -> Option<Self> {
        let columns = self.columns.iter().copied().map(place).collect::<Option<_>>()?;
        Some(Self { columns, test: self.test.clone() })
    }

    /// The values without which no row of a block passes a hint, from now on.
    pub fn span(&self) -> Option<Span> {
        let (from, to) = match self.test {
            Test::Keys(keys) => ((*keys.range().start()).into(), (*keys.range().end()).into()),
            Test::Cutoff(cutoff) => cutoff.range()?.into_inner(),
            _ => return None,
        };
        let [from, to] = [from, to].map(|number| Some(Bound::Number(number)));
        Some(Span { column: self.columns[0], from, to })
    }

    /// About the nanoseconds for a row.
    fn cost(&self) -> f64 {
        match &self.test {
            Test::Keys(keys) if keys.len() == 0 => 0.0,
            Test::Range(_) | Test::Keys(_) | Test::Cutoff(_) => 1.0,
            Test::Bloom(_) => 4.0,
            Test::Conditions(conditions) => conditions.program.nodes.len() as f64,
        }
    }

    /// Those of the rows that pass.
    fn select(&self, block: &LazyChunk<'_>, rows: SomeRows<'_>) -> Result<Vec<u32>, FinalError> {
        if let Some(passed) = self.select_encoded(block, rows)? {
            return Ok(passed);
        }
        let chunk = block.decode(&self.columns, rows)?;
        let numbers = |passes: &dyn Fn(i128) -> bool| {
            let cells = (0..chunk.rows).map(|row| chunk.vectors[0].cell(row));
            rows_where(
                cells.map(|cell| matches!(cell, Some(Cell::Number(number)) if passes(number))),
            )
        };
        let mut passed = match &self.test {
            Test::Range(range) => numbers(&|number| range.contains(&number)),
            Test::Keys(keys) => numbers(&|key| key.try_into().is_ok_and(|key| keys.contains(key))),
            Test::Cutoff(cutoff) => match cutoff.range() {
                Some(range) => numbers(&|number| range.contains(&number)),
                None => (0..chunk.rows as u32).collect(),
            },
            Test::Bloom(bloom) => bloom.passing(&chunk, &Vec::from_iter(0..self.columns.len())),
            Test::Conditions(conditions) => passing(conditions, &chunk)?,
        };
        if let Some(rows) = rows {
            passed.iter_mut().for_each(|at| *at = rows[*at as usize]);
        }
        Ok(passed)
    }

    /// The same without decoding, if the column has packed numbers or a dictionary.
    fn select_encoded(
        &self,
        block: &LazyChunk<'_>,
        rows: SomeRows<'_>,
    ) -> Result<Option<Vec<u32>>, FinalError> {
        let encoded = match (&self.test, &self.columns[..]) {
            (Test::Keys(keys), _) if keys.len() == 0 => return Ok(Some(Vec::new())),
            (_, [column]) => block.column(*column)?.encoded(),
            _ => None,
        };
        let Some(encoded) = encoded else { return Ok(None) };
        let within = |range: &RangeInclusive<i128>| {
            let least = i64::try_from(*range.start().max(&i64::MIN.into())).ok()?;
            let most = i64::try_from(*range.end().min(&i64::MAX.into())).ok()?;
            let width = (least <= most).then(|| most.abs_diff(least))?;
            encoded.select(rows, move |number| number.wrapping_sub(least).cast_unsigned() <= width)
        };
        Ok(match &self.test {
            Test::Range(range) => within(range),
            Test::Cutoff(cutoff) => cutoff.range().and_then(|range| within(&range)),
            Test::Keys(keys) => encoded.select(rows, |key| keys.contains(key)),
            Test::Bloom(_) => None,
            Test::Conditions(conditions) => encoded.entries().and_then(|entries| {
                let entries = Chunk { rows: entries.column.rows(), vectors: vec![entries.into()] };
                encoded.select_entries(rows, &passing(conditions, &entries).ok()?)
            }),
        })
    }
}

/// Reads a column of a block.
type Read<'r> = &'r dyn Fn(usize) -> Result<LazyVector, FinalError>;

/// The rows of a block. A column is read when it is first needed.
pub struct LazyChunk<'r> {
    rows: usize,
    columns: Vec<OnceCell<LazyVector>>,
    read: Read<'r>,
}

impl<'r> LazyChunk<'r> {
    pub fn new(rows: usize, width: usize, read: Read<'r>) -> Self {
        Self { rows, columns: (0..width).map(|_| OnceCell::new()).collect(), read }
    }

    fn column(&self, at: usize) -> Result<&LazyVector, FinalError> {
        let known = &self.columns[at];
        known.get().map_or_else(|| (self.read)(at).map(|new| known.get_or_init(|| new)), Ok)
    }

    fn decode(&self, columns: &[usize], rows: SomeRows<'_>) -> Result<Chunk, FinalError> {
        let vectors = columns.iter().map(|at| Ok(self.column(*at)?.decode(rows)?));
        let vectors = vectors.collect::<Result<_, FinalError>>()?;
        Ok(Chunk { rows: rows.map_or(self.rows, <[u32]>::len), vectors })
    }
}

/// The predicates of a scan, and the columns that it emits.
pub struct Pushdown<'p> {
    steps: Vec<Step<'p>>,
    kept: &'p [usize],
}

struct Step<'p> {
    predicate: &'p Predicate<'p>,
    /// The share of the rows that passed when it was last applied.
    passed: f64,
    /// For how many more blocks it is left out.
    rests: u32,
}

impl<'p> Pushdown<'p> {
    pub fn new(predicates: &'p [Predicate<'p>], kept: &'p [usize]) -> Self {
        let steps = predicates.iter().map(|predicate| Step { predicate, passed: 0.0, rests: 0 });
        Self { steps: steps.collect(), kept }
    }

    pub fn predicates(&self) -> impl Iterator<Item = &Predicate<'p>> {
        self.steps.iter().map(|step| step.predicate)
    }

    /// The rows that pass. A chunk without rows has no columns.
    pub fn apply(&mut self, block: &LazyChunk<'_>) -> Result<Chunk, FinalError> {
        // Hellerstein and Stonebraker, "Predicate Migration", SIGMOD 1993.
        let rank = |step: &Step<'_>| step.predicate.cost() / (1.01 - step.passed);
        self.steps.sort_by(|one, other| rank(one).total_cmp(&rank(other)));
        let (mut rows, mut count) = (None::<Vec<u32>>, block.rows);
        for step in &mut self.steps {
            if count == 0 || step.rests > 0 {
                step.rests = step.rests.saturating_sub(1);
                continue;
            }
            let passed = step.predicate.select(block, rows.as_deref())?;
            step.passed = passed.len() as f64 / count as f64;
            if step.passed > IDLE.0
                && !matches!(step.predicate.test, Test::Range(_) | Test::Conditions(_))
            {
                step.rests = IDLE.1;
            }
            if passed.len() < count {
                (count, rows) = (passed.len(), Some(passed));
            }
        }
        if count == 0 { Ok(Chunk::default()) } else { block.decode(self.kept, rows.as_deref()) }
    }
}
