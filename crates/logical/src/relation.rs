//! The relational operators of a logical plan.

use cortado_expr::{Aggregate, NodeId, fuel};
use serde::{Deserialize, Serialize};

use crate::expansion::{Expansion, Set};
use crate::order::SortKey;
use crate::scalars::ColumnId;
use crate::window::Window;

/// A tree of operators. Expressions are nodes of the plan's [`Scalars`](super::Scalars), over the columns of the
/// operator's inputs. Inside the right side of a dependent join they may also read the columns of its left side.
///
/// An expression that can't be computed for a row that reaches its operator fails the query.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Relation {
    /// Rows of expressions that read no columns of an input. There may be no rows, or no columns.
    Values {
        columns: Vec<ColumnId>,
        rows: Vec<Vec<NodeId>>,
    },
    /// The rows of a file pattern. Each column has its place among those of the pattern.
    Files {
        table: usize,
        columns: Vec<(ColumnId, usize)>,
    },
    /// The rows of a stored table, a stream or a view. Each column has its place among those of the table.
    Stored {
        table: usize,
        columns: Vec<(ColumnId, usize)>,
    },
    /// What the job's own batches were mapped to. Each column has its place there. It replaces `Files` when the
    /// optimizer is done.
    Upload {
        upload: Upload,
        columns: Vec<(ColumnId, usize)>,
    },
    /// The rows for which all conditions are true. One that is false or null guards the others against errors.
    Filter {
        input: Box<Self>,
        conditions: Vec<NodeId>,
    },
    /// Exactly these columns. A column that is passed on may keep its id.
    Project {
        input: Box<Self>,
        columns: Vec<(ColumnId, NodeId)>,
    },
    /// A row for each value of the keys, or exactly one row if there are no keys. A key that is a column may keep its
    /// id, also where a grouping set makes it null. The types of an [`Aggregate`]'s input and output are those
    /// of its node and its column.
    Aggregate {
        input: Box<Self>,
        keys: Vec<(ColumnId, NodeId)>,
        aggregates: Vec<(ColumnId, Aggregate)>,
    },
    Join(Box<Join>),
    /// The rows whose `keys` may be among those of the [`Join::bloom`] with this number, which is further up.
    Bloom {
        input: Box<Self>,
        number: usize,
        keys: Vec<ColumnId>,
    },
    /// The input's columns, and one for each call.
    Window {
        input: Box<Self>,
        window: Window,
    },
    Top {
        input: Box<Self>,
        top: Top,
    },
    /// All rows of all inputs. Each input names its columns in the order of `columns`, and they have the same types.
    Union {
        columns: Vec<ColumnId>,
        inputs: Vec<(Self, Vec<ColumnId>)>,
    },
    /// The input's columns, and those of the expansion.
    Expand {
        input: Box<Self>,
        expansion: Expansion,
    },
    Recursive(Box<Recursion>),
    /// The rows of the last round of the [`Recursion`] with this number, which is further up. Each column has its
    /// place among those of the recursion.
    Previous {
        number: usize,
        columns: Vec<(ColumnId, usize)>,
    },
}

/// The rows of a start, and those of a step that is repeated until it adds none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recursion {
    pub number: usize,
    /// For messages.
    pub name: String,
    pub columns: Vec<ColumnId>,
    /// A further column: how many steps have led to the row.
    pub round: ColumnId,
    /// The start and the step, like the inputs of a union.
    pub inputs: [(Relation, Vec<ColumnId>); 2],
    /// Whether the rows of earlier rounds are left out. Then neither input has a row twice.
    pub is_distinct: bool,
}

/// A part of what batches are mapped to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Upload {
    /// The rows or the complete groups of this pipeline, and of those that go into it.
    Pipeline(usize),
    /// The rows of this keying: its number, the key, then the other columns.
    Keying(usize),
}

