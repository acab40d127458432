//! How far a sequence has come.

use cortado_engine::sql::{Numbering, SqlState};
use cortado_sdk::Error;

use super::table::Table;

/// The catalog keeps it in the counters of the sequence's table.
#[derive(Clone, Copy)]
pub(crate) struct Position {
    pub(crate) last: i64,
    /// Whether that number is taken.
    pub(crate) is_called: bool,
}

impl Position {
    pub(crate) const fn before(next: i64) -> Self {
        Self { last: next, is_called: false }
    }

    pub(crate) const fn of(sequence: &Table) -> Self {
        Self {
            last: sequence.content.counters.fingerprint,
            is_called: sequence.content.counters.loads > 0,
        }
    }

    pub(crate) fn store(self, sequence: &mut Table) {
        let counters = &mut sequence.content.counters;
        (counters.fingerprint, counters.loads) = (self.last, self.is_called.into());
    }

    pub(crate) fn checked(self, sequence: &Table) -> Result<Self, Error> {
        let [least, most] = numbering(sequence)?.bounds;
        let message = format!(
            "the sequence '{}' has the numbers from {least} to {most}, and not {}",
            sequence.name, self.last
        );
        if (least..=most).contains(&self.last) {
            Ok(self)
        } else {
            Err(Error::coded(SqlState::OUT_OF_RANGE, message))
        }
    }
}

pub(crate) fn numbering(sequence: &Table) -> Result<Numbering, Error> {
    sequence.extras.numbering.ok_or_else(Error::unexpected)
}
