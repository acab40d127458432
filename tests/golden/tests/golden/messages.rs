//! The frames between nodes, and between clients and nodes.

use cortado_protocol::backup::{Extent, Heritage, Image};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::frame::{self, PREFIX_BYTES};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::peer::{Hello, LinkFrame, PeerMessage};
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::stream::StreamHeader;
use cortado_protocol::topology::{MemberMap, Tolerance};
use cortado_protocol::version::{Protocols, Terms, Versions};
use cortado_protocol::{
    ALPN_CLIENT, ALPN_GOSSIP, ALPN_PEER, Coverage, Edge, LogId, PROTOCOL_VERSION, SlotSet,
};
use golden::{Format, Golden};

use crate::values::{node, spec};

#[test]
fn the_newest_version_of_the_protocol_is_the_one_that_nodes_speak() {
    let advice = "add a row to tests/golden/src/version.rs";
    assert_eq!(Format::Protocol.numbers().last(), Some(PROTOCOL_VERSION), "{advice}");
}

#[test]
fn every_message_has_its_released_bytes() {
    let mut golden = Golden::new(Format::Protocol, "messages");
    framing(&mut golden);
    of_peers(&mut golden);
    of_clients(&mut golden);
    tails(&mut golden);
    golden.check();
}

fn framing(golden: &mut Golden) {
    for alpn in [ALPN_PEER, ALPN_GOSSIP, ALPN_CLIENT] {
        golden.text("ALPN", alpn.escape_ascii());
    }
    let head = LinkFrame::Message { seq: 300, message: PeerMessage::Moved };
    let bytes = frame::encode(&head, b"tail");
    golden.bytes("frame with a tail", &bytes);
    assert_eq!(frame::decode(&bytes.slice(PREFIX_BYTES..)), Ok((head, "tail".into())));
}

fn of_peers(golden: &mut Golden) {
    let (cluster, log) = ("prod".to_owned(), LogId(0x0102_0304_0506_0708_090a_0b0c_0d0e_0f10));
    golden.value("Hello", &Hello { version: 22, cluster, node: node(), boot: 3, log, seq: 4 });
    let protocols = Protocols { oldest: 22, newest: 23 };
    let terms = Terms { program: "1.2".to_owned(), protocols, replicas: 3, min_copies: 2 };
    golden.value("Protocols", &protocols);
    golden.value("Terms", &terms);
    let versions = Versions { in_force: Some(23), members: vec![(node(), terms)] };
    golden.value("Versions", &versions);
    golden.value("Versions and revoked certificates", &(versions, vec![5_u64]));
    golden.value("LinkFrame", &LinkFrame::Message { seq: 300, message: PeerMessage::Ping });
    golden.value("LinkFrame", &LinkFrame::Ack { next: 9 });
    for (message, _) in hostile::messages() {
        // These two wrap every request and response, which have their own samples.
        if !matches!(message, PeerMessage::Ask { .. } | PeerMessage::Answer { .. }) {
            golden.value("PeerMessage", &message);
        }
    }
    for role in [Role::Client, Role::Reader, Role::Admin, Role::Publisher] {
        let (caller, request) = (Caller::new("alice", role), Box::new(ClientRequest::Ring));
        golden.value("PeerMessage", &PeerMessage::Ask { id: 7, caller, request });
    }
    let response = Box::new(ClientResponse::Accepted);
    golden.value("PeerMessage", &PeerMessage::Answer { id: 7, response });
}

/// The specification of the hostile samples holds a shipped plan, which may be edited.
fn of_clients(golden: &mut Golden) {
    for request in hostile::requests() {
        match request {
            ClientRequest::Submit(_) => {
                golden.value("ClientRequest", &ClientRequest::Submit(spec()));
            }
            ClientRequest::SubmitUnder(rules, _) => {
                golden.value("ClientRequest", &ClientRequest::SubmitUnder(rules, spec()));
            }
            request => golden.value("ClientRequest", &request),
        }
    }
    for response in hostile::responses() {
        match response {
            ClientResponse::Spec(_) => {
                golden.value("ClientResponse", &ClientResponse::Spec(spec()));
            }
            response => golden.value("ClientResponse", &response),
        }
    }
    let of_rows = BatchHeader {
        table: 1,
        number: 2,
        file: 3,
        offset: 4,
        first_line: 5,
        content: 6,
        trace: 7,
        stream: None,
    };
    let stream = StreamHeader {
        publisher: "p".to_owned(),
        generation: 2,
        schema_set: 3,
        low_watermark_ms: -4,
        sent_at_ms: 5,
        last: true,
    };
    golden.value("BatchHeader of rows", &of_rows);
    golden.value("BatchHeader of events", &BatchHeader::of_events(stream, 6, 7, 8));
    hostile::replies().iter().for_each(|reply| golden.value("BatchReply", reply));
}

fn tails(golden: &mut Golden) {
    let (map, zones) =
        (MemberMap::default(), [(node(), "a".to_owned().try_into().expect("a name"))].into());
    let extent =
        Extent { edge: Edge(1), numbers: Coverage::range(2, 3), slots: SlotSet::META, check: 4 };
    golden.value(
        "Tolerance",
        &Tolerance { losses: 2, survives_zone: true, map, zones, away: vec![node()] },
    );
    golden.value(
        "Image",
        &Image { cut: "cut".into(), extents: vec![extent], heritage: Heritage::default() },
    );
}
