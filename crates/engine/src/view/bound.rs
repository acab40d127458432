//! The bound plan of a view, which its definition stores as JSON. It fixes the types and operations of all expressions,
//! and the order of the keys and aggregates in the stored states. So no later parser or binder changes a view.
//!
//! The coordinator binds the text once more before it accepts a view, so no node runs a plan that a client has made up.

use cortado_exec::fold::Grouping;
use cortado_exec::lower::lost_column;
use cortado_exec::operators::expressions::Expressions;
use cortado_expr::{Aggregate, CompileError, NodeId};
use cortado_logical::{ColumnId, Logical, Output, Relation, Scalars, Table};
use cortado_protocol::Rules;
use cortado_sql::binder::bind_view;
use cortado_sql::{Catalog, Query, SqlError, Unprepared};
use cortado_types::{ColumnType, Field, SqlState, Type};
use serde::{Deserialize, Serialize};

use super::rules;
use super::window::Window;
use crate::sql::Language;

#[derive(Serialize, Deserialize)]
pub(super) struct BoundView {
    pub(super) scalars: Scalars,
    /// The names of the stream and the tables, in the order in which the scans number them.
    tables: Vec<String>,
    pub(super) columns: Vec<Field>,
    pub(super) halves: Halves,
    /// The time of the events, if the last key is a window of it.
    pub(super) time: Option<ColumnId>,
}

/// A query, cut at its aggregation.
#[derive(Serialize, Deserialize)]
pub(super) struct Halves {
    pub(super) input: Relation,
    pub(super) keys: Vec<(ColumnId, NodeId)>,
    pub(super) aggregates: Vec<(ColumnId, Aggregate)>,
    /// The selected expressions, over these keys and aggregates.
    pub(super) results: Vec<NodeId>,
    /// The conditions of `HAVING`, over the same.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) having: Vec<NodeId>,
}

/// The error for a query that no view can maintain.
pub(super) fn refusal(message: impl ToString, query: &Query) -> Unprepared {
    SqlError::new(message.to_string(), query.place).coded(SqlState::UNSUPPORTED).into()
}

impl BoundView {
    /// Call it within [`cortado_expr::fuel::run`].
    pub(super) fn new(query: &Query, catalog: &Catalog) -> Result<Self, Unprepared> {
        rules::check_text(query, catalog.language).map_err(|error| query.placed(error))?;
        match bind_view(query, catalog) {
            Err(Unprepared::NeedsFiles(_)) => Err(refusal(rules::FILES, query)),
            bound => match Self::of(bound?).map_err(|why| refusal(why, query))? {
                bound if bound.halves.having.is_empty() || catalog.language >= Language::V2 => {
                    Ok(bound)
                }
                _ => Err(refusal(Rules::V3.needed_by("HAVING in a view"), query)),
            },
        }
    }

    fn of(Logical { mut scalars, tables, mut outputs, .. }: Logical) -> Result<Self, CompileError> {
        let output = outputs.pop().ok_or_else(lost_column)?;
        let (place, stream) = rules::stream_of(&tables)?;
        let field =
            |(name, id): &(String, _)| Field { name: name.clone(), ty: scalars.column_type(*id) };
        let columns: Vec<_> = output.select.iter().map(field).collect();
        let mut halves = Halves::of(output, &mut scalars)?;
        rules::check_names(&columns)?;
        let time = stream.columns.iter().position(|column| {
            Some(&column.name) == stream.time.as_ref() && column.ty == Type::Timestamp
        });
        let time = scanned(&halves.input, place).into_iter().find(|(_, at)| Some(*at) == time);
        let time = time
            .map(|(time, _)| time)
            .filter(|time| halves.put_window_last(*time, &mut scalars).is_some());
        Ok(Self {
            scalars,
            tables: tables.iter().map(|table| table.name().to_owned()).collect(),
            columns,
            halves,
            time,
        })
    }

    pub(super) fn to_json(&self) -> String {
        serde_json::to_string(self).expect("a plan serializes to memory")
    }

