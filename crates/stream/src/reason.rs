//! The classes of the reasons for which events become dead letters. Metrics have a class as a label,
//! because the reasons themselves contain parts of events and are unlimited in number.

use cortado_protocol::limits::EVENT_BYTES;

use crate::defect::Defect;
use crate::letters::{DeadLetter, DeadLetters, FUTURE, ID, Kind, NOT_JSON, TIME};

/// A class of reasons.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// The line is longer than an event may be.
    TooLarge,
    /// The line is no JSON object.
    NotJson,
    /// The event does not fit the schemas, or names none that there is.
    Schema,
    /// Its id can't be used.
    Id,
    /// Its time can't be read.
    Time,
    /// Its time is later than the plan allows.
    Future,
    /// A column, or a field by which the plan counts, has no usable value.
    Field,
}

impl Reason {
    /// All classes.
    pub const ALL: [Self; 7] = [
        Self::TooLarge,
        Self::NotJson,
        Self::Schema,
        Self::Id,
        Self::Time,
        Self::Future,
        Self::Field,
    ];

    /// The class of each dead letter.
    #[must_use]
    pub fn of(letters: &DeadLetters) -> Vec<Self> {
        match letters {
            DeadLetters::Explained(letters) => {
                letters.iter().map(Self::decode_stored_sentence).collect()
            }
            DeadLetters::Coded(letters) => {
                letters.iter().map(|letter| Self::of_code(&letter.defect)).collect()
            }
        }
    }

    fn of_code(defect: &Defect) -> Self {
        match defect {
            Defect::TooLarge { .. } => Self::TooLarge,
            Defect::NotJson | Defect::NotObject => Self::NotJson,
            Defect::NoPayload { .. }
            | Defect::NoText { .. }
            | Defect::NoSchema { .. }
            | Defect::Schema { .. } => Self::Schema,
            Defect::Id { .. } | Defect::IdField { .. } => Self::Id,
            Defect::Time { .. } | Defect::NoTime { .. } | Defect::TimeFormat { .. } => Self::Time,
            Defect::Future { .. } => Self::Future,
            Defect::Field { .. }
            | Defect::NoValue { .. }
            | Defect::Value { .. }
            | Defect::Check { .. } => Self::Field,
        }
    }

    /// Summaries of rules 1 store a sentence and no code, so only this decoder reads the words of a reason. One from a
    /// JSON Schema begins with a value or with one of its keywords, so it begins like none of the others.
    fn decode_stored_sentence(letter: &DeadLetter) -> Self {
        let begins = |text: &str| letter.reason.starts_with(text);
        match letter.kind {
            Kind::Processing => Self::Field,
            Kind::Validation if letter.raw.len() > EVENT_BYTES => Self::TooLarge,
            Kind::Validation if begins(NOT_JSON) => Self::NotJson,
            Kind::Validation if begins(ID) => Self::Id,
            Kind::Validation if begins(TIME) => Self::Time,
            Kind::Validation if begins(FUTURE) => Self::Future,
            Kind::Validation => Self::Schema,
        }
    }

    /// Its name in metrics.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::TooLarge => "too_large",
            Self::NotJson => "not_json",
            Self::Schema => "schema",
            Self::Id => "id",
            Self::Time => "time",
            Self::Future => "future",
            Self::Field => "field",
        }
    }
}
