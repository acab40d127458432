//! Makes the files of a cluster on other hosts or in containers: both authorities, a folder for
//! each node (configuration and certificate), and the profile for clients. It starts nothing.
//! `cortado init` calls it.

mod client_folder;
mod folder;
mod grow;
mod host;
mod owner;
mod renew;
pub(crate) mod settings;

use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use cortado_protocol::rights::Role;
use cortado_protocol::{NodeId, limits};
use cortado_transport::Profile;
use serde::Serialize;

use crate::authorities::{Authorities, NodeFiles, internal};
use crate::{Error, Timing, files};
pub(crate) use folder::CLIENT_PORT;
use folder::{CONFIG, GOSSIP_PORT, HTTP_PORT, PEER_PORT, check_empty, write_node};
pub(crate) use grow::{NewNode, add_node, lone_configurations};
use host::{Host, check_different, check_names};
pub(crate) use renew::{Renewed, renew};

/// The options of `cortado init`. Their comments are its help.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Options {
    /// The cluster's name
    #[arg(long, default_value = "cortado")]
    pub(crate) name: String,
    /// Number of nodes, if --hosts is not given: their hosts are named node-1, node-2, …
    #[arg(long, default_value_t = 5)]
    pub(crate) nodes: u16,
    /// Names or addresses of the hosts, as the nodes reach each other
    #[arg(long, value_name = "HOST", value_delimiter = ',')]
    pub(crate) hosts: Vec<String>,
    /// Where clients reach the nodes, in the same order, if not at their hosts' port 7402
    #[arg(long, value_name = "IP:PORT", value_delimiter = ',')]
    pub(crate) published: Vec<SocketAddr>,
    /// Where browsers reach the nodes, in the same order. The nodes then listen for HTTP on all addresses, with
    /// TLS; otherwise only on loopback
    #[arg(long, value_name = "IP:PORT", value_delimiter = ',')]
    pub(crate) published_http: Vec<SocketAddr>,
    /// Further names under which each node is asked over HTTP or by PostgreSQL clients, such as a load balancer's
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub(crate) http_hosts: Vec<String>,
    /// The nodes' data folder on their hosts
    #[arg(long, value_name = "DIR", default_value = "data")]
    pub(crate) data: PathBuf,
    /// Copies of each batch
    #[arg(long, default_value_t = 3)]
    pub(crate) replicas: u8,
    /// Copies on disk before a batch is acknowledged
    #[arg(long, default_value_t = 2)]
    pub(crate) min_copies: u8,
    /// Timing of the failure detector: shared is for small or shared machines
    #[arg(long, value_enum, default_value_t = Timing::Lan)]
    pub(crate) timing: Timing,
    /// What starts a node that has died
    #[arg(long, default_value = "none", value_parser = ["docker", "none"])]
    pub(crate) reviver: String,
    /// Let `cortado chaos` disturb the network and the disks of the nodes
    #[arg(long, env = "CORTADO_ALLOW_CHAOS")]
    pub(crate) allow_chaos: bool,
    /// Keep the cluster if it is in DIR already; it is renewed, and gets the nodes that it lacks and the ports of
    /// --published-http
    #[arg(long)]
    pub(crate) once: bool,
    /// Group the nodes run with, if not as the owner of DIR: it may read their keys, and all files
    /// belong to that owner
    #[arg(long, value_name = "GID")]
    pub(crate) node_group: Option<u32>,
}

/// The outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Made {
    /// The nodes' names.
    pub(crate) nodes: Vec<NodeId>,
    /// Whether the cluster existed already.
    pub(crate) before: bool,
}

/// A node's configuration file.
#[derive(Serialize)]
struct NodeConfig<'a> {
    cluster: &'a str,
    node: NodeId,
    data: &'a Path,
    bind: &'static str,
    /// If absent, the address of the host's own name.
    #[serde(skip_serializing_if = "Option::is_none")]
    advertise: Option<IpAddr>,
    gossip_port: u16,
    peer_port: u16,
    client_port: u16,
    http_port: u16,
    #[serde(skip_serializing_if = "Option::is_none")]
    http_bind: Option<&'static str>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    http_hosts: Vec<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    http_advertise: Option<SocketAddr>,
    join: &'a [String],
    expected_nodes: usize,
    #[serde(flatten)]
    copies: toml::Table,
    profile: &'a str,
    reviver: &'a str,
    allow_chaos: bool,
    tls: NodeFiles,
}

