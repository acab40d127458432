//! The response to a statement that has failed.

use std::io::ErrorKind;

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use utoipa::ToSchema;

use cortado_engine::sql::SqlState;
use cortado_sdk::Error;

use crate::answer::{Refused, refusal};

/// Errors about files name the options of the command line.
pub(super) const FILE_OPTIONS: &str = r#"over HTTP, --types, --read and --max-rejects are "types", "read" and "max_rejects" in a JSON body"#;

/// Why a statement has failed.
#[derive(Default, Serialize, ToSchema)]
pub(crate) struct SqlProblem {
    #[serde(skip)]
    status: StatusCode,
    /// What happened and what to do, as a sentence.
    error: Box<str>,
    /// The SQLSTATE of a statement that has failed, such as `42P01`.
    #[serde(skip_serializing_if = "Option::is_none")]
    code: Option<Box<str>>,
    /// The line of the mistake, from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    line: Option<usize>,
    /// Its character in the line, from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    column: Option<usize>,
    /// The number of the statement, from 1. Those before it have run. Without it, none has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) statement: Option<usize>,
    /// The statement's job, if the cluster has accepted one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) job: Option<Box<str>>,
    /// For a request about files: where the options go that an error may name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) hint: Option<&'static str>,
}

impl From<Refused> for SqlProblem {
    fn from(refused: Refused) -> Self {
        Self { status: refused.status(), error: refused.into_message().into(), ..Self::default() }
    }
}

impl From<SqlProblem> for Refused {
    fn from(problem: SqlProblem) -> Self {
        Self::new(problem.status, problem.error)
    }
}

impl From<Error> for SqlProblem {
    fn from(error: Error) -> Self {
        Self { code: Some(error.code().to_string().into()), ..Self::without_code(error) }
    }
}

impl SqlProblem {
    fn without_code(error: Error) -> Self {
        let status = match error {
            Error::Mistake { error, .. } if error.code == SqlState::FORBIDDEN => {
                return Refused::new(StatusCode::FORBIDDEN, error.to_string()).into();
            }
            Error::Mistake { error, .. } => {
                let (line, column) = error.place.map(|at| (at.line, at.column)).unzip();
                return Self { line, column, ..Refused::bad(error.to_string()).into() };
            }
            Error::Io { source, .. } if source.kind() == ErrorKind::StorageFull => {
                let message = "this node's disk has no room for the rows; ask for fewer, or use `cortado sql`";
                return Refused::new(StatusCode::INSUFFICIENT_STORAGE, message).into();
            }
            // The path is the node's own.
            Error::Io { source, .. } => return Refused::from(source).into(),
            Error::Conflict(_) | Error::Ended(_) if error.code() == SqlState::DISK_FULL => {
                StatusCode::INSUFFICIENT_STORAGE
            }
            Error::BadInput(_) => StatusCode::BAD_REQUEST,
            Error::Forbidden(_) => StatusCode::FORBIDDEN,
            Error::NotFound(_) => StatusCode::NOT_FOUND,
            Error::Conflict(_) | Error::Ended(_) => StatusCode::CONFLICT,
            Error::Incomplete(_) => StatusCode::BAD_GATEWAY,
            Error::Unreachable(_) => StatusCode::SERVICE_UNAVAILABLE,
            // Only a command ends like this.
            Error::Detached(_) | Error::Interrupted | Error::BrokenPipe => {
                StatusCode::INTERNAL_SERVER_ERROR
            }
        };
        Refused::new(status, error.to_string()).into()
    }
}

impl IntoResponse for SqlProblem {
    fn into_response(self) -> Response {
        refusal(self.status, &self)
    }
}
