//! Moves a stopped cluster to free ports, as an operator does who brings its folder to another machine.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::ops::Range;
use std::path::PathBuf;

use cortado_client::local::NodeFolder;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

/// The ports that `cortado local up` chooses from. The system gives them to no outgoing socket.
const RANGE: Range<u16> = 10_000..32_000;
/// Ports that are tried before the search fails.
const ATTEMPTS: usize = 1_000;

/// A free port. It stays bound for the protocol that the node does not use on it, which keeps other
/// clusters away, like [`cortado_client::local::PortClaim`].
pub(super) enum Claim {
    /// The node uses the port for UDP.
    Udp(#[expect(dead_code, reason = "held for its port")] TcpListener),
    /// The node uses the port for TCP.
    Tcp(#[expect(dead_code, reason = "held for its port")] UdpSocket),
}

impl Claim {
    fn take(port: u16, for_tcp: bool) -> Option<Self> {
        let address = (Ipv4Addr::LOCALHOST, port);
        // The claim comes first: the probe must not take a port from a node that is about to bind it.
        if for_tcp {
            let claim = Self::Tcp(UdpSocket::bind(address).ok()?);
            TcpListener::bind(address).is_ok().then_some(claim)
        } else {
            let claim = Self::Udp(TcpListener::bind(address).ok()?);
            UdpSocket::bind(address).is_ok().then_some(claim)
        }
    }
}

/// Replaces each port of the nodes with a free one, in their configurations and in these profiles.
pub(super) fn move_to_free(nodes: &[NodeFolder], profiles: &[PathBuf]) -> Vec<Claim> {
    let udp = nodes.iter().flat_map(NodeFolder::ports).map(|port| (port, false));
    let tcp = nodes.iter().flat_map(|node| [node.http_addr(), node.pg_addr()]).flatten();
    let tcp = tcp.map(|address| (address.port(), true));
    let old: BTreeMap<u16, bool> = udp.chain(tcp).collect();
    let (mut moves, mut claims) = (BTreeMap::new(), Vec::new());
    let mut random = StdRng::seed_from_u64(std::process::id().into());
    for (port, for_tcp) in &old {
        // Nodes remember the old ports, so no copy of the cluster may listen there.
        let ports = (0..ATTEMPTS).map(|_| random.random_range(RANGE));
        let mut ports = ports.filter(|new| !old.contains_key(new));
        let found = ports.find_map(|new| Some((new, Claim::take(new, *for_tcp)?)));
        let (new, claim) = found.expect("the loopback interface has a free port");
        moves.insert(*port, new);
        claims.push(claim);
    }
    let configurations = nodes.iter().map(|node| node.path().join("node.toml"));
    for file in configurations.chain(profiles.iter().map(|folder| folder.join("profile.toml"))) {
        let text = std::fs::read_to_string(&file).expect("the file can be read");
        std::fs::write(&file, with_ports(&text, &moves)).expect("the file can be written");
    }
    claims
}

/// Replaces the ports in a TOML text: the values of keys that end in `_port`, and those of addresses.
fn with_ports(text: &str, moves: &BTreeMap<u16, u16>) -> String {
    ["_port = ", "127.0.0.1:"].iter().fold(text.to_owned(), |text, before| {
        let mut parts = text.split(before);
        let mut moved = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let rest = part.trim_start_matches(|character: char| character.is_ascii_digit());
            let port: u16 = part[..part.len() - rest.len()].parse().expect("a port follows");
            moved.push_str(&format!("{before}{}{rest}", moves[&port]));
        }
        moved
    })
}
