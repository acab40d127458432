//! Makes the parts of a local cluster: nodes, and the profile for clients.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use cortado_protocol::rights::Role;
use cortado_transport::Profile;

use super::nodes::{LOOPBACK, NodeConfig};
use super::{Folder, NodeFolder, PortClaim, ports};
use crate::Error;
use crate::authorities::{Authorities, NodeFiles, internal};
use crate::copies;
use crate::generate::Random;
use crate::init::settings::Settings;

/// The name in the certificate of the profile.
pub(crate) const CLIENT_NAME: &str = "local";
/// The names of the zones.
pub(super) const ZONES: RangeInclusive<char> = 'a'..='z';

/// Makes `count` more nodes and adds them to the profile. Their ports are claimed until they have started.
pub(super) fn grow(folder: &Folder, count: u16) -> Result<Vec<PortClaim>, Error> {
    let mut nodes = folder.nodes()?;
    let existing = nodes.len();
    let copies = match nodes.first() {
        Some(node) => copies::settings_in(&node.config.other),
        None => copies::settings(count.into(), folder.wanted.replicas, folder.wanted.min_copies),
    };
    // New nodes expect more members than they are, or they could begin another cluster among themselves.
    let expected_nodes = match existing {
        0 => folder.wanted.expected_nodes,
        _ => u16::try_from(existing.max(count.into()) + 1).unwrap_or(u16::MAX),
    };
    let mut taken: BTreeSet<u16> = nodes.iter().flat_map(NodeFolder::ports).collect();
    taken.extend(
        nodes.iter().flat_map(|node| [node.config.http_port, node.config.pg_port]).flatten(),
    );
    let mut random = Random::new(seed(), "ports");
    let mut claims = Vec::new();
    let first = nodes.last().and_then(number).unwrap_or(0) + 1;
    let zones = ZONES.take(folder.wanted.zones.unwrap_or(0).into()).cycle();
    for index in first..first + count {
        let draw = |bound: u16| random.below(u64::from(bound)) as u16;
        let claim = ports::pick(&taken, draw)
            .ok_or_else(|| Error::unreachable("no free ports found on the loopback interface"))?;
        let port = claim.ports().start;
        let config = NodeConfig {
            cluster: folder.wanted.cluster.clone(),
            node: format!("node-{index}").parse().expect("a valid node name"),
            data: "data".into(),
            bind: LOOPBACK,
            advertise: LOOPBACK,
            gossip_port: port,
            peer_port: port + 1,
            client_port: port + 2,
            http_port: Some(port + 3),
            pg_port: Some(port + 4),
            join: Vec::new(),
            expected_nodes,
            zone: zones.clone().nth(usize::from(index) - 1).map(String::from),
            profile: folder.wanted.timing.profile().into(),
            reviver: folder.wanted.reviver.clone(),
            allow_chaos: folder.wanted.allow_chaos,
            other: copies.clone(),
            tls: NodeFiles::default(),
        };
        claims.push(claim);
        nodes.push(NodeFolder::create(folder.path(), config)?);
    }
    let join: Vec<String> = nodes.iter().map(NodeFolder::gossip_address).collect();
    let authorities = Authorities::load(&folder.authority())?;
    for node in &mut nodes[existing..] {
        node.config.join.clone_from(&join);
        let names = ["localhost".to_owned(), LOOPBACK.to_string()].into();
        authorities.write_node(node.path(), node.name(), &names)?;
        // Written last: a folder with a configuration counts as a node.
        node.save()?;
    }
    for node in nodes[..existing].iter().filter(|node| node.config.expected_nodes == 1) {
        let mut settings = Settings::read(&node.node_dir.config())?;
        settings.set("join", Some(join.clone().into()));
        settings.expect_others(expected_nodes);
        settings.save(&node.node_dir.config())?;
    }
    write_profile(folder, &nodes, &authorities)?;
    Ok(claims)
}

fn number(node: &NodeFolder) -> Option<u16> {
    node.name().as_str().strip_prefix("node-")?.parse().ok()
}

/// Writes the clients' files: addresses, and a certificate if there is none yet.
fn write_profile(
    folder: &Folder,
    nodes: &[NodeFolder],
    authorities: &Authorities,
) -> Result<(), Error> {
    let path = folder.path();
    let addresses = nodes.iter().map(|node| node.client_addr().to_string()).collect();
    let profile = Profile::new(path, &folder.wanted.cluster, addresses);
    if !path.join(&profile.key).is_file() {
        authorities.write_client(&profile, CLIENT_NAME, Role::Admin)?;
    }
    profile.save().map_err(internal)
}

/// A seed that differs at each start of the program.
pub(super) fn seed() -> u64 {
    let now = cortado_sdk::terms::now();
    (now.as_nanos() as u64) ^ (u64::from(std::process::id()) << 32)
}
