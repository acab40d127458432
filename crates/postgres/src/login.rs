//! The beginning of a connection: TLS, the startup message and the password.

use std::time::Duration;

use bytes::BytesMut;
use cortado_engine::sql::{Assigned, SqlState};
use pgwire::messages::startup::{Authentication, NegotiateProtocolVersion, Startup};
use pgwire::messages::{
    DecodeContext, PgWireFrontendMessage as Frontend, SslNegotiationMetaMessage as Encryption,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;

use crate::cancel::Cancellers;
use crate::failure::Failure;
use crate::wire::{Socket, Wire};

/// Most bytes of a message before the login.
const MESSAGE_BYTES: usize = 4 << 10;
/// The limit for all of it.
const TIME: Duration = Duration::from_secs(10);
const DATABASE: &str = "cortado";

/// What a client claims.
pub struct Login {
    /// The name of a token.
    pub user: String,
    /// The token.
    pub password: String,
    pub(crate) variables: Vec<Assigned>,
    pub(crate) wire: Wire,
}

impl Login {
    /// Ends the connection.
    pub async fn refuse(self, why: Failure) {
        self.wire.end(Some(why)).await;
    }
}

/// Reads a login. `None` if the connection has ended, or has only cancelled a statement.
pub async fn greet(
    socket: TcpStream,
    tls: Option<TlsAcceptor>,
    cancellers: &Cancellers,
) -> Option<Login> {
    let is_local = socket.peer_addr().ok()?.ip().to_canonical().is_loopback();
    tokio::time::timeout(TIME, negotiate(Box::new(socket), is_local, tls, cancellers)).await.ok()?
}

/// It reads no byte ahead, so nothing from before TLS can count as encrypted.
async fn negotiate(
    mut socket: Box<dyn Socket>,
    mut is_private: bool,
    mut tls: Option<TlsAcceptor>,
    cancellers: &Cancellers,
) -> Option<Login> {
    let startup = loop {
        let length = socket
            .read_u32()
            .await
            .ok()
            .filter(|length| (8..=MESSAGE_BYTES).contains(&(*length as usize)))?;
        let mut packet = BytesMut::from(&length.to_be_bytes()[..]);
        packet.resize(length as usize, 0);
        socket.read_exact(&mut packet[4..]).await.ok()?;
        match decode(packet)? {
            Frontend::Startup(startup) => break startup,
            Frontend::CancelRequest(of) => {
                cancellers.cancel((of.pid, of.secret_key.as_i32()?));
                return None;
            }
            asked => match tls
                .take_if(|_| matches!(asked, Frontend::SslNegotiation(Encryption::PostgresSsl(_))))
            {
                Some(tls) => {
                    socket.write_all(b"S").await.ok()?;
                    (socket, is_private) = (Box::new(tls.accept(socket).await.ok()?) as _, true);
                }
                None => socket.write_all(b"N").await.ok()?,
            },
        }
    };
    let mut login = Login {
        user: String::new(),
        password: String::new(),
        variables: Vec::new(),
        wire: Wire::new(socket),
    };
    match login.read(startup, is_private).await {
        Ok(()) => Some(login),
        Err(why) => {
            login.refuse(why).await;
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

impl Login {
    async fn read(
        &mut self,
        Startup { protocol_number_major, protocol_number_minor, mut parameters, .. }: Startup,
        is_private: bool,
    ) -> Result<(), Failure> {
        let extensions = Vec::from_iter(
            parameters.extract_if(.., |name, _| name.starts_with("_pq_.")).map(|(name, _)| name),
        );
        if (protocol_number_major, protocol_number_minor) != (3, 0) || !extensions.is_empty() {
            self.wire.send(&NegotiateProtocolVersion::new(3 << 16, extensions))?;
        }
        if !is_private {
            return Err(Failure::new(
                SqlState::LOGIN,
                "a token crosses the network only under TLS; give the node an http_cert, and connect with sslmode=verify-full",
            ));
        }
        self.user = parameters.remove("user").unwrap_or_default();
        if parameters.remove("database").is_some_and(|name| name != DATABASE) {
            return Err(Failure::new(
                SqlState::NO_SUCH_DATABASE,
                format!("the only database is '{DATABASE}'"),
            ));
        }
        let options = parameters.remove("options").unwrap_or_default();
        let options = options
            .split_whitespace()
            .map(|word| word.strip_prefix("--").or(word.strip_prefix("-c")).unwrap_or(word))
            .filter(|word| !word.is_empty());
        let given = options
            .map(|word| word.split_once('=').unwrap_or((word, "")))
            .chain(parameters.iter().map(|(name, value)| (&**name, &**value)));
        for (name, value) in [("dialect", "postgres")].into_iter().chain(given) {
            self.variables.push(
                Assigned::new(name, Some(value))
                    .map_err(|why| Failure::new(SqlState::INVALID_ARGUMENT, why))?,
            );
        }
        self.wire.send(&Authentication::CleartextPassword)?;
        self.wire.flush().await?;
        let Frontend::PasswordMessageFamily(password) = self.wire.next(MESSAGE_BYTES).await? else {
            return Err(Failure::violation("expected a password"));
        };
        self.password = password.into_password().map_err(Failure::violation)?.password;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::wire::tests::{noise, seeded};

    fn packet(code: u32, body: &[u8]) -> Vec<u8> {
        [&(body.len() as u32 + 8).to_be_bytes()[..], &code.to_be_bytes(), body].concat()
    }

    #[tokio::test]
    async fn no_password_is_asked_for_across_an_open_network() {
        let ((mut client, server), mut answer) = (tokio::io::duplex(1_024), Vec::new());
        client.write_all(&packet(3 << 16, b"user\0ann\0\0")).await.unwrap();
        assert!(negotiate(Box::new(server), false, None, &Cancellers::default()).await.is_none());
        client.read_to_end(&mut answer).await.unwrap();
        assert!(answer[0] == b'E' && String::from_utf8_lossy(&answer).contains("only under TLS"));
    }

    proptest! {
        #![proptest_config(seeded())]

        #[test]
        fn no_first_packet_is_a_query(body in noise()) {
            for code in [0, 2 << 16, 3 << 16, 80_877_102, 80_877_103, 80_877_104] {
                let first = decode(packet(code, &body)[..].into());
                prop_assert!(!matches!(first, Some(Frontend::Query(_))));
            }
        }
    }
}
