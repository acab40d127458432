//! Makes the files of one more node for a cluster that `cortado init` has made.
//!
//! The new node copies the settings of an existing one, since some settings must be equal on all nodes. Its seeds
//! are that node's seeds, the cluster's first nodes, and it expects one member more than it has seeds. So new nodes
//! meet each other only through the cluster, and can't start one of their own.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use cortado_protocol::NodeId;
use cortado_transport::Profile;
use toml::{Table, Value};

use super::folder::{CLIENT_PORT, CONFIG, check_empty, node_folders, write_node};
use super::host::{Host, check_different};
use super::settings::Settings;
use crate::Error;
use crate::authorities::{Authorities, NodeFiles, internal};

/// A node to add.
#[derive(Clone, Debug)]
pub(crate) struct NewNode {
    /// Its name.
    pub(crate) name: NodeId,
    /// The name or address of its host, as the other nodes reach it.
    pub(crate) host: String,
    /// The address at which clients reach it, if that is not its host.
    pub(crate) published: Option<SocketAddr>,
    /// The address at which browsers reach it, if that is not its host.
    pub(crate) published_http: Option<SocketAddr>,
    /// The configuration whose settings it copies. `None` takes the first one in the cluster's folder.
    pub(crate) like: Option<PathBuf>,
}

/// Writes the certificate and the configuration of a node into `out`, and adds the node to the profile in `dir`.
/// A lone node's configuration in `dir` is changed to wait for the new one.
/// Returns the node's seeds, of which one must run at its first start.
///
/// # Errors
/// [`Error::BadInput`] if `dir` has no authority or no configuration to copy, if another node has the name or the
/// address, or if `out` is not empty; [`Error::Io`] if a file can't be written.
pub(crate) fn add_node(dir: &Path, node: &NewNode, out: &Path) -> Result<Vec<String>, Error> {
    let authorities = Authorities::of_cluster(dir)?;
    let profile = Profile::load(dir).map_err(internal)?;
    let host = Host::parse(&node.host)?;
    check_different(std::slice::from_ref(&host))?;
    let others = configurations(dir)?;
    check_unused(&others, node.name, &host)?;
    let like = match (&node.like, others.into_iter().next()) {
        (Some(file), _) => Configuration::read(file)?,
        (None, Some(first)) => first,
        (None, None) => {
            return Err(Error::bad_input(format!(
                "{} holds no node's {CONFIG}, whose settings the new node would copy: fetch one from a host, and \
                 name it with --like",
                dir.display()
            )));
        }
    };
    let seeds = like.seeds(&profile.cluster)?;
    let settings = like.for_node(node, &host, &seeds, &profile)?;

    check_empty(out)?;
    write_node(out, node.name, &authorities, &settings.to_string())?;
    let port = settings.get("client_port").and_then(Value::as_integer);
    let port = port.and_then(|port| port.try_into().ok()).unwrap_or(CLIENT_PORT);
    for file in lone_configurations(dir)? {
        let mut first = Settings::read(&file)?;
        first.expect_others(like.expected_by_next(&seeds));
        first.save(&file)?;
    }
    list_node(profile, node, host.with_port(port))?;
    Ok(seeds)
}

/// The files in `dir` of nodes that were made for a cluster of their own. [`add_node`] changes them.
pub(crate) fn lone_configurations(dir: &Path) -> Result<Vec<PathBuf>, Error> {
    let lone = configurations(dir)?.into_iter().filter(|other| other.settings.is_lone());
    Ok(lone.map(|other| other.file).collect())
}

/// Adds a node to the profile.
fn list_node(mut profile: Profile, node: &NewNode, own: String) -> Result<(), Error> {
    let address = node.published.map_or(own, |published| published.to_string());
    if !profile.addresses.contains(&address) {
        profile.addresses.push(address);
    }
    match node.published {
        Some(published) => profile.published.insert(node.name, published),
        None => profile.published.remove(&node.name),
    };
    profile.save().map_err(internal)
}

/// The configurations in the folders of `dir`, ordered by name.
fn configurations(dir: &Path) -> Result<Vec<Configuration>, Error> {
    node_folders(dir)?.iter().map(|folder| Configuration::read(&folder.join(CONFIG))).collect()
}

