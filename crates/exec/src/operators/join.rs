//! A hash join. One side is *built* into a table, and the rows of the other side *probe* it. If the built side does not
//! fit in memory, it becomes several tables, and the other side probes each of them. So no key is too frequent.

mod table;

use std::rc::Rc;

use cortado_logical::{JoinKind, Side};
use cortado_types::{Field, SqlState, rows_where};

use self::table::{ROW_BYTES, Table, Then};
use super::expressions::{Expressions, example};
use super::filter::passing;
use super::pushdown::HintedFeed;
use crate::chunk::{Builder, CHUNK_ROWS, Chunk, Emit, Feed, Spooled, Vector};
use crate::error::FinalError;
use crate::spill::Space;

/// What a join does. Its columns are the kept ones of the left side, those of the right side, and the mark.
#[derive(Clone, Debug)]
pub struct HashJoin {
    pub kind: JoinKind,
    pub left: Input,
    pub right: Input,
    /// For each key, whether null is equal to null.
    pub(crate) nulls_match: Vec<bool>,
    /// Over the tested columns of the left side, and then those of the right side.
    pub conditions: Option<Expressions>,
}

/// A side of a join. Columns are places in its fields.
#[derive(Clone, Debug)]
pub struct Input {
    pub fields: Vec<Field>,
    pub keys: Vec<usize>,
    pub(crate) tested: Vec<usize>,
    pub kept: Vec<usize>,
}

/// How many matches each row has, up to 255.
type Matches = Vec<u8>;

impl HashJoin {
    pub fn input(&self, side: Side) -> &Input {
        if side == Side::Left { &self.left } else { &self.right }
    }

    /// Joins rows that are at hand with those of the other side.
    pub(crate) fn run_in_memory(
        &self,
        built: Side,
        rows: Chunk,
        probing: Feed<'_>,
        space: &Space<'_>,
        emit: Emit<'_>,
    ) -> Result<(), FinalError> {
        let mut prober = self.prober(built, rows);
        probing(&mut |chunk| prober.join(chunk, space, emit))?;
        prober.finish(emit)
    }

    /// The column of the probing side that a column of the join copies. `None` unless rows of that side can be left out
    /// without another effect.
    pub(crate) fn source_of(&self, built: Side, column: usize) -> Option<usize> {
        let can_fail =
            self.kind == JoinKind::Single || self.conditions.iter().any(Expressions::can_fail);
        let before = if built == Side::Left { self.left.kept.len() } else { 0 };
        let source = self.input(built.other()).kept.get(column.checked_sub(before)?);
        source.copied().filter(|_| !can_fail && !self.kind.tracks(built))
    }

    /// Joins the rows of the `built` side with those of the other one. A table takes about so much memory.
    pub fn run(
        &self,
        (built, rows): (Side, &Spooled),
        probing: HintedFeed<'_>,
        (memory, space): (usize, &Space<'_>),
        emit: Emit<'_>,
    ) -> Result<(), FinalError> {
        let (other, mut next) = (built.other(), 0);
        let mut prober = self.next_table((built, rows), &mut next, memory)?;
        if next == rows.chunks.len() {
            let filter = Rc::clone(&prober.table.filter);
            let hint =
                filter.hint(&self.input(other).keys).filter(|_| self.kind.needs_match(other));
            probing(hint, &mut |chunk| prober.join(chunk, space, emit))?;
            return prober.finish(emit);
        }
        let mut spooled = Spooled::default();
        probing(None, &mut |chunk| spooled.push(&chunk, space))?;
        let mut all: Vec<Matches> = Vec::new();
        loop {
            let (is_last, mut at) = (next == rows.chunks.len(), 0);
            spooled.emit(&self.input(other).fields, space, &mut |chunk| {
                let mut matches =
                    all.get_mut(at).map_or_else(|| vec![0; chunk.rows], std::mem::take);
                prober.probe(&chunk, (&mut matches, false), space, emit)?;
                if is_last {
                    self.finish(other, chunk, &matches, emit)?;
                } else if self.kind.tracks(other) {
                    all.resize(all.len().max(at + 1), Vec::new());
                    all[at] = matches;
                }
                at += 1;
                Ok(())
            })?;
            prober.finish(emit)?;
            if is_last {
                return Ok(());
            }
            prober = self.next_table((built, rows), &mut next, memory)?;
        }
    }

    /// A table of as many chunks from the `next` one on as fit.
    fn next_table(
        &self,
        (built, rows): (Side, &Spooled),
        next: &mut usize,
        memory: usize,
    ) -> Result<Prober<'_>, FinalError> {
        let fields = &self.input(built).fields;
        let mut all = Builder::new(fields);
        while *next < rows.chunks.len() && all.bytes() + ROW_BYTES * all.rows() <= memory {
            let is_first = all.rows() == 0;
            all.append(&rows.get(*next, fields)?);
            if is_first {
                all.reserve(rows.rows() as usize, memory / 2);
            }
            *next += 1;
        }
        Ok(self.prober(built, all.take()))
    }

