//! `cortado init`.

use std::path::{Path, PathBuf};

use serde_json::json;

use super::args::{GlobalArguments, InitArguments, NewNodeArguments};
use super::output::{self, Output};
use crate::Error;
use crate::init::{Made, NewNode, Options, add_node, init};

pub(super) fn run(arguments: InitArguments, output: Output) -> Result<(), Error> {
    let Some(dir) = arguments.dir else { return Ok(()) };
    let InitArguments { name: cluster, nodes, mut hosts, data, .. } = arguments;
    let InitArguments { published, published_http, .. } = arguments;
    let InitArguments { replicas, min_copies, timing, reviver, allow_chaos, .. } = arguments;
    let InitArguments { once, node_group, seen_as, .. } = arguments;
    if hosts.is_empty() {
        hosts = (1..=nodes).map(|number| format!("node-{number}")).collect();
    }
    let options = Options {
        cluster,
        hosts,
        published,
        published_http,
        data,
        replicas,
        min_copies,
        timing,
        reviver,
        allow_chaos,
        once,
        node_group,
    };
    let made = init(&dir, &options)?;
    let value = json!({ "dir": dir, "cluster": options.cluster, "nodes": made.nodes });
    output.show(&value, |_| match &seen_as {
        Some(profile) => next_steps(&made, profile),
        None => format!(
            "{} nodes in {}: copy each node-N to its host and start `cortado-node --config \
             node.toml` there;\nkeep authority/ away from them",
            made.nodes.len(),
            dir.display()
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
    let seeds = add_node(&cluster_folder(dir, global)?, &node, &out)?;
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

/// The folder with the cluster's authority: that of `--dir`, or else that of `--cluster`.
pub(super) fn cluster_folder(
    dir: Option<PathBuf>,
    global: &GlobalArguments,
) -> Result<PathBuf, Error> {
    dir.or_else(|| global.cluster.clone()).ok_or_else(|| {
        Error::BadInput("which cluster? Give its folder, which has the authority: --dir DIR".into())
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