/// Writes all files into a folder that is empty or does not exist.
///
/// # Errors
/// [`Error::BadInput`] if the options or the folder make no sense, [`Error::Io`] if a file can't be
/// written.
pub(crate) fn init(dir: &Path, options: &Options) -> Result<Made, Error> {
    check(options)?;
    let hosts =
        options.hosts.iter().map(|host| Host::parse(host)).collect::<Result<Vec<_>, _>>()?;
    check_different(&hosts)?;
    let nodes: Vec<_> = (1..=options.hosts.len()).map(node_name).collect();
    if options.once && dir.join(Profile::FILE).exists() {
        keep(dir, options, &nodes)?;
        return Ok(Made { nodes, before: true });
    }
    check_empty(dir)?;
    match options.node_group {
        // The nodes' group must get through to their folders.
        Some(_) => fs::create_dir_all(dir).map_err(|source| Error::io("create", dir, source))?,
        None => files::private_folder(dir)?,
    }
    let authorities = Authorities::make(&dir.join(Authorities::FOLDER), &options.name)?;

    let join: Vec<_> = hosts.iter().map(|host| host.with_port(GOSSIP_PORT)).collect();
    // If a host has only an IPv6 address, all nodes need sockets for both kinds of addresses.
    let bind = if hosts.iter().any(Host::is_v6) { "::" } else { "0.0.0.0" };
    let mut published_http = options.published_http.iter().copied();
    for (&node, host) in nodes.iter().zip(&hosts) {
        let config = config(options, (node, host), bind, published_http.next(), &join);
        write_node(&dir.join(node.as_str()), node, &authorities, &config)?;
    }
    // Written last: a folder with a profile is complete.
    write_profile(dir, options, &nodes, &hosts, &authorities)?;
    if let Some(group) = options.node_group {
        // Nodes with a group of their own run in containers, and so may clients.
        client_folder::write(dir)?;
        owner::share(dir, &[dir.to_owned()], &nodes, group)?;
    }
    Ok(Made { nodes, before: false })
}

fn node_name(number: usize) -> NodeId {
    format!("node-{number}").parse().expect("a valid node name")
}

/// Keeps the cluster in `dir`, renews it, and adds the nodes that its profile does not list yet.
fn keep(dir: &Path, options: &Options, nodes: &[NodeId]) -> Result<(), Error> {
    let found = Profile::load(dir).map_err(internal)?;
    if found.cluster != options.name {
        return Err(Error::bad_input(format!(
            "{} is of the cluster {}, not of {}: remove what is in it, or choose another folder",
            dir.display(),
            found.cluster,
            options.name,
        )));
    }
    renew(dir, &[], &options.http_hosts)?;
    for (at, (&name, host)) in nodes.iter().zip(&options.hosts).enumerate() {
        let folder = dir.join(name.as_str());
        let published_http = options.published_http.get(at).copied();
        if at >= found.addresses.len() && !folder.join(CONFIG).exists() {
            let published = options.published.get(at).copied();
            let node = NewNode { name, host: host.clone(), published, published_http, like: None };
            add_node(dir, &node, &folder)?;
            if let Some(group) = options.node_group {
                // The keys of running nodes stay untouched.
                owner::share(dir, &[folder, dir.join(Profile::FILE)], &[name], group)?;
            }
        } else if let Some(published) = published_http {
            follow_http_port(&folder.join(CONFIG), published)?;
        }
    }
    if let Some(group) = options.node_group {
        owner::share(dir, &[client_folder::write(dir)?], &[], group)?;
    }
    Ok(())
}

/// Sets the port of `http_advertise` in a node's configuration: a user whose first start failed on a taken port
/// chooses another one. Every other line stays, and so does an address of another host, which the user wrote.
fn follow_http_port(file: &Path, published: SocketAddr) -> Result<(), Error> {
    // The folder of a node that has left may be gone.
    let Ok(text) = fs::read_to_string(file) else { return Ok(()) };
    let is_outdated = |line: &&str| {
        let address = line.strip_prefix("http_advertise = ").map(|value| value.trim_matches('"'));
        let address = address.and_then(|address| address.parse::<SocketAddr>().ok());
        address.is_some_and(|address| address.ip() == published.ip() && address != published)
    };
    let Some(line) = text.lines().find(is_outdated) else { return Ok(()) };
    fs::write(file, text.replace(line, &format!("http_advertise = \"{published}\"")))
        .map_err(|source| Error::io("write", file, source))
}

