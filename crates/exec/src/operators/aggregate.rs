//! Aggregation in two halves. Before the exchange, a task combines all its rows into groups with partial states, so a
//! query with few keys sends almost nothing. Behind it, each partition's groups are completed.
//!
//! A task does not combine its groups if a sample of the partitions hardly shrinks.

use cortado_expr::Outcome;
use cortado_protocol::Slot;
use cortado_types::wire::{Cell, DeltaError};

use super::expressions::Expressions;
use crate::chunk::{Builder, Chunk, Emit, Feed};
use crate::error::FinalError;
use crate::fold::{Fold, Grouping};
use crate::sections::{Sections, put_groups};
use crate::spill::{Run, ScratchError, Space};

/// Most bytes of lists that are collected before their groups are combined.
const WAITING_BYTES: usize = 16 << 20;
/// Most memory of combined groups. One group is one record, and records have a limit.
const COMBINED_BYTES: usize = 256 << 20;
/// So many entries tell whether combining pays.
const SAMPLE: u64 = 512;

/// Shorter lists of a partition are joined up to this length.
const LIST_BYTES: usize = 16 << 10;

/// Encoded groups, and their number.
type List = (u64, Vec<u8>);

/// Takes a list of groups of a partition, with its number of entries.
pub(crate) type Send<'s> = &'s mut dyn FnMut(Slot, u64, &[u8]) -> Result<(), ScratchError>;

/// The first half. Groups that do not fit in memory leave early.
pub struct Combiner<'c> {
    grouping: &'c Grouping,
    /// By partition: the groups, and the lists that wait for them.
    groups: Vec<(Fold<'c>, Vec<List>)>,
    waiting_bytes: usize,
    space: &'c Space<'c>,
    send: Send<'c>,
}

impl<'c> Combiner<'c> {
    pub fn new(
        grouping: &'c Grouping,
        partitions: usize,
        space: &'c Space<'c>,
        send: Send<'c>,
    ) -> Self {
        let groups = (0..partitions).map(|_| (Fold::new(grouping), Vec::new())).collect();
        Self { grouping, groups, waiting_bytes: 0, space, send }
    }

    pub fn plant_float_sums(&mut self) {
        self.groups.iter_mut().for_each(|(fold, _)| fold.plant_float_sums());
    }

    /// Adds rows. The first expressions are the keys, and the grouping's aggregates name the others.
    pub fn add_rows(
        &mut self,
        expressions: &Expressions,
        input: Feed<'_>,
    ) -> Result<(), FinalError> {
        let partitions = self.partitions();
        lists_of(input, (self.grouping, expressions), partitions, &mut |lists| {
            self.add_lists(lists)
        })
    }

    pub(super) fn partitions(&self) -> usize {
        self.groups.len()
    }

    /// Adds groups that this task has encoded, and joins short lists.
    pub(super) fn add_lists(&mut self, lists: &Sections) -> Result<(), FinalError> {
        let most = LIST_BYTES.min(self.space.block_bytes());
        lists.open().try_for_each(|(partition, entries, list)| {
            match self.groups[usize::from(partition.0)].1.last_mut() {
                Some((count, last)) if last.len() + list.len() <= most => {
                    let before = last.capacity();
                    last.extend_from_slice(list);
                    *count += entries;
                    let grown = last.capacity() - before;
                    self.grow(grown)
                }
                _ => self.add_list(partition, entries, list),
            }
        })
    }

    /// Adds encoded groups of a partition. The list stays apart, so that a fold checks its number of entries.
    pub fn add_list(
        &mut self,
        partition: Slot,
        entries: u64,
        list: &[u8],
    ) -> Result<(), FinalError> {
        let groups = self.groups.get_mut(usize::from(partition.0));
        let waiting = &mut groups.ok_or(DeltaError::Malformed("unknown partition"))?.1;
        waiting.push((entries, list.to_vec()));
        self.grow(size_of::<List>() + list.len())
    }

    /// Counts more memory for the waiting lists, and combines them if they take too much.
    fn grow(&mut self, bytes: usize) -> Result<(), FinalError> {
        self.waiting_bytes += bytes;
        // States take several times the bytes of their lists.
        if self.waiting_bytes >= WAITING_BYTES.min(self.space.working() / 16) {
            self.combine()?;
            let bytes: usize = self.groups.iter().map(|(fold, _)| fold.bytes()).sum();
            if bytes > COMBINED_BYTES.min(self.space.working() / 2) {
                self.drain()?;
            }
        }
        Ok(())
    }

    /// Combines partition by partition: the state of one fits the processor's caches, that of all does not.
    ///
    /// The first partitions are a sample of the keys. If they hardly shrink, the lists of the others leave as they are.
    fn combine(&mut self) -> Result<(), FinalError> {
        self.waiting_bytes = 0;
        let (mut sampled, mut new) = (0, 0);
        for (partition, (fold, waiting)) in (0..=u8::MAX).map(Slot).zip(&mut self.groups) {
            let lists = std::mem::take(waiting);
            if sampled >= SAMPLE && 3 * new > 2 * sampled {
                lists
                    .iter()
                    .try_for_each(|(entries, list)| (self.send)(partition, *entries, list))?;
            } else if !lists.is_empty() {
                let before = fold.len();
                fold.merge(&lists)?;
                sampled += lists.iter().map(|(entries, _)| entries).sum::<u64>();
                new += (fold.len() - before) as u64;
            }
        }
        self.space.between()?;
        Ok(())
    }

