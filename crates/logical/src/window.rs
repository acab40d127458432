//! Window functions in a logical plan.

use cortado_expr::AggregateKind;
use serde::{Deserialize, Serialize};

use crate::order::SortKey;
use crate::scalars::ColumnId;

/// Functions over one partitioning and order of the rows. Rows that are equal by `order` are *peers*. Among peers, the
/// other columns decide the order, by ascending ids.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    pub partition: Vec<ColumnId>,
    pub order: Vec<SortKey>,
    pub calls: Vec<WindowCall>,
}

/// A function and the column that gets its values.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WindowCall {
    pub column: ColumnId,
    pub function: WindowFunction,
    /// Only values of the frame and aggregates use it.
    pub frame: Frame,
}

/// What a call computes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WindowFunction {
    RowNumber,
    Rank,
    DenseRank,
    /// A float.
    PercentRank,
    /// A float.
    CumeDist,
    /// So many buckets, at least 1.
    Ntile(u64),
    /// `lead`, or `lag` if `by` is negative. `default` has the type of `value`, and is taken from the current row.
    Shift {
        value: ColumnId,
        by: i64,
        default: Option<ColumnId>,
    },
    /// The value of this row of the frame, counted from 1.
    Nth(ColumnId, u64),
    /// The value of the last row of the frame.
    Last(ColumnId),
    /// An aggregate that takes no order. `count(*)` has no argument.
    Aggregate(AggregateKind, Option<ColumnId>),
}

/// The rows of its partition that a row's function sees.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Frame {
    pub unit: FrameUnit,
    pub start: Bound,
    pub end: Bound,
}

/// What the bounds of a frame count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FrameUnit {
    Rows,
    /// Groups of peers. `RANGE` with `CURRENT ROW` is this unit with the offset 0.
    Groups,
}

/// An end of a frame. Both ends belong to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Bound {
    /// The partition's first row as a start, and its last row as an end.
    Unbounded,
    /// So many units behind the current row; before it if negative.
    Offset(i64),
    /// `RANGE` with a distance. This column has the row's value of the only order key, moved by the distance, with the
    /// key's type. The frame of a row whose key is null ends with its peers.
    Value(ColumnId),
}

impl Frame {
    /// All rows of the partition.
    pub const WHOLE: Self =
        Self { unit: FrameUnit::Rows, start: Bound::Unbounded, end: Bound::Unbounded };
}

impl WindowFunction {
    /// The columns that it reads, and those of its frame's bounds.
    pub fn arguments<'c>(
        &'c mut self,
        frame: &'c mut Frame,
    ) -> impl Iterator<Item = &'c mut ColumnId> {
        let own = match self {
            Self::Shift { value, default, .. } => [Some(value), default.as_mut()],
            Self::Nth(value, _) | Self::Last(value) => [Some(value), None],
            Self::Aggregate(_, value) => [value.as_mut(), None],
            _ => [None, None],
        };
        let bounds = [&mut frame.start, &mut frame.end].map(|bound| match bound {
            Bound::Value(column) => Some(column),
            Bound::Unbounded | Bound::Offset(_) => None,
        });
        own.into_iter().chain(bounds).flatten()
    }
}
