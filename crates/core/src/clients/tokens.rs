//! An admin's requests about tokens and revocations. The router calls it.

use bytes::Bytes;
use cortado_protocol::access::{Access, AccessRequest, Token};
use cortado_protocol::client::{ClientError, ClientResponse};
use cortado_protocol::frame;
use cortado_protocol::limits::NAME_BYTES;
use cortado_protocol::rights::Role;

/// Applies a request to the list. Returns whether that has changed; if not, the client may have repeated a request
/// whose answer it did not receive.
pub(crate) fn apply(access: &mut Access, request: AccessRequest) -> Result<bool, ClientError> {
    let changed = match request {
        AccessRequest::List => Ok(false),
        AccessRequest::AddExpiring(token, streams, keys, unix_ms) => {
            let id = token.id;
            let lasting = match keys {
                Some(keys) => AccessRequest::AddWithScram(token, keys),
                None => AccessRequest::AddPublisher(token, streams),
            };
            let changed = apply(access, lasting)?;
            if changed {
                access.expire_at(id, unix_ms);
            }
            Ok(changed)
        }
        AccessRequest::AddPublisher(token, streams) if are_streams(&streams) => {
            access.add_publisher(token, streams)
        }
        AccessRequest::AddPublisher(..)
        | AccessRequest::Add(Token { role: Role::Publisher, .. })
        | AccessRequest::AddWithScram(Token { role: Role::Publisher, .. }, _) => {
            let most = Access::STREAMS;
            let message = format!(
                "a publisher's token names 1 to {most} streams of up to {NAME_BYTES} bytes"
            );
            return Err(ClientError::bad_input(message));
        }
        AccessRequest::Add(token) => access.add(token),
        AccessRequest::AddWithScram(token, keys) => access.add_with_scram(token, keys),
        AccessRequest::RevokeToken(id) if !access.knows(id) => {
            let message = format!("there is no token {id:016x}; see `cortado tokens`");
            return Err(ClientError::not_found(message));
        }
        AccessRequest::Revoke(id) | AccessRequest::RevokeToken(id) => access.revoke(id),
    };
    changed.map_err(|full| ClientError::bad_input(full.to_string()))
}

/// The tokens without their hashes, and the tail of that answer.
pub(crate) fn list(access: &Access) -> (ClientResponse, Bytes) {
    let tokens = access.tokens().map(|token| Token { hash: [0; 32], ..token.clone() });
    let tail = frame::to_postcard(&(access.scopes(), access.expiries()));
    (ClientResponse::Access(tokens.collect()), tail)
}

fn are_streams(names: &[String]) -> bool {
    let is_name = |name: &String| (1..=NAME_BYTES).contains(&name.len());
    (1..=Access::STREAMS).contains(&names.len()) && names.iter().all(is_name)
}
