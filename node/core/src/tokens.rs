//! An admin's requests about tokens and revocations. The router calls it.

use cortado_protocol::access::{Access, AccessRequest, Token};
use cortado_protocol::client::{ClientResponse, ErrorKind};

/// What a request has led to.
pub(crate) enum Applied {
    /// The client gets this answer at once.
    Answer(Box<ClientResponse>),
    /// The client waits until enough members have the list. If nothing has `changed`, it may have repeated
    /// a request whose answer it did not receive.
    Keep { changed: bool },
}

/// Applies a request to the list.
pub(crate) fn apply(access: &mut Access, request: AccessRequest) -> Applied {
    let refuse = |kind, message| Applied::Answer(Box::new(ClientResponse::error(kind, message)));
    let changed = match request {
        AccessRequest::List => {
            let secret = |token: &Token| Token { hash: [0; 32], ..token.clone() };
            let tokens = access.tokens().map(secret).collect();
            return Applied::Answer(Box::new(ClientResponse::Access(tokens)));
        }
        AccessRequest::Add(token) => access.add(token),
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
