//! Plans a view: the operators that make rows of events, their grouping, and the expressions over the groups.
//!
//! The order of keys and aggregates is settled before any rule of the optimizer runs, and no rule here uses estimates.

use std::collections::BTreeSet;

use cortado_exec::dataflow::{Dataflow, Operator};
use cortado_exec::fold::Grouping;
use cortado_exec::lower::{lost_column, lower_fragment};
use cortado_exec::operators::expressions::Expressions;
use cortado_expr::fuel::{self, Budget};
use cortado_expr::{Aggregate, NodeId};
use cortado_logical::{ColumnId, Logical, Output, Relation, Scalars, Side, StreamTable, Table};
use cortado_sql::binder::bind_view;
use cortado_sql::optimizer::optimize_as_written;
use cortado_sql::{Catalog, Query, SqlError, Unprepared};
use cortado_types::{ColumnType, Field, Type};

use super::rules;
use super::window::Window;

/// See the module's description.
#[derive(Debug)]
pub(super) struct ViewPlan {
    pub(super) stream: StreamTable,
    /// The stream's columns that it reads.
    pub(super) inputs: Vec<Field>,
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
}

/// A query, cut at its aggregation.
struct Halves {
    input: Relation,
    keys: Vec<(ColumnId, NodeId)>,
    aggregates: Vec<(ColumnId, Aggregate)>,
    /// The selected expressions, over these keys and aggregates.
    results: Vec<NodeId>,
}

impl ViewPlan {
    pub(super) fn new(
        query: &Query,
        catalog: &Catalog,
        budget: Budget,
    ) -> Result<Self, Unprepared> {
        let refused = |message: String| Unprepared::from(SqlError::new(message, query.place));
        let plan = || {
            rules::check_text(query).map_err(|error| query.placed(error))?;
            match bind_view(query, catalog) {
                Err(Unprepared::NeedsFiles(_)) => Err(refused(rules::FILES.to_owned())),
                bound => Self::of(bound?).map_err(refused),
            }
        };
        fuel::run(budget, plan).map_err(refused)?
    }

