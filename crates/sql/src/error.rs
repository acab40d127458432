//! What is wrong with a statement, and where.

use cortado_expr::fuel::Stopped;
use cortado_types::SqlState;
use serde::{Deserialize, Serialize};
use sqlparser::tokenizer::Location;

/// Most characters that [`SqlError::shown`] quotes on each side of the place.
const QUOTED: usize = 60;

/// A place in a script. Lines and characters count from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    /// The line.
    pub line: usize,
    /// The character in the line.
    pub column: usize,
}

impl Place {
    /// The start of a text.
    pub const START: Self = Self { line: 1, column: 1 };

    /// The parser has the line 0 for what it can't place.
    pub fn of(location: Location) -> Option<Self> {
        (location.line > 0)
            .then_some(Self { line: location.line as usize, column: location.column as usize })
    }

    /// This place of a text that begins at `start` of a longer one.
    pub(crate) fn behind(self, start: Self) -> Self {
        let column =
            if self.line == 1 { self.column.saturating_add(start.column) - 1 } else { self.column };
        Self { line: self.line.saturating_add(start.line) - 1, column }
    }
}

/// Why a statement can't be run.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}{message}", place.map_or(String::new(), |at| format!("line {}, column {}: ", at.line, at.column)))]
pub struct SqlError {
    /// What is wrong, and what to do.
    pub message: String,
    /// Where, if it has a place.
    pub place: Option<Place>,
    /// What kind of mistake it is.
    pub code: SqlState,
    /// The name of the column that is not known, if that is the mistake.
    pub unknown_column: Option<Box<str>>,
}

impl SqlError {
    /// An error, at a place of the statement if that is known.
    pub fn new(message: impl Into<String>, place: Option<Place>) -> Self {
        let code = SqlState::INVALID_STATEMENT;
        Self { message: message.into(), place, code, unknown_column: None }
    }

    /// An error with a code, at a place that the parser gives.
    pub(crate) fn at(code: SqlState, message: impl Into<String>, at: Location) -> Self {
        Self::new(message, Place::of(at)).coded(code)
    }

    /// The same error with this code.
    #[must_use]
    pub fn coded(self, code: SqlState) -> Self {
        Self { code, ..self }
    }

    /// The error, the line of the script, and a mark below the place.
    #[must_use]
    pub fn shown(&self, script: &str) -> String {
        let line = self
            .place
            .and_then(|at| Some((script.lines().nth(at.line.checked_sub(1)?)?, at.column)));
        let Some((line, column)) = line else { return self.to_string() };
        let before = column.saturating_sub(1);
        let (skipped, blank) =
            (before.saturating_sub(QUOTED), |c: char| if c.is_control() { ' ' } else { c });
        let quoted: String = line.chars().skip(skipped).take(2 * QUOTED).map(blank).collect();
        format!("{self}\n  {quoted}\n  {}^", " ".repeat(before - skipped))
    }
}

impl From<Stopped> for SqlError {
    fn from(stopped: Stopped) -> Self {
        Self::new(stopped.to_string(), None)
    }
}

/// Why a statement gets no plan.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unprepared {
    /// The catalog lacks the files of this pattern. Add them, and call again.
    #[error("the files '{0}' are not known")]
    NeedsFiles(String),
    /// The sample of this pattern does not tell what the statement needs. Describe all its rows, and call again.
    #[error("the files '{0}' are known only by a sample")]
    NeedsAllRows(String),
    /// The catalog lacks this stored table, stream or view. Add it and call again, or report the error.
    #[error("{1}")]
    NeedsTable(String, SqlError),
    /// The catalog lacks its context. Add it, and call again.
    #[error("the time and the session are not known")]
    NeedsContext,
    /// The query of a load does more than filter and compute the rows of one file pattern. Run it by itself, and
    /// load its result.
    #[error("the query has to run before its rows can be loaded")]
    Indirect,
    /// The statement has a mistake.
    #[error(transparent)]
    Wrong(#[from] SqlError),
}
