//! Runs a view's operators over some events, one operator after the other, and notes the events that fail.
//!
//! Each row carries the number of its event. An event fails if one of its rows fails in a chunk of its own, so the
//! outcome does not depend on its neighbours.

use std::collections::BTreeMap;

use cortado_exec::chunk::{CHUNK_ROWS, Chunk, Emit};
use cortado_exec::dataflow::{Dataflow, Does, Operator};
use cortado_exec::error::FinalError;
use cortado_exec::lower::lost_column;
use cortado_exec::operators::filter::{failing, passing};
use cortado_exec::operators::join::Prober;
use cortado_exec::operators::project::{project, values};
use cortado_exec::spill::Space;
use cortado_expr::with_all_causes;
use cortado_logical::Side;
use cortado_types::rows_where;

use super::definition::Definition;
use super::rules::{FAN_OUT, TABLE_ROWS};

/// Most bytes of the texts that one run computes.
const COMPUTED_BYTES: usize = 32 << 20;

/// One run of a view's operators over some events, which notes the events that fail.
pub(super) struct Attempt<'v> {
    dataflow: &'v Dataflow,
    definition: &'v Definition,
    /// The tables of the joins, by exchange.
    pub(super) probers: BTreeMap<usize, Prober<'v>>,
    /// By number, whether an event has failed.
    pub(super) failed: Vec<bool>,
    /// Why the first one has.
    pub(super) error: Option<String>,
    /// By number, whether a join has found no partner for an event.
    pub(super) unmatched: Vec<bool>,
    /// Those rows of the last chunk that a join has taken.
    unmatched_rows: Vec<u32>,
    /// Bytes of the texts that this run has computed.
    computed: usize,
}

/// What an operator has made.
struct Made {
    chunks: Vec<Chunk>,
    /// The column with the numbers of the events. The rows of tables have none, and must not fail.
    event: Option<usize>,
}

/// The numbers of the events in a column.
pub(super) fn numbers(chunk: &Chunk, column: usize) -> impl ExactSizeIterator<Item = usize> {
    chunk.vectors[column].plain().unwrap_or_default().iter().map(|number| *number as usize)
}

pub(super) fn halves(chunk: &Chunk) -> Vec<Chunk> {
    let rows: Vec<_> = (0..chunk.rows as u32).collect();
    rows.chunks(chunk.rows.div_ceil(2).max(1)).map(|half| chunk.gather(half)).collect()
}

impl<'v> Attempt<'v> {
    pub(super) fn new(dataflow: &'v Dataflow, definition: &'v Definition) -> Self {
        Self {
            dataflow,
            definition,
            probers: BTreeMap::new(),
            failed: Vec::new(),
            error: None,
            unmatched: Vec::new(),
            unmatched_rows: Vec::new(),
            computed: 0,
        }
    }

    pub(super) fn fail(&mut self, event: usize, why: impl FnOnce() -> String) {
        self.failed[event] = true;
        self.error.get_or_insert_with(why);
    }

    /// The rows whose events have not failed.
    pub(super) fn survivors(&self, chunk: Chunk, event: usize) -> Chunk {
        let rows = rows_where(numbers(&chunk, event).map(|number| !self.failed[number]));
        chunk.select(&rows)
    }

    /// The rows of an operator; `None` if their texts take too much memory. The last column of the events has their
    /// numbers.
    pub(super) fn run(
        &mut self,
        operator: &Operator,
        events: &Chunk,
    ) -> Result<Option<Vec<Chunk>>, FinalError> {
        self.computed = 0;
        let made = self.make(operator, events);
        if self.computed > COMPUTED_BYTES { Ok(None) } else { made.map(|made| Some(made.chunks)) }
    }

    fn make(&mut self, operator: &Operator, events: &Chunk) -> Result<Made, FinalError> {
        let (Operator { fields, does }, mut chunks) = (operator, Vec::new());
        let mut collect = |chunk| {
            chunks.push(chunk);
            Ok(())
        };
        match (does, operator.inputs()) {
            (Does::Rows { .. }, _) => {
                return Ok(Made {
                    chunks: vec![events.clone()],
                    event: fields.len().checked_sub(1),
                });
            }
            (Does::Values(rows), _) => values(rows, fields, &mut collect)?,
            (Does::Stored { scan, .. }, _) => {
                let table = self.definition.rows_of(&self.dataflow.scans[*scan].table)?;
                table.pick(fields)?.emit_by(CHUNK_ROWS, &mut collect)?;
            }
            (_, [input]) => {
                return self.make(input, events).and_then(|input| self.step(does, input));
            }
            _ => return Err(FinalError::Spec(lost_column().message)),
        }
        Ok(Made { chunks, event: None })
    }