    fn of(Logical { mut scalars, tables, mut outputs, .. }: Logical) -> Result<Self, String> {
        let (scalars, output) = (&mut scalars, outputs.pop().ok_or_else(lost_column)?);
        let (place, stream) = rules::stream_of(&tables)?;
        let field =
            |(name, id): &(String, _)| Field { name: name.clone(), ty: scalars.column_type(*id) };
        let columns: Vec<_> = output.select.iter().map(field).collect();
        let mut halves = Halves::of(output, scalars)?;
        rules::check_names(&columns)?;
        let time = stream
            .columns
            .iter()
            .position(|of| Some(&of.name) == stream.time.as_ref() && of.ty == Type::Timestamp);
        let time = scanned(&halves.input, place).into_iter().find(|(_, at)| Some(*at) == time);
        let window = time.and_then(|(time, _)| halves.put_window_last(time, scalars));
        let (keys, results) = (halves.selected_keys(scalars)?, halves.results(scalars)?);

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

impl Halves {
    fn of(output: Output, scalars: &mut Scalars) -> Result<Self, String> {
        let Output { mut relation, select, offset, limit, .. } = output;
        rules::check_limit(offset, limit)?;
        let mut results: Vec<_> = select.iter().map(|(_, column)| scalars.read(*column)).collect();
        while let Relation::Project { input, columns } = relation {
            let below =
                |column| columns.iter().find(|(id, _)| *id == column).map(|(_, node)| *node);
            results.iter_mut().for_each(|node| *node = scalars.program.substitute(*node, below));
            relation = *input;
        }
        let Relation::Aggregate { input, keys, mut aggregates } = relation else {
            return Err(rules::not_on_top(&relation));
        };
        let read = scalars.columns_of(results.iter().copied());
        aggregates.retain(|(id, _)| read.contains(id));
        aggregates.sort_by_key(|(_, aggregate)| aggregate.selection.is_some());
        // A state is never empty.
        if aggregates.is_empty() {
            aggregates.push((scalars.declare("count", Type::Int), Aggregate::count()));
        }
        Ok(Self { input: *input, keys, aggregates, results })
    }

    /// Moves the keys that follow from the time behind the others. The finest of them is the window, and the last key.
    fn put_window_last(&mut self, time: ColumnId, scalars: &mut Scalars) -> Option<Window> {
        let mut windows = Vec::new();
        self.keys.retain(|key| {
            let window = Window::of(key.1, time, &self.input, scalars);
            window.map(|window| windows.push((*key, window))).is_none()
        });
        windows.sort_by_key(|(_, window)| window.width);
        self.keys.extend(windows.iter().rev().map(|(key, _)| *key));
        windows.into_iter().next().map(|(_, window)| window)
    }

    /// For each key, its place among the results.
    fn selected_keys(&self, scalars: &Scalars) -> Result<Vec<usize>, String> {
        let place = |(id, key): &(ColumnId, NodeId)| {
            let is_key = |node: &NodeId| node == key || scalars.as_column(*node) == Some(*id);
            self.results.iter().position(is_key).ok_or_else(|| {
                let key = scalars.program.shown(*key, &|column| scalars.name(column));
                format!("the view groups by {key} but does not select it, so its rows can't be told apart; select it")
            })
        };
        self.keys.iter().map(place).collect()
    }

    fn results(&self, scalars: &Scalars) -> Result<Expressions, String> {
        let groups =
            self.keys.iter().map(|(id, _)| *id).chain(self.aggregates.iter().map(|(id, _)| *id));
        Expressions::new(scalars, &self.results, &groups.collect::<Vec<_>>())
            .ok_or_else(lost_column)
    }

    /// The relation that computes all keys and arguments, and a grouping that only reads them, and so can't fail.
    fn into_rows(self, scalars: &mut Scalars) -> Result<(Relation, Expressions, Grouping), String> {
        let mut nodes: Vec<_> = self.keys.iter().map(|(_, node)| *node).collect();
        let keys =
            nodes.iter().map(|node| ColumnType { ty: scalars.ty(*node), nullable: true }).collect();
        let mut place = |node| {
            nodes.iter().position(|other| *other == node).unwrap_or_else(|| {
                nodes.push(node);
                nodes.len() - 1
            })
        };
        let placed: Vec<_> =
            self.aggregates.iter().map(|(_, aggregate)| aggregate.over(&mut place)).collect();
        let ids: Vec<_> =
            nodes.iter().map(|node| scalars.declare("argument", scalars.ty(*node))).collect();
        let reads: Vec<_> = ids.iter().map(|id| scalars.read(*id)).collect();
        let arguments = Expressions::new(scalars, &reads, &ids).ok_or_else(lost_column)?;
        let aggregates =
            placed.iter().map(|aggregate| aggregate.over(|at| arguments.roots[at])).collect();
        Ok((
            self.input.project(ids.into_iter().zip(nodes).collect()),
            arguments,
            Grouping { keys, aggregates },
        ))
    }
}

/// See [`ViewPlan::histograms`]. Their order is stored, so it follows the aggregates, and not the numbers of nodes.
fn histograms_of(grouping: &Grouping) -> Vec<(NodeId, Type)> {
    let mut seen = BTreeSet::new();
    let selected = |of: &Aggregate| Some((of.selection.and(of.arg)?, of.input.ty));
    grouping.aggregates.iter().filter_map(selected).filter(|(node, _)| seen.insert(*node)).collect()
}

/// The columns of all scans of a table, with their places in it.
fn scanned(relation: &Relation, wanted: usize) -> Vec<(ColumnId, usize)> {
    match relation {
        Relation::Stored { table, columns } if *table == wanted => columns.clone(),
        _ => relation.inputs().into_iter().flat_map(|input| scanned(input, wanted)).collect(),
    }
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
