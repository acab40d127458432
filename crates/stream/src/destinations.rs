//! Where webhooks may go. A node sends from within its network, so a plan must not be able to aim it at the
//! services there. The rule is checked for each address that a host resolves to, when a connection is made.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::str::FromStr;

use ipnet::IpNet;
use serde::Deserialize;

/// The operator's list of destinations. Without a list, every public address is allowed.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(transparent)]
pub struct Destinations(Option<Vec<Destination>>);

/// An entry of the list, for one port or for all.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "String")]
pub struct Destination {
    place: Place,
    port: Option<u16>,
}

#[derive(Clone, Debug)]
enum Place {
    /// These addresses, for every plan, even if they are not public.
    Network(IpNet),
    /// The host with this name.
    Host(String),
    /// The hosts whose names end with this text, which begins with a dot.
    Below(String),
}

/// A text that is no entry of the list.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "'{0}' is no destination: expected hooks.example.com, *.example.com, 10.1.2.3:8080 or 10.0.0.0/8"
)]
pub struct InvalidDestination(String);

/// Why a webhook may not go to a host. The text says who can allow it, and does not name the host's address:
/// `host` is as the webhook names it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the fields")]
pub enum Forbidden {
    /// The address is not public, and no admin has named it.
    #[error(
        "{host} is a loopback, private or link-local address, which only an admin's plan may name; an operator can list \
         its network in webhook_allow"
    )]
    NotPublic { host: String },
    /// The operator's list lacks it.
    #[error("{host}:{port} is not in webhook_allow of the nodes: ask their operator")]
    NotListed { host: String, port: u16 },
}

impl FromStr for Destination {
    type Err = InvalidDestination;

    fn from_str(text: &str) -> Result<Self, InvalidDestination> {
        let network = |network: IpNet, port| Ok(Self { place: Place::Network(network), port });
        if let Ok(address) = text.parse::<SocketAddr>() {
            return network(address.ip().into(), Some(address.port()));
        }
        if let Ok(parsed) = text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)) {
            return network(parsed, None);
        }
        let with_port =
            text.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
        let (host, port) = with_port.map_or((text, None), |(host, port)| (host, Some(port)));
        let name = normal(host.strip_prefix("*.").unwrap_or(host));
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        if name.is_empty() || !name.bytes().all(is_plain) {
            return Err(InvalidDestination(text.to_owned()));
        }
        let place = if host.starts_with('*') {
            Place::Below(format!(".{name}"))
        } else {
            Place::Host(name)
        };
        Ok(Self { place, port })
    }
}

impl TryFrom<String> for Destination {
    type Error = InvalidDestination;

    fn try_from(text: String) -> Result<Self, InvalidDestination> {
        text.parse()
    }
}

impl Destinations {
    /// Only these destinations.
    #[must_use]
    pub fn only(allowed: Vec<Destination>) -> Self {
        Self(Some(allowed))
    }

    /// Checks an address that the host of a webhook has resolved to. `is_admins` says whether an admin has
    /// started the stream.
    ///
    /// # Errors
    /// If the webhook may not go there.
    pub fn check(&self, host: &str, address: SocketAddr, is_admins: bool) -> Result<(), Forbidden> {
        let ip = address.ip().to_canonical();
        let mut places = self.places(address.port());
        if places.any(|place| matches!(place, Place::Network(network) if network.contains(&ip))) {
            return Ok(());
        }
        self.check_name(host, address.port())?;
        if is_admins || is_public(ip) {
            return Ok(());
        }
        Err(Forbidden::NotPublic { host: host.to_owned() })
    }

    /// Checks a host as far as that is possible without resolving its name.
    ///
    /// # Errors
    /// Like [`Destinations::check`].
    pub fn check_unresolved(
        &self,
        host: &str,
        port: u16,
        is_admins: bool,
    ) -> Result<(), Forbidden> {
        let has_networks = self.places(port).any(|place| matches!(place, Place::Network(_)));
        match host.parse::<IpAddr>() {
            Ok(ip) => self.check(host, (ip, port).into(), is_admins),
            Err(_) if has_networks => Ok(()),
            Err(_) if normal(host) == "localhost" => {
                self.check(host, (Ipv4Addr::LOCALHOST, port).into(), is_admins)
            }
            Err(_) => self.check_name(host, port),
        }
    }

