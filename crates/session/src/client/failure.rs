//! An error on its way between a session and its client.

use cortado_engine::sql::{Diagnostic, Place, SqlError, SqlState};
use cortado_sdk::Error;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub(crate) enum Failure {
    Mistake { message: String, place: Option<Place>, code: SqlState, shown: String },
    BadInput(Diagnostic),
    Forbidden(Diagnostic),
    Conflict(Diagnostic),
    NotFound(Diagnostic),
    Ended(Diagnostic),
    Incomplete(Diagnostic),
    Unreachable(Diagnostic),
}

impl From<&Error> for Failure {
    fn from(error: &Error) -> Self {
        let (why, code) = (error.diagnostic(), error.code());
        match error {
            Error::Mistake { error: SqlError { message, place, .. }, shown } => Self::Mistake {
                message: message.clone(),
                place: *place,
                code,
                shown: shown.clone(),
            },
            Error::Io { .. } => Self::BadInput(code.with(why.message)),
            Error::Forbidden(_) => Self::Forbidden(why),
            Error::Conflict(_) => Self::Conflict(why),
            Error::NotFound(_) => Self::NotFound(why),
            Error::Ended(_) => Self::Ended(why),
            Error::Incomplete(_) => Self::Incomplete(why),
            Error::Unreachable(_) => Self::Unreachable(why),
            _ => Self::BadInput(why),
        }
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Mistake { message, place, code, shown } => {
                Self::Mistake { error: SqlError::new(message, place).coded(code), shown }
            }
            Failure::BadInput(why) => Self::BadInput(why),
            Failure::Forbidden(why) => Self::Forbidden(why),
            Failure::Conflict(why) => Self::Conflict(why),
            Failure::NotFound(why) => Self::NotFound(why),
            Failure::Ended(why) => Self::Ended(why),
            Failure::Incomplete(why) => Self::Incomplete(why),
            Failure::Unreachable(why) => Self::Unreachable(why),
        }
    }
}
