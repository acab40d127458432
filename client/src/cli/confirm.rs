//! Asks the person at a terminal before a command gives up data that can't be made again. Scripts are not asked.

use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use cortado_protocol::job::JobState;
use cortado_session::losses;

use super::args::{Command, EventsArguments, EventsCommand, GlobalArguments};
use super::cluster_commands::risk_of_forgetting;
use super::{catalog_command, copies_command, output};
use crate::{Cluster, Error, job, stream};

/// Whether a person can see a question and answer it, and has not agreed in advance.
pub(super) fn is_wanted(global: &GlobalArguments) -> bool {
    !global.yes && !global.json && io::stdin().is_terminal() && io::stderr().is_terminal()
}

/// Asks if a command ends a stream with views, or gives up the last copy of some data.
pub(super) async fn command(cluster: &Cluster, command: &Command) -> Result<(), Error> {
    let id = match command {
        Command::Cancel { job } if !job.writes_table() => *job,
        Command::Events(EventsArguments { stream, command: EventsCommand::Stop { .. } }) => {
            stream::choose(cluster, stream.as_deref()).await?.1
        }
        Command::Recover => return ask(Some(catalog_command::RISK.to_owned())).await,
        Command::AcceptLoss => return ask(Some(copies_command::RISK.to_owned())).await,
        Command::Forget { node } => return ask(risk_of_forgetting(cluster, *node).await?).await,
        _ => return Ok(()),
    };
    let views = losses::views_of(cluster, id).await?;
    if views.is_empty() {
        return Ok(());
    }
    let status = job::status(cluster, id, Duration::ZERO).await?;
    ask(losses::of_ending(&status.plan, &views).filter(|_| status.state == JobState::Running)).await
}

/// Names a loss, if there is one, and fails unless the user accepts it.
pub(super) async fn ask(loss: Option<String>) -> Result<(), Error> {
    let Some(loss) = loss else { return Ok(()) };
    output::note(&loss);
    let failed = |source| Error::io("ask at", "the terminal".as_ref(), source);
    write!(io::stderr(), "Continue? [y/N] ").map_err(failed)?;
    let line = tokio::task::spawn_blocking(|| io::stdin().lines().next().transpose()).await;
    let line = line.map_err(io::Error::other).flatten().map_err(failed)?.unwrap_or_default();
    match line.trim().to_lowercase().as_str() {
        "y" | "yes" => Ok(()),
        _ => Err(Error::bad_input(
            "not confirmed, so nothing has changed; --yes confirms in advance",
        )),
    }
}
