//! Reads a request, and answers a client whose version does not fit this node's.

use bytes::Bytes;
use cortado_protocol::client::{ClientError, ClientRequest, ClientResponse};
use cortado_protocol::frame::{self, FrameError};
use cortado_protocol::stream::{Publisher, PublisherStatus, StreamRequest, StreamResponse};
use cortado_protocol::version::{OLDEST_CLIENT_PROTOCOL, Protocols};

/// The request in a frame, or the error that answers it. Every released client can read that answer.
///
/// # Errors
/// If no version of the protocol allows the frame.
pub(super) fn read(
    frame: &Bytes,
    speaks: Protocols,
) -> Result<Result<ClientRequest, ClientError>, FrameError> {
    let refuse = |message: String| Ok(Err(ClientError::bad_input(message)));
    let (head, tail) = frame::split(frame)?;
    if tail.is_empty() {
        return refuse(format!(
            "this client is older than the cluster, which speaks protocol {speaks}: update `cortado`, or \
             build the program with the current library"
        ));
    }
    let client: Protocols = frame::first_of_postcard(&tail)?;
    if !client.overlaps(Protocols { oldest: OLDEST_CLIENT_PROTOCOL, ..speaks }) {
        let older = if client.newest < speaks.oldest { "client" } else { "cluster" };
        return refuse(format!(
            "this client speaks protocol {client}, and the node {speaks}: update the {older}"
        ));
    }
    match frame::from_postcard::<ClientRequest>(head) {
        // Such a client would take corrections for new events.
        Ok(ClientRequest::Stream(_, StreamRequest::Events { edge, .. }))
            if edge.is_outbox() && client.newest < 25 =>
        {
            refuse(
                "this client can't read the events of the stream's transactions: update `cortado`"
                    .to_owned(),
            )
        }
        Ok(request) if request.since() <= speaks.newest => Ok(Ok(request)),
        Ok(_) | Err(FrameError::Unknown) => refuse(format!(
            "the node speaks protocol {speaks} and does not know this request: update the cluster"
        )),
        Err(error) => Err(error),
    }
}

/// Whether the client that has sent this frame can't read the parts that this node's streams may have.
pub(super) fn lacks_parts(frame: &Bytes) -> bool {
    let client =
        frame::split(frame).and_then(|(_, tail)| frame::first_of_postcard::<Protocols>(&tail));
    client.is_ok_and(|client| client.newest < 24)
}

/// An answer for such a client, if it needs another one. The client would take the events of unlisted publishers for
/// retired. So a status lists a stand-in for these, and a request for its events says to update if there are parts.
pub(super) fn with_stand_in(answer: &Bytes) -> Option<Bytes> {
    let answer = answer.slice(frame::PREFIX_BYTES..);
    let (head, tail) = frame::split(&answer).ok()?;
    let ClientResponse::Stream(StreamResponse::Status(mut status)) =
        frame::from_postcard(head).ok()?
    else {
        return None;
    };
    let prefix = status.retired.filter(|retired| retired.publishers > 0)?.batches;
    let events = status
        .events
        .received
        .saturating_sub(status.publishers.iter().map(|listed| listed.events).sum());
    let publisher = Publisher { name: "(earlier publishers)".to_owned(), ..Publisher::default() };
    status.publishers.insert(
        0,
        PublisherStatus { publisher, prefix, events, ended: true, ..PublisherStatus::default() },
    );
    Some(frame::encode(&ClientResponse::Stream(StreamResponse::Status(status)), &tail))
}

#[cfg(test)]
mod tests {
    use cortado_protocol::stream::{Retirement, StreamRequest, StreamStatus};
    use cortado_protocol::view::ViewRequest;
    use cortado_protocol::{JobId, PROTOCOL_VERSION};

    use super::*;

    fn answer(frame: &Bytes, speaks: Protocols) -> Result<ClientRequest, ClientError> {
        read(&frame.slice(frame::PREFIX_BYTES..), speaks).unwrap()
    }

    #[test]
    fn a_client_without_versions_or_with_others_is_told_which_side_to_update() {
        let request = ClientRequest::Cluster;
        assert_eq!(answer(&request.encode(), Protocols::ALL), Ok(request.clone()));
        let released =
            frame::encode(&request, &frame::to_postcard(&Protocols { oldest: 22, newest: 23 }));
        assert_eq!(answer(&released, Protocols::ALL), Ok(request.clone()));
        let message = answer(&frame::encode(&request, b""), Protocols::ALL).unwrap_err().message;
        assert!(message.contains("update `cortado`"), "{message}");
        for (version, older) in
            [(OLDEST_CLIENT_PROTOCOL - 1, "client"), (PROTOCOL_VERSION + 1, "cluster")]
        {
            let tail = frame::to_postcard(&Protocols { oldest: version, newest: version });
            let message =
                answer(&frame::encode(&request, &tail), Protocols::ALL).unwrap_err().message;
            let both = format!("protocol {version}, and the node {}", Protocols::ALL);
            assert!(message.ends_with(&format!("{both}: update the {older}")), "{message}");
        }
    }

    #[test]
    fn a_client_without_parts_sees_a_stand_in_for_unlisted_publishers() {
        let old = frame::encode(
            &ClientRequest::Cluster,
            &frame::to_postcard(&Protocols { oldest: 22, newest: 23 }),
        );
        let lacks = |frame: Bytes| lacks_parts(&frame.slice(frame::PREFIX_BYTES..));
        assert!(lacks(old) && !lacks(ClientRequest::Cluster.encode()));
        let shown = |publishers| {
            let retired = Some(Retirement {
                before_ms: 0,
                counted: 0,
                publishers,
                batches: 5,
                known_below: 1,
            });
            let status = StreamResponse::Status(Box::new(StreamStatus {
                retired,
                ..StreamStatus::default()
            }));
            with_stand_in(&frame::encode(&ClientResponse::Stream(status), b""))
        };
        assert_eq!(shown(0), None);
        assert!(String::from_utf8_lossy(&shown(2).unwrap()).contains("(earlier publishers)"));
    }

    #[test]
    fn an_unknown_request_gets_an_answer() {
        let unknown = frame::encode(&1_000_u32, &frame::to_postcard(&Protocols::ALL));
        let newer =
            ClientRequest::Stream(JobId(1), StreamRequest::View(ViewRequest::Gaps)).encode();
        for (frame, speaks) in [(unknown, Protocols::ALL), (newer, Protocols::up_to(24))] {
            let message = answer(&frame, speaks).unwrap_err().message;
            assert!(message.contains("does not know this request"), "{message}");
        }
    }
}
