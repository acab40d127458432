//! `cortado init`.

use std::path::{Path, PathBuf};

use serde_json::json;

use super::args::{GlobalArguments, InitArguments, NewNodeArguments};
use super::output::{self, Output};
use crate::Error;
use crate::init::{Made, NewNode, Renewed, add_node, init, lone_configurations};

pub(super) fn run(arguments: InitArguments, output: Output) -> Result<(), Error> {
    let InitArguments { dir: Some(dir), mut options, seen_as, .. } = arguments else {
        return Ok(());
    };
    if options.hosts.is_empty() {
        options.hosts = (1..=options.nodes).map(|number| format!("node-{number}")).collect();
    }
    let made = init(&dir, &options)?;
    let value = json!({ "dir": dir, "cluster": options.name, "nodes": made.nodes });
    output.show(&value, |_| match &seen_as {
        Some(profile) => next_steps(&made, profile),
        None => format!(
            "{} nodes in {}: copy each node-N to its host and start `cortado-node --config \
             node.toml` there;\nkeep authority/ away from them;\n{}",
            made.nodes.len(),
            dir.display(),
            whom_to_trust(&dir)
        ),
    })
}

/// `cortado init node`.
pub(super) fn node(
    arguments: NewNodeArguments,
    global: &GlobalArguments,
    output: Output,
) -> Result<(), Error> {
    let NewNodeArguments { name, host, out, dir, published, published_http, like } = arguments;
    let node = NewNode { name, host, published, published_http, like };
    let dir = cluster_folder(dir, global)?;
    // What is wrong with the folder, the next call says better.
    let lone = lone_configurations(&dir).unwrap_or_default();
    let seeds = add_node(&dir, &node, &out)?;
    for file in lone {
        output::note(&format!(
            "{} has changed: copy it to its host once {name} has joined. Otherwise that node begins a cluster of \
             its own after the loss of its disk",
            file.display()
        ));
    }
    output.show(&json!({ "node": name, "dir": out, "join": seeds }), |_| {
        format!(
            "{name} is in {}: copy the folder to {} and start `cortado-node --config node.toml` there;\n\
             it joins through one of {}",
            out.display(),
            node.host,
            seeds.join(", ")
        )
    })
}

/// `cortado init renew`.
pub(super) fn renew(
    dir: &Path,
    folders: &[PathBuf],
    http_hosts: &[String],
    output: Output,
) -> Result<(), Error> {
    let renewed = crate::init::renew(dir, folders, http_hosts)?;
    if renewed.is_empty() {
        return Err(Error::bad_input(format!(
            "{} holds no node's folder: fetch those of the hosts, and name them",
            dir.display()
        )));
    }
    tell_of_certificates(dir, &renewed);
    output.show(&json!({ "nodes": renewed }), |_| {
        let line = |node: &Renewed| {
            let files = match (node.settings, node.certificate) {
                (false, false) => "nothing to renew",
                (true, false) => "renewed node.toml",
                (false, true) => "renewed node.pem and node.key",
                (true, true) => "renewed node.toml, node.pem and node.key",
            };
            format!("{}: {files}", node.node)
        };
        Vec::from_iter(renewed.iter().map(line)).join("\n")
    })
}

/// Says what the clients of renewed nodes need for TLS.
pub(super) fn tell_of_certificates(dir: &Path, renewed: &[Renewed]) {
    for node in renewed.iter().filter(|node| !node.lacking.is_empty()) {
        output::warn(&format!(
            "the certificate of {} lacks {}, so clients that check the name refuse it. It stays, because it is \
             revoked, or {} does not hold its authority",
            node.node,
            node.lacking.join(", "),
            dir.display()
        ));
    }
    if renewed.iter().any(|node| node.shows_certificate) {
        output::note(&whom_to_trust(dir));
    }
}

fn whom_to_trust(dir: &Path) -> String {
    let authority = output::quoted(&dir.join("ca.pem"));
    format!(
        "a node that listens beyond its host has TLS on its HTTP and PostgreSQL ports, and clients trust {authority}:\n  \
         curl --cacert {authority} https://…\n  \
         PGSSLMODE=verify-full PGSSLROOTCERT={authority} psql …"
    )
}

/// The folder with the cluster's authority: that of `--dir`, or else that of `--cluster`.
pub(super) fn cluster_folder(
    dir: Option<PathBuf>,
    global: &GlobalArguments,
) -> Result<PathBuf, Error> {
    dir.or_else(|| global.cluster.clone()).ok_or_else(|| {
        Error::bad_input("which cluster? Give its folder, which has the authority: --dir DIR")
    })
}

/// The next commands for a new cluster.
fn next_steps(made: &Made, profile: &Path) -> String {
    let (nodes, profile) = (made.nodes.len(), output::quoted(profile));
    let note = if made.before { "there already" } else { "new" };
    format!(
        "{nodes} nodes; the profile for clients is {profile} ({note})\n\
         cortado --cluster {profile} nodes\n\
         cortado --cluster {profile} run coffee --data DATA --out RESULTS"
    )
}
