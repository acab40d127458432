//! Runs the operators of a task. Each pushes its chunks into the next one.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use cortado_exec::chunk::{Chunk, Emit, Spooled};
use cortado_exec::dataflow::{Does, Fragment, Operator, Sends};
use cortado_exec::error::FinalError;
use cortado_exec::fold::Grouping;
use cortado_exec::operators::aggregate::{Combiner, complete, in_one_task, of_nothing};
use cortado_exec::operators::bloom::Bloom;
use cortado_exec::operators::expand::expand;
use cortado_exec::operators::expressions::Expressions;
use cortado_exec::operators::filter::passing;
use cortado_exec::operators::project::{project, values};
use cortado_exec::operators::pushdown::{Predicate, Pushdown};
use cortado_exec::operators::recursion::Rounds;
use cortado_exec::operators::top::top;
use cortado_exec::operators::window::window;
use cortado_exec::sections::slot_of;
use cortado_exec::spill::Space;
use cortado_logical::Side;
use cortado_protocol::{META_SLOT, Slot, SlotSet};
use cortado_types::{Field, Tally};

use super::batches::Batches;
use super::graph::Stages;
use super::piece::Input;
use super::scan::Scanner;
use super::sink::{Scatter, Sink};

/// A running task: its stage's operators, with their inputs and their memory.
pub(super) struct Task<'t> {
    pub(super) stages: &'t Stages,
    pub(super) partitions: SlotSet,
    pub(super) input: RefCell<Input>,
    pub(super) batches: &'t dyn Batches,
    pub(super) space: &'t Space<'t>,
    /// Bytes for the table of each join in the fragment that runs.
    pub(super) join_memory: Cell<usize>,
    pub(super) recursions: RefCell<Recursions>,
}

/// What the steps of recursions read.
#[derive(Default)]
pub(super) struct Recursions {
    /// By the number of the recursion, its last round.
    previous: BTreeMap<usize, Spooled>,
    /// By exchange, the rows that are the same in each round.
    kept: BTreeMap<usize, Spooled>,
}

