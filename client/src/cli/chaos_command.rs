//! `cortado chaos`.

use std::future::pending;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use clap::ValueEnum;
use cortado_protocol::NodeId;
use serde_json::{Value, json};

use super::args::{ChaosCommand, Group};
use super::output::{self, Output};
use crate::chaos::{Act, Chaos, Fault, Kind, Weather};
use crate::{Cluster, Error};

pub(super) async fn run(
    cluster: Arc<Cluster>,
    profile: Option<&Path>,
    command: ChaosCommand,
    output: Output,
) -> Result<(), Error> {
    // A cluster was opened, so there is a profile.
    let chaos = Chaos::new(cluster, profile.unwrap_or(Path::new("."))).await?;
    let (fault, lasts) = match command {
        ChaosCommand::Kill { node } => (Fault::Kill(node), Duration::ZERO),
        ChaosCommand::Pause { node, lasts } => {
            inflict(&chaos, Fault::Pause(node), lasts.time, output).await?;
            if tokio::time::timeout(lasts.time, interrupt()).await.is_ok() {
                output::note("interrupted");
            }
            chaos.resume(node)?;
            let value = json!({ "node": node, "state": "resumed" });
            return output.show(&value, |_| format!("{node} goes on"));
        }
        ChaosCommand::Partition { groups, lasts } => {
            (Fault::Partition(parts(&chaos.nodes(), groups)?), lasts.time)
        }
        ChaosCommand::Oneway { from, to, lasts } => {
            if from == to {
                return Err(Error::bad_input(format!(
                    "{from} always hears itself: name two nodes"
                )));
            }
            (Fault::Oneway { from, to }, lasts.time)
        }
        ChaosCommand::Delay { ms, on } => (Fault::Delay { nodes: on.nodes, ms }, on.lasts.time),
        ChaosCommand::Loss { percent, on } => {
            (Fault::Loss { nodes: on.nodes, percent }, on.lasts.time)
        }
        ChaosCommand::DiskFull(on) => (Fault::DiskFull(on.nodes), on.lasts.time),
        ChaosCommand::DiskHang(on) => (Fault::DiskHang(on.nodes), on.lasts.time),
        ChaosCommand::LoopStall(on) => (Fault::LoopStall(on.nodes), on.lasts.time),
        ChaosCommand::DataCut { node, oneway: way, lasts } => {
            let others = chaos.nodes().into_iter().filter(|other| *other != node).collect();
            (Fault::DataCut { node, others, way }, lasts.time)
        }
        ChaosCommand::Heal { nodes } => {
            let nodes = if nodes.is_empty() { chaos.nodes() } else { nodes };
            let silent = chaos.heal(&nodes).await?;
            return output.show(&json!({ "healed": nodes, "unanswered": silent }), |_| {
                format!("{} healed{}", NodeId::join(&nodes, ", "), unanswered(&silent))
            });
        }
        ChaosCommand::Run { minutes, seed, only } => {
            let duration = Duration::try_from_secs_f64(minutes * 60.0).map_err(|_| {
                Error::bad_input(format!("--minutes {minutes}: expected a positive number"))
            })?;
            let kinds = if only.is_empty() { Kind::value_variants().to_vec() } else { only };
            return run_schedule(&chaos, &Weather { duration, seed, kinds }, output).await;
        }
    };
    inflict(&chaos, fault, lasts, output).await
}

async fn inflict(
    chaos: &Chaos,
    fault: Fault,
    lasts: Duration,
    output: Output,
) -> Result<(), Error> {
    let silent = chaos.inflict(&fault, lasts).await?;
    output.show(&fault_json(&fault, lasts, &silent), |_| {
        format!("{}{}", sentence(&fault, lasts), unanswered(&silent))
    })
}

