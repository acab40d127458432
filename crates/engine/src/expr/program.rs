//! Typed nodes, and a table's list of them.

use super::function::Function;
use crate::types::{ColumnType, Type};

/// A node's index in [`Program::nodes`].
pub(crate) type NodeId = usize;

/// Comparison operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Comparison {
    Less,
    LessEqual,
    Equal,
    NotEqual,
    GreaterEqual,
    Greater,
}

/// Arithmetic operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Arithmetic {
    Add,
    Subtract,
    Multiply,
    Divide,
    /// It has the sign of the dividend.
    Remainder,
}

/// Functions of a date.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DatePart {
    Year,
    Month,
    Half,
    YearMonth,
    YearHalf,
    Quarter,
    Day,
    /// 1 to 366.
    DayOfYear,
    /// 0 (Sunday) to 6.
    DayOfWeek,
    /// 1 (Monday) to 7.
    IsoDayOfWeek,
    /// The week of ISO 8601, 1 to 53.
    Week,
    /// The year to which this week belongs.
    IsoYear,
}

/// What a node computes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Op {
    /// A column of the table.
    Column(usize),
    /// A number, or another value that is stored as one.
    Number(i128),
    /// Start and end in [`Program::literals`].
    Text(u32, u32),
    Compare(Comparison, NodeId, NodeId),
    And(NodeId, NodeId),
    Or(NodeId, NodeId),
    Not(NodeId),
    IsNull(NodeId),
    /// Operands of equal scale, except for multiplication and division.
    Arithmetic(Arithmetic, NodeId, NodeId),
    /// Multiplies a mantissa by a power of ten.
    Rescale(NodeId, i128),
    /// The same for a comparison, which has no errors.
    Align(NodeId, i128),
    /// A whole number or decimal as a float.
    Float(NodeId),
    DatePart(DatePart, NodeId),
    DateOf(NodeId),
    TimeOf(NodeId),
    Coalesce(NodeId, NodeId),
    /// Null in every row.
    Null,
    Call(Function, Box<[NodeId]>),
}

/// A typed node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Node {
    pub(crate) op: Op,
    pub(crate) ty: ColumnType,
    /// Whether this node or one below it may be impossible to compute for a row.
    pub(crate) fallible: bool,
}

/// All expressions over one table.
#[derive(Clone, Debug, Default)]
pub(crate) struct Program {
    pub(crate) nodes: Vec<Node>,
    /// Bytes of the text literals.
    pub(crate) literals: Vec<u8>,
    /// Literals that need a column of their own, because a condition or value consists of nothing
    /// else.
    pub(crate) constants: Vec<NodeId>,
}

impl Program {
    /// Whether it computes `at time zone`.
    pub(crate) fn has_zones(&self) -> bool {
        self.nodes.iter().any(|node| matches!(node.op, Op::Call(Function::InZone, _)))
    }

    /// The index of the node; an equal node is reused.
    pub(super) fn add(&mut self, op: Op, ty: ColumnType, fallible: bool) -> NodeId {
        let node = Node { op, ty, fallible };
        if let Some(at) = self.nodes.iter().position(|n| *n == node) {
            return at;
        }
        self.nodes.push(node);
        self.nodes.len() - 1
    }

    /// Marks a node whose column will be read.
    pub(crate) fn root(&mut self, node: NodeId) -> NodeId {
        if matches!(self.nodes[node].op, Op::Number(_) | Op::Text(..)) {
            self.constants.push(node);
        }
        node
    }

    /// The node of a table's column.
    pub(crate) fn column(&mut self, index: usize, ty: ColumnType) -> NodeId {
        self.add(Op::Column(index), ty, false)
    }

    pub(crate) fn ty(&self, node: NodeId) -> ColumnType {
        self.nodes[node].ty
    }
}

/// Fractional digits of a quotient of numbers with these scales: at least 6.
pub(crate) fn quotient_scale(left: u8, right: u8) -> u8 {
    left.max(right).max(6)
}

/// Fractional digits up to which an average gets six more than its values.
const AVERAGE_SCALE: u8 = 18;

/// The type of an average: a float of floats, otherwise six fractional digits more than its values, but not more than 18 unless
/// the values have more.
pub(crate) fn average_type(ty: Type) -> Type {
    let Some(scale) = ty.scale() else { return Type::Float };
    Type::Decimal((scale + 6).min(AVERAGE_SCALE).max(scale))
}
