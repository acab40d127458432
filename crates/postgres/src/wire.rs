//! The bytes of a connection. A message's length is checked before its body is read.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::{BufMut, BytesMut};
use cortado_engine::sql::SqlState;
use futures_util::future::poll_immediate;
use pgwire::messages::response::ErrorResponse;
use pgwire::messages::{DecodeContext, Message, PgWireFrontendMessage, ProtocolVersion};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::failure::Failure;
use crate::host::Host;

/// How long a client may take for the rest of a message.
pub(crate) const MESSAGE_TIME: Duration = Duration::from_secs(60);
/// How long a transaction, a `COPY` or unread rows wait for the client.
pub const IDLE_TIME: Duration = Duration::from_secs(600);
/// Output is sent when it has so many bytes.
pub(crate) const PIECE_BYTES: usize = 64 << 10;
/// The buffers of an idle connection.
const IDLE_BYTES: usize = 4 << 10;
/// Most bytes of a message before the login.
pub(crate) const LOGIN_BYTES: usize = 4 << 10;
/// The kind of a message, and its length.
pub(crate) const HEAD_BYTES: usize = 5;

/// A connection with or without TLS.
pub trait Socket: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Socket for S {}

pub(crate) struct Wire {
    socket: Box<dyn Socket>,
    input: BytesMut,
    output: BytesMut,
    /// It has the turns, from the login on.
    host: Option<Arc<dyn Host>>,
    /// Bytes that the present query holds beside the buffers.
    beside: usize,
}

/// Waits for the client, with so many bytes and without a turn. If the host can't hold these, the limit is short.
async fn wait_for_client(
    host: Option<&dyn Host>,
    (bytes, limit): (usize, Duration),
    client: impl Future<Output = io::Result<()>>,
) -> Result<(), Failure> {
    let mut client = pin!(client);
    if let Some(outcome) = poll_immediate(client.as_mut()).await {
        return outcome.map_err(Failure::violation);
    }
    let paused = host.map(|host| host.pause(bytes)).transpose();
    let limit = if paused.is_ok() { limit } else { limit.min(MESSAGE_TIME) };
    let Ok(outcome) = tokio::time::timeout(limit, client).await else {
        let why = paused.err().map(|refusal| format!(", and {refusal}")).unwrap_or_default();
        let message = format!("the node has waited {} s for the client{why}", limit.as_secs());
        return Err(Failure::fatal(SqlState::IDLE, message));
    };
    outcome.map_err(Failure::violation)?;
    match paused {
        Ok(Some(resumed)) => Ok(resumed.await?),
        _ => Ok(()),
    }
}