/// Makes random faults. Ctrl-C ends all of them and the command.
async fn run_schedule(chaos: &Chaos, schedule: &Weather, output: Output) -> Result<(), Error> {
    let mut closed = None;
    let tell = |act: &Act| {
        let line = if output.json { act_json(act).to_string() } else { act_text(act) };
        closed = closed.take().or(output.line(&line).err());
    };
    let acts = tokio::select! {
        acts = schedule.run(chaos, tell) => acts?,
        () = interrupt() => {
            chaos.heal(&chaos.nodes()).await?;
            return Err(Error::unreachable("interrupted; everything is healed"));
        }
    };
    if let Some(error) = closed {
        return Err(error);
    }
    output::note(&format!("{acts} pieces of trouble; all {} nodes are alive", chaos.nodes().len()));
    Ok(())
}

/// The given groups, and one more group with all other nodes.
fn parts(nodes: &[NodeId], groups: Vec<Group>) -> Result<Vec<Vec<NodeId>>, Error> {
    let mut parts: Vec<_> = groups.into_iter().map(|Group(nodes)| nodes).collect();
    let named = parts.concat();
    if let Some(twice) = named.iter().enumerate().find(|(at, node)| named[..*at].contains(node)) {
        return Err(Error::bad_input(format!("{} is named twice", twice.1)));
    }
    let rest: Vec<_> = nodes.iter().copied().filter(|node| !named.contains(node)).collect();
    if !rest.is_empty() {
        parts.push(rest);
    }
    if parts.len() < 2 {
        return Err(Error::bad_input(
            "all nodes are in one part: name fewer, or divide them by spaces",
        ));
    }
    Ok(parts)
}

async fn interrupt() {
    if tokio::signal::ctrl_c().await.is_err() {
        // Without the signal handler Ctrl-C can't interrupt.
        pending::<()>().await;
    }
}

fn sentence(fault: &Fault, lasts: Duration) -> String {
    match fault {
        Fault::Kill(node) => format!("{node} killed"),
        fault => format!("{fault} for {:.1} s", lasts.as_secs_f64()),
    }
}

fn act_text(act: &Act) -> String {
    let note = act.note.as_ref().map_or_else(String::new, |note| format!("  ({note})"));
    format!("{:6.1} s  {}{note}", act.at.as_secs_f64(), sentence(&act.fault, act.lasts))
}

/// A fault as JSON; see docs/reference/cli.md.
fn fault_json(fault: &Fault, lasts: Duration, silent: &[NodeId]) -> Value {
    let now = cortado_sdk::terms::now();
    json!({
        "unix_ms": now.as_millis() as u64,
        "fault": fault.kind(),
        "nodes": fault.nodes(),
        "for_ms": lasts.as_millis() as u64,
        "unanswered": silent,
        "message": sentence(fault, lasts),
    })
}

fn act_json(act: &Act) -> Value {
    let mut value = fault_json(&act.fault, act.lasts, &[]);
    value["note"] = json!(act.note);
    value
}

fn unanswered(silent: &[NodeId]) -> String {
    match silent {
        [] => String::new(),
        silent => format!(" ({} did not answer)", NodeId::join(silent, ", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(numbers: &[u32]) -> Vec<NodeId> {
        numbers.iter().map(|number| format!("node-{number}").parse().unwrap()).collect()
    }

    #[test]
    fn the_rest_is_a_part_of_its_own() {
        let all = nodes(&[1, 2, 3]);
        let group = |numbers| Group(nodes(numbers));
        assert_eq!(parts(&all, vec![group(&[2])]).unwrap(), [nodes(&[2]), nodes(&[1, 3])]);
        let whole = parts(&all, vec![group(&[1, 2]), group(&[3])]).unwrap();
        assert_eq!(whole, [nodes(&[1, 2]), nodes(&[3])]);
        for wrong in [vec![group(&[1, 2, 3])], vec![group(&[1]), group(&[1, 2])]] {
            assert_eq!(parts(&all, wrong).unwrap_err().exit_code(), 2);
        }
    }
}