    /// Checks that the list names a host, if there is a list.
    fn check_name(&self, host: &str, port: u16) -> Result<(), Forbidden> {
        let name = normal(host);
        let names = |place: &Place| match place {
            Place::Host(allowed) => name == *allowed,
            Place::Below(end) => name.ends_with(end),
            Place::Network(_) => false,
        };
        if self.0.is_none() || self.places(port).any(names) {
            return Ok(());
        }
        Err(Forbidden::NotListed { host: host.to_owned(), port })
    }

    fn places(&self, port: u16) -> impl Iterator<Item = &Place> {
        let has_port = move |allowed: &&Destination| allowed.port.is_none_or(|only| only == port);
        self.0.iter().flatten().filter(has_port).map(|allowed| &allowed.place)
    }
}

fn normal(host: &str) -> String {
    host.trim_end_matches('.').to_ascii_lowercase()
}

/// Whether an address is reachable on the internet, by IANA's registries of special addresses (RFC 6890).
fn is_public(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => is_public_v4(ip),
        IpAddr::V6(ip) => is_public_v6(ip),
    }
}

fn is_public_v4(ip: Ipv4Addr) -> bool {
    let is_special = matches!(
        ip.octets(),
        // This network; shared address space; protocol assignments; benchmarks; multicast and reserved.
        [0, ..] | [100, 64..=127, ..] | [192, 0, 0, _] | [198, 18..=19, ..] | [224..=255, ..]
    );
    !(is_special || ip.is_loopback() || ip.is_private() || ip.is_link_local())
}

fn is_public_v6(ip: Ipv6Addr) -> bool {
    let v4 = |high: u16, low: u16| is_public_v4((u32::from(high) << 16 | u32::from(low)).into());
    match ip.segments() {
        // NAT64 and 6to4 lead to the IPv4 address within.
        [0x64, 0xff9b, 0, 0, 0, 0, high, low] | [0x2002, high, low, ..] => v4(high, low),
        // Teredo and other protocol assignments.
        [0x2001, 0..0x200, ..] => false,
        [first, ..] => (0x2000..0x4000).contains(&first),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allows(list: &Destinations, host: &str, address: &str, is_admins: bool) -> bool {
        list.check(host, address.parse().unwrap(), is_admins).is_ok()
    }

    #[test]
    fn without_a_list_only_an_admin_may_name_an_address_that_is_not_public() {
        let all = Destinations::default();
        let inner = [
            "127.0.0.1",
            "0.0.0.0",
            "10.1.2.3",
            "172.16.0.1",
            "192.168.1.1",
            "169.254.0.9",
            "100.64.0.1",
            "255.255.255.255",
            "[::1]",
            "[::]",
            "[fe80::1]",
            "[fd00::1]",
            "[::ffff:127.0.0.1]",
            "[64:ff9b::a00:1]",
            "[2002:a00:1::]",
        ];
        for ip in inner {
            let address = format!("{ip}:80");
            assert!(!allows(&all, "hooks.example", &address, false), "{ip}");
            assert!(allows(&all, "hooks.example", &address, true), "{ip}");
        }
        for address in ["203.0.113.7:443", "[2001:db8::1]:443", "[::ffff:203.0.113.7]:443"] {
            assert!(allows(&all, "hooks.example", address, false), "{address}");
        }
        assert!(all.check_unresolved("LocalHost.", 80, false).is_err());
        assert!(all.check_unresolved("hooks.example", 80, false).is_ok());
    }

    #[test]
    fn a_list_binds_everybody_and_a_listed_name_does_not_open_the_network() {
        let entries = ["hooks.example:443", "*.shop.example", "10.2.0.0/16", "127.0.0.1:9000"];
        let list = Destinations::only(entries.map(|entry| entry.parse().unwrap()).into());
        for (host, address, by_client, by_admin) in [
            ("Hooks.Example.", "203.0.113.7:443", true, true),
            ("hooks.example", "203.0.113.7:80", false, false),
            ("hooks.example", "10.9.0.1:443", false, true),
            ("a.shop.example", "203.0.113.7:80", true, true),
            ("myshop.example", "203.0.113.7:80", false, false),
            ("any.example", "10.2.3.4:80", true, true),
            ("localhost", "127.0.0.1:9000", true, true),
            ("localhost", "127.0.0.1:9001", false, false),
        ] {
            assert_eq!(allows(&list, host, address, false), by_client, "{host} {address}");
            assert_eq!(allows(&list, host, address, true), by_admin, "{host} {address}");
        }
        assert!(!allows(&Destinations::only(Vec::new()), "a.example", "203.0.113.7:80", true));
        assert!("https://hooks.example/x".parse::<Destination>().is_err());
    }
}