fn check(options: &Options) -> Result<(), Error> {
    let nodes = options.hosts.len();
    let bad = |message: String| Err(Error::bad_input(message));
    if nodes == 0 || nodes > limits::MEMBERS {
        return bad(format!("{nodes} nodes: expected 1 to {}", limits::MEMBERS));
    }
    let wrong = |published: &&Vec<SocketAddr>| !published.is_empty() && published.len() != nodes;
    let lists = [&options.published, &options.published_http];
    if let Some(published) = lists.into_iter().find(wrong) {
        let given = published.len();
        return bad(format!(
            "{given} published addresses for {nodes} nodes: one for each, or none"
        ));
    }
    check_names(&options.http_hosts)?;
    if options.min_copies == 0 || options.min_copies > options.replicas {
        let Options { replicas, min_copies, .. } = options;
        return bad(format!("{min_copies} of {replicas} copies: expected 1 to {replicas}"));
    }
    Ok(())
}

fn config(
    options: &Options,
    (node, host): (NodeId, &Host),
    bind: &'static str,
    published_http: Option<SocketAddr>,
    join: &[String],
) -> String {
    let own = host.name().filter(|name| *name != node.as_str());
    let config = NodeConfig {
        cluster: &options.name,
        node,
        data: &options.data,
        bind,
        advertise: host.address(),
        gossip_port: GOSSIP_PORT,
        peer_port: PEER_PORT,
        client_port: CLIENT_PORT,
        http_port: HTTP_PORT,
        http_bind: published_http.map(|_| bind),
        http_hosts: own.into_iter().chain(options.http_hosts.iter().map(String::as_str)).collect(),
        http_advertise: published_http,
        join,
        expected_nodes: join.len(),
        copies: crate::copies::settings(join.len(), options.replicas, options.min_copies),
        profile: options.timing.profile(),
        reviver: &options.reviver,
        allow_chaos: options.allow_chaos,
        tls: NodeFiles::default(),
    };
    toml::to_string(&config).expect("plain values serialize to TOML")
}

