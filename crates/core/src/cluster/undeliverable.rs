//! Messages that a peer can't take, because they are too large or it has refused them twice. The node that
//! waits for the answer gets an error instead.

use cortado_protocol::NodeId;
use cortado_protocol::client::{ClientResponse, ErrorKind};
use cortado_protocol::peer::PeerMessage;

use crate::outbox::Outbox;

/// Returns the answer that this node handles in place of the peer's, if the message was a request.
pub(crate) fn answer_for(
    out: &mut Outbox,
    to: NodeId,
    message: PeerMessage,
    why: &str,
) -> Option<PeerMessage> {
    let failed = |id, what: &str| {
        let response = ClientResponse::error(ErrorKind::BadInput, format!("{what} {why}"));
        PeerMessage::Answer { id, response: Box::new(response) }
    };
    match message {
        PeerMessage::Ask { id, .. } => {
            Some(failed(id, "the request (the plan, or the list of files and headers)"))
        }
        PeerMessage::Work { job, attempt, .. } => {
            let message = format!("the work for one node {why}");
            Some(PeerMessage::WorkFailed { job, attempt, message })
        }
        PeerMessage::Answer { id, .. } => {
            out.send(to, failed(id, "the answer"));
            None
        }
        message => {
            // Entries and outputs have limits of their own, and coverages travel in pages.
            let kind = format!("{message:?}");
            let kind = kind.split([' ', '{']).next().unwrap_or_default();
            tracing::error!(peer = %to, kind, "a message {why}; it is not sent");
            None
        }
    }
}
