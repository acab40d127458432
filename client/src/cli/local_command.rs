//! `cortado local`.

use std::path::Path;

use rustix::process::Signal;
use serde_json::json;

use super::args::{LocalCommand, NodeArguments, Reviver};
use super::cluster_commands::members_table;
use super::init_command::tell_of_certificates;
use super::output::{self, Output};
use crate::local::{self, Folder, NodeFolder, Options, UpReport};
use crate::{Cluster, Error};

/// `profile` is the profile that clients use.
pub(super) async fn run(
    command: LocalCommand,
    profile: Option<&Path>,
    output: Output,
) -> Result<(), Error> {
    let open = |arguments: &NodeArguments| open(arguments, profile);
    match command {
        LocalCommand::Up {
            dir,
            nodes,
            zones,
            replicas,
            min_copies,
            timing,
            reviver,
            allow_chaos,
        } => {
            let dir = dir.or(profile)?;
            let revive = reviver == Reviver::Process;
            let options =
                Options { nodes, zones, replicas, min_copies, timing, revive, allow_chaos };
            let report = local::up(&dir, &options).await?;
            show_up(&report, output).await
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
        LocalCommand::Start(arguments) => {
            let (folder, node) = open(&arguments)?;
            let (started, waits) = local::start(&folder, &node).await?;
            waits.iter().for_each(|why| super::output::warn(why));
            done(output, &node, if started { "started" } else { "already running" })
        }
        LocalCommand::Stop(arguments) => {
            let (_, node) = open(&arguments)?;
            let ended = local::stop(&node)?;
            done(output, &node, if ended.by_itself { "stopped" } else { "killed" })
        }
        LocalCommand::Kill(arguments) => {
            let (_, node) = open(&arguments)?;
            node.kill()?;
            done(output, &node, "killed")
        }
        LocalCommand::Pause(arguments) => {
            let (_, node) = open(&arguments)?;
            node.signal(Signal::STOP)?;
            done(output, &node, "paused")
        }
        LocalCommand::Resume(arguments) => {
            let (_, node) = open(&arguments)?;
            node.signal(Signal::CONT)?;
            done(output, &node, "resumed")
        }
        LocalCommand::WipeDisk(arguments) => {
            let (_, node) = open(&arguments)?;
            node.wipe_disk()?;
            done(output, &node, "wiped")
        }
    }
}

fn open(arguments: &NodeArguments, profile: Option<&Path>) -> Result<(Folder, NodeFolder), Error> {
    let folder = Folder::open(&arguments.dir.or(profile)?)?;
    let node = folder.node(arguments.node)?;
    Ok((folder, node))
}

async fn show_up(report: &UpReport, output: Output) -> Result<(), Error> {
    let (versions, catalog, pg_addrs, tolerance) = match output.json {
        true => {
            let (_, versions, catalog, pg_addrs, tolerance) =
                Cluster::from_folder(&report.folder)?.overview().await?;
            (versions, catalog, pg_addrs, tolerance)
        }
        false => Default::default(),
    };
    let value = json!({
        "dir": report.folder,
        "started": report.started,
        "cluster": cortado_report::Cluster::new(&report.view, &versions).with_catalog(catalog).with_pg_addrs(&pg_addrs).with_tolerance(tolerance),
        "durability": report.durability,
    });
    output.show(&value, |_| {
        format!("{}\n\n{}", members_table(&report.view, None), report.durability.sentence())
    })?;
    if !output.json {
        tell_ways_in(report).await?;
    }
    Ok(())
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

fn done(output: Output, node: &NodeFolder, what: &str) -> Result<(), Error> {
    let value = json!({ "node": node.name(), "state": what });
    output.show(&value, |_| format!("{} {what}", node.name()))
}

fn count(nodes: usize) -> String {
    if nodes == 1 { "1 node".into() } else { format!("{nodes} nodes") }
}
