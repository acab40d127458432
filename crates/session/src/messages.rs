//! The messages of a [connection](crate::connection).

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::time::Duration;

use cortado_dataset::Depth;
use cortado_engine::MaxRejects;
use cortado_engine::sql::Parameter;
use cortado_protocol::job::{JobStatus, TableFiles};
use cortado_protocol::{JobId, Rules};
use serde::{Deserialize, Serialize};

use crate::client::Told;
use crate::client::failure::Failure;
use crate::files::{Reading, Seen};
use crate::results::answer::{Answer, Stage};
use crate::results::rows::{Rows, RowsHead};

#[derive(Serialize, Deserialize)]
pub(crate) enum ToNode {
    Call(Box<Call>),
    /// JSON, for the question with this number.
    Reply(u64, Result<String, Failure>),
    Cancel,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum ToClient {
    Told(Told),
    Returned(Box<Returned>),
    /// The answer to a `Cancel`: the state of the job, if there was one.
    Cancelled(Box<(Result<Option<JobStatus>, Failure>, Standing)>),
}

/// What the user of a command or of the library has chosen, beside the [`Options`](crate::Options).
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Preferences {
    /// See [`Session::rejecting`](crate::Session::rejecting).
    #[serde(with = "Most")]
    pub max_rejects: MaxRejects,
    /// The opposite of [`Session::keeping`](crate::Session::keeping).
    pub keeps_nothing: bool,
    /// Whether more scripts may follow, as at a prompt. An option that applies to none of a script's files is then a warning.
    pub is_open_ended: bool,
    /// The first value of `dialect`.
    pub dialect: Option<String>,
    /// See [`Session::idempotent`](crate::Session::idempotent).
    pub idempotency_key: Option<String>,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "MaxRejects")]
enum Most {
    Rows(u64),
    Percent(f64),
}

/// What a client asks of its session.
#[derive(Serialize, Deserialize)]
pub struct Call {
    /// The text of its script, unless it has none, or the last call had the same one.
    pub text: Option<String>,
    pub(crate) request: Request,
    pub(crate) preferences: Preferences,
    pub(crate) data: OsString,
    pub(crate) types: Vec<(String, String)>,
    pub(crate) read: Vec<Reading>,
    pub(crate) detach: bool,
    pub(crate) parameters: Vec<Parameter>,
    pub(crate) patience: Duration,
    /// With the first call, what an earlier session has kept.
    pub(crate) kept: Option<Kept>,
    /// Whether a script of the transaction could not be parsed.
    pub(crate) has_failed: bool,
}

impl Call {
    /// The index of the statement that it runs, if any.
    #[must_use]
    pub const fn statement(&self) -> Option<usize> {
        if let Request::Execute { at, .. } = self.request { Some(at) } else { None }
    }
}

/// Each has a method of the same name in [`Session`](crate::Session).
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Request {
    /// A lost session has begun the job `adopted` for this statement.
    Execute {
        at: usize,
        adopted: Option<JobId>,
    },
    LossOf(usize),
    Names,
    PlanReports(String, Depth),
    Resume(JobId),
    TableOfJob(JobId),
}

/// The outcome of a call, and the state of the session after it.
#[derive(Serialize, Deserialize)]
pub struct Returned {
    pub(crate) outcome: Result<Outcome, Failure>,
    pub(crate) standing: Standing,
    /// They go before the message.
    #[serde(skip)]
    pub(crate) rows: Option<Rows>,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Outcome {
    /// With the path of a `COPY`.
    Rows(RowsHead, Option<String>),
    Plan(Vec<Stage>),
    Answer(Answer),
    Text(Option<String>),
    Names(BTreeSet<String>),
    Reports {
        plan: String,
        rules: Rules,
        tables: Vec<TableFiles>,
        root: OsString,
    },
}

/// The state of a session between two calls.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Standing {
    /// In a transaction, whether that has failed.
    pub(crate) has_failed: Option<bool>,
    /// Whether it has temporary tables or advisory locks.
    pub(crate) has_belongings: bool,
    /// `None` in a transaction, whose end may take its changes back.
    pub(crate) kept: Option<Kept>,
}

/// What a session takes over from an earlier one.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Kept {
    pub(crate) variables: Vec<(String, String)>,
    pub(crate) seen: Seen,
    /// For `currval` and `lastval`.
    pub(crate) numbers: Vec<(JobId, i64)>,
    pub(crate) last_sequence: Option<JobId>,
}