/// The first rows of each group of rows. Without `per` it is `LIMIT`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Top {
    pub per: Vec<ColumnId>,
    /// The other columns break ties, by ascending ids.
    pub by: Vec<SortKey>,
    /// Rows of each group that are left out first.
    pub offset: u64,
    /// Rows of each group that are taken then.
    pub n: u64,
    /// Whether all rows that are equal to the last one by `by` stay.
    pub all_ties: bool,
}

/// Two rows match if their keys are equal and all conditions are true, with the guards of a filter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Join {
    pub kind: JoinKind,
    pub left: Relation,
    pub right: Relation,
    /// The optimizer finds them among the conditions.
    pub keys: Vec<JoinKey>,
    pub conditions: Vec<NodeId>,
    /// Whether the right side may read columns of the left one. The optimizer removes all such joins.
    pub is_dependent: bool,
    /// The side that is small enough to go to every task of the other side. It is a hint: a side whose rows the kind
    /// keeps without a match is never broadcast.
    pub broadcast: Option<Side>,
    /// The side whose keys make a Bloom filter for the other side, and the filter's number.
    pub bloom: Option<(Side, usize)>,
}

/// Which rows a join has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JoinKind {
    /// The pairs that match.
    Inner,
    /// Also the left rows without a match, with nulls.
    Left,
    /// Also the rows of both sides without a match.
    Full,
    /// Like `Left`, but a second match of a left row fails the query.
    Single,
    /// The left rows with a match.
    Semi,
    /// The left rows without a match.
    Anti,
    /// All left rows, and in this column whether each has a match.
    Mark(ColumnId),
}

/// A side of a join.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Side {
    Left,
    Right,
}

/// An expression over each side. Both have one type, or are exact numbers of one scale.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinKey {
    pub left: NodeId,
    pub right: NodeId,
    /// Whether null is equal to null.
    pub nulls_match: bool,
}

impl Join {
    /// A join without keys whose sides are independent.
    pub fn new(kind: JoinKind, left: Relation, right: Relation, conditions: Vec<NodeId>) -> Self {
        let (keys, is_dependent, broadcast, bloom) = Default::default();
        Self { kind, left, right, keys, conditions, is_dependent, broadcast, bloom }
    }
}

impl JoinKey {
    pub const fn of(&self, side: Side) -> NodeId {
        match side {
            Side::Left => self.left,
            Side::Right => self.right,
        }
    }
}

impl Side {
    pub const fn other(self) -> Self {
        match self {
            Self::Left => Self::Right,
            Self::Right => Self::Left,
        }
    }
}

impl JoinKind {
    /// Whether the join has the columns of its right side.
    pub const fn has_pairs(self) -> bool {
        matches!(self, Self::Inner | Self::Left | Self::Full | Self::Single)
    }

    /// Whether a row of this side has no effect without a match.
    pub const fn needs_match(self, side: Side) -> bool {
        !self.tracks(side) || matches!(self, Self::Semi)
    }

    /// Whether the result depends on how many matches a row of this side has in all.
    pub const fn tracks(self, side: Side) -> bool {
        match side {
            Side::Left => !matches!(self, Self::Inner),
            Side::Right => matches!(self, Self::Full),
        }
    }
}

impl Relation {
    /// One row without columns.
    pub fn unit() -> Self {
        Self::Values { columns: Vec::new(), rows: vec![Vec::new()] }
    }

    /// Its rows for which the conditions hold.
    pub fn filter(self, conditions: Vec<NodeId>) -> Self {
        if conditions.is_empty() { self } else { Self::Filter { input: self.into(), conditions } }
    }

    pub fn project(self, columns: Vec<(ColumnId, NodeId)>) -> Self {
        Self::Project { input: Box::new(self), columns }
    }

    /// A join without keys whose sides are independent.
    pub fn join(self, kind: JoinKind, right: Self, conditions: Vec<NodeId>) -> Self {
        Self::Join(Box::new(Join::new(kind, self, right, conditions)))
    }