    /// Reads a plan that a binder has made. It does not check the plan.
    pub(super) fn from_json(json: &str) -> Result<Self, CompileError> {
        let mut reader = serde_json::Deserializer::from_str(json);
        reader.disable_recursion_limit();
        Self::deserialize(&mut reader)
            .map_err(|error| format!("the view's plan can't be read: {error}").into())
    }

    /// What its scans read.
    pub(super) fn tables(&self, catalog: &Catalog) -> Result<Vec<Table>, CompileError> {
        let table = |name| {
            let stream = || catalog.streams.get(name).cloned().map(Table::Stream);
            catalog
                .stored
                .get(name)
                .cloned()
                .map(Table::Stored)
                .or_else(stream)
                .ok_or_else(lost_column)
        };
        self.tables.iter().map(table).collect()
    }
}

impl Halves {
    fn of(output: Output, scalars: &mut Scalars) -> Result<Self, CompileError> {
        let Output { mut relation, select, offset, limit, .. } = output;
        rules::check_limit(offset, limit)?;
        let mut results: Vec<_> = select.iter().map(|(_, column)| scalars.read(*column)).collect();
        let mut having = Vec::new();
        loop {
            relation = match relation {
                Relation::Project { input, columns } => {
                    let below = |column| {
                        columns.iter().find(|(id, _)| *id == column).map(|(_, node)| *node)
                    };
                    results
                        .iter_mut()
                        .chain(&mut having)
                        .for_each(|node| *node = scalars.program.substitute(*node, below));
                    *input
                }
                Relation::Filter { input, conditions } => {
                    having.extend(conditions);
                    *input
                }
                _ => break,
            };
        }
        let Relation::Aggregate { input, keys, mut aggregates } = relation else {
            return Err(rules::not_on_top(&relation).into());
        };
        let read = scalars.columns_of(results.iter().chain(&having).copied());
        aggregates.retain(|(id, _)| read.contains(id));
        aggregates.sort_by_key(|(_, aggregate)| aggregate.selection.is_some());
        // A state is never empty.
        if aggregates.is_empty() {
            aggregates.push((scalars.declare("count", Type::Int), Aggregate::count()));
        }
        Ok(Self { input: *input, keys, aggregates, results, having })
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
    pub(super) fn selected_keys(&self, scalars: &Scalars) -> Result<Vec<usize>, CompileError> {
        let place = |(id, key): &(ColumnId, NodeId)| {
            let is_key = |node: &NodeId| node == key || scalars.as_column(*node) == Some(*id);
            self.results.iter().position(is_key).ok_or_else(|| {
                let key = scalars.program.shown(*key, &|column| scalars.name(column));
                format!("the view groups by {key} but does not select it, so its rows can't be told apart; select it").into()
            })
        };
        self.keys.iter().map(place).collect()
    }

    /// The selected expressions and the conditions, over the keys and aggregates.
    pub(super) fn results(&self, scalars: &Scalars) -> Result<[Expressions; 2], CompileError> {
        let groups =
            self.keys.iter().map(|(id, _)| *id).chain(self.aggregates.iter().map(|(id, _)| *id));
        let groups = Vec::from_iter(groups);
        let over =
            |nodes: &[NodeId]| Expressions::new(scalars, nodes, &groups).ok_or_else(lost_column);
        Ok([over(&self.results)?, over(&self.having)?])
    }

    /// The relation that computes all keys and arguments, and a grouping that only reads them, and so can't fail.
    pub(super) fn into_rows(
        self,
        scalars: &mut Scalars,
    ) -> Result<(Relation, Expressions, Grouping), CompileError> {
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

/// The columns of all scans of a table, with their places in it.
pub(super) fn scanned(relation: &Relation, wanted: usize) -> Vec<(ColumnId, usize)> {
    match relation {
        Relation::Stored { table, columns } if *table == wanted => columns.clone(),
        _ => relation.inputs().into_iter().flat_map(|input| scanned(input, wanted)).collect(),
    }
}
