//! Recognizes the requests that open publishers.

use cortado_protocol::Edge;
use cortado_protocol::client::ClientRequest;
use cortado_protocol::stream::StreamRequest::Open;

pub(crate) fn opened_by(request: &ClientRequest) -> Option<Edge> {
    match request {
        ClientRequest::Stream(_, Open(publisher)) => Some(publisher.edge()),
        _ => None,
    }
}