impl Task<'_> {
    /// Runs the fragment of an exchange.
    pub(super) fn send(&self, exchange: usize, sink: &mut Sink) -> Result<(), FinalError> {
        let (fragment, space, partitions) =
            (&self.stages.dataflow().fragments[exchange], self.space, self.stages.partitions);
        let address = |partition| (fragment.to, partition, exchange);
        let run = |operator: &Operator, emit: Emit<'_>| {
            // A table may have twice the capacity that it needs.
            self.join_memory.set(space.working() / 2 / operator.joins().max(1));
            self.run(operator, emit)
        };
        let mut scatter = |operator: &Operator, keys: &[usize], to: SlotSet| {
            let mut scatter = Scatter::new(&operator.fields, to.iter().map(address));
            run(operator, &mut |chunk| {
                self.send_keys(exchange + 1, &chunk, sink)?;
                scatter.add(&chunk, keys, sink, space)
            })?;
            scatter.finish(sink, space)
        };
        match &fragment.sends {
            Sends::Hashed(operator, keys) => scatter(operator, keys, SlotSet::first(partitions)),
            Sends::Broadcast(operator) => scatter(operator, &[], SlotSet::one(META_SLOT)),
            Sends::Keys(_) | Sends::Same(_) => Ok(()),
            Sends::Lines(operator, lines) => {
                let mut sorted = lines.sort(&mut |emit| run(operator, emit), space)?;
                while let Some(record) = sorted.peek_encoded() {
                    sink.put(address(Slot(0)), 1, record, space)?;
                    sorted.advance()?;
                }
                Ok(())
            }
            Sends::Groups(operator, grouping, expressions) => {
                self.send_groups(exchange, grouping, sink, |combiner| {
                    combiner.add_rows(expressions, &mut |emit| run(operator, emit))
                })
            }
            Sends::GroupingSets(operator, grouping, sets) => {
                self.send_groups(exchange, grouping, sink, |combiner| {
                    sets.run(&mut |emit| run(operator, emit), combiner, space)
                })
            }
            Sends::MappedGroups(scans, grouping) => {
                self.send_groups(exchange, grouping, sink, |combiner| {
                    let mut add = |partition, entries, list: &[u8]| {
                        combiner.add_list(partition, entries, list)
                    };
                    scans
                        .iter()
                        .try_for_each(|scan| self.scan(*scan, |reader| reader.sections(&mut add)))
                })
            }
        }
    }

    /// Sends the groups that `add` gives to a combiner, to their exchange and to those that repeat it.
    fn send_groups(
        &self,
        exchange: usize,
        grouping: &Grouping,
        sink: &mut Sink,
        add: impl FnOnce(&mut Combiner<'_>) -> Result<(), FinalError>,
    ) -> Result<(), FinalError> {
        let (space, partitions) = (self.space, self.stages.partitions);
        let all = self.stages.dataflow().fragments.iter().enumerate();
        let readers = Vec::from_iter(all.filter(|(at, fragment)| {
            *at == exchange || matches!(fragment.sends, Sends::Same(first) if first == exchange)
        }));
        let mut send = |partition, entries, list: &[u8]| {
            readers.iter().try_for_each(|(at, fragment)| {
                sink.put((fragment.to, partition, *at), entries, list, space)
            })
        };
        let mut combiner = Combiner::new(grouping, partitions, space, &mut send);
        if self.stages.float_sums {
            combiner.plant_float_sums();
        }
        add(&mut combiner)?;
        combiner.finish()
    }

    /// Sends the keys of these rows, if the exchange is one for a Bloom filter.
    fn send_keys(&self, exchange: usize, chunk: &Chunk, sink: &mut Sink) -> Result<(), FinalError> {
        if let Some(Fragment { sends: Sends::Keys(keys), to, .. }) =
            self.stages.dataflow().fragments.get(exchange)
        {
            // They are no rows.
            sink.put((*to, META_SLOT, exchange), 0, &Bloom::hashes(chunk, keys), self.space)?;
        }
        Ok(())
    }

    fn scan(
        &self,
        scan: usize,
        read: impl FnOnce(Scanner<'_>) -> Result<Tally, FinalError>,
    ) -> Result<(), FinalError> {
        let Self { stages, batches, space, .. } = *self;
        let tally = read(Scanner {
            plan: &stages.plan,
            scan: &stages.dataflow().scans[scan],
            batches,
            space,
        })?;
        self.input.borrow_mut().scanned[scan] = Some(tally);
        Ok(())
    }

    /// Takes what an exchange has for a partition, so that its reader frees it.
    fn take(&self, exchange: usize, partition: Slot) -> Spooled {
        let sections = self.input.borrow_mut().take(exchange, partition);
        Spooled {
            chunks: sections.into_iter().map(|section| (section.entries, section.bytes)).collect(),
        }
    }

    fn run(&self, operator: &Operator, emit: Emit<'_>) -> Result<(), FinalError> {
        self.run_with(operator, &[], emit)
    }

    /// The operator may leave out the rows that fail a hint.
    fn run_with(
        &self,
        operator: &Operator,
        hints: &[Predicate<'_>],
        emit: Emit<'_>,
    ) -> Result<(), FinalError> {
        let (Operator { fields, does }, space) = (operator, self.space);
        let hints = &Vec::from_iter(
            hints.iter().filter_map(|hint| hint.moved(|at| operator.source_of(at))),
        )[..];
        let emit: Emit<'_> = &mut |chunk| chunk.check_row_bytes().and_then(|()| emit(chunk));
        let memory = (self.join_memory.get(), space);
        match does {
            Does::Values(rows) if self.partitions.contains(Slot(0)) => values(rows, fields, emit),
            Does::Values(_) => Ok(()),
            Does::Rows { scan } => self.scan(*scan, |reader| reader.named(fields, emit)),
            Does::Stored { scan, columns } => {
                let all = Vec::from_iter(0..columns.len());
                self.scan(*scan, |reader| {
                    reader.columns((columns, fields), Pushdown::new(hints, &all), emit)
                })
            }
            Does::Mapped { scan, types } => self.scan(*scan, |reader| reader.rows(types, emit)),
            Does::Loaded { scan } => self.scan(*scan, |reader| reader.ranges(emit)),
            Does::Receive(exchange) => {
                let chunks = self
                    .partitions
                    .iter()
                    .flat_map(|partition| self.take(*exchange, partition).chunks);
                Spooled { chunks: chunks.collect() }.emit(fields, space, emit)
            }
            Does::Complete { exchange, grouping, aggregates } => {
                let lists =
                    self.partitions.iter().map(|partition| self.take(*exchange, partition).chunks);
                if grouping.keys.is_empty() {
                    let lists: Vec<_> = lists.flatten().collect();
                    if lists.is_empty()
                        && self.partitions.contains(slot_of(&[], self.stages.partitions))
                    {
                        return emit(of_nothing(grouping, aggregates));
                    }
                    return complete((grouping, aggregates), std::iter::once(lists), space, emit);
                }
                complete((grouping, aggregates), lists, space, emit)
            }
            Does::Pick(input, columns) => {
                self.run_with(input, hints, &mut |chunk| emit(chunk.pick(columns)))
            }
            Does::Filter(input, kept, conditions) => {
                self.filter(input, (kept, conditions), hints.to_vec(), emit)
            }
            Does::Bloom(input, keys, exchange) => {
                let sent = self.take(*exchange, META_SLOT).chunks.into_iter();
                let bloom = Bloom::new(&sent.map(|(_, hashes)| hashes).collect::<Vec<_>>())?;
                let hints = [hints, &[Predicate::of_bloom(keys, &bloom)]].concat();
                self.run_with(input, &hints, &mut |chunk| {
                    let rows = bloom.passing(&chunk, keys);
                    if rows.is_empty() { Ok(()) } else { emit(chunk.select(&rows)) }
                })
            }
            Does::Project(input, kept, computed) => {
                self.run_with(input, hints, &mut |chunk| project((kept, computed), &chunk, emit))
            }
            Does::BroadcastJoin { join, built: (side, exchange), probing } => {
                let mut probe = |own: Option<Predicate<'_>>, emit: Emit<'_>| {
                    self.run_with(probing, &[own.as_slice(), hints].concat(), emit)
                };
                join.run((*side, &self.take(*exchange, META_SLOT)), &mut probe, memory, emit)
            }
            Does::PartitionedJoin { join, left, right } => {
                self.partitions.iter().try_for_each(|partition| {
                    let (left, right) = (self.take(*left, partition), self.take(*right, partition));
                    let (side, built, probing) = match left.rows() < right.rows() {
                        true => (Side::Left, left, right),
                        false => (Side::Right, right, left),
                    };
                    let fields = &join.input(side.other()).fields;
                    join.run(
                        (side, &built),
                        &mut |_, emit| probing.emit(fields, space, emit),
                        memory,
                        emit,
                    )
                })
            }
            Does::Window(input, calls) => {
                window(calls, fields, &mut |emit| self.run(input, emit), space, emit)
            }
            Does::Top(input, best) => {
                let mut rows = |cutoff: Option<Predicate<'_>>, emit: Emit<'_>| {
                    self.run_with(input, cutoff.as_slice(), emit)
                };
                top(best, fields, &mut rows, space, emit)
            }
            Does::Union(inputs) => {
                inputs.iter().try_for_each(|input| self.run_with(input, hints, emit))
            }
            Does::Expand(input, kept, expansion) => {
                self.run(input, &mut |chunk| expand((kept, expansion), fields, &chunk, space, emit))
            }
            Does::Recursive(inputs, rounds) => self.recurse(inputs, rounds, fields, emit),
            Does::Previous(number) => {
                let rows = self.recursions.borrow().previous.get(number).cloned();
                rows.unwrap_or_default().emit(fields, space, emit)
            }
            Does::Kept(exchange) => self.kept(*exchange).emit(fields, space, emit),
            Does::LocalJoin { join, built, inputs } => {
                let mut rows = Spooled::default();
                self.run(&inputs[0], &mut |chunk| rows.push(&chunk, space))?;
                join.run((*built, &rows), &mut |_, emit| self.run(&inputs[1], emit), memory, emit)
            }
            Does::LocalGroups(input, grouping, expressions) => {
                in_one_task((grouping, expressions), &mut |emit| self.run(input, emit), space, emit)
            }
        }
    }

    /// A scan takes over the conditions that can't fail.
    fn filter(
        &self,
        input: &Operator,
        (kept, conditions): (&[usize], &Expressions),
        mut predicates: Vec<Predicate<'_>>,
        emit: Emit<'_>,
    ) -> Result<(), FinalError> {
        if let Does::Stored { scan, columns } = &input.does {
            predicates.extend(Predicate::of_conditions(conditions));
            if !conditions.can_fail() {
                let pushdown = Pushdown::new(&predicates, kept);
                return self.scan(*scan, |reader| {
                    reader.columns((columns, &input.fields), pushdown, emit)
                });
            }
        }
        self.run_with(input, &predicates, &mut |chunk| {
            let rows = passing(conditions, &chunk)?;
            if rows.is_empty() { Ok(()) } else { emit(chunk.pick(kept).select(&rows)) }
        })
    }

    fn recurse(
        &self,
        [start, step]: &[Operator; 2],
        rounds: &Rounds,
        fields: &[Field],
        emit: Emit<'_>,
    ) -> Result<(), FinalError> {
        // An exchange without keys sends all rows there.
        if !self.partitions.contains(Slot(0)) {
            return Ok(());
        }
        let round = |previous: Option<Spooled>, emit: Emit<'_>| {
            let Some(previous) = previous else { return self.run(start, emit) };
            self.recursions.borrow_mut().previous.insert(rounds.number, previous);
            self.run(step, emit)
        };
        rounds.run(fields, &round, (self.join_memory.get(), self.space), emit)
    }

    fn kept(&self, exchange: usize) -> Spooled {
        let kept = &mut self.recursions.borrow_mut().kept;
        kept.entry(exchange).or_insert_with(|| self.take(exchange, Slot(0))).clone()
    }
}