    fn step(&mut self, does: &Does, input: Made) -> Result<Made, FinalError> {
        let mut made = Made {
            chunks: Vec::new(),
            event: input.event.and_then(|event| place_behind(does, event)),
        };
        let (mut counts, mut rows) = (vec![0; self.failed.len()], 0);
        let mut open = input.chunks;
        while let Some(chunk) = open.pop() {
            let Some((before, behind)) = input.event.zip(made.event) else {
                let chunks =
                    self.within(does, &chunk, TABLE_ROWS - rows)?.ok_or_else(too_many_rows)?;
                rows += chunks.iter().map(|chunk| chunk.rows).sum::<usize>();
                made.chunks.extend(chunks);
                continue;
            };
            let chunk = self.survivors(chunk, before);
            match self.within(does, &chunk, FAN_OUT * chunk.rows) {
                Ok(Some(chunks)) => {
                    let events = chunk.vectors[before].plain().unwrap_or_default();
                    for row in &self.unmatched_rows {
                        self.unmatched[events[*row as usize] as usize] = true;
                    }
                    for chunk in chunks {
                        for event in numbers(&chunk, behind) {
                            counts[event] += 1;
                            if counts[event] > FAN_OUT {
                                self.fail(event, too_many_matches);
                            }
                        }
                        made.chunks.push(self.survivors(chunk, behind));
                    }
                }
                Ok(None) => open.extend(self.narrow(does, chunk, before, &too_many_matches())),
                Err(FinalError::Rows(why)) if self.computed <= COMPUTED_BYTES => {
                    // The reason is part of a fold's bytes, which the rules fix: it has no code.
                    open.extend(self.narrow(does, chunk, before, &with_all_causes(why).message))
                }
                Err(error) => return Err(error),
            }
        }
        Ok(made)
    }

    /// An operator has failed for a chunk. Blames the rows that are known to fail, or else halves the chunk. Returns
    /// what is to be tried again.
    fn narrow(&mut self, does: &Does, chunk: Chunk, event: usize, why: &str) -> Vec<Chunk> {
        let fails = match does {
            _ if chunk.rows == 1 => vec![true],
            Does::Filter(_, _, conditions) => {
                failing(conditions, &conditions.roots, &chunk).unwrap_or_default()
            }
            Does::Project(_, _, computed) => failing(computed, &[], &chunk).unwrap_or_default(),
            _ => Vec::new(),
        };
        if !fails.contains(&true) {
            return halves(&chunk);
        }
        for (event, _) in numbers(&chunk, event).zip(fails).filter(|(_, fails)| *fails) {
            self.fail(event, || why.to_owned());
        }
        vec![chunk]
    }

    /// What an operator makes of a chunk; `None` if that is more than so many rows.
    fn within(
        &mut self,
        does: &Does,
        chunk: &Chunk,
        most: usize,
    ) -> Result<Option<Vec<Chunk>>, FinalError> {
        let (mut chunks, mut rows) = (Vec::new(), 0);
        let applied = self.apply(does, chunk, &mut |chunk| {
            rows += chunk.rows;
            chunks.push(chunk);
            if rows > most { Err(too_many_rows()) } else { Ok(()) }
        });
        if rows > most { Ok(None) } else { applied.map(|()| Some(chunks)) }
    }

    fn apply(&mut self, does: &Does, chunk: &Chunk, emit: Emit<'_>) -> Result<(), FinalError> {
        let lost = || FinalError::Spec(lost_column().message);
        self.unmatched_rows.clear();
        match does {
            _ if chunk.rows == 0 => Ok(()),
            Does::Pick(_, kept) => emit(chunk.pick(kept)),
            Does::Filter(_, kept, conditions) => {
                emit(chunk.pick(kept).select(&passing(conditions, chunk)?))
            }
            Does::Project(_, kept, computed) => project((kept, computed), chunk, &mut |chunk| {
                self.computed += chunk.vectors[kept.len()..]
                    .iter()
                    .map(|vector| vector.texts.len())
                    .sum::<usize>();
                if self.computed > COMPUTED_BYTES { Err(too_long()) } else { emit(chunk) }
            }),
            Does::BroadcastJoin { built: (_, exchange), .. } => {
                let prober = self.probers.get_mut(exchange).ok_or_else(lost)?;
                let rows =
                    prober.join_and_find_unmatched(chunk.clone(), &Space::unlimited(), emit)?;
                if self.definition.copies().next().is_some() {
                    self.unmatched_rows = rows;
                }
                Ok(())
            }
            _ => Err(lost()),
        }
    }
}

/// Where an operator puts a column of its input.
fn place_behind(does: &Does, column: usize) -> Option<usize> {
    let (before, kept) = match does {
        Does::Pick(_, kept) | Does::Filter(_, kept, _) | Does::Project(_, kept, _) => (0, kept),
        Does::BroadcastJoin { join, built: (Side::Right, _), .. } => (0, &join.left.kept),
        Does::BroadcastJoin { join, .. } => (join.left.kept.len(), &join.right.kept),
        _ => return None,
    };
    Some(before + kept.iter().position(|kept| *kept == column)?)
}

fn too_many_matches() -> String {
    format!(
        "joins and sliding windows make more than {FAN_OUT} rows of one event; join by a key of the table"
    )
}

pub(super) fn too_many_rows() -> FinalError {
    FinalError::Rows("the view's tables make too many rows; name the stream first, and join each table by its key".into())
}

pub(super) fn too_long() -> FinalError {
    FinalError::Rows(
        "the texts that the view computes are too long; shorten them with left(x, n)".into(),
    )
}
