//! Carries the statements of a client's session to a session in a node, which can be trusted with grants.
//!
//! After [`ClientRequest::Session`](cortado_protocol::client::ClientRequest::Session), the client sends a [`Call`] as JSON, and gets
//! a [`Returned`], or a [`Failure`] if the node has no room for the call. The CSV of its rows follows. Each of these comes in pieces, of which only the last is short. The node cancels the statement and rolls the
//! transaction back when the stream ends.

use std::io::Read;
use std::path::Path;

use bytes::Bytes;
use cortado_engine::Type;
use cortado_engine::sql::{Assigned, Lifetime, Parameter, Place, SqlError, SqlState, Variables};
use cortado_protocol::client::{ClientError, ErrorKind};
use cortado_protocol::frame::Channel;
use cortado_sdk::Error;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::results::answer::{Answer, Stage};
use crate::results::csv::{Csv, CsvWriter};
use crate::results::rows::{Content, Rows};
use crate::script::Script;

/// The length of all pieces of a message but the last.
const PIECE_BYTES: u64 = Csv::MEMORY_BYTES;

/// A session at a node.
pub(crate) struct Relay {
    pub(crate) channel: Box<dyn Channel>,
    /// The last script that it has got.
    pub(crate) script: Option<Script>,
}

/// A statement for the node.
#[derive(Serialize, Deserialize)]
pub struct Call {
    /// The text of its script, unless the last call had the same one.
    pub text: Option<String>,
    /// Its index there.
    pub at: usize,
    pub(crate) parameters: Vec<Parameter>,
    pub(crate) idempotency_key: Option<String>,
    /// With the first call: the values to which `RESET` returns, and the present ones.
    pub(crate) variables: Option<[Values; 2]>,
    /// Whether a script of the transaction could not be parsed.
    pub(crate) has_failed: bool,
}

/// The names and the values of all variables.
#[derive(Serialize, Deserialize)]
pub(crate) struct Values(Vec<(String, String)>);

impl Values {
    pub(crate) fn of(variables: &Variables) -> Self {
        Self(variables.all().map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }

    /// Sets those that differ. Another release may have other variables, and other fixed values.
    pub(crate) fn apply(&self, to: &mut Variables, lifetime: Lifetime) {
        for (name, value) in &self.0 {
            let differs = to.all().any(|(own, had)| own == name && had != value);
            if let Some(Ok(assigned)) = differs.then(|| Assigned::new(name, Some(value))) {
                to.set(assigned, lifetime);
            }
        }
    }
}

/// What a statement has given, and the state of the node's session after it.
#[derive(Serialize, Deserialize)]
pub struct Returned {
    pub(crate) outcome: Outcome,
    /// Each with whether it is a warning.
    pub(crate) notices: Vec<(bool, String)>,
    pub(crate) variables: Values,
    /// In a transaction, whether that has failed.
    pub(crate) has_failed: Option<bool>,
    pub(crate) has_temporary_tables: bool,
    #[serde(skip)]
    pub(crate) rows: Option<Rows>,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Outcome {
    /// `to` is the path of a `COPY`.
    Rows {
        columns: Vec<(String, Type)>,
        count: u64,
        to: Option<String>,
    },
    Plan(Vec<Stage>),
    Other(Answer),
    Mistake(String, Option<Place>, SqlState),
    Failure(Failure),
}

/// An error on its way to the client.
#[derive(Serialize, Deserialize)]
pub struct Failure(ErrorKind, String, SqlState);

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let (message, code) = (error.diagnostic().message, error.code());
        Self(ClientError::from(error).kind, message, code)
    }
}

impl From<Failure> for Error {
    fn from(Failure(kind, message, code): Failure) -> Self {
        let why = code.with(message);
        match kind {
            ErrorKind::BadInput => Self::BadInput(why),
            ErrorKind::Forbidden => Self::Forbidden(why),
            ErrorKind::Conflict => Self::Conflict(why),
            ErrorKind::NotFound => Self::NotFound(why),
            ErrorKind::Unavailable => Self::Unreachable(why),
            ErrorKind::Ended => Self::Ended(why),
        }
    }
}

impl Outcome {
    /// Also returns the rows, which follow it.
    pub(crate) fn of(answer: Result<Answer, Error>) -> (Self, Option<Rows>) {
        let (rows, to) = match answer {
            Ok(Answer::Rows(rows)) => (rows, None),
            Ok(Answer::Copy { rows, to }) => (rows, Some(to)),
            Ok(Answer::Plan(stages)) => return (Self::Plan(stages), None),
            Ok(other) => return (Self::Other(other), None),
            Err(Error::Mistake { error: SqlError { message, place, code, .. }, .. }) => {
                return (Self::Mistake(message, place, code), None);
            }
            Err(error) => return (Self::Failure(error.into()), None),
        };
        (Self::Rows { columns: rows.columns.clone(), count: rows.count, to }, Some(rows))
    }

