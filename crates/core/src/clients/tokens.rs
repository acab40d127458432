//! An admin's requests about tokens and revocations. The router calls it.

use bytes::Bytes;
use cortado_protocol::access::{Access, AccessRequest, Token};
use cortado_protocol::client::{ClientResponse, ErrorKind};
use cortado_protocol::frame;
use cortado_protocol::limits::NAME_BYTES;
use cortado_protocol::rights::Role;

/// What a request has led to.
pub(crate) enum Applied {
    /// The client gets this answer at once, with this tail.
    Answer(Box<ClientResponse>, Bytes),
    /// The client waits until enough members have the list. If nothing has `changed`, it may have repeated
    /// a request whose answer it did not receive.
    Keep { changed: bool },
}

/// Applies a request to the list.
pub(crate) fn apply(access: &mut Access, request: AccessRequest) -> Applied {
    let refuse = |kind, message| {
        Applied::Answer(Box::new(ClientResponse::error(kind, message)), Bytes::new())
    };
    let changed = match request {
        AccessRequest::List => {
            return list(access, frame::to_postcard(&(access.scopes(), access.expiries())));
        }
        AccessRequest::AddExpiring(token, streams, keys, unix_ms) => {
            let id = token.id;
            let lasting = match keys {
                Some(keys) => AccessRequest::AddWithScram(token, keys),
                None => AccessRequest::AddPublisher(token, streams),
            };
            let applied = apply(access, lasting);
            if matches!(applied, Applied::Keep { changed: true }) {
                access.expire_at(id, unix_ms);
            }
            return applied;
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
            return refuse(ErrorKind::BadInput, message);
        }
        AccessRequest::Add(token) => access.add(token),
        AccessRequest::AddWithScram(token, keys) => access.add_with_scram(token, keys),
        AccessRequest::RevokeToken(id) if !access.knows(id) => {
            let message = format!("there is no token {id:016x}; see `cortado tokens`");
            return refuse(ErrorKind::NotFound, message);
        }
        AccessRequest::Revoke(id) | AccessRequest::RevokeToken(id) => access.revoke(id),
    };
    match changed {
        Ok(changed) => Applied::Keep { changed },
        Err(full) => refuse(ErrorKind::BadInput, full.to_string()),
    }
}

/// The tokens without their hashes.
fn list(access: &Access, tail: Bytes) -> Applied {
    let tokens = access.tokens().map(|token| Token { hash: [0; 32], ..token.clone() });
    Applied::Answer(Box::new(ClientResponse::Access(tokens.collect())), tail)
}

fn are_streams(names: &[String]) -> bool {
    let is_name = |name: &String| (1..=NAME_BYTES).contains(&name.len());
    (1..=Access::STREAMS).contains(&names.len()) && names.iter().all(is_name)
}
