//! What statements say of sequences.

use cortado_types::{Diagnostic, SqlState};
use serde::{Deserialize, Serialize};

/// The numbers of a sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Numbering {
    /// The first one.
    pub start: i64,
    /// The step, which is not 0.
    pub increment: i64,
    /// The least and the greatest.
    pub bounds: [i64; 2],
}

/// When a column gets the next number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Generated {
    /// As its default, which `nextval` or the type `serial` has given it.
    Serial,
    /// If a row gives no value.
    ByDefault,
    /// Always, unless the statement says `OVERRIDING SYSTEM VALUE`.
    Always,
}

/// The clauses of a new or altered sequence. An inner `None` is the default, or `NONE`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SequenceOptions {
    pub(crate) start: Option<i64>,
    pub(crate) increment: Option<i64>,
    /// `MINVALUE` and `MAXVALUE`.
    pub(crate) bounds: [Option<Option<i64>>; 2],
    /// The greatest value of the type behind `AS`.
    pub(crate) widest: Option<i64>,
    /// `RESTART`.
    pub restart: Option<Option<i64>>,
    /// `OWNED BY` a table's column.
    pub owner: Option<Option<(String, String)>>,
    /// `SEQUENCE NAME`, without its schema.
    pub name: Option<String>,
}

impl SequenceOptions {
    /// The numbers that a new sequence gets, or one with `old` numbers.
    ///
    /// # Errors
    /// If they contradict each other.
    pub fn numbering(&self, old: Option<Numbering>) -> Result<Numbering, Diagnostic> {
        let increment = self.increment.or(old.map(|old| old.increment)).unwrap_or(1);
        let widest = self.widest.unwrap_or(i64::MAX);
        let usual = if increment > 0 { [1, widest] } else { [!widest, -1] };
        let bounds = [0, 1].map(|at| {
            let is_of_type = |bound: &i64| {
                [i16::MAX.into(), i32::MAX.into(), i64::MAX].contains(&!bound.min(&!bound))
            };
            let kept = old
                .map(|old| old.bounds[at])
                .filter(|bound| self.widest.is_none() || !is_of_type(bound));
            self.bounds[at].unwrap_or(kept).unwrap_or(usual[at])
        });
        let start =
            self.start.or(old.map(|old| old.start)).unwrap_or(bounds[usize::from(increment < 0)]);
        let firsts = [start, self.restart.flatten().unwrap_or(start)];
        if increment == 0 || !firsts.iter().all(|first| (bounds[0]..=bounds[1]).contains(first)) {
            let message =
                "a sequence needs an INCREMENT other than 0, and starts from MINVALUE to MAXVALUE";
            return Err(SqlState::INVALID_ARGUMENT.with(message));
        }
        Ok(Numbering { start, increment, bounds })
    }

    /// Those of a plain `RESTART`.
    #[must_use]
    pub fn restarting() -> Self {
        Self { restart: Some(None), ..Self::default() }
    }
}

impl Numbering {
    /// Its clauses; empty if it counts from 1.
    #[must_use]
    pub fn clauses(self) -> String {
        match self {
            Self { start: 1, increment: 1, bounds: [1, i64::MAX] } => String::new(),
            Self { start, increment, bounds: [least, most] } => {
                format!(
                    "START WITH {start} INCREMENT BY {increment} MINVALUE {least} MAXVALUE {most}"
                )
            }
        }
    }
}