    fn drain(&mut self) -> Result<(), ScratchError> {
        let mut folds = (0..=u8::MAX).map(Slot).zip(&mut self.groups);
        folds.try_for_each(|(partition, (fold, _))| {
            fold.drain(|entries, list| (self.send)(partition, entries, list))
        })
    }

    pub fn finish(mut self) -> Result<(), FinalError> {
        self.combine()?;
        Ok(self.drain()?)
    }
}

/// Groups the rows of each chunk, and visits the lists of the partitions.
pub(super) fn lists_of(
    input: Feed<'_>,
    (Grouping { keys: types, aggregates }, expressions): (&Grouping, &Expressions),
    partitions: usize,
    visit: &mut dyn FnMut(&Sections) -> Result<(), FinalError>,
) -> Result<(), FinalError> {
    let sections = &mut Sections::new(partitions, 0);
    input(&mut |chunk| {
        expressions.evaluate(&chunk, &mut |evaluated| {
            expressions
                .roots
                .iter()
                .try_for_each(|node| expressions.check(&evaluated, *node, |_| true))?;
            let keys = expressions.roots[..types.len()]
                .iter()
                .map(|node| evaluated.evaluation.column(*node));
            let (keys, rows): (Vec<_>, Vec<_>) =
                (keys.collect(), (0..evaluated.chunk.rows as u32).collect());
            sections.clear();
            if put_groups(&rows, &keys, types, aggregates, evaluated.evaluation, sections).is_err()
            {
                return Ok(false);
            }
            visit(sections).map(|()| true)
        })
    })
}

/// The second half: emits the keys and these aggregates of each group. One partition at a time is in memory.
pub fn complete(
    (grouping, aggregates): (&Grouping, &[usize]),
    partitions: impl Iterator<Item = Vec<(u64, Run)>>,
    space: &Space<'_>,
    emit: Emit<'_>,
) -> Result<(), FinalError> {
    let mut rows = Builder::of_types(grouping.row(aggregates).iter().map(|column| column.ty));
    for lists in partitions {
        let mut fold = Fold::new(grouping);
        for (entries, list) in lists {
            fold.merge(&[(entries, list.read()?)])?;
            // A fold is in memory more than once while it grows and spills.
            if 4 * fold.bytes() > space.working() {
                fold.spill(space)?;
            }
            space.between()?;
        }
        fold.finish(aggregates, space, &mut rows, emit)?;
    }
    rows.emit_rest(emit)
}

/// The row of these aggregates over no rows.
pub fn of_nothing(grouping: &Grouping, aggregates: &[usize]) -> Chunk {
    let aggregates = aggregates.iter().map(|at| grouping.aggregates[*at]);
    let mut row = Builder::of_types(aggregates.clone().map(|aggregate| aggregate.output.ty));
    row.push(aggregates.map(|aggregate| {
        (aggregate.kind.rule().outcome == Outcome::Count).then_some(Cell::Number(0))
    }));
    row.take()
}

/// Emits the keys and all aggregates of rows that are all in this task.
pub fn in_one_task(
    (grouping, expressions): (&Grouping, &Expressions),
    input: Feed<'_>,
    space: &Space<'_>,
    emit: Emit<'_>,
) -> Result<(), FinalError> {
    let mut lists = Vec::new();
    let mut keep = |_, entries, list: &[u8]| {
        lists.push((entries, Run::from_iter([space.keep(list)?])));
        Ok(())
    };
    let mut combiner = Combiner::new(grouping, 1, space, &mut keep);
    combiner.add_rows(expressions, input)?;
    combiner.finish()?;
    let aggregates = Vec::from_iter(0..grouping.aggregates.len());
    if lists.is_empty() && grouping.keys.is_empty() {
        return emit(of_nothing(grouping, &aggregates));
    }
    complete((grouping, &aggregates), std::iter::once(lists), space, emit)
}

#[cfg(test)]
mod tests {
    use cortado_types::{ColumnType, Type};

    use super::*;

    #[test]
    fn wrong_counts_of_two_lists_do_not_cancel() {
        let keys = vec![ColumnType { ty: Type::Text, nullable: false }];
        let (grouping, space) = (Grouping { keys, aggregates: Vec::new() }, Space::unlimited());
        let groups = |first, second| {
            let mut sent = 0;
            let mut send = |_, entries, _: &[u8]| {
                sent += entries;
                Ok(())
            };
            let mut combiner = Combiner::new(&grouping, 1, &space, &mut send);
            combiner.add_list(Slot(0), first, b"\x01a\x01b").unwrap();
            combiner.add_list(Slot(0), second, b"\x01b\x01c").unwrap();
            combiner.finish().ok().map(|()| sent)
        };
        assert_eq!([groups(2, 2), groups(1, 3), groups(3, 1)], [Some(3), None, None]);
    }
}
