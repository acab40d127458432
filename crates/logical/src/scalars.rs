//! The columns and expressions of a logical plan.

use std::collections::BTreeSet;

use cortado_expr::{Aggregate, Function, NodeId, Op, Outcome, Parameters, Program, fuel};
use cortado_types::{ColumnType, Type};
use serde::{Deserialize, Serialize};

/// A column of a logical plan.
pub type ColumnId = usize;

/// All expressions of a plan are nodes of one program, in which [`Op::Column`] holds a [`ColumnId`]. Equal expressions
/// are one node. Every column can be null, since an outer join may be above it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Scalars {
    pub program: Program,
    /// By id: a name for messages, and the type.
    columns: Vec<(String, Type)>,
    /// The columns of the views that hide rows from the caller. Only [leakproof](Self::is_leakproof) conditions pass the projections
    /// that make these. No materialized view has one.
    #[serde(skip)]
    pub barriers: BTreeSet<ColumnId>,
}

impl Scalars {
    /// Adds a column.
    pub fn declare(&mut self, name: impl Into<String>, ty: Type) -> ColumnId {
        let name = name.into();
        fuel::spend(8 + name.len() / 2);
        self.columns.push((name, ty));
        self.columns.len() - 1
    }

    /// Adds a column with the name and the type of another.
    pub fn twin(&mut self, column: ColumnId) -> ColumnId {
        self.declare(self.name(column).to_owned(), self.column_type(column))
    }

    /// The same with literals in the place of its parameters. It can only be read.
    pub fn with_values(&self, parameters: &Parameters) -> Self {
        Self {
            program: self.program.with_values(parameters).into_owned(),
            columns: self.columns.clone(),
            barriers: self.barriers.clone(),
        }
    }

    pub fn name(&self, column: ColumnId) -> &str {
        &self.columns[column].0
    }

    pub fn column_type(&self, column: ColumnId) -> Type {
        self.columns[column].1
    }

    /// The node that reads a column.
    pub fn read(&mut self, column: ColumnId) -> NodeId {
        self.program.column(column, ColumnType { ty: self.columns[column].1, nullable: true })
    }

    /// Columns that a projection passes on.
    pub fn passed(
        &mut self,
        columns: impl IntoIterator<Item = ColumnId>,
    ) -> Vec<(ColumnId, NodeId)> {
        columns.into_iter().map(|column| (column, self.read(column))).collect()
    }

    pub fn ty(&self, node: NodeId) -> Type {
        self.program.ty(node).ty
    }

    pub fn op(&self, node: NodeId) -> &Op {
        &self.program.nodes[node].op
    }

    /// Whether there may be a row for which it can't be computed.
    pub fn is_fallible(&self, node: NodeId) -> bool {
        self.program.nodes[node].fallible
    }

    /// Whether it tells nothing of a row but its value: it can't fail, and takes neither time nor memory that a caller could choose.
    pub fn is_leakproof(&self, node: NodeId) -> bool {
        let (mut open, mut seen) = (vec![node], BTreeSet::new());
        while let Some(node) = open.pop() {
            fuel::spend(1);
            match self.op(node) {
                Op::Call(Function::Relabel | Function::Same, _) => {}
                Op::Call(..) => return false,
                _ => {}
            }
            open.extend(
                self.op(node).operands().into_iter().filter(|operand| seen.insert(*operand)),
            );
        }
        !self.is_fallible(node)
    }

    /// The column, if the node does nothing but read one.
    pub fn as_column(&self, node: NodeId) -> Option<ColumnId> {
        if let Op::Column(column) = self.op(node) { Some(*column) } else { None }
    }

    /// The columns that these expressions read.
    pub fn columns_of(&self, nodes: impl IntoIterator<Item = NodeId>) -> BTreeSet<ColumnId> {
        self.program.columns_below(nodes).collect()
    }

    /// Adds a condition.
    pub fn logic(&mut self, op: Op) -> NodeId {
        self.program.apply(op, Type::Bool)
    }

    pub fn integer(&mut self, number: i128) -> NodeId {
        self.program.apply(Op::Number(number), Type::Int)
    }

    pub fn is_not_null(&mut self, node: NodeId) -> NodeId {
        let is_null = self.logic(Op::IsNull(node));
        self.logic(Op::Not(is_null))
    }

    /// The value where the condition holds, and null elsewhere.
    pub fn only_if(&mut self, condition: NodeId, value: NodeId) -> NodeId {
        let ty = self.ty(value);
        let null = self.program.apply(Op::Null, ty);
        self.program.apply(Op::Call(Function::If, [condition, value, null].into()), ty)
    }

    /// The columns of aggregates above an outer join: the count of a missing group is 0, not null. Counts get new ids
    /// below.
    pub fn zero_counts(
        &mut self,
        aggregates: &mut [(ColumnId, Aggregate)],
    ) -> Vec<(ColumnId, NodeId)> {
        let above = |(column, aggregate): &mut (ColumnId, Aggregate)| {
            let id = *column;
            if aggregate.kind.rule().outcome != Outcome::Count {
                return (id, self.read(id));
            }
            *column = self.twin(id);
            let (count, zero) = (self.read(*column), self.integer(0));
            (id, self.program.apply(Op::Coalesce(count, zero), Type::Int))
        };
        aggregates.iter_mut().map(above).collect()
    }

    /// A range with all numbers of a column for which a condition holds, cut to 64 bits.
    pub fn range(&self, condition: NodeId) -> Option<(ColumnId, (i64, i64))> {
        let cut = |end: &i128| (*end).clamp(i64::MIN.into(), i64::MAX.into()) as i64;
        self.program
            .range(condition)
            .map(|(column, range)| (column, (cut(range.start()), cut(range.end()))))
    }

    /// The conditions that `and` combines to this one.
    pub fn conjuncts(&self, node: NodeId) -> Vec<NodeId> {
        // Nodes are shared, so there may be exponentially many paths to one.
        let (mut open, mut seen, mut found) = (vec![node], BTreeSet::new(), Vec::new());
        while let Some(node) = open.pop() {
            fuel::spend(2);
            match *self.op(node) {
                _ if !seen.insert(node) => {}
                Op::And(left, right) => open.extend([right, left]),
                _ => found.push(node),
            }
        }
        found
    }
}
