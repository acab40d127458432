//! The version of the protocol. Nodes and clients speak exactly one, that of their release.
//!
//! Nodes of two releases never connect, because the version is a part of their ALPNs. A client of any release
//! connects, so that it can be told what to update. Two things therefore never change: the tail of a request
//! ([`request_tail`]), and the bytes of [`ClientResponse::Error`](crate::client::ClientResponse::Error).

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::copies::Copies;
use crate::frame;

/// The version of the protocol that this program speaks. Each release has its own.
pub const PROTOCOL_VERSION: u32 = 26;

/// The tail of every request: the oldest and the newest version that the client speaks.
#[must_use]
pub fn request_tail() -> Bytes {
    frame::to_postcard(&(PROTOCOL_VERSION, PROTOCOL_VERSION))
}

/// Checks that a request with this tail comes from a client of this release.
///
/// # Errors
/// Which side to update.
pub fn check_client(tail: &[u8]) -> Result<(), String> {
    let (_, version): (u32, u32) = frame::first_of_postcard(tail).unwrap_or_default();
    let advice = match version {
        PROTOCOL_VERSION => return Ok(()),
        ..PROTOCOL_VERSION => "update `cortado`, or build the program with that library",
        _ => "update the cluster, or use the client of its release",
    };
    Err(format!(
        "the cluster runs release {} (protocol {PROTOCOL_VERSION}), and this client is of another one: {advice}",
        env!("CARGO_PKG_VERSION")
    ))
}

/// What a node has to agree on with the other members: the tail of its [`crate::peer::Hello`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terms {
    /// Version and revision of the node's program, for people.
    pub program: String,
    /// The copies that the cluster has first kept, by its configuration.
    pub copies: Copies,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::{ClientError, ClientResponse};
    use crate::{ALPN_GOSSIP, ALPN_PEER};

    #[test]
    fn a_client_of_another_release_is_told_which_side_to_update() {
        assert_eq!(check_client(&request_tail()), Ok(()));
        for (tail, advice) in [
            (&[][..], "update `cortado`"),
            (&[24, 25], "update `cortado`"),
            (&[100, 100], "update the cluster"),
        ] {
            let message = check_client(tail).unwrap_err();
            assert!(message.contains(advice), "{message}");
        }
    }

    #[test]
    fn clients_of_all_releases_read_a_refusal() {
        let refusal = ClientResponse::Error(ClientError::bad_input("no"));
        assert_eq!(frame::to_postcard(&refusal)[..], [9, 0, 2, b'n', b'o']);
    }

    #[test]
    fn nodes_of_other_releases_have_other_alpns() {
        for alpn in [ALPN_PEER, ALPN_GOSSIP] {
            assert!(alpn.ends_with(format!("/{PROTOCOL_VERSION}").as_bytes()));
        }
    }
}
