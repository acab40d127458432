//! Errors and notices.

use cortado_engine::sql::SqlState;
use cortado_sdk::Error;
use pgwire::messages::Message;
use pgwire::messages::response::ErrorResponse;

/// What a client is told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub(crate) code: SqlState,
    pub(crate) message: String,
    /// The character of the text that it is about, from 1.
    position: Option<usize>,
    /// Whether the connection ends.
    pub(crate) is_fatal: bool,
}

impl Failure {
    pub(crate) fn new(code: SqlState, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), position: None, is_fatal: false }
    }

    /// One that ends the connection.
    pub fn fatal(code: SqlState, message: impl Into<String>) -> Self {
        Self { is_fatal: true, ..Self::new(code, message) }
    }

    /// The one answer to an unknown user and to a wrong token.
    #[must_use]
    pub fn wrong_password() -> Self {
        Self::fatal(
            SqlState::PASSWORD,
            "the password is no token with the user's name, or it is revoked, expired, a publisher's, or too old for a login \
             without TLS; `cortado init token NAME --role ROLE` makes one",
        )
    }

    /// The bytes of its message.
    #[must_use]
    pub fn encoded(&self) -> Vec<u8> {
        let mut bytes = bytes::BytesMut::new();
        let encoded = ErrorResponse::new(self.fields()).encode(&mut bytes);
        encoded.map(|()| bytes.into()).unwrap_or_default()
    }

    /// The client does not follow the protocol.
    pub(crate) fn violation(message: impl ToString) -> Self {
        Self::fatal(SqlState::PROTOCOL, message.to_string())
    }

    pub(crate) fn not_utf8() -> Self {
        Self::new(SqlState::ENCODING, "a text is not UTF-8, or has a zero byte; convert it first")
    }

    /// The error of a statement in this text.
    pub(crate) fn of(error: Error, text: &str) -> Self {
        let code = error.code();
        match error {
            Error::Mistake { error, .. } => {
                let position = error.place.map(|at| {
                    let before = text.split_inclusive('\n').take(at.line.saturating_sub(1));
                    before.flat_map(str::chars).count() + at.column
                });
                Self { position, ..Self::new(code, error.message) }
            }
            // The path is the node's own.
            Error::Io { source, .. } => {
                Self::new(code, format!("the node's disk fails: {}", source.kind()))
            }
            other => Self::new(code, other.diagnostic().message),
        }
    }

    /// The same with the place of a value in front.
    pub(crate) fn at(self, place: impl std::fmt::Display) -> Self {
        Self { message: format!("{place}: {}", self.message), ..self }
    }

    pub(crate) fn fields(&self) -> Vec<(u8, String)> {
        let severity = if self.is_fatal { "FATAL" } else { "ERROR" };
        let mut all = fields(severity, &self.code.to_string(), &self.message);
        all.extend(self.position.map(|at| (b'P', at.to_string())));
        all
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::of(error, "")
    }
}

pub(crate) fn fields(severity: &str, code: &str, message: &str) -> Vec<(u8, String)> {
    [(b'S', severity), (b'V', severity), (b'C', code), (b'M', message)]
        .map(|(key, text)| (key, terminable(text)))
        .into()
}

/// A text that a zero byte can end, and that fits any message.
pub(crate) fn terminable(text: &str) -> String {
    text[..text.floor_char_boundary(4_000)].replace('\0', " ")
}
