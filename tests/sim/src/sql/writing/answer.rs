//! What a statement says, in the model's terms.

use cortado_engine::sql::SqlState;
use cortado_sdk::Error;
use cortado_session::Answer as Given;

/// A key and a value.
pub(super) type Row = (i64, i64);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    /// So many rows have changed.
    Changed(u64),
    /// Sorted.
    Rows(Vec<Row>),
    /// Its writer has not heard it.
    Unheard,
    NoTable,
    NameTaken,
    KeyTaken,
    /// `ON CONFLICT` names a key that the table does not have.
    NoKey,
    /// A new event is older than what its stream has retired.
    Retired,
    /// A balance would be below zero.
    Overdrawn,
    /// A row would reference none.
    Dangling,
}

impl Answer {
    /// What a session has said. An error that the model does not know stays one.
    pub(super) fn of(outcome: Result<Given, Error>) -> Result<Self, Error> {
        Ok(match outcome {
            Ok(Given::Rows(rows)) => {
                let csv = rows.csv().map_err(|error| Error::incomplete(error.to_string()))?;
                let row = |line: &str| {
                    line.split_once(',').and_then(|(k, v)| k.parse().ok().zip(v.parse().ok()))
                };
                let mut rows = Option::<Vec<_>>::from_iter(csv.lines().skip(1).map(row))
                    .ok_or_else(|| Error::incomplete(format!("these are no rows: {csv}")))?;
                rows.sort_unstable();
                Self::Rows(rows)
            }
            Ok(
                Given::Inserted { rows, .. }
                | Given::Updated { rows, .. }
                | Given::Deleted { rows, .. },
            ) => Self::Changed(rows),
            Ok(_) => Self::Changed(0),
            Err(error) => match error.code() {
                SqlState::UNDEFINED_TABLE => Self::NoTable,
                SqlState::DUPLICATE_TABLE => Self::NameTaken,
                SqlState::UNIQUE => Self::KeyTaken,
                SqlState::FOREIGN_KEY => Self::Dangling,
                SqlState::NO_SUCH_KEY => Self::NoKey,
                SqlState::INVALID_ARGUMENT => Self::Retired,
                code if code.to_string() == "23514" => Self::Overdrawn,
                _ => return Err(error),
            },
        })
    }

    /// Whether it rolls its transaction back.
    pub(super) const fn is_error(&self) -> bool {
        !matches!(self, Self::Changed(_) | Self::Rows(_) | Self::Unheard)
    }

    /// Whether a statement that may change something says that it has.
    pub(super) fn shows_change(&self) -> bool {
        ![Self::Changed(0), Self::Rows(Vec::new()), Self::Unheard].contains(self)
    }
}
