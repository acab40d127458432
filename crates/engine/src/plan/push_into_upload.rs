//! Moves the filters, projections and aggregates that stand directly above files into the mapping of their batches. A
//! pattern is sent once for all its uses, with only the columns that they read.

use std::collections::BTreeMap;

use cortado_expr::{Aggregate, NodeId, Op, Program, fuel};
use cortado_logical::{ColumnId, Relation, Scalars, Upload};
use cortado_types::Type;

use super::types::{Pipeline, Shape, place_in};

/// The pipelines of a plan, while they are found.
#[derive(Default)]
pub(super) struct Uploads {
    pub(super) tables: Vec<Uploaded>,
    pub(super) pipelines: Vec<Pipeline>,
}

/// A pattern that is sent.
pub(super) struct Uploaded {
    /// Its place in the logical plan.
    pub(super) files: usize,
    /// The places of the columns that are read. The program has them in this order.
    pub(super) needed: Vec<usize>,
    pub(super) program: Program,
}

/// Filters and projections over one pattern, as expressions over its columns.
pub(super) struct Chain {
    files: usize,
    places: BTreeMap<ColumnId, usize>,
    conditions: Vec<NodeId>,
    values: BTreeMap<ColumnId, NodeId>,
}

impl Chain {
    pub(super) fn of(relation: &Relation, scalars: &mut Scalars) -> Option<Self> {
        match relation {
            _ if fuel::is_spent() => None,
            Relation::Files { table, columns } => Some(Self {
                files: *table,
                places: columns.iter().copied().collect(),
                conditions: Vec::new(),
                values: columns.iter().map(|(id, _)| (*id, scalars.read(*id))).collect(),
            }),
            Relation::Filter { input, conditions } => {
                let mut chain = Self::of(input, scalars)?;
                let conditions: Vec<_> =
                    conditions.iter().map(|node| chain.below(*node, scalars)).collect();
                chain.conditions.extend(conditions);
                Some(chain)
            }
            Relation::Project { input, columns } => {
                let chain = Self::of(input, scalars)?;
                let values =
                    columns.iter().map(|(id, node)| (*id, chain.below(*node, scalars))).collect();
                Some(Self { values, ..chain })
            }
            _ => None,
        }
    }

    /// An expression over its result, as one over the pattern.
    fn below(&self, node: NodeId, scalars: &mut Scalars) -> NodeId {
        if fuel::is_spent() {
            return node;
        }
        scalars.program.substitute(node, |column| self.values.get(&column).copied())
    }
}

impl Uploads {
    /// Replaces all files in a tree.
    pub(super) fn push(&mut self, relation: &mut Relation, scalars: &mut Scalars) {
        let columns = relation.columns();
        let mapped = if let Relation::Aggregate { input, keys, aggregates } = &*relation {
            Chain::of(input, scalars).map(|chain| {
                let mut aggregates: Vec<_> =
                    aggregates.iter().map(|(_, aggregate)| *aggregate).collect();
                aggregates.extend(columns.is_empty().then(Aggregate::count));
                let keys = keys.iter().map(|(_, node)| *node).collect();
                (chain, Shape::Groups { keys, aggregates })
            })
        } else {
            Chain::of(relation, scalars).map(|chain| {
                let mut values: Vec<_> = columns.iter().map(|id| scalars.read(*id)).collect();
                // A row has at least one byte.
                values.extend(
                    columns.is_empty().then(|| scalars.program.apply(Op::Number(0), Type::Int)),
                );
                (chain, Shape::Rows(values))
            })
        };
        let Some((chain, shape)) = mapped else {
            return relation.inputs_mut().into_iter().for_each(|input| self.push(input, scalars));
        };
        let upload = Upload::Pipeline(self.add(&chain, &shape, scalars));
        *relation = Relation::Upload { upload, columns: columns.into_iter().zip(0..).collect() };
    }

    /// The pipeline that gives a chain's result this shape. Equal ones are shared.
    pub(super) fn add(&mut self, chain: &Chain, shape: &Shape, scalars: &mut Scalars) -> usize {
        let new = Uploaded { files: chain.files, needed: Vec::new(), program: Program::default() };
        let table = place_in(&mut self.tables, new, |old, new| old.files == new.files);
        let filter = all_of(&chain.conditions, scalars);
        let Uploaded { needed, program, .. } = &mut self.tables[table];
        let mut import = |scalars: &Scalars, node| {
            if fuel::is_spent() {
                return program.apply(Op::Null, scalars.ty(node));
            }
            let node = program.import(&scalars.program, node, |column| {
                place_in(needed, chain.places.get(&column).copied().unwrap_or_default(), usize::eq)
            });
            program.root(node)
        };
        let filter = filter.map(|filter| import(scalars, filter));
        let mut value = |node| {
            let node = chain.below(node, scalars);
            import(scalars, node)
        };
        let keys = shape.keys().iter().copied().map(&mut value).collect();
        let shape = match shape {
            Shape::Rows(_) => Shape::Rows(keys),
            Shape::Stored(_) => Shape::Stored(keys),
            Shape::Groups { aggregates, .. } => Shape::Groups {
                keys,
                aggregates: aggregates.iter().map(|aggregate| aggregate.over(&mut value)).collect(),
            },
        };
        let new = Pipeline { table, filter, shape, into: self.pipelines.len() };
        place_in(&mut self.pipelines, new, |old, new| {
            (old.table, old.filter, &old.shape) == (table, filter, &new.shape)
        })
    }
}

/// One condition for those of a filter, in which null guards against errors as false does.
fn all_of(conditions: &[NodeId], scalars: &mut Scalars) -> Option<NodeId> {
    let guards = conditions.iter().any(|node| scalars.is_fallible(*node));
    let (program, mut all) = (&mut scalars.program, None);
    for mut node in conditions.iter().copied() {
        if guards {
            let no = program.apply(Op::Number(0), Type::Bool);
            node = program.apply(Op::Coalesce(node, no), Type::Bool);
        }
        all = Some(all.map_or(node, |all| program.apply(Op::And(all, node), Type::Bool)));
    }
    all
}