fn write_profile(
    dir: &Path,
    options: &Options,
    nodes: &[NodeId],
    hosts: &[Host],
    authorities: &Authorities,
) -> Result<(), Error> {
    let addresses = if options.published.is_empty() {
        hosts.iter().map(|host| host.with_port(CLIENT_PORT)).collect()
    } else {
        options.published.iter().map(SocketAddr::to_string).collect()
    };
    let mut profile = Profile::new(dir, &options.name, addresses);
    profile.published = nodes.iter().copied().zip(options.published.iter().copied()).collect();
    authorities.write_client(&profile, "operator", Role::Admin)?;
    profile.save().map_err(internal)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(nodes: usize) -> Options {
        Options {
            name: "c".into(),
            nodes: 0,
            hosts: (1..=nodes)
                .map(|n| if n == 1 { "10.0.0.1".into() } else { format!("host-{n}") })
                .collect(),
            published: Vec::new(),
            published_http: Vec::new(),
            http_hosts: Vec::new(),
            data: "/data".into(),
            replicas: 3,
            min_copies: 2,
            timing: Timing::Lan,
            reviver: "none".into(),
            allow_chaos: false,
            once: false,
            node_group: None,
        }
    }

    #[test]
    fn a_kept_cluster_takes_new_ports_of_its_pages_and_keeps_the_edits_of_its_user() {
        let dir = tempfile::tempdir().unwrap();
        let start = |ports: [u16; 2]| {
            let published_http = ports.map(|port| ([127, 0, 0, 1], port).into()).into();
            init(dir.path(), &Options { published_http, once: true, ..options(2) }).unwrap();
        };
        start([5000, 5001]);
        let files = ["node-1/node.toml", "node-2/node.toml"].map(|file| dir.path().join(file));
        let read = || files.each_ref().map(|file| fs::read_to_string(file).unwrap());
        let [first, second] = read();
        let first = format!("# mine\n{first}");
        let second = second.replace("127.0.0.1:5001", "10.0.0.9:80");
        fs::write(&files[0], &first).unwrap();
        fs::write(&files[1], &second).unwrap();
        start([5010, 5011]);
        assert!(first.contains(":5000"));
        assert_eq!(read(), [first.replace(":5000", ":5010"), second]);
    }

    #[test]
    fn everything_a_cluster_needs_is_written() {
        let root = tempfile::tempdir().unwrap();
        let dir = root.path().join("c");
        let published = ["127.0.0.1:17402".parse().unwrap(), "127.0.0.1:17412".parse().unwrap()];
        let nodes =
            init(&dir, &Options { published: published.into(), ..options(2) }).unwrap().nodes;
        let config = fs::read_to_string(dir.join("node-2/node.toml")).unwrap();
        let config: toml::Table = config.parse().unwrap();
        assert_eq!(config["node"].as_str(), Some("node-2"));
        assert_eq!(config["first_nodes"].as_integer(), Some(2), "no more copies than nodes");
        assert_eq!(config["join"].as_array().unwrap()[1].as_str(), Some("host-2:7400"));
        assert!(config.get("advertise").is_none(), "a name may stand for another address later");
        let first = fs::read_to_string(dir.join("node-1/node.toml")).unwrap();
        assert!(first.contains("advertise = \"10.0.0.1\""), "{first}");
        let profile = Profile::load(&dir).unwrap();
        assert_eq!(profile.published[&nodes[1]], published[1]);
        assert_eq!(profile.addresses, ["127.0.0.1:17402", "127.0.0.1:17412"]);
        assert!(profile.tls().is_ok());
        for name in ["node.pem", "node.key", "peer-ca.pem", "client-ca.pem"] {
            assert!(dir.join("node-1").join(name).is_file(), "{name}");
        }
        let error = init(&dir, &options(2)).unwrap_err().to_string();
        assert!(error.contains("not empty"), "{error}");
    }

    #[test]
    fn clients_in_containers_get_a_folder_with_only_the_profile() {
        let root = tempfile::tempdir().unwrap();
        let group = std::os::unix::fs::MetadataExt::gid(&fs::metadata(root.path()).unwrap());
        let (options, folder) = (
            Options { once: true, node_group: Some(group), ..options(2) },
            root.path().join("client"),
        );
        for existed in [false, true] {
            assert_eq!(init(root.path(), &options).unwrap().before, existed);
            let mut names: Vec<_> =
                fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().file_name()).collect();
            names.sort();
            assert_eq!(names, ["ca.pem", "client.key", "client.pem", "profile.toml"]);
            assert_eq!(Profile::load(&folder).unwrap().tls().unwrap().caller().name, "operator");
            fs::remove_dir_all(&folder).unwrap();
        }
    }

    #[test]
    fn a_cluster_is_made_once() {
        let root = tempfile::tempdir().unwrap();
        // Like a folder that is kept empty in a repository.
        fs::write(root.path().join(".gitignore"), "*").unwrap();
        fs::create_dir(root.path().join("node-1")).unwrap();
        let once = |nodes| Options { once: true, ..options(nodes) };
        let first = init(root.path(), &once(2)).unwrap();
        assert!(!first.before);
        let key = fs::read(root.path().join("node-1/node.key")).unwrap();
        let again = init(root.path(), &once(2)).unwrap();
        assert_eq!(again, Made { before: true, ..first });
        assert_eq!(fs::read(root.path().join("node-1/node.key")).unwrap(), key);
        let error = init(root.path(), &Options { name: "d".into(), ..once(2) }).unwrap_err();
        assert!(error.to_string().contains("is of the cluster c, not of d"), "{error}");
        fs::remove_file(root.path().join(Profile::FILE)).unwrap();
        let error = init(root.path(), &once(2)).unwrap_err().to_string();
        assert!(error.contains("not empty"), "half of one is none: {error}");
    }

    fn settings(folder: &Path) -> toml::Table {
        fs::read_to_string(folder.join(CONFIG)).unwrap().parse().unwrap()
    }

    fn new_node(name: &str, host: &str) -> NewNode {
        let (name, host) = (name.parse().unwrap(), host.to_owned());
        NewNode { name, host, published: None, published_http: None, like: None }
    }

    #[test]
    fn a_kept_cluster_grows_and_loses_no_file_when_it_shrinks() {
        let dir = tempfile::tempdir().unwrap();
        let start = |nodes: u16| {
            let from =
                |first: u16| (0..nodes).map(|n| ([127, 0, 0, 1], first + n).into()).collect();
            let (published, published_http) = (from(17402), from(5000));
            let wanted = Options { published, published_http, once: true, ..options(nodes.into()) };
            init(dir.path(), &wanted).unwrap();
            Profile::load(dir.path()).unwrap()
        };
        start(2);
        let grown = start(4);
        assert_eq!(grown.addresses[2..], ["127.0.0.1:17404", "127.0.0.1:17405"]);
        assert_eq!(grown.published[&node_name(4)].port(), 17405);
        let (first, last) = (settings(&dir.path().join("node-1")), dir.path().join("node-4"));
        assert_eq!(settings(&last)["http_advertise"].as_str(), Some("127.0.0.1:5003"));
        assert_eq!(settings(&last)["first_nodes"].as_integer(), Some(2), "as on the running nodes");
        assert_eq!(settings(&last)["join"], first["join"]);
        let key = fs::read(last.join("node.key")).unwrap();
        assert_eq!((start(2), start(4)), (grown.clone(), grown));
        assert_eq!(fs::read(last.join("node.key")).unwrap(), key);
    }

    #[test]
    fn a_node_that_has_begun_alone_waits_for_another_once_the_cluster_has_grown() {
        let root = tempfile::tempdir().unwrap();
        let [kept, added, host] = ["kept", "added", "host"].map(|name| root.path().join(name));
        let expected = |folder: &Path| settings(folder)["expected_nodes"].as_integer();
        let first = kept.join("node-1");
        let start = |nodes| init(&kept, &Options { once: true, ..options(nodes) }).unwrap();
        for _ in 0..2 {
            start(1);
            assert_eq!(expected(&first), Some(1));
        }
        let alone = fs::read_to_string(first.join(CONFIG)).unwrap();
        start(3);
        // The first catalog needs as many nodes that expect the fewest members as they expect.
        let all = ["node-1", "node-2", "node-3"].map(|node| expected(&kept.join(node)));
        assert_eq!(all, [Some(2); 3]);

        // The file as it still is in a cluster that has grown earlier, and on the node's host.
        fs::create_dir(&host).unwrap();
        for (folder, named) in [(&first, Vec::new()), (&host, vec![host.clone()])] {
            fs::write(folder.join(CONFIG), &alone).unwrap();
            assert!(renew(&kept, &named, &[]).unwrap()[0].settings);
            assert_eq!(expected(folder), Some(2));
        }

        init(&added, &options(1)).unwrap();
        assert_eq!(lone_configurations(&added).unwrap(), [added.join("node-1").join(CONFIG)]);
        add_node(&added, &new_node("east", "10.0.0.4"), &root.path().join("east")).unwrap();
        assert_eq!(expected(&added.join("node-1")), Some(2));
        assert!(lone_configurations(&added).unwrap().is_empty());
    }

    #[test]
    fn an_added_node_differs_only_in_what_is_its_own() {
        let root = tempfile::tempdir().unwrap();
        let (dir, out) = (root.path().join("c"), root.path().join("new"));
        init(&dir, &options(3)).unwrap();
        let file = dir.join("node-1").join(CONFIG);
        let edited =
            "slots = 8\nhttp_bind = '10.0.0.1'\n".to_owned() + &fs::read_to_string(&file).unwrap();
        fs::write(&file, edited).unwrap();
        let seeds = add_node(&dir, &new_node("east", "10.0.0.4"), &out).unwrap();
        assert_eq!(seeds, ["10.0.0.1:7400", "host-2:7400", "host-3:7400"]);
        let mut expected = settings(&dir.join("node-1"));
        expected.extend(toml::toml! {
            node = "east"
            advertise = "10.0.0.4"
            http_bind = "10.0.0.4"
            expected_nodes = 4
        });
        assert_eq!(settings(&out), expected);
        assert_eq!(Profile::load(&dir).unwrap().addresses[3..], ["10.0.0.4:7402"]);
    }

    #[test]
    fn a_node_that_can_not_be_added_leaves_no_file() {
        let root = tempfile::tempdir().unwrap();
        let [dir, other, out] = ["c", "d", "new"].map(|name| root.path().join(name));
        init(&dir, &options(1)).unwrap();
        init(&other, &Options { name: "d".into(), ..options(1) }).unwrap();
        let refused = |dir: &Path, node: NewNode, out: &Path, told: &str| {
            let error = add_node(dir, &node, out).unwrap_err();
            assert!(error.exit_code() == 2 && error.to_string().contains(told), "{error}");
        };
        let like = Some(other.join("node-1").join(CONFIG));
        refused(&dir, new_node("node-1", "b"), &out, "has the name node-1");
        refused(&dir, new_node("b", "10.0.0.1"), &out, "has the address 10.0.0.1");
        refused(&dir, new_node("b", "fd00::2"), &out, "without IPv6");
        refused(&dir, new_node("b", "b:7400"), &out, "without a port");
        refused(&dir, NewNode { like, ..new_node("b", "b") }, &out, "not of the cluster c");
        refused(&dir, new_node("b", "b"), &other, "not empty");
        refused(root.path(), new_node("b", "b"), &out, "has no authority");
        fs::remove_dir_all(dir.join("node-1")).unwrap();
        refused(&dir, new_node("b", "b"), &out, "--like");
        assert!(!out.exists());
        assert_eq!(Profile::load(&dir).unwrap().addresses.len(), 1);
    }

    #[test]
    fn each_node_has_the_name_of_its_own_host_in_its_certificate() {
        let root = tempfile::tempdir().unwrap();
        let (dir, out) = (root.path().join("c"), root.path().join("new"));
        init(&dir, &Options { http_hosts: vec!["all.test".into()], ..options(2) }).unwrap();
        let like = Some(dir.join("node-2").join(CONFIG));
        add_node(&dir, &NewNode { like, ..new_node("east", "east.test") }, &out).unwrap();
        let names = |folder: &Path| {
            Vec::from_iter(NodeFiles::default().names_in(folder).unwrap()).join(" ")
        };
        assert_eq!(names(&dir.join("node-1")), "10.0.0.1 127.0.0.1 all.test localhost node-1");
        assert_eq!(names(&dir.join("node-2")), "127.0.0.1 all.test host-2 localhost node-2");
        assert_eq!(names(&out), "127.0.0.1 all.test east east.test localhost");
    }

    #[test]
    fn a_certificate_is_renewed_once_and_only_for_a_node_that_its_authority_admits() {
        let root = tempfile::tempdir().unwrap();
        let [dir, other] = ["c", "d"].map(|name| root.path().join(name));
        for dir in [&dir, &other] {
            init(dir, &options(3)).unwrap();
        }
        let revoked = NodeFiles::default().fingerprint_in(&dir.join("node-2")).unwrap();
        fs::write(dir.join("revoked"), format!("{revoked:016x}\n")).unwrap();
        fs::copy(other.join("ca.pem"), dir.join("node-3/peer-ca.pem")).unwrap();
        let renewed = || {
            let nodes = renew(&dir, &[], &["new.test".into()]).unwrap().into_iter();
            Vec::from_iter(nodes.map(|node| (node.certificate, node.lacking == ["new.test"])))
        };
        assert_eq!(renewed(), [(true, false), (false, true), (false, true)]);
        assert_eq!(renewed(), [(false, false), (false, true), (false, true)]);
        assert_eq!(renew(&dir, &[], &["a b".into()]).unwrap_err().exit_code(), 2);
    }

    #[test]
    fn mistakes_are_named() {
        let root = tempfile::tempdir().unwrap();
        let published = vec!["127.0.0.1:1".parse().unwrap()];
        for (options, told) in [
            (options(0), "0 nodes"),
            (Options { published, ..options(2) }, "1 published"),
            (Options { min_copies: 4, ..options(5) }, "4 of 3"),
            (Options { hosts: vec!["a:7400".into()], ..options(1) }, "without a port"),
            (Options { hosts: vec!["a".into(), "a".into()], ..options(2) }, "named twice"),
        ] {
            let error = init(root.path(), &options).unwrap_err().to_string();
            assert!(error.contains(told), "{error}");
        }
    }
}
