//! The decoders of the port without a socket or a session, for the checks of `tests/hostile`.

use std::io::Cursor;

use cortado_engine::ResultValue;
use cortado_engine::sql::{CopyOptions, SqlState};
use cortado_engine::zoned::TimeZone;
use cortado_protocol::access::ScramKeys;

use crate::cancel::Cancellers;
use crate::copy::Reader;
use crate::login::negotiate;
use crate::password::{Credential, Tokens};
use crate::scram::{self, Exchange};
use crate::values::{Codec, declared};
use crate::wire::{PIECE_BYTES, Socket, Wire};

fn socket(bytes: &[u8]) -> Box<dyn Socket> {
    Box::new(tokio::io::join(Cursor::new(bytes.to_vec()), tokio::io::sink()))
}

/// What a client has shown that sends these bytes without TLS.
pub async fn login(bytes: &[u8], is_local: bool, tokens: Tokens) -> Option<Credential> {
    let cancellers = Cancellers::default();
    Some(negotiate(socket(bytes), is_local, None, |_| Ok(tokens), &cancellers).await?.credential)
}

/// Whether two messages prove a token by any mechanism, if the node adds nothing to the nonce.
#[must_use]
pub fn is_proof(first: &[u8], last: &[u8], binding: Option<&[u8]>, keys: ScramKeys) -> bool {
    scram::mechanisms(binding).iter().any(|mechanism| {
        Exchange::begin(mechanism, first, binding, b"salt", "")
            .and_then(|exchange| exchange.finish(last, [(0, keys)]))
            .is_ok()
    })
}

/// Reads the messages after a login. Returns their number, and the code that ends them.
pub async fn messages(bytes: &[u8]) -> (usize, SqlState) {
    let (mut wire, mut count) = (Wire::new(socket(bytes)), 0);
    loop {
        match wire.next(PIECE_BYTES).await {
            Ok(_) => count += 1,
            Err(failure) => return (count, failure.code),
        }
    }
}

/// The engine's text for a value of the type with this id, if it is one.
#[must_use]
pub fn read_value(id: u32, is_binary: bool, bytes: &[u8]) -> Option<String> {
    Codec::new(declared(id).ok()??, is_binary).read(bytes).ok().map(String::from)
}

/// The binary form of such a text.
#[must_use]
pub fn binary_value(id: u32, text: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    Codec::new(declared(id).ok()??, true)
        .write(ResultValue::Spelled(text.as_bytes()), &TimeZone::UTC, &mut bytes)
        .ok()?;
    Some(bytes)
}

/// The rows of a `COPY` that comes in pieces of so many bytes, unless it is malformed.
#[must_use]
pub fn copied_rows(
    options: &CopyOptions,
    bytes: &[u8],
    piece: usize,
) -> Option<Vec<Vec<Option<Vec<u8>>>>> {
    let (mut reader, mut rows) = (Reader::new(options), Vec::new());
    for piece in bytes.chunks(piece).chain([&[][..]]) {
        reader.push(piece);
        while let Some(row) = reader.next(piece.is_empty()).ok()? {
            rows.push(row.values().map(|value| value.map(<[u8]>::to_vec)).collect());
        }
    }
    Some(rows)
}