/// Reads until the input has so many bytes.
async fn read(socket: &mut Box<dyn Socket>, input: &mut BytesMut, bytes: usize) -> io::Result<()> {
    while input.len() < bytes {
        input.reserve((bytes - input.len()).clamp(IDLE_BYTES / 2, PIECE_BYTES));
        if socket.read_buf(input).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    Ok(())
}

impl Wire {
    pub(crate) fn new(socket: Box<dyn Socket>) -> Self {
        Self { socket, input: BytesMut::new(), output: BytesMut::new(), host: None, beside: 0 }
    }

    pub(crate) fn set_host(&mut self, host: Arc<dyn Host>) {
        self.host = Some(host);
    }

    /// The present query holds at least so many bytes beside the buffers.
    pub(crate) fn hold_beside(&mut self, bytes: usize) {
        self.beside = self.beside.max(bytes);
    }

    pub(crate) const fn hold_nothing_beside(&mut self) {
        self.beside = 0;
    }

    /// About the bytes of the present query. A row is in the output, in its reader, and on its way between them.
    fn held(&self) -> usize {
        self.beside + self.input.len() + 3 * self.output.len()
    }

    /// Waits until the input has so many bytes.
    pub(crate) async fn fill(&mut self, bytes: usize, limit: Duration) -> Result<(), Failure> {
        // Most calls need no timer.
        if self.input.len() >= bytes {
            return Ok(());
        }
        let held = self.held() + bytes;
        wait_for_client(
            self.host.as_deref(),
            (held, limit),
            read(&mut self.socket, &mut self.input, bytes),
        )
        .await
    }

    /// Ends if the client goes away.
    pub(crate) async fn closed(&mut self) {
        if read(&mut self.socket, &mut self.input, PIECE_BYTES).await.is_ok() {
            std::future::pending().await
        }
    }

    pub(crate) fn has_input(&self) -> bool {
        !self.input.is_empty()
    }

    /// The kind of the next message, and all its bytes.
    pub(crate) async fn peek(&mut self, limit: Duration) -> Result<(u8, usize), Failure> {
        self.fill(HEAD_BYTES, limit).await?;
        let [kind, length @ ..] =
            self.input.first_chunk::<HEAD_BYTES>().copied().unwrap_or_default();
        Ok((kind, (u32::from_be_bytes(length) as usize + 1).max(HEAD_BYTES)))
    }

    pub(crate) async fn take(&mut self, bytes: usize) -> Result<BytesMut, Failure> {
        self.fill(bytes, MESSAGE_TIME).await.map(|()| self.input.split_to(bytes))
    }

    pub(crate) async fn skip(&mut self, mut bytes: usize) -> Result<(), Failure> {
        while bytes > 0 {
            bytes -= self.take(bytes.min(PIECE_BYTES)).await?.len();
        }
        Ok(())
    }

    /// The next message, if it has at most so many bytes.
    pub(crate) async fn next(&mut self, most: usize) -> Result<PgWireFrontendMessage, Failure> {
        let (_, bytes) = self.peek(MESSAGE_TIME).await?;
        if bytes > most {
            let message =
                format!("a message has at most {most} bytes here; send many rows with COPY");
            return Err(Failure::fatal(SqlState::LIMIT, message));
        }
        decode(self.take(bytes).await?)
    }

    pub(crate) fn send(&mut self, message: &impl Message) -> Result<(), Failure> {
        let start = self.output.len();
        message.encode(&mut self.output).map_err(|error| {
            self.output.truncate(start);
            Failure::new(SqlState::LIMIT, error.to_string())
        })
    }

    /// Sends a row. The library's messages would own a copy of it.
    pub(crate) fn send_row(&mut self, kind: u8, body: &[u8]) -> Result<(), Failure> {
        let length = i32::try_from(body.len() + 4)
            .map_err(|_| Failure::new(SqlState::LIMIT, "a row has more than 2 GiB"))?;
        self.output.put_u8(kind);
        self.output.put_i32(length);
        self.output.extend_from_slice(body);
        Ok(())
    }

    pub(crate) fn fail(&mut self, failure: &Failure) -> Result<(), Failure> {
        self.send(&ErrorResponse::new(failure.fields()))
    }

    pub(crate) fn is_full(&self) -> bool {
        self.output.len() >= PIECE_BYTES
    }

    pub(crate) async fn flush(&mut self) -> Result<(), Failure> {
        wait_for_client(self.host.as_deref(), (self.held(), IDLE_TIME), async {
            self.socket.write_all_buf(&mut self.output).await?;
            self.socket.flush().await
        })
        .await
    }

    /// Frees what long messages have left.
    pub(crate) fn shrink(&mut self) {
        for buffer in [&mut self.input, &mut self.output] {
            if buffer.is_empty() && buffer.try_reclaim(2 * IDLE_BYTES) {
                *buffer = BytesMut::new();
            }
        }
    }

    /// Says why the connection ends, if the client still listens.
    pub(crate) async fn end(mut self, why: Option<Failure>) {
        self.host = None;
        let _ = why.map(|why| self.fail(&Failure::fatal(why.code, why.message)));
        let _ = tokio::time::timeout(Duration::from_secs(1), async {
            (self.flush().await, self.socket.shutdown().await)
        })
        .await;
    }
}

/// Reads one whole message.
fn decode(mut frame: BytesMut) -> Result<PgWireFrontendMessage, Failure> {
    // The library would replace wrong bytes, and would drop what follows a zero byte.
    let mut texts = frame[HEAD_BYTES..].split(|byte| *byte == 0).map(str::from_utf8);
    let is_text = match frame[0] {
        b'Q' => {
            matches!([texts.next(), texts.next(), texts.next()], [Some(Ok(_)), Some(Ok("")), None])
        }
        b'P' => texts.take(2).all(|text| text.is_ok()),
        _ => true,
    };
    if !is_text {
        return Err(Failure::not_utf8());
    }
    let mut context = DecodeContext::new(ProtocolVersion::PROTOCOL3_0);
    (context.awaiting_frontend_ssl, context.awaiting_frontend_startup) = (false, false);
    PgWireFrontendMessage::decode(&mut frame, &context)
        .map_err(Failure::violation)?
        .ok_or_else(|| Failure::violation("a message is cut short"))
}

#[cfg(test)]
pub(crate) mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    pub(crate) fn seeded() -> ProptestConfig {
        ProptestConfig {
            cases: 4_000,
            rng_seed: RngSeed::Fixed(1),
            failure_persistence: None,
            ..ProptestConfig::default()
        }
    }

    /// Bytes that often are plausible counts and lengths.
    pub(crate) fn noise() -> impl Strategy<Value = Vec<u8>> {
        prop::collection::vec(
            prop_oneof![4 => Just(0), 2 => 1..5_u8, 1 => Just(255), 1 => any::<u8>()],
            0..28,
        )
    }

    proptest! {
        #![proptest_config(seeded())]

        #[test]
        fn any_body_is_a_message_or_an_error_with_a_code(body in noise()) {
            for kind in b"pQPBCDEHSXdfc?" {
                let frame = [&[*kind][..], &(body.len() as u32 + 4).to_be_bytes(), &body].concat();
                let code = decode(frame[..].into()).err().map(|failure| failure.code);
                prop_assert!(matches!(code, None | Some(SqlState::PROTOCOL | SqlState::ENCODING)));
            }
        }
    }
}
