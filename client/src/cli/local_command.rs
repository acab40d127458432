//! `cortado local`.

use std::path::Path;

use cortado_protocol::NodeId;
use rustix::process::Signal;
use serde_json::json;

use super::args::{LocalCommand, NodeArguments};
use super::cluster_commands::members_table;
use super::init_command::tell_of_certificates;
use super::output::{self, Output};
use crate::local::{self, Folder, NodeFolder, UpReport};
use crate::{Cluster, Error};

/// `profile` is the profile that clients use.
pub(super) async fn run(
    command: LocalCommand,
    profile: Option<&Path>,
    output: Output,
) -> Result<(), Error> {
    let node_of =
        |arguments: &NodeArguments| Folder::open(&arguments.dir.or(profile)?)?.node(arguments.node);
    match command {
        LocalCommand::Up { dir, options } => {
            show_up(&local::up(&dir.or(profile)?, &options).await?, output).await
        }
        LocalCommand::Add { dir, count } => {
            show_up(&local::add(&dir.or(profile)?, count).await?, output).await
        }
        LocalCommand::Restart { dir } => {
            let (report, renewed) = local::restart(&dir.or(profile)?).await?;
            tell_of_certificates(&report.folder, &renewed);
            show_up(&report, output).await
        }
        LocalCommand::Down { dir, wipe } => {
            let ended = local::down(&dir.or(profile)?, wipe)?;
            for end in ended.iter().filter(|end| !end.by_itself) {
                output::note(&format!("{} did not stop in time and was killed", end.node));
            }
            let stopped: Vec<_> = ended.iter().map(|end| end.node).collect();
            output.show(&json!({ "stopped": stopped, "wiped": wipe }), |_| {
                let wiped = if wipe { "; everything deleted" } else { "" };
                format!("{} stopped{wiped}", count(stopped.len()))
            })
        }
        LocalCommand::Start(NodeArguments { node, dir }) => {
            let folder = Folder::open(&dir.or(profile)?)?;
            let (started, waits) = local::start(&folder, &folder.node(node)?).await?;
            waits.iter().for_each(|why| output::warn(why));
            done(output, node, if started { "started" } else { "already running" })
        }
        LocalCommand::Stop(arguments) => {
            let by_itself = local::stop(&node_of(&arguments)?)?;
            done(output, arguments.node, if by_itself { "stopped" } else { "killed" })
        }
        LocalCommand::Kill(arguments) => {
            node_of(&arguments)?.kill()?;
            done(output, arguments.node, "killed")
        }
        LocalCommand::Pause(arguments) => {
            node_of(&arguments)?.signal(Signal::STOP)?;
            done(output, arguments.node, "paused")
        }
        LocalCommand::Resume(arguments) => {
            node_of(&arguments)?.signal(Signal::CONT)?;
            done(output, arguments.node, "resumed")
        }
        LocalCommand::WipeDisk(arguments) => {
            node_of(&arguments)?.wipe_disk()?;
            done(output, arguments.node, "wiped")
        }
    }
}

async fn show_up(report: &UpReport, output: Output) -> Result<(), Error> {
    let UpReport { folder, started, view, durability } = report;
    if !output.json {
        output.line(&format!("{}\n\n{}", members_table(view, false), durability.sentence()))?;
        return tell_ways_in(report).await;
    }
    let cluster = cortado_report::Cluster::new(&Cluster::from_folder(folder)?.view().await?);
    output.pretty(
        &json!({ "dir": folder, "started": started, "cluster": cluster, "durability": durability }),
    )
}

/// Says how the client, a browser and psql reach the cluster. Standard output stays a table and a sentence.
async fn tell_ways_in(report: &UpReport) -> Result<(), Error> {
    let dir = output::quoted(&report.folder);
    output::note(&format!("use it with `--cluster {dir}` or `export CORTADO_CLUSTER={dir}`"));
    let mut nodes = Folder::open(&report.folder)?.nodes()?;
    nodes.retain(|node| node.process().is_some());
    if let Some((node, address)) = nodes.iter().find_map(|node| Some((node, node.http_addr()?))) {
        let scheme = if node.has_https() { "https" } else { "http" };
        // A browser sends the fragment to no server.
        let fragment = match local::page_token(&report.folder).await {
            Ok(token) => format!("#token={token}"),
            Err(error) => {
                output::warn(&format!(
                    "the page has no token; `cortado local up` tries again: {error}"
                ));
                String::new()
            }
        };
        output::note(&format!("page: {scheme}://{address}/{fragment}"));
    }
    if let Some(address) = nodes.iter().find_map(NodeFolder::pg_addr) {
        // With the name of the profile's certificate, psql owns what `cortado sql` makes.
        let user = local::CLIENT_NAME;
        output::note(&format!(
            "psql: PGPASSWORD=$(cortado init token {user} --role client --cluster {dir}) psql postgresql://{user}@{address}/cortado"
        ));
    }
    Ok(())
}

fn done(output: Output, node: NodeId, what: &str) -> Result<(), Error> {
    output.show(&json!({ "node": node, "state": what }), |_| format!("{node} {what}"))
}

fn count(nodes: usize) -> String {
    if nodes == 1 { "1 node".into() } else { format!("{nodes} nodes") }
}
