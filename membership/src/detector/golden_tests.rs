//! The detector's datagrams have the bytes that the releases sent (`tests/golden`).

use foca::{Header, Member, Message, State};
use golden::{Format, Golden};

use super::packet::{ANYONE, Packet};
use crate::Identity;

/// Over the nodes 1 to 3, each flag is set once.
fn identity(node: u8) -> Identity {
    let ip = match node {
        2 => "2001:db8::2".parse().unwrap(),
        _ => [10, 20, 30, node].into(),
    };
    Identity {
        generation: 1_700_000_000_000 + u64::from(node),
        leaving: node == 1,
        draining: node == 2,
        starting: node == 3,
        id: format!("node-{node}").parse().unwrap(),
        ip,
        gossip_port: 7000,
        peer_port: 7001,
        client_port: 7002,
        http_addr: (node != 3).then_some((ip, 7003).into()),
    }
}

fn packets() -> Vec<Packet> {
    let (third, probe_number) = (identity(3), 200);
    let messages = [
        Message::Ping(probe_number),
        Message::Ack(probe_number),
        Message::PingReq { target: third, probe_number },
        Message::IndirectPing { origin: third, probe_number },
        Message::IndirectAck { target: third, probe_number },
        Message::ForwardedAck { origin: third, probe_number },
        Message::Announce,
        Message::Feed,
        Message::Gossip,
        Message::Broadcast,
        Message::TurnUndead,
    ];
    let packet = |message, updates| {
        let header = Header { src: identity(1), src_incarnation: 300, dst: identity(2), message };
        Packet { header, updates }
    };
    let states = [State::Alive, State::Suspect, State::Down];
    let updates = states.map(|state| Member::new(third, 400, state));
    let mut packets: Vec<_> = messages.map(|message| packet(message, Vec::new())).into();
    packets.push(packet(Message::Gossip, updates.into()));
    packets
}

#[test]
fn datagrams_have_their_released_bytes() {
    let mut golden = Golden::new(Format::Protocol, "detector");
    for packet in packets() {
        let name = golden.examine("Packet", &packet.header.message);
        let name = format!("{name} with {} updates", packet.updates.len());
        golden.examine(&name, &(packet.header.clone(), packet.updates.clone()));
        let bytes = packet.encode().unwrap();
        golden.bytes(&name, &bytes);
        let decoded = Packet::decode(packet.header.src.id, &bytes).unwrap();
        assert_eq!((decoded.header, decoded.updates), (packet.header, packet.updates), "{name}");
    }
    (1..=3).for_each(|node| golden.value("Identity", &identity(node)));
    golden.text("the addressee of an announcement to a seed", ANYONE);
    golden.check();
}
