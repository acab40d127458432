//! The beginning of a connection: TLS, the startup message and the password.

use std::time::Duration;

use bytes::BytesMut;
use cortado_engine::sql::{Assigned, SqlState};
use pgwire::messages::startup::{NegotiateProtocolVersion, Startup};
use pgwire::messages::{
    DecodeContext, PgWireFrontendMessage as Frontend, SslNegotiationMetaMessage as Encryption,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;

use crate::cancel::Cancellers;
use crate::failure::Failure;
use crate::password::{self, Channel, Credential, Tokens};
use crate::tls::Tls;
use crate::wire::{LOGIN_BYTES, Socket, Wire};

/// The limit for all of it.
const TIME: Duration = Duration::from_secs(10);
const DATABASE: &str = "cortado";
/// Parts of the names of PostgreSQL's settings for its planner and its memory. At the login these may have any value, and have no effect.
const TUNING: [&str; 13] = [
    "_collapse_limit",
    "_cost",
    "_io_concurrency",
    "constraint_exclusion",
    "effective_cache_size",
    "enable_",
    "geqo",
    "hash_mem_multiplier",
    "jit",
    "parallel_",
    "plan_cache_mode",
    "temp_buffers",
    "work_mem",
];

/// What a client claims.
pub struct Login {
    /// The name of a token.
    pub user: String,
    /// What it has shown of the token.
    pub credential: Credential,
    pub(crate) variables: Vec<Assigned>,
    pub(crate) wire: Wire,
}

impl Login {
    /// Ends the connection.
    pub async fn refuse(self, why: Failure) {
        self.wire.end(Some(why)).await;
    }
}

/// Reads a login. `None` if the connection has ended, or has only cancelled a statement. `tokens_of` looks up a user.
pub async fn greet(
    socket: TcpStream,
    tls: Option<Tls>,
    tokens_of: impl FnOnce(&str) -> Result<Tokens, Failure>,
    cancellers: &Cancellers,
) -> Option<Login> {
    let is_local = socket.peer_addr().ok()?.ip().to_canonical().is_loopback();
    let login = negotiate(Box::new(socket), is_local, tls, tokens_of, cancellers);
    tokio::time::timeout(TIME, login).await.ok()?
}

/// It reads no byte ahead, so nothing from before TLS can count as encrypted.
pub(crate) async fn negotiate(
    mut socket: Box<dyn Socket>,
    is_local: bool,
    mut tls: Option<Tls>,
    tokens_of: impl FnOnce(&str) -> Result<Tokens, Failure>,
    cancellers: &Cancellers,
) -> Option<Login> {
    let mut channel = Channel { is_private: is_local, binding: None };
    let startup = loop {
        let length = socket.read_u32().await.ok()?;
        if !(8..=LOGIN_BYTES).contains(&(length as usize)) {
            return None;
        }
        let mut packet = BytesMut::from(&length.to_be_bytes()[..]);
        packet.resize(length as usize, 0);
        socket.read_exact(&mut packet[4..]).await.ok()?;
        match decode(packet)? {
            Frontend::Startup(startup) => break startup,
            Frontend::CancelRequest(request) => {
                cancellers.cancel((request.pid, request.secret_key.as_i32()?));
                return None;
            }
            asked => match tls
                .take_if(|_| matches!(asked, Frontend::SslNegotiation(Encryption::PostgresSsl(_))))
            {
                Some(Tls { config, binding }) => {
                    socket.write_all(b"S").await.ok()?;
                    socket = Box::new(TlsAcceptor::from(config).accept(socket).await.ok()?);
                    channel = Channel { is_private: true, binding };
                }
                None => socket.write_all(b"N").await.ok()?,
            },
        }
    };
    let mut wire = Wire::new(socket);
    let read = async {
        if tls.is_some() && !channel.is_private {
            return Err(Failure::new(
                SqlState::LOGIN,
                "this node takes other machines only under TLS; connect with sslmode=verify-full",
            ));
        }
        let (user, variables) = read_startup(startup, &mut wire)?;
        let credential = password::ask(&mut wire, channel, &user, tokens_of(&user)?).await?;
        Ok((user, credential, variables))
    };
    match read.await {
        Ok((user, credential, variables)) => Some(Login { user, credential, variables, wire }),
        Err(why) => {
            wire.end(Some(why)).await;
            None
        }
    }
}

fn decode(mut packet: BytesMut) -> Option<Frontend> {
    let mut context = DecodeContext::default();
    match Frontend::decode(&mut packet, &context).ok()?? {
        Frontend::SslNegotiation(Encryption::None) => {
            context.awaiting_frontend_ssl = false;
            Frontend::decode(&mut packet, &context).ok()?
        }
        request => Some(request),
    }
}

/// The user, and the variables with which the session begins.
fn read_startup(startup: Startup, wire: &mut Wire) -> Result<(String, Vec<Assigned>), Failure> {
    let Startup { protocol_number_major, protocol_number_minor, mut parameters, .. } = startup;
    let extensions = Vec::from_iter(
        parameters.extract_if(.., |name, _| name.starts_with("_pq_.")).map(|(name, _)| name),
    );
    if (protocol_number_major, protocol_number_minor) != (3, 0) || !extensions.is_empty() {
        wire.send(&NegotiateProtocolVersion::new(3 << 16, extensions))?;
    }
    let user = parameters.remove("user").unwrap_or_default();
    if parameters.remove("database").is_some_and(|name| name != DATABASE) {
        let message = format!("the only database is '{DATABASE}'");
        return Err(Failure::new(SqlState::NO_SUCH_DATABASE, message));
    }
    let options = settings_in(&parameters.remove("options").unwrap_or_default())?;
    let given = options.iter().map(|(name, value)| (name, value)).chain(&parameters);
    let is_tuning = |name: &str| TUNING.iter().any(|part| name.to_ascii_lowercase().contains(part));
    let given = given.map(|(name, value)| (&**name, &**value)).filter(|(name, _)| !is_tuning(name));
    let variables =
        [("integer_division", "truncate")].into_iter().chain(given).map(|(name, value)| {
            Assigned::new(name, Some(value))
                .map_err(|why| Failure::new(SqlState::INVALID_ARGUMENT, why.message))
        });
    Ok((user, variables.collect::<Result<_, _>>()?))
}

/// The names and values in the startup parameter `options`: `-c name=value` or `--name=value`, with a backslash before each blank
/// of a value.
fn settings_in(options: &str) -> Result<Vec<(String, String)>, Failure> {
    let (mut words, mut rest) = (vec![String::new()], options.chars());
    while let Some((next, word)) = rest.next().zip(words.last_mut()) {
        match next {
            '\\' => word.extend(rest.next()),
            _ if next.is_ascii_whitespace() => words.push(String::new()),
            _ => word.push(next),
        }
    }
    let settings = words
        .iter()
        .map(|word| word.strip_prefix("--").or(word.strip_prefix("-c")).unwrap_or(word));
    let setting = |word: &str| {
        let (name, value) = word.split_once('=').ok_or_else(|| {
            let message = format!("the option '{word}' is not supported; write -c name=value, and a backslash before each blank of a value");
            Failure::new(SqlState::INVALID_ARGUMENT, message)
        })?;
        Ok((name.replace('-', "_"), value.to_owned()))
    };
    settings.filter(|word| !word.is_empty()).map(setting).collect()
}

#[cfg(test)]
mod tests {
    use cortado_protocol::access::ScramKeys;

    use super::*;

    /// The code of the method that the node asks for.
    async fn method(is_local: bool, tokens: Tokens) -> u8 {
        let ((mut client, server), mut answer) = (tokio::io::duplex(1_024), Vec::new());
        client.write_all(b"\0\0\0\x12\0\x03\0\0user\0ann\0\0").await.unwrap();
        client.shutdown().await.unwrap();
        let cancellers = Cancellers::default();
        assert!(
            negotiate(Box::new(server), is_local, None, |_| Ok(tokens), &cancellers)
                .await
                .is_none()
        );
        client.read_to_end(&mut answer).await.unwrap();
        assert_eq!(answer[0], b'R');
        answer[8]
    }

    #[test]
    fn options_are_read_as_postgres_reads_them() {
        let found = settings_in(
            r" -c DateStyle=ISO,\ MDY  --statement-timeout=5s -capplication_name=a\\b=c",
        )
        .unwrap();
        let expected = [
            ("DateStyle", "ISO, MDY"),
            ("statement_timeout", "5s"),
            ("application_name", r"a\b=c"),
        ];
        assert_eq!(found, expected.map(|(name, value)| (name.to_owned(), value.to_owned())));
        assert!(settings_in("-c DateStyle=ISO, MDY").unwrap_err().message.contains("backslash"));
    }

    #[tokio::test]
    async fn only_an_old_token_is_asked_for_and_never_across_an_open_network() {
        let (old, new) = ((1, None), (2, Some(ScramKeys { stored: [1; 32], server: [2; 32] })));
        let (password, scram) = (3, 10);
        assert_eq!(method(true, vec![old, new]).await, password);
        for (is_local, tokens) in [(false, vec![old]), (true, vec![new]), (true, Vec::new())] {
            assert_eq!(method(is_local, tokens).await, scram);
        }
    }
}