    /// The answer to a statement of this script. The outer error is that of the channel.
    pub(crate) async fn receive(
        self,
        channel: &mut dyn Channel,
        script: &Script,
        folder: &Path,
    ) -> Result<Result<Answer, Error>, Error> {
        Ok(match self {
            Self::Rows { columns, count, to } => {
                let content = Content::Csv(receive_csv(channel, folder).await?);
                let rows = Rows {
                    columns,
                    count,
                    job: None,
                    receipt: None,
                    digits: Default::default(),
                    content,
                };
                Ok(match to {
                    Some(to) => Answer::Copy { rows, to },
                    None => Answer::Rows(rows),
                })
            }
            Self::Plan(stages) => Ok(Answer::Plan(stages)),
            Self::Other(answer) => Ok(answer),
            Self::Mistake(message, place, code) => {
                Err(script.mistake(&SqlError::new(message, place).coded(code)))
            }
            Self::Failure(failure) => Err(failure.into()),
        })
    }
}

impl Returned {
    /// About the bytes that it holds in memory.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.rows.as_ref().and_then(Rows::bytes_in_memory).unwrap_or(PIECE_BYTES as usize)
    }

    /// Sends it, and its rows.
    ///
    /// # Errors
    /// If the client is gone, or the rows can't be read.
    pub async fn send(self, channel: &mut dyn Channel) -> Result<(), Error> {
        send(channel, &Ok::<_, Failure>(&self)).await?;
        let Some(rows) = &self.rows else { return Ok(()) };
        let mut csv = rows.report().open()?;
        loop {
            let mut piece = Vec::new();
            let read = csv.by_ref().take(PIECE_BYTES).read_to_end(&mut piece);
            let length = read.map_err(|source| Error::io("read", rows.path(), source))?;
            channel.send(piece.into()).await.then_some(()).ok_or_else(ended)?;
            if (length as u64) < PIECE_BYTES {
                return Ok(());
            }
        }
    }
}

async fn receive_csv(channel: &mut dyn Channel, folder: &Path) -> Result<Csv, Error> {
    let mut piece = channel.receive().await.ok_or_else(ended)?;
    let bytes = if is_last(&piece) { piece.len() as u64 } else { u64::MAX };
    let mut csv = CsvWriter::new(folder, bytes, None)?;
    loop {
        csv.write(&piece)?;
        if is_last(&piece) {
            return Ok(csv.finish());
        }
        piece = channel.receive().await.ok_or_else(ended)?;
    }
}

fn is_last(piece: &Bytes) -> bool {
    (piece.len() as u64) < PIECE_BYTES
}

pub(crate) async fn send(
    channel: &mut dyn Channel,
    message: &(impl Serialize + Sync),
) -> Result<(), Error> {
    let mut rest = Bytes::from(serde_json::to_vec(message).map_err(|_| Error::unexpected())?);
    loop {
        let piece = rest.split_to(rest.len().min(PIECE_BYTES as usize));
        channel.send(piece.clone()).await.then_some(()).ok_or_else(ended)?;
        if is_last(&piece) {
            return Ok(());
        }
    }
}

/// The next call that `admit` takes, which hears how long it is after each piece. The client gets each refusal.
///
/// # Errors
/// [`Error::Unreachable`] if the stream has ended, or has something else.
pub async fn receive_call(
    channel: &mut dyn Channel,
    mut admit: impl FnMut(usize) -> Result<(), Error>,
) -> Result<Call, Error> {
    loop {
        match receive(channel, &mut admit).await? {
            Ok(call) => return Ok(call),
            Err(refusal) => send(channel, &Err::<(), Failure>(refusal.into())).await?,
        }
    }
}

/// What the node says to a call. The outer error is that of the channel.
pub(crate) async fn receive_returned(
    channel: &mut dyn Channel,
) -> Result<Result<Returned, Error>, Error> {
    let answer: Result<Returned, Failure> = receive(channel, |_| Ok(())).await??;
    Ok(answer.map_err(Error::from))
}

/// The next message, or the first error of `admit`. Then the rest of the message is dropped.
async fn receive<T: DeserializeOwned>(
    channel: &mut dyn Channel,
    mut admit: impl FnMut(usize) -> Result<(), Error>,
) -> Result<Result<T, Error>, Error> {
    let mut all = Ok(Vec::new());
    loop {
        let piece = channel.receive().await.ok_or_else(ended)?;
        all = all.and_then(|mut all| {
            admit(all.len() + piece.len())?;
            all.extend_from_slice(&piece);
            Ok(all)
        });
        if is_last(&piece) {
            let decoded =
                |all: Vec<u8>| serde_json::from_slice(&all).map_err(|_| Error::unexpected());
            return all.map_or_else(|refusal| Ok(Err(refusal)), |all| decoded(all).map(Ok));
        }
    }
}

fn ended() -> Error {
    Error::unreachable("the session at the node has ended")
}