    /// Its rows, once for each value of the sets.
    pub fn expand(self, sets: Vec<(ColumnId, Set)>, ordinality: ColumnId) -> Self {
        let expansion = Expansion { sets, ordinality, keeps_empty: false };
        Self::Expand { input: Box::new(self), expansion }
    }

    /// For each time that it reads the last round of a recursion further up, the number of that recursion.
    pub fn open_recursions(&self) -> Vec<usize> {
        let mut open: Vec<_> = self.inputs().into_iter().flat_map(Self::open_recursions).collect();
        match self {
            Self::Previous { number, .. } => open.push(*number),
            Self::Recursive(recursion) => open.retain(|number| *number != recursion.number),
            _ => {}
        }
        open
    }

    /// Its columns.
    pub fn columns(&self) -> Vec<ColumnId> {
        fn ids<T>(columns: &[(ColumnId, T)]) -> Vec<ColumnId> {
            columns.iter().map(|(id, _)| *id).collect()
        }
        match self {
            Self::Values { columns, .. } | Self::Union { columns, .. } => columns.clone(),
            Self::Files { columns, .. }
            | Self::Stored { columns, .. }
            | Self::Previous { columns, .. }
            | Self::Upload { columns, .. } => ids(columns),
            Self::Expand { input, expansion } => {
                input.columns().into_iter().chain(expansion.columns()).collect()
            }
            Self::Recursive(recursion) => [&recursion.columns[..], &[recursion.round]].concat(),
            Self::Filter { input, .. } | Self::Bloom { input, .. } | Self::Top { input, .. } => {
                input.columns()
            }
            Self::Project { columns, .. } => ids(columns),
            Self::Aggregate { keys, aggregates, .. } => [ids(keys), ids(aggregates)].concat(),
            Self::Window { input, window } => {
                let calls = window.calls.iter().map(|call| call.column);
                input.columns().into_iter().chain(calls).collect()
            }
            Self::Join(join) => {
                let added = match join.kind {
                    JoinKind::Mark(mark) => vec![mark],
                    kind if kind.has_pairs() => join.right.columns(),
                    _ => Vec::new(),
                };
                let columns = [join.left.columns(), added].concat();
                fuel::spend(1 + columns.len() / 256);
                columns
            }
        }
    }

    pub fn inputs(&self) -> Vec<&Self> {
        match self {
            Self::Values { .. }
            | Self::Files { .. }
            | Self::Stored { .. }
            | Self::Previous { .. }
            | Self::Upload { .. } => Vec::new(),
            Self::Filter { input, .. }
            | Self::Bloom { input, .. }
            | Self::Project { input, .. }
            | Self::Aggregate { input, .. }
            | Self::Window { input, .. }
            | Self::Expand { input, .. }
            | Self::Top { input, .. } => vec![input],
            Self::Join(join) => vec![&join.left, &join.right],
            Self::Recursive(recursion) => recursion.inputs.iter().map(|(input, _)| input).collect(),
            Self::Union { inputs, .. } => inputs.iter().map(|(input, _)| input).collect(),
        }
    }

    pub fn inputs_mut(&mut self) -> Vec<&mut Self> {
        match self {
            Self::Values { .. }
            | Self::Files { .. }
            | Self::Stored { .. }
            | Self::Previous { .. }
            | Self::Upload { .. } => Vec::new(),
            Self::Filter { input, .. }
            | Self::Bloom { input, .. }
            | Self::Project { input, .. }
            | Self::Aggregate { input, .. }
            | Self::Window { input, .. }
            | Self::Expand { input, .. }
            | Self::Top { input, .. } => vec![input],
            Self::Join(join) => vec![&mut join.left, &mut join.right],
            Self::Recursive(recursion) => {
                recursion.inputs.iter_mut().map(|(input, _)| input).collect()
            }
            Self::Union { inputs, .. } => inputs.iter_mut().map(|(input, _)| input).collect(),
        }
    }

    /// Moves it out, so that it can be rebuilt in its place.
    pub fn take(&mut self) -> Self {
        std::mem::replace(self, Self::unit())
    }
}
