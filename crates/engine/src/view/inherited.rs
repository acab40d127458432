//! What the state of a row has from [earlier views](super::heir). It follows the aggregates, unless it is empty.

use std::collections::BTreeSet;

use cortado_protocol::frame;
use cortado_types::Field;
use cortado_types::wire::DeltaError;
use serde::{Deserialize, Serialize};

use super::meaning::Population;
use super::recast::StateTypes;

/// The end of a state.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Inherited {
    /// The places of the aggregates that lack retired events.
    pub(super) unknown: BTreeSet<usize>,
    /// The values of the columns, in the encoding of deltas, if some of them can't be computed again.
    pub(super) row: Option<Vec<u8>>,
    /// Release 0.2.0 has stored none.
    pub(super) shelf: Shelf,
}

/// What a row keeps for later definitions. It covers exactly the retired events that the row had when it was inherited,
/// so it ends when a further event joins them: from then on it could only give a sum that is too small.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Shelf {
    pub(super) states: Vec<EarlierState>,
    pub(super) values: Vec<EarlierValue>,
    /// Whether the row has no retired event that a definition has counted. It may have others.
    pub(super) has_no_events: bool,
}

/// The state of an aggregate of an earlier definition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct EarlierState {
    pub(super) population: Population,
    pub(super) meaning: u64,
    pub(super) types: StateTypes,
    pub(super) bytes: Vec<u8>,
}

/// The value of a column of an earlier definition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct EarlierValue {
    pub(super) column: Field,
    pub(super) meaning: u64,
    /// In the encoding of deltas.
    pub(super) bytes: Vec<u8>,
}

impl Shelf {
    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        let Self { states, values, has_no_events } = self;
        states.is_empty() && values.is_empty() && !has_no_events
    }
}

impl Inherited {
    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        let Self { unknown, row, shelf } = self;
        unknown.is_empty() && row.is_none() && shelf.is_empty()
    }

    /// Appends it without its shelf if that is empty. The length tells the two forms apart.
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        if self.is_empty() {
            return;
        }
        out.extend_from_slice(&match self.shelf.is_empty() {
            true => frame::to_postcard(&(&self.unknown, &self.row)),
            false => frame::to_postcard(self),
        });
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, DeltaError> {
        let read = match frame::from_postcard(bytes) {
            Ok((unknown, row)) => Some(Self { unknown, row, shelf: Shelf::default() }),
            Err(_) => frame::from_postcard::<Self>(bytes).ok(),
        };
        read.filter(|read| !read.is_empty()).ok_or(DeltaError::Malformed("trailing bytes"))
    }
}