    /// The table of these rows of a side.
    pub fn prober(&self, built: Side, rows: Chunk) -> Prober<'_> {
        let matches = vec![0; if self.kind.tracks(built) { rows.rows } else { 0 }];
        Prober {
            join: self,
            built,
            table: Table::new(rows, &self.input(built).keys, &self.nulls_match),
            matches,
        }
    }

    /// Emits what the kind makes of the rows of a side, once all their matches are known.
    fn finish(
        &self,
        side: Side,
        chunk: Chunk,
        matches: &[u8],
        emit: Emit<'_>,
    ) -> Result<(), FinalError> {
        if !self.kind.tracks(side) {
            return Ok(());
        }
        let Input { fields, kept, .. } = self.input(side);
        if self.kind == JoinKind::Single
            && let Some(row) = matches.iter().position(|matches| *matches > 1)
        {
            return Err(FinalError::Rows(SqlState::CARDINALITY.with(format!(
                "a subquery that stands for one value has several rows{}: aggregate them, or give it a limit of 1",
                example(fields.iter().zip(&chunk.vectors), row)
            ))));
        }
        let mut chunk = chunk.pick(kept);
        if let JoinKind::Mark(_) = self.kind {
            chunk.vectors.push(Rc::new(Vector::numbers(
                matches.iter().map(|matches| i64::from(*matches > 0)).collect(),
            )));
            return chunk.emit_by(2 * CHUNK_ROWS, emit);
        }
        let wants_match = self.kind == JoinKind::Semi;
        let rows = rows_where(matches.iter().map(|matches| (*matches > 0) == wants_match));
        let Input { fields, kept, .. } = self.input(side.other());
        rows.chunks(2 * CHUNK_ROWS).try_for_each(|rows| {
            let nulls =
                kept.iter().map(|column| Rc::new(Vector::nulls(fields[*column].ty, rows.len())));
            let nulls = Chunk { rows: rows.len(), vectors: nulls.collect() };
            emit(side_by_side(side, chunk.clone().select(rows), nulls))
        })
    }
}

/// The columns of this side and of the other one, from left to right.
fn side_by_side(side: Side, own: Chunk, other: Chunk) -> Chunk {
    let (mut left, right) = if side == Side::Left { (own, other) } else { (other, own) };
    left.vectors.extend(right.vectors);
    left
}

/// One table of a join.
pub struct Prober<'j> {
    join: &'j HashJoin,
    built: Side,
    table: Table,
    /// Of the table's rows, if the kind tracks them.
    matches: Matches,
}

impl Prober<'_> {
    /// Emits what the join makes of some rows of the other side, if this is its only table.
    pub fn join(
        &mut self,
        chunk: Chunk,
        space: &Space<'_>,
        emit: Emit<'_>,
    ) -> Result<(), FinalError> {
        let mut matches = vec![0; chunk.rows];
        self.probe(&chunk, (&mut matches, false), space, emit)?;
        self.join.finish(self.built.other(), chunk, &matches, emit)
    }

    /// Like [`Prober::join`]. Returns the rows without a match.
    pub fn join_and_find_unmatched(
        &mut self,
        chunk: Chunk,
        space: &Space<'_>,
        emit: Emit<'_>,
    ) -> Result<Vec<u32>, FinalError> {
        let mut matches = vec![0; chunk.rows];
        self.probe(&chunk, (&mut matches, true), space, emit)?;
        self.join.finish(self.built.other(), chunk, &matches, emit)?;
        Ok(rows_where(matches.iter().map(|matches| *matches == 0)))
    }

    /// Emits the pairs that match, and counts them if the kind or the caller needs that.
    fn probe(
        &mut self,
        chunk: &Chunk,
        (of_chunk, is_wanted): (&mut [u8], bool),
        space: &Space<'_>,
        emit: Emit<'_>,
    ) -> Result<(), FinalError> {
        let Self { join, built, table, matches: of_table } = self;
        let (own, other) = (join.input(*built), join.input(built.other()));
        if !join.kind.has_pairs() && join.conditions.is_none() {
            // All rows of the table with one key get their first match together.
            return table.probe((chunk, &other.keys), |row, found| {
                of_chunk[row as usize] = 1;
                let is_first = of_table
                    .get_mut(found as usize)
                    .is_some_and(|mark| std::mem::replace(mark, 1) == 0);
                Ok(if is_first { Then::NextMatch } else { Then::NextRow })
            });
        }
        let only_matches = table.only_matches(chunk, &other.keys);
        let is_unique = only_matches.is_some();
        let pairs = |columns: [&[usize]; 2], [found, rows]: &[Vec<u32>; 2]| {
            let probing = chunk.pick(columns[1]);
            side_by_side(
                *built,
                table.rows.pick(columns[0]).gather(found),
                if is_unique { probing.select(rows) } else { probing.gather(rows) },
            )
        };
        let mut flush = |places: &mut [Vec<u32>; 2]| {
            if let Some(conditions) = &join.conditions {
                let passed = passing(conditions, &pairs([&own.tested, &other.tested], places))?;
                for places in &mut *places {
                    *places = passed.iter().map(|at| places[*at as usize]).collect();
                }
            }
            for (counts, matches, places) in [
                (join.kind.tracks(*built), &mut of_table[..], &places[0]),
                (is_wanted || join.kind.tracks(built.other()), &mut *of_chunk, &places[1]),
            ] {
                for at in places.iter().take_while(|_| counts) {
                    matches[*at as usize] = matches[*at as usize].saturating_add(1);
                }
            }
            if join.kind.has_pairs() && !places[0].is_empty() {
                emit(pairs([&own.kept, &other.kept], places))?;
            }
            places.iter_mut().for_each(Vec::clear);
            Ok::<_, FinalError>(())
        };
        if let Some(mut places) = only_matches {
            return flush(&mut places);
        }
        let mut places = [Vec::with_capacity(chunk.rows), Vec::with_capacity(chunk.rows)];
        table.probe((chunk, &other.keys), |row, found| {
            places[0].push(found);
            places[1].push(row);
            if places[0].len() >= 2 * CHUNK_ROWS {
                flush(&mut places)?;
                // One chunk may have pairs for hours.
                space.between()?;
            }
            Ok::<_, FinalError>(Then::NextMatch)
        })?;
        flush(&mut places)
    }

    fn finish(self, emit: Emit<'_>) -> Result<(), FinalError> {
        self.join.finish(self.built, self.table.rows, &self.matches, emit)
    }
}
