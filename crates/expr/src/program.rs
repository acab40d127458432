//! Typed nodes, and a table's list of them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, OnceLock};

use cortado_types::wire::Cell;
use cortado_types::{Choice, ColumnType, Language, Type};
use hashbrown::HashMap;
use serde::{Deserialize, Serialize};

use crate::fuel;
use crate::function::Function;
use crate::matcher::Matcher;
use crate::remarks::{Correction, Remarks};

/// A node's index in [`Program::nodes`].
pub type NodeId = usize;

/// Comparison operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Comparison {
    Less,
    LessEqual,
    Equal,
    NotEqual,
    GreaterEqual,
    Greater,
}

/// Arithmetic operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Arithmetic {
    Add,
    Subtract,
    Multiply,
    Divide,
    /// It has the sign of the dividend.
    Remainder,
}

/// Functions of a date.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum DatePart {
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
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    /// A column of the table.
    Column(usize),
    /// A number, or another value that is stored as one.
    Number(i128),
    /// A text or a numeric: its start and end in [`Program::literals`].
    Text(u32, u32),
    Compare(Comparison, NodeId, NodeId),
    And(NodeId, NodeId),
    Or(NodeId, NodeId),
    Not(NodeId),
    IsNull(NodeId),
    /// Operands of equal scale, except for multiplication and division, and for a result that is a numeric.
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
    /// The value with this place among the [`Parameters`](crate::Parameters) of a generic plan.
    Parameter(usize),
}

impl Op {
    /// The number of operands of a call; 0 for other operations.
    pub(super) fn arity(&self) -> usize {
        if let Self::Call(_, operands) = self { operands.len() } else { 0 }
    }
}

/// A typed node.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Node {
    pub op: Op,
    pub ty: ColumnType,
    /// Whether this node or one below it may be impossible to compute for a row.
    pub fallible: bool,
}

/// All expressions over one table.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
pub struct Program {
    pub nodes: Vec<Node>,
    /// Bytes of the text literals.
    pub literals: Vec<u8>,
    /// Literals that need a column of their own, because a condition or value consists of nothing
    /// else.
    pub(crate) constants: BTreeSet<NodeId>,
    /// The index of each node.
    places: HashMap<Node, NodeId>,
    /// For the calls that search with constants. Each is built when the first batch needs it.
    pub(super) matchers: BTreeMap<NodeId, Arc<OnceLock<Option<Matcher>>>>,
    /// The regular expressions that were checked, with their numbers of groups.
    pub(super) checked: BTreeMap<String, usize>,
    /// The first construct that a node of the cluster with rules 1 can't compile.
    pub(super) newer: Option<String>,
    /// That of its queries; `None` in a TOML plan.
    pub language: Option<Language>,
    pub remarks: Box<Remarks>,
}

/// What a view stores of a program.
#[derive(Serialize, Deserialize)]
struct Stored {
    nodes: Vec<Node>,
    literals: Vec<u8>,
    constants: BTreeSet<NodeId>,
}

impl From<Program> for Stored {
    fn from(Program { nodes, literals, constants, .. }: Program) -> Self {
        Self { nodes, literals, constants }
    }
}

impl From<Stored> for Program {
    fn from(Stored { nodes, literals, constants }: Stored) -> Self {
        let mut program = Self { literals, constants, ..Self::default() };
        for Node { op, ty, fallible } in nodes {
            program.add(op, ty, fallible);
        }
        program
    }
}

/// Without the index and the matchers, so that equal programs have the same text.
impl fmt::Debug for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Program")
            .field("nodes", &self.nodes)
            .field("literals", &self.literals)
            .field("constants", &self.constants)
            .finish_non_exhaustive()
    }
}

impl Program {
    /// Whether its language has this correction. It notes that the query depends on it.
    pub fn corrects(&mut self, correction: Correction) -> bool {
        self.remarks.corrections.insert(correction);
        self.is_corrected()
    }

    /// Whether its dialect makes this choice.
    pub fn has(&self, choice: Choice) -> bool {
        self.remarks.settings.has(choice)
    }

    /// Whether its language has all [corrections](Correction).
    pub fn is_corrected(&self) -> bool {
        self.language >= Some(Language::V2)
    }

    /// The first construct that needs rules 2.
    pub fn needs_rules_2(&self) -> Option<&str> {
        self.newer.as_deref()
    }

    /// The index of the node; an equal node is reused.
    pub(super) fn add(&mut self, op: Op, ty: ColumnType, fallible: bool) -> NodeId {
        *self.places.entry(Node { op, ty, fallible }).or_insert_with_key(|node| {
            fuel::spend(size_of::<Node>() + 4 * node.op.arity());
            let id = self.nodes.len();
            if let Op::Call(Function::In | Function::Like(_) | Function::Regex(_), _) = node.op {
                self.matchers.insert(id, Arc::default());
            }
            self.nodes.push(node.clone());
            id
        })
    }

    /// A copy that takes no further nodes.
    pub(super) fn without_index(&self) -> Self {
        Self {
            nodes: self.nodes.clone(),
            literals: self.literals.clone(),
            constants: self.constants.clone(),
            matchers: self.matchers.clone(),
            ..Self::default()
        }
    }

    /// The value of a node that is a number or a text.
    pub fn literal(&self, node: NodeId) -> Option<Cell<'_>> {
        match self.nodes[node].op {
            Op::Number(value) => Some(Cell::Number(value)),
            Op::Text(start, end) => Some(Cell::Text(&self.literals[start as usize..end as usize])),
            _ => None,
        }
    }

    /// What a call searches with, if that is the same for all rows.
    pub(super) fn matcher(&self, call: NodeId) -> Option<&Matcher> {
        let Op::Call(function, operands) = &self.nodes[call].op else { return None };
        let literals = operands.iter().skip(1).map_while(|node| self.literal(*node));
        self.matchers.get(&call)?.get_or_init(|| Matcher::new(*function, literals)).as_ref()
    }

    /// The number of calls with a regular expression.
    pub(super) fn regexes(&self) -> usize {
        fuel::spend(self.matchers.len() / 8);
        let is_regex =
            |id: &&NodeId| matches!(self.nodes[**id].op, Op::Call(Function::Regex(_), _));
        self.matchers.keys().filter(is_regex).count()
    }

    /// Marks a node whose column will be read.
    pub fn root(&mut self, node: NodeId) -> NodeId {
        if matches!(self.nodes[node].op, Op::Number(_) | Op::Text(..)) {
            self.constants.insert(node);
        }
        node
    }

    /// The node of a table's column.
    pub fn column(&mut self, index: usize, ty: ColumnType) -> NodeId {
        self.add(Op::Column(index), ty, false)
    }

    pub fn ty(&self, node: NodeId) -> ColumnType {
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
    let Some(scale) = ty.shown_scale() else { return Type::Float };
    Type::Decimal((scale + 6).min(AVERAGE_SCALE).max(scale))
}
