//! What set-returning functions make of a row.

use cortado_expr::NodeId;
use serde::{Deserialize, Serialize};

use crate::scalars::ColumnId;

/// Repeats each row once for every value of its longest set. Shorter sets are padded with nulls.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Expansion {
    pub sets: Vec<(ColumnId, Set)>,
    /// Numbers the copies of each row from 1.
    pub ordinality: ColumnId,
    /// Whether a row whose sets are all empty stays, with nulls.
    pub keeps_empty: bool,
}

/// Some values in an order. It has none if an argument is null.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Set {
    /// The start, the end and the step: exact numbers of one type. A step of zero fails the query.
    Series([NodeId; 3]),
    /// The items of an array.
    Items(NodeId),
}

impl Set {
    pub fn arguments(&mut self) -> &mut [NodeId] {
        match self {
            Self::Series(arguments) => arguments,
            Self::Items(array) => std::slice::from_mut(array),
        }
    }
}

impl Expansion {
    /// The columns that it adds.
    pub fn columns(&self) -> impl Iterator<Item = ColumnId> {
        self.sets.iter().map(|(column, _)| *column).chain([self.ordinality])
    }

    pub fn arguments(&mut self) -> impl Iterator<Item = &mut NodeId> {
        self.sets.iter_mut().flat_map(|(_, set)| set.arguments())
    }
}