fn check_unused(others: &[Configuration], name: NodeId, host: &Host) -> Result<(), Error> {
    let address = host.address().map(|address| address.to_string());
    for other in others {
        let taken = if other.settings.string("node") == Some(name.as_str()) {
            format!("the name {name}")
        } else if let Some(address) =
            address.as_ref().filter(|a| other.settings.string("advertise") == Some(a))
        {
            format!("the address {address}")
        } else {
            continue;
        };
        return Err(Error::bad_input(format!(
            "{} has {taken} already: choose another one, or remove that folder if its node is gone for good",
            other.file.display()
        )));
    }
    Ok(())
}

/// The configuration of an existing node.
struct Configuration {
    file: PathBuf,
    settings: Settings,
}

impl Configuration {
    fn read(file: &Path) -> Result<Self, Error> {
        let mut settings = Settings::read(file)?;
        settings.renew();
        Ok(Self { file: file.to_owned(), settings })
    }

    fn refuse(&self, why: &str) -> Error {
        Error::bad_input(format!("{} {why}", self.file.display()))
    }

    fn seeds(&self, cluster: &str) -> Result<Vec<String>, Error> {
        if self.settings.string("cluster") != Some(cluster) {
            return Err(
                self.refuse(&format!("is not of the cluster {cluster}: name another with --like"))
            );
        }
        let seeds = self.settings.list("join");
        if seeds.is_empty() {
            return Err(
                self.refuse("has no `join`: add the gossip addresses of the cluster's nodes")
            );
        }
        Ok(seeds)
    }

    /// The members that an added node waits for. One seed may be a name of several nodes.
    fn expected_by_next(&self, seeds: &[String]) -> u16 {
        let with_seeds = u16::try_from(seeds.len() + 1).unwrap_or(u16::MAX);
        with_seeds.max(self.settings.expected_nodes().unwrap_or_default())
    }

    /// These settings, with those that differ between nodes replaced.
    fn for_node(
        &self,
        node: &NewNode,
        host: &Host,
        seeds: &[String],
        profile: &Profile,
    ) -> Result<Table, Error> {
        let bind = match self.settings.string("bind") {
            Some(any @ "::") => any,
            None | Some("127.0.0.1") => {
                return Err(self.refuse(
                    "is of a node that only its own machine reaches: use `cortado local add`",
                ));
            }
            Some(_) if host.is_v6() => {
                return Err(self.refuse(
                    "is of a node without IPv6: give an IPv4 host, or first set bind = \"::\" on all nodes",
                ));
            }
            Some(own) if own.contains(':') => "::",
            Some(_) => "0.0.0.0",
        };
        let mut settings = self.settings.table().clone();
        let mut set = |key: &str, value: Option<Value>| match value {
            Some(value) => settings.insert(key.to_owned(), value),
            None => settings.remove(key),
        };
        set("node", Some(node.name.as_str().into()));
        set("bind", Some(bind.into()));
        set("advertise", host.address().map(|address| address.to_string().into()));
        set("expected_nodes", Some(i64::from(self.expected_by_next(seeds)).into()));
        set("http_advertise", node.published_http.map(|address| address.to_string().into()));
        // The name of the other node's host is not one of this node.
        let is_of_other = |name: &String| {
            let mut hosts =
                seeds.iter().chain(&profile.addresses).filter_map(|at| at.rsplit_once(':'));
            hosts.any(|(host, _)| host == name)
        };
        let mut names = self.settings.list("http_hosts");
        if let Some(at) = names.iter().position(is_of_other) {
            names.remove(at);
        }
        let own = host.name().filter(|name| *name != node.name.as_str());
        names.splice(..0, own.map(str::to_owned));
        set("http_hosts", (!names.is_empty()).then(|| names.into()));
        set("tls", Some(Value::try_from(NodeFiles::default()).map_err(internal)?));
        // The other node's own address does not exist on the new host.
        let http_bind = self.settings.string("http_bind");
        if http_bind.is_some() && http_bind == self.settings.string("advertise") {
            let own = host.address().map_or(bind.to_owned(), |own| own.to_string());
            set("http_bind", Some(own.into()));
        }
        Ok(settings)
    }
}
