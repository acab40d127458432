//! Where an event or a row is.

use serde::{Deserialize, Serialize};

use crate::Edge;

/// The place of an event: its publisher's edge, its batch, its line in the batch. Or of a row: the edge of
/// the coordinator that published it, its batch, and its number in the batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Place {
    /// The edge.
    pub edge: Edge,
    /// The batch.
    pub batch: u64,
    /// The line, from 0.
    pub position: u32,
}

impl Place {
    /// The text form: `EDGE-BATCH-POSITION` in hexadecimal.
    #[must_use]
    pub fn to_text(self) -> String {
        format!("{:x}-{:x}-{:x}", self.edge.0, self.batch, self.position)
    }

    /// Reads what [`Place::to_text`] wrote; `None` if it is no place.
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        let mut numbers = text.split('-').map(|part| u64::from_str_radix(part, 16).ok());
        let mut next = || numbers.next().flatten();
        let (edge, batch, position) = (Edge(next()?), next()?, next()?.try_into().ok()?);
        let place = Self { edge, batch, position };
        let known = edge.is_publisher() || edge.is_output();
        (numbers.next().is_none() && known).then_some(place)
    }

    /// Whether it is the place of a correction.
    #[must_use]
    pub const fn is_correction(self) -> bool {
        self.edge.corrects_at(self.position)
    }
}
