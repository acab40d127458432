//! Finds ports that are free for UDP and TCP. They are below the range of the system for outgoing sockets, so that no
//! other program takes a node's port while the node is down.
//!
//! Two clusters may be made at the same time, so ports that were found are claimed until their node has them:
//! each is bound for the protocol that the node does not use on it.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::ops::Range;

/// The range of the search.
pub(super) const RANGE: Range<u16> = 10_000..32_000;
/// UDP ports of one node: gossip, peer, client.
const UDP: u16 = 3;
/// With its TCP ports behind them: HTTP, PostgreSQL.
const ALL: u16 = UDP + 2;
/// Attempts before the search fails.
const ATTEMPTS: usize = 1_000;

/// The ports of a node, which no new cluster takes as long as this value lives.
pub struct PortClaim {
    first: u16,
    tcp: Vec<TcpListener>,
    udp: Vec<UdpSocket>,
}

impl PortClaim {
    /// Claims the ports from this one on, unless another process has claimed them. Their node may use
    /// them already.
    pub(super) fn new(first: u16) -> Self {
        let http = first + UDP;
        let tcp = (first..http).filter_map(|port| TcpListener::bind(at(port)).ok()).collect();
        Self {
            first,
            tcp,
            udp: (http..first + ALL).filter_map(|port| UdpSocket::bind(at(port)).ok()).collect(),
        }
    }

    /// Whether no other process has the ports. Claimed ones are not tried, because their node may be about to
    /// bind them.
    fn is_free(&self) -> bool {
        let http = self.first + UDP;
        let is_whole = self.tcp.len() + self.udp.len() == usize::from(ALL);
        is_whole
            && (self.first..http).all(|port| UdpSocket::bind(at(port)).is_ok())
            && (http..self.ports().end).all(|port| TcpListener::bind(at(port)).is_ok())
    }

    /// The ports: gossip, peer, client, HTTP, PostgreSQL.
    pub(super) fn ports(&self) -> Range<u16> {
        self.first..self.first + ALL
    }
}

fn at(port: u16) -> (Ipv4Addr, u16) {
    (Ipv4Addr::LOCALHOST, port)
}

/// Picks free ports for a node that are not in `taken`. `random` returns numbers below its argument.
pub(super) fn pick(taken: &BTreeSet<u16>, mut random: impl FnMut(u16) -> u16) -> Option<PortClaim> {
    let bases = RANGE.end - RANGE.start - ALL;
    (0..ATTEMPTS).find_map(|_| {
        let first = RANGE.start + random(bases);
        let is_taken = (first..first + ALL).any(|port| taken.contains(&port));
        if is_taken { None } else { Some(PortClaim::new(first)).filter(PortClaim::is_free) }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Tries all bases one after the other.
    fn ascending() -> impl FnMut(u16) -> u16 {
        let mut next = 0;
        move |bound| {
            next += 1;
            (next - 1) % bound
        }
    }

    #[test]
    fn a_port_in_use_is_passed_over() {
        // This test binds a port itself, so it is taken whatever other programs do.
        let bind = |port: u16| UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).ok();
        let (port, _held) =
            (RANGE.start + 1..RANGE.end).find_map(|port| Some((port, bind(port)?))).unwrap();
        let mut next = port - 1 - RANGE.start;
        let found = pick(&BTreeSet::new(), |bound| {
            next += 1;
            (next - 1) % bound
        });
        assert!(!found.unwrap().ports().contains(&port));
    }

    #[test]
    fn a_claimed_port_is_skipped_although_no_process_listens() {
        let free = pick(&BTreeSet::new(), ascending()).unwrap().ports();
        let other = pick(&BTreeSet::from([free.end - 1]), ascending()).unwrap().ports();
        assert!(!other.contains(&(free.end - 1)));
        assert!(other.start >= RANGE.start && other.end <= RANGE.end);
        assert!(pick(&RANGE.collect(), ascending()).is_none());
    }

    /// While a node is down, or has not bound its ports yet, other clusters do not choose them, and the node
    /// can bind them.
    #[test]
    fn claimed_ports_are_free_for_their_node_alone() {
        // Far from the ports that other tests bind without a claim.
        let mut next = (RANGE.end - RANGE.start) / 2;
        let claim = pick(&BTreeSet::new(), |_| {
            next += 1;
            next
        });
        let claim = claim.unwrap();
        let [gossip, peer, client, http, postgres] = claim.ports().collect::<Vec<_>>()[..] else {
            panic!("five ports")
        };
        let is_passed_over =
            || (gossip + 1 - ALL..=postgres).all(|first| !PortClaim::new(first).is_free());
        assert!(is_passed_over());
        let node = (
            [gossip, peer, client].map(|port| UdpSocket::bind(at(port)).unwrap()),
            [http, postgres].map(|port| TcpListener::bind(at(port)).unwrap()),
        );
        drop(claim);
        let _again = PortClaim::new(gossip);
        drop(node);
        assert!(is_passed_over());
    }
}
