//! Asks a client for its token, or for a proof of it.

use cortado_protocol::access::ScramKeys;
use pgwire::messages::PgWireFrontendMessage as Frontend;
use pgwire::messages::startup::{Authentication, PasswordMessageFamily};
use ring::digest::Digest;

use crate::failure::Failure;
use crate::scram::{self, Exchange};
use crate::wire::{LOGIN_BYTES, Wire};

/// The ids of a user's tokens. Those of release 0.1 have no keys.
pub type Tokens = Vec<(u64, Option<ScramKeys>)>;

/// What a client has shown.
pub enum Credential {
    /// A text that the node has yet to check.
    Password(String),
    /// A valid proof of the token with this id.
    Proved(u64),
}

/// How a connection is protected.
#[derive(Clone, Copy)]
pub(crate) struct Channel {
    /// Whether it has TLS or stays on this machine.
    pub(crate) is_private: bool,
    pub(crate) binding: Option<Digest>,
}

/// The node must choose the method before it knows which token the client has. A user without tokens goes through all
/// of SCRAM, like one with a wrong password.
pub(crate) async fn ask(
    wire: &mut Wire,
    channel: Channel,
    user: &str,
    tokens: Tokens,
) -> Result<Credential, Failure> {
    if channel.is_private && tokens.iter().any(|(_, keys)| keys.is_none()) {
        let answer = answer_to(wire, Authentication::CleartextPassword).await?;
        let answer = answer.into_password().map_err(Failure::violation)?;
        return Ok(Credential::Password(answer.password));
    }
    let binding = channel.binding.as_ref().map(Digest::as_ref);
    let first = answer_to(wire, Authentication::SASL(scram::mechanisms(binding))).await?;
    let first = first.into_sasl_initial_response().map_err(Failure::violation)?;
    let (salt, nonce) = (ScramKeys::salt(user), uuid::Uuid::new_v4().simple().to_string());
    let message = first.data.unwrap_or_default();
    let exchange = Exchange::begin(&first.auth_method, &message, binding, &salt, &nonce)?;
    let last =
        answer_to(wire, Authentication::SASLContinue(exchange.challenge.clone().into())).await?;
    let last = last.into_sasl_response().map_err(Failure::violation)?;
    let (id, proof) = exchange
        .finish(&last.data, tokens.into_iter().filter_map(|(id, keys)| Some((id, keys?))))?;
    wire.send(&Authentication::SASLFinal(proof.into()))?;
    Ok(Credential::Proved(id))
}

async fn answer_to(
    wire: &mut Wire,
    question: Authentication,
) -> Result<PasswordMessageFamily, Failure> {
    wire.send(&question)?;
    wire.flush().await?;
    match wire.next(LOGIN_BYTES).await? {
        Frontend::PasswordMessageFamily(answer) => Ok(answer),
        _ => Err(Failure::violation("expected a password")),
    }
}
