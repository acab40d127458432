//! The address at which other nodes reach this host, if the configuration names none: the address of
//! the host's own name, as containers have it.
//!
//! Debian's /etc/hosts gives that name the loopback address 127.0.1.1. Then it is the address from which
//! this host sends to the nodes in `join`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket};

/// Why the host's own name gives no address.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OwnName {
    #[error("this host's name, {0}, can't be looked up: {1}")]
    Unknown(String, std::io::Error),
    #[error("this host's name, {0}, stands for a loopback address")]
    Loopback(String),
    #[error("this host's name, {0}, stands for {1}, which is not an address of this host")]
    Elsewhere(String, IpAddr),
}

/// The addresses of this host for other nodes, of the same family as `bind`. May block.
pub(crate) fn own_addresses(bind: IpAddr, join: &[String]) -> Result<Vec<IpAddr>, OwnName> {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let name = name.trim();
    let found = (name, 0).to_socket_addrs().map_err(|why| OwnName::Unknown(name.into(), why))?;
    let found = found.map(|address| address.ip()).filter(|ip| ip.is_ipv4() == bind.is_ipv4());
    usable(name, found).or_else(|why| {
        let way_out = matches!(why, OwnName::Loopback(_)).then(|| way_out(bind, join));
        way_out.flatten().map(|ip| vec![ip]).ok_or(why)
    })
}

/// The address from which this host sends to the first of these nodes that is another host.
fn way_out(bind: IpAddr, join: &[String]) -> Option<IpAddr> {
    let seeds = join.iter().filter_map(|seed| seed.to_socket_addrs().ok()).flatten();
    let seeds = seeds.filter(|seed| seed.is_ipv4() == bind.is_ipv4());
    seeds.filter_map(source_towards).find(|ip| !ip.is_loopback())
}

/// The address from which this host sends to another one. Connecting a datagram socket chooses a route
/// and sends nothing.
fn source_towards(to: SocketAddr) -> Option<IpAddr> {
    let any: IpAddr =
        if to.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect(to).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

/// Whether an address belongs to this host: only datagrams to such an address are sent from the same
/// address. (Binding to the address is no test: it always succeeds where `net.ipv4.ip_nonlocal_bind` is
/// set.)
fn is_of_this_host(ip: IpAddr) -> bool {
    source_towards(SocketAddr::new(ip, 9)) == Some(ip)
}

/// The addresses among `found` at which other nodes can reach this machine.
fn usable(name: &str, found: impl Iterator<Item = IpAddr>) -> Result<Vec<IpAddr>, OwnName> {
    let found: Vec<_> = found.filter(|ip| !ip.is_loopback()).collect();
    let Some(first) = found.first().copied() else {
        return Err(OwnName::Loopback(name.to_owned()));
    };
    let here: Vec<_> = found.into_iter().filter(|ip| is_of_this_host(*ip)).collect();
    if here.is_empty() { Err(OwnName::Elsewhere(name.to_owned(), first)) } else { Ok(here) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_address_of_this_host_is_advertised() {
        let ips =
            |list: &[&str]| list.iter().map(|ip| ip.parse().unwrap()).collect::<Vec<IpAddr>>();
        // Addresses for documentation (RFC 5737), which no host has.
        let elsewhere =
            usable("h", ips(&["127.0.1.1", "198.51.100.1", "198.51.100.2"]).into_iter());
        assert!(
            elsewhere.unwrap_err().to_string().contains("198.51.100.1, which is not an address")
        );
        assert!(
            is_of_this_host(Ipv4Addr::LOCALHOST.into())
                && !is_of_this_host("198.51.100.1".parse().unwrap())
        );
        let alone = usable("h", ips(&["127.0.1.1"]).into_iter());
        assert!(matches!(alone, Err(OwnName::Loopback(_))));
    }

    #[test]
    fn a_host_whose_name_is_loopback_has_the_address_from_which_it_sends_to_others() {
        let any = Ipv4Addr::UNSPECIFIED.into();
        assert_eq!(way_out(any, &["127.0.1.1:7400".into(), "[::1]:7400".into()]), None);
        // Nothing is sent there. A machine without a network has no way out.
        let there = "198.51.100.1:7400";
        let expected = source_towards(there.parse().unwrap());
        assert!(expected.is_none_or(|ip| !ip.is_loopback()));
        assert_eq!(way_out(any, &["127.0.1.1:7400".into(), there.into()]), expected);
    }
}
