//! Plans a view: the operators that make rows of events, their grouping, and the expressions over the groups.
//!
//! No rule here uses estimates, or changes the order of keys and aggregates.

use std::collections::BTreeSet;

use cortado_exec::dataflow::{Dataflow, Operator};
use cortado_exec::fold::Grouping;
use cortado_exec::lower::{lost_column, lower_fragment};
use cortado_exec::operators::expressions::Expressions;
use cortado_expr::{Aggregate, CompileError, NodeId};
use cortado_logical::{ColumnId, Relation, Scalars, Side, StreamTable, Table};
use cortado_sql::Catalog;
use cortado_sql::optimizer::optimize_as_written;
use cortado_types::{Field, Type};

use super::bound::{BoundView, scanned};
use super::meaning::Meanings;
use super::rules;
use super::window::Window;

/// A view's plan: the operators that make rows of events, their grouping, and the expressions over the groups.
#[derive(Debug)]
pub(super) struct ViewPlan {
    pub(super) stream: StreamTable,
    /// The stream's columns that it reads.
    pub(super) inputs: Vec<Field>,
    /// The one of them that is its first key, if that is no more than a column.
    pub(super) key_input: Option<Field>,
    /// The stored tables, each with the columns that it reads.
    pub(super) tables: Vec<(Table, Vec<Field>)>,
    /// Makes rows of the keys, the arguments, and the number of their event. Its scan has that number, too.
    pub(super) rows: Operator,
    /// The fragments that make the tables of its joins.
    pub(super) dataflow: Dataflow,
    /// Reads the keys and arguments of such rows for the grouping.
    pub(super) arguments: Expressions,
    /// Its last key is the window, if there is one.
    pub(super) grouping: Grouping,
    /// The arguments from which aggregates select, with their types. A state has the states of the other aggregates,
    /// and then a histogram of each of these.
    pub(super) histograms: Vec<(NodeId, Type)>,
    pub(super) window: Option<Window>,
    /// For each key, its place among the columns.
    pub(super) keys: Vec<usize>,
    /// Makes the columns of the keys and the aggregates.
    pub(super) results: Expressions,
    pub(super) columns: Vec<Field>,
    /// The conditions for a group to have a row.
    pub(super) having: Expressions,
    /// The places of the aggregates that each column reads, and of those that the conditions read.
    pub(super) column_reads: Vec<BTreeSet<usize>>,
    pub(super) having_reads: BTreeSet<usize>,
    /// What its keys and aggregates compute.
    pub(super) meanings: Meanings,
}

impl ViewPlan {
    /// Call it within [`cortado_expr::fuel::run`].
    pub(super) fn new(bound: BoundView, catalog: &Catalog) -> Result<Self, CompileError> {
        let tables = bound.tables(catalog)?;
        let BoundView { mut scalars, columns, halves, time, .. } = bound;
        let (scalars, (place, stream)) = (&mut scalars, rules::stream_of(&tables)?);
        let window = time
            .zip(halves.keys.last())
            .map(|(time, (_, key))| {
                Window::of(*key, time, &halves.input, scalars).ok_or_else(lost_column)
            })
            .transpose()?;
        let (keys, [results, having]) = (halves.selected_keys(scalars)?, halves.results(scalars)?);
        let column_reads = results
            .roots
            .iter()
            .map(|root| aggregates_of(&results, &[*root], keys.len()))
            .collect();
        let having_reads = aggregates_of(&having, &having.roots, keys.len());
        let meanings = Meanings::of(&halves, scalars, &tables);
        let first_key = halves.keys.first().filter(|_| keys.len() > usize::from(window.is_some()));
        let first_key = first_key.and_then(|(_, node)| scalars.as_column(*node));
        let key_input =
            scanned(&halves.input, place).into_iter().find(|(id, _)| Some(*id) == first_key);
        let key_input = key_input.map(|(_, at)| tables[place].fields().swap_remove(at));

        let (mut relation, arguments, grouping) = halves.into_rows(scalars)?;
        let mut made = relation.columns();
        optimize_as_written(&mut relation, scalars).map_err(|error| error.message)?;
        rules::check_rows(&relation, place)?;
        let read = |at: usize| -> Vec<_> {
            let places: BTreeSet<_> =
                scanned(&relation, at).into_iter().map(|(_, at)| at).collect();
            let fields = tables[at].fields();
            places.into_iter().map(|at| fields[at].clone()).collect()
        };
        let inputs = read(place);
        let joined = (0..tables.len())
            .filter(|at| *at != place)
            .map(|at| (tables[at].clone(), read(at)))
            .collect();
        let event = scalars.declare("event", Type::Int);
        carry(&mut relation, place, event, scalars);
        made.push(event);
        let (rows, dataflow) = lower_fragment(&relation, made, scalars, &tables)?;
        Ok(Self {
            stream,
            inputs,
            key_input,
            tables: joined,
            rows,
            dataflow,
            arguments,
            histograms: histograms_of(&grouping),
            grouping,
            window,
            keys,
            results,
            columns,
            having,
            column_reads,
            having_reads,
            meanings,
        })
    }

    /// The aggregates that have their own states. They come before those that select.
    pub(super) fn plain_aggregates(&self) -> &[Aggregate] {
        let all = &self.grouping.aggregates;
        &all[..all.partition_point(|aggregate| aggregate.selection.is_none())]
    }

    /// The number of its keys without the window.
    pub(super) fn plain_keys(&self) -> usize {
        self.keys.len() - usize::from(self.window.is_some())
    }
}

/// The places of the aggregates that some expressions read, over groups with so many keys.
fn aggregates_of(all: &Expressions, roots: &[NodeId], keys: usize) -> BTreeSet<usize> {
    let columns = all.program.columns_below(roots.iter().copied());
    columns.filter_map(|at| at.checked_sub(keys)).collect()
}

/// See [`ViewPlan::histograms`]. Their order is stored, so it follows the aggregates, and not the numbers of nodes.
fn histograms_of(grouping: &Grouping) -> Vec<(NodeId, Type)> {
    let mut seen = BTreeSet::new();
    let selected =
        |aggregate: &Aggregate| Some((aggregate.selection.and(aggregate.arg)?, aggregate.input.ty));
    grouping.aggregates.iter().filter_map(selected).filter(|(node, _)| seen.insert(*node)).collect()
}

/// Lets each row carry the number of its event, and lets each join build the side without events.
fn carry(relation: &mut Relation, stream: usize, event: ColumnId, scalars: &mut Scalars) {
    let has_events = rules::scans(relation, stream) > 0;
    match relation {
        Relation::Stored { columns, .. } if has_events => columns.push((event, usize::MAX)),
        Relation::Project { columns, .. } if has_events => columns.extend(scalars.passed([event])),
        Relation::Join(join) => {
            join.broadcast =
                Some(if rules::scans(&join.right, stream) > 0 { Side::Left } else { Side::Right });
        }
        _ => {}
    }
    relation.inputs_mut().into_iter().for_each(|input| carry(input, stream, event, scalars));
}
